/**
 * If some random workload breaks mutual exclusion under a set of faults, the kit's own choice of workloads must not pass.
 * Both sides share the simulator and the checkers, so this tests only that choice. ORACLE_SEED gives other fault sets.
 */
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { bringsFaultsCloser } from "../../harness/testkit/lab/fault-times.ts";
import { runsOf } from "../../harness/testkit/lab/lab.ts";
import * as kit from "../../harness/testkit/vitest.ts";
import { IS_SAMPLED } from "../sample.ts";
import { useRenewingLocks } from "../locks/modules.fixture.ts";
import { verdictOf } from "./fault-table.fixture.ts";

const SEED = process.env["ORACLE_SEED"] ?? "1";
const CASE_COUNT = IS_SAMPLED ? 7 : 210;
/** A module gets a third of these, because it is slower to simulate. */
const WORKLOAD_COUNT = 45;
const WORKERS = ["W1", "W2", "W3"];
/** Just under the lease of 988 ms. */
const WORK_MAX_MS = 970;

const own = useRenewingLocks();
const LOCKS = [
  { name: "guard", options: { nodes: 5, restartGuard: true } },
  { name: "no guard", options: { nodes: 5, restartGuard: false } },
  { name: "one node", options: { nodes: 1, strategy: own("no-renewal+deadline+value") } },
  { name: "renewing", options: { nodes: 3, strategy: own("none+signal+value") }, renews: true },
  { name: "bad renewal", options: { nodes: 3, strategy: own("error-is-vote+signal+value") }, renews: true },
  // Only a fault during an acquire, or during a release, shows these two bugs.
  { name: "late start", options: { nodes: 3, strategy: "mutant:start-after-quorum", nodeTimeoutMs: 800 } },
  { name: "blind release", options: { nodes: 1, strategy: own("blind-release+deadline+value") } },
];

function diceOf(seed: string) {
  let count = 0;
  const below = (limit: number) =>
    createHash("sha256").update(`${seed}/${count++}`).digest().readUInt32BE() % limit;
  const pick = <T>(...choices: T[]) => choices[below(choices.length)] as T;
  const some = <T>([...left]: T[], length: number) =>
    Array.from({ length }, () => left.splice(below(left.length), 1)[0]!);
  return { below, pick, some };
}
type Dice = ReturnType<typeof diceOf>;

/** One fault: on a worker, or alike on several nodes. Without `atMs`, it waits for a grant. */
function randomFault({ below, pick, some }: Dice, nodeCount: number, nearMs: number) {
  const all = "ABCDE".split("").slice(0, nodeCount);
  const spare = Math.floor(nodeCount / 2);
  const nodes = some(
    all,
    spare > 0 && pick(true, false) ? 1 + below(spare) : spare + 1 + below(spare + 1),
  ).sort();
  const atMs = pick(
    undefined,
    undefined,
    nearMs,
    nearMs,
    Math.max(0, nearMs - 500 + below(1000)),
    below(3000),
  );
  const when = atMs === undefined ? undefined : kit.at(atMs);
  const worker = pick(...WORKERS);
  const forMs = pick(50, 200, 600, 900, 1100, 2500);
  const onNodes = <O>(make: (node: string, options: O) => kit.Injection, options: O) => ({
    injections: nodes.map((node) => make(node, { ...options, when })),
  });
  const onWorker = (injection: kit.Injection) => ({ injections: [injection] });
  const restart = () => onNodes(kit.crashNode, { downForMs: forMs });
  const cut = () => onWorker(kit.cutLink(worker, nodes, { forMs, how: pick("lose", "refuse"), when }));
  const make = pick(
    restart,
    restart,
    restart,
    cut,
    cut,
    () => onNodes(kit.jumpClock, { byMs: pick(-300, 5, 100, 400, 800, 2000) }),
    () => onNodes(kit.skewClock, { rate: pick(1.005, 1.1, 2), forMs }),
    () => onNodes(kit.flushNode, {}),
    () => onNodes(kit.stallNode, { forMs }),
    () => onWorker(kit.pause(worker, { forMs, when })),
    () => onWorker(kit.crashWorker(worker, { when })),
    () => onWorker(kit.skewWorkerClock(worker, { rate: pick(0.5, 0.9, 0.995), when })),
    () =>
      onWorker(
        kit.slowLink(worker, nodes, {
          direction: pick("request", "reply"),
          latencyMs: pick(20, 300),
          forMs,
          when,
        }),
      ),
  );
  return { atMs, ...make() };
}

/** Workers that start together split the vote. */
function randomWorkload({ below, pick }: Dice, timesMs: number[], renews: boolean): kit.LabOptions {
  const anyStartMs = () =>
    Math.max(0, pick(0, ...timesMs, ...timesMs) - below(pick(60, 300, 1000))) +
    pick(0, 0, below(100), below(1000));
  const sharedMs = anyStartMs();
  const isTogether = pick(true, false);
  const workload = (): kit.Workload => ({
    startWhen: kit.at(isTogether ? sharedMs : pick(sharedMs, sharedMs + below(300), anyStartMs())),
    workMs: renews && below(3) > 0 ? 1000 + below(3000) : pick(WORK_MAX_MS, WORK_MAX_MS, below(WORK_MAX_MS)),
    acquireCount: renews ? 1 : 1 + below(2),
    waitMs: 3000,
  });
  return {
    seed: below(1e6),
    limitMs: 20_000,
    workers: Object.fromEntries(WORKERS.map((id) => [id, workload()])),
  };
}

/** A matcher would save a report each time that it fails. */
const breachIn = ({ checkers }: kit.RunResult) =>
  checkers.flatMap(({ checker, verdict }) =>
    ["declared", "danger"].includes(checker) && verdict.kind === "invalid" ? verdict.evidence : [],
  )[0]?.sentence;

function passes(verdict: kit.RunResult) {
  if (breachIn(verdict) !== undefined) return false;
  try {
    expect(verdict).toHoldMutualExclusion();
    return true;
  } catch {
    return false;
  }
}

const CASES = Array.from({ length: CASE_COUNT }, (_, index) => ({ index, ...LOCKS[index % LOCKS.length]! }));

test.each(CASES)("case $index: $name", async ({ index, options, renews = false }) => {
  const dice = diceOf(`${SEED}/${index}`);
  const nearMs = 300 + dice.below(2200);
  const faults = Array.from({ length: 1 + dice.below(3) }, () => randomFault(dice, options.nodes, nearMs));
  const injections = faults.flatMap((fault) => fault.injections);
  const timesMs = faults.flatMap(({ atMs }) => atMs ?? []);
  const own = await verdictOf(options, injections);

  const count = passes(own) ? WORKLOAD_COUNT / (options.strategy?.endsWith(".mts") ? 3 : 1) : 0;
  for (let attempt = 0; attempt < count; attempt++) {
    const workload = randomWorkload(dice, timesMs, renews);
    const verdict = await verdictOf({ ...options, ...workload }, injections);
    if (bringsFaultsCloser(verdict, runsOf(own), verdict.plan!)) continue;
    expect(breachIn(verdict), JSON.stringify({ injections, ...workload })).toBeUndefined();
  }
});
