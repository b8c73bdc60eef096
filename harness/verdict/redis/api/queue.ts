/** The rules of `redis:api` for the callers of one process. */
import { touches } from "../../../evidence/reachability.ts";
import { type AcquireCall, acquiresOf, partsOf } from "../../../evidence/leases/calls.ts";
import { eventsOf } from "../../../model/history/events-of.ts";
import { type Hold, holdsOf } from "../../../evidence/leases/holds.ts";
import { keyLives } from "../../../evidence/keys/key-lives.ts";
import { workerDeaths } from "../../../evidence/outages.ts";
import { transfersOf } from "../../../evidence/leases/transfers.ts";
import {
  type Breach,
  CLEAN_UP_MS,
  type Client,
  covers,
  returnMsOf,
  PROMPT_MS,
  ROUNDING_MS,
  SKEW_MAX,
  spanFrom,
} from "./client.ts";
import { replacedBy } from "./transfers.ts";

const OVERTAKE_MS = 500;
const HAND_OFFS_MAX = 8;
const STREAK_MS = 750;
const TURN_MS = 30;

/**
 * The acquires that must keep the order of the local queue. There are none if the worker uses a compatibility entry,
 * where each caller has its own coordinator. There are also none if a pause or a resume may change the order, or if a
 * waiter may fail for a reason of its own: its token, or a clock's gain that is too long for it.
 */
function queuedCalls({ pauses, worker, history, plan }: Client): readonly AcquireCall[] {
  const { entry, tokenFault, receives } = worker.client ?? {};
  const { waitsAfterClockGain, hasOneTokenSequence } = history.header;
  const mayLackToken = tokenFault !== undefined || (hasOneTokenSequence === true && plan.faults.length > 0);
  const mayFailAlone = mayLackToken || waitsAfterClockGain === true;
  const isOrdered = pauses.length === 0 && entry === undefined && !mayFailAlone && receives !== "resume";
  return isOrdered ? acquiresOf(history).filter((call) => call.worker === worker.id) : [];
}

/**
 * The time until which the call was certainly in the local queue. That is usually its return. But a call that gives up
 * on a `held` key first leaves the queue, and then checks whether the key is data. It returns up to one node timeout
 * later, or never, if its worker is killed meanwhile.
 */
function queuedUntilMs(call: AcquireCall, { history, skipMs }: Client): number {
  const end = history.events[call.returned?.moment.seq ?? -1];
  const mayHaveRead =
    end?.kind === "acquire-failed" &&
    end.code === "contended" &&
    (end.votes ?? []).some((vote) => vote.kind === "refused" && vote.reason === "held");
  if (end !== undefined && !mayHaveRead) return end.atMs;
  const endMs = end?.atMs ?? workerDeaths(history).get(call.worker) ?? Infinity;
  const waitEndMs = call.invoked.atMs + (call.waitMs - skipMs) / SKEW_MAX;
  return Math.max(waitEndMs, endMs - history.header.nodeTimeoutMs * SKEW_MAX);
}

/**
 * The callers of one process get a resource in the order in which they asked. Only a waiter for several resources may
 * be overtaken. If a holder in the same process blocks that waiter, it keeps its place for at least `OVERTAKE_MS`.
 */
export function* queueOrder(client: Client): Generator<Breach> {
  const acquires = queuedCalls(client);
  for (const [index, call] of acquires.entries()) {
    if (call.returned === undefined || call.returned.code !== undefined) continue;
    for (const other of acquires.slice(0, index)) {
      if (other.resource !== call.resource || queuedUntilMs(other, client) <= returnMsOf(call)) continue;
      const parts = partsOf(other, client.history);
      const waited = { fromMs: other.invoked.atMs, toMs: returnMsOf(call) };
      const isEarly = (waited.toMs - waited.fromMs) * SKEW_MAX + client.skipMs < OVERTAKE_MS;
      const isBlocked = client.holds.some(
        (hold) => covers(hold, waited) && parts.some(({ resource }) => resource === hold.resource),
      );
      if (parts.length === 1 || (isEarly && isBlocked))
        yield [call.invoked, `${call.id} overtook ${other.id} in the local queue`];
    }
  }
}

/**
 * A blocked waiter must not keep others from a free resource. For example, one caller holds X, a second waits for X and
 * Y, and a third asks for Y alone. The third must overtake the second in time. This is checked only during the first
 * hold, because a waiter may keep its place for longer behind later holders.
 */
export function* overtaking(client: Client): Generator<Breach> {
  const { history, plan } = client;
  const acquires = queuedCalls(client);
  const [head, ...behind] = acquires.filter(({ partOf }) => partOf === undefined);
  // The simplest case has three calls: the first asks for one resource, the second waits, and the third should
  // overtake. Only there may the holder be in another process, and the third call ask for several resources.
  const isShort = head !== undefined && partsOf(head, history).length === 1 && behind.length === 2;
  const first = isShort
    ? holdsOf(history).find(({ resource }) => resource === head.resource)
    : client.holds[0];
  const isSimple =
    plan.faults.length === 0 &&
    plan.deployment === undefined &&
    (isShort || new Set(acquires.map(({ resource }) => resource)).size === 2);
  if (first === undefined || !isSimple) return;
  for (const call of acquires) {
    const span = spanFrom(call.invoked.atMs, 2 * (OVERTAKE_MS + PROMPT_MS));
    const wanted = partsOf(call, history).map(({ resource }) => resource);
    if ((wanted.length > 1 && !isShort) || returnMsOf(call) < span.toMs || !covers(first, span)) continue;
    if (!keyLives(history).some((life) => wanted.includes(life.resource) && life.fromMs < span.toMs))
      yield [call.invoked, `${call.id} did not overtake a blocked waiter`];
  }
}

/** If a lock expires unreleased and no rival takes it, a local waiter does. */
export function* succession(client: Client): Generator<Breach> {
  const { history, plan } = client;
  const acquires = queuedCalls(client);
  if (plan.faults.length > 0 || acquires.some(({ partOf }) => partOf !== undefined)) return;
  for (const { id, resource, believedUntil } of client.holds) {
    const span = spanFrom(believedUntil.atMs + PROMPT_MS, CLEAN_UP_MS);
    const waiter = acquires.find(
      (call) => call.resource === resource && call.invoked.atMs < span.fromMs && returnMsOf(call) > span.toMs,
    );
    if (
      waiter !== undefined &&
      !keyLives(history).some((life) => life.resource === resource && touches(life, span))
    )
      yield [waiter.invoked, `${waiter.id} kept waiting after ${id} had ended`];
  }
}

/**
 * With turn-taking, a process that has held a resource for 750 ms in a row must pause, so that other processes get a
 * turn. A failed call may reset that count, so only the holds before the first failure are checked.
 */
export function* turns({ worker, plan, holds, calls }: Client): Generator<Breach> {
  const { turnTaking, call, transfers, receives, tokenFault } = worker.client ?? {};
  if (turnTaking !== true || call === "try-acquire" || (transfers ?? receives ?? tokenFault) !== undefined)
    return;
  if (plan.faults.length > 0 || calls.some((one) => "partOf" in one && one.partOf !== undefined)) return;
  const failedMs = Math.min(...calls.filter(({ returned }) => returned?.code !== undefined).map(returnMsOf));
  let streakMs = 0;
  let before: Hold | undefined;
  for (const hold of holds.filter(
    ({ resource, granted }) => resource === worker.resource && granted.atMs < failedMs,
  )) {
    if (before?.ending !== "released" || hold.granted.atMs >= before.believedUntil.atMs + TURN_MS)
      streakMs = 0;
    if (streakMs > STREAK_MS + ROUNDING_MS) yield [hold.granted, `${hold.id} left other processes no turn`];
    streakMs += hold.believedUntil.atMs - hold.granted.atMs;
    before = hold;
  }
}

/** After eight hand-offs in a row, the lock is released. A resume starts the count again. */
export function* handOffs({ history, holds, worker }: Client): Generator<Breach> {
  const sets = Map.groupBy(eventsOf(history, "key-set"), ({ value }) => value);
  const counts = new Map<string | undefined, number>();
  for (const { id, value, granted } of holds) {
    const replaced = (sets.get(value ?? "") ?? [])
      .map((set) => replacedBy(set, history))
      .find((old) => old !== undefined && old !== value && !transfersOf(history).has(old));
    const count = replaced === undefined ? 0 : (counts.get(replaced) ?? 0) + 1;
    counts.set(value, count);
    if (count > HAND_OFFS_MAX)
      yield [granted, `${worker.id} handed a lock on ${count} times in a row, to ${id}`];
  }
}
