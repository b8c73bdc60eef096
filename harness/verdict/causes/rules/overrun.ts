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
import { isScript } from "../../../evidence/commands/command-table.ts";
import { changeOf, isByRival } from "../../../evidence/keys/key-change.ts";
import type { KeyLife } from "../../../evidence/keys/key-life.ts";
import { keysOf } from "../../../evidence/keys/key-lives.ts";
import { EXPIRY_PRECISION_MS, writesOf } from "../../../evidence/keys/natural-expiry.ts";
import { callerOf, requestOf } from "../../../evidence/leases/calls.ts";
import type { Hold } from "../../../evidence/leases/holds.ts";
import { roundOf, sentAtMs } from "../../../evidence/rounds.ts";
import { beganMs } from "../../../evidence/outages.ts";
import { eventsAmong, eventsOf } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { formatMs } from "../../checker.ts";
import type { LeaseGranted } from "../../redis/observed-grants.ts";
import type { KnownRun } from "../claims.ts";
import { expiryFix } from "./expiries.ts";
import { expiredText, type Loss, mayHaveClockFault, outlivedText } from "../facts.ts";
import type { Observed } from "./observations.ts";
import { CALL_NOUNS, writerText } from "../purpose.ts";
import { lastAttempt } from "../replies.ts";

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
  readonly askedMs: number;
  readonly expiresInMs: number;
  /** From the node's write to the return of the call. */
  readonly waitedMs: number;
}

function overrunOf({ grant, vote, outlivedBy }: Loss, history: History): Overrun | undefined {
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
  // A lock that follows the fix also subtracts a drift allowance, so a share need not cover that part.
  const allowanceMs = Math.ceil(overrun.askedMs * run.history.header.driftFactor) + EXPIRY_PRECISION_MS;
  const neededMs = overrun.deadlineMs - loss.key.toMs - allowanceMs;
  const isOldVote = hasOldVote(run.history, loss);
  const sharesMs: Record<Share, number> = {
    "short-expiry": shortfallMs(overrun, allowanceMs, run),
    "old-vote": isOldVote ? overrun.waitedMs : 0,
    "late-start": isOldVote ? 0 : ignoredWaitMs(overrun, run),
  };
  const all = Object.values(sharesMs).filter((ms) => ms > 0);
  const ownMs = sharesMs[share];
  const isEnough = all.some((ms) => ms >= neededMs)
    ? ownMs >= neededMs
    : all.reduce((sumMs, ms) => sumMs + ms, 0) >= neededMs;
  return ownMs > 0 && isEnough ? overrun : undefined;
}

/** How much less than the requested TTL the key got. An absolute expiry also looks short after a clock fault. */
function shortfallMs(
  { grant, vote, askedMs, expiresInMs }: Overrun,
  allowanceMs: number,
  run: KnownRun,
): number {
  const command = roundOf(run.history, vote)?.commands.find(({ node }) => node === vote.node);
  const travelMs = command === undefined ? 0 : vote.atMs - sentAtMs(command);
  const hasClockFault =
    mayHaveClockFault(grant.worker, grant.atMs, run) ||
    eventsAmong(run.history, ["clock-jumped", "clock-rate-set"]).some(
      ({ node, atMs }) => node === vote.node && atMs <= vote.atMs,
    );
  const shortMs = askedMs - expiresInMs;
  // An absolute expiry is also shorter by the time that its command travelled, and that is no mistake.
  const mayBeAbsolute = Math.abs(shortMs - travelMs) <= EXPIRY_PRECISION_MS;
  return hasClockFault || mayBeAbsolute || shortMs <= allowanceMs ? 0 : shortMs;
}

/** The wait for the replies, if the lock subtracted less than half of it from its lease. */
function ignoredWaitMs(overrun: Overrun, run: KnownRun): number {
  const { grant, vote, deadlineMs, askedMs, expiresInMs, waitedMs } = overrun;
  if (mayHaveClockFault(grant.worker, grant.atMs, run)) return 0;
  // The key of an earlier attempt says nothing about how the last attempt counted its time.
  if (grant.kind === "acquire-granted" && vote.atMs < (grant.attemptedAtMs ?? 0)) return 0;
  const driftMs = askedMs * run.history.header.driftFactor;
  // A lock may count with the TTL that it was asked for, or with a longer expiry that it chose itself.
  const isIgnored = [askedMs, Math.max(askedMs, expiresInMs)].some((ttlMs) => {
    const deductedMs = grant.atMs + ttlMs - deadlineMs;
    return deductedMs > -EXPIRY_PRECISION_MS && deductedMs < driftMs + waitedMs / 2;
  });
  return waitedMs > driftMs && isIgnored ? waitedMs : 0;
}

/**
 * Whether the grant needed the key of an earlier attempt. For example, the first attempt sets this key on A. The second
 * asks A again and writes only on B, and the lock counts both. The key on A then expires before the lease ends.
 */
function hasOldVote(history: History, { hold, grant, vote }: Loss): boolean {
  if (grant?.kind !== "acquire-granted" || vote === undefined) return false;
  const first = roundOf(history, vote);
  const last = first?.call && lastAttempt(history, first.call).find(({ name }) => name === first.name);
  // A second script that writes nothing may have another job, such as fetching a token.
  const isAttempt = last !== undefined && (!isScript(last.commands[0].command) || last.writes.length > 0);
  const askedMs = isAttempt ? sentAtMs(last.commands[0]) : reportedAttemptMs(history, hold);
  const isNew = (key: KeyLife): boolean =>
    writesOf(history, key).some(({ atMs }) => askedMs <= atMs && atMs <= grant.atMs);
  return vote.atMs < askedMs && keysOf(history, hold).filter(isNew).length < history.header.quorum;
}

/** If the lock reports its votes, the attempt that won began at most one round trip before it set its last key. */
function reportedAttemptMs(history: History, hold: Hold): number {
  const votes = hold.votes?.filter((vote) => vote.kind === "granted") ?? [];
  const keys = keysOf(history, hold).filter(({ fromMs }) => fromMs <= hold.granted.atMs);
  const setMsOn = (node: string): number => keys.findLast((key) => key.node === node)?.fromMs ?? 0;
  const startsMs = votes.map(
    ({ node, roundTripMs }) => setMsOn(node) - roundTripMs - history.header.nodeStampUncertaintyMs,
  );
  return Math.max(hold.grant.attemptedAtMs ?? 0, ...startsMs);
}

const callText = ({ kind, hold }: LeaseGranted): string =>
  `${callerOf(hold)}'s ${CALL_NOUNS[kind === "acquire-granted" ? "acquire" : "extend"]}`;

/** The story must show the call that made the mistake, and that may be an extension. */
const seqsOf = (loss: Loss, { grant }: Overrun): readonly number[] => [...new Set([...loss.seqs, grant.seq])];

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

/** A lease that outlasts its key, where no share accounts for that. */
export function overclaim(loss: Loss, run: KnownRun): Observed | undefined {
  const { history } = run;
  const { grant, vote, key, seqs } = loss;
  // The key must be one that the grant's call wrote. Any other key was not among its votes, so its expiry says nothing
  // about how the lock computed the deadline.
  if (loss.outlivedBy !== "deadline" || (grant !== undefined && vote === undefined)) return undefined;
  const seen = { cause: outlivedText(loss), seqs };
  const overrun = overrunOf(loss, history);
  if (overrun === undefined) return seen;
  const { deadlineMs, expiresInMs } = overrun;
  // The call gave the key enough time, and a later command took that time away.
  if (loweredFromMs(history, loss) !== undefined && overrun.vote.atMs + expiresInMs >= deadlineMs)
    return undefined;
  if (roundOf(history, vote) === undefined || mayHaveClockFault(overrun.grant.worker, key.toMs, run))
    return seen;
  const claimedMs = deadlineMs - overrun.grant.atMs;
  if (claimedMs <= expiresInMs + 1)
    return {
      ...seen,
      fix: "Count the lease from before the command was sent, and subtract a drift allowance such as 1% of the TTL plus 2 ms",
    };
  const claim = `${callText(overrun.grant)} claimed a lease of ${formatMs(claimedMs)} ms`;
  return {
    cause: `${claim}, although it had set an expiry of ${formatMs(expiresInMs)} ms: ${outlivedText(loss)}`,
    seqs: seqsOf(loss, overrun),
    fix: "Claim no more time than the key has. Read the clock before sending the command, add the expiry that the command sets, and subtract a drift allowance",
  };
}

/** A lock that holds until it reports a loss, and reported this one too late. */
export function unnoticedExpiry(loss: Loss, { history }: KnownRun): Observed | undefined {
  if (loss.outlivedBy !== "silence") return undefined;
  const seen = {
    cause: `${expiredText(loss)}, and the lock did not report the loss in time`,
    seqs: loss.seqs,
  };
  if (isTimedFromReply(history, loss))
    return {
      cause: `${callerOf(loss.hold.id)}'s acquire returned ${formatMs(loss.hold.granted.atMs - loss.key.fromMs)} ms after it had set its key. ${seen.cause}`,
      seqs: loss.seqs,
      fix: "Read the clock before the acquire sends its command, and not after the reply. Abort the signal one TTL after that time, less a drift allowance",
    };
  const isUndisturbed = eventsOf(history, "fault-applied").every((fault) => beganMs(fault) > loss.key.toMs);
  const fix =
    "No fault had occurred, so renew the key well before it expires. Also report the lock as lost one TTL after the last confirmed renewal was sent. If your heartbeat is meant for a longer TTL, test it there with --ttl-ms";
  return isUndisturbed ? { ...seen, fix } : seen;
}

/** Whether the key was never renewed, and the signal was late by no more than the acquire had waited for its reply. */
function isTimedFromReply(history: History, { hold, key }: Loss): boolean {
  const waitedMs = hold.granted.atMs - key.fromMs;
  const isSlow =
    waitedMs > (key.toMs - key.fromMs) * history.header.driftFactor && hold.granted.atMs < key.toMs;
  const isExplained = hold.ending === "lost" && hold.believedUntil.atMs - key.toMs <= waitedMs;
  return isSlow && isExplained && writesOf(history, key).length === 1;
}

/** The expiry that the key had before its last write, if that write lowered it. */
function loweredFromMs(history: History, { key }: Loss): number | undefined {
  const [beforeMs, lastMs = Infinity] = writesOf(history, key)
    .slice(-2)
    .map(({ atMs, expiresInMs }) => atMs + (expiresInMs ?? 0));
  return beforeMs !== undefined && lastMs < beforeMs ? beforeMs : undefined;
}

/** The holder lowered its key's expiry, and the old expiry would have covered the lease. */
export function loweredExpiry(loss: Loss, { history }: KnownRun): string | undefined {
  const beforeMs = loss.outlivedBy === "deadline" ? loweredFromMs(history, loss) : undefined;
  const last = writesOf(history, loss.key).at(-1);
  // If a rival lowered the expiry, that was no extension by the holder. `unchecked-extension` covers that case.
  if (beforeMs === undefined || last === undefined || isByRival(changeOf(history, last))) return undefined;
  if (beforeMs + EXPIRY_PRECISION_MS < (loss.grant?.deadlineMs ?? 0)) return undefined;
  return `${writerText(history, last)} lowered the expiry: ${expiredText(loss)}, not ${formatMs(beforeMs)} ms`;
}

/** The last attempt of an acquire succeeded on keys that existed already, and set the expiry of none. */
export function keptExpiry(loss: Loss, { history }: KnownRun): string | undefined {
  const { hold, key, grant } = loss;
  if (loss.outlivedBy !== "deadline" || grant?.kind !== "acquire-granted") return undefined;
  const askedMs =
    (grant.attemptedAtMs ?? requestOf(history, grant).atMs) - history.header.nodeStampUncertaintyMs;
  const writes = keysOf(history, hold).flatMap((each) => writesOf(history, each));
  return key.toMs > askedMs && writes.every(({ atMs }) => atMs < askedMs || atMs > grant.atMs)
    ? `an acquire succeeded on an existing key without setting its expiry: ${outlivedText(loss)}`
    : undefined;
}
