/** The rules of `redis:api` for acquires that fail: how long they take, what they report and what they leave. */
import { formatMs } from "../../checker.ts";
import { ownersOf } from "../../../evidence/keys/key-owners.ts";
import { touches } from "../../../evidence/reachability.ts";
import type { EventOf } from "../../../model/history/event.ts";
import { eventsOf } from "../../../model/history/events-of.ts";
import { isGuardKey } from "../../../evidence/keys/guard-silences.ts";
import type { History } from "../../../model/history/history.ts";
import { acquiresOf } from "../../../evidence/leases/calls.ts";
import { holdsByValue } from "../../../evidence/leases/holds.ts";
import { keyLives } from "../../../evidence/keys/key-lives.ts";
import { transfersOf } from "../../../evidence/leases/transfers.ts";
import {
  type Breach,
  CLEAN_UP_MS,
  type Client,
  returnMsOf,
  PROMPT_MS,
  SKEW_MAX,
  spanFrom,
} from "./client.ts";
import { replacedBy } from "./transfers.ts";

/** The longest pause before a delete that got an error reply is repeated. */
const REPEAT_PAUSE_MS = 2050;
/** The node timeouts for which a resume awaits its votes. */
const RESUME_TIMEOUT_COUNT = 20;

/**
 * A contended acquire must return soon after `waitMs`. It may take three more node timeouts: one in the local queue,
 * one for its last attempt, and one to check whether the blocking key is data and not a lock.
 */
export function* contendedWaits({ calls, plan, worker }: Client): Generator<Breach> {
  if (plan.faults.length > 0 || plan.deployment !== undefined || worker.client?.entry !== undefined) return;
  const boundMs = worker.waitMs + 3 * plan.settings.nodeTimeoutMs + PROMPT_MS;
  for (const call of calls)
    if (call.returned?.code === "contended" && returnMsOf(call) - call.invoked.atMs > boundMs)
      yield [call.invoked, `${call.id} waited for more than ${boundMs} ms`];
}

/**
 * The code of a failed acquire must be true. `contended` needs a node that answered "held", or no votes at all, which
 * means that a caller of the same process was in the way. `unavailable` must not occur in a run without any fault or
 * mismatch.
 */
export function* errorCodes({ history, plan, worker }: Client): Generator<Breach> {
  const { faults, deployment, settings, workers } = plan;
  const isAgreed = workers.every(
    ({ membership, client }) => !(membership ?? client?.reconfigures ?? client?.restartGuard),
  );
  const isCalm = faults.length === 0 && deployment === undefined && !settings.fencing && isAgreed;
  for (const event of eventsOf(history, "acquire-failed").filter((own) => own.worker === worker.id)) {
    const { call, code, votes = [] } = event;
    const isHeld = votes.length === 0 || votes.some((vote) => "reason" in vote && vote.reason === "held");
    if (code === "contended" ? !isHeld : code === "unavailable" && isCalm)
      yield [event, `${call} failed as "${code}" without such a cause`];
  }
}

/**
 * With the default timeout, an acquire must wait a tenth of its TTL, up to one second, before it gives up on silent
 * nodes. Workers with several callers are skipped, because a queued caller may report the votes of an earlier attempt.
 */
export function* timeouts({ calls, history, worker, skipMs }: Client): Generator<Breach> {
  if (worker.client?.defaultTimeout !== true || worker.client.callers !== undefined) return;
  for (const { id, invoked, returned } of calls) {
    const event = returned && history.events[returned.moment.seq];
    if (event?.kind !== "acquire-failed" || event.code !== "unavailable") continue;
    const { votes = [] } = event;
    const replyCount = votes.filter(({ kind }) => kind !== "unknown").length;
    const isSilent = votes.some((vote) => vote.kind === "unknown" && vote.cause === "no answer yet");
    const tookMs = (event.atMs - invoked.atMs) * SKEW_MAX + skipMs;
    if (isSilent && replyCount < history.header.quorum && tookMs < Math.min(worker.ttlMs / 10, 1000))
      yield [event, `${id} gave up on silent nodes after ${formatMs(event.atMs - invoked.atMs)} ms`];
  }
}

/** An acquire keeps trying for `waitMs`, and an abort ends it at once. */
export function* waits(client: Client): Generator<Breach> {
  const abortMs = (client.worker.client?.abortAfterMs ?? Infinity) * SKEW_MAX + PROMPT_MS;
  const mayBeMisuse =
    client.plan.deployment?.scripts !== undefined ||
    client.plan.workers.some(({ membership }) => membership) ||
    client.worker.client?.restartGuard !== undefined;
  for (const { id, invoked, returned } of client.calls.filter(({ kind }) => kind === "acquire")) {
    if (returned === undefined) continue;
    const tookMs = returned.moment.atMs - invoked.atMs;
    if (!client.isRunning(spanFrom(invoked.atMs, tookMs))) continue;
    if (tookMs > abortMs) yield [invoked, `${id} continued after its abort`];
    const isFinal = returned.code === "misuse" ? mayBeMisuse : (returned.code ?? "aborted") === "aborted";
    if (!isFinal && tookMs * SKEW_MAX + client.skipMs < client.worker.waitMs)
      yield [invoked, `${id} gave up after ${formatMs(tookMs)} ms`];
  }
}

/** The latest time at which the attempt or resume that wrote a key is decided. */
function decidedByMs(write: EventOf<"key-set">, history: History): number {
  const isResume = transfersOf(history).has(replacedBy(write, history) ?? "");
  const { nodeTimeoutMs, waitsAfterClockGain, hasOneTokenSequence } = history.header;
  const roundEndMs = write.atMs + (isResume ? RESUME_TIMEOUT_COUNT : 1) * nodeTimeoutMs * SKEW_MAX;
  // An attempt goes on after its round, if it waits for a late vote or draws a token from the nodes.
  const mayGoOn = waitsAfterClockGain === true || hasOneTokenSequence === true;
  return mayGoOn ? Math.max(roundEndMs, givenUpAtMs(write, history)) : roundEndMs;
}

/** The first sign that the attempt is over: its value is deleted somewhere, or all calls that it may belong to have ended. */
function givenUpAtMs({ value, resource, atMs }: EventOf<"key-set">, history: History): number {
  const deleted = eventsOf(history, "key-deleted").find(
    (one) => one.cause === "command" && one.value === value,
  );
  const owners = ownersOf(history, value);
  const calls = acquiresOf(history).filter(
    (call) => call.resource === resource && owners.includes(call.worker) && call.invoked.atMs <= atMs,
  );
  return Math.min(deleted?.atMs ?? Infinity, Math.max(...calls.map(returnMsOf)));
}

/** Once a value is released or its attempt has failed, the client must delete it from every node that it can reach. */
export function* unusedKeys(client: Client): Generator<Breach> {
  const { history, worker } = client;
  for (const { node, resource, value, fromMs, toMs, seqs } of keyLives(history)) {
    if (toMs - fromMs < CLEAN_UP_MS || isGuardKey(resource) || transfersOf(history).has(value)) continue;
    // A restart or a failover can bring back a key whose delete was confirmed.
    const origin = history.events[seqs[0] ?? -1];
    if (origin?.kind !== "key-set" || origin.cause !== "command") continue;
    // The key of the readiness probe is never deleted, because it expires after 1 ms. A backward clock jump can keep it
    // for longer, but it blocks no client.
    if (resource === "redlock:ready" && origin.expiresInMs === 1) continue;
    if (ownersOf(history, value).some((owner) => owner !== worker.id)) continue;
    const hold = holdsByValue(history).get(value);
    const release = eventsOf(history, "release-invoked").find((event) => event.hold === hold?.id);
    const span = spanFrom(toMs - CLEAN_UP_MS, CLEAN_UP_MS);
    if ((hold === undefined ? decidedByMs(origin, history) : (release?.atMs ?? Infinity)) > span.fromMs)
      continue;
    // If a delete gets an error reply, the client pauses before it repeats the delete. No reconnect tells it when the
    // errors have ended, so the key may stay for that whole pause.
    const pause = { fromMs: span.fromMs - REPEAT_PAUSE_MS * SKEW_MAX, toMs };
    if (client.errors.some((one) => one.node === node && one.toMs >= fromMs && touches(one, pause))) continue;
    // The drop-in entry never repeats a delete. So it is blamed only if it could reach the node for the key's whole
    // life.
    if (client.reaches(node, client.isDropIn ? { fromMs: fromMs - PROMPT_MS, toMs } : span))
      yield [origin, `the unused key set on ${node} at ${formatMs(fromMs)} stayed until ${formatMs(toMs)}`];
  }
}
