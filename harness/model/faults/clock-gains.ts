/** Which jumps and fast clocks the public coordinator withstands. docs/reference/guarantees.md lists those that it misses. */
import type { RunPlan } from "../plan/run-plan.ts";
import { longestLifetimeMs, readsClocks } from "../plan/run-plan.ts";
import type { Fault, FaultOf, PlannedFault } from "./fault.ts";
import type { Trigger } from "./trigger.ts";

/** A smaller jump can hide in a round trip, or in the drift allowance for the time since a client's last heartbeat. */
export const SEEN_JUMP_MIN_MS = 20;
/** A clock that is only a little fast is proven to be so only after some time. */
export const SEEN_RATE_MIN = 1.05;
/** A larger drift allowance hides larger jumps. */
const DRIFT_FACTOR_MAX = 0.01;
/** A client that reads no clock for so long allows for 1% of that time. A slow request widens its reading by as much. */
const UNWATCHED_SHARE = 0.01;
const HEARTBEAT_MS = 750;
/** An idle client reads a clock this often in each maximum TTL. */
const IDLE_READING_COUNT = 3;
/** After a denial of `TIME` that lasts at most `forMs`, every client reads the clock again within `recoveryMs`. */
export const BRIEF_DENIAL = { forMs: 1000, recoveryMs: 2500 } as const;

/** The longest time between two readings of an idle client. */
export function idleReadingMs(maxTtlMs: number): number {
  return HEARTBEAT_MS * (1 + Math.floor(maxTtlMs / IDLE_READING_COUNT / HEARTBEAT_MS));
}

/** Whether every client of the plan notices this gain. */
export function isGainSeen(gain: FaultOf<"jump-clock" | "skew-clock">, plan: RunPlan): boolean {
  const { settings, faults, deployment } = plan;
  // A group has other servers with other clocks.
  if (!readsClocks(plan) || settings.driftFactor > DRIFT_FACTOR_MAX || deployment?.behind !== undefined)
    return false;
  const all = faults.map(({ fault }) => fault);
  const idleMs = UNWATCHED_SHARE * (idleReadingMs(longestLifetimeMs(plan)) - HEARTBEAT_MS);
  const isLarge =
    gain.kind === "jump-clock"
      ? gain.byMs >= SEEN_JUMP_MIN_MS + idleMs + hiddenMs(all)
      : gain.rate >= SEEN_RATE_MIN && hiddenMs(all) === 0;
  const isAlone = all.every((fault) => !isOnNodeClock(fault) || fault === gain);
  const canCompare = isAlone && settings.nodeCount >= 3;
  const isMasked = faults.some((planned) => masksGains(planned, plan));
  return isLarge && !isMasked && (!hasNewClient(plan) || canCompare);
}

/** Whether the fault comes before any worker starts. A jump then only makes the clocks differ. */
export function isBeforeWork(when: Trigger, { workers }: RunPlan, byMs = 0): boolean {
  if (when.kind !== "at") return false;
  return workers.every(({ startWhen }) =>
    startWhen.kind === "at" ? startWhen.atMs > when.atMs + byMs : followsWork(startWhen),
  );
}

function followsWork(when: Trigger): boolean {
  return when.kind === "after" && when.event.worker !== undefined;
}

/** Whether the worker starts only when its machine has woken up, as a serverless function does. */
export function isFrozenWhileIdle(fault: FaultOf<"suspend-worker">, plan: RunPlan): boolean {
  const { id } = plan.faults.find((planned) => planned.fault === fault) ?? {};
  const { startWhen } = plan.workers.find((worker) => worker.id === fault.worker) ?? {};
  return (
    startWhen?.kind === "after" && startWhen.event.kind === "fault-healed" && startWhen.event.fault === id
  );
}

/** Such a client has no reading from before the gain that it can trust, and can only compare the nodes. */
function hasNewClient({ workers, faults, deployment }: RunPlan): boolean {
  const startsLate = workers.some(
    ({ client, membership }) =>
      (client?.startUp ?? client?.restartGuard ?? client?.entry ?? membership) !== undefined,
  );
  const mayBeFrozen = faults.some(({ fault }) =>
    ["suspend-worker", "jump-worker-clock"].includes(fault.kind),
  );
  return startsLate || mayBeFrozen || deployment?.firstUse !== undefined;
}

function isOnNodeClock({ kind }: Fault): boolean {
  return kind === "jump-clock" || kind === "skew-clock";
}

/** A client cannot tell a gain from most changes of its own clocks, or from a server's return after a step back. */
function masksGains({ fault, when }: PlannedFault, plan: RunPlan): boolean {
  switch (fault.kind) {
    case "jump-clock":
      return fault.byMs < 0;
    case "skew-clock":
      return fault.rate < 1;
    case "skew-worker-clock":
      return true;
    case "suspend-worker":
      return !isFrozenWhileIdle(fault, plan);
    case "jump-worker-clock":
      // Its wall clock stands in for the nodes that it has never read.
      return (
        fault.byMs < 0 || plan.workers.some(({ id, client }) => id === fault.worker && client !== undefined)
      );
    case "configure-node": {
      const { to, forMs = Infinity } = fault;
      const isLongOver =
        forMs <= BRIEF_DENIAL.forMs && isBeforeWork(when, plan, forMs + BRIEF_DENIAL.recoveryMs);
      return to === "deny-time" && !isLongOver;
    }
    default:
      return false;
  }
}

/** How much of a jump the other faults can hide, by delaying the readings. */
function hiddenMs(faults: readonly Fault[]): number {
  let totalMs = 0;
  for (const fault of faults) {
    if (fault.kind === "slow-link") totalMs += fault.latencyMs;
    if (fault.kind === "configure-node") totalMs += UNWATCHED_SHARE * BRIEF_DENIAL.recoveryMs;
    if ("forMs" in fault && fault.kind !== "skew-clock")
      totalMs += UNWATCHED_SHARE * ((fault.forMs ?? 0) + HEARTBEAT_MS);
  }
  return totalMs;
}
