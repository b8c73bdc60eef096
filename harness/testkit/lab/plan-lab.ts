/**
 * Turns a test's options and faults into a run plan. By default the workers compete for one resource until
 * every fault has healed and the lock has had time to recover. Their holds are short; workloads.ts adds the long runs.
 */
import { z } from "zod";
import type { AllowedServers } from "../../execution/backends/allowed-servers.ts";
import { type Backend, BACKEND_NAMES, type BackendName } from "../../execution/backends/backend.ts";
import { UsageError } from "../../model/errors.ts";
import { COORDINATOR } from "../../model/locks/libraries.ts";
import { stallsNode, takesNodeDown } from "../../model/faults/fault-catalogue.ts";
import { faultDurationMs, faultTargets, type PlannedFault } from "../../model/faults/fault.ts";
import type { Trigger } from "../../model/faults/trigger.ts";
import type { WorkerId } from "../../model/history/event.ts";
import { appliedEvents, at, downTimeMs, planWorker } from "../../model/plan/builders.ts";
import type { LabSettings } from "../../model/plan/lab-settings.ts";
import { SEED_FORM } from "../../model/plan/plan-from-json.ts";
import { slug, WORKER_SCHEMA } from "../../model/plan/plan-schema.ts";
import { DEFAULT_STRATEGY, planRun, resolveSettings } from "../../model/plan/resolve-plan.ts";
import type { RunPlan, Timeline } from "../../model/plan/run-plan.ts";
import { PARTIAL_SETTINGS_SCHEMA } from "../../model/plan/settings-schema.ts";
import { parseInput } from "../../model/schema-errors.ts";
import type { WorkerPlan } from "../../model/workload/worker-plan.ts";
import { checkLockKey } from "../../runner/measure-lock.ts";
import { clientOf, selectClient } from "../../execution/systems/registry.ts";
import { withoutAbsent } from "../../model/without-absent.ts";
import { withoutRequiringGenerated } from "./generated-faults.ts";

export interface Declaration {
  readonly options: LabOptions;
  readonly faults: readonly PlannedFault[];
  /** The backend's preferred settings, and what was measured. The test's options override them. */
  readonly usual?: Partial<LabSettings> | undefined;
}

const WORKER_COUNT_DEFAULT = 3;
const WORK = { workMs: 100, idleMs: 50 } as const;
/** The mean time from a release to the next grant under contention. */
const HAND_OVER_MS = 25;
const ACQUIRES_MAX = 1_000;

/** The coordinator's defaults. Catalogue scenarios leave these off unless they test them. */
const COORDINATOR_DEFAULTS = {
  restartGuard: true,
  noticesSuspension: true,
} as const satisfies Partial<LabSettings>;

/** @throws UsageError for invalid settings or an unknown worker or node. */
export function planLab({ options, faults, usual }: Declaration): RunPlan {
  const { nodes, workers, workload, backend: _backend, seed = 1, limitMs, ...rest } = options;
  const { strategy = DEFAULT_STRATEGY, allowServers: _allowServers, ...settings } = rest;
  checkLockKey(strategy, settings.lockKey);
  const variant = { name: "test", summary: "Defined by the test.", strategy, expect: {} };
  const scenario = {
    id: "lab",
    title: "Lab",
    summary: variant.summary,
    settings: {
      ...(strategy === DEFAULT_STRATEGY || strategy === COORDINATOR.name ? COORDINATOR_DEFAULTS : {}),
      ...withoutAbsent({ ...settings, nodeCount: nodes }),
    },
    story: (resolved: LabSettings) =>
      timelineOf(
        { workers, workload, limitMs },
        withRestarts(inFixedOrder(faults), options, resolved),
        resolved,
      ),
    variants: [variant],
  } as const;
  const request = { scenario, variant, overrides: {}, usual, seed: String(seed) };
  const resolved = resolveSettings(request);
  const plan = planRun(
    { ...request, ...selectClient(undefined, strategy) },
    clientOf(strategy).settings?.(resolved) ?? resolved,
  );
  return withoutRequiringGenerated(plan, faults);
}

/**
 * The order of the faults decides who acquires first, and which of two simultaneous faults comes first. It must therefore
 * not follow the order of `inject`. A fault that stops a node comes last, so that the others still reach that node.
 */
function inFixedOrder(faults: readonly PlannedFault[]): readonly PlannedFault[] {
  const keyOf = ({ fault, when }: PlannedFault): string =>
    JSON.stringify([takesNodeDown(fault.kind) || stallsNode(fault.kind), faultTargets(fault), fault, when]);
  return faults.toSorted(
    (left, right) => Number(keyOf(left) > keyOf(right)) - Number(keyOf(left) < keyOf(right)),
  );
}

/**
 * Applies `restartAfterMs` and `delayedRestart`. With a TTL of 1,000 ms, a delayed restart turns a downtime of 100 ms
 * into 1,160 ms, so that every key that the node lost has expired on the other nodes.
 */
function withRestarts(
  faults: readonly PlannedFault[],
  options: LabOptions,
  settings: LabSettings,
): readonly PlannedFault[] {
  const workers = [...workloadsOf(options).values()];
  const ttlMs = Math.max(...workers.flatMap(({ ttlMs = settings.ttlMs, extendMs = 0 }) => [ttlMs, extendMs]));
  return faults.map((planned) => {
    const { fault } = planned;
    if (fault.kind !== "crash-node" && fault.kind !== "lose-power") return planned;
    const restartAfterMs = fault.downForMs ?? options.restartAfterMs;
    if (restartAfterMs === undefined) return planned;
    return { ...planned, fault: { ...fault, downForMs: downTimeMs({ ...settings, ttlMs, restartAfterMs }) } };
  });
}

function timelineOf(
  { workers, workload, limitMs }: Pick<LabOptions, "workers" | "workload" | "limitMs">,
  faults: readonly PlannedFault[],
  settings: LabSettings,
): Timeline {
  const own = workloadsOf({ workers, workload });
  const ttlMs = Math.max(settings.ttlMs, ...[...own.values()].map((chosen) => chosen.ttlMs ?? 0));
  const lastsMs = recoveredByMs(faults, { ...settings, ttlMs });
  const competitors = [...own].map(([id, chosen]) =>
    competitor(id, chosen, { settings, lastsMs, count: own.size }),
  );
  // An outage can keep the workers waiting until the faults are over, and all their turns are then still to come.
  const turnsMs = competitors.reduce(
    (sumMs, one) => sumMs + one.acquireCount * (WORK.workMs + HAND_OVER_MS),
    0,
  );
  const endMs = lastsMs + Math.min(Math.max(lastsMs, turnsMs), 2 * lastsMs);
  return {
    workers: competitors,
    faults,
    staging: [],
    demands: { contention: competitors.length > 1, events: appliedEvents(faults) },
    limitMs: limitMs ?? Math.max(...competitors.map(({ waitMs }) => waitMs), endMs) + ttlMs,
  };
}

/** What the test has chosen for each worker. */
export function workloadsOf({
  workers = WORKER_COUNT_DEFAULT,
  workload,
}: LabOptions): ReadonlyMap<WorkerId, Workload> {
  if (typeof workers === "number")
    return new Map(Array.from({ length: workers }, (_, index) => [`W${index + 1}`, { ...workload }]));
  return new Map(Object.entries(workers).map(([id, own]) => [id, { ...workload, ...own }]));
}

function competitor(
  id: WorkerId,
  resolved: Workload,
  { settings, lastsMs, count }: { settings: LabSettings; lastsMs: number; count: number },
): WorkerPlan {
  const plan = { startWhen: at(0), ...WORK, waitMs: lastsMs, grantsMax: 0, ...resolved };
  // Plan enough acquires for the shortest turns: one rival may be down for the whole run, and a short `waitMs` ends a
  // turn early.
  const othersMs = (plan.workMs + (plan.lingerMs ?? 0) + HAND_OVER_MS) * Math.max(1, count - 1);
  const turnMs = Math.max(1, plan.idleMs) + Math.min(othersMs, plan.waitMs);
  const acquireCount = Math.min(ACQUIRES_MAX, Math.ceil(lastsMs / turnMs));
  return planWorker(id, settings, { acquireCount, ...plan });
}

/** Estimates when the last fault has healed, and the keys or the quarantine that it left have expired. */
export function recoveredByMs(faults: readonly PlannedFault[], { ttlMs }: LabSettings): number {
  const overMs = new Map<string, number>();
  // A fault can depend on any other in the list. One pass per fault resolves every chain.
  for (let pass = 0; pass < faults.length; pass++) {
    for (const { id, when, fault } of faults)
      overMs.set(id, startsMs(when, overMs, ttlMs) + (faultDurationMs(fault) ?? 0));
  }
  return Math.max(0, ...overMs.values()) + ttlMs;
}

function startsMs(when: Trigger, overMs: ReadonlyMap<string, number>, ttlMs: number): number {
  if (when.kind === "at") return when.atMs;
  if (when.kind === "before-effect") return 0;
  const { event, nth = 1, delayMs = 0 } = when;
  const eventMs = event.fault === undefined ? (nth - 1) * ttlMs : (overMs.get(event.fault) ?? 0);
  return eventMs + delayMs;
}

/** A worker's cycle: acquire, work, write to the protected resource, release. */
export type Workload = Partial<Omit<WorkerPlan, "id">>;

export interface LabOptions
  extends Partial<Omit<LabSettings, "nodeCount" | "quarantineMs" | "renewsItself" | "outage">>,
    AllowedServers {
  /** Independent Redis masters, 1 to 9, named A, B, C, …; default 5. */
  readonly nodes?: number | undefined;
  /** The number of workers (W1, W2, …), or workload overrides by worker name. Default: 3. */
  readonly workers?: number | Readonly<Record<WorkerId, Workload>> | undefined;
  /**
   * The workload of all workers. By default they compete for one resource with holds of 100 ms, and then in new runs
   * in which they keep each lease to its end. The lab never changes a `workMs` or `lingerMs` that you set.
   */
  readonly workload?: Workload | undefined;
  /** The lock under test. Default: `redlock`, which is textbook Redlock. `coordinator` is the library that you would deploy. */
  readonly strategy?: string | undefined;
  /** The backend. Default: `simulated`, which needs only Node.js and uses virtual time. */
  readonly backend?: BackendName | Backend | undefined;
  /** The random seed. In simulation the same seed gives the same run. Default: 1. */
  readonly seed?: string | number | undefined;
  /** The time at which the run is stopped; long holds get extra time. Default: well after the last fault has healed. */
  readonly limitMs?: number | undefined;
}

const NODES_MAX = 9;
const WORKERS_MAX = 50;
const SEED_HINT = "expected letters, digits, dots, dashes, slashes, or a whole number";
const workload = WORKER_SCHEMA.omit({ id: true }).partial();
/** Validated separately, because a union's error would not name the invalid field. */
const NAMED_WORKERS_SCHEMA = z.object({ workers: z.record(slug, workload) });

export const OPTIONS_SCHEMA = PARTIAL_SETTINGS_SCHEMA.omit({
  nodeCount: true,
  quarantineMs: true,
  renewsItself: true,
  outage: true,
}).extend({
  nodes: z.int().min(1).max(NODES_MAX).optional(),
  workers: z
    .union([z.int().min(1).max(WORKERS_MAX), z.looseObject({})], {
      error: `expected 1 to ${WORKERS_MAX}, or an object keyed by worker name`,
    })
    .optional(),
  workload: workload.optional(),
  strategy: z.string().min(1).optional(),
  backend: z
    .union([z.string(), z.looseObject({ play: z.function() })], {
      error: "expected a backend name or a Backend object",
    })
    .optional(),
  seed: z
    .union([z.string().regex(SEED_FORM, { error: SEED_HINT }), z.int()], { error: SEED_HINT })
    .optional(),
  limitMs: z.number().min(1).optional(),
  allowServers: z.array(z.string()).optional(),
});

/** @throws UsageError for the first invalid option. */
export function checkLabOptions(options: LabOptions): void {
  const subject = "The options of the lab";
  parseInput(OPTIONS_SCHEMA, options, subject);
  if (typeof options.workers === "object") parseInput(NAMED_WORKERS_SCHEMA, options, subject);
}

/** @throws UsageError if no backend has this name. */
export function knownBackend<Name extends BackendName>(name: Name): Name {
  if (BACKEND_NAMES.includes(name)) return name;
  throw new UsageError(`Unknown backend ${JSON.stringify(name)}. Use one of: ${BACKEND_NAMES.join(", ")}.`);
}
