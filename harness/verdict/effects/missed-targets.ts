/** Says for each kind of fault what it must meet in order to have an effect: a command, a key, or a worker at work. */
import { GUARD_KEY } from "../../evidence/keys/guard-silences.ts";
import { keyLives, keysOf } from "../../evidence/keys/key-lives.ts";
import { callsOf, spanOf } from "../../evidence/leases/calls.ts";
import { type Hold, holdsOf } from "../../evidence/leases/holds.ts";
import { renewalIn } from "../../evidence/leases/self-renewals.ts";
import type { SpanMs } from "../../evidence/moment.ts";
import { nodeOutages } from "../../evidence/outages.ts";
import { contains, touches } from "../../evidence/reachability.ts";
import { FAULT_CATALOGUE, stallsNode } from "../../model/faults/fault-catalogue.ts";
import type { FaultKind } from "../../model/faults/fault.ts";
import { eventsAmong, eventsOf, hasEvent } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import { listText } from "../../model/list-text.ts";
import { isForeignLock } from "../../model/locks/libraries.ts";
import { isRedis } from "../../model/system-name.ts";
import type { KnownRun } from "../causes/claims.ts";
import { affects, type AppliedFault } from "./applied-fault.ts";

type Test = (fault: AppliedFault, history: History, run: KnownRun) => boolean;

interface Target {
  /** Any one of these shows the effect. */
  readonly isMetBy: readonly Test[];
  /** `NODES` and `WORKERS` stand for the fault's targets. */
  readonly missed: string;
}

const DELAYED_COMMAND: Target = {
  isMetBy: [delaysCommand, meetsSession],
  missed: "it delayed no command",
};
const FAILED_COMMAND: Target = {
  isMetBy: [meetsCall, meetsCommand, meetsRenewal, meetsSession],
  missed: "no command was sent while it lasted",
};
/** The workers connect before the run, so their next command needs a new connection. */
const CONNECTION: Target = {
  isMetBy: [precedesWork],
  missed: "it closed no connection that was still needed",
};
const SERVER: Target = {
  isMetBy: [...FAILED_COMMAND.isMetBy, comesBetweenCalls, meetsKey, meetsLease, silencesNode, meetsGuard],
  missed: "NODES had no key, and no worker was using the lock",
};
/** The new server is there at once, so a call that begins afterwards meets a healthy node. */
const REPLACED_SERVER: Target = {
  isMetBy: [
    meetsKey,
    meetsLease,
    meetsPresentGuard,
    silencesNode,
    removesCounter,
    interruptsCall,
    meetsSession,
  ],
  missed: SERVER.missed,
};
const LOCK_KEY: Target = { isMetBy: [removesKey, meetsUnreadLease], missed: "NODES had no key to lose" };
const ANY_KEY: Target = { ...LOCK_KEY, isMetBy: [...LOCK_KEY.isMetBy, removesCounter, silencesNode] };
const EXPIRY: Target = {
  isMetBy: [meetsKey, meetsUnreadLease, followsRestart, silencesNode, meetsSession],
  missed: "NODES had no key whose expiry it could move",
};
const RUNNING_WORKER: Target = {
  isMetBy: [meetsWork, comesBetweenCalls],
  missed: "WORKERS had not begun to use the lock, or had finished",
};
const WORK: Target = { isMetBy: [meetsWork], missed: "WORKERS neither held the lock nor asked for it" };
/** What these faults change lasts, or is for another fault to use. */
const LATER_WORK: Target = { isMetBy: [precedesWork], missed: "nobody used the lock after it" };

const TARGETS: Readonly<Record<FaultKind, Target>> = {
  "pause-worker": RUNNING_WORKER,
  "suspend-worker": RUNNING_WORKER,
  "crash-worker": WORK,
  "jump-worker-clock": { ...LATER_WORK, missed: "WORKERS did not use the lock after it" },
  "skew-worker-clock": WORK,
  "cut-link": FAILED_COMMAND,
  "slow-link": DELAYED_COMMAND,
  "lossy-link": FAILED_COMMAND,
  "reset-link": CONNECTION,
  "slow-resource": { isMetBy: [delaysRequest], missed: "it delayed no request of WORKERS to the resource" },
  "crash-node": SERVER,
  "lose-power": SERVER,
  "stall-node": DELAYED_COMMAND,
  errors: FAILED_COMMAND,
  "hold-sync": LATER_WORK,
  "jump-clock": EXPIRY,
  "skew-clock": EXPIRY,
  "flush-node": ANY_KEY,
  "flush-scripts": LATER_WORK,
  "evict-key": LOCK_KEY,
  "delete-key": LOCK_KEY,
  "exchange-node": REPLACED_SERVER,
  "fail-over": REPLACED_SERVER,
  "fail-back": REPLACED_SERVER,
  "back-up-node": LATER_WORK,
  "configure-node": LATER_WORK,
  "hold-replication": LATER_WORK,
  "hold-sentinels": LATER_WORK,
  "redirect-address": CONNECTION,
  "rewind-counter": { isMetBy: [comesBetweenCalls, meetsCall], missed: "it did not come between two tokens" },
};

/** A clause that says what the fault missed. `undefined` if it met its target. */
export function whatItMissed(fault: AppliedFault, run: KnownRun): string | undefined {
  if (findsNodeDown(fault, run) || slowsDeadLinks(fault, run))
    return `${listText(fault.event.nodes)} ${fault.event.nodes.length > 1 ? "were" : "was"} down`;
  const { isMetBy, missed } = closesConnections(fault) ? CONNECTION : TARGETS[fault.kind];
  if (isMetBy.some((test) => test(fault, run.history, run))) return undefined;
  const { nodes, workers } = fault.event;
  return missed.replace("NODES", listText(nodes)).replace("WORKERS", listText(workers));
}

/** A stall or a command needs a running server. Behind Sentinel, a node also counts as down while it has two. */
function findsNodeDown({ kind, event }: AppliedFault, { history, plan }: KnownRun): boolean {
  const needsServer = stallsNode(kind) || FAULT_CATALOGUE[kind].isCommand === true;
  if (!needsServer || hasUnseenTraffic({ history, plan })) return false;
  return nodeOutages(history).some(({ node, kind: cause, seqs: [downSeq = 0, upSeq = Infinity] }) => {
    return cause !== "stalled" && event.nodes.includes(node) && downSeq < event.seq && event.seq < upSeq;
  });
}

/** A link has nothing to delay if its node is down for as long as the fault lasts. */
function slowsDeadLinks({ kind, event, fromMs, toMs }: AppliedFault, run: KnownRun): boolean {
  if (kind !== "slow-link" || hasUnseenTraffic(run)) return false;
  const throughout = nodeOutages(run.history).filter(
    (outage) => outage.kind !== "stalled" && outage.fromMs <= fromMs && outage.toMs >= toMs,
  );
  return event.nodes.every((node) => throughout.some((outage) => outage.node === node));
}

/** Without its plan, a history does not say how a link was cut. */
function closesConnections({ kind, planned }: AppliedFault): boolean {
  return kind === "cut-link" && (planned?.fault.kind !== kind || planned.fault.how === "refuse");
}

// Calls and commands

function callSpans(fault: AppliedFault, history: History): readonly SpanMs[] {
  return callsOf(history)
    .filter(({ worker }) => affects(fault, worker))
    .map(spanOf);
}

function meetsCall(fault: AppliedFault, history: History): boolean {
  return callSpans(fault, history).some((call) => touches(call, fault));
}

function interruptsCall({ event, fromMs }: AppliedFault, history: History): boolean {
  return callsOf(history).some(
    (call) => call.invoked.seq < event.seq && touches(spanOf(call), { fromMs, toMs: fromMs }),
  );
}

/** The worker must connect again, or finds that its timers are overdue. */
function comesBetweenCalls(fault: AppliedFault, history: History): boolean {
  const calls = callSpans(fault, history);
  return calls.some(({ fromMs }) => fromMs <= fault.fromMs) && calls.some(({ toMs }) => toMs >= fault.fromMs);
}

/** Real servers do not show when a command was sent. One that a fault has held back runs this soon after the heal. */
const CATCH_UP_MS = 20;

function meetsCommand(fault: AppliedFault, history: History): boolean {
  const lateMs = CATCH_UP_MS + history.header.nodeStampUncertaintyMs;
  return eventsAmong(history, ["command-run", "side-command-run"]).some((command) => {
    const { node, worker, atMs, sentAtMs = atMs - lateMs } = command;
    const isOnLink = fault.event.nodes.includes(node) && affects(fault, worker);
    return isOnLink && touches({ fromMs: sentAtMs, toMs: atMs }, fault);
  });
}

/**
 * An open call may send nothing, as when it waits for a notification. So if the history has the lock's commands, one of
 * them must show the delay. A command that never ran leaves no record, but its call then begins or ends under the fault.
 */
function delaysCommand(fault: AppliedFault, history: History): boolean {
  if (!hasEvent(history, "command-run")) return meetsCall(fault, history);
  const isUnderFault = (atMs: number): boolean => touches({ fromMs: atMs, toMs: atMs }, fault);
  return (
    callSpans(fault, history).some(({ fromMs, toMs }) => isUnderFault(fromMs) || isUnderFault(toMs)) ||
    meetsCommand(fault, history) ||
    (fault.toMs === Infinity && meetsCall(fault, history))
  );
}

// Leases

const leaseOf = ({ granted, believedUntil }: Hold): SpanMs => ({
  fromMs: granted.atMs,
  toMs: believedUntil.atMs,
});

function leasesUnder(fault: AppliedFault, history: History): readonly Hold[] {
  return holdsOf(history).filter((hold) => affects(fault, hold.worker) && touches(leaseOf(hold), fault));
}

function meetsLease(fault: AppliedFault, history: History): boolean {
  return leasesUnder(fault, history).length > 0;
}

/** A lock that renews itself does so outside any call, and a renewal that was dropped leaves no record. */
function meetsRenewal(fault: AppliedFault, history: History): boolean {
  return outlastsLease(fault, history) || (meetsLease(fault, history) && renewalIn(history) !== undefined);
}

/** Whether a user's lock lost its lease under the fault, which may have stopped its very first renewal. */
function outlastsLease(fault: AppliedFault, history: History): boolean {
  return leasesUnder(fault, history).some(
    ({ votes, ending, believedUntil }) =>
      votes === undefined && (ending === "lost" || contains(fault, believedUntil.atMs)),
  );
}

/** The servers and clients of other systems talk all the time, and the history has none of that traffic. */
function hasUnseenTraffic({ history, plan }: KnownRun): boolean {
  return !isRedis(history.header) || plan?.deployment?.behind !== undefined;
}

function meetsSession(fault: AppliedFault, history: History, run: KnownRun): boolean {
  return hasUnseenTraffic(run) && precedesWork(fault, history);
}

// Workers

/** The calls and holds of the fault's workers. A late holder is at work until it leaves its section. */
function workSpans(fault: AppliedFault, history: History): readonly SpanMs[] {
  const holds = holdsOf(history)
    .filter(({ worker }) => affects(fault, worker))
    .map(({ granted, believedUntil, actual }) => ({
      fromMs: granted.atMs,
      toMs: Math.max(believedUntil.atMs, actual.at(-1)?.to.atMs ?? 0),
    }));
  return [...callSpans(fault, history), ...holds];
}

function meetsWork(fault: AppliedFault, history: History): boolean {
  // A worker that is paused before its first call makes that call as soon as the pause ends.
  const isStop = fault.kind === "pause-worker" || fault.kind === "suspend-worker";
  const span = isStop ? { fromMs: fault.fromMs, toMs: fault.event.atMs } : fault;
  return workSpans(fault, history).some((work) => touches(work, span));
}

function precedesWork(fault: AppliedFault, history: History): boolean {
  return workSpans(fault, history).some(({ toMs }) => toMs >= fault.fromMs);
}

/** A read is sent when the section is entered. */
function delaysRequest(fault: AppliedFault, history: History): boolean {
  const reads = hasEvent(history, "read-judged") ? eventsOf(history, "section-entered") : [];
  return [...eventsOf(history, "write-invoked"), ...reads].some(
    ({ worker, atMs }) => affects(fault, worker) && touches({ fromMs: atMs, toMs: atMs }, fault),
  );
}

// Keys

/** A real node's events can be stamped a little before or after the fault that caused them. */
function withStampErrors({ fromMs, toMs }: SpanMs, { header }: History): SpanMs {
  const { nodeStampUncertaintyMs } = header;
  return { fromMs: fromMs - nodeStampUncertaintyMs, toMs: toMs + nodeStampUncertaintyMs };
}

function meetsKey(fault: AppliedFault, history: History): boolean {
  const span = withStampErrors(fault, history);
  return keyLives(history).some(
    (key) => fault.event.nodes.includes(key.node) && key.resource !== GUARD_KEY && touches(key, span),
  );
}

function meetsGuard({ event }: AppliedFault, history: History): boolean {
  return keyLives(history).some(({ node, resource }) => resource === GUARD_KEY && event.nodes.includes(node));
}

function meetsPresentGuard(fault: AppliedFault, history: History): boolean {
  const span = withStampErrors(fault, history);
  return keyLives(history).some(
    (key) => key.resource === GUARD_KEY && fault.event.nodes.includes(key.node) && touches(key, span),
  );
}

function removesKey(fault: AppliedFault, history: History): boolean {
  // An eviction has no line in MONITOR, so it is stamped when the lab hears of it.
  const span = withStampErrors({ ...fault, toMs: fault.toMs + history.header.schedulingGraceMs }, history);
  return eventsOf(history, "key-deleted").some(
    ({ node, atMs, by, claimedValue }) =>
      fault.event.nodes.includes(node) &&
      by?.worker === undefined &&
      claimedValue === undefined &&
      touches({ fromMs: atMs, toMs: atMs }, span),
  );
}

/** If the lab cannot read a holder's keys, it assumes that they are on every node. */
function meetsUnreadLease(fault: AppliedFault, history: History): boolean {
  const planned = fault.planned?.fault;
  const named = planned !== undefined && "resource" in planned ? planned.resource : undefined;
  return leasesUnder(fault, history).some(
    (hold) =>
      hold.resource === (named ?? hold.resource) &&
      (history.header.opaqueKeys === true || keysOf(history, hold).length === 0),
  );
}

/** The history does not show the key in which a lock counts its fencing tokens. */
function removesCounter(fault: AppliedFault, history: History, { plan }: KnownRun): boolean {
  const countsOnNodes =
    plan !== undefined && (isForeignLock(plan.strategy) || plan.settings.tokenSource === "raised-counters");
  const hasCounted = eventsOf(history, "acquire-granted").some(
    ({ fencingToken, atMs }) => fencingToken !== undefined && atMs <= fault.fromMs,
  );
  return countsOnNodes && hasCounted && comesBetweenCalls(fault, history);
}

/** A node that has gone down measures its restart delay, and the keys on its disk, by its clock. */
function followsRestart(fault: AppliedFault, history: History): boolean {
  const wasDown = eventsOf(history, "node-down").some(
    ({ node, atMs }) => fault.event.nodes.includes(node) && atMs <= fault.toMs,
  );
  return wasDown && precedesWork(fault, history);
}

/** Whether a restart guard has noticed the fault. */
function silencesNode({ event, fromMs }: AppliedFault, history: History): boolean {
  return eventsAmong(history, ["acquire-granted", "acquire-failed"]).some(
    ({ votes = [], atMs }) =>
      atMs >= fromMs &&
      votes.some(
        (vote) => event.nodes.includes(vote.node) && vote.kind === "refused" && vote.reason === "quarantined",
      ),
  );
}
