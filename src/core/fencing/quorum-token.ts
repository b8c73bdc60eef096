/**
 * Fencing tokens from the lock's own nodes. Each node has one counter for all resources. A vote for a fenced lock
 * increments it, and comes with its count and the node's clock: see token-counter.ts.
 *
 * Suppose that A, B and C have voted, with the counts 40, 40 and 45. Each step answers one way in which counters fail.
 *
 * 1. *A node may have lost its counter.* It then gave no vote for one maximum TTL. So its old counts are below the *floor*,
 *    which follows the median of the clocks. If any count lags that floor, the nodes count again from the floor.
 * 2. *Two draws may meet.* The token is the highest count plus the number of the node that gave it, here 45 + 2.
 *    A node gives each count once, so no other draw gets that token.
 * 3. *The counters differ.* The next holder may hear only A, D and E. So a quorum is raised to 45 first.
 *
 * A further round is an extension, so only a node that still has the key counts. The next holder gets that node's vote
 * only afterwards, and any two quorums share a node. Usually the counters agree and are recent, and the acquire's round is the only one.
 */
import type { AcquireCommand, Count, Draw, ExtendCommand } from "../../ports/command.ts";
import type { Procedure } from "../../ports/effect.ts";
import { askForVotes, awaitVotes } from "../asking.ts";
import { type IssuedToken, now } from "../effects.ts";
import { Round } from "../round.ts";
import { type Rules, tally, type Tally } from "../rules.ts";
import { quorumTimeoutMs } from "../timeouts.ts";
import { floorAt } from "./token-scale.ts";

/** The draw of a lock's first round, for which no clock has been read yet. */
export const NEXT_COUNT: Draw = { floor: 0, takesCount: true };

/** The share of the maximum TTL by which a count may lag the clocks. The rest allows for clocks that differ. */
const LAG_SHARE = 1 / 2;
/** Counts that started from an earlier draw's floor may lag by only this much. A quarantine can have been shorter than it should. */
const FIRST_LAG_MAX_MS = 1000;
/** One recount is enough, unless a clock jumps just then. */
const RECOUNTS_MAX = 2;

/** A lock that has won its round. */
export interface WonLock {
  readonly command: AcquireCommand;
  readonly round: Round;
  readonly deadlineMs: number;
  /** The indexes of nodes whose votes do not count, although they have granted. */
  readonly uncounted?: readonly number[];
}

/** One vote's count, rounded down to a multiple of the number of nodes. */
type Answer = Count & { readonly node: string };

interface Counted {
  readonly answers: readonly Answer[];
  readonly floor: number;
}

/** Draws one token for all resources of the lock. */
export function* drawQuorumToken(won: WonLock, rules: Rules): Procedure<IssuedToken> {
  const { longestLifetimeMs = 0, otherLifetimeMs = Infinity } = rules.guard ?? {};
  const lagMaxMs = LAG_SHARE * Math.min(longestLifetimeMs, otherLifetimeMs);
  let { round } = won;
  for (let recountCount = 0; ; recountCount++) {
    const answers = answersIn(round, won, rules);
    if (answers.length < rules.quorum) return failure(recountCount === 0 ? NO_COUNTS : TOO_FEW, round);
    const clocks = medianClocks(answers);
    if (clocks === undefined) return failure(NO_CLOCKS, round);
    const { lowMs, highMs } = clocks;
    if (highMs - lowMs >= lagMaxMs) return failure(clocksDiffer(highMs - lowMs, lagMaxMs), round);

    const lagMs = recountCount === 0 ? Math.min(lagMaxMs, FIRST_LAG_MAX_MS) : lagMaxMs;
    const sinceReadingMs = (yield* now()) - round.startedAtMs;
    const oldestCount = floorAt(highMs + sinceReadingMs - lagMs) - round.nodeCount;
    const floor = floorAt(lowMs);
    const isRecent = answers.every(({ count }) => count > oldestCount);
    if (isRecent) {
      return yield* confirm({ answers, floor }, won, rules);
    }
    if (recountCount === RECOUNTS_MAX) return failure(TOO_SLOW, round);
    round = yield* ask({ floor, takesCount: true }, won, rules);
  }
}

/** Turns the best answer into a token, once a quorum has at least its count. */
function* confirm({ answers, floor }: Counted, won: WonLock, rules: Rules): Procedure<IssuedToken> {
  const best = answers.reduce((left, right) => (right.count > left.count ? right : left));
  const nodeNumber = rules.nodeNames.toSorted().indexOf(best.node);
  const drawn = { kind: "drawn", token: BigInt(best.count + nodeNumber) } as const;
  const agreeing = answers.filter(({ count }) => count === best.count);
  if (agreeing.length >= rules.quorum) return drawn;
  // The floor also aligns counters that have moved on since, so that the next draws need no raise.
  const raised = yield* ask({ floor: Math.max(best.count, floor), takesCount: false }, won, rules);
  return answersIn(raised, won, rules).length >= rules.quorum ? drawn : failure(TOO_FEW, raised);
}

/** Runs one further round, until a quorum has answered or cannot. */
function* ask(draw: Draw, won: WonLock, rules: Rules): Procedure<Round> {
  const { deadlineMs } = won;
  const { resource, others, value, ttlMs, guard } = won.command;
  const round = new Round(rules.nodeNames, yield* now(), rules.conflicts);
  const untilMs = Math.min(round.startedAtMs + quorumTimeoutMs(rules, ttlMs), deadlineMs);
  const command: ExtendCommand = { kind: "extend", resource, others, value, ttlMs, guard, draw };
  const unproven = won.round.nodesWhere((_, reply) => reply?.kind !== "granted");
  yield askForVotes(round, { command, untilMs, unproven }, rules);
  const decide = (): Tally =>
    tally({ yes: answersIn(round, won, rules).length, silent: round.silentCount, quorum: rules.quorum });
  yield* awaitVotes(round, { rules, untilMs, deadlineMs }, decide);
  return round;
}

function answersIn(round: Round, { uncounted }: WonLock, { nodeNames }: Rules): readonly Answer[] {
  const answers: Answer[] = [];
  for (const [nodeIndex, node] of nodeNames.entries()) {
    const reply = round.replyOf(nodeIndex);
    if (reply?.kind !== "granted" || reply.counted === undefined || uncounted?.includes(nodeIndex)) continue;
    const { count, clock } = reply.counted;
    answers.push({ node, count: count - (count % nodeNames.length), clock });
  }
  return answers;
}

/**
 * The median of the nodes' clocks. The client's own clock breaks a tie. One node and its client cannot outvote each other,
 * so the floor then follows the lower clock, and a token must keep up with the higher one.
 */
function medianClocks(answers: readonly Answer[]): { lowMs: number; highMs: number } | undefined {
  const clocks = answers.map(({ clock }) => clock).filter((clock) => clock !== undefined);
  const [first] = clocks;
  if (first === undefined) return undefined;
  const times = clocks.map(({ serverMs }) => serverMs);
  if (times.length === 1 || times.length % 2 === 0) times.push(first.clientMs);
  times.sort((left, right) => left - right);
  const middle = (times.length - 1) / 2;
  return { lowMs: times[Math.floor(middle)] ?? 0, highMs: times[Math.ceil(middle)] ?? 0 };
}

const NO_COUNTS =
  "too few nodes gave a count with their vote. A LockNode of your own must pass on each reply unchanged";
const NO_CLOCKS = "no node shows its clock. Grant this user +time";
const TOO_FEW = "too few nodes confirmed the token";
const TOO_SLOW = "the nodes answer too slowly for this maximum TTL, or their clocks keep jumping";

function clocksDiffer(byMs: number, limitMs: number): string {
  return (
    `with one server, fencing: true needs that server's clock and this process's to agree within ${String(limitMs)} ms, but they ` +
    `differ by ${String(Math.round(byMs))} ms. Synchronise the clocks. If a test mocks Date, use createMemoryNodes()`
  );
}

function failure(cause: string, round: Round): IssuedToken {
  return { kind: "failed", cause, round };
}
