/** Explains a write that replaced a live key. */
import { actOf } from "../../../evidence/commands/command-table.ts";
import { isByOwner, isByRival, type KeyChange, senderName } from "../../../evidence/keys/key-change.ts";
import { hasSameOwner } from "../../../evidence/keys/key-owner.ts";
import { holdsOf, holdsWithValue } from "../../../evidence/leases/holds.ts";
import { roundOf } from "../../../evidence/rounds.ts";
import { eventsOf } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { formatMs } from "../../checker.ts";
import { rulesOf } from "../../workloads/rules.ts";
import type { KnownRun } from "../claims.ts";
import { changeText, keyText } from "../facts.ts";
import { mistakeIn } from "../mistake.ts";
import { purposeOf, purposeText } from "../purpose.ts";
import { NO_FIX, type Observed, type OwnFix } from "./observations.ts";
import { checkFix, isRace, LEAVE_TO_EXPIRY, priorReadText, raceText } from "./owner-checks.ts";

const CHECK_IN_SCRIPT =
  "Take a free key only with SET NX. Check and change an existing key in one Lua script, because another caller can come between two commands";

export function overwrite(change: KeyChange, { history }: KnownRun): Observed | false {
  if (change.did !== "replaced") return false;
  const { event, check } = change;
  const cause = `${purposeText(history, event, "acquire")}${changeText(history, change)}`;
  // The service `set-xx` has replaced only its own key so far.
  const isRiskEnough = rulesOf(history.header).causes.riskyRenewal === "is-bug";
  if (isRiskEnough && isByOwner(change) && mistakeIn(change) !== undefined) {
    const how = priorReadText(history, change) ?? "without comparing the owner value";
    const risk = "If a holder is late, that command replaces the key of the next holder";
    return { cause: `${cause}, ${how}. ${risk}`, seqs: change.seqs, ...checkFix(change, "Renew") };
  }

  const seen = { cause, seqs: change.key?.seqs ?? change.seqs };
  const purpose = purposeOf(history, event);
  if (purpose === "release") return { ...seen, ...checkFix(change, "Release") };
  if (isRenewal(history, change)) return { ...seen, ...checkFix(change, "Renew") };
  if (isRace(history, change))
    return { ...seen, cause: raceText(history, change, cause), fix: CHECK_IN_SCRIPT, parts: ["acquire"] };
  // The script of `takeover-in-script` reads the key. The history does not show what it compared.
  if (check === "atomic" && roundOf(history, event) !== undefined)
    return { ...seen, fix: purpose === "acquire" ? LEAVE_TO_EXPIRY : NO_FIX };
  // A client may drop options that it does not understand, so the line of `numbered-overwrite` could seem to have NX.
  const lacksNx = event.by?.command === "SET" && event.by.condition === undefined && check === "none";
  return lacksNx ? { ...seen, cause: `${cause}. Redis received that SET without any condition` } : seen;
}

/** Whether a holder sent the write. A SET XX needs a key, and so is a renewal unless an acquire sent it. */
function isRenewal(history: History, { event, sender }: KeyChange): boolean {
  const purpose = purposeOf(history, event);
  if (purpose === "acquire") return false;
  if (purpose === "extend" || event.by?.condition === "XX") return true;
  // A timer, as in the elector `renews-with-set`, writes a value that has been granted.
  if (purpose === "background")
    return holdsWithValue(history, event.value).some(({ granted }) => granted.seq < event.seq);
  if (roundOf(history, event)?.calls?.some(({ kind }) => kind === "acquire") === true) return false;
  // Real servers do not show the call. But the sender's SET NX shows which owner it has taken the key for.
  return eventsOf(history, "key-set")
    .filter(
      ({ by, resource, seq }) => by?.worker === sender && resource === event.resource && seq < event.seq,
    )
    .some(
      ({ by, value }) =>
        by?.condition === "NX" && (value === event.value || hasSameOwner(value, event.value)),
    );
}

/** The fix of a renewal, if one replaced the key. Its lock's acquire needs none. */
export const lateRenewalFix = (history: History, change: KeyChange | undefined): OwnFix =>
  change !== undefined && isRenewal(history, change) ? checkFix(change, "Renew") : {};

/**
 * An acquire whose plain SET landed on a rival's live key. If both store the same value, that looks like a renewal. But
 * unique values would not have stopped it: the acquire had not read the key, or had read it before the rival set it.
 * The test locks are in fitting-fixes.extended.test.ts.
 */
export function blindAcquire(history: History, change: KeyChange): Observed | undefined {
  const { event, key, check } = change;
  const { command, condition, within } = event.by ?? {};
  const call = roundOf(history, event)?.call;
  const isPlain = actOf(command) === "write" && condition === undefined && within === undefined;
  const isGranted = holdsOf(history).some((hold) => hold.call === call?.id);
  if (!isPlain || !isGranted || key === undefined || !isByRival(change)) return undefined;
  if (check !== "none" && !isRace(history, change)) return undefined;
  const text = `${senderName(history, event)}'s ${command} has no NX, so it overwrote ${keyText(history, change)} at ${formatMs(event.atMs)} ms`;
  return {
    cause: check === "none" ? text : raceText(history, change, text),
    seqs: [...key.seqs.slice(0, 1), event.seq],
    fix: "Take the key with one command, SET key value NX PX ttl, and enter only if it answers OK. A read before the SET does not keep a rival out",
    parts: ["acquire"],
  };
}
