/** Takes a finding to the user's code: the line that sent the faulty command, and the code that replaces it. */
import { isKeyEvent } from "../../../evidence/keys/key-change.ts";
import { holdsOf } from "../../../evidence/leases/holds.ts";
import type { CallSite, ClientApi, Place } from "../../../model/call-site.ts";
import type { EventOf } from "../../../model/history/event.ts";
import { eventsOf, hasEvent } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { lockLibraryOf } from "../../../model/locks/libraries.ts";
import { withoutAbsent } from "../../../model/without-absent.ts";
import type { KnownRun } from "../claims.ts";
import { cite } from "../facts.ts";
import { type Culprit, type CulpritFinder, renewalsOf } from "./culprits.ts";
import { fixCodeOf, type FixPart, TRUSTED_SHARE } from "./fix-code.ts";

/** What a row of the table knows about the remedy. */
export interface Advice {
  readonly seqs: readonly number[];
  readonly fix: string;
  readonly parts?: readonly FixPart[] | undefined;
  readonly culprit?: CulpritFinder | undefined;
}

export interface Remedy {
  /** Sentences without the last full stop. Empty if the record does not show what the lock lacks. */
  readonly fix: string;
  /** The lines of the code that the fix describes. */
  readonly fixCode?: readonly string[];
  readonly place?: Place;
}

export function remedyOf({ seqs, fix, parts: all = [], culprit: find }: Advice, run: KnownRun): Remedy {
  const { history, callSites } = run;
  const culprit = callSites && find?.(cite(history, seqs), history);
  const site = culprit && callSites.find((one) => one.seqs.includes(culprit.command.seq));
  const located = withoutAbsent({ place: culprit && site && placeOf(culprit, site) });
  // A lock whose caller extends it has no use for a heartbeat.
  const parts = all.filter((part) => part !== "heartbeat" || !hasEvent(history, "extend-invoked"));
  if (fix === "" || parts.length === 0) return { fix, ...located };
  const creation = creationOf(seqs, history);
  const text = fixText({ fix, parts }, creation, history);
  const library = site?.package ?? lockLibraryOf(run.plan?.strategy ?? "")?.name;
  if (library !== undefined) {
    // If no release was sent, the package has made no mistake: its caller may never have asked for one.
    const isMissingRelease = culprit?.role !== undefined && parts.includes("release");
    return { fix: isMissingRelease ? fix : fixForPackage(text, parts, library), ...located };
  }
  const fixCode = codeThatFits(parts, creation, { history, client: (site ?? callSites?.[0])?.client });
  return { fix: text, ...(fixCode.length > 0 && { fixCode }), ...located };
}

function placeOf({ role }: Culprit, site: CallSite): Place | undefined {
  const call = site.package === undefined ? undefined : `your call into ${site.package}`;
  const note = [role, call].filter((one) => one !== undefined).join(": ");
  return site.source && { ...site.source, ...(note !== "" && { note }) };
}

/** A user cannot paste a script into a package. */
function fixForPackage(fix: string, [part = "acquire"]: readonly FixPart[], name: string): string {
  const choices = `setting or another version of ${name} that does so, or replace it with @redlock-lab/coordinator`;
  // The record does not show whose timer asked the package to renew.
  if (part === "heartbeat") return `${fix}. If the package ${name} renews by itself, look for a ${choices}`;
  return `${NEEDS[part]}. These commands come from the package ${name}. Look for a ${choices}`;
}

/** In place of the fixes that describe a script. */
const NEEDS = {
  acquire: "The lock must take a free key in one step, with an expiry and a new random value",
  release: "The lock must delete a key only if that key is still its own",
  extend: "The lock must renew a key only if that key is still its own",
};

type Creation = EventOf<"key-set"> | undefined;

function fixText(
  { fix, parts = [] }: Pick<Advice, "fix" | "parts">,
  creation: Creation,
  history: History,
): string {
  const ttlMs = parts.includes("heartbeat") ? creation?.expiresInMs : undefined;
  const sentences = [
    ...(renewsWithNx(history) && !parts.includes("release") ? [NX_NEVER_RENEWS] : []),
    fix,
    ...(typeof ttlMs === "number" ? [heartbeatTimes(ttlMs)] : []),
  ];
  return sentences.join(". ");
}

/** The code must not take from the lock what it already has. */
function codeThatFits(
  parts: readonly FixPart[],
  creation: Creation,
  { history, client }: { readonly history: History; readonly client: ClientApi | undefined },
): readonly string[] {
  const { nodes } = history.header;
  if (!STRING_WRITES.test(creation?.by?.command ?? "")) return [];
  // An acquire that is a script may also draw a token, without showing it to the lab.
  const mayDrawToken =
    creation?.by?.within === "script" || history.events.some((event) => "fencingToken" in event);
  // The JavaScript is for one server. With several, each command goes to all of them.
  return fixCodeOf(parts, nodes.length === 1 ? client : undefined, !mayDrawToken);
}

/** The commands that create a string key. The scripts read the key with GET, which fails for any other. */
const STRING_WRITES = /^(M?SET(NX)?|P?SETEX|GETSET|INCR)$/;

/** The first command that created the key which the finding is about. */
function creationOf(seqs: readonly number[], history: History): Creation {
  const resource = cite(history, seqs).events.find(isKeyEvent)?.resource;
  const creations = eventsOf(history, "key-set").filter(({ by }) => by !== undefined && by.sender !== "lab");
  return creations.find((one) => resource === undefined || one.resource === resource);
}

const NX_NEVER_RENEWS = "SET NX can never renew its own key, because it only creates a key that is missing";

function renewsWithNx(history: History): boolean {
  const renewals = holdsOf(history).flatMap((hold) => renewalsOf(hold, history));
  return !hasEvent(history, "key-raised") && renewals.some(({ name }) => name === "SET NX");
}

function heartbeatTimes(ttlMs: number): string {
  const [beatMs, trustedMs] = [Math.floor(ttlMs / 3), Math.floor(TRUSTED_SHARE * ttlMs)];
  return `With this TTL of ${Math.round(ttlMs)} ms, renew every ${beatMs} ms, and stop the work ${trustedMs} ms after the last confirmed command was sent`;
}
