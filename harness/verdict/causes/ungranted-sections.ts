/**
 * Explains the sections of a chaos run that began without a lease. Their grant has `votes`: none, or those of the attempt
 * or the expired lease that the instance took for a grant.
 */
import { keyLives, livesOf } from "../../evidence/keys/key-lives.ts";
import { writesOf } from "../../evidence/keys/natural-expiry.ts";
import { type Hold, holdsOf } from "../../evidence/leases/holds.ts";
import { linkOutages } from "../../evidence/outages.ts";
import { groupBy } from "../../model/group-by.ts";
import { type History, oncePerHistory } from "../../model/history/history.ts";
import { majorityOf } from "../../model/plan/lab-settings.ts";
import { formatMs, listOf } from "../checker.ts";
import { type Cause, found } from "./cause.ts";

export const ungrantedSections = oncePerHistory(
  (history: History): ReadonlyMap<Hold, Cause> =>
    new Map(
      holdsOf(history).flatMap((hold) => {
        const cause =
          hold.votes?.length === 0 ? withoutGrant(history, hold) : hold.votes && mistaken(history, hold);
        return cause === undefined ? [] : [[hold, cause] as const];
      }),
    ),
);

const enteredText = ({ worker, resource, granted }: Hold): string =>
  `${worker} entered the critical section of ${resource} at ${formatMs(granted.atMs)} ms`;

/** The lives of the key that guards each resource, if it was ever locked. */
const guardsOf = oncePerHistory((history) => {
  const byKey = groupBy(keyLives(history), ({ resource }) => resource);
  const keys = holdsOf(history).flatMap(({ resource, value }) =>
    livesOf(history, value)
      .slice(0, 1)
      .map((key) => [resource, byKey.get(key.resource)] as const),
  );
  return new Map(keys);
});

function withoutGrant(history: History, hold: Hold): Cause {
  const { worker, resource, granted } = hold;
  const isNow = ({ fromMs, toMs }: Record<"fromMs" | "toMs", number>): boolean =>
    fromMs <= granted.atMs && granted.atMs < toMs;
  const outage = linkOutages(history).find((one) => one.workers.includes(worker) && isNow(one));
  const [taken] =
    guardsOf(history)
      .get(resource)
      ?.filter(isNow)
      .flatMap((key) => writesOf(history, key)) ?? [];
  const reasons = [
    ...(outage === undefined ? [] : [`it could not write to ${listOf(outage.nodes)} (${outage.fault})`]),
    ...(taken?.by?.worker === undefined ? [] : [`${taken.by.worker} held ${taken.resource}`]),
  ];
  const cause = `${enteredText(hold)} without a grant from the nodes${reasons.length === 0 ? "" : `, while ${listOf(reasons)}`}`;
  return found("unlocked-section", cause, [granted.seq, ...(taken?.by === undefined ? [] : [taken.seq])]);
}

const usedNodeCount = oncePerHistory((history) => new Set(keyLives(history).map(({ node }) => node)).size);

function mistaken(history: History, hold: Hold): Cause | undefined {
  const { granted, value, votes = [] } = hold;
  const keys = livesOf(history, value).filter(({ fromMs }) => fromMs <= granted.atMs + 1);
  const expired = keys.findLast(({ toMs }) => toMs <= granted.atMs);
  const seqs = [granted.seq, ...keys.slice(-votes.length).flatMap((key) => key.seqs.slice(0, 1))];
  if (expired !== undefined && writesOf(history, expired).length > 1) {
    const cause = `${enteredText(hold)}, although its last renewal had expired at ${formatMs(expired.toMs)} ms`;
    return history.header.fencing || hold.fencingToken !== undefined
      ? undefined
      : found("stale-leader", cause, [granted.seq, ...expired.seqs.slice(-1)]);
  }
  const quorum = majorityOf(usedNodeCount(history));
  if (expired === undefined || votes.length < quorum)
    return found(
      "minority-grant",
      `${enteredText(hold)} with keys on ${listOf(votes.map(({ node }) => node))}; the quorum is ${quorum}`,
      seqs,
    );
  const ageMs = Math.round(granted.atMs - expired.fromMs);
  return found(
    "expired-grant",
    `${enteredText(hold)} on a majority that included ${expired.node}'s vote from ${ageMs} ms earlier, which had expired`,
    seqs,
  );
}
