/**
 * The rules of `redis:api` for the restart guard. Each exported function is one rule. It reads one worker's part of the
 * history, and yields the events that break the rule. ../api-contract.ts lists the rules.
 *
 * The restart guard uses two keys on each node:
 * - The *guard key* names the server process, and the list of nodes that its clients use.
 * - The *quarantine key* exists while the node must not vote, because it may have lost the key of a running lease.
 *
 * For example, W1 uses the nodes A, B and C, and W2 uses C, D and E. Each can get a majority that shares no node with the
 * other's, so both could hold the lock. But C's guard key has W1's list, so C refuses W2's acquire as `mismatched`. That
 * vote is a *veto*: the acquire must fail, even if D and E have granted it.
 */
import { FAULT_KINDS, flushesNode } from "../../../model/faults/fault-catalogue.ts";
import type { EventOf, NodeName } from "../../../model/history/event.ts";
import { eventsAmong, eventsOf } from "../../../model/history/events-of.ts";
import { GUARD_KEY, QUARANTINE_KEY } from "../../../evidence/keys/guard-silences.ts";
import type { KeyLife } from "../../../evidence/keys/key-life.ts";
import { keyLives } from "../../../evidence/keys/key-lives.ts";
import type { SpanMs } from "../../../evidence/moment.ts";
import type { WorkerPlan } from "../../../model/workload/worker-plan.ts";
import {
  type Breach,
  CLEAN_UP_MS,
  type Client,
  hasOnly,
  isTargeted,
  PROMPT_MS,
  SKEW_MAX,
  spanFrom,
} from "./client.ts";
import { mayHaveLostKeys } from "./failovers.ts";

/** The value of a guard key: run ID, format version, node list, maximum TTL and durability. */
const GUARD_FORMAT = /^\S+ 1 (\[.+\]) (\d+) (?:durable|volatile)$/;

/**
 * A vote has this text if the node had no guard key when it voted. Such a vote reports no other node list, even if
 * another client writes its own list to the node right afterwards.
 */
const LACKS_GUARD = "it needs a new guard";

const CALL_RESULTS = ["acquire-granted", "acquire-failed", "extend-granted", "extend-failed"] as const;

/** After a veto, the client must grant no lock for as long as a lock under the other node list may be valid. */
export function* conflicts(client: Client): Generator<Breach> {
  const { history, worker, calls } = client;
  if (worker.client?.entry !== undefined) return;
  let vetoedUntilMs = 0;
  for (const result of eventsAmong(history, CALL_RESULTS)) {
    if (result.worker !== worker.id) continue;
    const invokedMs = calls.find(({ id }) => id === result.call)?.invoked.atMs ?? 0;
    const call = { fromMs: invokedMs, toMs: result.atMs };
    for (const vote of result.votes ?? []) {
      if (vote.kind !== "refused" || vote.reason !== "mismatched") continue;
      vetoedUntilMs = Math.max(vetoedUntilMs, vetoEndMs(client, vote, call) ?? 0);
    }
    const hasSucceeded = result.kind === "acquire-granted" || result.kind === "extend-granted";
    if (hasSucceeded && result.atMs < vetoedUntilMs)
      yield [result, `${result.call} succeeded despite a membership conflict`];
  }
}

/** When the veto of a `mismatched` vote ends. Returns `undefined` if the vote is only a refusal, and no veto. */
function vetoEndMs(
  client: Client,
  vote: { readonly node: NodeName; readonly found: string },
  call: SpanMs,
): number | undefined {
  const { history, worker, plan } = client;
  const guard = guardKeys(client).find(
    ({ node, fromMs, toMs }) => node === vote.node && fromMs <= call.toMs && call.toMs < toMs,
  );
  if (guard === undefined) return undefined;

  const [, storedList, storedMaxTtlMs] = GUARD_FORMAT.exec(guard.value) ?? [];
  const ownList = nodeListText(worker.membership ?? plan.nodes);
  if (storedList === undefined || storedList === ownList) return undefined;

  // A guard key that was reloaded from disk belongs to an earlier server process, and vetoes nothing.
  const creation = history.events[guard.seqs[0] ?? -1];
  const wasSetByClient = creation?.kind === "key-set" && creation.cause === "command";
  if (!wasSetByClient) return undefined;

  // The node may have voted just before it got this guard key. That is impossible if the key was there well before the
  // call, and all links were healthy.
  const mustHaveSeenGuard =
    guard.fromMs < call.fromMs - CLEAN_UP_MS &&
    reachesAllNodes(client, { fromMs: guard.fromMs, toMs: call.toMs });
  if (vote.found.includes(LACKS_GUARD) && !mustHaveSeenGuard) return undefined;

  // A lock under the other list can outlast the guard key by one maximum TTL. A client with a fast clock waits less.
  const maxTtlMs = Math.min(Number(storedMaxTtlMs), history.header.longestLifetimeMs ?? 0);
  return guard.toMs + maxTtlMs / SKEW_MAX;
}

/**
 * A veto may arrive after the other nodes have already granted the lock. The client must then end the lease promptly.
 * This is checked only while all links are healthy.
 */
export function* lateConflicts(client: Client): Generator<Breach> {
  const { worker, plan } = client;
  if (worker.membership !== undefined || plan.deployment !== undefined) return;
  const mayDisturbVotes = plan.faults.some(({ fault }) => "node" in fault && !flushesNode(fault.kind));
  if (mayDisturbVotes) return;

  const ownList = nodeListText(plan.nodes);
  const conflictingGuards = guardKeys(client).filter(({ value }) => !value.includes(ownList));
  for (const guard of conflictingGuards) {
    for (const { id, granted, believedUntil } of client.holds) {
      // This span is long enough for the acquire, the last vote, and the client's reaction to that vote.
      const span = spanFrom(granted.atMs - PROMPT_MS, 4 * PROMPT_MS);
      const mustHaveSeenVeto =
        guard.fromMs < span.fromMs && span.toMs < guard.toMs && reachesAllNodes(client, span);
      if (mustHaveSeenVeto && span.toMs < believedUntil.atMs)
        yield [granted, `${id} outlived a membership conflict on ${guard.node}`];
    }
  }
}

/** Clients of different releases share the guard keys, so the format of their value must not change. */
export function* guardFormat(client: Client): Generator<Breach> {
  for (const write of guardWrites(client, GUARD_KEY))
    if (!GUARD_FORMAT.test(write.value)) yield [write, `${write.node} got an unreadable guard`];
}

/** Only a fault, the first use or `reconfigure` starts a quarantine. */
export function* needlessQuarantines(client: Client): Generator<Breach> {
  const { deployment, workers } = client.plan;
  if (deployment?.firstUse !== undefined || workers.some((worker) => worker.client?.reconfigures)) return;
  const hasReplicas = deployment?.behind !== undefined;
  for (const write of guardWrites(client, QUARANTINE_KEY)) {
    const isJustified = hasReplicas
      ? mayHaveLostKeys(write.node, client)
      : isTargeted(write.node, client.plan);
    if (!isJustified) yield [write, `${write.node} was quarantined although it had lost nothing`];
  }
}

/**
 * A vote must not report a longer quarantine than was left when its call began. Workers with several callers are
 * skipped, because a queued caller may report the votes of an earlier attempt.
 */
export function* quarantineLengths({ calls, history, plan, worker }: Client): Generator<Breach> {
  if (!hasOnly(plan, "fail-back", ...FAULT_KINDS.filter(flushesNode)) || worker.client?.callers !== undefined)
    return;
  const quarantines = eventsOf(history, "key-set").filter(({ resource }) => resource === QUARANTINE_KEY);
  for (const { id, invoked, returned } of calls) {
    const result = returned && history.events[returned.moment.seq];
    if (result?.kind !== "acquire-failed" && result?.kind !== "acquire-granted") continue;
    const wrongVote = result.votes?.find((vote) => {
      if (!("leftMs" in vote)) return false;
      const onNode = quarantines.filter(({ node, seq }) => node === vote.node && seq < result.seq);
      if (onNode.length === 0) return false;
      // A failback can bring an earlier quarantine back while the vote is under way. So the latest end of all counts.
      const endMs = Math.max(...onNode.map(({ atMs, expiresInMs }) => atMs + (expiresInMs ?? Infinity)));
      const leftAtCallMs = Math.max(0, endMs - invoked.atMs);
      return vote.leftMs > leftAtCallMs + PROMPT_MS;
    });
    if (wrongVote !== undefined) yield [result, `${id} reported too long a quarantine of ${wrongVote.node}`];
  }
}

/**
 * A client with `firstUse: "trust"` must not wait for a quarantine of new nodes. This is checked only if no other
 * worker and no fault came before the client had started.
 */
export function* firstUse(client: Client): Generator<Breach> {
  const { calls, history, plan, worker } = client;
  if (plan.deployment?.firstUse !== "trust" || worker.client?.callers !== undefined) return;
  const [firstCall] = calls;
  if (firstCall === undefined || worker.startWhen.kind !== "at") return;

  const startUp = spanFrom(worker.startWhen.atMs, CLEAN_UP_MS);
  const otherStartsMs = plan.workers.filter((other) => other !== worker).map(earliestStartMs);
  const faultsMs = eventsOf(history, "fault-applied").map(({ atMs }) => atMs);
  const startsAlone = [...otherStartsMs, ...faultsMs].every((atMs) => atMs > startUp.fromMs + 3 * PROMPT_MS);
  const hasWaited = firstCall.invoked.atMs > startUp.toMs;
  if (startsAlone && client.isRunning(startUp) && hasWaited)
    yield [firstCall.invoked, `${worker.id} waited for new nodes although it trusts them`];
}

const earliestStartMs = ({ startWhen }: WorkerPlan): number => (startWhen.kind === "at" ? startWhen.atMs : 0);

/** A node list as a guard key stores it. */
const nodeListText = (nodes: readonly NodeName[]): string => JSON.stringify(nodes.toSorted());

const reachesAllNodes = (client: Client, span: SpanMs): boolean =>
  client.plan.nodes.every((node) => client.reaches(node, span));

const guardKeys = ({ history }: Client): readonly KeyLife[] =>
  keyLives(history).filter(({ resource }) => resource === GUARD_KEY);

/**
 * The writes to the guard key or the quarantine key. The rules run once for each worker, but these writes belong to no
 * worker. So only the first worker gets them, and each write is checked once.
 */
function guardWrites({ history, plan, worker }: Client, key: string): readonly EventOf<"key-set">[] {
  if (worker !== plan.workers[0]) return [];
  return eventsOf(history, "key-set").filter(({ resource }) => resource === key);
}
