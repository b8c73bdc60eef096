/** Independent faults seldom share a target or a moment. This repeats one fault, on its target or on further nodes. */
import { faultDurationMs, type PlannedFault } from "../../../model/faults/fault.ts";
import type { Trigger } from "../../../model/faults/trigger.ts";
import { nodeNames } from "../../../model/plan/lab-settings.ts";
import { RandomStream } from "../../../model/random-stream.ts";
import { type Draft, pick } from "./pattern.ts";

type Copy = Omit<PlannedFault, "id">;

/** Rewrites half of the drafts, except those that stage a procedure or a conflict of node lists. */
export function withSpreadFault(draft: Draft, seed: number, faultsMax: number): Draft {
  const { faults, workers, deployment } = draft;
  const random = RandomStream.fromSeed(String(seed));
  const chosen = pickHalfOfTheTime(faults, random);
  const isStaged =
    deployment !== undefined || workers.some(({ membership, client }) => membership ?? client?.restartGuard);
  // A node's replica takes over only once.
  if (chosen === undefined || isStaged || chosen.fault.kind === "fail-over") return draft;
  const copies =
    (random.boolean() && onFurtherNodes(chosen, draft, random)) || repeated(chosen, draft, random);
  const added = copies.map((copy, index) => ({ id: `f${faults.length + index + 1}`, ...copy }));
  return { ...draft, faults: [...faults, ...added].slice(0, faultsMax) };
}

/** One draw decides both whether to pick a fault and which one. A second draw would change the schedules of every seed. */
function pickHalfOfTheTime(faults: readonly PlannedFault[], random: RandomStream): PlannedFault | undefined {
  const index = random.below(Math.max(1, 2 * faults.length));
  return index < faults.length ? faults[index] : undefined;
}

/** In all, it hits the most nodes that leave a quorum, one more, a quorum or every node. */
function onFurtherNodes({ when, fault }: Copy, { settings }: Draft, random: RandomStream): Copy[] | false {
  if (!("node" in fault)) return false;
  const { nodeCount, quorum } = settings;
  const count = pick(random, nodeCount - quorum, nodeCount - quorum + 1, quorum, nodeCount);
  const others = nodeNames(nodeCount).filter((node) => node !== fault.node);
  return count > 1 && others.slice(0, count - 1).map((node) => ({ when, fault: { ...fault, node } }));
}

/** It returns at once, after a reconnection, or around the end of a lease or a quarantine. */
function repeated({ when, fault }: Copy, { settings: { ttlMs } }: Draft, random: RandomStream): Copy[] {
  const gapMs = pick(random, 1, random.below(150), random.below(ttlMs), ttlMs + random.below(150));
  const periodMs = (faultDurationMs(fault) ?? 0) + gapMs;
  const count = periodMs < ttlMs ? pick(random, 1, 1, 2, 4) : 1;
  return Array.from({ length: count }, (_, index) => ({ when: later(when, (index + 1) * periodMs), fault }));
}

function later(when: Trigger, byMs: number): Trigger {
  if (when.kind === "at") return { ...when, atMs: when.atMs + byMs };
  return when.kind === "after" ? { ...when, delayMs: (when.delayMs ?? 0) + byMs } : when;
}
