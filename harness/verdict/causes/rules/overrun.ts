/**
 * Explains a lease that outlasts its key, by adding up the milliseconds.
 *
 * For example, W1 asks for a TTL of 1112 ms. Its SET runs at 2 ms and sets an expiry of 1000 ms. The reply comes 12 ms
 * late, and the lease ends at 1099 ms. The *overrun* is 97 ms. The late reply can account for 12 ms of that, which is
 * not enough. The short expiry accounts for 112 ms, so it is the cause.
 *
 * Each such mistake is a *share*. A share is named if it covers the overrun alone. If none does, the shares are named
 * only if they cover it together.
 */
import { EXPIRY_PRECISION_MS } from "../../../evidence/keys/natural-expiry.ts";
import { callerOf, requestOf } from "../../../evidence/leases/calls.ts";
import { holdsOf } from "../../../evidence/leases/holds.ts";
import { commandOf } from "../../../evidence/rounds.ts";
import { eventsAmong } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { formatMs } from "../../checker.ts";
import type { LeaseGranted } from "../../redis/observed-grants.ts";
import type { KnownRun } from "../claims.ts";
import { expiryFix } from "./expiries.ts";
import { type Loss, mayHaveClockFault, outlivedText } from "../facts.ts";
import type { Observed } from "./observations.ts";
import { CALL_NOUNS } from "../purpose.ts";
import { hasOldVote } from "./old-votes.ts";

/**
 * - `short-expiry`: the key got less time than the call had asked for.
 * - `old-vote`: the key was set by an earlier attempt than the one that the lease counts from.
 * - `late-start`: the lease was counted from the replies.
 */
type Share = "short-expiry" | "old-vote" | "late-start";

interface Overrun {
  readonly grant: LeaseGranted;
  readonly vote: NonNullable<Loss["vote"]>;
  readonly deadlineMs: number;
  /** The TTL that the call asked for, and the one that its command set. */
  readonly askedMs: number;
  readonly expiresInMs: number;
  /** From the node's write to the return of the call. */
  readonly waitedMs: number;
}

export function overrunOf({ grant, vote, outlivedBy }: Loss, history: History): Overrun | undefined {
  if (outlivedBy !== "deadline" || typeof grant?.deadlineMs !== "number") return undefined;
  if (typeof vote?.expiresInMs !== "number") return undefined;
  const { ttlMs: askedMs } = requestOf(history, grant);
  const waitedMs = grant.atMs - vote.atMs;
  return { grant, vote, deadlineMs: grant.deadlineMs, askedMs, expiresInMs: vote.expiresInMs, waitedMs };
}

/** The overrun, if this share is one of those that account for it. */
function accountedBy(share: Share, loss: Loss, run: KnownRun): Overrun | undefined {
  const overrun = overrunOf(loss, run.history);
  if (overrun === undefined) return undefined;
  const sharesMs = sharesOf(overrun, loss, run);
  if (sharesMs[share] <= 0) return undefined;

  // A lock that follows the fix also subtracts a drift allowance, so a share need not cover that part.
  const neededMs = overrun.deadlineMs - loss.key.toMs - allowanceMs(overrun, run.history);
  if (sharesMs[share] >= neededMs) return overrun;

  // `late-clock-whole-seconds` has two mistakes, and neither is enough alone.
  const mistakesMs = Object.values(sharesMs).filter((ms) => ms > 0);
  const isAnotherEnough = mistakesMs.some((ms) => ms >= neededMs);
  const areEnoughTogether = mistakesMs.reduce((sumMs, ms) => sumMs + ms, 0) >= neededMs;
  return areEnoughTogether && !isAnotherEnough ? overrun : undefined;
}

/** The wait since the key was set counts once: as an old vote if the key is one, and otherwise as a late start. */
function sharesOf(overrun: Overrun, loss: Loss, run: KnownRun): Readonly<Record<Share, number>> {
  const isOldVote = hasOldVote(run.history, loss);
  return {
    "short-expiry": shortfallMs(overrun, run),
    "old-vote": isOldVote ? overrun.waitedMs : 0,
    "late-start": isOldVote ? 0 : ignoredWaitMs(overrun, run),
  };
}

const allowanceMs = ({ askedMs }: Pick<Overrun, "askedMs">, { header }: History): number =>
  Math.ceil(askedMs * header.driftFactor) + EXPIRY_PRECISION_MS;

/**
 * Whether a lease outlasts its key by more than a mistake in the drift allowance can explain. A lock that adds the
 * allowance is 12 ms over at a TTL of 1000 ms. So is one that subtracts it, but ignores a wait of 24 ms. One such
 * lease does not show which mistake it was.
 */
export const exceedsDrift = (overrunMs: number, askedMs: number, history: History): boolean =>
  overrunMs > allowanceMs({ askedMs }, history) + EXPIRY_PRECISION_MS;

/** How much less than the requested TTL the key got. 0 if that may be no mistake. */
function shortfallMs(overrun: Overrun, run: KnownRun): number {
  const { grant, vote, askedMs, expiresInMs } = overrun;
  const shortMs = askedMs - expiresInMs;
  if (shortMs <= allowanceMs(overrun, run.history)) return 0;

  // The expiry of `absolute-expiry` is a time on its own clock. A clock fault shortens it, and so does its command's way.
  const hasNodeClockFault = eventsAmong(run.history, ["clock-jumped", "clock-rate-set"]).some(
    ({ node, atMs }) => node === vote.node && atMs <= vote.atMs,
  );
  if (hasNodeClockFault || mayHaveClockFault(grant.worker, grant.atMs, run)) return 0;
  const travelMs = vote.atMs - (commandOf(run.history, vote)?.sentAtMs ?? vote.atMs);
  return Math.abs(shortMs - travelMs) <= EXPIRY_PRECISION_MS ? 0 : shortMs;
}

/** The wait for the replies, if the lock subtracted less than half of it from its lease, as with `late-clock`. */
function ignoredWaitMs(
  { grant, deadlineMs, askedMs, expiresInMs, waitedMs }: Overrun,
  run: KnownRun,
): number {
  const { history } = run;
  const driftMs = askedMs * history.header.driftFactor;
  if (waitedMs <= driftMs || mayHaveClockFault(grant.worker, grant.atMs, run)) return 0;
  // A lock may count with the TTL that it was asked for, or with a longer expiry that it chose itself.
  const leaseMs = deadlineMs - grant.atMs;
  const ttlMs = [askedMs, expiresInMs].find((ms) => leaseMs < ms + EXPIRY_PRECISION_MS);
  if (ttlMs === undefined) return 0;
  const subtractedMs = ttlMs - leaseMs;
  const isProven = exceedsDrift(waitedMs - subtractedMs, ttlMs, history) || staysWithinTtl(run);
  return isProven && subtractedMs < driftMs + waitedMs / 2 ? waitedMs : 0;
}

/** Whether any lease ended within one TTL of its request. `deadline-from-reply` has one, and a lock that adds the allowance has none. */
function staysWithinTtl(run: KnownRun): boolean {
  return holdsOf(run.history).some(({ worker, grant }) => {
    const { atMs, ttlMs } = requestOf(run.history, grant);
    const isWithin = (grant.deadlineMs ?? Infinity) <= (grant.attemptedAtMs ?? atMs) + ttlMs;
    return isWithin && !mayHaveClockFault(worker, grant.atMs, run);
  });
}

export const callText = ({ kind, hold }: LeaseGranted): string =>
  `${callerOf(hold)}'s ${CALL_NOUNS[kind === "acquire-granted" ? "acquire" : "extend"]}`;

/** The story must show the call that made the mistake, and that may be an extension. */
export const seqsOf = (loss: Loss, { grant }: Overrun): readonly number[] => [
  ...new Set([...loss.seqs, grant.seq]),
];

export function shortExpiry(loss: Loss, run: KnownRun): Observed | undefined {
  const overrun = accountedBy("short-expiry", loss, run);
  if (overrun === undefined) return undefined;
  const { grant, vote, askedMs, expiresInMs } = overrun;
  const set = `${vote.by === undefined ? "it" : `its ${vote.by.command}`} set an expiry of ${formatMs(expiresInMs)} ms`;
  return {
    cause: `${callText(grant)} asked for a TTL of ${formatMs(askedMs)} ms, but ${set}: ${outlivedText(loss)}`,
    seqs: seqsOf(loss, overrun),
    ...expiryFix(run.history, vote, askedMs),
  };
}

export function oldVote(loss: Loss, run: KnownRun): string | undefined {
  return (
    accountedBy("old-vote", loss, run) &&
    `a key from an earlier attempt counted as a vote: ${outlivedText(loss)}`
  );
}

export function lateStart(loss: Loss, run: KnownRun): Observed | undefined {
  const overrun = accountedBy("late-start", loss, run);
  if (overrun === undefined) return undefined;
  const { grant, vote, waitedMs } = overrun;
  const returned = `returned ${formatMs(waitedMs)} ms after its ${vote.by?.command ?? "command"} ran`;
  return {
    cause: `${callText(grant)} ${returned}, and did not subtract that wait from the lease: ${outlivedText(loss)}`,
    seqs: seqsOf(loss, overrun),
  };
}
