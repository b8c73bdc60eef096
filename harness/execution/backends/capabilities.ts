/** The plan features that real backends do not support, with reasons. Also the source of docs/reference/faults.md. */
import { COORDINATOR, isForeignLock } from "../../model/locks/libraries.ts";
import {
  FAULT_CATALOGUE,
  LOCAL_SHIM_ONLY,
  MASTERS_ONLY,
  SIMULATED_GROUPS,
} from "../../model/faults/fault-catalogue.ts";
import {
  type FaultKind,
  isLinkFault,
  isWorkerFault,
  targetsLeader,
  targetsPeers,
} from "../../model/faults/fault.ts";
import { DEFAULT_SETTINGS, majorityOf } from "../../model/plan/lab-settings.ts";
import { deniedCommandsOf, type RunPlan } from "../../model/plan/run-plan.ts";
import { isRedis } from "../../model/system-name.ts";
import { systemOf } from "../systems/registry.ts";
import { loadsLate } from "../../model/locks/late-loading.ts";

/** The settings of the backends for which the defaults are too tight. */
export const USUAL_SETTINGS = {
  // A restart must fit into one TTL, and five containers take up to 1.4 s to restart on two busy cores.
  docker: { ttlMs: 3000 },
  // External servers have more latency.
  external: { ttlMs: 2 * DEFAULT_SETTINGS.ttlMs, nodeTimeoutMs: 2 * DEFAULT_SETTINGS.nodeTimeoutMs },
} as const;

export interface LocalLimit {
  /** The feature. Completes "it needs ...". */
  readonly what: string;
  /** The reason. Completes "but ...". */
  readonly reason: string;
}

interface Limit extends LocalLimit {
  readonly isAskedFor: (plan: RunPlan) => boolean;
  /** The limit also applies to whole-stack simulation. */
  readonly isOfClient?: true;
}

function nodesHitBy({ faults }: RunPlan, kinds: readonly FaultKind[]): readonly string[] {
  return faults.flatMap(({ fault }) => ("node" in fault && kinds.includes(fault.kind) ? [fault.node] : []));
}

function stepsWorkerClock({ faults }: RunPlan): boolean {
  return faults.some(({ fault }) => fault.kind === "jump-worker-clock");
}

const LOCAL_WORKERS_MAX = 32;

const countsOnNodes = ({ tokenSource }: RunPlan["settings"]): boolean =>
  tokenSource === "node-counters" || tokenSource === "raised-counters";

/** Whether the lab can reach the lock only through its public API. */
const isOpaque = (strategy: string): boolean => strategy === COORDINATOR.name || isForeignLock(strategy);

/** Whether the plan waits for a step of a lock whose steps the lab cannot see. */
export function needsHiddenSteps({ faults, workers, strategy }: RunPlan): boolean {
  const triggers = [...faults.map(({ when }) => when), ...workers.map(({ startWhen }) => startWhen)];
  return isOpaque(strategy) && triggers.some(({ kind }) => kind === "before-effect");
}

const LIMITS: readonly Limit[] = [
  {
    what: "a fault right before an effect",
    isOfClient: true,
    reason: "the lab sees only this lock's calls, and cannot pause it between its steps",
    isAskedFor: needsHiddenSteps,
  },
  {
    what: "timers first after a pause",
    reason: "the lab cannot make a resumed process run its timers before it reads replies",
    isAskedFor: ({ faults }) =>
      faults.some(({ fault }) => fault.kind === "pause-worker" && fault.resumeWith === "timers"),
  },
  {
    what: "a process that starts during the run",
    reason: "the lab starts all real processes before the run",
    isAskedFor: (plan) => plan.workers.some((worker) => loadsLate(worker, plan)),
  },
  {
    what: "a blocked event loop",
    reason: "the lab can only stop a real worker from outside",
    isAskedFor: ({ faults }) =>
      faults.some(
        ({ fault }) =>
          fault.kind === "pause-worker" && (fault.resumeWith === "caller" || fault.delaysWrites === true),
      ),
  },
  {
    what: "older data or another persistence",
    reason: "the lab keeps no snapshots of a real server, and restarts it with the same options",
    isAskedFor: ({ faults }) =>
      faults.some(({ fault }) => "snapshotAgeMs" in fault || "persistence" in fault),
  },
  {
    what: "the reply LOADING, BUSY or NOAUTH",
    reason: "the lab could not observe a real server in that state",
    isAskedFor: ({ faults }) =>
      faults.some(({ fault }) => fault.kind === "errors" && !["OOM", "READONLY"].includes(fault.reply)),
  },
  {
    what: "a misrouted address or a hidden run_id",
    reason: "the lab identifies each real server by both",
    isAskedFor: ({ faults, deployment }) =>
      deployment?.hidesRunId === true || faults.some(({ fault }) => "misroutes" in fault),
  },
  {
    what: "a reply that stays late after its fault",
    reason: "Toxiproxy delivers all delayed bytes when a toxic ends",
    isAskedFor: ({ faults }) =>
      faults.some(({ fault }) => fault.kind === "slow-link" && fault.keepsLate === true),
  },
  {
    what: "deployment.behind",
    reason: SIMULATED_GROUPS,
    isAskedFor: ({ deployment }) => deployment?.behind !== undefined,
  },
  {
    what: "several maximum TTLs",
    reason: "the lab gives all real workers the same one",
    isAskedFor: ({ workers }) => workers.some(({ client }) => client?.restartGuard !== undefined),
  },
  {
    what: "control of individual messages",
    isOfClient: true,
    reason: "single messages cannot be delayed or dropped on real connections",
    isAskedFor: ({ messages }) => messages !== undefined,
  },
  {
    what: "commands that outlive their connection",
    reason: "the proxies flush delayed data whenever the link changes",
    isAskedFor: ({ faults }) =>
      faults.some(({ fault }) => fault.kind === "reset-link" && isSlow(faults, fault)),
  },
  {
    what: "a fixed clock phase",
    reason: "a real server cannot be restarted at a chosen millisecond",
    isAskedFor: ({ clockPhaseMs }) => clockPhaseMs !== undefined,
  },
  {
    what: `more than ${LOCAL_WORKERS_MAX} workers`,
    reason: `each is a process, and the lab starts at most ${LOCAL_WORKERS_MAX} per run`,
    isAskedFor: ({ workers }) => workers.length > LOCAL_WORKERS_MAX,
  },
  {
    what: "a clock fault that outlasts a failover",
    reason: "a real replica has its own clock",
    isAskedFor: (plan) =>
      nodesHitBy(plan, ["fail-over"]).some((node) =>
        nodesHitBy(plan, ["jump-clock", "skew-clock"]).includes(node),
      ),
  },
  {
    what: "the eviction of one key among several",
    reason: "a real server chooses which keys to evict",
    isAskedFor: ({ faults, workers, settings }) =>
      faults.some(
        ({ fault }) =>
          fault.kind === "evict-key" &&
          (settings.restartGuard || workers.some(({ resource }) => resource !== fault.resource)),
      ),
  },
  {
    what: "a step of the client's wall clock",
    reason: "the lab cannot follow your lock's deadline across it",
    isAskedFor: (plan) => isForeignLock(plan.strategy) && stepsWorkerClock(plan),
  },
  {
    what: "fencing tokens from the nodes",
    isOfClient: true,
    reason: "the lab cannot give this lock such counters",
    isAskedFor: ({ settings, strategy }) => countsOnNodes(settings) && isOpaque(strategy),
  },
  {
    what: "a quorum above the majority",
    isOfClient: true,
    reason: "the lab cannot raise the quorum of your lock",
    isAskedFor: ({ settings, strategy }) =>
      isForeignLock(strategy) && settings.quorum > majorityOf(settings.nodeCount),
  },
  {
    what: "less jitter",
    isOfClient: true,
    reason: "this lock has its own backoff",
    isAskedFor: ({ settings, strategy }) => settings.retryJitter !== 1 && isOpaque(strategy),
  },
  {
    what: "a read from a replica",
    isOfClient: true,
    reason: "only the built-in Redis strategies can do that, on a node that does not fail over",
    isAskedFor: (plan) =>
      plan.workers.some(({ checksReplica }) => checksReplica === true) &&
      (!isRedis(plan) || isOpaque(plan.strategy) || nodesHitBy(plan, ["fail-over"]).includes("A")),
  },
];

/** Whether what is sent on some of these links is held up at any time. */
function isSlow(
  faults: RunPlan["faults"],
  { workers, nodes }: { readonly workers: readonly string[]; readonly nodes: readonly string[] },
): boolean {
  return faults.some(
    ({ fault }) =>
      fault.kind === "slow-link" &&
      fault.direction === "request" &&
      fault.workers.some((worker) => workers.includes(worker)) &&
      fault.nodes.some((node) => nodes.includes(node)),
  );
}

/** All limits but those of faults, in a fixed order. */
export const LOCAL_LIMITS: readonly LocalLimit[] = LIMITS;

/** The plan's unsupported features, without duplicates. */
export function missingOnLocal(plan: RunPlan): readonly LocalLimit[] {
  const missing = [...limitsOfSystem(plan), ...LIMITS.filter(({ isAskedFor }) => isAskedFor(plan))];
  return [...new Map(missing.map((limit) => [limit.what, limit])).values()];
}

/** The reason why real servers cannot run the plan, if any. */
export function whyNotOnLocal(plan: RunPlan): string | undefined {
  return whyNotText(missingOnLocal(plan));
}

/** The reason why whole-stack simulation cannot run the plan, if any. */
export function whyNotOnWholeStack(plan: RunPlan): string | undefined {
  return whyNotText(LIMITS.filter(({ isOfClient, isAskedFor }) => isOfClient === true && isAskedFor(plan)));
}

/** Workers run on the host, and the docker backend builds the shim only for its containers. */
export function whyNotOnDocker(plan: RunPlan): string | undefined {
  const clocks = stepsWorkerClock(plan) ? [{ what: "jump-worker-clock", reason: LOCAL_SHIM_ONLY }] : [];
  return whyNotText([...missingOnLocal(plan), ...clocks]);
}

function whyNotText(missing: readonly LocalLimit[]): string | undefined {
  const reasons = [...new Set(missing.map(({ reason }) => reason))];
  if (reasons.length === 0) return undefined;
  const clauses = reasons.map((reason) => {
    const needs = missing.flatMap((limit) => (limit.reason === reason ? [limit.what] : []));
    return `it needs ${needs.join(" and ")}, but ${reason}`;
  });
  return `${clauses.join("; ")}.`;
}

function limitsOfSystem(plan: RunPlan): readonly LocalLimit[] {
  const { name, serverFaults, unsupportedFaults, topology } = systemOf(plan);
  return plan.faults.flatMap(({ fault }) => {
    if (targetsLeader(fault) && !topology.hasLeader)
      return [{ what: "a leader", reason: `${name} has none` }];
    if (targetsPeers(fault) && topology.peerChannels.length === 0) {
      return [{ what: "server-to-server links", reason: `${name} has none` }];
    }
    if (serverFaults.includes(fault.kind)) return [];
    const { whyNotLocal } = FAULT_CATALOGUE[fault.kind];
    const isListed = isRedis(plan) || isWorkerFault(fault) || isLinkFault(fault);
    const reason =
      unsupportedFaults?.[fault.kind] ?? (isListed ? whyNotLocal : `the lab cannot inject that into ${name}`);
    return reason === undefined ? [] : [{ what: fault.kind, reason }];
  });
}

/** Beside those of the local backend. */
const EXTERNAL_LIMIT: LocalLimit = {
  what: "nodes that deny CLIENT KILL or scripts",
  reason: "the lab does not change ACLs on external servers",
};

/** Each once. */
export function missingOnExternal(plan: RunPlan): readonly LocalLimit[] {
  const faults = plan.faults.flatMap(({ fault: { kind } }): readonly LocalLimit[] => {
    const { whyNotExternal } = FAULT_CATALOGUE[kind];
    return whyNotExternal === undefined ? [] : [{ what: kind, reason: whyNotExternal }];
  });
  const permissions = deniedCommandsOf(plan).length === 0 ? [] : [EXTERNAL_LIMIT];
  const replicas = plan.settings.replicaCount > 0 ? [{ what: "replicas", reason: MASTERS_ONLY }] : [];
  const missing = [...faults, ...replicas, ...permissions, ...missingOnLocal(plan)];
  return [...new Map(missing.map((limit) => [limit.what, limit])).values()];
}

/** The reason why external servers cannot run the plan, if any. */
export function whyNotOnExternal(plan: RunPlan): string | undefined {
  if (!isRedis(plan)) return "external servers must be independent Redis masters; use --backend local.";
  if (plan.workload === "shop") return "the shop workload needs a PostgreSQL server; use --backend local.";
  return whyNotText(missingOnExternal(plan));
}
