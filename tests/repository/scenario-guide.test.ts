import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { SCENARIOS } from "../../scenarios/index.ts";
import { inProcess } from "../cli/in-process.fixture.ts";
import { scenarioGuide } from "./scenario-guide.ts";

const written = readFileSync(new URL("../../docs/reference/scenarios.md", import.meta.url), "utf8");

test("docs/reference/scenarios.md is what npm run docs:faults writes", () => {
  expect(written).toBe(scenarioGuide(SCENARIOS));
});

test("its example has two holders after the quick restart, and one after the delayed restart", async () => {
  const cwd = mkdtempSync(join(tmpdir(), "scenario-guide-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const lab = new URL("../../dist/bundled/index.js", import.meta.url).href;
  const [, example] = /^```ts\n([^]*?)^```/m.exec(written)!;
  writeFileSync(join(cwd, "restart.mjs"), example!.replace("redlock-lab", lab));

  const { exitCode, out } = await inProcess(["run", "./restart.mjs", "--json"], { cwd });

  expect(JSON.parse(out)).toMatchObject({
    runs: [{ headline: { status: "broken" } }, { headline: { status: "held" } }],
  });
  expect(exitCode).toBe(0);
});
