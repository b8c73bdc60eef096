/**
 * A user's lock may ignore the lab's TTL of 1,000 ms. A hold of 800 ms would outlast its fixed lease of 500 ms, and would
 * leave most of a lease of 5,000 ms untested. So the long holds follow the expiry that the lock gave its keys.
 */
import type { HistoryEvent } from "../../model/history/event.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { upperMedian } from "../../model/quantile.ts";
import { needsMeasuring } from "../../runner/measure-lock.ts";
import { type LabOptions, workloadsOf } from "./plan-lab.ts";

/** An expiry within this share of the TTL is that TTL. */
const EQUAL_SHARE = 0.15;
/** An expiry outside this range may be in the wrong unit, and the holds would be too short or too slow to run. */
const EXPIRY_MIN_MS = 100;
const EXPIRY_MAX_MS = 120_000;

/**
 * @param events the events of the run with short holds.
 * @returns the options with the lock's own TTL, unless the test has chosen one.
 */
export function withOwnTtl(
  options: LabOptions,
  { strategy, settings }: RunPlan,
  events: readonly HistoryEvent[],
): LabOptions {
  const isChosen = [options, ...workloadsOf(options).values()].some(({ ttlMs }) => ttlMs !== undefined);
  if (isChosen || settings.keyOutlivesLease || !needsMeasuring(strategy)) return options;
  const expiriesMs = events.flatMap((event) => (event.kind === "key-set" ? (event.expiresInMs ?? []) : []));
  const ttlMs = Math.round(upperMedian(expiriesMs, (ms) => ms) ?? settings.ttlMs);
  if (ttlMs < EXPIRY_MIN_MS || ttlMs > EXPIRY_MAX_MS) return options;
  // A shorter TTL would hide the bug of a lock that claims more time than its keys have.
  const overclaims = events.some(
    (event) => event.kind === "acquire-granted" && (event.remainingMs ?? 0) > ttlMs,
  );
  if (overclaims && ttlMs < settings.ttlMs) return options;
  return Math.abs(ttlMs - settings.ttlMs) > EQUAL_SHARE * settings.ttlMs ? { ...options, ttlMs } : options;
}
