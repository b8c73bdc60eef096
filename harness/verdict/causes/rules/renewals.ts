/** Explains a lock that renews itself for too long, or stops too early. */
import { isElection } from "../../../evidence/leases/election.ts";
import { actOf } from "../../../evidence/commands/command-table.ts";
import type { KeyLife } from "../../../evidence/keys/key-life.ts";
import { keysOf } from "../../../evidence/keys/key-lives.ts";
import { writesOf } from "../../../evidence/keys/key-writes.ts";
import { type Call, callerOf, callWithId } from "../../../evidence/leases/calls.ts";
import { holdsById } from "../../../evidence/leases/holds.ts";
import { roundsIn, roundsOf } from "../../../evidence/rounds.ts";
import type { Answered } from "../../../model/history/event.ts";
import { eventsOf } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { formatMs } from "../../checker.ts";
import { keysAtThrow } from "../../redis/failed-jobs.ts";
import type { KnownRun } from "../claims.ts";
import { blockersOf, type Facts, renewalAfterRelease } from "../facts.ts";
import { onNodes } from "../places.ts";
import { repliesText } from "../replies.ts";
import { CALL_IN_TRY, type Observed, skipsRelease } from "./observations.ts";

/** A key that kept a waiter out, because its holder went on renewing it after the release. */
export function lingeringRenewal(evidence: Facts["evidence"], { history }: KnownRun): Observed | undefined {
  const afterThrow = renewalAfterThrow(evidence, history);
  if (afterThrow !== undefined) return afterThrow;
  const isOfJob = evidence.events[0]?.kind === "job";
  for (const key of isOfJob ? keysOf(history, evidence.holds[0]) : blockersOf(history, evidence)) {
    const late = renewalAfterRelease(history, key);
    if (late === undefined) continue;
    const { release, renewal } = late;
    const cause = `${release.worker} called release at ${formatMs(release.atMs)} ms, but still renewed its key at ${formatMs(renewal.atMs)} ms`;
    const seqs = [release.seq, renewal.seq, ...evidence.seqs];
    if (skipsRelease(history, release.hold))
      return {
        cause: `${release.worker}'s job threw at ${formatMs(release.atMs)} ms, and withLock neither released the key nor stopped its renewal. It still renewed the key at ${formatMs(renewal.atMs)} ms`,
        seqs,
        fix: "Stop the renewal and release the lock in a `finally` block, so that both happen when the job throws",
      };
    const surplus = surplusText(history, key, release);
    if (surplus === undefined) return { cause, seqs };
    const fix =
      "Do not send an acquire again after a timeout, or make sure that a repeated acquire does not raise the count. Also stop the renewal when the caller releases its last hold";
    return { cause: `${cause}. ${surplus}`, seqs, fix };
  }
  return undefined;
}

/** The job threw before it returned a promise, so the code that stops the renewal never ran. */
function renewalAfterThrow(evidence: Facts["evidence"], history: History): Observed | undefined {
  for (const thrown of eventsOf(history, "job-threw-at-once")) {
    const isCited = (key: KeyLife): boolean =>
      evidence.seqs.includes(thrown.seq) || blockersOf(history, evidence).includes(key);
    const renewal = keysAtThrow(history, thrown)
      .filter(isCited)
      .flatMap((key) => writesOf(history, key))
      .find(({ atMs, by }) => atMs > thrown.atMs + history.header.ttlMs && by?.worker === thrown.worker);
    if (renewal === undefined) continue;
    return {
      cause: `${thrown.caller}'s job threw at ${formatMs(thrown.atMs)} ms, before it returned a promise, and withLock did not stop the renewal. It still renewed the key at ${formatMs(renewal.atMs)} ms`,
      seqs: [thrown.seq, renewal.seq, ...evidence.seqs],
      fix: `${CALL_IN_TRY}. Stop the renewal in the same block`,
    };
  }
  return undefined;
}

/** Describes one acquire that raised a re-entry count several times, so that one release did not free the key. */
function surplusText(
  history: History,
  key: KeyLife,
  release: { readonly call: string; readonly hold: string },
): string | undefined {
  const countsIn = (call: Call | undefined): readonly Answered[] =>
    (call === undefined ? [] : roundsIn(history, call))
      .flatMap((round) => (round.call === undefined ? [] : round.commands))
      .filter(({ node, atMs }) => node === key.node && atMs >= key.fromMs)
      .flatMap((command): readonly Answered[] => command.ran ?? [command])
      .filter((step) => step.key === undefined && actOf(step.command) === "count");
  const acquire = callWithId(history, holdsById(history).get(release.hold)?.call);
  const raises = countsIn(acquire);
  const last = raises.at(-1);
  const lowered = countsIn(callWithId(history, release.call)).at(-1);
  const left = lowered?.reply === "1" ? 1 : (lowered?.number ?? 0);
  if (acquire === undefined || last?.number !== raises.length || left < 1) return undefined;
  return `One acquire by ${callerOf(acquire.id)} ran ${last.command} ${raises.length} times${onNodes(history, [key])}, and the release lowered that count only to ${left}`;
}

const RENEW_EACH_LEASE =
  "Keep the renewal timer and the owner value in each lease's own handle, and not in a field that all resources share";
const RENEW_SOONER = "Shorten the interval: renew after about a third of the TTL, including any jitter";
const COUNT_RENEWAL_VOTES =
  "Keep renewing for as long as a majority of the nodes confirms. Count an error or a timeout as one lost vote: give each command a timeout, and use Promise.allSettled, not Promise.all";
const RENEW_AFTER_WAIT =
  "Count the lease from just before the attempt that succeeded, and not from the first attempt. Renew it however long the wait was. If a library does the counting, turn its retries off, and retry the whole call yourself";
const RENEW_AFTER_LOSS =
  "Start a new renewal at every grant. If the lock remembers that a name is being renewed, forget that when the lease is lost too";
const RENEW_AFTER_ERROR =
  "Catch the error of each renewal inside the loop, and renew again while the key lasts. Or stop the work when the renewals end";
const SHOW_SIGNAL =
  "If the lock already tells its holder to stop, pass that on to the lab: as `signal` in a module, or as `lost` from an adapter";

/**
 * The cited events tell the reasons of stopped-renewals.ts apart: the call, an earlier grant, the end of the errors, a late renewal,
 * a fault of a minority, or none of those.
 */
export function stoppedRenewal(
  { code, sentence, seqs, events }: Facts["evidence"],
  { history }: KnownRun,
): Observed | false {
  if (code !== "stopped-renewal") return false;
  if (events[0]?.kind === "acquire-invoked") return { cause: sentence, seqs, fix: RENEW_AFTER_WAIT };
  const [first, second] = events;
  if (first?.kind === "acquire-granted" && second?.kind === "acquire-granted")
    return { cause: sentence, seqs, fix: RENEW_AFTER_LOSS };
  if (events.some(({ kind }) => kind === "release-returned"))
    return { cause: sentence, seqs, fix: STOP_OWN_RENEWAL };
  const afterError = isElection(history) ? RENEW_AFTER_ERROR : `${RENEW_AFTER_ERROR}. ${SHOW_SIGNAL}`;
  if (events.some(({ kind }) => kind === "fault-healed")) return { cause: sentence, seqs, fix: afterError };
  if (events.some(({ kind }) => kind === "command-run")) return { cause: sentence, seqs, fix: RENEW_SOONER };
  const hadFault = events.some(({ kind }) => kind === "fault-applied");
  return { cause: sentence, seqs, fix: hadFault ? COUNT_RENEWAL_VOTES : RENEW_EACH_LEASE };
}

const STOP_OWN_RENEWAL =
  "Keep each renewal by its owner value, and not by the lock's name. Stop it before you send the release";

/** A service that stopped renewing at an error, and worked for one more TTL after the expiry. */
export function abandonedLease({ hold, abandonment, seqs, lateMs, ttlMs }: Facts["lapse"]): Observed | false {
  if (abandonment === undefined || lateMs < ttlMs) return false;
  const cause = `${hold.worker} ${abandonment.text}`;
  return { cause, seqs: [...seqs, ...abandonment.seqs], fix: RENEW_AFTER_ERROR };
}

/** The keys were gone, the nodes answered a renewal, and the lock still claimed more time than its own writes allow. */
export function ignoredRefusal(evidence: Facts["evidence"], { history }: KnownRun): Observed | undefined {
  const {
    code,
    sentence,
    seqs,
    events,
    holds: [hold],
    fromMs,
  } = evidence;
  if (code !== "unbacked-lease" || hold === undefined) return undefined;
  const goneMs = Math.max(...events.map(({ atMs }) => atMs));
  const renewal = roundsOf(history)
    .filter(
      ({ worker, call, writes }) => worker === hold.worker && call?.kind !== "acquire" && writes.length === 0,
    )
    .find(
      ({ commands: [{ resource, atMs, reply }] }) =>
        resource === hold.resource && goneMs < atMs && atMs < fromMs && reply !== "error",
    );
  if (renewal === undefined) return undefined;
  const confirmed =
    history.header.nodes.length === 1 ? "its reply says" : "a majority of all configured nodes say";
  return {
    cause: `at ${formatMs(renewal.commands[0].atMs)} ms, ${repliesText(renewal)}, and renewed nothing. ${sentence}`,
    seqs,
    fix: `Count a renewal only if ${confirmed} that the key got its new expiry. A reply of 0 or nil is a no`,
    parts: ["heartbeat"],
  };
}
