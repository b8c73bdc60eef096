/** What the faults on nodes and links share: which nodes they hit, how long they last, and how they are injected. */
import type { Fault } from "../../../model/faults/fault.ts";
import { faultName } from "../../../model/faults/fault-names.ts";
import type { NodeName } from "../../../model/history/event.ts";
import { majorityOf } from "../../../model/plan/lab-settings.ts";
import { type ServiceLease, ttlOf } from "../watching/leases.ts";
import type { Target } from "./aim.ts";
import type { Cut } from "./bystander.ts";
import type { Strike } from "./injections.ts";
import { MARGIN_MS } from "./pace.ts";
import { noteVictim, shuffled, tell, type Turn } from "./turn.ts";

interface Blow extends Pick<Strike, "forMs" | "onEnd"> {
  readonly faults: readonly Fault[];
  readonly sentence: string;
  /** The holder is cut off, so early expiry may end its lease. */
  readonly isAway?: boolean;
}

const RESTART_DOWN_MS = 50;
const MISSES_BEFORE_PIN = 2;

/** Injects the faults, and heals them after `forMs`. Resolves to whether they hit the target's lease. */
export async function strike(turn: Turn, target: Target, blow: Blow): Promise<boolean> {
  const { kind, ledger, injections, expiry, progress } = turn;
  const { lease, worker, section } = target;
  const { faults, forMs, sentence, isAway = false } = blow;
  // Even errors that miss can make instances exit, or put nodes in quarantine. So if the lines show the holder, the lab
  // makes sure of a hit first.
  const checksPin = kind === "errors" && section !== undefined;
  const pinned = pinnedOf(target, checksPin);
  const onHit = (): void => {
    if (isAway) expiry.noteAway(worker);
    tell(turn, `${sentence}.`);
  };
  const wait = { what: `the end of the ${faultName(kind)} fault`, limitMs: forMs };
  const hasHit = await progress.during(wait, () =>
    injections
      .strike(kind, faults, { ...blow, lease, pinned, checksPin, onHit })
      .finally(() => expiry.noteBack(worker)),
  );
  if (!hasHit) return false;
  noteVictim(turn, target);
  // Some faults last longer in the first round. The run is extended by the difference, so that the later rounds keep
  // their time.
  if (turn.isFirst) ledger.endMs += Math.max(0, forMs - lengthMs({ ...turn, isFirst: false }, lease));
  return true;
}

/**
 * A short hold may always be over before a fault is in force. After repeated misses, the holder is therefore paused until
 * the fault has begun. A long or renewed hold is never paused like this, because the checkers could then blame the pause for
 * what is really a bug.
 */
export function pinnedOf({ lease, worker, holdMs, missCount }: Target, isWanted = false): string | undefined {
  const needsPin = missCount >= MISSES_BEFORE_PIN || isWanted;
  return needsPin && holdMs < ttlOf(lease) / 2 && !lease.isRenewed ? worker : undefined;
}

/** Picks among the nodes that have the lease's key. */
export function pickNodes(
  turn: Turn,
  { key }: ServiceLease,
  count: "majority" | "up-to-majority",
): readonly NodeName[] {
  const { cluster, leases } = turn;
  const random = turn.random.fork("nodes");
  const used = shuffled(cluster.plan.nodes, random).filter((node) => leases.nodesOf(key).includes(node));
  const majority = majorityOf(used.length);
  return used.slice(0, count === "majority" ? majority : 1 + random.below(majority)).sort();
}

/** The usual length of the turn's fault. */
export function lengthMs(turn: Turn, lease: ServiceLease): number {
  const { kind, isFirst, settings, expiry, pace } = turn;
  if (settings.faultDuration !== undefined) return settings.faultDuration;
  if (kind === "restart" || kind === "clock") return RESTART_DOWN_MS;
  const forMs = isFirst ? pace.firstLengthMs(kind, expiry.ttlOf(lease)) : expiry.ttlOf(lease) + MARGIN_MS;
  return kind === "partition" ? cutMs(turn, lease, { how: "lose", forMs }) : forMs;
}

/** A run with early expiry does not test the real TTL, so it must not meet that TTL by chance. */
export function cutMs({ expiry, pace }: Turn, lease: ServiceLease, cut: Omit<Cut, "nodes">): number {
  return expiry.covers(lease) ? pace.clearOfTtl(cut, ttlOf(lease)) : cut.forMs;
}
