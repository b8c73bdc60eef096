/**
 * Finds what a team should try before it pays for the choice. The HTML report bundles this file.
 *
 * For example, 12 s of work outlast a TTL of 10 s, so a failover can end the lock, and three new servers win. With a TTL
 * of 20 s, the team's own Redis is enough. The choice stays that for the profile as it was given, because it must be safe
 * for a team that changes nothing.
 */
import type { Parameters } from "../evaluation.ts";
import { type Column, compare, type Comparison, extraServers, totalOf } from "../pricing/comparison.ts";
import { survivingTtlMs } from "../pricing/costs.ts";
import { outlastsTtl, teamLease, withLease } from "../pricing/team-lease.ts";
import { type Guess, workloadGuesses } from "./guesses.ts";

export type FreeFix =
  | { readonly kind: "ttl"; readonly ttlMs: number; readonly winner: Column; readonly after: Comparison }
  | { readonly kind: "number"; readonly guess: Guess; readonly winner: Column };

/** Work takes longer on a bad day. */
const TTL_PER_HOLD = 1.5;
/** A dead holder blocks the others for one TTL, so a much longer one is not free. */
const TTL_GROWTH_MAX = 10;
/** A wait of this length is worth offering, however short the team's TTL is. */
const SHORT_WAIT_MS = 60_000;
/** If it saves no server, a longer TTL must save this share of a server's price to be worth that wait. */
const SAVED_SHARE_MIN = 0.1;
const ROUND_TTLS_MS = [1000, 60_000, 3_600_000].flatMap((unit) =>
  [1, 2, 3, 5, 10, 15, 20, 30, 45].map((count) => count * unit),
);

export function freeFixOf(comparison: Comparison): FreeFix | undefined {
  const { choice, parameters } = comparison;
  if (choice === undefined || choice.design === "database" || parameters.resource === "transactional")
    return undefined;
  return longerTtl(choice, comparison) ?? missingNumber(choice, comparison);
}

function longerTtl(choice: Column, { options, forCase, parameters }: Comparison): FreeFix | undefined {
  if (!outlastsTtl(parameters) || parameters.defaulted?.includes("ttlMs") === true) return undefined;
  const lease = teamLease(parameters);
  const longestMs = Math.max(TTL_GROWTH_MAX * lease.ttlMs, SHORT_WAIT_MS);
  const ttlsMs = [TTL_PER_HOLD * lease.holdMs, survivingTtlMs(parameters.failoverMs ?? 0)]
    .flatMap((leastMs) => ROUND_TTLS_MS.find((roundMs) => roundMs >= leastMs) ?? [])
    .filter((ttlMs) => ttlMs > lease.ttlMs && ttlMs <= longestMs)
    .toSorted((left, right) => left - right);
  for (const ttlMs of ttlsMs) {
    const after = compare(options, forCase, withLease(parameters, { ttlMs }));
    const winner = after.choice;
    if (winner === undefined || winner.name === choice.name || after.isOpen) continue;
    if (savesEnough({ choice, winner }, parameters)) return { kind: "ttl", ttlMs, winner, after };
  }
  return undefined;
}

function savesEnough(
  { choice, winner }: Record<"choice" | "winner", Column>,
  parameters: Parameters,
): boolean {
  const savedServers = extraServers(choice) - extraServers(winner);
  if (savedServers < 0) return false;
  const leastSaving = savedServers > 0 ? 0 : SAVED_SHARE_MIN * (parameters.costPerServerPerYear ?? 0);
  return totalOf(choice, parameters) - totalOf(winner, parameters) > leastSaving;
}

function missingNumber(choice: Column, { options, forCase, parameters }: Comparison): FreeFix | undefined {
  if (extraServers(choice) === 0) return undefined;
  for (const guess of workloadGuesses(parameters)) {
    const { choice: winner, isOpen } = compare(options, forCase, guess.changed);
    if (winner !== undefined && !isOpen && extraServers(winner) < extraServers(choice))
      return { kind: "number", guess, winner };
  }
  return undefined;
}
