/** The rules of `redis:api` for grants, signals, renewal and release. */
import { formatMs } from "../../checker.ts";
import { touches } from "../../../evidence/reachability.ts";
import { acquiresOf } from "../../../evidence/leases/calls.ts";
import type { EventOf } from "../../../model/history/event.ts";
import { eventsAmong, eventsOf } from "../../../model/history/events-of.ts";
import { isGuardKey } from "../../../evidence/keys/guard-silences.ts";
import type { History } from "../../../model/history/history.ts";
import { keyLives } from "../../../evidence/keys/key-lives.ts";
import { transfersOf } from "../../../evidence/leases/transfers.ts";
import type { WorkerPlan } from "../../../model/workload/worker-plan.ts";
import { type Breach, type Client, hasOnly, PROMPT_MS, ROUNDING_MS, SKEW_MAX, spanFrom } from "./client.ts";

const EXPIRY_GRAIN_MS = 2;
/** The drop-in entry reports `expiration` in whole milliseconds. It rounds down both the wall clock and the time left. */
const EXPIRATION_ROUNDING_MS = 2;

/**
 * A grant must have a quorum, must come before its deadline, and must subtract the drift allowance. An extension must
 * neither shorten a lease nor revive an expired one.
 */
export function* grants({ history, plan, worker, quorum, skipMs, isDropIn }: Client): Generator<Breach> {
  const { driftFactor } = history.header;
  const hasTrueClock = !plan.faults.some(({ fault }) => /worker-clock|suspend/.test(fault.kind));
  const deadlinesMs = new Map<string, number>();
  for (const event of eventsAmong(history, ["acquire-granted", "extend-granted", "deadline-moved"])) {
    const { kind, hold, atMs } = event;
    const deadlineMs = event.deadlineMs ?? Infinity;
    const beforeMs = deadlinesMs.get(hold);
    deadlinesMs.set(hold, deadlineMs);
    if (event.worker !== worker.id || kind === "deadline-moved") continue;
    const yesCount = event.votes?.filter((vote) => vote.kind === "granted").length ?? quorum;
    if (yesCount < quorum) yield [event, `${event.call} succeeded with ${yesCount} votes`];
    if (Math.min(deadlineMs, (beforeMs ?? Infinity) + (isDropIn ? EXPIRATION_ROUNDING_MS : 0)) < atMs)
      yield [event, `${event.call} succeeded after the deadline`];
    // The drop-in entry may shorten a lease. As in redlock 5, its extension sets the remaining time, whatever that was
    // before.
    if (!isDropIn && deadlineMs < (beforeMs ?? 0) - skipMs)
      yield [event, `${event.call} shortened the lease`];
    if (kind === "acquire-granted" && (event.remainingMs ?? 0) > worker.ttlMs * (1 - driftFactor) - 2)
      yield [event, `${event.call} did not subtract the drift allowance`];
    const isRaised = kind === "extend-granted" && deadlineMs > (beforeMs ?? Infinity) + skipMs + 1;
    const ttlMs =
      kind === "acquire-granted" ? worker.ttlMs : isRaised ? longestExtensionMs(hold, history) : Infinity;
    if (hasTrueClock && deadlineMs - atMs + spentMs(event, worker) > ttlMs * (1 - driftFactor) + ROUNDING_MS)
      yield [event, `${event.call} counted more time than it had asked for, less drift`];
  }
}

/**
 * The time that the client must at least have subtracted from the TTL: its fastest round trip, plus the fixed 2 ms of
 * the drift allowance. It is 0 if extensions may run concurrently, because a vote may then belong to another extension.
 * It is 0 after a wait for a clock too, because the validity then counts from a later round.
 */
function spentMs({ votes = [] }: EventOf<"acquire-granted" | "extend-granted">, worker: WorkerPlan): number {
  const timesMs = votes.flatMap((vote) => (vote.kind === "granted" ? vote.roundTripMs : []));
  const isMixed = worker.extendMs > 0 && (worker.client?.call !== undefined || worker.renews === true);
  const hasWaited = votes.some((vote) => vote.kind === "granted" && vote.clockGainMs !== undefined);
  return timesMs.length === 0 || isMixed || hasWaited ? 0 : Math.min(...timesMs) + 2;
}

const longestExtensionMs = (id: string, history: History): number =>
  Math.max(...eventsOf(history, "extend-invoked").map(({ hold, ttlMs }) => (hold === id ? ttlMs : 0)));

/**
 * At each grant, a quorum of nodes must have a key that outlasts the deadline by the drift allowance. This rule
 * compares the expiries directly, so it finds a wrong deadline even if the holder releases long before it.
 */
export function* deadlines(client: Client): Generator<Breach> {
  const { history, plan, worker, quorum, holds } = client;
  if (plan.faults.some(({ fault }) => /clock|suspend/.test(fault.kind))) return;
  const ttlsMs = eventsAmong(history, ["acquire-invoked", "extend-invoked"])
    .filter((call) => call.worker === worker.id)
    .map(({ ttlMs }) => ttlMs);
  const allowanceMs = Math.min(...ttlsMs) * history.header.driftFactor + EXPIRY_GRAIN_MS / 2;
  const writes = Map.groupBy(eventsAmong(history, ["key-set", "key-raised"]), ({ value }) => value);
  for (const event of eventsAmong(history, ["acquire-granted", "extend-granted"])) {
    const { deadlineMs, seq } = event;
    const hold = holds.find(({ id }) => id === event.hold);
    if (hold?.value === undefined || typeof deadlineMs !== "number") continue;
    const lasting = (writes.get(hold.value) ?? []).filter(
      (write) =>
        write.resource === hold.resource &&
        write.seq < seq &&
        write.atMs + (write.expiresInMs ?? Infinity) >= deadlineMs + allowanceMs,
    );
    const call = { fromMs: event.atMs - worker.ttlMs, toMs: event.atMs };
    const hidden = plan.nodes.filter((node) => client.isHidden(node, call));
    const nodeCount = new Set([...lasting.map(({ node }) => node), ...hidden]).size;
    if (nodeCount < quorum)
      yield [
        event,
        `${event.call} gave a deadline of ${formatMs(deadlineMs)}, but only ${nodeCount} nodes had a key that outlasts it by the drift allowance`,
      ];
  }
}

/**
 * Renewals of many locks share one script call, whose answers and TTLs could be mixed up. So each vote must be true by
 * itself: the node has given this lock's key the TTL that was asked for, and not a longer one.
 */
export function* renewalVotes(client: Client): Generator<Breach> {
  const { history, plan, worker, holds, calls } = client;
  const isOnlyRenewed =
    worker.renews === true && worker.client?.entry === undefined && worker.client?.call === undefined;
  if (!isOnlyRenewed || plan.faults.some(({ fault }) => /clock|suspend/.test(fault.kind))) return;
  const writes = Map.groupBy(eventsAmong(history, ["key-set", "key-raised"]), ({ value }) => value);
  for (const event of eventsOf(history, "extend-granted").filter((own) => own.worker === worker.id)) {
    const hold = holds.find(({ id }) => id === event.hold);
    const asked = history.events[calls.find(({ id }) => id === event.call)?.invoked.seq ?? -1];
    if (hold?.value === undefined || asked?.kind !== "extend-invoked") continue;
    const own = (writes.get(hold.value) ?? []).filter(
      ({ resource, seq }) => resource === hold.resource && seq < event.seq,
    );
    const long = own.find((write) => write.kind === "key-raised" && write.expiresInMs > asked.ttlMs);
    if (long !== undefined) yield [long, `${hold.id} was renewed on ${long.node} for more than its TTL`];
    const lasting = own.filter(
      ({ atMs, expiresInMs }) =>
        atMs + (expiresInMs ?? Infinity) + EXPIRY_GRAIN_MS >= asked.atMs + asked.ttlMs,
    );
    const call = { fromMs: asked.atMs, toMs: event.atMs };
    for (const { node, kind } of event.votes ?? [])
      if (kind === "granted" && !lasting.some((write) => write.node === node) && !client.isHidden(node, call))
        yield [event, `${event.call} counted a vote of ${node}, which had not renewed its key`];
  }
}

export function* unsafeCalls({ history, plan, worker }: Client): Generator<Breach> {
  const [end] = eventsOf(history, "run-ended");
  if (worker === plan.workers[0] && end?.isUnsafeCall === true) yield [end, end.error ?? ""];
}

export function* signals(client: Client): Generator<Breach> {
  const aborts = eventsOf(client.history, "belief-ended");
  for (const { id, granted, believedUntil } of client.holds) {
    const abortMs = aborts.find(({ hold }) => hold === id)?.atMs ?? Infinity;
    const dueMs = [believedUntil.atMs, ...client.pauses.map(({ toMs }) => toMs + 1)].find(
      (atMs) => atMs >= believedUntil.atMs && client.isRunning(spanFrom(atMs, PROMPT_MS)),
    );
    if (dueMs !== undefined && abortMs > dueMs + PROMPT_MS)
      yield [granted, `the signal of ${id} did not abort when its lease ended`];
  }
}

/** A release or a hand-off ends the lease before any node gives up its key. */
export function* endsFirst({ history, holds }: Client): Generator<Breach> {
  for (const { id, value } of holds) {
    const deleted = eventsOf(history, "key-deleted").find(
      (key) => key.value === value && key.claimedValue === value,
    );
    const abortSeq = eventsOf(history, "belief-ended").find(({ hold }) => hold === id)?.seq ?? Infinity;
    if (deleted !== undefined && deleted.seq < abortSeq)
      yield [deleted, `${id} was deleted on ${deleted.node} before its signal aborted`];
  }
}

/**
 * `remainingMs()` reads the clock, so a caller that checks it does not write after its lease. The drop-in entry has
 * only a wall-clock time.
 */
export function* checkedWrites({ history, holds, worker }: Client): Generator<Breach> {
  if (!worker.checkBeforeWrite) return;
  for (const write of eventsOf(history, "write-invoked")) {
    const endMs = holds.find(({ id }) => id === write.hold)?.believedUntil.atMs ?? Infinity;
    if (write.atMs > endMs + EXPIRY_GRAIN_MS)
      yield [write, `${write.hold} reported time left after its lease`];
  }
}

const endingOf = (hold: string, history: History): string | undefined =>
  eventsOf(history, "belief-ended").find((event) => event.hold === hold)?.reason;

/**
 * The outcome of a release must be true. It is `expired` if the lease had already ended, and `released` only if a
 * quorum answered. The drop-in entry is exempt, because its release claims only that the keys are gone.
 */
export function* releaseOutcomes({ history, worker }: Client): Generator<Breach> {
  const { quorum } = history.header;
  for (const event of eventsOf(history, "release-returned").filter((own) => own.worker === worker.id)) {
    const { hold, outcome, votes } = event;
    const replyCount = votes?.filter(({ kind }) => kind !== "unknown").length ?? quorum;
    if (endingOf(hold, history) !== "released" && outcome !== "expired")
      yield [event, `${hold} had ended, but its release was "${outcome}"`];
    if (outcome === "released" && replyCount < quorum)
      yield [event, `the release of ${hold} was confirmed by only ${replyCount} nodes`];
  }
}

/** A release succeeds on healthy nodes. */
export function* releases(client: Client): Generator<Breach> {
  for (const event of eventsOf(client.history, "release-returned")) {
    const { hold: id, atMs, outcome, votes = [] } = event;
    const hold = client.holds.find((own) => own.id === id);
    if (hold === undefined || transfersOf(client.history).has(hold.value ?? "")) continue;
    const span = spanFrom(atMs - client.history.header.nodeTimeoutMs, client.history.header.nodeTimeoutMs);
    const failure = votes.find(
      (vote) => vote.kind === "unknown" && vote.roundTripMs !== undefined && client.reaches(vote.node, span),
    );
    if (failure !== undefined && hasOnly(client.plan, "fail-back"))
      yield [event, `the release of ${id} failed on ${failure.node} although it was healthy`];
    // A release may hand the lock to the next local caller. If that caller aborts, the release is unconfirmed although
    // the nodes are healthy. So workers that abort are skipped.
    const isCertain =
      hold.ending === "released" &&
      endingOf(id, client.history) === "released" &&
      client.worker.client?.abortAfterMs === undefined;
    if (isCertain && outcome !== "released" && client.isSupported(hold, hold.believedUntil.atMs))
      yield [event, `the release of ${id} was "${outcome}" although a quorum was healthy`];
  }
}

export function* tokens({ history, plan, worker }: Client): Generator<Breach> {
  if (!plan.settings.fencing) return;
  for (const { id, returned, partOf } of acquiresOf(history).filter((call) => call.worker === worker.id)) {
    const event = returned && history.events[returned.moment.seq];
    if (partOf === undefined && event?.kind === "acquire-granted" && event.fencingToken === undefined)
      yield [event, `${id} succeeded without a fencing token`];
  }
}

/** With a healthy quorum, an extension succeeds, and neither it nor a release waits for the other nodes. */
export function* promptCalls(client: Client): Generator<Breach> {
  for (const call of client.calls) {
    const { id, invoked, returned } = call;
    const hold = client.holds.find((own) => "hold" in call && own.id === call.hold);
    if (hold === undefined || returned === undefined || !client.isSupported(hold, invoked.atMs)) continue;
    const mayAbort = call.kind === "release" && client.worker.client?.abortAfterMs !== undefined;
    if (!mayAbort && returned.moment.atMs - invoked.atMs > PROMPT_MS)
      yield [invoked, `${id} waited although a quorum was healthy`];
    const isWrong =
      returned.code === "misuse" ? client.plan.deployment?.scripts === undefined : returned.code === "lost";
    if (isWrong) yield [invoked, `${id} failed although a quorum held its key`];
  }
}

/** Renewal keeps a lock until `maxHoldMs`, and then stops. */
export function* renewals(client: Client): Generator<Breach> {
  const { renews, maxHoldMs = Infinity, ttlMs } = client.worker;
  const { call, receives } = client.worker.client ?? {};
  // A worker that receives a transferred lock resumes it and does not call `using`, so it does not renew. A deployment
  // without scripts is skipped too, because there a change of the TTL stops renewal.
  const isUsing =
    call?.endsWith("using") === true && (receives ?? client.plan.deployment?.scripts) === undefined;
  if (renews !== true && !isUsing) return;
  for (const hold of client.holds) {
    const heldMs = hold.believedUntil.atMs - hold.granted.atMs;
    if (!client.isSupported(hold, hold.believedUntil.atMs)) continue;
    // A very short lease is excused: a slow token source may have used up the time in which it could have been renewed.
    if (hold.ending === "expired" && heldMs > PROMPT_MS && heldMs * SKEW_MAX < maxHoldMs)
      yield [hold.granted, `${hold.id} was not renewed`];
    if (heldMs > (maxHoldMs + ttlMs) * SKEW_MAX)
      yield [hold.granted, `${hold.id} was renewed beyond maxHoldMs`];
  }
}

const RESEEDED = ["missing", "quarantined"];

export function* reseeds(client: Client): Generator<Breach> {
  for (const { hold: id, atMs, seq, votes = [] } of eventsOf(client.history, "extend-granted")) {
    const span = spanFrom(atMs - PROMPT_MS, 2 * PROMPT_MS);
    if (!client.holds.some((hold) => hold.id === id && hold.believedUntil.atMs > span.toMs)) continue;
    for (const { node } of votes.filter((vote) => "reason" in vote && RESEEDED.includes(vote.reason))) {
      const hasKey = keyLives(client.history).some(
        (life) => life.node === node && !isGuardKey(life.resource) && touches(life, span),
      );
      if (!hasKey && client.reaches(node, span))
        yield [{ atMs, seq }, `the extension of ${id} did not restore its key on ${node}`];
    }
  }
}
