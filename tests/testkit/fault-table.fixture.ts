/**
 * One row for each fault function of the kit: a test in which the fault does its harm, and one that survives it. No row
 * sets a hold or a wait, because the table tests the default workload.
 */
import { expect } from "vitest";
import { runsOf } from "../../harness/testkit/lab/lab.ts";
import * as kit from "../../harness/testkit/vitest.ts";
import type { Injection, LabOptions, RunResult } from "../../harness/testkit/vitest.ts";

interface Case {
  readonly options?: LabOptions;
  readonly faults: readonly Injection[];
}

interface Effect {
  readonly isShown: (verdict: RunResult) => void;
  readonly isAbsent: (verdict: RunResult) => void;
}

/** The first fault is the subject of the row. Faults of other kinds only prepare its harm. */
export interface Row extends Case {
  readonly effect: Effect;
  /** The defence or the smaller dose. Its options add to the row's, and its faults replace the row's. */
  readonly survivor: Partial<Case>;
}

const TWO_HOLDERS: Effect = {
  isShown(verdict) {
    expect(verdict).not.toHoldMutualExclusion();
    // On a busy machine, the rival may miss its chance.
    if (verdict.backend === "simulated") expect(verdict).toViolate("declared");
  },
  isAbsent: (verdict) => expect(verdict).toHoldMutualExclusion(),
};

const violationOf = (checker: "stale" | "tokens"): Effect => ({
  isShown: (verdict) => expect(verdict).toViolate(checker),
  isAbsent: (verdict) => expect(verdict).not.toViolate(checker),
});

const waitOver = (p99Ms: number): Effect => ({
  isShown: (verdict) => expect(verdict).not.toAcquireWithin({ p99Ms }),
  isAbsent: (verdict) => expect(verdict).toAcquireWithin({ p99Ms }),
});

const NODES = ["A", "B", "C", "D", "E"];
const MINORITY = ["A", "B"];
const WORKERS = ["W1", "W2", "W3"];
const UNGUARDED = { restartGuard: false };
const GUARDED = { options: { restartGuard: true } };
const CORRECT = { options: { strategy: "redlock" } };
const REPLICATED = { ...UNGUARDED, replicaCount: 1 };
const FROM_THE_START = { when: kit.at(0) };
/** W2 asks when W1 should have released the lock. Its wait shows how long the lock was blocked. */
const ONE_HAND_OVER = {
  W1: { grantsMax: 1 },
  W2: { grantsMax: 1, startWhen: kit.after(kit.granted("W1"), 200) },
};
const FRAGILE = {
  strategy: `${import.meta.dirname}/fragile-lock.fixture.ts`,
  nodes: 1,
  workers: ONE_HAND_OVER,
};
const ORDERS = { resource: "orders" };

const onAll = (fault: (node: string) => Injection): Injection[] => NODES.map((node) => fault(node));

/** The nodes forget the holder's keys. */
const dataLoss = (faults: Case["faults"], survivor: Row["survivor"], options: LabOptions = {}): Row => ({
  effect: TWO_HOLDERS,
  options: { ...UNGUARDED, ...options },
  faults,
  survivor,
});

/** The table for a TTL. On real servers, a longer TTL leaves a busy machine more time. */
export function faultTable(ttlMs: number): Readonly<Record<string, Row>> {
  return { ...workerRows(ttlMs), ...linkRows(ttlMs), ...nodeRows(ttlMs), ...dataRows(ttlMs) };
}

function workerRows(ttlMs: number): Record<string, Row> {
  return {
    pause: {
      effect: violationOf("stale"),
      faults: [kit.pause("W1", { forMs: 2 * ttlMs })],
      survivor: { options: { fencing: true } },
    },
    suspend: {
      effect: TWO_HOLDERS,
      options: { noticesSuspension: false },
      faults: [kit.suspend("W1", { forMs: 2 * ttlMs })],
      survivor: { options: { noticesSuspension: true } },
    },
    // A dead holder blocks the lock until its keys expire.
    crashWorker: {
      effect: waitOver(ttlMs / 2),
      options: { workers: ONE_HAND_OVER },
      faults: [kit.crashWorker("W1")],
      survivor: { options: { ttlMs: ttlMs / 4 } },
    },
    // The step hides the time that the slow replies took.
    jumpWorkerClock: {
      effect: TWO_HOLDERS,
      options: { strategy: "mutant:wall-clock", nodeTimeoutMs: 0.8 * ttlMs },
      faults: [
        kit.jumpWorkerClock("W1", {
          byMs: -ttlMs / 2,
          when: kit.after({ kind: "acquire-invoked", worker: "W1" }, ttlMs / 4),
        }),
        kit.slowLink("W1", NODES, { direction: "reply", latencyMs: ttlMs / 2, ...FROM_THE_START }),
      ],
      survivor: CORRECT,
    },
    skewWorkerClock: {
      effect: TWO_HOLDERS,
      faults: [kit.skewWorkerClock("W1", { rate: 0.5 })],
      survivor: { faults: [kit.skewWorkerClock("W1", { rate: 0.995 })] },
    },
    slowResource: {
      effect: violationOf("stale"),
      faults: [kit.slowResource("W1", { latencyMs: 2 * ttlMs, forMs: ttlMs })],
      survivor: { options: { fencing: true } },
    },
  };
}

function linkRows(ttlMs: number): Record<string, Row> {
  const lost = { direction: "request", share: 0.95, forMs: 3 * ttlMs } as const;
  return {
    cutLink: {
      effect: TWO_HOLDERS,
      options: { strategy: "mutant:visible-quorum" },
      faults: [
        kit.cutLink("W1", MINORITY, FROM_THE_START),
        kit.cutLink("W2", ["C", "D", "E"], FROM_THE_START),
      ],
      survivor: CORRECT,
    },
    slowLink: {
      effect: TWO_HOLDERS,
      options: { strategy: "mutant:start-after-quorum", nodeTimeoutMs: 0.8 * ttlMs },
      faults: [kit.slowLink("W1", NODES, { direction: "reply", latencyMs: ttlMs / 2, ...FROM_THE_START })],
      survivor: CORRECT,
    },
    lossyLink: {
      effect: waitOver(2 * ttlMs),
      faults: [kit.lossyLink(WORKERS, NODES, lost)],
      survivor: { faults: [kit.lossyLink(WORKERS, ["A"], lost)] },
    },
    resetLink: {
      effect: waitOver(ttlMs / 2),
      options: FRAGILE,
      faults: [kit.resetLink("W1", "A")],
      survivor: CORRECT,
    },
  };
}

function nodeRows(ttlMs: number): Record<string, Row> {
  const outage = (fault: (node: string) => Injection): Row => ({
    effect: waitOver(2 * ttlMs),
    // A single worker never waits for a rival.
    options: { workers: 1, workload: { acquireCount: 20 } },
    faults: onAll(fault),
    survivor: { faults: [fault("A")] },
  });
  const skew = (rate: number) => onAll((node) => kit.skewClock(node, { rate, forMs: ttlMs }));
  const jump = (byMs: number) => onAll((node) => kit.jumpClock(node, { byMs }));
  return {
    stallNode: outage((node) => kit.stallNode(node, { forMs: 3 * ttlMs })),
    errors: outage((node) => kit.errors(node, { reply: "OOM", forMs: 3 * ttlMs })),
    skewClock: { effect: TWO_HOLDERS, faults: skew(2), survivor: { faults: skew(1.005) } },
    jumpClock: { effect: TWO_HOLDERS, faults: jump(ttlMs / 2), survivor: { faults: jump(5) } },
    configureNode: {
      effect: TWO_HOLDERS,
      options: { strategy: "coordinator", restartGuard: true },
      faults: [
        ...onAll((node) => kit.configureNode(node, { to: "deny-time", ...FROM_THE_START })),
        ...jump(ttlMs / 2),
      ],
      survivor: { faults: jump(ttlMs / 2) },
    },
    flushScripts: {
      effect: waitOver(ttlMs / 2),
      options: FRAGILE,
      faults: [kit.flushScripts("A")],
      survivor: CORRECT,
    },
    backUpNode: {
      effect: waitOver(ttlMs / 2),
      options: FRAGILE,
      faults: [kit.backUpNode("A")],
      survivor: { options: { strategy: "coordinator", restartGuard: true } },
    },
    rewindCounter: {
      effect: violationOf("tokens"),
      options: { fencing: true },
      faults: [kit.rewindCounter({ lostCount: 1 })],
      survivor: { options: { tokenSource: "raised-counters" } },
    },
  };
}

function dataRows(ttlMs: number): Record<string, Row> {
  const restart = (downForMs: number) => onAll((node) => kit.crashNode(node, { downForMs }));
  const powerCut = onAll((node) => kit.losePower(node, { downForMs: 100 }));
  const lag = onAll((node) => kit.holdReplication(node, { replica: 1, ...FROM_THE_START }));
  const soon = { when: kit.after({ kind: "acquire-granted" }, ttlMs / 10) };
  const failOver = onAll((node) => kit.failOver(node, soon));
  // By then, a node that syncs every second has saved the key.
  const lateCut = onAll((node) =>
    kit.losePower(node, { downForMs: 100, when: kit.after({ kind: "acquire-granted" }, 2200) }),
  );
  const removal = (remove: typeof kit.deleteKey): Row =>
    dataLoss(
      onAll((node) => remove(node, ORDERS)),
      { options: { quorum: 4 }, faults: [remove("A", ORDERS)] },
    );
  return {
    crashNode: dataLoss(restart(200), GUARDED),
    "crashNode with a delayed restart": dataLoss(restart(200), { faults: restart(1.1 * ttlMs) }),
    losePower: dataLoss(powerCut, { options: { persistence: "aof-always" } }),
    holdSync: dataLoss(
      [...onAll((node) => kit.holdSync(node, FROM_THE_START)), ...lateCut],
      { options: { persistence: "aof-always" } },
      { persistence: "aof-everysec", ttlMs: 5000 },
    ),
    flushNode: dataLoss(onAll(kit.flushNode), GUARDED),
    exchangeNode: dataLoss(onAll(kit.exchangeNode), GUARDED),
    evictKey: removal(kit.evictKey),
    deleteKey: removal(kit.deleteKey),
    failOver: dataLoss([...failOver, ...lag], GUARDED, REPLICATED),
    failBack: dataLoss([...onAll(kit.failBack), ...lag], GUARDED, REPLICATED),
    holdReplication: dataLoss([...lag, ...failOver], { faults: failOver }, REPLICATED),
  };
}

export async function verdictOf(options: LabOptions, faults: Case["faults"]): Promise<RunResult> {
  const lab = await kit.useLab(options);
  lab.inject(...faults);
  const verdict = await lab.verdict();
  const backend = typeof options.backend === "string" ? options.backend : "simulated";
  // If the servers do not confirm a violation that the simulator found, the verdict is inconclusive and shows that run.
  const runs = verdict.outcome === "inconclusive" ? runsOf(verdict) : [verdict, ...runsOf(verdict)];
  for (const run of runs) expect(run.backend).toBe(backend);
  return verdict;
}

export async function expectHarm({ effect, options, faults }: Row, lab: LabOptions): Promise<void> {
  effect.isShown(await verdictOf({ ...lab, ...options }, faults));
}

export async function expectSurvival(
  { effect, options, faults, survivor }: Row,
  lab: LabOptions,
): Promise<void> {
  effect.isAbsent(await verdictOf({ ...lab, ...options, ...survivor.options }, survivor.faults ?? faults));
}
