/**
 * The `tokens` checker. Tokens of a resource are unique, and a lease that begins after another ended has the
 * higher one. Invocation order is ignored, because a waiter may have been invoked long before.
 */
import { type History, workersApartMs } from "../../model/history/history.ts";
import { type Hold, holdsOf } from "../../evidence/leases/holds.ts";
import { byTime, isBefore, momentAt, type RunMoment } from "../../evidence/moment.ts";
import { type Evidence, EVIDENCE_MAX, formatMs, type Verdict, verdictFromEvidence } from "../checker.ts";

/** A hold with a token. Its span is empty if the acquire returned after its deadline. */
export interface TokenHold {
  readonly hold: Hold;
  readonly token: bigint;
  readonly from: RunMoment;
  readonly to: RunMoment;
}

interface TokenPair {
  readonly earlier: TokenHold;
  readonly later: TokenHold;
}

export function checkTokenOrder(history: History): Verdict {
  const evidence: Evidence[] = [];
  const all = tokenHoldsOf(history);
  for (const [resource, holds] of Map.groupBy(all, ({ hold }) => hold.resource)) {
    const repeated = findRepeatedTokens(holds).map((pair) => repetitionOf(pair, resource));
    const falling = findFallingTokens(holds, workersApartMs(history)).map((pair) => fallOf(pair, resource));
    evidence.push(...repeated.slice(0, EVIDENCE_MAX), ...falling.slice(0, EVIDENCE_MAX));
  }
  if (history.header.hasOneTokenSequence === true) {
    const shared = findRepeatedTokens(all).filter(isOfTwoResources).slice(0, EVIDENCE_MAX);
    evidence.push(...shared.map(sharingOf));
  }
  return verdictFromEvidence(evidence);
}

/** The resources of one lock share its token. */
function isOfTwoResources({ earlier, later }: TokenPair): boolean {
  return earlier.hold.resource !== later.hold.resource && earlier.hold.value !== later.hold.value;
}

function tokenHoldsOf(history: History): readonly TokenHold[] {
  return holdsOf(history).flatMap((hold) => {
    if (hold.fencingToken === undefined) return [];
    // A lock that reports no deadline may return its token after its keys have expired, when a rival already has a
    // higher one. The token was issued while the keys were alive. So the hold is placed in their last millisecond, and
    // not at its return.
    const { grant, firstDeadlineMs, granted } = hold;
    if (grant.deadlineMs === undefined && hold.hasInferredExpiry && firstDeadlineMs < granted.atMs) {
      return {
        hold,
        token: BigInt(hold.fencingToken),
        from: momentAt(firstDeadlineMs - 1),
        to: momentAt(firstDeadlineMs),
      };
    }
    const from = hold.declared[0]?.from ?? granted;
    return {
      hold,
      token: BigInt(hold.fencingToken),
      from,
      to: hold.declared.at(-1)?.to ?? momentAt(from.atMs),
    };
  });
}

/** Pairs each hold that repeats a token with the last hold that had it. */
export function findRepeatedTokens(holds: readonly TokenHold[]): readonly TokenPair[] {
  const latest = new Map<bigint, TokenHold>();
  return holds.flatMap((later) => {
    const earlier = latest.get(later.token);
    latest.set(later.token, later);
    return earlier === undefined ? [] : [{ earlier, later }];
  });
}

/**
 * Pairs each hold with the highest earlier token, if that exceeds its own. Times within `apartMs` cannot be
 * ordered. O(n log n).
 */
export function findFallingTokens(holds: readonly TokenHold[], apartMs = 0): readonly TokenPair[] {
  const leased = holds.filter(({ from, to }) => isBefore(from, to));
  const byEnd = leased.toSorted((left, right) => byTime(left.to, right.to));
  const byStart = leased.toSorted((left, right) => byTime(left.from, right.from));
  const pairs: TokenPair[] = [];
  let highest: TokenHold | undefined;
  let endedCount = 0;
  for (const later of byStart) {
    for (;;) {
      const ended = byEnd[endedCount];
      if (ended === undefined || isBefore(later.from, laterBy(apartMs, ended.to))) break;
      if (highest === undefined || ended.token > highest.token) highest = ended;
      endedCount += 1;
    }
    if (highest !== undefined && highest.token > later.token) pairs.push({ earlier: highest, later });
  }
  return pairs;
}

function laterBy(ms: number, moment: RunMoment): RunMoment {
  return ms === 0 ? moment : { atMs: moment.atMs + ms, seq: Infinity };
}

function repetitionOf(pair: TokenPair, resource: string): Evidence {
  const { earlier, later } = pair;
  const both = `${nameOf(earlier)}, granted ${resource} at ${formatMs(earlier.hold.granted.atMs)} ms, and ${nameOf(later)}`;
  return tokenOrderEvidence(
    pair,
    `${both}, granted it at ${formatMs(later.hold.granted.atMs)} ms, have the same token, ${later.token}`,
  );
}

function sharingOf(pair: TokenPair): Evidence {
  const { earlier, later } = pair;
  const both = `${nameOf(earlier)} on ${earlier.hold.resource} and ${nameOf(later)} on ${later.hold.resource}`;
  return tokenOrderEvidence(pair, `${both} have the same token, ${later.token}`);
}

function fallOf(pair: TokenPair, resource: string): Evidence {
  const { earlier, later } = pair;
  const before = `although ${nameOf(earlier)} had token ${earlier.token} until ${formatMs(earlier.to.atMs)} ms`;
  return tokenOrderEvidence(
    pair,
    `${nameOf(later)} was granted ${resource} at ${formatMs(later.from.atMs)} ms with token ${later.token}, ${before}`,
  );
}

function nameOf({ hold }: TokenHold): string {
  return `${hold.worker} (${hold.id})`;
}

function tokenOrderEvidence({ earlier, later }: TokenPair, sentence: string): Evidence {
  return {
    code: earlier.token === later.token ? "repeated-token" : "falling-token",
    sentence,
    fromMs: earlier.hold.granted.atMs,
    toMs: later.hold.granted.atMs,
    seqs: [earlier.hold.granted.seq, later.hold.granted.seq],
  };
}
