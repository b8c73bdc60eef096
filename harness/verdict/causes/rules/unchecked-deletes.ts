/** Explains a delete that did not compare the key's owner in the same step. */
import type { KeyChange } from "../../../evidence/keys/key-change.ts";
import { callsOf } from "../../../evidence/leases/calls.ts";
import { roundOf } from "../../../evidence/rounds.ts";
import { eventsOf } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { jobStep } from "../../redis/failed-jobs.ts";
import type { KnownRun } from "../claims.ts";
import { changeText } from "../facts.ts";
import { type Mistake, mistakeIn } from "../mistake.ts";
import { purposeOf, purposeText } from "../purpose.ts";
import type { Observed } from "./observations.ts";
import { checkFix, isRace, LEAVE_TO_EXPIRY, priorReadText, raceText, readName } from "./owner-checks.ts";

const REPLACE_WATCH =
  "Compare and delete in one Lua script. A WATCH belongs to its connection, so it ends at another caller's EXEC or UNWATCH, and at a reconnect";
const KEEP_LOCKS_AT_START =
  "Delete no locks when a process starts, because another instance may hold them. The key of a dead holder expires by itself";

/** A separate read counts as the check only if there was a race. */
function mistakeOf(history: History, change: KeyChange): Mistake | undefined {
  if (isRace(history, change)) return mistakeIn({ ...change, check: "get" });
  return mistakeIn(change.check === "get" ? { ...change, check: "none" } : change);
}

export function racingDelete(change: KeyChange, { history }: KnownRun): Observed | false {
  if (mistakeOf(history, change) !== "get-then-del") return false;
  const { event, seqs } = change;
  const what = purposeText(history, event, "release") + changeText(history, change);
  const cause = raceText(history, change, what);
  if (purposeOf(history, event) === "acquire") {
    const fix = `Run the ${readName(history, change)} and the ${event.by?.command ?? "the delete"} in one Lua script, so that no other caller can take the key between them`;
    return { cause, seqs, fix };
  }
  return { cause, seqs, ...(hasLostWatch(history, change) && { fix: REPLACE_WATCH, parts: ["release"] }) };
}

/** Whether the sender had watched the key, and its transaction still ran, as with `shared-watch`. */
const hasLostWatch = (history: History, { event, sender }: KeyChange): boolean =>
  event.by?.within === "transaction" &&
  eventsOf(history, "command-run").some(
    ({ command, worker, resource, seq }) =>
      command === "WATCH" && worker === sender && resource === event.resource && seq < event.seq,
  );

export function uncheckedDelete(change: KeyChange, { history }: KnownRun): Observed | false {
  if (mistakeOf(history, change) !== "unchecked-delete") return false;
  const { event, seqs } = change;
  const what = changeText(history, change);
  if (isSentAtStart(history, change))
    return { cause: `while its process started, ${what}`, seqs, fix: KEEP_LOCKS_AT_START };

  const call = roundOf(history, event)?.call;
  const hasThrown = call?.kind === "release" && jobStep(history, call.hold, "threw") !== undefined;
  const when = (hasThrown ? "after its job threw, " : "") + purposeText(history, event, "release");
  const cause = `${when}${what}, ${priorReadText(history, change) ?? "without checking whose key it was"}`;
  const purpose = purposeOf(history, event);
  // `impatient-takeover` reads the key first, and so means to remove a rival's. `undo-by-del` means to remove its own.
  if (purpose === "acquire" && event.by?.read !== undefined) {
    const fix = `${LEAVE_TO_EXPIRY}. To undo an attempt, delete the key only if it has this attempt's value`;
    return { cause, seqs, fix };
  }
  const mistake = "the release deletes the key without checking whose it is";
  return { cause, seqs, ...(purpose === "release" && { mistake }), ...checkFix(change, "Delete") };
}

/** Whether the sender had not yet made its first call, as with the lock that deletes `lock:*` when it starts. */
function isSentAtStart(history: History, { event }: KeyChange): boolean {
  const round = roundOf(history, event);
  if (round?.commands[0].calls?.length !== 0) return false;
  return callsOf(history).every(({ worker, invoked }) => worker !== round.worker || invoked.seq > event.seq);
}
