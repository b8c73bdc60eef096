/** Seeded searches that get no hints: they find known bugs, and nothing in correct code. */
import { rmSync } from "node:fs";
import { afterAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { openRedlock5Folder } from "../../peers/library-folder.fixture.ts";
import { MutantRunner } from "../../../bench/reach/mutant-runner.ts";
import { type Mutant, plantBugs } from "../../../bench/reach/mutants.ts";
import { scheduleAt } from "../../../bench/reach/options.ts";
import type { ExploreReport } from "../../../harness/modes/explore/output/explore-report.ts";
import { type CheckedSchedule, checkSchedule } from "../../../harness/modes/explore/check-schedule.ts";
import { failsAlike } from "../../../harness/modes/explore/shrinking/counterexample.ts";
import { generateSchedule } from "../../../harness/modes/explore/schedules/generate-schedule.ts";
import { shrinkSchedule } from "../../../harness/modes/explore/shrinking/shrink-schedule.ts";
import { packageFile } from "../../../harness/execution/infra/paths.ts";
import { historyDigest } from "../../../harness/model/history/digest.ts";
import { planFromJson } from "../../../harness/model/plan/plan-from-json.ts";
import type { RunPlan } from "../../../harness/model/plan/run-plan.ts";
import type { WorkerPlan } from "../../../harness/model/workload/worker-plan.ts";
import { diagnose } from "../../../harness/verdict/causes/diagnosis.ts";
import { Lease } from "../../../src/core/lease.ts";
import { redlockLab } from "../../cli/redlock-lab.fixture.ts";
import { type LockParts, useLockFolder } from "./locks.fixture.ts";

vi.setConfig({ testTimeout: 600_000 });
const { lock } = useLockFolder();
const SEEDS = ["1", "2", "3"];
const SEARCH_MAX = 500;

function search(
  strategy: string,
  seed: string,
  { count = SEARCH_MAX, hasTrueClocks = false } = {},
): CheckedSchedule | undefined {
  for (let index = 0; index < count; index++) {
    const plan = generateSchedule(index, { seed, allow: [], faultsMax: 6, strategy });
    if (hasTrueClocks && plan.faults.some(({ fault }) => fault.kind === "skew-worker-clock")) continue;
    const checked = checkSchedule(plan);
    if (checked.finding !== undefined) return checked;
  }
  return undefined;
}

const extendingBy = (command: string): LockParts => ({
  members: `validUntilMs: (held) => held.until,
    async extend(held, ttlMs) {
      const until = Date.now() + ttlMs * 0.99 - 2;
      const votes = await Promise.allSettled(nodes.map((node) => ${command}));
      const isWon = 2 * votes.filter(({ value }) => value === 1).length > nodes.length;
      return isWon && Date.now() < held.until ? { ...held, until } : null;
    },`,
});

describe.each<[string, LockParts]>([
  ["get-then-del", { remove: "(await node.get(held.key)) === held.value && node.del(held.key)" }],
  ["unchecked-extension", extendingBy("node.pexpire(held.key, ttlMs)")],
  [
    "validity-from-replies",
    {
      top: "let validMs;",
      onAcquire: "validMs = ttlMs * 0.99 - 2;",
      members: "validUntilMs: (held) => (held.late ??= Date.now() + validMs),",
    },
  ],
])("a lock with the bug %s", (code, parts) => {
  const strategy = lock(parts);

  test.each(SEEDS)("is caught and diagnosed with seed %s", (seed) => {
    // A holder's skewed clock would explain a late deadline too, so the cause would be a general one.
    const found = search(strategy, seed, { hasTrueClocks: true });

    expect(found?.finding?.kind).toBe("unsafe");
    expect(diagnose(found!.history).map((diagnosis) => diagnosis.code)).toContain(code);
  });
});

test("a correct lock is not accused", () => {
  const script = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('pexpire', KEYS[1], ARGV[2])";
  const strategy = lock(extendingBy(`node.eval("${script}", 1, held.key, held.value, ttlMs)`));

  expect(SEEDS.flatMap((seed) => search(strategy, seed, { count: 60 })?.finding ?? [])).toEqual([]);
});

test("redlock 5 is caught granting an expired lock", async () => {
  const cwd = await openRedlock5Folder(AbortSignal.timeout(120_000));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const words = `explore --strategy redlock@5 --seed 1 --schedules ${SEARCH_MAX} --threads 1 --json`;

  const { exitCode, out } = await redlockLab(words.split(" "), { cwd, limitMs: 300_000 });

  expect(exitCode).toBe(1);
  expect((JSON.parse(out) as ExploreReport).found?.diagnoses?.map(({ code }) => code)).toContain(
    "expired-grant",
  );
});

test.each(SEEDS)(
  "the fast simulator catches an extension that counts from its votes, with seed %s",
  (seed) => {
    const raise: Lease["raise"] = Reflect.get(Lease.prototype, "raise");
    const spy = vi.spyOn(Lease.prototype, "raise").mockImplementation(function (
      this: Lease,
      deadlineMs,
      nowMs,
    ) {
      return raise.call(this, deadlineMs + nowMs - this.round!.startedAtMs, nowMs);
    });
    onTestFinished(() => spy.mockRestore());

    expect(search("redlock", seed)?.finding?.kind).toBe("unsafe");
  },
);

const hasClient = (plan: RunPlan, isWanted: (worker: WorkerPlan) => unknown) => plan.workers.some(isWanted);
/** Skips the schedules that cannot reach a bug, to save time. */
const REACHES: Readonly<Record<string, (plan: RunPlan) => boolean>> = {
  "guard-sets-no-quarantine": ({ settings }) => settings.restartGuard,
  "script-votes-during-quarantine": ({ settings }) => settings.restartGuard,
  "extension-counts-from-votes": (plan) => hasClient(plan, ({ extendMs }) => extendMs > 0),
  "earlier-conflicts-do-not-veto": (plan) => hasClient(plan, ({ membership }) => membership),
  "token-is-always-1": ({ settings }) => settings.fencing,
  "reconfigure-changes-nothing": (plan) => hasClient(plan, ({ client }) => client?.reconfigures),
  "durable-check-misses-a-lost-extension": ({ faults }) =>
    faults.some(({ fault }) => "snapshotAgeMs" in fault),
  "duplicate-server-only-warns": ({ faults }) => faults.some(({ fault }) => "misroutes" in fault),
  "nested-using-enters-on-any-overlap": (plan) =>
    hasClient(plan, ({ client }) => client?.call === "nested-using"),
  "servers-without-run-id-share-an-identity": ({ deployment }) => deployment?.hidesRunId === true,
  "quarantined-nodes-get-no-reseed": (plan) =>
    plan.settings.restartGuard &&
    hasClient(plan, ({ renews }) => renews) &&
    plan.faults.some(({ fault }) => fault.kind === "flush-node"),
  "hand-off-count-not-carried": (plan) =>
    hasClient(plan, ({ client }) => (client?.callers?.length ?? 0) >= 6),
  "conflict-outlasts-its-repair": ({ workers }) => workers.at(-1)?.acquireCount === 2,
  "merged-delete-does-not-compare": (plan) => hasClient(plan, ({ client }) => client?.inStep),
  "admission-result-cached": ({ faults, deployment }) =>
    deployment?.behind === undefined && faults.filter(({ fault }) => fault.kind === "flush-node").length > 1,
  "redlock-5-signal-ignores-expiry": (plan) => hasClient(plan, ({ client }) => client?.entry === "redlock-5"),
  "drop-in-expiration-counts-from-reply": (plan) =>
    hasClient(plan, ({ client }) => client?.entry === "drop-in"),
};
const BLOCK_RECOVERY = ["reconfigure-changes-nothing", "conflict-outlasts-its-repair"];

describe("the coordinator", () => {
  const planted = plantBugs(packageFile("bench/reach/known-bugs.json"));
  const runner = new MutantRunner(planted);
  afterAll(() => runner.close());
  const schedules = Array.from({ length: 2_000 }, (_, index) => scheduleAt(index, "1"));

  function firstExposing(bug: Mutant): RunPlan {
    const plan = schedules.filter(REACHES[bug.id] ?? (() => true)).find((one) => {
      const kill = runner.run(one, [bug]);
      const checker = BLOCK_RECOVERY.includes(bug.id) ? "recovery" : "redis:api";
      return bug.isSafety === true ? kill?.isSafety === true : kill?.by === checker;
    });
    expect(plan).toBeDefined();
    return plan!;
  }

  test.each(planted.mutants)("is caught with the planted bug $id", (bug) => {
    expect(runner.run(firstExposing(bug), [])).toBeUndefined();
  });

  test.each(["earlier-conflicts-do-not-veto", "reconfigure-changes-nothing"])(
    "the shrunk schedule for %s keeps its finding, replays, and passes without the bug",
    (id) => {
      const bugs = planted.mutants.filter((bug) => bug.id === id);
      const exposing = firstExposing(bugs[0]!);
      const first = runner.check(exposing, bugs);
      const fails = (plan: RunPlan) => failsAlike(runner.check(plan, bugs), first, undefined);

      const { plan } = shrinkSchedule(exposing, { allow: [], triesMax: 150, fails });
      const stored = planFromJson(JSON.parse(JSON.stringify(plan)), "schedule.json");
      const replayed = runner.check(stored, bugs);

      expect(plan).not.toEqual(exposing);
      expect(replayed.finding).toMatchObject({
        kind: first.finding!.kind,
        evidence: { code: first.finding!.evidence.code },
      });
      expect(historyDigest(replayed.history)).toBe(historyDigest(runner.check(plan, bugs).history));
      expect(runner.run(stored, [])).toBeUndefined();
    },
  );

  test("has no finding in a seeded search of about a minute", () => {
    expect(search("coordinator", "1", { count: 600 })?.finding).toBeUndefined();
  });
});
