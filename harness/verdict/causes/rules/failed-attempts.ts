/** Explains the keys that failed attempts have left behind. */
import type { Cited, KnownRun } from "../claims.ts";
import { type Facts, blockersOf } from "../facts.ts";
import type { Observed } from "./observations.ts";
import { type AcquireCall, acquiresOf, callerOf } from "../../../evidence/leases/calls.ts";
import { eventsAmong, hasEvent } from "../../../model/history/events-of.ts";
import { holdsWithValue } from "../../../evidence/leases/holds.ts";
import { livesOf } from "../../../evidence/keys/key-lives.ts";
import { onNodes } from "../places.ts";
import { purposeOf } from "../purpose.ts";
import { roundOf } from "../../../evidence/rounds.ts";
import type { History } from "../../../model/history/history.ts";
import { type ExpiryWrite, writesOf } from "../../../evidence/keys/key-writes.ts";

/** A key that no caller was granted. It is blamed on a failed attempt unless the history shows another sender. */
export function leftoverAttempt(
  { code, sentence, seqs, events: [key] }: Facts["evidence"],
  { history }: KnownRun,
): Observed | string | false {
  if (code === "ignored-win") return { cause: sentence, seqs, fix: READ_REPLY_FIRST };
  if (code === "missing-undo")
    return hasEvent(history, "worker-paused") ? { cause: sentence, seqs, fix: READ_REPLY_FIRST } : sentence;
  if (code !== "leftover-key" || key?.kind !== "key-found") return false;
  const life = livesOf(history, key.value).findLast(({ node }) => node === key.node);
  const [set] = life === undefined ? [] : writesOf(history, life);
  const purpose = set && purposeOf(history, set);
  return (
    purpose !== "extend" && purpose !== "release" && `a failed attempt left its key${onNodes(history, [key])}`
  );
}

const READ_REPLY_FIRST =
  "Look at the reply before you check the time limit. If the last attempt won, return the lock, or release it before you give up";

/**
 * A caller that locks itself out. For example, its attempt wins only node A, and is not undone. When B becomes free,
 * the next attempt wins only B, and so on for ever. No fault is in force during the call, so no undo was lost.
 */
export function blockedByOwnAttempts(
  evidence: Facts["evidence"],
  { history }: KnownRun,
): Observed | undefined {
  const call = acquiresOf(history).find(({ invoked }) => invoked.seq === evidence.seqs[0]);
  if (evidence.code !== "no-recovery" || call === undefined) return undefined;
  const { nodes, quorum } = history.header;
  const sets = blockersOf(history, evidence)
    .filter(({ value }) => holdsWithValue(history, value).length === 0)
    .flatMap((key) => writesOf(history, key).slice(0, 1))
    .filter((set) => roundOf(history, set)?.call?.id === call.id);
  const [first] = sets;
  if (first === undefined || sets.length <= nodes.length - quorum) return undefined;

  const cause = `${callerOf(call.id)}'s failed attempts left their keys${onNodes(history, sets)}, and those keys kept its next attempts from a quorum`;
  const seqs = [...evidence.seqs, ...sets.map(({ seq }) => seq)];
  const hasWon = (set: ExpiryWrite): boolean =>
    sets.filter(({ value }) => value === set.value).length >= quorum && isInTime(set, call, history);
  if (sets.some(hasWon)) {
    const won = `${callerOf(call.id)}'s last attempt set the key${onNodes(history, sets)}, but its acquire failed, and left that key`;
    return { cause: won, seqs, fix: READ_REPLY_FIRST };
  }
  if (nodes.length === 1) return undefined;
  const next = eventsAmong(history, ["command-run", "side-command-run"]).find(
    ({ worker, node, atMs }) => worker === call.worker && node === first.node && atMs > first.atMs,
  );
  const otherKey = next?.kind === "side-command-run" ? (next.key ?? next.ran?.[0]?.key) : undefined;
  const after =
    otherKey === undefined
      ? ""
      : `. The command after the attempt went to the key ${JSON.stringify(otherKey)}, which is not the lock's key`;
  const fix =
    "Undo a failed attempt on every node, with the same key and the same owner value that the attempt set";
  return { cause: cause + after, seqs, fix };
}

/** Whether the call returned just after this write, as it does when the reply arrives. */
function isInTime({ atMs }: ExpiryWrite, { returned }: AcquireCall, { header }: History): boolean {
  return (returned?.moment.atMs ?? Infinity) - atMs <= header.nodeTimeoutMs;
}

/** Whether no fault disturbed the acquire. `blockedByOwnAttempts` then cites the call first, and an ignored win its key. */
export const citesUndisturbedCall = ({ events: [first] }: Cited): boolean =>
  first?.kind === "acquire-invoked" || first?.kind === "key-set";
