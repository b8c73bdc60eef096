/**
 * One cause can have several remedies. A grant by a minority, for example, may count a nil as a vote, or may ask too few
 * nodes. These functions read the commands and replies, and return the observation with only the fix that the lock lacks.
 */
import { isByRival, type KeyChange, ownerName, senderName } from "../../evidence/keys/key-change.ts";
import { writesOf } from "../../evidence/keys/natural-expiry.ts";
import { type Call, callerOf, callsOf } from "../../evidence/leases/calls.ts";
import { holdsWithValue } from "../../evidence/leases/holds.ts";
import { linkOutages, nodeOutages, workerPauses } from "../../evidence/outages.ts";
import { isRead, refusersOf, roundOf, roundsIn, roundsOf, sentAtMs } from "../../evidence/rounds.ts";
import type { History } from "../../model/history/history.ts";
import { formatMs, listOf } from "../checker.ts";
import type { KnownRun } from "./claims.ts";
import * as facts from "./facts.ts";
import type { Facts } from "./facts.ts";
import { lastAttempt, repliesText } from "./replies.ts";

export interface Observed {
  /** A sentence without its full stop. */
  readonly cause: string;
  readonly seqs: readonly number[];
  /** Replaces the row's fix. It is empty if the record shows no remedy. */
  readonly fix?: string;
}

/** The record shows no remedy. */
export const NO_FIX = "";

const callOf = (history: History, id: string): Call | undefined =>
  callsOf(history).find((call) => call.id === id);

// Votes.

/** A grant or an extension that too few nodes supported. `undefined` if its replies were not recorded. */
export function unsupportedCall(grant: facts.Minority["grant"], { history }: KnownRun): Observed | undefined {
  const { nodes, quorum } = history.header;
  const call = callOf(history, grant.call);
  if (call === undefined || roundsOf(history)[0]?.commands[0].reply === undefined) return undefined;
  const rounds = lastAttempt(history, call).filter((round) => !isRead(round));
  const success = `${callerOf(call.id)}'s ${call.kind} succeeded`;
  const round = rounds.find((one) => refusersOf(one).length > 0) ?? rounds[0];
  if (round === undefined) {
    const fix = `Report success only after ${nodes.length === 1 ? "the node has" : "a majority of the nodes have"} confirmed it; an error or a timeout is a failure`;
    return {
      cause: `${success}, although no node had ${call.kind === "acquire" ? "stored" : "renewed"} its key`,
      seqs: [grant.seq],
      fix,
    };
  }
  const answered = round.commands.filter(({ atMs }) => atMs <= grant.atMs);
  const silent = nodes.filter((node) => answered.every((command) => command.node !== node));
  const refusers = refusersOf(round);
  const refusal = answered.find(({ node }) => refusers.includes(node))?.reply;
  const hasError = silent.length > 0 || answered.some(({ reply }) => reply === "error");
  const hasYes = answered.some(({ node, reply }) => !refusers.includes(node) && reply !== "error");
  const remedies = [
    nodes.length === 1
      ? "Report success only if the reply says yes"
      : `Report success only if at least ${quorum} of the ${nodes.length} nodes say yes`,
    ...miscounted({ refusal, hasError, hasYes }),
  ];
  const [first, ...others] = answered;
  const replies = [
    ...(first === undefined ? [] : [repliesText({ ...round, commands: [first, ...others] })]),
    ...(silent.length === 0 ? [] : [`${listOf(silent)} had not answered`]),
  ];
  return { cause: `${replies.join("; ")}, yet ${success}`, seqs: [grant.seq], fix: remedies.join(". ") };
}

/**
 * Says which replies the lock may have counted wrongly. If no node said yes, the lock certainly counted a refusal or an
 * error as a yes. If some nodes said yes, the lock may instead require too few of them, so the advice names both
 * possibilities.
 */
function miscounted(replies: {
  readonly refusal: string | undefined;
  readonly hasError: boolean;
  readonly hasYes: boolean;
}): readonly string[] {
  const { refusal, hasError, hasYes } = replies;
  if (!hasYes) {
    return [
      ...(refusal === undefined ? [] : [`The reply ${refusal} is a no, although it is not an error`]),
      ...(hasError ? ["An error or a missing reply is a no"] : []),
    ];
  }
  const others = [
    ...(refusal === undefined ? [] : [`the reply ${refusal}`]),
    ...(hasError ? ["an error or a missing reply"] : []),
  ];
  return others.length === 0
    ? []
    : [`Either the lock asks for fewer, or it counts ${others.join(" or ")} as a yes`];
}

// Commands.

export function overwrite(change: KeyChange, { history }: KnownRun): Observed {
  const { by } = change.event;
  const seen = { cause: facts.changeText(history, change), seqs: change.key?.seqs ?? change.seqs };
  const round = roundOf(history, change.event);
  const isRenewal = by?.condition === "XX" || round?.calls?.every(({ kind }) => kind !== "acquire") === true;
  if (isRenewal && change.check !== "atomic")
    return { ...seen, fix: "Renew in a Lua script that first compares the key's value with this caller's" };
  if (change.check === "get")
    return {
      ...seen,
      fix: "Check and write in one step, with SET NX or a Lua script: another caller can come between two commands",
    };
  // A script or transaction read the key and then replaced it. The history does not show what it compared, so there is
  // no advice.
  return change.check === "atomic" && round !== undefined ? { ...seen, fix: NO_FIX } : seen;
}

export function uncheckedDelete(change: KeyChange, { history }: KnownRun): Observed {
  const text = facts.changeText(history, change);
  const cause = `${text}, without checking whose key it was`;
  const isInScript = change.event.by?.within === "script";
  const fix = "In the script, delete the key only if its value equals this caller's owner value";
  return { cause, seqs: change.seqs, ...(isInScript && roundOf(history, change.event) && { fix }) };
}

/** An acquire that did not get the key, but set its expiry. */
export function refusedAcquireExtends(change: KeyChange, { history }: KnownRun): Observed | false {
  const round = roundOf(history, change.event);
  if (change.did !== "extended" || round?.call?.kind !== "acquire") return false;
  const [sender, owner] = [senderName(history, change.event), ownerName(history, change)];
  // On real servers, a command is assigned to whichever call was open when it ran. A renewal timer of the same process
  // can then seem to be part of the acquire, and must not be blamed.
  const isOwn = !isByRival(change) && (sender === owner || round.commands[0].calls === undefined);
  if (isOwn) return false;
  const command = change.event.by?.command ?? "command";
  // The acquire read the key first, so it changed the expiry on purpose. This is not SETNX followed by a blind PEXPIRE.
  if (change.check === "get") {
    const cause = `${facts.changeText(history, change)}, in an acquire that had not got the key`;
    return { cause, seqs: change.seqs, fix: "In an acquire, leave the expiry of another caller's key alone" };
  }
  return {
    cause: `${sender ?? "a caller"}'s acquire did not get the key, but its ${command} still reset the expiry of ${owner ?? "another caller"}'s key. A dead holder's key then lives for as long as anyone asks for it`,
    seqs: change.seqs,
    fix: "Set the value and the expiry in one command, which does nothing if the key exists: SET key value NX PX ttl",
  };
}

/**
 * Whether an acquire read the key and then changed it. If it presented the holder's value, it had just read that value.
 * So this does not show that two callers share a value.
 */
export function isTakeover(history: History, { event }: KeyChange): boolean {
  const call = roundOf(history, event)?.call;
  return (
    call?.kind === "acquire" &&
    roundsIn(history, call).some((round) => isRead(round) && round.commands[0].seq < event.seq)
  );
}

/** A delete that presented the right value, during the lease. */
export function ownDelete(change: KeyChange, { history }: KnownRun): Observed {
  const text = facts.changeText(history, change);
  const round = roundOf(history, change.event);
  const seen = { cause: `${text}, with the owner's value and during the lease`, seqs: change.seqs };
  if (round === undefined) return seen;
  if (isByRival(change) && isTakeover(history, change))
    return { ...seen, fix: "Take over a key only after its holder's lease has ended" };
  if (round.call?.kind === "release" && round.call.hold !== change.hold?.id)
    return {
      ...seen,
      fix: "Keep the owner value in the handle that acquire returns, not in a variable that several leases share",
    };
  const isEarlier = sentAtMs(round.commands[0]) < (change.hold?.granted.atMs ?? 0);
  if (isEarlier)
    return {
      ...seen,
      fix: "Use a new owner value for each attempt, so that a late delete cannot match a newer key",
    };
  return { ...seen, fix: "Delete a key only after its own lease has ended" };
}

/** The fix for a release that left its key behind. `undefined` if the commands were not recorded. */
export function releaseFix(history: History, hold: string | undefined): Pick<Observed, "fix"> {
  const call = callsOf(history).find((one) => one.kind === "release" && one.hold === hold);
  if (call === undefined || roundsOf(history).length === 0) return {};
  const commands = roundsIn(history, call).flatMap((round) => round.commands);
  if (commands.length === 0) return { fix: "Send the release for the key that acquire set, and await it" };
  if (commands.at(-1)?.error === "NOSCRIPT") return { fix: "Fall back to EVAL if EVALSHA answers NOSCRIPT" };
  if (history.header.nodes.some((node) => commands.every((command) => command.node !== node)))
    return { fix: "Send the release to every node, also to those that did not confirm the acquire" };
  const isRefused = commands.every(({ reply }) => reply === "0" || reply === "nil");
  return { fix: isRefused ? "Compare the key with the very value that acquire stored" : NO_FIX };
}

// Leases.

/**
 * The fix for a lease that outlasts its key. It depends on the mistake: the lease is longer than the key's whole
 * expiry, or the drift allowance is too small, or the lease was counted from too late a time.
 */
export function overclaimFix({ grant, vote, key }: facts.Loss, run: KnownRun): Pick<Observed, "fix"> {
  const { history } = run;
  const command = roundOf(history, vote)?.commands[0];
  if (command === undefined || typeof grant?.deadlineMs !== "number" || typeof vote?.expiresInMs !== "number")
    return {};
  if (facts.mayHaveClockFault(grant.worker, key.toMs, run)) return {};
  const claimedMs = grant.deadlineMs - grant.atMs;
  if (claimedMs > vote.expiresInMs + 1)
    return {
      fix: `Claim no more time than the key has: its expiry was ${formatMs(vote.expiresInMs)} ms, but the lease was ${formatMs(claimedMs)} ms`,
    };
  return key.end.kind === "expired-by-rate"
    ? { fix: "Subtract a larger drift allowance from the lease, such as 1% of the TTL plus 2 ms" }
    : { fix: "Count the lease from before the command was sent, and subtract a drift allowance" };
}

// Stuck locks.

/**
 * Finds a key that kept a waiter out because a process goes on renewing it, although no caller was ever granted it.
 * That happens if an acquire gives up, and its attempt succeeds afterwards.
 */
export function orphanRenewal(evidence: Facts["evidence"], { history }: KnownRun): Observed | undefined {
  for (const key of facts.blockersOf(history, evidence)) {
    const [set, ...renewals] = writesOf(history, key);
    const last = renewals.at(-1);
    const worker = last?.by?.worker;
    if (set === undefined || last === undefined || worker === undefined || worker !== set.by?.worker)
      continue;
    const isForNobody =
      holdsWithValue(history, key.value).length === 0 && roundOf(history, last)?.calls?.length === 0;
    if (!isForNobody || last.atMs < evidence.fromMs) continue;
    const cause = `${worker}'s process keeps renewing a key that no caller was granted, so nobody will release it`;
    return { cause, seqs: [set.seq, last.seq, ...evidence.seqs] };
  }
  return undefined;
}

/** A call that never returned, although every node had answered its last command and no fault held up a reply. */
export function undecidedCall(
  { code, seqs }: Facts["evidence"],
  { history }: KnownRun,
): Observed | undefined {
  const { nodes, nodeTimeoutMs, quorum } = history.header;
  const call = callsOf(history).find(({ invoked }) => invoked.seq === seqs[0]);
  const round = call && roundsIn(history, call).at(-1);
  if (code !== "hung-call" || call === undefined || round?.call !== call) return undefined;
  const { commands } = round;
  const noCount = refusersOf(round).length + commands.filter(({ reply }) => reply === "error").length;
  const isSplit = noCount > 0 && noCount < nodes.length && nodes.length - noCount < quorum;
  const [fromMs, toMs] = [
    sentAtMs(commands[0]),
    Math.max(...commands.map(({ atMs }) => atMs)) + nodeTimeoutMs,
  ];
  const isDisturbed = [
    ...linkOutages(history).filter(({ workers }) => workers.includes(call.worker)),
    ...workerPauses(history).filter(({ worker }) => worker === call.worker),
    ...nodeOutages(history),
  ].some((outage) => outage.fromMs <= toMs && outage.toMs >= fromMs);
  const isSilentSince = (history.events.at(-1)?.atMs ?? 0) - toMs > 2 * history.header.ttlMs;
  if (commands.length < nodes.length || !isSplit || isDisturbed || !isSilentSince) return undefined;
  const votes = `${nodes.length - noCount} for and ${noCount} against`;
  return {
    cause: `all ${nodes.length} nodes answered, ${votes}, and ${callerOf(call.id)}'s ${call.kind} never returned`,
    seqs,
  };
}

/** The fix for a call that was late or never returned. */
export function lateCallFix(
  { seqs, toMs }: Pick<Facts["evidence"], "seqs" | "toMs">,
  { history }: KnownRun,
): string {
  const call = callsOf(history).find(({ invoked }) => invoked.seq === seqs[0]);
  if (call === undefined) return NO_FIX;
  const dueMs =
    call.invoked.atMs + (call.kind === "acquire" ? call.waitMs : 0) + history.header.nodeTimeoutMs;
  const late = roundsIn(history, call).filter(
    ({ commands }) => sentAtMs(commands[0]) > Math.max(dueMs, (dueMs + toMs) / 2),
  );
  if (late.length > 1) return "Stop retrying when waitMs is used up";
  const last = lastAttempt(history, call).flatMap((round) => round.commands);
  const isAnswered = history.header.nodes.every((node) => last.some((command) => command.node === node));
  // A timeout helps only if the call was waiting for a node. If every node has run the last command and the call is
  // still open, it is stuck for another reason.
  const outages = [
    ...linkOutages(history).filter(({ workers }) => workers.includes(call.worker)),
    ...nodeOutages(history),
  ].filter((outage) => outage.fromMs <= toMs && outage.toMs >= call.invoked.atMs);
  if (outages.length === 0 || (isAnswered && call.returned === undefined)) return NO_FIX;
  return "Give every command a timeout, and treat an error or a timeout as a no";
}

/** The fix for a process that crashed or did not close. The simulator recorded how. */
export function abortFix({ sentence }: Pick<Facts["evidence"], "sentence">): string {
  if (sentence.includes("unhandled rejection"))
    return "Catch this rejection: every promise that nobody awaits, as in a timer, needs a catch";
  if (sentence.includes("uncaught exception"))
    return "Catch this error; if a Redis client emitted it, add a listener for its error event";
  return sentence.includes(" leaked ") ? "Stop all timers and connections in close" : NO_FIX;
}
