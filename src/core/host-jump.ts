/**
 * Tells a jump of the client's own host from a freeze. It can only delay a vote.
 *
 * Suppose that W2 runs on B's host, whose clock jumps by 25 s. B's clock and W2's wall clock then gain together, as they do
 * when W2 is frozen. But after a freeze, every node seems to have gained. If only B has, the gain is real.
 */
import type { Comparison, Lead } from "./guard/clock-lead.ts";
import type { ServerClock } from "./guard/server-clock.ts";

/** The gain that this clock has excused as a freeze, unless another node confirms the freeze, or none could. */
export function hostJumpOf(clock: ServerClock, { clocks, terms, nowMs }: Comparison): Lead | undefined {
  const { excused, latest } = clock;
  if (excused === undefined || typeof latest !== "object") return undefined;
  const { atMs, overtaken } = excused;
  const endsAtMs = atMs + clock.windowMs(terms);
  if (nowMs >= endsAtMs) return undefined;
  const midStepMs = (overtaken.wallMs + latest.wallMs) / 2;
  const readBefore = [...clocks].filter(
    (other) => other !== clock && other.latest !== "denied" && other.lowestWallMs < midStepMs,
  );
  const confirms = (other: ServerClock): boolean => (other.excused?.atMs ?? -Infinity) > overtaken.askedAtMs;
  if (readBefore.length === 0 || readBefore.some(confirms)) return undefined;
  const byMs = clock.serverMs - overtaken.leastMs - nowMs;
  return { countsAtMs: Math.min(nowMs + byMs, endsAtMs), endsAtMs, byMs, isProvisional: true };
}
