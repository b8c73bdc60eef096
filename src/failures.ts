/** Builds the errors for failed acquires, failed extensions and ended locks. */
import { targetText } from "./arguments.ts";
import type { Attempt } from "./core/acquisition.ts";
import type { ExtendOutcome } from "./core/extend.ts";
import { EVICTIONS_HIDDEN } from "./core/guard/loss.ts";
import type { Ending } from "./core/lease.ts";
import { SILENT } from "./core/votes.ts";
import { majorityOf } from "./core/rules.ts";
import type { ResumeOutcome, Transfer } from "./core/transfer.ts";
import { causeText, RedlockError, type RedlockErrorCode } from "./errors.ts";
import { isCrossSlot, type Refusal, type Target, type Vote } from "./ports/command.ts";

type FailedAcquire = Extract<ResumeOutcome, { readonly kind: "failed" }>;

/** An acquire was not granted. */
export function acquireError(target: Target, failure: FailedAcquire, veto?: string): RedlockError {
  const { code, round, attemptCount, cause } = failure;
  const facts = { resource: targetText(target), votes: round.votes, attemptCount };
  const message = acquireFailureMessage(code, { ...facts, cause, veto });
  return new RedlockError(code, failure.isShed === true ? `${message}. ${SHED_NOTE}` : message, {
    ...facts,
    cause,
  });
}

const SHED_NOTE =
  "It may be free by now: this process waits for so many locks that it tries each only rarely. Use a longer waitMs, " +
  "or the option wakeUps";

/** A resume was not granted. */
export function resumeError(transfer: Transfer, failure: FailedAcquire, veto?: string): RedlockError {
  const { code, round, attemptCount, cause } = failure;
  const { votes } = round;
  const why = cause === undefined && veto === undefined ? whyNotResumed(code, votes, transfer) : undefined;
  if (why === undefined) return acquireError(transfer, failure, veto);
  const resource = targetText(transfer);
  const message = `"${resource}" was not resumed (${votesText(votes)}): ${why}`;
  return new RedlockError(code, message, { resource, votes, attemptCount });
}

/** The cause and the remedy, where they differ from those of an acquire. */
function whyNotResumed(
  code: RedlockErrorCode,
  votes: readonly Vote[],
  { uncounted }: Transfer,
): string | undefined {
  const remedy = "Check the state of the work, and acquire the lock again";
  const mayHaveIt = votes.filter((vote) => vote.kind !== "refused" || vote.reason === "quarantined");
  const barred = mayHaveIt.map(({ node }) => node).filter((node) => uncounted.includes(node));
  if (code === "lost" && barred.length > 0 && mayHaveIt.length >= majorityOf(votes.length))
    return `the sender got no answer from ${barred.join(", ")} to a command that may still run there, or set its key there without a vote, so resuming could give two holders. ${remedy}`;
  if (code === "unavailable" && quarantineIn(votes).leftMs !== undefined)
    return `${QUARANTINED}. The transferred lock will probably expire before the quarantine ends. ${remedy}`;
  return undefined;
}

/** `ready` found no quorum that can vote. */
export function notReadyError(
  code: "misuse" | "unavailable",
  votes: readonly Vote[],
  veto?: string,
): RedlockError {
  return new RedlockError(code, notReadyMessage(code, votes, veto), { votes });
}

/** The caller's signal aborted an acquire; `latest` is its last attempt, if any. */
export function abortedError(target: Target, cause: unknown, latest?: Attempt): RedlockError {
  const { attemptCount = 0, round } = latest ?? {};
  const facts = { resource: targetText(target), votes: round?.votes ?? [], attemptCount };
  return new RedlockError("aborted", acquireFailureMessage("aborted", facts), { ...facts, cause });
}

/** The coordinator is closed. */
export function closedError(): RedlockError {
  return new RedlockError("aborted", "the coordinator was closed");
}

const CODE_OF_ENDING: Readonly<Record<Ending, RedlockErrorCode>> = {
  released: "aborted",
  transferred: "aborted",
  lost: "lost",
  expired: "expired",
};

/** The error code for using an ended lock. */
function codeOfEnding(ending: Ending): RedlockErrorCode {
  return CODE_OF_ENDING[ending];
}

/** The error for an ended lock, thrown by `extend` and used as the signal's reason. */
export function overError(ending: Ending, resource: string, votes: readonly Vote[] = []): RedlockError {
  return new RedlockError(codeOfEnding(ending), endingMessage(ending, resource, votes), { resource, votes });
}

/** The outcome of a failed extension. */
export type FailedExtension = Exclude<ExtendOutcome, { readonly kind: "extended" }>;

/** The error code of a failed extension. */
export function codeOfExtension(failed: FailedExtension): RedlockErrorCode {
  return failed.kind === "over" ? codeOfEnding(failed.ending) : "misuse";
}

/** The error of a failed extension. After `misuse` the lock is still held. */
export function extendError(
  failed: FailedExtension,
  {
    resource,
    ttlMs,
    votes,
  }: { readonly resource: string; readonly ttlMs: number; readonly votes: readonly Vote[] },
): RedlockError {
  if (failed.kind === "over") return overError(failed.ending, resource, votes);
  const message = impossibleMessage({ resource, ttlMs, causes: failed.causes });
  return new RedlockError("misuse", message, { resource, votes: failed.round.votes });
}

/** The message of a failed acquire. */
export function acquireFailureMessage(
  code: RedlockErrorCode,
  facts: {
    readonly resource: string;
    readonly votes: readonly Vote[];
    readonly attemptCount: number;
    /** A cause other than the nodes. */
    readonly cause?: unknown;
    /** Why the client withholds locks although it may have a quorum. */
    readonly veto?: string | undefined;
    readonly holderLabel?: string;
  },
): string {
  const attempts = facts.attemptCount <= 1 ? "" : ` after ${String(facts.attemptCount)} attempts`;
  const what = `"${facts.resource}" was not acquired${attempts}`;
  switch (code) {
    case "contended":
      return `${what}: ${whoHolds(facts.holderLabel, facts.votes)}`;
    case "lost":
      if (facts.cause !== undefined)
        return `"${facts.resource}" was not resumed, and the transferred lock is gone: the token source failed (${causeText(facts.cause)})`;
      return `"${facts.resource}" was not resumed: the transferred lock has expired, was already resumed or released, or is on other servers or under another keyPrefix (${votesText(facts.votes)})`;
    case "unavailable":
      if (facts.cause === undefined)
        return `${what}: ${whyUnavailable(facts.votes, facts.veto)} (${votesText(facts.votes)})`;
      // Without votes, no node was contacted.
      return facts.votes.length === 0
        ? `${what}: ${causeText(facts.cause)}`
        : `${what}: the token source failed (${causeText(facts.cause)})`;
    case "expired":
      return `${what}: a quorum was reached, but no validity time remained; use a longer TTL (${votesText(facts.votes)})`;
    case "aborted": {
      const votes = facts.votes.length === 0 ? "" : ` (${votesText(facts.votes)})`;
      return `${what}: the caller's signal aborted${votes}`;
    }
    case "misuse":
      return `${what}: ${whyMisuse(facts.votes)}`;
  }
}

function whoHolds(label: string | undefined, votes: readonly Vote[]): string {
  if (votes.length > 0)
    return `${label === undefined ? "another client" : quoted(label)} holds it (${votesText(votes)})`;
  return label === undefined
    ? "another caller in this process holds it or is waiting for it"
    : `${quoted(label)}, another caller in this process, holds it`;
}

/** Escapes what could forge a log line, drive a terminal or reorder the text around it. */
function quoted(untrusted: string): string {
  const escape = (character: string): string => `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`;
  return JSON.stringify(untrusted).replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, escape);
}

/** The message of a failed `ready`. */
function notReadyMessage(
  code: "misuse" | "unavailable",
  votes: readonly Vote[],
  veto: string | undefined,
): string {
  const why = code === "misuse" ? whyMisuse(votes) : `${whyUnavailable(votes, veto)} (${votesText(votes)})`;
  return `no quorum can vote: ${why}`;
}

/** How to lock on a server that hides its evictions. */
export const HIDDEN_EVICTIONS_REMEDY =
  "An eviction that nobody notices allows two holders. Grant this user +info. If INFO has no evicted_keys, set " +
  "maxmemory-policy noeviction. If it has no maxmemory_policy either, make sure that the server never evicts, and use " +
  "new Redlock(createNodes(addresses, { neverEvicts: true })). /drop-in has no such option";

function whyMisuse(votes: readonly Vote[]): string {
  if (votes.some((vote) => vote.kind === "unknown" && vote.cause === EVICTIONS_HIDDEN))
    return `too few nodes can vote (${votesText(votes)}). ${HIDDEN_EVICTIONS_REMEDY}`;
  if (!votes.some((vote) => vote.kind === "refused" && vote.reason === "mismatched")) {
    return `too many nodes deny or do not support the command (${votesText(votes)})`;
  }
  return (
    `nodes are guarded for another node list or maximum TTL (${votesText(votes)}). ` +
    "Configure the same nodes and restartGuard in all clients. With raisedFromMs, maxTtlMs must equal the raisingToMs " +
    "of a deployment that has run before. To change the configuration on purpose, stop the old clients and call " +
    "redlock.reconfigure(); docs/guides/operating.md also shows how to raise the maximum TTL in a rolling deployment"
  );
}

/** The options of a user whose server cannot store the restart guard. */
export const FALLBACK_CHOICES =
  "Each new process will wait that long. The choices: let the server keep the guard (it needs a run_id in INFO, EVAL " +
  "and the keys redlock:*), which gives up nothing; lower restartGuard.maxTtlMs, which also limits every TTL; or set " +
  'restartGuard: "off" in all clients, which allows two holders if a server loses its keys';

/** How to avoid evictions. */
export const EVICTION_CHOICES =
  "give the locks a Redis of their own, or set maxmemory-policy noeviction, under which a cache's writes fail when memory is full";

/** What an eviction costs, and how to avoid it. */
export const EVICTION_REMEDY = `An eviction may remove a lock, so the server grants no new one for one maximum TTL after evicted_keys in INFO has changed. If it keeps evicting, ${EVICTION_CHOICES}`;

/** What a clock's gain costs, and how to avoid it. */
export const CLOCK_REMEDY =
  "A clock that jumps forward or runs fast expires locks early. For one maximum TTL, that node's votes therefore count later, by as much as it has gained. " +
  "Setting the clock back does not end this. To prevent it, synchronise all clocks, and correct them only slowly: maxslewrate 500 in chrony.conf, and no makestep after boot";

const QUARANTINED =
  "too few nodes can vote, because nodes that are new or may have lost keys are quarantined";

const FOR_DEVELOPMENT = '. For development only, restartGuard: "off" skips the wait';

function whyUnavailable(votes: readonly Vote[], veto: string | undefined): string {
  if (veto !== undefined) return veto;
  if (2 * votes.filter(isCrossSlot).length >= Math.max(1, votes.length))
    return "too many nodes reject these keys";
  const { leftMs, choices } = quarantineIn(votes);
  if (votes.some(hasGained))
    return `too few nodes can vote yet, because of their clocks; a waitMs of ${String(workingWaitMs(leftMs))} would have worked${choices}`;
  // A full cache evicts all the time, so no wait is long enough.
  if (votes.some(hasEvicted)) return `${QUARANTINED}${choices}`;
  if (leftMs !== undefined)
    return `${QUARANTINED}; waitMs above ${String(leftMs)} waits for them, and so does redlock.ready()${choices === "" ? FOR_DEVELOPMENT : choices}`;
  return votes.some(isSilent)
    ? "too few nodes answered within nodeTimeoutMs (unless you set it, a tenth of the TTL, from 50 to 1000 ms)"
    : "too few nodes answered";
}

/** The wait that the slowest vote needs, with room for the round that finds it. */
function workingWaitMs(leftMs = 0): number {
  return 100 * Math.ceil(leftMs / 100) + 1000;
}

/** The longest quarantine in the votes, and the choices if the client tracks one itself or a server has lost single keys. */
function quarantineIn(votes: readonly Vote[]): { readonly leftMs?: number; readonly choices: string } {
  const quarantined = votes.filter((vote) => vote.kind === "refused" && vote.reason === "quarantined");
  if (quarantined.length === 0) return { choices: "" };
  const isOwn = quarantined.some(({ guardedBy }) => guardedBy === "process");
  const choices = [
    votes.some(hasEvicted) ? `. ${EVICTION_REMEDY}` : "",
    votes.some(hasGained) ? `. ${CLOCK_REMEDY}` : "",
    isOwn ? `. This client tracks the quarantine itself, for one maximum TTL. ${FALLBACK_CHOICES}` : "",
  ];
  return {
    leftMs: Math.ceil(Math.max(...quarantined.map(({ leftMs }) => leftMs))),
    choices: choices.join(""),
  };
}

/** The warning for a call that waits for a quorum, and gives up in `waitLeftMs`. */
export function waitingMessage(call: string, votes: readonly Vote[], waitLeftMs: number): string {
  const seconds = (ms: number): string => `${String(Math.max(1, Math.ceil(ms / 1000)))} s`;
  const { leftMs, choices } = quarantineIn(votes);
  const said = votes.length === 0 ? "" : ` (${votesText(votes)})`;
  const limit = `${call} is waiting, for up to ${seconds(waitLeftMs)} more`;
  if (leftMs === undefined) {
    const haveAllAnswered =
      votes.length > 0 && votes.every((vote) => vote.kind === "unknown" && vote.code !== undefined);
    if (haveAllAnswered) return `${limit}: the nodes answer with errors${said}`;
    return `${limit}: too few nodes answer${said}. Check that Redis runs at these addresses. In tests, use createMemoryNodes()`;
  }
  if (votes.some(hasGained))
    return `${limit}: too few nodes can vote yet, because of their clocks${said}${choices}`;
  return (
    `${limit}: ${QUARANTINED} for another ${seconds(leftMs)}${said}${choices}. In tests, use createMemoryNodes(), ` +
    'restartGuard: "off", or restartGuard: { firstUse: "trust" } on an empty server'
  );
}

function hasEvicted(vote: Vote): boolean {
  return "hasEvicted" in vote;
}

function hasGained(vote: Vote): boolean {
  return "clockGainMs" in vote;
}

function isSilent(vote: Vote): boolean {
  return vote.kind === "unknown" && vote.cause === SILENT;
}

/** The message for an ended lock. */
export function endingMessage(ending: Ending, resource: string, votes: readonly Vote[]): string {
  switch (ending) {
    case "released":
    case "transferred":
      return `the lock on "${resource}" was ${ending}`;
    case "lost":
      return `the lock on "${resource}" is lost: too few nodes still hold it${whatWasSaid(votes)}`;
    case "expired":
      return `the lock on "${resource}" has passed its deadline${whatWasSaid(votes)}`;
  }
}

/** Lists the votes only if the latest round failed. */
function whatWasSaid(votes: readonly Vote[]): string {
  const grantedCount = votes.filter(({ kind }) => kind === "granted").length;
  return 2 * grantedCount >= votes.length ? "" : ` (${votesText(votes)})`;
}

/** The message for an extension that the nodes cannot perform. */
function impossibleMessage(facts: {
  readonly resource: string;
  readonly ttlMs: number;
  readonly causes: readonly string[];
}): string {
  const causes = [...new Set(facts.causes)].join("; ");
  return `the lock on "${facts.resource}" keeps its deadline, and cannot be extended to ${String(facts.ttlMs)} ms: ${causes}`;
}

/** `A granted, B held, C unknown: no answer yet`. */
export function votesText(votes: readonly Vote[]): string {
  return votes.map((vote) => `${vote.node} ${voteText(vote)}`).join(", ");
}

function voteText(vote: Vote): string {
  switch (vote.kind) {
    case "granted":
      return "granted";
    case "refused":
      return refusalText(vote);
    case "unknown":
      return `unknown: ${vote.cause}`;
  }
}

function refusalText(refusal: Refusal): string {
  switch (refusal.reason) {
    case "quarantined":
      return `quarantined${causeOfQuarantine(refusal)}, ${String(Math.ceil(refusal.leftMs))} ms left`;
    case "mismatched":
      return `guarded for ${refusal.found}`;
    default:
      return refusal.reason;
  }
}

function causeOfQuarantine({
  hasEvicted: isEviction,
  clockGainMs,
}: Extract<Refusal, { reason: "quarantined" }>): string {
  if (clockGainMs !== undefined) return ` as its clock may have gained ${String(Math.round(clockGainMs))} ms`;
  return isEviction === true ? " after an eviction" : "";
}
