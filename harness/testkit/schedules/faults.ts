/** A fast-check arbitrary for single faults, which a test injects into a lab. */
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
import { assumptionBrokenBy } from "../../model/plan/envelope.ts";
import type { LabSettings, Persistence } from "../../model/plan/lab-settings.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { isLockPath } from "../../model/locks/libraries.ts";
import { simulateAny } from "../../execution/simulation/whole-stack/whole-stack.ts";
import { conductNow } from "../../runner/experiment.ts";
import { type FittedTest, fittedTest, planFittedTest } from "../lab/fitted-test.ts";
import { measuringWorkers, simulatorWith } from "../lab/measured-workers.ts";
import { WORKER_DEFAULTS } from "../../model/workload/worker-plan.ts";
import { draw } from "../../modes/explore/schedules/draw.ts";
import {
  BEYOND,
  faultArbitrary,
  type FaultContext,
  GUARDED_SWARM_KINDS,
  REPLICA_KINDS,
  SWARM_KINDS,
} from "../../modes/explore/schedules/generate-faults.ts";
import { planInjections, slowLink } from "../lab/fault-functions.ts";
import { markedAsGenerated } from "../lab/generated-faults.ts";
import { checkLabOptions, knownBackend, type LabOptions } from "../lab/plan-lab.ts";
import { clusterFaults } from "./cluster-faults.ts";
import type { AnyArbitrary } from "./schedules.ts";

/** Uses the names and defaults of `useLab`, so that both accept the same object. */
export interface FaultOptions {
  /** Assumptions to lift (docs/reference/guarantees.md). Default: none. */
  readonly allow?: readonly FaultSpelling<Allowance>[] | undefined;
  /** Generates only the faults that this backend can run. */
  readonly backend?: BackendName | Backend | undefined;
  /** The lock under test. Its defences and its TTL decide which faults it must survive. */
  readonly strategy?: string | undefined;
  /** Generates faults for `cluster.inject`, which aims each at whoever holds the lock. Also pass your lock's `ttlMs`. */
  readonly cluster?: boolean | undefined;
  readonly nodes?: number | undefined;
  readonly workers?: number | undefined;
  readonly ttlMs?: number | undefined;
  readonly persistence?: Persistence | undefined;
  readonly restartGuard?: boolean | undefined;
  readonly driftFactor?: number | undefined;
}

const REAL_TTLS_MAX = 1.25;
/** Enough to draw each kind of fault that breaks one assumption. */
const SAMPLE_SIZE = 20;

/**
 * Generates single faults for `lab.inject`.
 * @throws UsageError for an unknown assumption or backend, or an assumption that the backend cannot break.
 */
export function faults({ cluster = false, ...given }: FaultOptions = {}): AnyArbitrary<Fault> {
  const options = cluster ? { ...given, backend: given.backend ?? "local" } : given;
  const { backend = "simulated" } = options;
  if (cluster && (backend === "simulated" || backend === "external"))
    throw new UsageError("A cluster runs on the backend local or docker. Remove the option backend.");
  const plan = planOf(options);
  const { ttlMs, persistence, restartGuard: isGuarded } = plan.settings;
  const allow = (options.allow ?? []).map(allowanceOf);
  // Not every lab has replicas, and each replica can be promoted only once.
  const kinds = (isGuarded ? GUARDED_SWARM_KINDS : SWARM_KINDS).filter((kind) => !REPLICA_KINDS.has(kind));
  const context: FaultContext = {
    workers: plan.workers.map(({ id }) => id),
    nodes: plan.nodes,
    resource: plan.workers[0]?.resource ?? WORKER_DEFAULTS.resource,
    ttlMs: Math.max(ttlMs, ...plan.workers.map((worker) => worker.ttlMs)),
    persistence,
    isGuarded,
    // Real time passes on servers, and a fault that outlasts the lease further adds little.
    ...(backend !== "simulated" && { longestMs: Math.ceil(REAL_TTLS_MAX * ttlMs) }),
  };
  const all = faultArbitrary(kinds, allow, context).filter(
    (fault) => allow.includes("drift") || !exceedsDrift(fault, plan),
  );
  if (backend === "simulated") return all.map(markedAsGenerated);

  const whyNot = refusalsOf(backend, plan);
  // A filter that rejects every fault would never end, and an assumption that no fault breaks would pass untested.
  const needed = [
    { what: "any fault", arbitrary: all },
    ...allow.map((name) => ({ what: `the faults of allow: ["${name}"]`, arbitrary: BEYOND[name](context) })),
  ];
  for (const { what, arbitrary } of needed) {
    const reasons = Array.from({ length: SAMPLE_SIZE }, (_, seed) => whyNot(draw(arbitrary, seed)));
    if (reasons.includes(undefined)) continue;
    throw new UsageError(`This backend cannot run ${what}: ${reasons[0]} Use backend: "simulated".`);
  }
  const possible = all.filter((fault) => whyNot(fault) === undefined);
  return (cluster ? clusterFaults(possible, context) : possible).map(markedAsGenerated);
}

/** The fastest node clock that is generated without `allow`. */
const FAST_NODE: Fault = { kind: "skew-clock", node: "A", rate: 1.002 };

/** Whether a clock is too far off for the lock's drift factor. A test may add a fast node to a slow worker. */
function exceedsDrift(fault: Fault, plan: RunPlan): boolean {
  const faults = planInjections([], [{ fault }, { fault: FAST_NODE }]);
  return faults.slice(0, 1).some((planned) => assumptionBrokenBy(planned, { ...plan, faults }) === "drift");
}

/** The plan that `useLab` makes of the same options. It decides how long a node without a guard must stay down. */
function planOf({ allow: _allow, ...given }: FaultOptions): RunPlan {
  const options: LabOptions = Object.fromEntries(
    Object.entries(given).filter(([, value]) => value !== undefined),
  );
  const { backend = "simulated", nodes, workers, strategy } = options;
  checkLabOptions({ backend, nodes, workers, strategy });
  const usual = usualSettings(backend);
  return planFittedTest(simulatedFit(options, usual), { faults: [], usual });
}

function usualSettings(backend: BackendName | Backend): Partial<LabSettings> {
  if (typeof backend !== "string") return backend.settings ?? {};
  return backend === "docker" || backend === "external" ? USUAL_SETTINGS[backend] : {};
}

/** A generator cannot wait for real servers, so the lock is measured in simulation on every backend. */
function simulatedFit(options: LabOptions, settings: Partial<LabSettings>): FittedTest {
  const unmeasured = { options, locks: [] };
  if (!isLockPath(options.strategy ?? "")) return unmeasured;
  try {
    const backend = simulatorWith(settings);
    return fittedTest(options, conductNow(measuringWorkers(options, backend), simulateAny), backend);
  } catch (cause) {
    // The lock may need real servers. If it cannot run at all, its lab says why.
    if (cause instanceof UsageError) return unmeasured;
    throw cause;
  }
}

const WHY_NOT = { local: whyNotOnLocal, docker: whyNotOnDocker, external: whyNotOnExternal } as const;

function refusalsOf(
  backend: keyof typeof WHY_NOT | Backend,
  plan: RunPlan,
): (fault: Fault) => string | undefined {
  const whyNot = typeof backend === "string" ? WHY_NOT[knownBackend(backend)] : backend.whyNot;
  // A test may inject several faults, and real servers refuse some faults only on a link with slow requests.
  const slow = slowLink(
    plan.workers.map(({ id }) => id),
    plan.nodes,
    { direction: "request", latencyMs: 1 },
  );
  return (fault) => whyNot({ ...plan, faults: planInjections([], [slow, { fault }]) });
}
