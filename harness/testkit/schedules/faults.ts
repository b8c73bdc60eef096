/** A fast-check arbitrary for single faults, which a test injects into a lab. */
import fc from "fast-check";
import type { Backend, BackendName } from "../../execution/backends/backend.ts";
import {
  USUAL_SETTINGS,
  whyNotOnDocker,
  whyNotOnExternal,
  whyNotOnLocal,
} from "../../execution/backends/capabilities.ts";
import { UsageError } from "../../model/errors.ts";
import type { FaultSpelling } from "../../model/faults/fault-names.ts";
import type { Fault } from "../../model/faults/fault.ts";
import { type Allowance, allowanceOf } from "../../model/plan/allowance.ts";
import { DEFAULT_SETTINGS, nodeNames, type Persistence } from "../../model/plan/lab-settings.ts";
import { WORKER_DEFAULTS } from "../../model/workload/worker-plan.ts";
import {
  BEYOND,
  faultArbitrary,
  type FaultContext,
  GUARDED_SWARM_KINDS,
  REPLICA_KINDS,
  SWARM_KINDS,
} from "../../modes/explore/schedules/generate-faults.ts";
import { planInjections, slowLink } from "../lab/fault-functions.ts";
import { checkLabOptions, knownBackend, planLab, workloadsOf } from "../lab/plan-lab.ts";
import type { AnyArbitrary } from "./schedules.ts";

/** Uses the names and defaults of `useLab`, so that both accept the same object. */
export interface FaultOptions {
  /** Assumptions to lift (docs/reference/guarantees.md). Default: none. */
  readonly allow?: readonly FaultSpelling<Allowance>[] | undefined;
  /** Generates only the faults that this backend can run. */
  readonly backend?: BackendName | Backend | undefined;
  /** With `backend`: the lock under test, because real servers cannot run every fault against every lock. */
  readonly strategy?: string | undefined;
  readonly nodes?: number | undefined;
  readonly workers?: number | undefined;
  readonly ttlMs?: number | undefined;
  readonly persistence?: Persistence | undefined;
  readonly restartGuard?: boolean | undefined;
}

/** Enough to draw each kind of fault that breaks one assumption. */
const SAMPLE = { seed: 1, numRuns: 20 } as const;

/**
 * Generates single faults for `lab.inject`.
 * @throws UsageError for an unknown assumption or backend, or an assumption that the backend cannot break.
 */
export function faults(options: FaultOptions = {}): AnyArbitrary<Fault> {
  const { backend = "simulated", restartGuard: isGuarded = true } = options;
  const allow = (options.allow ?? []).map(allowanceOf);
  // Not every lab has replicas, and each replica can be promoted only once.
  const kinds = (isGuarded ? GUARDED_SWARM_KINDS : SWARM_KINDS).filter((kind) => !REPLICA_KINDS.has(kind));
  const context: FaultContext = {
    workers: [...workloadsOf({ workers: options.workers }).keys()],
    nodes: nodeNames(options.nodes ?? DEFAULT_SETTINGS.nodeCount),
    resource: WORKER_DEFAULTS.resource,
    ttlMs: options.ttlMs ?? usualTtlMs(backend),
    persistence: options.persistence ?? DEFAULT_SETTINGS.persistence,
    isGuarded,
  };
  const all = faultArbitrary(kinds, allow, context);
  if (backend === "simulated") return all;

  const whyNot = refusalsOf(backend, options);
  // A filter that rejects every fault would never end, and an assumption that no fault breaks would pass untested.
  const needed = [
    { what: "any fault", arbitrary: all },
    ...allow.map((name) => ({ what: `the faults of allow: ["${name}"]`, arbitrary: BEYOND[name](context) })),
  ];
  for (const { what, arbitrary } of needed) {
    const reasons = fc.sample(arbitrary, SAMPLE).map(whyNot);
    if (reasons.includes(undefined)) continue;
    throw new UsageError(`This backend cannot run ${what}: ${reasons[0]} Use backend: "simulated".`);
  }
  return all.filter((fault) => whyNot(fault) === undefined);
}

/** The TTL that `useLab` has on this backend. It decides how long a node without a guard must stay down. */
function usualTtlMs(backend: BackendName | Backend): number {
  if (typeof backend !== "string") return backend.settings?.ttlMs ?? DEFAULT_SETTINGS.ttlMs;
  return (backend === "docker" || backend === "external" ? USUAL_SETTINGS[backend] : DEFAULT_SETTINGS).ttlMs;
}

const WHY_NOT = { local: whyNotOnLocal, docker: whyNotOnDocker, external: whyNotOnExternal } as const;

function refusalsOf(
  backend: keyof typeof WHY_NOT | Backend,
  { nodes, workers, strategy, restartGuard }: FaultOptions,
): (fault: Fault) => string | undefined {
  const options = { backend, nodes, workers, strategy, ...(restartGuard !== undefined && { restartGuard }) };
  checkLabOptions(options);
  const plan = planLab({ options, faults: [] });
  const whyNot = typeof backend === "string" ? WHY_NOT[knownBackend(backend)] : backend.whyNot;
  // A test may inject several faults, and real servers refuse some faults only on a link with slow requests.
  const slow = slowLink(
    plan.workers.map(({ id }) => id),
    plan.nodes,
    { direction: "request", latencyMs: 1 },
  );
  return (fault) => whyNot({ ...plan, faults: planInjections([], [slow, { fault }]) });
}
