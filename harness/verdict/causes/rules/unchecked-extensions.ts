/** Explains a command that changed a key's expiry, and did not compare its owner in the same step. */
import { isByRival, type KeyChange } from "../../../evidence/keys/key-change.ts";
import { writesOf } from "../../../evidence/keys/key-writes.ts";
import { isElection } from "../../../evidence/leases/election.ts";
import { roundOf } from "../../../evidence/rounds.ts";
import type { History } from "../../../model/history/history.ts";
import type { KnownRun } from "../claims.ts";
import { changeText } from "../facts.ts";
import { mistakeIn } from "../mistake.ts";
import { purposeOf, purposeText } from "../purpose.ts";
import { lastAttempt } from "../replies.ts";
import type { Observed } from "./observations.ts";
import { checkFix, priorReadText } from "./owner-checks.ts";

const EXPIRE_WITH_WRITE =
  "In an acquire, set the expiry in the same command or Lua script that takes the key or finds this caller's value in it";

export function uncheckedExtension(change: KeyChange, run: KnownRun): Observed | false {
  if (mistakeIn(change) !== "unchecked-extension") return false;
  const refused = refusedAcquireExtends(change, run);
  if (refused !== false) return refused;
  const { history } = run;
  const { event, seqs } = change;
  const purpose = isFirstHeartbeat(history, change) ? "extend" : purposeOf(history, event);
  const how = priorReadText(history, change) ?? "without comparing the owner value";
  const cause = `${purpose === "extend" ? "" : purposeText(history, event)}${changeText(history, change)}, ${how}`;
  if (purpose === "acquire") return { cause, seqs, fix: EXPIRE_WITH_WRITE };
  return { cause, seqs, ...checkFix(change, purpose === "release" ? "Release" : "Extend") };
}

/** An elector may renew its own key while its campaign is still open (leaders.extended.test.ts). */
function isFirstHeartbeat(history: History, change: KeyChange): boolean {
  const [creation] = change.key === undefined ? [] : writesOf(history, change.key);
  const isInCampaign = isElection(history) && purposeOf(history, change.event) === "acquire";
  return isInCampaign && !isByRival(change) && typeof creation?.expiresInMs === "number";
}

/** An acquire that did not get a rival's key, but prolonged it, as with `expires-after-refusal`. */
export function refusedAcquireExtends(change: KeyChange, { history }: KnownRun): Observed | false {
  const round = roundOf(history, change.event);
  if (round?.call?.kind !== "acquire" || !isByRival(change) || !prolongs(history, change)) return false;
  const { returned } = round.call;
  const isGranted = returned !== undefined && returned.code === undefined;
  if (isGranted && lastAttempt(history, round.call).includes(round)) return false;
  const fix =
    "Set the value and the expiry in one command, which leaves another caller's key alone: SET key value NX PX ttl";
  const cause = `${changeText(history, change)}, in an acquire that did not get the key. A dead holder's key can then live for as long as anyone asks for it`;
  return { cause, seqs: change.seqs, fix, parts: ["acquire"] };
}

function prolongs(history: History, { key, event, did }: KeyChange): boolean {
  const [beforeMs = Infinity, afterMs = Infinity] = (key === undefined ? [] : writesOf(history, key))
    .filter(({ seq }) => seq <= event.seq)
    .slice(-2)
    .map(({ atMs, expiresInMs }) => atMs + (expiresInMs ?? Infinity));
  return did === "extended" && (afterMs >= beforeMs || beforeMs === Infinity);
}
