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
import type { KeyLife } from "../../../evidence/keys/key-life.ts";
import { keysOf } from "../../../evidence/keys/key-lives.ts";
import { writesOf } from "../../../evidence/keys/key-writes.ts";
import { EXPIRY_PRECISION_MS } from "../../../evidence/keys/natural-expiry.ts";
import { callerOf, requestOf } from "../../../evidence/leases/calls.ts";
import { type Hold, holdsOf } from "../../../evidence/leases/holds.ts";
import { type CommandRun, roundOf, roundsIn, sentAtMs } from "../../../evidence/rounds.ts";
import { eventsAmong } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { formatMs } from "../../checker.ts";
import type { LeaseGranted } from "../../redis/observed-grants.ts";
import type { KnownRun } from "../claims.ts";
import { expiryFix } from "./expiries.ts";
import { type Loss, mayHaveClockFault, outlivedText } from "../facts.ts";
import type { Observed } from "./observations.ts";
import { CALL_NOUNS } from "../purpose.ts";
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

  // An absolute expiry, as with PXAT, looks short after a clock fault. It also loses the time that its command travelled.
  const hasNodeClockFault = eventsAmong(run.history, ["clock-jumped", "clock-rate-set"]).some(
    ({ node, atMs }) => node === vote.node && atMs <= vote.atMs,
  );
  if (hasNodeClockFault || mayHaveClockFault(grant.worker, grant.atMs, run)) return 0;
  const command = roundOf(run.history, vote)?.commands.find(({ node }) => node === vote.node);
  const travelMs = command === undefined ? 0 : vote.atMs - sentAtMs(command);
  return Math.abs(shortMs - travelMs) <= EXPIRY_PRECISION_MS ? 0 : shortMs;
}

/** The wait for the replies, if the lock subtracted less than half of it from its lease. */
function ignoredWaitMs(overrun: Overrun, run: KnownRun): number {
  const { grant, vote, deadlineMs, askedMs, expiresInMs, waitedMs } = overrun;
  if (mayHaveClockFault(grant.worker, grant.atMs, run)) return 0;
  // The key of an earlier attempt says nothing about how the last attempt counted its time.
  if (grant.kind === "acquire-granted" && vote.atMs < (grant.attemptedAtMs ?? 0)) return 0;
  const driftMs = askedMs * run.history.header.driftFactor;
  if (waitedMs <= driftMs || claimsMoreThanTtl(run)) return 0;

  const leaseMs = deadlineMs - grant.atMs;
  const ignoresWaitFrom = (ttlMs: number): boolean => {
    const subtractedMs = ttlMs - leaseMs;
    // A lease above the whole TTL is another mistake.
    if (subtractedMs <= -EXPIRY_PRECISION_MS) return false;
    const isProven = exceedsDrift(waitedMs - subtractedMs, ttlMs, run.history) || staysWithinTtl(run);
    return isProven && subtractedMs < driftMs + waitedMs / 2;
  };
  // A lock may count with the TTL that it was asked for, or with a longer expiry that it chose itself.
  return ignoresWaitFrom(askedMs) || ignoresWaitFrom(Math.max(askedMs, expiresInMs)) ? waitedMs : 0;
}

const holdsWithGoodClock = (run: KnownRun): readonly Hold[] =>
  holdsOf(run.history).filter(({ worker, granted }) => !mayHaveClockFault(worker, granted.atMs, run));

/** Whether any lease ended within one TTL of its request. A lock that adds the drift allowance has no such lease. */
function staysWithinTtl(run: KnownRun): boolean {
  return holdsWithGoodClock(run).some(({ grant }) => {
    const { atMs, ttlMs } = requestOf(run.history, grant);
    return (grant.deadlineMs ?? Infinity) <= (grant.attemptedAtMs ?? atMs) + ttlMs;
  });
}

/** Whether any acquire claimed more time than its keys had got. No ignored wait explains that, but a wrong sum does. */
function claimsMoreThanTtl(run: KnownRun): boolean {
  const { history } = run;
  return holdsWithGoodClock(run).some((hold) => {
    const writes = keysOf(history, hold).flatMap((key) => writesOf(history, key));
    const expiriesMs = writes.map(({ expiresInMs }) => expiresInMs ?? Infinity);
    const longestMs = Math.max(requestOf(history, hold.grant).ttlMs, ...expiriesMs);
    return (hold.grant.remainingMs ?? 0) > longestMs + EXPIRY_PRECISION_MS;
  });
}

/**
 * Whether the grant needed the key of an earlier attempt. For example, the first attempt sets this key on A. The second
 * asks A again and writes only on B, and the lock counts both. The key on A then expires before the lease ends.
 */
function hasOldVote(history: History, { hold, grant, vote }: Loss): boolean {
  if (grant?.kind !== "acquire-granted" || vote === undefined) return false;
  const attemptMs = observedAttemptMs(history, vote) ?? reportedAttemptMs(history, hold);
  const isNew = (key: KeyLife): boolean =>
    writesOf(history, key).some(({ atMs }) => attemptMs <= atMs && atMs <= grant.atMs);
  return vote.atMs < attemptMs && keysOf(history, hold).filter(isNew).length < history.header.quorum;
}

/** When the call's last attempt began, judged by the command that had set this key. */
function observedAttemptMs(history: History, vote: Overrun["vote"]): number | undefined {
  const first = roundOf(history, vote);
  if (first?.call === undefined) return undefined;
  const last = lastAttempt(history, first.call).find(({ name }) => name === first.name);
  if (last === undefined) return undefined;
  // A second script that writes nothing may have another job, such as fetching a token.
  if (isScript(last.commands[0].command) && last.writes.length === 0) return undefined;
  const rounds = roundsIn(history, first.call).filter(({ name }) => name === first.name);
  const commands = rounds.flatMap((round) => round.commands).filter(({ error }) => error !== "NOSCRIPT");
  const passMs = lastPassMs(commands);
  // After a reconnect, a client may send a command again by itself. That reaches few nodes, and writes nothing.
  const askedCount = commands.filter((command) => sentAtMs(command) >= passMs).length;
  const hasWritten = rounds.some(({ writes }) => writes.some(({ atMs }) => atMs >= passMs));
  return hasWritten || askedCount >= history.header.quorum ? passMs : undefined;
}

/**
 * When the last pass over the nodes began. A lock may ask them one after the other, and wait long for each. So only a
 * node that is asked twice shows a new attempt.
 */
function lastPassMs(commands: readonly CommandRun[]): number {
  const repeated = [...Map.groupBy(commands, ({ node }) => node).values()].flatMap((all) => all.at(-2) ?? []);
  const earlierPassMs = Math.max(...repeated.map(sentAtMs));
  return Math.min(...commands.map(sentAtMs).filter((sentMs) => sentMs > earlierPassMs));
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
