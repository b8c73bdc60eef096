/**
 * Everything that decides a run, as plain JSON (`schedule.json`): a scenario's variant with its settings
 * resolved. A backend needs nothing else.
 */
import type { NodeName } from "../history/event.ts";
import type { WorkerPlan } from "../workload/worker-plan.ts";
import type { LabSettings } from "./lab-settings.ts";
import type { DataOf, TIMELINE_SCHEMA } from "./plan-schema.ts";

/** A timeline: the workers and faults of one run. */
export type Timeline = DataOf<typeof TIMELINE_SCHEMA>;
/** A precondition. A run that does not meet it says nothing about the scenario, and is retried. */
export type Precondition = Timeline["staging"][number];
/** The coverage that a run needs for its verdict to be meaningful. */
export type CoverageRequirements = Timeline["demands"];
export type MessagePlan = NonNullable<Timeline["messages"]>;
export type MessageFate = MessagePlan["unprompt"][number]["fate"];

/** How clients find the primary of a group: one primary with its replica. */
export const GROUP_KINDS = ["sentinel", "cluster"] as const;
export type GroupKind = (typeof GROUP_KINDS)[number];

export interface RunPlan extends Timeline {
  readonly version: 1;
  readonly scenario: string;
  readonly variant: string;
  readonly seed: string;
  readonly nodes: readonly NodeName[];
  /** The system that stores the lock. Default: `redis`, independent masters. */
  readonly system?: string;
  /** Present if a service ran on one group, instead of on independent masters. */
  readonly topology?: GroupKind;
  /** The client: `redlock`, another built-in name, or the path of a module. */
  readonly strategy: string;
  /**
   * The simulator drives the coordinator's procedures and its guard directly, without sockets or Lua. That is much
   * faster, and works in a browser. Real servers run the whole coordinator anyway.
   */
  readonly asProcedures?: true;
  readonly settings: LabSettings;
}

const LEAST_MS = 1;

/** The deployment's maximum TTL, or that of any acquire or extension in the plan if it is longer. */
export function longestLifetimeMs({
  workers,
  deployment,
}: {
  readonly workers: readonly WorkerPlan[];
  readonly deployment?: (object & { readonly maxTtlMs?: number }) | undefined;
}): number {
  const ttlsMs = workers.map(({ ttlMs, extendMs }) => Math.max(ttlMs, extendMs));
  return Math.max(deployment?.maxTtlMs ?? LEAST_MS, ...ttlsMs);
}

/** What a history's header says of the restart guard. */
export function guardHeaderOf(plan: RunPlan): {
  readonly longestLifetimeMs?: number;
  readonly keepsHeldLocks?: true;
  readonly waitsAfterEviction?: true;
  readonly waitsAfterClockGain?: true;
  readonly hasOneTokenSequence?: true;
} {
  if (!plan.settings.restartGuard) return {};
  const keepsHeldLocks = plan.deployment?.heldLocks === "keep";
  const maxTtlMs = plan.settings.quarantineMs ?? longestLifetimeMs(plan);
  return {
    longestLifetimeMs: maxTtlMs,
    ...(keepsHeldLocks && { keepsHeldLocks }),
    ...(waitsAfterEviction(plan) && { waitsAfterEviction: true }),
    ...(waitsAfterClockGain(plan) && { waitsAfterClockGain: true }),
    ...(plan.settings.tokenSource === "quorum" && { hasOneTokenSequence: true }),
  };
}

/** Whether the clients watch the nodes' clocks. Only the public coordinator does, under its guard. */
export function readsClocks({ strategy, settings }: RunPlan): boolean {
  return strategy === "coordinator" && settings.restartGuard;
}

/** Whether the plan makes a node's clock gain time while the clients watch it. */
export function waitsAfterClockGain(plan: RunPlan): boolean {
  const gains = plan.faults.some(
    ({ fault }) =>
      (fault.kind === "jump-clock" && fault.byMs > 0) || (fault.kind === "skew-clock" && fault.rate > 1),
  );
  return gains && readsClocks(plan);
}

/** Whether the plan evicts a key under the guard of the public coordinator. That guard needs `INFO` to notice it. */
export function waitsAfterEviction({ strategy, settings, deployment, faults }: RunPlan): boolean {
  const canNotice = strategy === "coordinator" && settings.restartGuard && deployment?.hidesRunId !== true;
  return canNotice && faults.some(({ fault }) => fault.kind === "evict-key");
}

/** The Redis commands that the nodes' ACL denies. */
export function deniedCommandsOf({
  settings,
  deployment,
}: Pick<RunPlan, "settings" | "deployment">): readonly string[] {
  return [
    ...(settings.endsConnections ? [] : ["client|kill"]),
    ...(deployment?.scripts === "denied" ? ["eval", "evalsha"] : []),
    ...(deployment?.hidesRunId === true ? ["info"] : []),
  ];
}

/** Whether each client must keep the restart guard by itself. */
export function usesFallback({ deployment }: { readonly deployment?: RunPlan["deployment"] }): boolean {
  return deployment?.scripts !== undefined || deployment?.hidesRunId === true;
}

/** A second coordinator, without a guard, does the warm-up if the worker has its own configuration or tests a first use. */
export function warmsUpUnguarded(worker: WorkerPlan, deployment: RunPlan["deployment"]): boolean {
  return (worker.membership ?? worker.client?.restartGuard ?? deployment?.firstUse) !== undefined;
}
