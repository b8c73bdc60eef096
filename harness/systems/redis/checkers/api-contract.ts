/**
 * Checks the promises of docs/guarantees.md that only the public coordinator makes. They need the plan and exact
 * times, so they apply to generated schedules in whole-stack simulation.
 */
import { formatMs } from "../../../checkers/checker.ts";
import { RECONNECT_ALLOWANCE_MS, type SpanMs, touches } from "./reachability.ts";
import { type AcquireCall, acquiresOf, type Call, callsOf, partsOf } from "../../../model/history/calls.ts";
import type { NodeName } from "../../../model/history/event.ts";
import { eventsAmong, eventsOf } from "../../../model/history/events-of.ts";
import { GUARD_KEY, isGuardKey, QUARANTINE_KEY } from "../../../model/history/guard-silences.ts";
import type { History } from "../../../model/history/history.ts";
import { type Hold, holdsByValue, holdsOf } from "../../../model/history/holds.ts";
import type { KeyLife } from "../../../model/history/key-life.ts";
import { keyLives } from "../../../model/history/key-lives.ts";
import { endOfRun } from "../../../model/history/moment.ts";
import { linkOutages, nodeOutages, workerDeaths, workerPauses } from "../../../model/history/outages.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import type { WorkerPlan } from "../../../model/workload/worker-plan.ts";

/** Several round trips on healthy links, but less than any generated node timeout. */
const PROMPT_MS = 15;
/** Timers notice a suspension within this time. */
const WAKE_UP_MS = 100;
/** Enough for an attempt to time out and its delete to be repeated. */
const CLEAN_UP_MS = 250;
/** Covers the generated rates of a worker's clock. */
const SKEW_MAX = 1.06;
const OVERTAKE_MS = 500;
/** The coordinator rounds each suspension up by this much. */
const SUSPENSION_GRAIN_MS = 21;
const ROUNDING_MS = 0.01;
/** Run ID, format version, node list, maximum TTL and durability, as every release must be able to read them. */
const GUARD_FORMAT = /^\S+ 1 \[.+\] \d+ (?:durable|volatile)$/;

/** The first broken promise. */
export function findContractViolation(history: History, plan: RunPlan): string | undefined {
  const clients = plan.workers.map((worker) => new Client(worker, history, plan));
  const rules = [
    grants,
    signals,
    releases,
    tokens,
    waits,
    contendedWaits,
    queueOrder,
    overtaking,
    succession,
    promptCalls,
    renewals,
    reseeds,
    conflicts,
    quarantineLengths,
    firstUse,
  ];
  for (const client of clients.filter(({ isChecked }) => isChecked)) {
    const [violation] = rules.flatMap((rule) => [...rule(client)]);
    if (violation !== undefined) return violation;
  }
  const [wrongWrite] = guardWrites(history, plan);
  if (wrongWrite !== undefined) return wrongWrite;
  const left = keyLives(history).find((life) => isLeftBehind(life, clients, history));
  return (
    left &&
    `the unused key set on ${left.node} at ${formatMs(left.fromMs)} stayed until ${formatMs(left.toMs)}`
  );
}

const isTargeted = (node: NodeName, { faults }: RunPlan): boolean =>
  faults.some(({ fault }) => "node" in fault && fault.node === node);
/** True without faults too. Clocks, links and processes are then undisturbed, and all clients use scripts. */
const hasOnlyFailbacks = ({ faults, deployment }: RunPlan): boolean =>
  deployment === undefined && faults.every(({ fault }) => fault.kind === "fail-back");
const endOf = ({ returned }: Call): number => returned?.moment.atMs ?? Infinity;
const covers = ({ granted, believedUntil }: Hold, { fromMs, toMs }: SpanMs): boolean =>
  granted.atMs < fromMs && toMs < believedUntil.atMs;
const spanFrom = (fromMs: number, forMs: number): SpanMs => ({ fromMs, toMs: fromMs + forMs });

/** One worker's part of a history, and the faults that excuse it. */
class Client {
  readonly worker: WorkerPlan;
  readonly history: History;
  readonly plan: RunPlan;
  readonly holds: readonly Hold[];
  readonly calls: readonly Call[];
  /** The drop-in entry keeps the promises of redlock 5 instead. */
  readonly isChecked: boolean;
  readonly #endMs: number;

  constructor(worker: WorkerPlan, history: History, plan: RunPlan) {
    const isOwn = (item: { readonly worker: string }): boolean => item.worker === worker.id;
    this.worker = worker;
    this.history = history;
    this.plan = plan;
    this.holds = holdsOf(history).filter(isOwn);
    this.calls = callsOf(history).filter(isOwn);
    this.isChecked = worker.client?.entry !== "drop-in";
    const startMs = worker.startWhen.kind === "at" ? worker.startWhen.atMs : 0;
    this.#endMs = Math.min(
      workerDeaths(history).get(worker.id) ?? endOfRun(history.events).atMs,
      startMs + (worker.client?.closeAfterMs ?? Infinity) / SKEW_MAX,
    );
  }

  /** Neither paused, killed nor closed. */
  isRunning(span: SpanMs): boolean {
    return span.toMs < this.#endMs && !this.pauses.some((pause) => touches(pause, span));
  }

  /** How far the client's clock may skip ahead. */
  get skipMs(): number {
    const suspensions = this.plan.faults.filter(({ fault }) => fault.kind === "suspend-worker");
    return suspensions.length * SUSPENSION_GRAIN_MS + ROUNDING_MS;
  }

  get pauses(): readonly SpanMs[] {
    return workerPauses(this.history)
      .filter(({ worker }) => worker === this.worker.id)
      .map(({ fromMs, toMs }) => ({ fromMs, toMs: toMs + WAKE_UP_MS }));
  }

  /** Includes the time to drain a slow link and to reconnect. */
  outages(node: NodeName): readonly SpanMs[] {
    const drainMs = this.plan.faults.reduce(
      (sum, { fault }) => sum + (fault.kind === "slow-link" ? fault.latencyMs : 0),
      0,
    );
    return [
      ...nodeOutages(this.history).filter((outage) => outage.node === node),
      ...linkOutages(this.history).filter(
        (cut) => cut.workers.includes(this.worker.id) && cut.nodes.includes(node),
      ),
    ].map(({ fromMs, toMs }) => ({ fromMs, toMs: toMs + drainMs + RECONNECT_ALLOWANCE_MS }));
  }

  reaches(node: NodeName, span: SpanMs): boolean {
    return this.isRunning(span) && !this.outages(node).some((outage) => touches(outage, span));
  }

  /** Whether a quorum of nodes that no fault has touched holds the lock's keys at this time. */
  isSupported(hold: Hold, atMs: number): boolean {
    const { workers, settings } = this.plan;
    const supporters = keyLives(this.history).filter(
      ({ node, resource, value, fromMs }) =>
        value === hold.value &&
        resource === hold.resource &&
        fromMs <= hold.granted.atMs &&
        this.isRunning({ fromMs, toMs: atMs + PROMPT_MS }) &&
        this.outages(node).every((outage) => outage.fromMs > atMs + PROMPT_MS) &&
        !isTargeted(node, this.plan),
    );
    return (
      supporters.length >= settings.quorum && workers.every(({ membership }) => membership === undefined)
    );
  }
}

/** A grant has a quorum and time left, less drift. An extension neither shortens nor revives a lease. */
function* grants({ history, worker, skipMs }: Client): Generator<string> {
  const { quorum, driftFactor } = history.header;
  const deadlines = new Map<string, number>();
  for (const event of eventsAmong(history, ["acquire-granted", "extend-granted", "deadline-moved"])) {
    const { kind, hold, atMs } = event;
    const deadlineMs = event.deadlineMs ?? Infinity;
    const beforeMs = deadlines.get(hold);
    deadlines.set(hold, deadlineMs);
    if (event.worker !== worker.id || kind === "deadline-moved") continue;
    const yesCount = event.votes?.filter((vote) => vote.kind === "granted").length ?? quorum;
    if (yesCount < quorum && worker.membership === undefined)
      yield `${event.call} succeeded with ${yesCount} votes`;
    if (Math.min(deadlineMs, beforeMs ?? Infinity) < atMs) yield `${event.call} succeeded after the deadline`;
    if (deadlineMs < (beforeMs ?? 0) - skipMs) yield `${event.call} shortened the lease`;
    if (kind === "acquire-granted" && (event.remainingMs ?? 0) > worker.ttlMs * (1 - driftFactor) - 2)
      yield `${event.call} did not subtract the drift allowance`;
  }
}

function* signals(client: Client): Generator<string> {
  const aborts = eventsOf(client.history, "belief-ended");
  for (const { id, believedUntil } of client.holds) {
    const abortMs = aborts.find(({ hold }) => hold === id)?.atMs ?? Infinity;
    const dueMs = [believedUntil.atMs, ...client.pauses.map(({ toMs }) => toMs + 1)].find(
      (atMs) => atMs >= believedUntil.atMs && client.isRunning(spanFrom(atMs, PROMPT_MS)),
    );
    if (dueMs !== undefined && abortMs > dueMs + PROMPT_MS)
      yield `the signal of ${id} did not abort when its lease ended`;
  }
}

function* releases(client: Client): Generator<string> {
  for (const { hold: id, atMs, outcome, votes = [] } of eventsOf(client.history, "release-returned")) {
    const hold = client.holds.find((own) => own.id === id);
    if (hold === undefined) continue;
    const ending = eventsOf(client.history, "belief-ended").find((event) => event.hold === id)?.reason;
    const replyCount = votes.filter(({ kind }) => kind !== "unknown").length;
    if (ending !== "released" && outcome !== "expired")
      yield `${id} had ended, but its release was "${outcome}"`;
    if (outcome === "released" && replyCount < client.history.header.quorum)
      yield `the release of ${id} was confirmed by only ${replyCount} nodes`;
    const span = spanFrom(atMs - client.history.header.nodeTimeoutMs, client.history.header.nodeTimeoutMs);
    const failure = votes.find(
      (vote) => vote.kind === "unknown" && vote.roundTripMs !== undefined && client.reaches(vote.node, span),
    );
    if (failure !== undefined && hasOnlyFailbacks(client.plan))
      yield `the release of ${id} failed on ${failure.node} although it was healthy`;
    // A hand-off is unconfirmed if its successor aborts.
    const isCertain = ending === "released" && client.worker.client?.abortAfterMs === undefined;
    if (isCertain && outcome !== "released" && client.isSupported(hold, hold.believedUntil.atMs))
      yield `the release of ${id} was "${outcome}" although a quorum was healthy`;
  }
}

function* tokens({ history, plan, worker }: Client): Generator<string> {
  if (!plan.settings.fencing) return;
  for (const { id, returned, partOf } of acquiresOf(history).filter((call) => call.worker === worker.id)) {
    const event = returned && history.events[returned.moment.seq];
    if (partOf === undefined && event?.kind === "acquire-granted" && event.fencingToken === undefined)
      yield `${id} succeeded without a fencing token`;
  }
}

/** After `waitMs`, a contended acquire has one node timeout each for the queue, its attempt and the check for data. */
function* contendedWaits({ calls, plan, worker }: Client): Generator<string> {
  if (plan.faults.length > 0 || plan.deployment !== undefined || worker.client?.entry !== undefined) return;
  const boundMs = worker.waitMs + 3 * plan.settings.nodeTimeoutMs + PROMPT_MS;
  for (const call of calls)
    if (call.returned?.code === "contended" && endOf(call) - call.invoked.atMs > boundMs)
      yield `${call.id} waited for more than ${boundMs} ms`;
}

/** An acquire keeps trying for `waitMs`, and an abort ends it at once. */
function* waits(client: Client): Generator<string> {
  const abortMs = (client.worker.client?.abortAfterMs ?? Infinity) * SKEW_MAX + PROMPT_MS;
  const mayBeMisuse =
    client.plan.deployment?.scripts !== undefined || client.plan.workers.some(({ membership }) => membership);
  for (const { id, invoked, returned } of client.calls.filter(({ kind }) => kind === "acquire")) {
    if (returned === undefined) continue;
    const tookMs = returned.moment.atMs - invoked.atMs;
    if (!client.isRunning(spanFrom(invoked.atMs, tookMs))) continue;
    if (tookMs > abortMs) yield `${id} continued after its abort`;
    const isFinal = returned.code === "misuse" ? mayBeMisuse : (returned.code ?? "aborted") === "aborted";
    if (!isFinal && tookMs * SKEW_MAX + client.skipMs < client.worker.waitMs)
      yield `${id} gave up after ${formatMs(tookMs)} ms`;
  }
}

/** Callers of the other entries have a coordinator each. A pause or a token fault lets other callers go first. */
function queuedCalls({ pauses, worker, history }: Client): readonly AcquireCall[] {
  const isOrdered = pauses.length === 0 && (worker.client?.entry ?? worker.client?.tokenFault) === undefined;
  return isOrdered ? acquiresOf(history).filter((call) => call.worker === worker.id) : [];
}

/** A call whose wait is over leaves the queue before it checks whether a `held` key is data. It may die meanwhile. */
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

/** Only a waiter for several resources may be overtaken, and not at once if a local holder blocks it. */
function* queueOrder(client: Client): Generator<string> {
  const acquires = queuedCalls(client);
  for (const [index, call] of acquires.entries()) {
    if (call.returned === undefined || call.returned.code !== undefined) continue;
    for (const other of acquires.slice(0, index)) {
      if (other.resource !== call.resource || queuedUntilMs(other, client) <= endOf(call)) continue;
      const parts = partsOf(other, client.history);
      const waited = { fromMs: other.invoked.atMs, toMs: endOf(call) };
      const isEarly = (waited.toMs - waited.fromMs) * SKEW_MAX + client.skipMs < OVERTAKE_MS;
      const isBlocked = client.holds.some(
        (hold) => covers(hold, waited) && parts.some(({ resource }) => resource === hold.resource),
      );
      if (parts.length === 1 || (isEarly && isBlocked))
        yield `${call.id} overtook ${other.id} in the local queue`;
    }
  }
}

/** The first holder does not block a free resource through a waiter that wants both. Later holders may, for longer. */
function* overtaking(client: Client): Generator<string> {
  const { history, plan } = client;
  const acquires = queuedCalls(client);
  const [head, ...behind] = acquires.filter(({ partOf }) => partOf === undefined);
  // With only one waiter in between, the holder may be remote and the call may want several resources.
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
    if ((wanted.length > 1 && !isShort) || endOf(call) < span.toMs || !covers(first, span)) continue;
    if (!keyLives(history).some((life) => wanted.includes(life.resource) && life.fromMs < span.toMs))
      yield `${call.id} did not overtake a blocked waiter`;
  }
}

/** If a lock expires unreleased and no rival takes it, a local waiter does. */
function* succession(client: Client): Generator<string> {
  const { history, plan } = client;
  const acquires = queuedCalls(client);
  if (plan.faults.length > 0 || acquires.some(({ partOf }) => partOf !== undefined)) return;
  for (const { id, resource, believedUntil } of client.holds) {
    const span = spanFrom(believedUntil.atMs + PROMPT_MS, CLEAN_UP_MS);
    const waiter = acquires.find(
      (call) => call.resource === resource && call.invoked.atMs < span.fromMs && endOf(call) > span.toMs,
    );
    if (
      waiter !== undefined &&
      !keyLives(history).some((life) => life.resource === resource && touches(life, span))
    )
      yield `${waiter.id} kept waiting after ${id} had ended`;
  }
}

/** With a healthy quorum, an extension succeeds, and neither it nor a release waits for the other nodes. */
function* promptCalls(client: Client): Generator<string> {
  for (const call of client.calls) {
    const { id, invoked, returned } = call;
    const hold = client.holds.find((own) => "hold" in call && own.id === call.hold);
    if (hold === undefined || returned === undefined || !client.isSupported(hold, invoked.atMs)) continue;
    const mayAbort = call.kind === "release" && client.worker.client?.abortAfterMs !== undefined;
    if (!mayAbort && returned.moment.atMs - invoked.atMs > PROMPT_MS)
      yield `${id} waited although a quorum was healthy`;
    const isWrong =
      returned.code === "misuse" ? client.plan.deployment?.scripts === undefined : returned.code === "lost";
    if (isWrong) yield `${id} failed although a quorum held its key`;
  }
}

/** Renewal keeps a lock until `maxHoldMs`, and then stops. */
function* renewals(client: Client): Generator<string> {
  const { renews, maxHoldMs = Infinity, ttlMs } = client.worker;
  if (renews !== true) return;
  for (const hold of client.holds) {
    const heldMs = hold.believedUntil.atMs - hold.granted.atMs;
    if (!client.isSupported(hold, hold.believedUntil.atMs)) continue;
    if (hold.ending === "expired" && heldMs * SKEW_MAX < maxHoldMs) yield `${hold.id} was not renewed`;
    if (heldMs > (maxHoldMs + ttlMs) * SKEW_MAX) yield `${hold.id} was renewed beyond maxHoldMs`;
  }
}

function* reseeds(client: Client): Generator<string> {
  for (const { hold: id, atMs, votes = [] } of eventsOf(client.history, "extend-granted")) {
    const span = spanFrom(atMs - PROMPT_MS, 2 * PROMPT_MS);
    if (!client.holds.some((hold) => hold.id === id && hold.believedUntil.atMs > span.toMs)) continue;
    for (const { node } of votes.filter((vote) => vote.kind === "refused" && vote.reason === "missing")) {
      const hasKey = keyLives(client.history).some(
        (life) => life.node === node && life.resource !== GUARD_KEY && touches(life, span),
      );
      if (!hasKey && client.reaches(node, span))
        yield `the extension of ${id} did not restore its key on ${node}`;
    }
  }
}

/** After a node has reported another node list, only that node's vote allows a lock. */
function* conflicts({ history, worker }: Client): Generator<string> {
  if (worker.client?.entry !== undefined) return;
  const conflicting = new Set<NodeName>();
  const kinds = [
    "acquire-granted",
    "acquire-failed",
    "extend-granted",
    "extend-failed",
    "node-down",
    "key-deleted",
  ] as const;
  for (const event of eventsAmong(history, kinds)) {
    if (event.kind === "node-down" || (event.kind === "key-deleted" && event.resource === GUARD_KEY)) {
      // The node may now take this client's list.
      if (conflicting.has(event.node)) return;
    }
    if (!("worker" in event) || event.worker !== worker.id) continue;
    for (const vote of event.votes ?? [])
      if (vote.kind === "refused" && vote.reason === "mismatched") conflicting.add(vote.node);
    if (conflicting.size > 0 && event.kind.endsWith("granted"))
      yield `${event.call} succeeded despite a membership conflict`;
  }
}

/** A guard is always readable. Only a fault, the first use or `reconfigure` starts a quarantine. */
function* guardWrites(history: History, plan: RunPlan): Generator<string> {
  const mayQuarantineAll =
    plan.deployment?.firstUse !== undefined ||
    plan.workers.some(({ client }) => client?.reconfigures === true);
  for (const { node, resource, value } of eventsOf(history, "key-set")) {
    if (resource === GUARD_KEY && !GUARD_FORMAT.test(value)) yield `${node} got an unreadable guard`;
    if (resource === QUARANTINE_KEY && !mayQuarantineAll && !isTargeted(node, plan))
      yield `${node} was quarantined although it had lost nothing`;
  }
}

/** A vote reports no more of a quarantine than was left when its call began. Queued callers may share older votes. */
function* quarantineLengths({ calls, history, plan, worker }: Client): Generator<string> {
  if (!hasOnlyFailbacks(plan) || worker.client?.callers !== undefined) return;
  const starts = eventsOf(history, "key-set").filter(({ resource }) => resource === QUARANTINE_KEY);
  for (const { id, invoked, returned } of calls) {
    const event = returned && history.events[returned.moment.seq];
    if (event?.kind !== "acquire-failed") continue;
    const wrong = event.votes?.find((vote) => {
      const start = starts.findLast(({ node }) => node === vote.node);
      const endMs = (start?.atMs ?? 0) + (start?.expiresInMs ?? Infinity);
      return "leftMs" in vote && vote.leftMs > Math.max(0, endMs - invoked.atMs) + PROMPT_MS;
    });
    if (wrong !== undefined) yield `${id} reported too long a quarantine of ${wrong.node}`;
  }
}

/** A client that trusts new nodes, and has them to itself while it starts, waits for no quarantine. */
function* firstUse(client: Client): Generator<string> {
  const { calls, history, plan, worker } = client;
  const startOf = ({ startWhen }: WorkerPlan): number => (startWhen.kind === "at" ? startWhen.atMs : 0);
  if (plan.deployment?.firstUse !== "trust" || worker.client?.callers !== undefined) return;
  const span = spanFrom(startOf(worker), CLEAN_UP_MS);
  const isAlone = [
    ...plan.workers.filter((other) => other !== worker).map(startOf),
    ...eventsOf(history, "fault-applied").map(({ atMs }) => atMs),
  ].every((atMs) => atMs > span.fromMs + 3 * PROMPT_MS);
  if (
    worker.startWhen.kind === "at" &&
    isAlone &&
    client.isRunning(span) &&
    (calls[0]?.invoked.atMs ?? 0) > span.toMs
  )
    yield `${worker.id} waited for new nodes although it trusts them`;
}

/** A released or never granted value must go once its owner reaches the node. An unknown owner may be any worker. */
function isLeftBehind(life: KeyLife, clients: readonly Client[], history: History): boolean {
  if (life.toMs - life.fromMs < CLEAN_UP_MS || isGuardKey(life.resource)) return false;
  // A restart or a failover can bring back a key whose delete was confirmed.
  const origin = history.events[life.seqs[0] ?? -1];
  if (origin?.kind !== "key-set" || origin.cause !== "command") return false;
  // The readiness probe is left to expire, which a backward clock jump delays. It blocks nobody.
  if (life.resource === "redlock:ready" && origin.expiresInMs === 1) return false;
  const hold = holdsByValue(history).get(life.value);
  const release = eventsOf(history, "release-invoked").find((event) => event.hold === hold?.id);
  const span = spanFrom(life.toMs - CLEAN_UP_MS, CLEAN_UP_MS);
  if (hold !== undefined && (release?.atMs ?? Infinity) > span.fromMs) return false;
  return clients
    .filter(({ worker }) => hold === undefined || hold.worker === worker.id)
    .every((client) => client.isChecked && client.reaches(life.node, span));
}
