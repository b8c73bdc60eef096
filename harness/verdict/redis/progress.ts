/**
 * The `progress` checker. An uncontended worker that can reach a quorum must acquire a free lock within one retry
 * delay and one round. The lock is free while it has no key except those of the call's own attempts.
 */
import { type Evidence, formatMs, type Verdict, verdictFromEvidence } from "../checker.ts";
import { type AcquireCall, acquiresOf, partsOf } from "../../evidence/leases/calls.ts";
import { type History, oncePerHistory } from "../../model/history/history.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import type { KeyLife } from "../../evidence/keys/key-life.ts";
import { keyLives } from "../../evidence/keys/key-lives.ts";
import { endOfRun, type SpanMs } from "../../evidence/moment.ts";
import { blocksUntilMs, longestTtlOf, ownersOf, wasCutOff } from "../../evidence/keys/key-owners.ts";
import { touches } from "../../evidence/reachability.ts";
import { without } from "../../evidence/spans.ts";
import type { CoverageRequirements, RunPlan } from "../../model/plan/run-plan.ts";
import { findExcessCosts } from "./defence-costs.ts";
import { areOfDifferentCallers, unhinderedSpans } from "./unhindered.ts";

/** A span in which nothing blocked a call. */
interface Opportunity {
  readonly call: AcquireCall;
  readonly span: SpanMs;
}

export function checkProgress(history: History, _demands?: CoverageRequirements, plan?: RunPlan): Verdict {
  return verdictFromEvidence([...findMissedLocks(history), ...findExcessCosts(history, plan)]);
}

function findMissedLocks(history: History): readonly Evidence[] {
  const failed = acquiresOf(history).filter(isUnsuccessful);
  if (failed.length === 0) return [];
  const timelineEndMs = endOfTimeline(history);
  return failed.flatMap((call) =>
    unhinderedSpans(call, timelineEndMs, history)
      .flatMap((span) => without(span, blockingKeys({ call, span }, history)))
      .map((span) => ({ call, span }))
      .filter((opportunity) => hasTimeEnough(opportunity, history))
      .slice(0, 1)
      .map(noProgressEvidence),
  );
}

const livesByResource = oncePerHistory((history) =>
  Map.groupBy(keyLives(history), ({ resource }) => resource),
);

/**
 * The spans in which keys on the nodes excuse the call's failure. Each key excuses for one TTL at most. If the call
 * made only one attempt, a key on a node that granted that attempt excuses nothing. If no keys were recorded at all,
 * one key is assumed to exist at the start of the span.
 */
function blockingKeys({ call, span }: Opportunity, history: History): readonly SpanMs[] {
  const ttlMs = longestTtlOf(history);
  if (keyLives(history).length === 0) return [{ fromMs: span.fromMs, toMs: span.fromMs + ttlMs }];
  const uncertaintyMs = history.header.nodeStampUncertaintyMs;
  const failure = call.waitMs === 0 ? history.events[call.returned?.moment.seq ?? -1] : undefined;
  const yesVotes =
    failure?.kind === "acquire-failed" ? failure.votes?.filter(({ kind }) => kind === "granted") : [];
  return partsOf(call, history)
    .flatMap(({ resource }) => livesByResource(history).get(resource) ?? [])
    .filter((key) => yesVotes?.some(({ node }) => node === key.node) !== true)
    .flatMap((life) => {
      const { node, value, fromMs } = life;
      const blocked = {
        fromMs: fromMs - uncertaintyMs,
        toMs:
          blocksUntilMs(history, life, Math.max(fromMs, span.fromMs) + setBackMs(life, history)) +
          uncertaintyMs,
      };
      if (!touches(blocked, span)) return [];
      const isOwnAttempt =
        blocked.fromMs > span.fromMs &&
        ownersOf(history, value).every((owner) => owner === call.worker) &&
        !hasOtherCallers(call, history) &&
        !wasCutOff(history, call.worker, { node, fromMs, toMs: fromMs });
      return isOwnAttempt ? [] : [blocked];
    });
}

/** A key lives longer if its node's clock is set back. The lock is not free in that time, and `recovery` judges the delay. */
function setBackMs({ node, fromMs, toMs }: KeyLife, history: History): number {
  return eventsOf(history, "clock-jumped")
    .filter((jump) => jump.node === node && fromMs <= jump.atMs && jump.atMs <= toMs)
    .reduce((sumMs, { byMs }) => sumMs + Math.max(0, -byMs), 0);
}

/** True for failed and unfinished calls, except aborts and misuse. */
function isUnsuccessful({ returned }: AcquireCall): boolean {
  return returned === undefined || returned.code === "contended" || returned.code === "unavailable";
}

/**
 * Whether the call should have succeeded within the span. A waiter needs one retry delay and one round to notice that
 * the lock is free. If nothing blocked the call from its start to its end, it needs no such time.
 */
function hasTimeEnough({ call, span }: Opportunity, history: History): boolean {
  const { retryCapMs, nodeTimeoutMs, schedulingGraceMs } = history.header;
  const isWholeCall = span.fromMs === call.invoked.atMs && span.toMs === call.returned?.moment.atMs;
  // The shortcut is only for a worker with one caller. A queued caller makes no attempt while another caller is ahead
  // of it, even if that other caller is only waiting to retry.
  if (isWholeCall && !hasOtherCallers(call, history)) return true;
  return span.toMs - span.fromMs > retryCapMs + nodeTimeoutMs + schedulingGraceMs;
}

function hasOtherCallers(call: AcquireCall, history: History): boolean {
  return acquiresOf(history).some(
    (other) =>
      other.worker === call.worker && other.resource === call.resource && areOfDifferentCallers(call, other),
  );
}

function endOfTimeline({ events }: History): number {
  return (events.find(({ kind }) => kind === "story-ended") ?? endOfRun(events)).atMs;
}

function noProgressEvidence({ call, span: { fromMs, toMs } }: Opportunity): Evidence {
  const ending = call.returned?.code === undefined ? "was still open" : `failed (${call.returned.code})`;
  return {
    code: "no-progress",
    sentence:
      `acquire ${call.id} of ${call.worker}, invoked at ${formatMs(call.invoked.atMs)} ms, ${ending} although the lock was free and ` +
      `a quorum reachable from ${formatMs(fromMs)} to ${formatMs(toMs)} ms`,
    fromMs,
    toMs,
    seqs: call.returned === undefined ? [call.invoked.seq] : [call.invoked.seq, call.returned.moment.seq],
  };
}
