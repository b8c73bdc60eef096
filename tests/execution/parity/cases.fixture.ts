/**
 * The plans of the parity suite. All have one node and the same timeline, which is counted in beats:
 *
 *     0    W1 gets the lock, with a TTL of 20 beats. The node has not synced the key.
 *     1    The first fault begins.
 *     2    The second fault begins. If it has a duration, it ends after one beat.
 *     4    W2 asks for the lock, for one beat. It meets what is left of the first fault.
 *     7    The first fault ends, if it has a duration. W3 then asks until it gets the lock.
 *     11   W1 writes and releases.
 */
import {
  type Fault,
  faultDurationMs,
  isWorkerFault,
  type PlannedFault,
} from "../../../harness/model/faults/fault.ts";
import type { EventPattern } from "../../../harness/model/faults/trigger.ts";
import {
  after,
  applied,
  appliedEvents,
  at,
  granted,
  healed,
  inOrder,
  planWorker,
} from "../../../harness/model/plan/builders.ts";
import type { LabSettings } from "../../../harness/model/plan/lab-settings.ts";
import { resolvePlan } from "../../../harness/model/plan/resolve-plan.ts";
import type { RunPlan, Timeline } from "../../../harness/model/plan/run-plan.ts";

const TTL_BEATS = 20;
const node = "A";
const resource = "orders";
const LINKS = { workers: ["W1", "W2", "W3"], nodes: [node] };

interface Dose {
  readonly beatMs: number;
  readonly forMs: number;
}

type Faults = Readonly<Record<string, (dose: Dose) => Fault>>;

const LASTING: Faults = {
  crash: ({ forMs }) => ({ kind: "crash-node", node, downForMs: forMs }),
  "power-loss": ({ forMs }) => ({ kind: "lose-power", node, downForMs: forMs }),
  stall: ({ forMs }) => ({ kind: "stall-node", node, forMs }),
  oom: ({ forMs }) => ({ kind: "errors", node, reply: "OOM", forMs }),
  readonly: ({ forMs }) => ({ kind: "errors", node, reply: "READONLY", forMs }),
  "held-sync": ({ forMs }) => ({ kind: "hold-sync", node, forMs }),
  "fast-clock": ({ forMs }) => ({ kind: "skew-clock", node, rate: 3, forMs }),
  "held-replica": ({ forMs }) => ({ kind: "hold-replication", node, replica: 1, forMs }),
};

/** Those that lose data come first, so that a later failover could bring that data back. */
const INSTANT: Faults = {
  "clock-jump": ({ beatMs }) => ({ kind: "jump-clock", node, byMs: TTL_BEATS * beatMs }),
  flush: () => ({ kind: "flush-node", node }),
  "script-flush": () => ({ kind: "flush-scripts", node }),
  eviction: () => ({ kind: "evict-key", node, resource }),
  deletion: () => ({ kind: "delete-key", node, resource }),
  exchange: () => ({ kind: "exchange-node", node }),
  "fail-back": () => ({ kind: "fail-back", node }),
  failover: () => ({ kind: "fail-over", node }),
};

const ON_LINKS: Faults = {
  refusal: ({ forMs }) => ({ kind: "cut-link", ...LINKS, how: "refuse", forMs }),
  loss: ({ forMs }) => ({ kind: "cut-link", ...LINKS, how: "lose", forMs }),
  delay: ({ forMs }) => ({ kind: "slow-link", ...LINKS, direction: "request", latencyMs: forMs, forMs }),
};

const UNPAIRED: Faults = {
  reset: () => ({ kind: "reset-link", ...LINKS }),
  pause: ({ beatMs }) => ({ kind: "pause-worker", worker: "W1", forMs: (TTL_BEATS + 3) * beatMs }),
  "worker-crash": () => ({ kind: "crash-worker", worker: "W1" }),
  "worker-clock": ({ beatMs }) => ({ kind: "jump-worker-clock", worker: "W1", byMs: TTL_BEATS * beatMs }),
  "slow-write": ({ beatMs }) => ({ kind: "slow-resource", worker: "W1", latencyMs: 13 * beatMs }),
  rewind: () => ({ kind: "rewind-counter", lostCount: 1 }),
};

const FAULTS: Faults = { ...LASTING, ...INSTANT, ...ON_LINKS, ...UNPAIRED };

const pairs = (first: string, seconds: readonly string[]): readonly string[] =>
  seconds.map((second) => `${first} + ${second}`);

export const CASES: readonly string[] = [
  ...Object.keys(FAULTS),
  // Each fault of a node, during each fault that lasts.
  ...Object.keys({ ...LASTING, ...ON_LINKS }).flatMap((first) =>
    pairs(first, Object.keys({ ...LASTING, ...INSTANT })),
  ),
  // An instant fault is over before the next begins. What remains of it is the node's data, which a restart reloads.
  ...Object.keys(INSTANT).flatMap((first, place, all) =>
    pairs(first, [...all.slice(place + 1), "crash", "power-loss"]),
  ),
];

/** Only the guard of our coordinator notices a clock, and that of each lock notices a flush. Real servers cannot evict one key alone. */
export const GUARDED_CASES: readonly string[] = ["clock-jump", "fast-clock", "flush"];

/** @param guarded the lock that runs with its restart guard. By default, textbook Redlock runs without it. */
export function planOf(name: string, beatMs: number, guarded?: string): RunPlan {
  const [firstName = "", secondName] = name.split(" + ");
  const first = FAULTS[firstName]!({ beatMs, forMs: 6 * beatMs });
  const second = secondName === undefined ? undefined : FAULTS[secondName]!({ beatMs, forMs: beatMs });
  const kinds = [first.kind, second?.kind ?? ""];
  const variant = { name: "plain", summary: name, expect: {}, ...(guarded && { strategy: guarded }) };
  return resolvePlan({
    scenario: {
      id: "parity",
      title: name,
      summary: name,
      settings: {
        nodeCount: 1,
        ttlMs: TTL_BEATS * beatMs,
        nodeTimeoutMs: beatMs,
        persistence: "aof-everysec",
        restartGuard: guarded !== undefined,
        replicaCount: kinds.some((kind) => ["fail-over", "fail-back", "hold-replication"].includes(kind))
          ? 1
          : 0,
        fencing: kinds.includes("rewind-counter"),
      },
      variants: [variant],
      story: (settings) => timelineOf({ first, second, beatMs }, settings),
    },
    variant,
    overrides: {},
    seed: "1",
  });
}

interface Pair {
  readonly first: Fault;
  readonly second: Fault | undefined;
  readonly beatMs: number;
}

/** Whether W2 and W3 can wait for the fault's end. A fault on a worker outlasts the TTL. */
const heals = (fault: Fault): boolean => !isWorkerFault(fault) && (faultDurationMs(fault) ?? 0) > 0;

function timelineOf({ first, second, beatMs }: Pair, settings: LabSettings): Timeline {
  const faults: PlannedFault[] = [
    // Otherwise the phase of the node's clock would decide what a power loss takes.
    { id: "unsynced", when: at(0), fault: { kind: "hold-sync", node } },
    { id: "first", when: after(granted("W1"), beatMs), fault: first },
  ];
  let staged = applied("first");
  if (second !== undefined) {
    faults.push({ id: "second", when: after(applied("first"), beatMs), fault: second });
    staged = heals(second) ? healed("second") : applied("second");
  }
  const asked: EventPattern = { kind: "worker-finished", worker: "W2" };
  const calm = heals(first) ? healed("first") : asked;
  const rival = { workMs: 0 };
  return {
    workers: [
      planWorker("W1", settings, { startWhen: after(applied("unsynced")), workMs: 11 * beatMs }),
      planWorker("W2", settings, { ...rival, startWhen: after(staged, beatMs), waitMs: beatMs }),
      planWorker("W3", settings, { ...rival, startWhen: after(calm), waitMs: 2 * TTL_BEATS * beatMs }),
    ],
    faults,
    staging: [inOrder(asked, { kind: "worker-started", worker: "W3" })],
    // `vacuity` then says whether the history shows the effect of each fault.
    demands: { contention: true, events: appliedEvents(faults.slice(1)) },
    limitMs: 100 * beatMs,
  };
}
