/** The model for exhaustive search: two workers, one resource, few nodes, scripted messages. */
import type { Fault, PlannedFault } from "../../../model/faults/fault.ts";
import type { Trigger } from "../../../model/faults/trigger.ts";
import { DEFAULT_SETTINGS, majorityOf, nodeNames } from "../../../model/plan/lab-settings.ts";
import type { MessagePlan, RunPlan } from "../../../model/plan/run-plan.ts";
import { WORKER_DEFAULTS, type WorkerPlan } from "../../../model/workload/worker-plan.ts";
import { type Allowance, mayBeGuarded } from "../../../model/plan/allowance.ts";
import type { Bound } from "./bound.ts";

export const TTL_MS = 100;
const NODE_TIMEOUT_MS = 20;
const PROMPT_MS = 1;
/** Longer than the node timeout, shorter than the TTL. */
const LATE_MS = 30;
const WORK_MS = 20;
const LIMIT_MS = 2_000;

/** The choices that define one schedule. */
export interface Choice {
  /** When the second worker starts. */
  readonly start: Trigger;
  readonly faults: readonly PlannedFault[];
  readonly messageFaults: MessagePlan["unprompt"];
}

export function planOf(
  { start, faults, messageFaults }: Choice,
  { nodeCount, strategy, allow }: Bound,
): RunPlan {
  return {
    version: 1,
    scenario: "exhaustive",
    variant: allow.length === 0 ? "envelope" : allow.join("-"),
    seed: "exhaustive",
    nodes: nodeNames(nodeCount),
    strategy,
    settings: {
      ...DEFAULT_SETTINGS,
      nodeCount,
      quorum: majorityOf(nodeCount),
      ttlMs: TTL_MS,
      nodeTimeoutMs: NODE_TIMEOUT_MS,
      replicaCount: allow.includes("fail-over") ? 1 : 0,
      restartGuard: mayBeGuarded(allow),
      persistence: allow.includes("power-loss") ? "aof-everysec" : "none",
    },
    // The first worker extends its lock; both release.
    workers: [
      worker("W1", { startWhen: { kind: "at", atMs: 0 }, extendMs: TTL_MS }),
      worker("W2", { startWhen: start }),
    ],
    faults,
    staging: [],
    demands: { contention: true, events: [] },
    limitMs: LIMIT_MS,
    // Liveness bounds do not account for scripted message loss.
    promises: ["cleanup"],
    messages: { promptMs: PROMPT_MS, lateMs: LATE_MS, unprompt: messageFaults },
  };
}

function worker(id: string, own: Partial<WorkerPlan> & Pick<WorkerPlan, "startWhen">): WorkerPlan {
  return { ...WORKER_DEFAULTS, id, ttlMs: TTL_MS, workMs: WORK_MS, ...own };
}

// The faults tried at every boundary: each kind on each possible target.

const WORKERS = ["W1", "W2"];
/** Longer than the TTL. */
const LONG_MS = 130;
const SHORT_MS = 10;
const STEP_MS = 1_000;
const DRIFT_RATE = 2;
const { resource } = WORKER_DEFAULTS;

export function faultMenu({ nodeCount, allow }: Bound): readonly Fault[] {
  const nodes = nodeNames(nodeCount);
  return [
    ...WORKERS.flatMap((worker): Fault[] => [
      { kind: "pause-worker", worker, forMs: LONG_MS, resumeWith: "timers" },
      { kind: "pause-worker", worker, forMs: LONG_MS, resumeWith: "replies" },
      { kind: "crash-worker", worker },
    ]),
    ...nodes.flatMap((node): Fault[] => [
      // With the guard, a node may restart empty at once.
      { kind: "crash-node", node, downForMs: mayBeGuarded(allow) ? SHORT_MS : TTL_MS },
      { kind: "stall-node", node, forMs: LONG_MS },
      ...WORKERS.map((worker): Fault => ({ kind: "reset-link", workers: [worker], nodes: [node] })),
    ]),
    ...allow.flatMap((allowance) => beyond(allowance, nodes)),
  ];
}

function beyond(allowance: Allowance, nodes: readonly string[]): readonly Fault[] {
  switch (allowance) {
    case "suspend":
      return WORKERS.map((worker) => ({ kind: "suspend-worker", worker, forMs: LONG_MS }));
    case "clock-jump":
      return nodes.map((node) => ({ kind: "jump-clock", node, byMs: STEP_MS }));
    case "drift":
      return nodes.map((node) => ({ kind: "skew-clock", node, rate: DRIFT_RATE, forMs: LONG_MS }));
    case "restart-empty":
      return nodes.map((node) => ({ kind: "crash-node", node, downForMs: SHORT_MS }));
    case "power-loss":
      return nodes.map((node) => ({ kind: "lose-power", node, downForMs: SHORT_MS }));
    case "stale-disk":
      return nodes.map((node) => ({ kind: "crash-node", node, downForMs: SHORT_MS, snapshotAgeMs: LONG_MS }));
    case "fail-over":
      return nodes.map((node) => ({ kind: "fail-over", node }));
    case "exchange":
      return nodes.map((node) => ({ kind: "exchange-node", node }));
    case "eviction":
      return nodes.map((node) => ({ kind: "evict-key", node, resource }));
    case "flush":
      return nodes.map((node) => ({ kind: "flush-node", node }));
  }
}
