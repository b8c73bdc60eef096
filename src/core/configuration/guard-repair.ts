/**
 * Decides what `redlock.reconfigure()` changes, from the guard keys of all nodes.
 *
 * Suppose that A, B and C have the correct guard, and D and E a wrong one. Only D and E are then quarantined. But if their
 * guards name the list D, E and F, those two could have granted a lock, so all five nodes are quarantined.
 */
import type { GuardTerms } from "../../ports/command.ts";
import type { GuardState } from "../../ports/node.ts";
import { isDurableGuard } from "../guard/server.ts";
import { nodeCountOf, quarantineMsOf } from "../guard/guard-record.ts";
import { holds, termsIn } from "./guard-survey.ts";
import { majorityOf } from "../rules.ts";

/** The plan of one call; times are in milliseconds. */
export interface Repair {
  /** Only the guards that differ change. Otherwise every node is quarantined first, and then gets the guard. */
  readonly isMinority: boolean;
  /** The quarantine of the nodes that change. */
  readonly quarantineMs: number;
  /** The caller takes no lock for this long, because the quarantines alone do not keep it from an earlier lock. */
  readonly waitMs: number;
}

/** @param nodeCount includes nodes without a server, which have no state and never differ. */
export function repairOf(states: readonly GuardState[], nodeCount: number, terms: GuardTerms): Repair {
  const outdated = states.filter((state) => !holds(state, terms));
  const found = outdated.flatMap((state) => termsIn(state) ?? []);
  // Locks under another node list need no vote of the majority, so they may still be valid.
  const otherLists = found.filter(({ membership }) => membership !== terms.membership);
  const isMinority = nodeCount - outdated.length >= majorityOf(nodeCount) && !hasQuorum(otherLists);
  const ownMs = quarantineMsOf(terms);
  // The caller of an earlier call may have ended before its wait did.
  const earlierMs = Math.max(0, ...states.map(earlierWaitMs));
  const replacedMs = (isMinority ? otherLists : found).map(({ longestLifetimeMs }) => longestLifetimeMs);
  const quarantineMs = Math.max(ownMs, earlierMs, ...replacedMs);
  // A restart would replace a longer quarantine with one of the new maximum TTL.
  if (quarantineMs > ownMs) return { isMinority, quarantineMs, waitMs: quarantineMs };
  // A majority that keeps voting holds no key of a lock under another list.
  if (isMinority && otherLists.length > 0) return { isMinority, quarantineMs, waitMs: quarantineMs };
  return { isMinority, quarantineMs, waitMs: isMinority ? earlierMs : 0 };
}

/** Whether the node's guard still trusts its disk, although the client has no `durable` option for it. */
export function isStillDurable({ guard, isDeclaredDurable }: GuardState): boolean {
  return isDeclaredDurable === false && isDurableGuard(guard ?? "");
}

/** Released clients, and users who may not write the wait's own key, leave only their quarantines. */
function earlierWaitMs({ waitMs = 0, isReconfigured = false, quarantineMs }: GuardState): number {
  return Math.max(waitMs, isReconfigured && quarantineMs < Infinity ? quarantineMs : 0);
}

/** Whether some of these guards are a majority of the node list that they name. */
function hasQuorum(guards: readonly GuardTerms[]): boolean {
  return guards.some(({ membership }) => {
    const count = guards.filter((guard) => guard.membership === membership).length;
    return count >= majorityOf(nodeCountOf(membership));
  });
}
