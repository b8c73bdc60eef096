/**
 * Measures how close a lock that renews itself lets its key come to expiry. For example, a lock renews a TTL of 30 s
 * every 10 s. Just before a renewal the key has 20 s left, so a pause of 20 s can let a rival in.
 */
import { eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import type { RenewalGap } from "../../model/locks/renewal.ts";
import { keysOf } from "../keys/key-lives.ts";
import { holdsOf } from "./holds.ts";
import { holderWrites } from "./self-renewals.ts";

/** A fault may delay a renewal, so only the renewals before the first fault count. */
export function renewalGapIn(history: History): RenewalGap | undefined {
  if (history.header.keyOutlivesLease === true) return undefined;
  const untilMs = eventsOf(history, "fault-applied")[0]?.atMs ?? Infinity;
  const gaps = holdsOf(history).flatMap((hold) => {
    const keys = keysOf(history, hold);
    return holderWrites(history, hold).flatMap(({ seq, atMs }) => {
      if (atMs >= untilMs) return [];
      const seqs = keys.find((key) => key.seqs.includes(seq))?.seqs ?? [];
      const before = history.events[seqs[seqs.indexOf(seq) - 1] ?? -1];
      if ((before?.kind !== "key-set" && before?.kind !== "key-raised") || before.expiresInMs === null)
        return [];
      return { ttlMs: Math.round(before.expiresInMs), intervalMs: Math.round(atMs - before.atMs) };
    });
  });
  return tightestGap(gaps);
}

/** The gap after which the key had the least time left. The order of the gaps does not matter. */
export function tightestGap(gaps: readonly (RenewalGap | undefined)[]): RenewalGap | undefined {
  const leftMs = ({ ttlMs, intervalMs }: RenewalGap): number => ttlMs - intervalMs;
  return gaps
    .filter((gap) => gap !== undefined)
    .sort((left, right) => leftMs(left) - leftMs(right) || left.ttlMs - right.ttlMs)[0];
}
