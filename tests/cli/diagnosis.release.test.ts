/** S26 and S29 on real servers, where the observer has to supply the evidence. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { CAUSES } from "../../harness/verdict/causes/cause-table.ts";
import type { Bug } from "../locks/quorum-lock.fixture.ts";
import { useQuorumLocks } from "../locks/modules.fixture.ts";
import { redlockLab } from "./redlock-lab.fixture.ts";

const moduleWith = useQuorumLocks();

async function run(scenarios: string, bug: Bug) {
  const module = moduleWith(bug);
  const cwd = dirname(module);
  const argv = ["run", scenarios, "--backend", "local", "--strategy", module, "--ttl-ms", "2s", "--out", bug];
  const read = (name: string) => readFileSync(join(cwd, bug, name), "utf8");
  return { ...(await redlockLab(argv, { cwd })), read };
}

test.each([
  ["S26", "get-then-del", "get-then-del"],
  ["S29", "start-after-quorum", "validity-from-replies"],
] as const)("%s catches %s, and every report names the cause", async (scenario, bug, code) => {
  const { exitCode, out, err, read } = await run(scenario, bug);

  expect(exitCode, out + err).toBe(1);
  expect(JSON.parse(read("result.json"))).toMatchObject({
    runs: [{ diagnoses: expect.arrayContaining([expect.objectContaining({ code, kind: "bug" })]) }],
  });
  for (const text of [out, read("junit.xml"), read("summary.md")]) {
    expect(text.replaceAll(/\s+/g, " ")).toContain(CAUSES[code].fix);
  }
});

test("both pass the correct lock", async () => {
  const { exitCode, out, err } = await run("S26,S29", "none");

  expect(exitCode, out + err).toBe(0);
});
