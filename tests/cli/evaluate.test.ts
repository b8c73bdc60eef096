import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { getHeapStatistics } from "node:v8";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Evaluation } from "../../harness/modes/evaluate/evaluation.ts";
import type { resultsOf } from "../../harness/modes/evaluate/pricing/results.ts";
import { inProcess } from "./in-process.fixture.ts";
import type { Ended } from "./redlock-lab.fixture.ts";

const cwd = mkdtempSync(join(tmpdir(), "redlock-lab-evaluate-"));
const lab = (line: string): Promise<Ended> => inProcess(line.split(" "), { cwd });
const stored = (folder: string) =>
  JSON.parse(readFileSync(join(cwd, folder, "evaluation.json"), "utf8")) as Evaluation &
    ReturnType<typeof resultsOf>;
const EXAMPLE = join(import.meta.dirname, "../../examples/profile.json");
const SLICE = "evaluate --profile profile.json --trials 1";

let whole: Ended;
beforeAll(async () => {
  const profile = { candidates: ["single"], faults: ["clock-jump"], trials: 9, costPerServerPerYear: 3 };
  writeFileSync(join(cwd, "profile.json"), JSON.stringify({ ...profile, holdMs: "0.2s" }));
  cpSync(join(import.meta.dirname, "released-evaluation"), join(cwd, "released"), { recursive: true });
  whole = await lab(`${SLICE} --out whole`);
});
afterAll(() => rmSync(cwd, { recursive: true }));

test("options override the profile, and the report fits 80 columns", () => {
  expect(whole.exitCode).toBe(0);
  expect(whole.out.split("\n").filter(({ length }) => length > 80)).toEqual([]);
  expect(stored("whole")).toMatchObject({
    parameters: { trials: 1, holdMs: 200 },
    candidates: [{ perYear: { cost: 3 } }],
  });
});

test("--rtt-ms slows the measured acquires, and --hold-ms the measured sections", {
  tags: "extended",
}, async () => {
  await lab(`${SLICE} --rtt-ms 20 --hold-ms 1s --out slow`);
  const [usual, slow] = [stored("whole").candidates[0]!, stored("slow").candidates[0]!];

  expect(slow.performance!.p50Ms - usual.performance!.p50Ms).toBeCloseTo(20, -1);
  expect(usual.contention!.commitsPerSecond).toBeGreaterThan(3);
  expect(slow.contention!.commitsPerSecond).toBeLessThanOrEqual(1);
});

test("merge writes the reports of a killed evaluation beside its trials", async () => {
  const { schema, parameters, shard, executions, trials } = stored("whole");
  const checkpoint = {
    schema,
    parameters,
    shard,
    executions,
    trials: trials.slice(0, -1),
    interrupted: true,
  };
  cpSync(join(cwd, "whole"), join(cwd, "killed"), { recursive: true });
  for (const report of ["evaluation.md", "index.html"]) rmSync(join(cwd, "killed", report));
  writeFileSync(join(cwd, "killed/evaluation.json"), JSON.stringify(checkpoint));

  expect((await lab("merge killed whole --out killed")).exitCode).toBe(64);
  expect(await lab("merge killed --out killed")).toMatchObject({
    exitCode: 130,
    err: expect.stringMatching(/--out\s\S*killed\s--resume/),
  });
  expect(readdirSync(join(cwd, "killed"))).toEqual(readdirSync(join(cwd, "whole")));
  expect(stored("killed")).toMatchObject(checkpoint);
  expect((await lab(`${SLICE} --out killed --resume`)).exitCode).toBe(0);
});

test("merged shards equal the whole, and the run of a bad cell replays", { tags: "extended" }, async () => {
  expect((await lab(`${SLICE} --shard 1/2 --out a`)).out).toMatch(/\(\d\snot\srun\)/);
  await lab(`${SLICE} --shard 2/2 --out b`);
  expect((await lab("merge a --out merged")).exitCode).toBe(64);
  expect((await lab("merge b a --out merged")).exitCode).toBe(0);
  expect({ ...stored("merged"), executions: [] }).toEqual({ ...stored("whole"), executions: [] });

  const { verdict, folder } = stored("merged").candidates[0]!.cells[0]!;
  expect(verdict).toBe("needs-fencing");
  const { exitCode, out } = await lab(`replay merged/${folder!} --out replayed`);
  expect(exitCode).toBe(0);
  expect(out).toMatch(/unfenced copy.*without fencing: 1 lost.*with fencing: 0 lost/s);
});

test("the replay of a repeated token reports no lost update", { tags: "extended" }, async () => {
  await lab("evaluate --candidates redlock-5-fsync --faults empty-restart --trials 1 --out token");
  const { verdict, folder } = stored("token").candidates[0]!.cells[0]!;
  expect(verdict).toBe("token-regression");
  const { out } = await lab(`replay token/${folder!} --out token-replayed`);
  expect(out).toMatch(/Token repeated.*without fencing: 0 lost/s);
  expect(out).not.toContain("Update lost");
});

test("--resume completes an evaluation, but only with the same parameters", async () => {
  const before = stored("whole");
  const cut = { ...before, interrupted: true, trials: before.trials.slice(0, 2) };
  writeFileSync(join(cwd, "whole", "evaluation.json"), JSON.stringify(cut));
  expect((await lab(`${SLICE} --out whole --resume --seed 2`)).exitCode).toBe(64);
  expect((await lab(`${SLICE} --out whole --resume`)).exitCode).toBe(0);
  expect(stored("whole")).toMatchObject({ interrupted: false, trials: before.trials, executions: [{}, {}] });
});

test("a profile may have comments, trailing commas, units and any spelling of a name", async () => {
  const text = `{ // Ours.
    "Candidates": ["SINGLE",], "faults": ["Restart", "jump-clock"], /* Both. */ "RESOURCE": "Fenceable",
    "Currency": " EUR ", "alreadyruns": ["Single"], "repairms": "2 h", "faultsperyear": { "CLOCK": "1", }, "trials": 1, "locksPerDay": null,
  }`;
  writeFileSync(join(cwd, "loose.json"), text);
  const { out } = await lab("evaluate --profile loose.json --out loose");
  expect(out).toMatch(/fencing\stokens.*Keep\sone\sRedis/s);
  expect(out).not.toContain("idempotency key");
  expect(stored("loose").parameters).toMatchObject({
    faults: ["server-killed", "clock-jump"],
    repairMs: 7_200_000,
    currency: "EUR",
    alreadyRuns: ["single"],
    faultsPerYear: { "clock-jump": 1 },
  });
});

test("the example profile prices stored trials without running them again", {
  tags: "extended",
}, async () => {
  const slice = "evaluate --candidates single,redlock-3 --faults restart --trials 1 --out priced";
  expect((await lab(slice)).out).toMatch(/\n2\. For now, use one Redis/);
  cpSync(EXAMPLE, join(cwd, "example.json"));
  const { out, err } = await lab(`${slice} --resume --resource fenceable --profile example.json --ttl-ms 2s`);
  expect(err).toContain("Starting 0 trials");
  expect(out).toMatch(/Use Redlock on three servers.*costs\sunder\s10\sUSD\./s);
});

test("--from prices the shipped real run with a profile, and runs nothing", {
  tags: "extended",
}, async () => {
  writeFileSync(join(cwd, "dear.json"), readFileSync(EXAMPLE, "utf8").replace('Down": 50', 'Down": 5e7'));
  const { exitCode, out, err } = await lab(
    "evaluate --from --profile dear.json --ttl-ms 9s --workers 3 --out shipped",
  );

  expect(exitCode).toBe(0);
  expect(out).toMatch(/\n2\. Use Redlock on five servers/);
  expect(err).toMatch(/^The stored trials have workers 2\. [^\n]*\n$/);
  expect(readFileSync(join(cwd, "shipped/evaluation.md"), "utf8")).toContain(
    "calculated for your TTL of 9.0 s",
  );
  expect(stored("shipped").parameters).toMatchObject({
    ttlMs: 2000,
    pricedFor: { ttlMs: 9000, holdMs: 100 },
  });
  expect(stored("shipped").candidates.length).toBeGreaterThanOrEqual(18);

  await lab("evaluate --from --candidates single --out unpriced");
  expect(stored("unpriced").parameters.costPerMinuteDown).toBeUndefined();

  const narrowed = await lab("evaluate --from --profile dear.json --candidates single,redlock-5 --out two");
  expect(narrowed.out).toMatch(/\n2\. Use Redlock on five servers.*\[ \] Independent servers/s);
  expect(narrowed.out).toContain("Not measured against three");
});

test("--verbose adds the designs that are not in the table", { tags: "extended" }, async () => {
  const design = "ZooKeeper with a restart guard";

  expect((await lab("evaluate --from --out brief")).out).not.toContain(design);
  expect((await lab("evaluate --from --verbose --out verbose")).out).toContain(design);
});

test("--from refuses a file that does not fit into memory", async () => {
  writeFileSync(join(cwd, "large.json"), "{");
  // A sparse file takes no room on the disk.
  truncateSync(join(cwd, "large.json"), getHeapStatistics().heap_size_limit);

  expect(await lab("evaluate --from large.json")).toMatchObject({
    exitCode: 64,
    err: expect.stringMatching(/does\s+not\s+fit.*max-old-space-size/s),
  });
});

test("--from with a profile suggests the missing flag", async () => {
  cpSync(EXAMPLE, join(cwd, "ours.json"));

  expect(await lab("evaluate --from ours.json")).toMatchObject({
    exitCode: 64,
    err: expect.stringContaining("--from --profile ours.json"),
  });
});

test("--resume prices an evaluation of 0.2.0 without running it again", async () => {
  cpSync(join(import.meta.dirname, "released/edc0cdc/evaluation"), join(cwd, "older"), { recursive: true });
  const { trials, executions } = stored("older");
  const command = executions[0]!.command.replace(/^redlock-lab |'| --(out|profile) \S+/g, "");
  const { exitCode, err } = await lab(`${command} --profile older/profile.json --resume --out older`);

  expect([exitCode, err]).toEqual([0, expect.stringContaining("Starting 0 trials")]);
  expect(stored("older").trials).toEqual(trials);
});

test("--resume keeps the candidates that an earlier version planned", async () => {
  const slice = "evaluate --faults holder-killed --trials 1 --out fewer";
  await lab(`${slice} --candidates single`);

  expect((await lab(`${slice} --resume`)).err).toContain("Starting 0 trials");
  expect((await lab(`${slice} --resume --candidates single,redlock-3`)).exitCode).toBe(64);
});

test("a released evaluation opens with all its trials, but supports no answer", async () => {
  const before = stored("released");
  const { exitCode, out } = await lab("merge released --out opened");
  expect(exitCode).toBe(0);
  expect(out).toMatch(/\n2\. Undecided: an earlier version/);
  expect(stored("opened").trials).toHaveLength(20);
  expect(stored("opened")).toMatchObject({
    parameters: before.parameters,
    trials: before.trials,
    candidates: before.candidates.map(({ cells }) => ({ cells })),
  });
  expect((await lab("replay opened/single-holder-paused-worst-1 --out old-replay")).exitCode).toBe(0);
});

test.each([
  [{ ttlMs: 1000, TTLMS: 2000 }, "twice"],
  [{ faultsPerYear: { pause: 1, "holder-paused": 2 } }, "twice"],
  [{ faults: ["pause"], faultsPerServerPerYear: 1 }, "needs restart in"],
  [{ faultsPerYear: { "power-loss": -1 } }, "power-loss"],
  [{ lockPerDay: 1 }, "lockPerDay"],
  [{ ttl: 1, holdMs: "soon" }, "soon"],
  [{ ttl: 1, faultsPerYear: { typo: 1 } }, "pause, kill"],
  [{ faults: ["typo"] }, "none, restart,"],
  [{ ttl: 1, faultsPerYear: { typo: 1 } }, "locksPerDay"],
  [{ holdMs: 5000, rttMs: 200 }, "rttMs"],
  [{ holdMs: "3m" }, "--from has no such limit"],
  [{ candidates: ["etcd"] }, "etcd"],
])("the profile %j is a usage error that names the cause", async (profile, cause) => {
  writeFileSync(join(cwd, "bad.json"), JSON.stringify(profile));
  expect(await lab("evaluate --profile bad.json")).toMatchObject({
    exitCode: 64,
    err: expect.stringContaining(cause),
  });
});
