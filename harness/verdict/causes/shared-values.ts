/** Finds two callers with one owner value. Their keys cannot be told apart by value, so this is decided first. */
import { changeOf } from "../../evidence/keys/key-change.ts";
import type { KeyLife } from "../../evidence/keys/key-life.ts";
import { livesOf } from "../../evidence/keys/key-lives.ts";
import { sendersOf, writesOf } from "../../evidence/keys/natural-expiry.ts";
import { callerOf, requestOf } from "../../evidence/leases/calls.ts";
import { type Hold, holdsOf, holdsWithValue } from "../../evidence/leases/holds.ts";
import { eventsAmong, eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import { findDangers } from "../redis/danger.ts";
import { keysOf } from "../redis/observed-grants.ts";
import { type Cause, causeOf } from "./cause.ts";
import { type KnownRun, losesCounter } from "./claims.ts";
import { lossOf } from "./facts.ts";

const sharersOf = (history: History, { value, resource }: Hold): readonly Hold[] =>
  holdsWithValue(history, value).filter((other) => other.resource === resource);

function sharing(holds: readonly [Hold, Hold], isCounterReset: boolean, run: KnownRun): Cause | undefined {
  return causeOf("sharing", { holds, isCounterReset, seqs: holds.map(({ granted }) => granted.seq) }, run);
}

/** @param isHarmful whether two holds with one value interfered. */
export function sharedValue(run: KnownRun, isHarmful = didHarm): Cause | undefined {
  for (const hold of holdsOf(run.history)) {
    const other = sharersOf(run.history, hold).find(
      (each) => callerOf(each.id) !== callerOf(hold.id) && isHarmful(run.history, hold, each),
    );
    if (other !== undefined) return sharing([hold, other], false, run);
  }
  return undefined;
}

/** Whether the recorded commands show that the lock changes its keys without reading them. */
export const comparesNoValue = (history: History): boolean =>
  eventsAmong(history, ["key-set", "key-raised", "key-deleted"]).every(
    (event) =>
      ("cause" in event && event.cause !== "command") ||
      (event.by !== undefined && changeOf(history, event).check === "none"),
  );

/** Explains an owner value that repeats because it comes from a counter, and a node lost that counter with its data. */
export function lostCounter(hold: Hold, run: KnownRun): Cause | undefined {
  const { history } = run;
  const [first, second] = /^\d+$/.test(hold.value ?? "") ? sharersOf(history, hold) : [];
  if (first === undefined || second === undefined) return undefined;
  const lost = keysOf(history, first)
    .filter((key) => (sendersOf(history, key)[0] ?? first.worker) === first.worker)
    .find((key) => wasRetakenAfterLoss(history, key));
  // The value repeated because the node lost the first holder's key during its lease. A unique value would not have
  // saved that lease, so the lost key is the cause.
  if (lost !== undefined) return causeOf("loss", lossOf(history, first, lost), run);
  return losesCounter([first, second], run) ? sharing([first, second], true, run) : undefined;
}

/** Whether the node lost the key, and a command set the same value again before the key would have expired. */
function wasRetakenAfterLoss(history: History, key: KeyLife): boolean {
  if (key.end.kind !== "node-down" && key.end.kind !== "flushed") return false;
  const last = writesOf(history, key).at(-1);
  const expiryMs = (last?.atMs ?? key.fromMs) + (last?.expiresInMs ?? Infinity);
  const next = livesOf(history, key.value).find(
    (life) => life !== key && life.node === key.node && life.fromMs >= key.toMs,
  );
  const [set] = next === undefined ? [] : writesOf(history, next);
  return set?.kind === "key-set" && set.cause === "command" && set.atMs < expiryMs;
}

/**
 * Whether sharing a value did harm. Either both holds had the lock at once on the same keys, or the first one's release
 * deleted the keys of the second.
 */
function didHarm(history: History, first: Hold, second: Hold): boolean {
  if (first.granted.seq > second.granted.seq) return false;
  const grantedMs = second.granted.atMs;
  const releasedMs =
    eventsOf(history, "release-invoked").find(({ hold }) => hold === first.id)?.atMs ?? Infinity;
  const fromMs =
    findDangers(history, [second]).length > 0 ? requestOf(history, second.grant).atMs : grantedMs;
  return keysOf(history, first).some(
    (key) =>
      (key.fromMs <= first.granted.atMs && Math.min(key.toMs, first.believedUntil.atMs) > grantedMs) ||
      (key.end.kind === "deleted" &&
        key.toMs >= Math.max(releasedMs, fromMs) &&
        key.toMs < second.believedUntil.atMs),
  );
}
