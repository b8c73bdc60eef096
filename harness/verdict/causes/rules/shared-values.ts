/** Finds two callers with one owner value. Their keys cannot be told apart by value, so this is decided first. */
import { changeOf } from "../../../evidence/keys/key-change.ts";
import type { KeyLife } from "../../../evidence/keys/key-life.ts";
import { keysOf, livesOf } from "../../../evidence/keys/key-lives.ts";
import { writesOf } from "../../../evidence/keys/key-writes.ts";
import { callerOf, requestOf } from "../../../evidence/leases/calls.ts";
import { type Hold, holdsOf, holdsWithValue } from "../../../evidence/leases/holds.ts";
import { roundOf } from "../../../evidence/rounds.ts";
import { eventsAmong } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { findDangers } from "../../redis/danger.ts";
import { ownKeysOf } from "../../redis/observed-grants.ts";
import { type CauseCode, CAUSES } from "../cause-table.ts";
import { type Cause, causeOf } from "../cause.ts";
import { type KnownRun, losesCounter } from "../claims.ts";
import { lossOf, type Sharing } from "../facts.ts";
import { blindAcquire } from "./overwrites.ts";
import { rulesOf } from "../../workloads/rules.ts";

const sharersOf = (history: History, { value, resource }: Hold): readonly Hold[] =>
  holdsWithValue(history, value).filter((other) => other.resource === resource);

function sharing(fact: Sharing, run: KnownRun): Cause | undefined {
  return causeOf(
    "sharing",
    { ...fact, seqs: [...fact.holds.map(({ granted }) => granted.seq), ...fact.seqs] },
    run,
  );
}

/** @param isHarmful whether two holds with one value interfered. */
export function sharedValue(run: KnownRun, isHarmful = didHarm): Cause | undefined {
  for (const hold of holdsOf(run.history)) {
    const other = sharersOf(run.history, hold).find(
      (each) => callerOf(each.id) !== callerOf(hold.id) && isHarmful(run.history, hold, each),
    );
    if (other === undefined) continue;
    const seqs = keyTakenBy(run.history, hold, other)?.seqs.slice(-1) ?? [];
    return sharing({ holds: [hold, other], isCounterReset: false, seqs }, run);
  }
  return undefined;
}

/** The first acquire that overwrote a rival's key with the same value, while that rival still had its lease. */
export function sharedOverwrite({ history }: KnownRun): Cause | undefined {
  for (const event of eventsAmong(history, ["key-set", "key-raised"])) {
    const change = changeOf(history, event);
    const isLeased = holdsWithValue(history, change.value).some(
      (hold) =>
        hold.worker === change.owner &&
        requestOf(history, hold.grant).atMs <= event.atMs &&
        event.atMs < hold.believedUntil.atMs,
    );
    const seen = isLeased ? blindAcquire(history, change) : undefined;
    if (seen !== undefined) return { code: "overwrite", ...seen };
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
  const lost = ownKeysOf(history, first).find((key) => wasRetakenAfterLoss(history, key));
  // The value repeated because the node lost the first holder's key during its lease. A unique value would not have
  // saved that lease, so the lost key is the cause.
  if (lost !== undefined) return causeOf("loss", lossOf(history, first, lost), run);
  const holds = [first, second] as const;
  return losesCounter(holds, run) ? sharing({ holds, isCounterReset: true, seqs: [] }, run) : undefined;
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

/** Whether the second hold was granted on the keys of the first, or lost its own to the first one's release. */
function didHarm(history: History, first: Hold, second: Hold): boolean {
  if (first.granted.seq > second.granted.seq) return false;
  const grantedMs = second.granted.atMs;
  const isShared = ({ fromMs, toMs }: KeyLife): boolean =>
    fromMs <= first.granted.atMs && Math.min(toMs, first.believedUntil.atMs) > grantedMs;
  // A reply that comes after its key has expired gives two holders with any values.
  const isLate = second.believedUntil.atMs <= grantedMs;
  if (isLate) return false;
  return (
    keysOf(history, first).some(isShared) ||
    keyTakenBy(history, first, second) !== undefined ||
    wasUndoneBy(history, first, second)
  );
}

/** W1 holds the lock. Another caller in its process fails an attempt, undoes it by deleting W1's key, and then gets in. */
function wasUndoneBy(history: History, first: Hold, second: Hold): boolean {
  if (first.worker !== second.worker || second.granted.atMs >= first.believedUntil.atMs) return false;
  const isOfSecond = (seq: number): boolean => roundOf(history, { seq })?.call?.id === second.call;
  return keysOf(history, first).some(
    ({ fromMs, end, seqs }) =>
      fromMs <= first.granted.atMs && end.kind === "deleted" && seqs.slice(-1).some(isOfSecond),
  );
}

/** A key that was deleted during the second hold, after the first one had called release. */
function keyTakenBy(history: History, first: Hold, second: Hold): KeyLife | undefined {
  const release = rulesOf(history.header).causes.releaseOf(history, first);
  if (release === undefined) return undefined;
  const { atMs } =
    findDangers(history, [second]).length > 0 ? requestOf(history, second.grant) : second.granted;
  return keysOf(history, first).find(
    ({ end, toMs }) =>
      end.kind === "deleted" && toMs >= Math.max(release.atMs, atMs) && toMs < second.believedUntil.atMs,
  );
}

const COMPARING: readonly CauseCode[] = ["unchecked-delete", "unchecked-extension"];

/** A comparison of the owner values would not help while they are equal, so its fix must first make them differ. */
export function withRandomValue(cause: Cause | undefined): Cause | undefined {
  if (cause === undefined || !COMPARING.includes(cause.code)) return cause;
  const { fix = CAUSES[cause.code].fix, parts = ["acquire"] } = cause;
  const first =
    "Store a new random value in each acquire, such as crypto.randomUUID(), because the holders now store the same one";
  return { ...cause, fix: `${first}. ${fix}`, parts };
}
