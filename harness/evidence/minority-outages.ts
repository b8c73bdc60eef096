/**
 * Reads how a lock fared while a minority of its nodes was down.
 *
 * For example, A answers with errors, and B and C are healthy and free. W1 asks for the lock, and nobody else does. B and C
 * are a quorum, so W1 must get it. If it does not, that is a *setback*, of one of two kinds:
 * - The lock *gave up* while much of the TTL was left. That is a bug.
 * - The lock *waited* for A until the TTL was nearly over. It was then right to refuse, and only lacks a timeout.
 *
 * Only faults with `tests: "minority"` count. Their plans give the lock a fair chance, which random faults need not do.
 */
import type { Fault } from "../model/faults/fault.ts";
import type { EventOf, NodeName, WorkerId } from "../model/history/event.ts";
import { eventsOf } from "../model/history/events-of.ts";
import type { History } from "../model/history/history.ts";
import { loadsLate } from "../model/locks/late-loading.ts";
import { BLOCKER, BLOCKING_CUT, OUTVOTED } from "../model/plan/promises.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";
import { keyLives, keysOf } from "./keys/key-lives.ts";
import { type AcquireCall, acquiresOf, type Call, callsOf, requestOf, spanOf } from "./leases/calls.ts";
import { type Hold, holdsById, holdsOf } from "./leases/holds.ts";
import { endOfRun, type SpanMs } from "./moment.ts";
import { beganMs } from "./outages.ts";
import { contains, touches } from "./reachability.ts";
import { type CommandRun, type KeyWrite, roundsOf, sentAtMs } from "./rounds.ts";

export interface MinorityOutage extends SpanMs {
  readonly nodes: readonly NodeName[];
  /** The other nodes, which are a quorum. No fault has come between them and the worker. */
  readonly healthy: readonly NodeName[];
  readonly fault: Fault;
  /** The nodes are up, but have the key of a holder that is gone. */
  readonly isTaken?: true;
}

export interface Setback extends SpanMs {
  readonly kind: "gave-up" | "waited";
  readonly step: Call["kind"] | "renewal";
  readonly worker: WorkerId;
  readonly outage: MinorityOutage;
  /** A renewal has no call. */
  readonly call?: Call;
  /** A release that freed a quorum, and then threw. */
  readonly threw?: true;
  readonly seqs: readonly number[];
}

interface Run {
  readonly history: History;
  readonly plan: RunPlan | undefined;
}

/** A lock may refuse a lease of which less than this share is left. */
const USEFUL_SHARE = 0.25;
/** A renewal has waited if it used this share of the time that its lease had left. */
const PATIENT_SHARE = 0.3;

/** The acquires come first, because a lock that cannot acquire usually fails its other steps for the same reason. */
export function setbacksIn(run: Run): readonly Setback[] {
  const { history, plan } = run;
  if (plan?.faults.some(({ tests }) => tests === "minority") !== true) return [];
  const calls = callsOf(history);
  return [
    ...acquiresOf(history)
      .filter(({ worker }) => !lateWorkers(plan).includes(worker))
      .map((call) => ofAcquire(afterItsWait(call, history), run)),
    ...calls.map((call) => (call.kind === "extend" ? ofExtension(call, call.hold, run) : undefined)),
    ...holdsOf(history).map((hold) => ofRenewal(hold, run)),
    ...calls.map((call) => (call.kind === "release" ? ofRelease(call, call.hold, run) : undefined)),
  ].filter((setback) => setback !== undefined);
}

const lateWorkers = (plan: RunPlan): readonly WorkerId[] =>
  plan.workers.flatMap((worker) => (loadsLate(worker, plan) ? worker.id : []));

/**
 * The outage during which a new process without rivals got no lock. That is no setback, because a lock may demand all its
 * nodes at the start on purpose, in `create` or in its first call.
 */
export function blockedStartIn(run: Run): MinorityOutage | undefined {
  const { history, plan } = run;
  const [worker, ...rivals] = plan === undefined ? [] : lateWorkers(plan);
  const [cut] = eventsOf(history, "fault-applied");
  if (worker === undefined || rivals.length > 0 || cut === undefined) return undefined;
  const outage = outageAt(worker, cut.atMs, run);
  if (outage === undefined) return undefined;
  const hasLocked = holdsOf(history).some(
    (hold) => hold.worker === worker && contains(outage, hold.granted.atMs),
  );
  return hasLocked ? undefined : outage;
}

/** The outage that the worker had at this time, if it left a quorum alone. */
export function outageAt(worker: WorkerId, atMs: number, { history, plan }: Run): MinorityOutage | undefined {
  if (worker === OUTVOTED) return takenAt(atMs, { history, plan });
  const own = eventsOf(history, "fault-applied").filter(
    ({ workers }) => workers.length === 0 || workers.includes(worker),
  );
  const tests = own.flatMap((applied) => {
    const planned = plan?.faults.find(({ id }) => id === applied.fault);
    return planned?.tests === "minority" ? { ...planned, ...spanOfFault(applied, history) } : [];
  });
  const [first] = tests;
  if (first === undefined || tests.length < own.length) return undefined;

  const { nodes: all, quorum } = history.header;
  const nodes = all.filter((node) => own.some((applied) => applied.nodes.includes(node)));
  const healthy = all.filter((node) => !nodes.includes(node));
  const fromMs = Math.max(...tests.map((test) => test.fromMs));
  const toMs = Math.min(...tests.map((test) => test.toMs));
  const isMinority = nodes.length > 0 && healthy.length >= quorum;
  return isMinority && contains({ fromMs, toMs }, atMs)
    ? { nodes, healthy, fault: first.fault, fromMs, toMs }
    : undefined;
}

/** The minority that the blocker's release has missed, for as long as its keys stay there. */
function takenAt(atMs: number, { history, plan }: Run): MinorityOutage | undefined {
  const fault = plan?.faults.find(({ id, tests }) => id === BLOCKING_CUT && tests === "minority")?.fault;
  const blocker = holdsOf(history).find(({ worker }) => worker === BLOCKER);
  if (fault?.kind !== "cut-link" || blocker === undefined) return undefined;
  const left = keysOf(history, blocker).filter((key) => contains(key, atMs));
  const nodes = history.header.nodes.filter((node) => left.some((key) => key.node === node));
  const healthy = history.header.nodes.filter((node) => !nodes.includes(node));
  if (nodes.length === 0 || healthy.length < history.header.quorum) return undefined;
  const span = { fromMs: blocker.believedUntil.atMs, toMs: Math.min(...left.map(({ toMs }) => toMs)) };
  return { nodes, healthy, fault, isTaken: true, ...span };
}

function spanOfFault(applied: EventOf<"fault-applied">, history: History): SpanMs {
  const healed = eventsOf(history, "fault-healed").find(({ fault }) => fault === applied.fault);
  return { fromMs: beganMs(applied), toMs: healed?.atMs ?? Infinity };
}

/**
 * A call that has waited for another holder is judged from its first attempt on the free lock. It must have gone on for
 * a while after that attempt, because a lock may give back a lease that it wins just as its caller's time is up.
 */
function afterItsWait(call: AcquireCall, history: History): AcquireCall {
  const span = spanOf(call);
  const holder = holdsOf(history).find(
    (hold) =>
      hold.call !== call.id &&
      contains({ fromMs: hold.granted.atMs, toMs: hold.believedUntil.atMs }, span.fromMs),
  );
  if (holder === undefined) return call;
  const freeMs = Math.max(holder.believedUntil.atMs, ...keysOf(history, holder).map(({ toMs }) => toMs));
  const attempt = commandsDuring(call, history).find(
    (command) =>
      sentAtMs(command) > freeMs && command.node === history.header.nodes[0] && command.writes.some(isVote),
  );
  if (attempt === undefined || span.toMs - sentAtMs(attempt) < USEFUL_SHARE * ttlOf(call, history))
    return call;
  return { ...call, invoked: { seq: call.invoked.seq, atMs: sentAtMs(attempt) } };
}

function ofAcquire(call: AcquireCall, run: Run): Setback | undefined {
  const { history } = run;
  const { worker, invoked, returned } = call;
  const outage = outageAt(worker, invoked.atMs, run);
  if (outage === undefined || !isUnopposed(call, outage.healthy, history)) return undefined;
  const hasEnded = returned !== undefined && returned.moment.atMs < outage.toMs;
  if (hasEnded && returned.code === undefined) return undefined;

  const ttlMs = ttlOf(call, history);
  const endMs = Math.min(spanOf(call).toMs, outage.toMs, endOfRun(history.events).atMs);
  // A call that is still trying may succeed at its next attempt.
  if (!hasEnded && endMs - invoked.atMs < ttlMs) return undefined;
  const attempt = barrenAttempt(call, outage, history) ?? {
    fromMs: invoked.atMs,
    toMs: Math.min(endMs, gaveUpAtMs(call, outage, history)),
  };
  const kind = attempt.toMs - attempt.fromMs < (1 - USEFUL_SHARE) * ttlMs ? "gave-up" : "waited";
  return { kind, step: "acquire", worker, outage, call, ...attempt, seqs: seqsOf(call) };
}

/**
 * A lock that asks its nodes in turn may stop at the first error, and never reach a healthy node. No command then shows the
 * end of an attempt. But the lab has repeated the acquire, and has recorded when it last did so.
 */
function barrenAttempt(call: Call, { fault, healthy }: MinorityOutage, history: History): SpanMs | undefined {
  const failure = history.events[call.returned?.moment.seq ?? -1];
  if (fault.kind !== "errors" || failure?.kind !== "acquire-failed" || failure.attemptedAtMs === undefined)
    return undefined;
  const hasVote = commandsDuring(call, history).some(
    ({ node, writes }) => healthy.includes(node) && writes.some(isVote),
  );
  return hasVote ? undefined : { fromMs: failure.attemptedAtMs, toMs: failure.atMs };
}

/** Whether these nodes were free when the call began, and nobody else held the lock or asked for it during the call. */
export function isUnopposed(call: AcquireCall, nodes: readonly NodeName[], history: History): boolean {
  const span = spanOf(call);
  const rivals = [
    ...acquiresOf(history).flatMap((other) => (other.id === call.id ? [] : spanOf(other))),
    ...holdsOf(history).flatMap(({ call: id, granted, believedUntil }) =>
      id === call.id ? [] : { fromMs: granted.atMs, toMs: believedUntil.atMs },
    ),
  ];
  const isTaken = keyLives(history).some(
    (key) =>
      key.resource === call.resource &&
      nodes.includes(key.node) &&
      key.fromMs < span.fromMs - history.header.nodeStampUncertaintyMs &&
      span.fromMs < key.toMs,
  );
  return !isTaken && !rivals.some((rival) => touches(rival, span));
}

/** The commands that the worker sent during the call, each with the keys that it changed. */
export function commandsDuring(
  call: Call,
  history: History,
): readonly (CommandRun & { readonly writes: readonly KeyWrite[] })[] {
  const marginMs = history.header.nodeStampUncertaintyMs;
  const { fromMs, toMs } = spanOf(call);
  return roundsOf(history)
    .filter(({ worker }) => worker === call.worker)
    .flatMap(({ commands, writes }) =>
      commands.map((command) => ({ ...command, writes: writes.filter(({ node }) => node === command.node) })),
    )
    .filter((command) => fromMs - marginMs <= sentAtMs(command) && sentAtMs(command) <= toMs + marginMs)
    .toSorted((left, right) => left.seq - right.seq);
}

/**
 * When the call gave up its first attempt. It then undoes its write on one of these nodes, tries there again, or returns.
 * A command that only sets the expiry still belongs to the attempt.
 */
function abandonedAtMs(call: Call, nodes: readonly NodeName[], history: History): number {
  const commands = commandsDuring(call, history);
  const timesMs = nodes.map((node) => {
    const own = commands.filter((command) => command.node === node && command.isRead !== true);
    const vote = own.findIndex(({ writes }) => writes.some(isVote));
    const next = own.slice(vote + 1).find(({ writes }) => !writes.some(isVote));
    return vote === -1 || next === undefined || history.header.opaqueKeys === true
      ? Infinity
      : sentAtMs(next);
  });
  return Math.min(spanOf(call).toMs, ...timesMs);
}

/**
 * A lock may undo or repeat its command on a node that has failed, and still go on with the attempt. So only the healthy
 * nodes show its end, unless no node has failed. An undo that asks in turn may then wait long for a slow node.
 */
const gaveUpAtMs = (call: Call, outage: MinorityOutage, history: History): number =>
  abandonedAtMs(call, wasUnanimous(call, outage, history) ? history.header.nodes : outage.healthy, history);

/** Whether the first attempt asked at least a quorum, and had the yes of each of these nodes when it ended. */
export function wasUnanimous(call: Call, { nodes: slow, fault }: MinorityOutage, history: History): boolean {
  if (fault.kind !== "slow-link") return false;
  const { nodes, quorum } = history.header;
  const endMs = abandonedAtMs(call, nodes, history);
  const commands = commandsDuring(call, history);
  const hasSaidYes = (node: NodeName): boolean => {
    const vote = commands.find((command) => command.node === node && command.writes.some(isVote));
    return vote !== undefined && vote.atMs + (slow.includes(node) ? fault.latencyMs : 0) <= endMs;
  };
  const asked = nodes.filter((node) => commands.some((one) => one.node === node && sentAtMs(one) < endMs));
  return asked.length >= quorum && asked.every(hasSaidYes);
}

export const isVote = ({ kind }: KeyWrite): boolean => kind !== "key-deleted";

function ofExtension(call: Call, holdId: string, run: Run): Setback | undefined {
  const { history } = run;
  const { worker, invoked, returned } = call;
  const outage = outageAt(worker, invoked.atMs, run);
  const hold = holdsById(history).get(holdId);
  if (outage === undefined || hold === undefined || !wasSpared(hold, outage, history)) return undefined;
  if (returned?.code === undefined && spanOf(call).toMs < outage.toMs) return undefined;
  if (!wasExtendedBefore(hold, history)) return undefined;

  const asked = requestOf(history, hold.grant);
  const toMs = Math.min(gaveUpAtMs(call, outage, history), endOfRun(history.events).atMs);
  const kind = toMs - asked.atMs < (1 - USEFUL_SHARE) * asked.ttlMs ? "gave-up" : "waited";
  if (kind === "gave-up" && returned?.code === undefined) return undefined;
  return { kind, step: "extend", worker, outage, call, fromMs: invoked.atMs, toMs, seqs: seqsOf(call) };
}

/** Whether the lock got the lease before the outage, and had its key on every healthy node when the outage began. */
function wasSpared(hold: Hold, { healthy, fromMs }: MinorityOutage, history: History): boolean {
  const keys = keysOf(history, hold);
  const hasKey = (node: NodeName): boolean => keys.some((key) => key.node === node && contains(key, fromMs));
  return hold.granted.atMs <= fromMs && (history.header.opaqueKeys === true || healthy.every(hasKey));
}

/** A lock may refuse an extension for reasons of its own. So an earlier hold must show that it does not. */
const wasExtendedBefore = (hold: Hold, history: History): boolean =>
  eventsOf(history, "extend-granted").some(
    ({ worker, seq }) => worker === hold.worker && seq < hold.granted.seq,
  );

/** Whether the lock told its holder, by a deadline or a signal, that the lease had ended before the work did. */
export function endedDuringWork({ grant, ending, believedUntil, actual }: Hold): boolean {
  const hasEnded = ending === "lost" || (ending === "expired" && grant.deadlineMs !== undefined);
  return hasEnded && believedUntil.atMs < (actual.at(-1)?.to.atMs ?? Infinity);
}

/** A lock that renews itself may limit its renewals, so an earlier hold must have lasted longer. */
function ofRenewal(hold: Hold, run: Run): Setback | undefined {
  const { history } = run;
  const { worker, granted, believedUntil } = hold;
  const outage = outageAt(worker, believedUntil.atMs, run);
  if (outage === undefined || !endedDuringWork(hold) || !wasSpared(hold, outage, history)) return undefined;
  if (eventsOf(history, "extend-invoked").some((call) => call.hold === hold.id)) return undefined;
  const lengthMs = (one: Hold): number => one.believedUntil.atMs - one.granted.atMs;
  const isRenewed = holdsBefore(hold, history).some(
    (one) => !endedDuringWork(one) && lengthMs(one) > lengthMs(hold),
  );
  if (!isRenewed) return undefined;

  const loss = eventsOf(history, "belief-ended").find((event) => event.hold === hold.id);
  const kind =
    outage.fault.kind === "errors" || wasDroppedEarly(hold, outage, history) ? "gave-up" : "waited";
  const seqs = loss === undefined ? [granted.seq] : [granted.seq, loss.seq];
  return { kind, step: "renewal", worker, outage, fromMs: outage.fromMs, toMs: believedUntil.atMs, seqs };
}

/**
 * Whether the lock reported a loss soon after it had sent a renewal, with most of the time for that renewal still left. A
 * later loss proves nothing, because a lock may end its lease early while a renewal is waiting.
 */
function wasDroppedEarly(hold: Hold, outage: MinorityOutage, history: History): boolean {
  const lostMs = hold.believedUntil.atMs;
  const renewalMs = roundsOf(history)
    .filter(({ worker, writes }) => worker === hold.worker && writes.some(isVote))
    .map(({ commands }) => sentAtMs(commands[0]))
    .find((atMs) => outage.fromMs <= atMs && atMs <= lostMs);
  if (hold.ending !== "lost" || renewalMs === undefined) return false;
  const asked = requestOf(history, hold.grant);
  return lostMs - renewalMs < PATIENT_SHARE * (asked.atMs + asked.ttlMs - renewalMs);
}

const holdsBefore = ({ worker, granted }: Hold, history: History): readonly Hold[] =>
  holdsOf(history).filter((one) => one.worker === worker && one.granted.seq < granted.seq);

/**
 * A release must free a quorum, and must not throw: in a `finally`, that error would replace the result of finished work.
 * It may run in the background, where it can wait unseen. So unless
 * error replies leave nothing to wait for, an earlier release must show that the call returns only after its work.
 */
function ofRelease(call: Call, holdId: string, run: Run): Setback | undefined {
  const { history } = run;
  const { worker, invoked, returned } = call;
  const outage = outageAt(worker, invoked.atMs, run);
  const hold = holdsById(history).get(holdId);
  if (outage === undefined || hold === undefined || returned === undefined) return undefined;
  // A lock need not release a lease that it has lost.
  if (endedDuringWork(hold)) return undefined;
  const wasFreed = (one: Hold): boolean => {
    const byMs = outage.fault.kind === "errors" ? Infinity : releasedAtMs(one, history);
    return keysOf(history, one).every((key) => key.end.kind === "deleted" && key.toMs <= byMs);
  };
  if (!holdsBefore(hold, history).some(wasFreed)) return undefined;

  const toMs = returned.moment.atMs;
  const blockedUntilMs = toMs + USEFUL_SHARE * requestOf(history, hold.grant).ttlMs;
  // A slow node still runs the release, and can then vote.
  const voters = outage.fault.kind === "slow-link" ? history.header.nodes : outage.healthy;
  const left = keysOf(history, hold).filter(
    (key) => voters.includes(key.node) && key.end.kind !== "deleted" && key.toMs > blockedUntilMs,
  );
  const hasFreed = voters.length - left.length >= history.header.quorum;
  const threw = hasFreed && wasSpared(hold, outage, history) && throwsFirstIn(call, history);
  if (hasFreed && !threw) return undefined;
  return {
    ...(threw && { threw }),
    kind: "gave-up",
    step: "release",
    worker,
    outage,
    call,
    fromMs: invoked.atMs,
    toMs,
    seqs: seqsOf(call),
  };
}

/** Whether this release threw, and none before it did. */
function throwsFirstIn(call: Call, history: History): boolean {
  const first = eventsOf(history, "lock-threw").find(({ method }) => method === "release");
  return (
    first?.worker === call.worker &&
    call.invoked.seq < first.seq &&
    first.seq < (call.returned?.moment.seq ?? 0)
  );
}

function releasedAtMs({ id }: Hold, history: History): number {
  const release = callsOf(history).find((call) => call.kind === "release" && call.hold === id);
  return release?.returned?.moment.atMs ?? -Infinity;
}

export const ttlOf = ({ id }: AcquireCall, history: History): number =>
  eventsOf(history, "acquire-invoked").find(({ call }) => call === id)?.ttlMs ?? history.header.ttlMs;

export const seqsOf = ({ invoked, returned }: Call): readonly number[] =>
  returned === undefined ? [invoked.seq] : [invoked.seq, returned.moment.seq];
