/**
 * Deletes an ended value on every node.
 *
 * On a live connection the delete runs after the acquire. For an unreachable node it is queued until the node returns.
 * An acquire on a broken connection may still run later (S63), so that connection is killed on the server first. If
 * that fails, the delete is repeated until the key can no longer exist.
 */
import type {
  DeleteCommand,
  EndConnectionCommand,
  NodeReply,
  SentCommand,
  Target,
} from "../ports/command.ts";
import type { DetachedResult, Effect, Procedure } from "../ports/effect.ts";
import { detach, randomFraction, now, receive, send, sleepUntil } from "./effects.ts";
import type { Reseeds } from "./reseeds.ts";
import { Round } from "./round.ts";
import { backoffMs } from "./timeouts.ts";
import type { Backoff, Rules } from "./rules.ts";
import { hasBroken } from "./votes.ts";

/** The owner value of an ended lease or a failed attempt. */
export interface EndedValue extends Target {
  readonly value: string;
  /** The largest TTL requested for it, in milliseconds. */
  readonly ttlMs: number;
  /** If absent, the keys may last for one TTL from the first delete. */
  readonly keysExpireAtMs?: number;
  /** The acquire round, successful or not. */
  readonly acquired: Round;
  readonly reseeds?: Reseeds | undefined;
  /** False or absent for a failed attempt. */
  readonly wasHeld?: boolean | undefined;
}

/** Deletes in flight. */
export interface Deletes {
  readonly ended: EndedValue;
  readonly round: Round;
  readonly command: DeleteCommand;
  /** After this no node can hold the value any more. */
  readonly giveUpAtMs: number;
  /** The nodes on which only a repeated delete was answered. */
  confirmedLater?: readonly number[];
  /** The lease was over before the release, so its keys block nobody. */
  wasOver?: boolean;
}

const REPEATS_MAX = 1000;
const REPEAT_BACKOFF: Backoff = { baseMs: 50, capMs: 2000 };

/** Sends the delete to every node. */
export function* sendDeletes(ended: EndedValue, rules: Rules): Procedure<Deletes> {
  const round = new Round(rules.nodeNames, yield* now());
  const { resource, others, value, wasHeld } = ended;
  const command: DeleteCommand = { kind: "delete", resource, others, value, wasHeld };
  const giveUpAtMs = round.startedAtMs + ended.ttlMs + rules.longestDelayMs;
  // Queue the delete for an unreachable node only if it can hold the value.
  const untilMsOf = (nodeIndex: number) => (canHold(ended, nodeIndex) ? giveUpAtMs : round.startedAtMs);
  yield { kind: "send-all", nodeCount: round.nodeCount, command, untilMsOf, record: round };
  return { ended, round, command, giveUpAtMs };
}

/** Rolls back an acquire. Run it detached. */
export function* undo(ended: EndedValue, rules: Rules): Procedure<DetachedResult> {
  return yield* followDeletes(yield* sendDeletes(ended, rules), rules);
}

/** Whether every node has answered, and no delete must be repeated. */
export function areSettled(deletes: Deletes): boolean {
  return deletes.round.silentCount === 0 && nodesToRepeat(deletes, []).length === 0;
}

/** Awaits and repeats deletes. Those unconfirmed at the time limit, or when the driver closes, count as orphans. */
export function* followDeletes(deletes: Deletes, rules: Rules): Procedure<DetachedResult> {
  const { round, giveUpAtMs } = deletes;
  const nextReply: Effect = { kind: "receive", record: round, untilMs: giveUpAtMs };
  const repeated: number[] = [];
  round.listenFor((nodeIndex) => round.silentCount === 0 || mustRepeatAt(deletes, nodeIndex));
  const untrack = track(deletes, rules);
  try {
    for (;;) {
      for (const nodeIndex of nodesToRepeat(deletes, repeated)) {
        repeated.push(nodeIndex);
        yield detach(repeatDelete(deletes, nodeIndex, rules));
      }
      if (round.silentCount === 0) return { orphanCount: 0 };
      if ((yield nextReply).kind === "deadline") break;
    }
  } catch {
    // The driver is being closed.
  } finally {
    untrack?.();
  }
  return { orphanCount: unconfirmedCount(deletes) };
}

/** Lets `close` wait for deletes that block other clients. @returns a function that ends this. */
function track(deletes: Deletes, { quorum, blockingDeletes }: Rules): (() => void) | undefined {
  if (deletes.round.grantedCount >= quorum || deletes.wasOver === true) return undefined;
  const { ttlMs, keysExpireAtMs = deletes.round.startedAtMs + ttlMs } = deletes.ended;
  const isBlocking = (nowMs: number): boolean => nowMs < keysExpireAtMs && blocksOthers(deletes, quorum);
  blockingDeletes?.add(isBlocking);
  return () => blockingDeletes?.delete(isBlocking);
}

/**
 * Whether a key is left, and too few nodes have answered for another client to find a quorum without that key. A failed
 * attempt leaves no key on a node that has stayed silent: either it was never sent, or the delete is right behind it.
 */
function blocksOthers({ ended, round, confirmedLater = [] }: Deletes, quorum: number): boolean {
  const unconfirmed = round.nodesWhere(
    (nodeIndex, reply) => (reply?.kind ?? "unknown") === "unknown" && !confirmedLater.includes(nodeIndex),
  );
  const hasKey = (nodeIndex: number): boolean =>
    canHold(ended, nodeIndex) && (ended.wasHeld === true || ended.acquired.replyOf(nodeIndex) !== undefined);
  // Waiting does not help against a missing permission.
  const mayBeDeleted = (nodeIndex: number): boolean => {
    const reply = round.replyOf(nodeIndex);
    return reply?.kind !== "unknown" || reply.isFinal !== true;
  };
  return round.nodeCount - unconfirmed.length < quorum && unconfirmed.filter(mayBeDeleted).some(hasKey);
}

/** Nodes on which repetition has yet to start. */
function nodesToRepeat(deletes: Deletes, repeated: readonly number[]): readonly number[] {
  return deletes.round.nodesWhere((at) => mustRepeatAt(deletes, at) && !repeated.includes(at));
}

function mustRepeatAt({ round, ended }: Deletes, nodeIndex: number): boolean {
  return mustRepeat(round.replyOf(nodeIndex), lateOf(ended, nodeIndex)) && canHold(ended, nodeIndex);
}

function* repeatDelete(deletes: Deletes, nodeIndex: number, rules: Rules): Procedure<DetachedResult> {
  const { command, giveUpAtMs, ended } = deletes;
  let lastReply: NodeReply | undefined = deletes.round.replyOf(nodeIndex);
  let areKilled = false;
  // Read each time: a delete on a dead socket fails before the commands in flight on it do.
  const late = (): Late => (areKilled ? "none" : lateOf(ended, nodeIndex));
  const untrack = track(deletes, rules);
  try {
    for (let repeat = 1; repeat <= REPEATS_MAX && mustRepeat(lastReply, late()); repeat++) {
      const pauseMs = REPEAT_BACKOFF.baseMs + backoffMs(REPEAT_BACKOFF, repeat, yield* randomFraction());
      const nextAtMs = (yield* now()) + pauseMs;
      if (nextAtMs >= giveUpAtMs) break;
      yield sleepUntil(nextAtMs);
      // The acquire's reply may come after the delete's.
      if (!canHold(ended, nodeIndex)) return { orphanCount: 0 };
      if (late() !== "none") areKilled = yield* endConnections(deletes, nodeIndex, rules);
      lastReply = yield* askOne(deletes, { nodeIndex, command }, rules);
      if (lastReply === undefined) break;
      if (lastReply.kind !== "unknown")
        deletes.confirmedLater = [...(deletes.confirmedLater ?? []), nodeIndex];
    }
  } catch {
    // The driver is closing before the delete was confirmed.
    return { orphanCount: 1 };
  } finally {
    untrack?.();
  }
  return { orphanCount: lastReply === undefined || lastReply.kind === "unknown" ? 1 : 0 };
}

/** Kills the connections that broke with this value in flight. Returns whether all are confirmed dead. */
function* endConnections(deletes: Deletes, nodeIndex: number, rules: Rules): Procedure<boolean> {
  const { resource, value } = deletes.ended;
  const command: EndConnectionCommand = { kind: "end-connection", resource, value };
  const reply = yield* askOne(deletes, { nodeIndex, command }, rules);
  return reply?.kind === "granted";
}

/** Returns `undefined` if no reply came in time. */
function* askOne(
  { giveUpAtMs }: Deletes,
  { nodeIndex, command }: { readonly nodeIndex: number; readonly command: SentCommand },
  rules: Rules,
): Procedure<NodeReply | undefined> {
  const answer = new Round(rules.nodeNames, yield* now());
  yield send(answer, nodeIndex, { command, untilMs: giveUpAtMs });
  yield* receive(answer, giveUpAtMs);
  return answer.replyOf(nodeIndex);
}

/** The commands that may still run late: none, the acquire, or re-seeds too. */
type Late = "none" | "acquire" | "any";

function lateOf(ended: EndedValue, nodeIndex: number): Late {
  if (!isUnderWay(ended, nodeIndex)) return "none";
  return ended.reseeds?.wereSentTo(nodeIndex) === true ? "any" : "acquire";
}

/** Whether the node may hold or receive the value despite this reply to a delete. */
function mustRepeat(answer: NodeReply | undefined, late: Late): boolean {
  if (answer === undefined) return false;
  // Finding the value proves that the acquire ran, unless a re-seed could have set it.
  if (answer.kind === "granted") return late === "any";
  return answer.kind === "unknown" || late !== "none";
}

function unconfirmedCount({ ended, round }: Deletes): number {
  return round.nodesWhere((nodeIndex, reply) => reply === undefined && canHold(ended, nodeIndex)).length;
}

/** A node that refused the value, or was never sent it, does not hold it. */
export function canHold(
  { acquired, reseeds }: Pick<EndedValue, "acquired" | "reseeds">,
  nodeIndex: number,
): boolean {
  if (reseeds?.canHold(nodeIndex) === true) return true;
  const reply = acquired.replyOf(nodeIndex);
  if (reply?.kind === "refused") return reply.mayHold === true;
  return reply === undefined || reply.kind === "granted" || hasBroken(reply);
}

/** Whether a command that sets the value may still run on some node. */
export function mayComeLate(ended: EndedValue): boolean {
  return ended.acquired.nodesWhere((nodeIndex) => isUnderWay(ended, nodeIndex)).length > 0;
}

/** Whether a connection broke with the acquire or a re-seed in flight. */
export function isUnderWay(
  { acquired, reseeds }: Pick<EndedValue, "acquired" | "reseeds">,
  nodeIndex: number,
): boolean {
  return reseeds?.isUnderWay(nodeIndex) === true || hasBroken(acquired.replyOf(nodeIndex));
}
