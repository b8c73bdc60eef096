/**
 * The `progress` checker. An uncontended worker that can reach a quorum must acquire a free lock within one retry
 * delay and one round after leftover keys expire. Contended periods are not checked, because votes may split.
 */
import { type AcquireCall, acquiresOf, partsOf } from "../../../model/history/calls.ts";
import { eventsAmong } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { keyLives } from "../../../model/history/key-lives.ts";
import { endOfRun } from "../../../model/history/moment.ts";
import { linkOutages } from "../../../model/history/outages.ts";
import { type Evidence, formatMs, type Verdict, verdictFromEvidence } from "../../../checkers/checker.ts";
import { type SpanMs, touches } from "./reachability.ts";
import { areOfDifferentCallers, countFromStart, hindrancesOf } from "./unhindered.ts";

/** A span in which nothing blocked a call. */
interface Opportunity {
  readonly call: AcquireCall;
  readonly span: SpanMs;
}

/** The time by which all keys set up to `setByMs` are gone. */
type KeysGoneAt = (resource: string, setByMs: number) => number;

export function checkProgress(history: History): Verdict {
  const failed = acquiresOf(history).filter(isUnsuccessful);
  if (failed.length === 0) return verdictFromEvidence([]);
  const { unhindered } = hindrancesOf(history);
  const keysGoneAt = readKeys(history);
  const timelineEndMs = endOfTimeline(history);
  return verdictFromEvidence(
    failed.flatMap((call) => {
      const opportunities = unhindered(call, timelineEndMs).map(({ fromMs, toMs }): Opportunity => {
        const goneAtMs = partsOf(call, history).map(({ resource }) => keysGoneAt(resource, fromMs));
        return { call, span: { fromMs: Math.max(...goneAtMs), toMs } };
      });
      return opportunities
        .filter(
          (opportunity) => hasTimeEnough(opportunity, history) && !metLateCommands(opportunity, history),
        )
        .slice(0, 1)
        .map(evidenceOf);
    }),
  );
}

/** True for failed and unfinished calls, except aborts and misuse. */
function isUnsuccessful({ returned }: AcquireCall): boolean {
  return returned === undefined || returned.code === "contended" || returned.code === "unavailable";
}

/** A call needs one retry delay and one round, unless it was unblocked from start to end. */
function hasTimeEnough(opportunity: Opportunity, history: History): boolean {
  const { header } = history;
  const { invoked, returned } = opportunity.call;
  const { span } = opportunity;
  const isWholeCall = span.fromMs === invoked.atMs && span.toMs === returned?.moment.atMs;
  if (
    isWholeCall &&
    !mayBeQueued(opportunity, history) &&
    !mayMeetLateCommands(opportunity, history) &&
    !metLateKeys(opportunity, history)
  )
    return true;
  return span.toMs - span.fromMs > header.retryCapMs + header.nodeTimeoutMs + header.schedulingGraceMs;
}

/** A caller makes no attempt while another one in its process is ahead of it, even if that one is between retries. */
function mayBeQueued({ call }: Opportunity, history: History): boolean {
  return acquiresOf(history).some(
    (other) =>
      other.worker === call.worker && other.resource === call.resource && areOfDifferentCallers(call, other),
  );
}

/** Commands sent over a faulty link may arrive long after the contender's call ended. */
function mayMeetLateCommands({ call, span }: Opportunity, history: History): boolean {
  return linkOutages(history).some(
    (outage) => outage.workers.some((worker) => worker !== call.worker) && touches(outage, span),
  );
}

/** Without recorded votes, any node may have refused because of a contender's aborted round. */
function mayMeetAbortedRound(call: AcquireCall, history: History): boolean {
  const failure = call.returned && history.events[call.returned.moment.seq];
  if (failure?.kind !== "acquire-failed" || failure.code !== "contended" || failure.votes !== undefined)
    return false;
  const before = { fromMs: call.invoked.atMs - history.header.nodeTimeoutMs, toMs: call.invoked.atMs };
  return acquiresOf(history).some(
    ({ worker, resource, returned }) =>
      worker !== call.worker &&
      partsOf(call, history).some((part) => part.resource === resource) &&
      returned?.code === "aborted" &&
      returned.moment.atMs >= before.fromMs &&
      returned.moment.atMs <= before.toMs,
  );
}

/** Whether a refusing node received a key during the call, from a contender that had already given up. */
function metLateKeys({ call, span }: Opportunity, history: History): boolean {
  const holders = mayMeetAbortedRound(call, history) ? history.header.nodes : holdersAgainst(call, history);
  const resources = partsOf(call, history).map(({ resource }) => resource);
  return keyLives(history).some(
    ({ node, resource, fromMs }) =>
      resources.includes(resource) && fromMs >= span.fromMs && fromMs <= span.toMs && holders.includes(node),
  );
}

/** Whether every refusing node had a faulty link to a contender, whose commands may have arrived late. */
function metLateCommands({ call, span }: Opportunity, history: History): boolean {
  const broken = linkOutages(history).filter(
    ({ workers, fromMs }) => fromMs <= span.toMs && workers.some((worker) => worker !== call.worker),
  );
  const holders = holdersAgainst(call, history);
  return holders.length > 0 && holders.every((node) => broken.some(({ nodes }) => nodes.includes(node)));
}

/** Nodes that voted `held` in the last round. */
function holdersAgainst(call: AcquireCall, { events }: History): readonly string[] {
  const failure = call.returned && events[call.returned.moment.seq];
  if (failure?.kind !== "acquire-failed") return [];
  return (failure.votes ?? [])
    .filter((vote) => vote.kind === "refused" && vote.reason === "held")
    .map(({ node }) => node);
}

function endOfTimeline({ events }: History): number {
  return (events.find(({ kind }) => kind === "story-ended") ?? endOfRun(events)).atMs;
}

/** The wait for leftover keys is capped at one TTL, and is a full TTL if no keys were recorded. */
function readKeys(history: History): KeysGoneAt {
  const { header } = history;
  const longestTtlMs = eventsAmong(history, ["acquire-invoked", "extend-invoked"]).reduce(
    (longestMs, { ttlMs }) => Math.max(longestMs, ttlMs),
    header.ttlMs,
  );
  const lives = keyLives(history);
  const groups = new Map<string, SpanMs[]>();
  for (const life of lives.toSorted((left, right) => left.fromMs - right.fromMs)) {
    const group = groups.get(life.resource) ?? [];
    groups.set(life.resource, group);
    group.push({ fromMs: life.fromMs, toMs: Math.max(life.toMs, group.at(-1)?.toMs ?? 0) });
  }
  return (resource, setByMs) => {
    if (lives.length === 0) return setByMs + longestTtlMs;
    const group = groups.get(resource) ?? [];
    const setCount = countFromStart(group, ({ fromMs }) => fromMs <= setByMs + header.nodeStampUncertaintyMs);
    const goneAtMs = Math.min(setByMs + longestTtlMs, group[setCount - 1]?.toMs ?? 0);
    return goneAtMs > setByMs ? goneAtMs + header.nodeStampUncertaintyMs : setByMs;
  };
}

function evidenceOf({ call, span: { fromMs, toMs } }: Opportunity): Evidence {
  const ending = call.returned?.code === undefined ? "was still open" : `failed (${call.returned.code})`;
  return {
    sentence:
      `acquire ${call.id} of ${call.worker}, invoked at ${formatMs(call.invoked.atMs)}, ${ending} although the lock was free and ` +
      `a quorum reachable from ${formatMs(fromMs)} to ${formatMs(toMs)}`,
    fromMs,
    toMs,
    seqs: call.returned === undefined ? [call.invoked.seq] : [call.invoked.seq, call.returned.moment.seq],
  };
}
