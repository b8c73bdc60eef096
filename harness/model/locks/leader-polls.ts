/** A leader's flag can turn false without an event, as `Date.now() < until` does. So the lab also polls it. */

const POLLS_PER_TTL = 50;

/** The time between two polls. It grows, because the elector may have a much longer TTL than the lab has asked for. */
export const pollPauseMs = (ttlMs: number, campaignMs: number): number =>
  Math.max(ttlMs, campaignMs) / POLLS_PER_TTL;
