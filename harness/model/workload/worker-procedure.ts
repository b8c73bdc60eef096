/**
 * The workload: acquire, work, write, release, repeat. It records its own events, except the asynchronous
 * `belief-ended`, which the driver records.
 */
import type { CallId, HoldId, WorkerEvent, WorkerId } from "../history/event.ts";
import {
  acquire,
  askReplica,
  drawToken,
  extend,
  note,
  nowMs,
  read,
  release,
  remainingMs,
  renew,
  sleep,
  stamp,
  type WorkerProcedure,
  type WorkerResumption,
  write,
  type WriteEffect,
} from "./worker-effect.ts";
import type { WorkerPlan } from "./worker-plan.ts";
import { withoutAbsent } from "../without-absent.ts";

export interface TokenUse {
  /** Ask the lock for a token with each grant, and pass it to the resource. */
  readonly fencing: boolean;
  /** The resource needs a token. If a grant has none, the worker draws one from the lab's counter. */
  readonly needsToken?: boolean;
}

export function* worker(plan: WorkerPlan, { fencing, needsToken = false }: TokenUse): WorkerProcedure {
  const calls = callCounter(plan.id);
  let grantCount = 0;
  let before: WorkerHold | undefined;

  yield note({ kind: "worker-started", worker: plan.id });
  for (let cycle = 1; cycle <= plan.acquireCount; cycle += 1) {
    const isHandOver = before !== undefined;
    if (cycle > 1 && !isHandOver && plan.idleMs > 0) yield sleep(plan.idleMs);
    const askedMs = plan.timesAcquire === true ? yield* nowMs() : undefined;
    const hold = yield* take({ plan, fencing, calls, holdId: `${plan.id}/${grantCount + 1}`, isHandOver });
    before = undefined;
    if (hold === undefined) continue;
    grantCount += 1;
    const admitted = yield* admit(plan, hold, { askedMs, needsToken });
    if (admitted === undefined) yield note({ kind: "write-skipped", worker: plan.id, hold: hold.id });
    else yield* useResource({ plan, calls, hold: admitted });
    if (hold.assumedEndMs !== undefined) yield* keepToEnd(hold.assumedEndMs, plan);
    const isLast = grantCount === plan.grantsMax || cycle === plan.acquireCount;
    if (plan.handsOver === true && !isLast) before = hold;
    else yield* letGo({ plan, calls, hold });
    if (grantCount === plan.grantsMax) break;
  }
  yield note({ kind: "worker-finished", worker: plan.id });
}

interface WorkerHold {
  readonly id: HoldId;
  readonly fencingToken: string | undefined;
  /** The worker failed open, so there is nothing to extend or release. */
  readonly isUnlocked?: true;
  /** Set with `keepsLease`: the time on the worker's clock at which the lease ends if the lock reports no deadline. */
  readonly assumedEndMs?: number;
}

interface InHold {
  readonly plan: WorkerPlan;
  readonly calls: CallCounter;
  readonly hold: WorkerHold;
}

function* take(attempt: {
  readonly plan: WorkerPlan;
  readonly fencing: boolean;
  readonly calls: CallCounter;
  readonly holdId: HoldId;
  readonly isHandOver: boolean;
}): WorkerProcedure<WorkerHold | undefined> {
  const { plan, fencing, holdId: hold, isHandOver } = attempt;
  const { id: worker, resource, ttlMs, waitMs, keepsLease } = plan;
  const call = attempt.calls.next();

  yield note({ kind: "acquire-invoked", worker, call, resource, ttlMs, waitMs });
  const askedMs = keepsLease === undefined ? 0 : yield* nowMs();
  const answer = yield* acquire({ resource, ttlMs, waitMs, fencing, hold, isHandOver });
  if (answer.kind === "failed" && plan.failsOpen === true && answer.code === "unavailable") {
    yield note({ kind: "acquire-granted", worker, call, hold, resource, deadlineMs: null, votes: [] });
    return { id: hold, fencingToken: undefined, isUnlocked: true };
  }
  if (answer.kind === "failed") {
    yield note(failedEvent(answer, { worker, call, resource }));
    return undefined;
  }
  // The clock is read before the grant is noted, because that note may start a pause.
  const grantedMs = keepsLease === undefined ? 0 : yield* nowMs();
  yield note(grantedEvent(answer, { worker, call, hold, resource }));
  if (keepsLease === undefined) return { id: hold, fencingToken: answer.fencingToken };
  const setMs = Math.max(askedMs, grantedMs - keepsLease.replyMs);
  return {
    id: hold,
    fencingToken: answer.fencingToken,
    assumedEndMs: setMs + (keepsLease.renewedMs ?? keepsLease.assumedMs),
  };
}

/**
 * Adds the safeguards that an application puts between a grant and its work. Returns `undefined` if one of them
 * forbids the work.
 */
function* admit(
  plan: WorkerPlan,
  hold: WorkerHold,
  { askedMs, needsToken }: { readonly askedMs: number | undefined; readonly needsToken: boolean },
): WorkerProcedure<WorkerHold | undefined> {
  if (hold.isUnlocked) return hold;
  if (askedMs !== undefined && (yield* nowMs()) - askedMs >= plan.ttlMs) return undefined;
  return needsToken && hold.fencingToken === undefined ? yield* addToken(plan, hold) : hold;
}

/**
 * A worker that is paused between its grant and the draw gets a newer token than the rival that has taken over. So the
 * worker checks its lock after the draw. A lock that reports neither a deadline nor a loss always passes that check.
 */
function* addToken(plan: WorkerPlan, hold: WorkerHold): WorkerProcedure<WorkerHold | undefined> {
  const { id: worker, resource, tokenAfterMs = 0 } = plan;

  if (tokenAfterMs > 0) yield sleep(tokenAfterMs);
  const fencingToken = yield* drawToken(resource);
  yield note({ kind: "token-drawn", worker, hold: hold.id, fencingToken });
  return (yield* remainingMs()) > 0 ? { ...hold, fencingToken } : undefined;
}

/** How often in one TTL a holder asks whether its renewing lock is lost. */
const LOOKS_PER_TTL = 10;

function* keepToEnd(assumedEndMs: number, { keepsLease, ttlMs }: WorkerPlan): WorkerProcedure {
  if (keepsLease?.renewedMs === undefined) {
    const reportedMs = yield* remainingMs();
    const leftMs = Math.floor(reportedMs < Infinity ? reportedMs : assumedEndMs - (yield* nowMs()));
    if (leftMs > 0) yield sleep(leftMs);
    return;
  }
  for (;;) {
    const leftMs = Math.floor(Math.min(yield* remainingMs(), assumedEndMs - (yield* nowMs())));
    if (leftMs <= 0) return;
    yield sleep(Math.min(leftMs, Math.ceil(ttlMs / LOOKS_PER_TTL)));
  }
}

function* useResource({ plan, calls, hold }: InHold): WorkerProcedure {
  const { id: worker, ttlMs, maxHoldMs } = plan;

  yield note({ kind: "section-entered", worker, hold: hold.id });
  if (plan.renews) yield renew({ ttlMs, maxHoldMs, hold: hold.id });
  const basis = yield* takeBasis(plan, hold);
  const isDone = yield* work({ plan, calls, hold });
  const mayWrite = isDone && basis !== "refused" && (yield* checksLock(plan));
  if (mayWrite) yield* writeOnce(plan, hold, basis);
  else yield note({ kind: "write-skipped", worker, hold: hold.id });
  if (plan.lingerMs > 0) yield sleep(yield* withinLease(plan.lingerMs, plan, hold));
  yield note({ kind: "section-left", worker, hold: hold.id });
}

/** Returns false if the worker gave up its job. A second failed renewal in a row leaves too little of the lease. */
function* work({ plan, calls, hold }: InHold): WorkerProcedure<boolean> {
  const { extendsEveryMs } = plan;
  const workMs = yield* withinLease(plan.workMs, plan, hold);
  if (extendsEveryMs === undefined || hold.isUnlocked) {
    if (workMs > 0) yield sleep(workMs);
    if (plan.extendMs > 0 && !hold.isUnlocked) yield* keep({ plan, calls, hold });
    return true;
  }
  let failures = 0;
  for (
    let leftMs = workMs;
    leftMs > 0 && (failures < 2 || plan.failsOpen === true);
    leftMs -= extendsEveryMs
  ) {
    yield sleep(Math.min(leftMs, extendsEveryMs));
    if (leftMs > extendsEveryMs) failures = (yield* keep({ plan, calls, hold })) ? 0 : failures + 1;
  }
  return failures < 2 || plan.failsOpen === true;
}

function* withinLease(wantedMs: number, { spareMs }: WorkerPlan, hold: WorkerHold): WorkerProcedure<number> {
  if (spareMs === undefined || hold.isUnlocked) return wantedMs;
  const usableMs = Math.floor((yield* remainingMs()) - spareMs);
  return Math.max(0, Math.min(wantedMs, usableMs));
}

/** The basis of a write: nothing, an earlier read, or a stamp. */
type Basis = Pick<WriteEffect, "basedOn" | "ifStamped">;

const NOTHING: Basis = {};

function* takeBasis(
  { resource, readsFirst, stampsFirst }: WorkerPlan,
  { id: hold, fencingToken }: WorkerHold,
): WorkerProcedure<Basis | "refused"> {
  if (stampsFirst) {
    yield stamp({ resource, hold });
    return { ifStamped: true };
  }
  if (!readsFirst) return NOTHING;
  const seen = yield* read({ resource, hold, fencingToken });
  return seen === undefined ? "refused" : { basedOn: seen.saw };
}

/** The optional check before the write. */
function* checksLock({ checkBeforeWrite, checksReplica }: WorkerPlan): WorkerProcedure<boolean> {
  if (checksReplica) return yield* askReplica();
  return !checkBeforeWrite || (yield* remainingMs()) > 0;
}

/** Returns whether the lock was extended. */
function* keep({ plan, calls, hold: { id: hold } }: InHold): WorkerProcedure<boolean> {
  const { id: worker, extendMs: ttlMs } = plan;
  const call = calls.next();

  yield note({ kind: "extend-invoked", worker, call, hold, ttlMs });
  const answer = yield* extend(ttlMs);
  if (answer.kind === "failed") yield note({ ...answer, kind: "extend-failed", worker, call, hold });
  else yield note(extendedEvent(answer, { worker, call, hold }));
  return answer.kind !== "failed";
}

function* writeOnce(
  { id: worker, resource }: WorkerPlan,
  { id: hold, fencingToken }: WorkerHold,
  { basedOn, ifStamped }: Basis,
): WorkerProcedure {
  const id = `${hold}.1`;

  yield note({ kind: "write-invoked", worker, hold, write: id });
  const accepted = yield* write({ resource, hold, write: id, fencingToken, basedOn, ifStamped });
  yield note({ kind: "write-returned", worker, hold, write: id, accepted });
}

function* letGo({ plan: { id: worker }, calls, hold: { id: hold, isUnlocked } }: InHold): WorkerProcedure {
  if (isUnlocked) {
    yield note({ kind: "belief-ended", worker, hold, reason: "released" });
    return;
  }
  const call = calls.next();

  yield note({ kind: "release-invoked", worker, call, hold });
  yield note(releasedEvent(yield* release(), { worker, call, hold }));
}

interface CallCounter {
  readonly next: () => CallId;
}

function callCounter(workerId: string): CallCounter {
  let count = 0;
  return {
    next: () => {
      count += 1;
      return `${workerId}#${count}`;
    },
  };
}

// Complete results are copied field by field: a spread is ten times slower, and this is the simulator's hot path.

type AnswerOf<Kind extends WorkerResumption["kind"]> = Extract<WorkerResumption, { readonly kind: Kind }>;

interface Asked {
  readonly worker: WorkerId;
  readonly call: CallId;
  readonly hold: HoldId;
  readonly resource: string;
}

function grantedEvent(answer: AnswerOf<"granted">, asked: Asked): WorkerEvent {
  const { worker, call, hold, resource } = asked;
  const { value, deadlineMs, remainingMs, fencingToken, votes } = answer;
  const isWhole =
    value !== undefined && deadlineMs !== undefined && remainingMs !== undefined && votes !== undefined;
  if (!isWhole || fencingToken !== undefined) return { ...answer, kind: "acquire-granted", ...asked };
  return {
    kind: "acquire-granted",
    worker,
    call,
    hold,
    resource,
    value,
    deadlineMs,
    remainingMs,
    votes,
  };
}

function failedEvent(
  { code, votes, error, attemptedAtMs }: AnswerOf<"failed">,
  { worker, call, resource }: Omit<Asked, "hold">,
): WorkerEvent {
  if (error !== undefined || attemptedAtMs !== undefined)
    return {
      kind: "acquire-failed",
      worker,
      call,
      resource,
      code,
      ...withoutAbsent({ error, attemptedAtMs }),
    };
  if (votes === undefined) return { kind: "acquire-failed", worker, call, resource, code };
  return { kind: "acquire-failed", worker, call, resource, code, votes };
}

export function extendedEvent(
  answer: AnswerOf<"extended">,
  { worker, call, hold }: Omit<Asked, "resource">,
): WorkerEvent {
  const { deadlineMs, undecidedAtMs, votes } = answer;
  const isWhole = deadlineMs !== undefined && votes !== undefined;
  if (!isWhole || undecidedAtMs !== undefined) {
    return { ...answer, kind: "extend-granted", worker, call, hold };
  }
  return { kind: "extend-granted", deadlineMs, votes, worker, call, hold };
}

function releasedEvent(
  { outcome, votes, wasLost }: AnswerOf<"released">,
  { worker, call, hold }: Omit<Asked, "resource">,
): WorkerEvent {
  if (votes === undefined) return { kind: "release-returned", worker, call, hold, outcome };
  if (wasLost === true) return { kind: "release-returned", worker, call, hold, outcome, votes, wasLost };
  return { kind: "release-returned", worker, call, hold, outcome, votes };
}
