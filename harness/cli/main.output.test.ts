/** The size and content of the terminal output, on the real catalogue in simulation. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { SCENARIOS } from "../../scenarios/index.ts";
import { createBackend } from "../execution/create-backend.ts";
import { s01Result } from "../verdict/run-result.fixture.ts";
import type { RunResult } from "../verdict/run-result.ts";
import { runLab } from "../runner/run-lab.ts";
import { fakeContext } from "./cli-context.fixture.ts";
import { main } from "./main.ts";

const out = mkdtempSync(join(tmpdir(), "redlock-lab-output-"));
afterAll(() => rmSync(out, { recursive: true, force: true }));

/** Runs a command that must succeed and fit 80 columns. A path and the conclusion are never wrapped. */
async function linesOf(command: string): Promise<readonly string[]> {
  const context = fakeContext([], { scenarios: SCENARIOS, createBackend, runLab });
  const argv = [...command.split(" "), ...(command.startsWith("run") ? ["--out", out] : [])];
  expect(await main(argv, context), context.printed.err).toBe(0);
  const lines = context.printed.out.trimEnd().split("\n");
  // A command is never wrapped.
  const prose = lines.filter((line) => !line.startsWith("  npx "));
  expect(prose.filter((line) => line.length > 80 && !line.includes(out) && line !== lines.at(-1))).toEqual(
    [],
  );
  return lines;
}

function lastRuns() {
  const text = readFileSync(join(out, "result.json"), "utf8");
  return (JSON.parse(text) as { runs: RunResult[] }).runs;
}

test.each([
  ["run", 60],
  ["run S01 --quiet", 6],
  ["list", 100],
  ["list s4", 40],
  ["list --strategies", 100],
  ["--help", 40],
  ["run --help", 100],
  ["explore --help", 100],
])("%s prints at most %i lines", { tags: "extended" }, async (command, linesMax) => {
  expect((await linesOf(command)).length).toBeLessThanOrEqual(linesMax);
});

test("--verbose prints the details of every run", async () => {
  const text = (await linesOf("run s1,S07,s14 --verbose")).join("\n");

  expect(new Set(lastRuns().map(({ scenario }) => scenario))).toEqual(new Set(["S01", "S07", "S14"]));
  for (const { digest } of lastRuns()) expect(text).toContain(digest);
});

test("kleppmann shows both locks side by side, and what each fix decides", async () => {
  const lines = await linesOf("run kleppmann");
  const rows = lines.filter((line) => /^(Case|\d) /.test(line));

  expect(rows.map((row) => row.split(/ {2,}/).slice(1))).toEqual([
    ["Textbook Redlock", "Our coordinator", "With a change"],
    ["data damaged", "data damaged", "Fencing: data safe"],
    ["data damaged", "data damaged", "Fencing: data safe"],
    ["2 holders, data damaged", "1 holder", "Fencing: data safe"],
    ["1 holder", "1 holder", "No guard: 2 holders"],
    ["2 holders, data damaged", "1 holder", "Fencing: data safe"],
    ["1 holder", "1 holder", "No check: 2 holders"],
    ["1 holder", "1 holder", "No check: 2 holders"],
  ]);
  expect(lastRuns().flatMap(({ scenario, variant }) => (scenario === "S17" ? variant : []))).toEqual([
    "wall-clock-delay",
    "guarded",
    "fenced",
    "guarded-jump",
    "coordinator",
  ]);
});

test("accepts units, any case and host:port", async () => {
  const context = fakeContext();
  const argv =
    "run --ttl-ms 1.001s --repeat 1K --variant a,b --backend External --nodes a:1,rediss://b:2 --toxiproxy c:3";
  await main([...argv.split(" "), "--out", out], context);

  expect(context.requests).toMatchObject([
    { overrides: { ttlMs: 1001 }, repeat: 1000, variants: ["a", "b"] },
  ]);
  expect(context.backendOptions).toMatchObject([
    { external: { nodes: ["redis://a:1", "rediss://b:2"], toxiproxy: "http://c:3" } },
  ]);
});

test.each([
  "\n::warning::x",
  `${"a".repeat(79)} ::warning::x`,
  "##[warning]x",
  "\u001b[31m*a* [b](https://c)",
])("the user text %j stays text", async (text) => {
  const json = JSON.stringify(s01Result({ fenced: false })).replaceAll('"orders"', JSON.stringify(text));
  const labels = { title: text, summary: text, reason: text };
  const context = fakeContext([{ ...(JSON.parse(json) as RunResult), ...labels, outcome: "violated" }]);

  expect(await main(["run", "--verbose", "--out", out], context)).toBe(1);
  expect(await main(["run", "--seed", text], context)).toBe(64);
  expect(context.printed.out + context.printed.err).not.toMatch(/^\s*::|##\[|\u001b/m);
  expect(readFileSync(join(out, "summary.md"), "utf8")).not.toMatch(/^::|\*a\*|\[b\]|https:/m);
});
