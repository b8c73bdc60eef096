/**
 * Tries the one other TTL that the guide recommends: 10 s, with renewal. The HTML report bundles this file.
 *
 * For example, a lock with a TTL of 1 h makes the restart guard wait for 1 h, so three new servers win. With 10 s, the
 * team's own Redis is enough.
 */
import type { Parameters } from "../evaluation.ts";
import { compare, type Comparison, totalOf } from "../pricing/comparison.ts";
import { withLease } from "../pricing/team-lease.ts";

const RENEWED_TTL_MS = 10_000;
/** Another TTL is free for a new lock, or beside another client. It must still save this share of a server's price. */
const SAVED_SHARE_MIN = 0.1;

/** The comparison that the plan follows. It is `given`, unless the other TTL costs clearly less. */
export function plannedComparison(given: Comparison, team: Parameters): Comparison {
  const { options, forCase, choice, isOpen } = given;
  const { defaulted = [], faultsPerYear, costPerServerPerYear = 0 } = team;
  // Holders that pause past the team's TTL would pause past a shorter one more often, at a rate that nobody gave.
  const hasPauses = (faultsPerYear?.["holder-paused"] ?? 0) > 0;
  if (choice === undefined || isOpen || hasPauses || defaulted.length > 0) return given;
  const renewed = compare(options, forCase, {
    ...withLease(team, { ttlMs: RENEWED_TTL_MS }),
    changesTtl: true,
  });
  const winner = renewed.choice;
  if (winner === undefined || renewed.isOpen) return given;
  const saved = totalOf(choice, team) - totalOf(winner, team);
  const isWorthIt = saved > SAVED_SHARE_MIN * costPerServerPerYear && winner.newServers <= choice.newServers;
  return isWorthIt ? renewed : given;
}
