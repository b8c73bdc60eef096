/** Finds changes to another owner's key, and deletes during a lease. Flushes and evictions are node faults. */
import { isGuardKey } from "../../evidence/keys/guard-silences.ts";
import {
  changeOf,
  commandText,
  creationWithoutExpiry,
  endingOf,
  isByOwner,
  isRewritten,
  type KeyChange,
  type KeyEvent,
} from "../../evidence/keys/key-change.ts";
import type { KeyLife } from "../../evidence/keys/key-life.ts";
import { keyLives } from "../../evidence/keys/key-lives.ts";
import { knownOf } from "../../evidence/known.ts";
import { type Hold, holdsByValue, holdsWithValue } from "../../evidence/leases/holds.ts";
import { isBefore } from "../../evidence/moment.ts";
import type { EventOf } from "../../model/history/event.ts";
import { eventsAmong } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import { type Evidence, formatMs } from "../checker.ts";
import { rulesOf } from "../workloads/rules.ts";
import { lapseOf } from "./observed-grants.ts";
import { isLateUndo, wasUndone } from "./undos.ts";

export function findWrongChanges(history: History): readonly Evidence[] {
  const touches = eventsAmong(history, ["key-raised", "key-deleted"])
    .filter((event) => event.kind === "key-raised" || event.cause === "command")
    .filter((event) => !isGuardKey(event.resource) && !isPlainlyRight(history, event))
    .flatMap((event) => wrongTouch(history, changeOf(history, event)) ?? []);
  const overwrites = keyLives(history)
    .filter(({ end, resource }) => end.kind === "overwritten" && !isGuardKey(resource))
    .flatMap((key) => wrongOverwrite(history, key) ?? []);
  return [...touches, ...overwrites].sort((left, right) => left.fromMs - right.fromMs);
}

/**
 * A quick test that clears most commands. An extension is right if it presented the key's value. So is a delete, if
 * every lease with that value has ended.
 */
const isPlainlyRight = (history: History, event: EventOf<"key-raised" | "key-deleted">): boolean =>
  event.claimedValue === event.value &&
  (event.kind === "key-raised" ||
    !holdsWithValue(history, event.value).some((hold) => isLeased(history, hold, event)));

function wrongTouch(history: History, change: KeyChange): Evidence | undefined {
  const { event, hold, check, whose } = change;
  const lease = hold !== undefined && isLeased(history, hold, event) ? hold : undefined;
  const claimedValue = "claimedValue" in event ? event.claimedValue : "";
  const forOther = `on behalf of ${ownerOf(history, claimedValue)}`;
  // Only our own clients report their votes. They must never change a key for another value, even after its lease.
  if (check === "other-value" && knownOf(history).hasVotes)
    return keyChangeEvidence("foreign-change", change, forOther);
  if (lease === undefined) return undefined;

  const when = leaseText(lease, event);
  if (check === "other-value") return keyChangeEvidence("foreign-change", change, forOther + when);
  const isChecked = check === "value" || (check === "atomic" && whose === "own");
  if (isChecked) return earlyDelete(history, change, lease);
  const mayBeChecked = check === "unknown" && whose === "own";
  if (mayBeChecked || isLuckyExtension(history, change)) return undefined;
  return keyChangeEvidence("foreign-change", change, `without a value check${when}`);
}

/** The owner removed its own key during its lease. */
function earlyDelete(history: History, change: KeyChange, hold: Hold): Evidence | undefined {
  const { event } = change;
  if (change.did === "extended" || isRewritten(history, change.key)) return undefined;
  // `late-clock-after-undo` undoes one attempt and uses the same value for the next, which is harmless. So a user's lock
  // is blamed only if such a delete really left the lease unprotected.
  const isUndo =
    !knownOf(history).hasVotes && (event.atMs < hold.granted.atMs || isLateUndo(history, hold, event));
  if (isUndo && !wasUndone(history, hold, event)) return undefined;
  const code = event.seq < hold.granted.seq ? "reused-value" : "early-delete";
  return keyChangeEvidence(code, change, `with the owner's value${leaseText(hold, event)}`);
}

const leaseText = ({ granted, believedUntil }: Hold, { atMs }: KeyEvent): string =>
  atMs < granted.atMs
    ? `; the same value was granted at ${formatMs(granted.atMs)} ms`
    : `, although the lease ran until ${formatMs(believedUntil.atMs)} ms`;

/** A user's lock, such as `get-then-pexpire`, read its own key and then extended it. That did no harm, so it is only a lead. */
export const isLuckyExtension = (history: History, change: KeyChange): boolean =>
  change.did === "extended" &&
  change.check === "get" &&
  isByOwner(change) &&
  rulesOf(history.header).causes.riskyRenewal === "needs-harm" &&
  !knownOf(history).hasVotes &&
  creationWithoutExpiry(history, change) === undefined;

function wrongOverwrite(history: History, key: KeyLife): Evidence | undefined {
  const change = endingOf(history, key);
  if (change === undefined || key.end.kind !== "overwritten") return undefined;
  const wasOver =
    key.end.remainingMs <= history.header.nodeStampUncertaintyMs || lapseOf(history, key) !== undefined;
  if (wasOver || (!knownOf(history).hasVotes && mayOverwrite(history, change))) return undefined;
  const how = `with one of ${ownerOf(history, key.end.byValue)}`;
  return { ...keyChangeEvidence("overwritten-key", change, how), seqs: key.seqs };
}

/** A holder may leave a note in its key. A rival that has read the key may take it after the lease, as `server-deadline` does. */
function mayOverwrite(history: History, change: KeyChange): boolean {
  if (isRewritten(history, change.key)) return true;
  const isInLease = change.hold !== undefined && isLeased(history, change.hold, change.event);
  return !isInLease && (change.check !== "none" || isByOwner(change));
}

/** Whether the lease had not yet ended. With exact timestamps, sequence numbers break ties. */
function isLeased({ header }: History, { believedUntil }: Hold, event: KeyEvent): boolean {
  return header.nodeStampUncertaintyMs === 0
    ? isBefore(event, believedUntil)
    : event.atMs < believedUntil.atMs - header.nodeStampUncertaintyMs;
}

const DONE = { removed: "deleted", replaced: "overwritten", extended: "extended" } as const;

function keyChangeEvidence(
  code: string,
  { event, did, hold, value, seqs }: KeyChange,
  how: string,
): Evidence {
  const { node, atMs, by } = event;
  const owner = hold === undefined ? `value ${value}` : `${hold.worker} (${hold.id})`;
  const command = by === undefined ? "" : ` by ${commandText(event)}`;
  const sentence = `the key of ${owner} on ${node} was ${DONE[did]} at ${formatMs(atMs)} ms${command} ${how}`;
  return { code, sentence, fromMs: atMs, toMs: atMs, seqs };
}

function ownerOf(history: History, value: string): string {
  const hold = holdsByValue(history).get(value);
  return hold === undefined ? `value ${value}` : `${hold.worker} (${hold.id})`;
}
