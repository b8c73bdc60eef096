/**
 * The *trials* of a simulated search. Each has one fault alone, on all nodes, and work that fits the lease. A fault that a
 * lock should survive comes during the acquire, the hold and the release. An outage lasts for more than one TTL.
 */
import {
  AFTER_GRANT,
  CONTEST_TTL_MS,
  type ContestOutline,
  type ContestedLock,
  contestPlan,
  nodesOfContest,
} from "./contest.ts";
import type { Allowance } from "../../../model/plan/allowance.ts";
import { DEFAULT_SETTINGS } from "../../../model/plan/lab-settings.ts";
import { FITTING_SHARE } from "../../../verdict/exposure.ts";
import type { Fault } from "../../../model/faults/fault.ts";
import type { GeneratorOptions } from "./generate-schedule.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import type { Situation } from "../../../model/faults/situations.ts";
import type { Trigger } from "../../../model/faults/trigger.ts";
import { WORKER_DEFAULTS } from "../../../model/workload/worker-plan.ts";
import { after } from "../../../model/plan/builders.ts";
import { COORDINATOR, isForeignLock } from "../../../model/locks/libraries.ts";

const OUTAGE_MS = 1.5 * CONTEST_TTL_MS;
/** Ends just after the rival has begun to ask. */
const SHORT_WORK_MS = 0.3 * CONTEST_TTL_MS;
/** If the release fails after this work, the key is left for its whole TTL. */
const INSTANT_WORK_MS = 1;
const FULL_WORK_MS = FITTING_SHARE * CONTEST_TTL_MS;
/** Only renewals make this work fit the lease. */
const RENEWED_WORK_MS = 2 * CONTEST_TTL_MS;

type Faults = (nodes: readonly string[]) => readonly Fault[];

const onEach =
  (faultOn: (node: string) => Fault): Faults =>
  (nodes) =>
    nodes.map(faultOn);

const SURVIVABLE = {
  "slow-link": (nodes) => [
    { kind: "slow-link", workers: ["W1"], nodes, direction: "reply", latencyMs: OUTAGE_MS, forMs: OUTAGE_MS },
  ],
  "cut-link": (nodes) => [{ kind: "cut-link", workers: ["W1"], nodes, how: "refuse", forMs: OUTAGE_MS }],
  "server-crash": onEach((node) => ({ kind: "crash-node", node, downForMs: OUTAGE_MS })),
  errors: onEach((node) => ({ kind: "errors", node, reply: "READONLY", forMs: OUTAGE_MS })),
  "worker-crash": () => [{ kind: "crash-worker", worker: "W1" }],
  drift: onEach((node) => ({ kind: "skew-clock", node, rate: 1 + DEFAULT_SETTINGS.driftFactor / 2 })),
  "lost-scripts": onEach((node) => ({ kind: "flush-scripts", node })),
  stall: onEach((node) => ({ kind: "stall-node", node, forMs: OUTAGE_MS })),
  "lossy-link": (nodes) => [
    { kind: "lossy-link", workers: ["W1"], nodes, direction: "request", share: 0.9, forMs: OUTAGE_MS },
  ],
  "reset-link": (nodes) => [{ kind: "reset-link", workers: ["W1"], nodes }],
  "clock-back": onEach((node) => ({ kind: "jump-clock", node, byMs: -OUTAGE_MS })),
} satisfies Partial<Record<Situation, Faults>>;

const PHASES = {
  acquire: after({ kind: "acquire-invoked", worker: "W1" }),
  hold: AFTER_GRANT,
  release: after({ kind: "release-invoked", worker: "W1" }),
};

/**
 * The release of `PHASES` is already on its way, and its outage outlasts the key. These outages begin just before the
 * release and end soon, so they show whether the lock sends it again or leaves its key.
 */
const SHORT_OUTAGE_MS = 0.1 * CONTEST_TTL_MS;
const BEFORE_RELEASE = after({ kind: "write-invoked", worker: "W1" });
const SHORT_OUTAGES = {
  "cut-link": (nodes) => [
    { kind: "cut-link", workers: ["W1"], nodes, how: "refuse", forMs: SHORT_OUTAGE_MS },
  ],
  "server-crash": onEach((node) => ({ kind: "crash-node", node, downForMs: SHORT_OUTAGE_MS })),
} satisfies Partial<Record<Situation, Faults>>;

/** A server that is down has lost nothing. */
const DURABLE = { persistence: "aof-always" } as const;

const { resource } = WORKER_DEFAULTS;
const restart = onEach((node) => ({ kind: "crash-node", node, downForMs: 20 }));

/** These break an assumption of Redlock, so each needs its `--allow`. They come during the hold. */
const BEYOND_ASSUMPTIONS: Readonly<Partial<Record<Allowance, Faults>>> = {
  "clock-jump": onEach((node) => ({ kind: "jump-clock", node, byMs: OUTAGE_MS })),
  drift: onEach((node) => ({ kind: "skew-clock", node, rate: 4 })),
  "restart-empty": restart,
  "power-loss": restart,
  "fail-over": onEach((node) => ({ kind: "fail-over", node, outrunsReplication: true })),
  exchange: onEach((node) => ({ kind: "exchange-node", node })),
  eviction: onEach((node) => ({ kind: "evict-key", node, resource })),
  flush: onEach((node) => ({ kind: "flush-node", node })),
};

/** The coordinator's guard withstands these without an `--allow`. */
const CLOCK_GAINS = {
  "clock-jump": onEach((node) => ({ kind: "jump-clock", node, byMs: OUTAGE_MS })),
  "fast-clock": onEach((node) => ({ kind: "skew-clock", node, rate: 4, forMs: CONTEST_TTL_MS / 4 })),
} satisfies Partial<Record<Situation, Faults>>;

export function faultTrials(lock: ContestedLock & Pick<GeneratorOptions, "allow">): readonly RunPlan[] {
  const nodes = nodesOfContest(lock);
  const during = (when: Trigger, faults: Faults): ContestOutline["faults"] =>
    faults(nodes).map((fault) => ({ when, fault }));
  const survivable = Object.entries(SURVIVABLE).flatMap(([name, faults]) =>
    phasesOf(name).map(([phase, when]) => ({
      name: `${name}-in-${phase}`,
      holderWorkMs: workMsIn(phase, name, lock),
      faults: during(when, faults),
      settings: DURABLE,
    })),
  );
  const short = Object.entries(SHORT_OUTAGES).map(([name, faults]) => ({
    name: `${name}-before-release`,
    holderWorkMs: INSTANT_WORK_MS,
    faults: during(BEFORE_RELEASE, faults),
    settings: DURABLE,
  }));
  const allowed = lock.allow.map((name) => ({
    name: `${name}-in-hold`,
    holderWorkMs: FULL_WORK_MS,
    faults: during(AFTER_GRANT, BEYOND_ASSUMPTIONS[name] ?? (() => [])),
    settings: { replicaCount: name === "fail-over" ? 1 : 0 },
  }));
  const gains = Object.entries(CLOCK_GAINS).map(([name, faults]) => ({
    name: `${name}-under-guard`,
    holderWorkMs: FULL_WORK_MS,
    faults: during(AFTER_GRANT, faults),
  }));

  const outlines: readonly ContestOutline[] = [
    ...survivable,
    ...short,
    ...allowed.filter(({ faults }) => faults.length > 0),
    ...(lock.strategy === COORDINATOR.name ? gains : []),
    ...ON_WORKER,
    ...(isForeignLock(lock.strategy) ? [...FAILED_JOBS, ...CLIENT_CLOCK_JUMPS] : []),
  ];
  return outlines.map((outline) => contestPlan(outline, lock));
}

const inShortWork = (name: string, when: Trigger, fault: Fault): ContestOutline => ({
  name,
  holderWorkMs: SHORT_WORK_MS,
  faults: [{ when, fault }],
});

const pause = (forMs: number): Fault => ({ kind: "pause-worker", worker: "W1", forMs });

const ON_WORKER: readonly ContestOutline[] = [
  inShortWork("pause-in-hold", AFTER_GRANT, pause(OUTAGE_MS)),
  inShortWork("short-pause-in-hold", AFTER_GRANT, pause(SHORT_OUTAGE_MS)),
  inShortWork("pause-in-release", PHASES.release, pause(OUTAGE_MS)),
  inShortWork("slow-write", AFTER_GRANT, {
    kind: "slow-resource",
    worker: "W1",
    latencyMs: OUTAGE_MS,
    forMs: OUTAGE_MS,
  }),
];

const jump = (worker: string, byMs: number): Fault => ({ kind: "jump-worker-clock", worker, byMs });

/** A holder whose clock is set back may claim too long a lease. A rival whose clock jumps ahead may end it too soon. */
const CLIENT_CLOCK_JUMPS: readonly ContestOutline[] = [
  {
    ...inShortWork("holder-clock-back", AFTER_GRANT, jump("W1", -OUTAGE_MS)),
    holder: { keepsLease: { assumedMs: FULL_WORK_MS, replyMs: 0 } },
  },
  {
    ...inShortWork(
      "rival-clock-ahead",
      after({ kind: "acquire-invoked", worker: "W2" }),
      jump("W2", OUTAGE_MS),
    ),
    holderWorkMs: FULL_WORK_MS,
  },
];

const FAILED_JOBS: readonly ContestOutline[] = [
  { name: "failed-job", holderWorkMs: SHORT_WORK_MS, holder: { jobThrows: true }, faults: [] },
];

/** A key that outlasts its release on a stalled server blocks nobody, because that server grants nothing either. */
const phasesOf = (fault: string): readonly (readonly [string, Trigger])[] =>
  Object.entries(PHASES).filter(([phase]) => fault !== "stall" || phase !== "release");

function workMsIn(phase: string, fault: string, lock: ContestedLock): number {
  if (phase === "hold") return longestWorkMs(lock);
  return phase === "release" && fault === "errors" ? INSTANT_WORK_MS : SHORT_WORK_MS;
}

const longestWorkMs = ({ renewal }: ContestedLock): number =>
  renewal === "reported" || renewal === "silent" ? RENEWED_WORK_MS : FULL_WORK_MS;
