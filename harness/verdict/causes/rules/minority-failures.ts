/**
 * Says why a lock gave up while only a minority was down. From outside, the three reasons look alike: A answers with an
 * error, and the acquire fails. So the run has *witnesses* (runner/minority-witnesses.ts), which meet the same nodes in
 * another state:
 *
 *     The minority        The witness   Cause
 *     says no at once     fails         large-quorum
 *     says yes, but late  fails         overcounted-time
 *     says no at once     succeeds      aborted-round
 *
 * A lock that leaves out a healthy node cannot be tested in this way. Its own commands show the cause, `unasked-server`.
 */
import { keyLives } from "../../../evidence/keys/key-lives.ts";
import { type AcquireCall, acquiresOf, type Call, callsOf, spanOf } from "../../../evidence/leases/calls.ts";
import { holdsOf } from "../../../evidence/leases/holds.ts";
import {
  commandsDuring,
  endedDuringWork,
  isUnopposed,
  isVote,
  seqsOf,
  type Setback,
  ttlOf,
  wasUnanimous,
} from "../../../evidence/minority-outages.ts";
import { contains } from "../../../evidence/reachability.ts";
import { linkOutages } from "../../../evidence/outages.ts";
import type { NodeName } from "../../../model/history/event.ts";
import { eventsOf } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { listText } from "../../../model/list-text.ts";
import { BLOCKER, DELAYED, OUTVOTED } from "../../../model/plan/promises.ts";
import { formatMs } from "../../checker.ts";
import { excuseAmong, lostRounds } from "../../lateness.ts";
import { failuresIn } from "../../redis/minority-down.ts";
import type { KnownRun } from "../claims.ts";
import type { Facts } from "../facts.ts";
import { CALL_NOUNS } from "../purpose.ts";
import { type CulpritFinder, openCall, renewal, withRole } from "../remedies/culprits.ts";
import type { Observed } from "./observations.ts";

type Rule = (evidence: Facts["evidence"], run: KnownRun) => Observed | undefined;

function failureOf({ code, seqs }: Facts["evidence"], run: KnownRun): Setback | undefined {
  return code === "minority-failure" ? failuresIn(run).find((one) => one.seqs[0] === seqs[0]) : undefined;
}

/**
 * The call that failed had too few votes, and left out a healthy node. A round that an error aborts can do that too, so a
 * call that succeeded must also have left out that node.
 */
export const unaskedServer: Rule = (evidence, run) => {
  const { history } = run;
  const failure = failureOf(evidence, run);
  const failed = failure?.call;
  if (failure === undefined || failed === undefined || failure.step === "release") return undefined;
  if (history.header.opaqueKeys === true) return undefined;
  // The undo of a failed attempt may reach a node that the attempt did not.
  const voters = commandsDuring(failed, history).flatMap(({ node, writes }) =>
    writes.some(isVote) ? node : [],
  );
  if (new Set(voters).size >= history.header.quorum) return undefined;
  const missing = failure.outage.healthy.filter((node) => !voters.includes(node));
  const leftOutBy = (call: Call): readonly NodeName[] =>
    missing.filter((node) => commandsDuring(call, history).every((command) => command.node !== node));
  if (failure.outage.isTaken === true && missing.length > 0) {
    const cause = `${evidence.sentence}. It did not ask ${listText(missing)}`;
    return { cause, seqs: failure.seqs, fix: ASK_EACH_ONCE };
  }
  const success = callsOf(history)
    .filter(
      ({ kind, returned }) => kind === failed.kind && returned !== undefined && returned.code === undefined,
    )
    .find((call) => leftOutBy(call).length > 0);
  if (success === undefined) return undefined;
  const cause = `${evidence.sentence}. It did not ask ${listText(leftOutBy(success))}, and neither did another ${CALL_NOUNS[failed.kind]} that succeeded`;
  return { cause, seqs: failure.seqs };
};

const ASK_EACH_ONCE =
  "Ask each server once in an attempt, and count a taken key as one no. Wait only between two attempts, and fail only if fewer than a majority said yes";

export const overcountedTime: Rule = (evidence, run) => {
  const failure = failureOf(evidence, run);
  if (failure === undefined || failure.step === "release") return undefined;
  const unanimous = failuresIn(run).filter((one) => hadEveryVote(one, run.history));
  const proof = unanimous.find(({ seqs }) => seqs[0] === failure.seqs[0]) ?? unanimous[0];
  if (proof === undefined) return undefined;
  const { ttlMs } = run.history.header;
  const tookMs = formatMs(proof.toMs - proof.fromMs);
  const cause = `${evidence.sentence}. Every node that ${proof.worker} had asked had said yes when it gave up, and that took only ${tookMs} ms of a TTL of ${ttlMs} ms`;
  return { cause, seqs: [...new Set([...failure.seqs, ...proof.seqs])] };
};

/** Whether every yes had arrived when the call gave up. Then neither an error nor the quorum was the reason. */
export function hadEveryVote({ call, outage, worker, fromMs, toMs }: Setback, history: History): boolean {
  const { fault } = outage;
  if (call === undefined || fault.kind !== "slow-link") return false;
  // On real servers, a stall can make a slow reply miss the lock's timeout.
  if (excuseAmong([{ worker, fromMs, toMs, byMs: fault.latencyMs / 10 }], history) !== undefined)
    return false;
  return wasUnanimous(call, outage, history);
}

export const largeQuorum: Rule = (evidence, run) => {
  const failure = failureOf(evidence, run);
  const vote =
    failure === undefined || failure.step === "release" ? undefined : splitVoteFor(failure, run.history);
  if (failure === undefined || vote?.failedStep === undefined || wasWitnessStalled(run.history))
    return undefined;
  const { nodes, quorum } = run.history.header;
  const majority = `A majority is ${quorum} of ${nodes.length}`;
  if (failure.outage.isTaken === true)
    return { cause: `${evidence.sentence}. ${majority}`, seqs: failure.seqs };
  const cause = `${evidence.sentence}. No error is needed for that: the ${vote.failedStep} of the worker "${OUTVOTED}" failed too, when only ${listText(vote.refusers)} said no. ${majority}`;
  return { cause, seqs: [...failure.seqs, ...vote.seqs] };
};

const wasWitnessStalled = (history: History): boolean =>
  callsOf(history).some(
    (call) => call.worker === OUTVOTED && excuseAmong([lostRounds(call, history)], history) !== undefined,
  );

export const abortedRound: Rule = (evidence, run) => {
  const failure = failureOf(evidence, run);
  if (failure?.step === "release")
    return { cause: evidence.sentence, seqs: failure.seqs, fix: failure.threw ? CATCH_EACH : RELEASE_EACH };
  const vote = failure && splitVoteFor(failure, run.history);
  if (failure === undefined || vote === undefined || vote.failedStep !== undefined) return undefined;
  // If this witness failed too, the time may be the reason, even if a reply has missed the lock's timeout.
  if (failuresIn(run).some(({ worker }) => worker === DELAYED)) return undefined;
  if (vote.refusers.length < failure.outage.nodes.length) return undefined;
  const cause = `${evidence.sentence}. Its quorum is not the reason: the worker "${OUTVOTED}" succeeded when ${listText(vote.refusers)} said no without an error`;
  return { cause, seqs: failure.seqs };
};

const CATCH_EACH =
  "In the release, catch the error of each node, also in a read that follows the delete: await Promise.allSettled(nodes.map(releaseOn))";
const RELEASE_EACH =
  "Send the release to every node, even if another node fails: await Promise.allSettled(nodes.map(releaseOn))";

/** What a witness did while a minority of the nodes had another client's key. */
interface SplitVote {
  readonly refusers: readonly NodeName[];
  readonly failedStep: "acquire" | "extension" | "renewal" | undefined;
  readonly seqs: readonly number[];
}

function splitVoteFor({ step }: Setback, history: History): SplitVote | undefined {
  const call = acquiresOf(history).find(({ worker }) => worker === OUTVOTED);
  const blocked = call && blockedNodes(call, history);
  if (call === undefined || blocked === undefined) return undefined;
  const { nodes, quorum } = history.header;
  const { refusers, untilMs } = blocked;
  const free = nodes.filter((node) => !refusers.includes(node));
  if (free.length < quorum || !isUnopposed(call, free, history)) return undefined;

  const seqs = seqsOf(call);
  const hold = holdsOf(history).find((one) => one.call === call.id);
  // A lock that keeps trying gets the lock when those keys have expired.
  if (hold === undefined || hold.granted.atMs >= untilMs) return { refusers, failedStep: "acquire", seqs };
  const extension = callsOf(history).find((one) => one.kind === "extend" && one.hold === hold.id);
  if (step === "extend" && extension?.returned?.code !== undefined)
    return { refusers, failedStep: "extension", seqs: [...seqs, ...seqsOf(extension)] };
  return { refusers, failedStep: step === "renewal" && endedDuringWork(hold) ? "renewal" : undefined, seqs };
}

/** The nodes that the blocker's release did not reach, and the time until which its key stayed there at least. */
function blockedNodes(
  call: AcquireCall,
  history: History,
): { readonly refusers: readonly NodeName[]; readonly untilMs: number } | undefined {
  const askedMs = call.invoked.atMs;
  const refusers = linkOutages(history).find(({ workers }) => workers.join() === BLOCKER)?.nodes;
  const blocker = acquiresOf(history).find(({ worker }) => worker === BLOCKER);
  if (refusers === undefined || blocker === undefined) return undefined;
  const untilMs = spanOf(blocker).fromMs + ttlOf(blocker, history);
  const hasKey = (node: NodeName): boolean =>
    keyLives(history).some(
      (key) => key.node === node && key.resource === call.resource && contains(key, askedMs),
    );
  // If the lab cannot read the keys, the release must have come before the call.
  const isBlocked =
    history.header.opaqueKeys === true
      ? callsOf(history).some(
          ({ kind, worker, invoked }) => kind === "release" && worker === BLOCKER && invoked.atMs < askedMs,
        )
      : refusers.every(hasKey);
  return isBlocked && askedMs < untilMs ? { refusers, untilMs } : undefined;
}

/** The command of the step that failed. A call that failed before any node saw it has none, so another call lends its own. */
export const failedStep: CulpritFinder = (cited, history) => {
  if (cited.events[0]?.kind === "acquire-granted") return renewal(cited, history);
  // The first release has met healthy nodes.
  if (cited.events[0]?.kind === "release-invoked")
    return withRole(openCall)({ events: eventsOf(history, "release-invoked"), holds: [] }, history);
  const witness = eventsOf(history, "acquire-invoked").filter(({ worker }) => worker === OUTVOTED);
  return withRole(openCall)(cited, history) ?? withRole(openCall)({ events: witness, holds: [] }, history);
};
