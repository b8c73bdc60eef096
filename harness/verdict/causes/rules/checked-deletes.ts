/** Explains a delete that passed its owner check, and still removed the key of a running lease. */
import { actOf } from "../../../evidence/commands/command-table.ts";
import { isByRival, type KeyChange } from "../../../evidence/keys/key-change.ts";
import { livesOf } from "../../../evidence/keys/key-lives.ts";
import { sendersOf } from "../../../evidence/keys/key-writes.ts";
import type { Hold } from "../../../evidence/leases/holds.ts";
import { outagesFor } from "../../../evidence/outages.ts";
import { touches } from "../../../evidence/reachability.ts";
import { isUnconfirmed } from "../../../evidence/refusals.ts";
import { type CommandRun, commandOf, isRead, roundOf, roundsIn, sentAtMs } from "../../../evidence/rounds.ts";
import type { Answered } from "../../../model/history/event.ts";
import { eventsOf } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { formatMs } from "../../checker.ts";
import { jobStep } from "../../redis/failed-jobs.ts";
import type { KnownRun } from "../claims.ts";
import { changeText, type Minority } from "../facts.ts";
import { mistakeIn } from "../mistake.ts";
import { purposeOf, purposeText } from "../purpose.ts";
import type { Observed } from "./observations.ts";

const AWAIT_WORK =
  "Release only after the work has ended. In a function such as withLock, await the work inside the try: `return await fn()`";
const OUTLAST_WORK =
  "Release only after the job itself has ended. A timeout or Promise.race does not stop the job, so tell it to stop, and then await it";
const KEEP_AFTER_FAILURE =
  "Do not delete the key when an extension fails, because the old lease may still be running";

/** Whether a delete presented the stored value, or its owner sent it in an atomic step that read the key. */
export const isOwnDelete = ({ did, check, whose }: KeyChange): boolean =>
  did === "removed" && (check === "value" || (check === "atomic" && whose === "own"));

/** The check passed because two processes use one owner value. */
export function sameValue(change: KeyChange, { history }: KnownRun): string | false {
  if (mistakeIn(change) !== "constant-value" || hasBorrowedValue(history, change)) return false;
  return `${changeText(history, change)}, because both use the owner value ${JSON.stringify(change.value)}`;
}

/** Whether the sender read the value from the key, and had never sent it as its own, as with `release-with-read-value`. */
function hasBorrowedValue(history: History, { event, value, sender = "" }: KeyChange): boolean {
  const call = roundOf(history, event)?.call;
  if (call === undefined) return false;
  const earlier = roundsIn(history, call).filter(({ commands }) => commands[0].seq < event.seq);
  const hasTriedToStore = earlier
    .flatMap(({ commands }) => commands.filter(({ seq }) => seq < event.seq))
    .flatMap((command): readonly Answered[] => command.ran ?? [command])
    .some(({ hasSameValue }) => hasSameValue);
  const hasStored = livesOf(history, value).some((key) => sendersOf(history, key).includes(sender));
  return earlier.some(isRead) && !hasTriedToStore && !hasStored;
}

/** A grant that no node had confirmed is the mistake, and not the late delete of its key (lock-steps.extended.test.ts). */
export function grantFromMemory(history: History, { event, hold }: KeyChange): Minority | undefined {
  if (hold === undefined || purposeOf(history, event) === undefined) return undefined;
  if (!isUnconfirmed(history, hold)) return undefined;
  return { grant: hold.grant, voters: [], seqs: [hold.granted.seq, event.seq] };
}

export function ownDelete(change: KeyChange, { history }: KnownRun): Observed | false {
  if (!isOwnDelete(change) || grantFromMemory(history, change) !== undefined) return false;
  if (isUndoOfMinority(history, change)) return false;
  // `duration-as-time` sets an expiry in the past, which is a wrong expiry and no delete.
  if (actOf(change.event.by?.command) === "expire") return false;
  const abandoned = releaseDuringJob(history, change);
  if (abandoned !== undefined) return abandoned;
  const how = change.check === "value" ? "with the owner's value and during the lease" : "during the lease";
  const cause = `${purposeText(history, change.event)}${changeText(history, change)}, ${how}`;
  const fix = ownDeleteFix(history, change);
  return { cause, seqs: change.seqs, ...(fix !== undefined && { fix }) };
}

/** The wrapper `fails open` must undo an attempt that too few nodes stored. Its mistake is that it goes on. */
function isUndoOfMinority(history: History, { hold }: KeyChange): boolean {
  const storerCount = new Set(livesOf(history, hold?.value).map(({ node }) => node)).size;
  return storerCount > 0 && storerCount < history.header.quorum;
}

/** A `withLock` returned before its job ended: at once, or after a timeout (failed-jobs.extended.test.ts). */
function releaseDuringJob(history: History, change: KeyChange): Observed | undefined {
  const { event, hold, sender, seqs } = change;
  const command = commandOf(history, event);
  if (hold === undefined || command === undefined || sender !== hold.worker) return undefined;
  const afterMs = sentAtMs(command) - hold.granted.atMs;
  // The wrapper `no await` has a client that writes at the end of a tick, just after the lab has noted the grant.
  const isSentAsWorkBegins = command.calls?.length === 0 && afterMs === 0;
  if (!isSentAsWorkBegins && jobStep(history, hold.id, "abandoned") === undefined) return undefined;
  const cause = `${changeText(history, change)}, while the job was still running`;
  if (afterMs <= history.header.nodeTimeoutMs) return { cause, seqs, fix: AWAIT_WORK };
  return {
    cause: `${cause}. withLock gave up ${formatMs(afterMs)} ms after the grant`,
    seqs,
    fix: OUTLAST_WORK,
  };
}

/** The fix, if the record shows what the delete was for. A late undo and a shared variable look the same, and get none. */
function ownDeleteFix(history: History, change: KeyChange): string | undefined {
  const { event, hold, key } = change;
  const purpose = purposeOf(history, event);
  // `release-with-read-value` and `takeover-with-read-value`.
  if (isByRival(change) && hasBorrowedValue(history, change))
    return purpose === "acquire"
      ? "Take over a key only after its holder's lease has ended"
      : "Release with the value that acquire stored, and not with one that was read from the key";
  const command = commandOf(history, event);
  if (hold === undefined || command === undefined) return undefined;
  switch (purpose) {
    case "acquire":
      // `no-await` sends its release before its acquire has returned.
      return command.calls?.join() === hold.call && sentAtMs(command) > (key?.fromMs ?? 0)
        ? AWAIT_WORK
        : undefined;
    case "extend":
      return KEEP_AFTER_FAILURE;
    case "background":
      return followsFailedRenewal(history, hold, command) ? KEEP_AFTER_FAILURE : undefined;
    default:
      return undefined;
  }
}

/** Whether a renewal of the holder's timer had been refused, or had met a fault (fitting-advice.test.ts). */
function followsFailedRenewal(history: History, hold: Hold, removal: CommandRun): boolean {
  const hasFailed = (renewal: CommandRun): boolean =>
    ["0", "nil", "error"].includes(renewal.reply ?? "") ||
    outagesFor(history, hold.worker).some((outage) =>
      touches(outage, { fromMs: sentAtMs(renewal), toMs: sentAtMs(removal) }),
    );
  return eventsOf(history, "command-run")
    .filter(({ worker, resource }) => worker === removal.worker && resource === hold.resource)
    .filter(({ calls, isRead, error }) => calls?.length === 0 && isRead !== true && error !== "NOSCRIPT")
    .filter((renewal) => hold.granted.atMs < sentAtMs(renewal) && sentAtMs(renewal) < sentAtMs(removal))
    .some(hasFailed);
}
