/** What can break a lock that has passed, and the row "Still open" of `--verbose`, which says why that is not its bug. */
import { groupBy } from "../../model/group-by.ts";
import { isRenewing, type Renewal, type RenewalGap } from "../../model/locks/renewal.ts";
import type { Severity } from "../../model/severity.ts";
import type { CauseCode } from "../../verdict/causes/cause-table.ts";
import type { Exposure } from "../../verdict/exposure.ts";
import { durationText } from "../../model/time-text.ts";

/** A *late holder* works on after its lock has expired. Every report classifies that with these words. */
export const LEASE_LIMIT = "a limit of every lease";

export interface Danger {
  /** A `Code`. For a violation without a known cause, the code of its evidence or the name of its checker. */
  readonly code: string;
  readonly severity: Severity;
  /** What the record showed. It is printed only if this file has no shorter words for the code. */
  readonly cause: string;
  /** The fix of its finding, if it has one. */
  readonly fix?: string;
}

const limit = (code: Code): Danger => ({ code, severity: "limit", cause: "" });

/** A holder outlasted its lock, and the record does not say why. */
export const OUTLASTED: Danger = limit("outlasted");

/** The fault `delete-key`, which has no cause of its own. */
export const KEY_DELETED: Danger = limit("key-deleted");

/** The lock renews itself, but let the lease of an undisturbed holder end. It may limit each hold on purpose. */
export const RENEWALS_STOPPED: Danger = { code: "stopped-renewal", severity: "safeguard", cause: "" };

/** The codes in the table of causes, and those of dangers that have no entry there. */
export type Code =
  | CauseCode
  | "outlasted"
  | "long-work"
  | "key-deleted"
  | "ignored-signal"
  | "slow-acquire"
  | "scriptless-release";
type Wording = Readonly<Partial<Record<Code, string>>>;

/**
 * What makes a holder of this lock late, even if the lock is correct. Long work is safe under a lock that renews itself,
 * unless the record shows that it stopped renewing.
 */
export function lateHoldersOf(
  renewal: Renewal | undefined,
  exposure: Exposure | undefined,
): readonly Danger[] {
  if (!isRenewing(renewal)) return [OUTLASTED];
  const stopped = hasStoppedRenewing(exposure) ? [RENEWALS_STOPPED] : [];
  // Hidden renewals never move the deadline, so the holder is late after one TTL, as without renewals.
  if (renewal === "hidden") return [OUTLASTED, ...stopped];
  return [lateHolder("paused", renewal), lateHolder("cut-off", renewal), ...stopped];
}

/** If a holder was late before any fault had come, its lock must have stopped renewing. */
function hasStoppedRenewing(exposure: Exposure | undefined): boolean {
  return exposure?.lateHolders?.["undisturbed"] !== undefined;
}

/** @param why what had happened to the holder: `paused`, `cut-off`, `undisturbed` or `other` (verdict/late-holders.ts). */
export function lateHolder(why: string, renewal: Renewal | undefined): Danger {
  if (why === "paused") return limit("holder-paused");
  // Without renewals, the lease ends at the same time whether or not the holder is cut off.
  if (!isRenewing(renewal)) return limit("long-work");
  if (why === "undisturbed") return RENEWALS_STOPPED;
  const wasToldToStop = renewal === "reported";
  if (wasToldToStop) return limit("ignored-signal");
  const wasCutOffUnawares = why === "cut-off" && renewal === "silent";
  return limit(wasCutOffUnawares ? "holder-cut-off" : "long-work");
}

const NEVER_TOLD =
  "This lock renews itself, but never tells its holder that a renewal has failed. A renewal can also fail if Redis is slow, is down or answers with errors. Give the work an AbortSignal that aborts before the key expires, and show it to the lab as `signal`.";
/** Without `validUntilMs: null`, the lab cannot know whether an adapter would report a loss. */
const NOT_PROMISED =
  "This lock renews itself, but does not promise to tell its holder that a renewal has failed. A renewal can also fail if Redis is slow, is down or answers with errors. Add `validUntilMs: null` to the adapter's grant. The lab then checks that it reports each loss before the key expires.";

/**
 * For the row "Not tested".
 * @param unrenewedForMs set if the lab waited only this long for a renewal.
 */
export function untestedRenewals(
  renewal: Renewal | undefined,
  unrenewedForMs: number | undefined,
): readonly string[] {
  if (renewal === "hidden") return ["renewals, because they never move validUntilMs"];
  if (unrenewedForMs === undefined) return [];
  return [`heartbeats slower than ${durationText(unrenewedForMs)} (pass your real TTL with --ttl-ms)`];
}

/** Only the resource can stop these holders. Each completes "Two holders if". */
const LATE_HOLDERS: Wording = {
  outlasted: "one pauses or works past the TTL",
  "holder-paused": "one pauses past the TTL",
  "holder-cut-off": "one is cut off until its lock expires",
  "long-work": "one works past the end of its lease",
  "ignored-signal": "one works on after its lock has told it to stop",
  "expired-early": "a lock expires while its holder is paused or cut off",
  "late-write": "a write arrives after its lock has expired",
};

const LOST_LOCKS: Wording = {
  "stopped-renewal": "the lock stops renewing during a long job",
  "slow-heartbeat": "one renewal fails (renew every third of the TTL, or retry)",
  "restarted-empty": "a restart loses a held key",
  failover: "a failover loses the key",
  "key-removed": "Redis evicts or flushes the key",
  "key-deleted": "someone deletes the key",
  "clock-jump": "a server's clock jumps ahead",
  "clock-drift": "a server's clock runs fast",
  "client-clock": "a client's clock jumps",
  "expired-grant": "a reply comes after the TTL",
  "volatile-counter": "Redis loses the token counter",
};

const DELAYS: Wording = {
  "unbounded-wait": "a call waits for as long as Redis takes to answer",
  "slow-acquire": "an acquire waits for absent servers",
  "missing-release": "a failed release leaves the key until it expires",
  "scriptless-release": "releases fail after Redis has lost its scripts, so the key stays until it expires",
  "missing-undo": "a failed acquire leaves a key until it expires",
};

const HEADINGS = {
  safeguard: "Missing safeguards that the lab saw (not bugs)",
  limit: "Limits of the algorithm that the lab saw (not bugs)",
} as const;

const wordsFor = (table: Wording, code: string): string | undefined =>
  Object.entries(table).find(([key]) => key === code)?.[1];

/** Whether the cause explains two holders. */
export const givesTwoHolders = ({ code }: Pick<Danger, "code">): boolean =>
  (wordsFor(LATE_HOLDERS, code) ?? wordsFor(LOST_LOCKS, code)) !== undefined;

export const isLateHolder = ({ code }: Pick<Danger, "code">): boolean =>
  wordsFor(LATE_HOLDERS, code) !== undefined;

export const NOT_SEEN = "not seen here";

export interface Circumstances {
  /** Whether these dangers did harm: a text such as `seen in 3 runs`, or `NOT_SEEN`. `undefined` if that is unknown. */
  readonly seen?: (dangers: readonly Danger[]) => string | undefined;
  /** The resource checked fencing tokens, and no stale write got through. */
  readonly isFenced?: boolean;
  /** The lock gives fencing tokens, whether or not the resource checked them. */
  readonly hasTokens?: boolean | undefined;
  readonly isAdapter?: boolean;
  readonly renewal?: Renewal | undefined;
  readonly renewalGap?: RenewalGap | undefined;
}

/** A paragraph for each bug, and one each for late holders, missing safeguards and limits. */
export function dangerTexts(all: readonly Danger[], circumstances: Circumstances = {}): readonly string[] {
  const dangers = firstOfEachCode(all);
  const bugs = dangers.filter(({ severity }) => severity === "bug");
  const milder = dangers.filter(({ severity }) => severity !== "bug");
  const lateHolders = milder.filter(isLateHolder);
  const others = milder.filter((danger) => !isLateHolder(danger));
  return [
    ...bugs.map(allowedBugText),
    ...lateHolderTexts(lateHolders, circumstances),
    ...(circumstances.renewal === "silent"
      ? [circumstances.isAdapter === true ? NOT_PROMISED : NEVER_TOLD]
      : []),
    ...severityTexts("safeguard", others, circumstances),
    ...severityTexts("limit", others, circumstances),
  ];
}

function firstOfEachCode(dangers: readonly Danger[]): readonly Danger[] {
  return dangers.filter((danger) => danger === dangers.find(({ code }) => code === danger.code));
}

function allowedBugText({ code, cause }: Danger): string {
  return `A bug that this command allows (${code}): ${cause}. To fail on it, add --fail-on bug.`;
}

function lateHolderTexts(dangers: readonly Danger[], circumstances: Circumstances): readonly string[] {
  if (dangers.length === 0) return [];
  const hasPause = dangers.some(({ code }) => code === "holder-paused");
  const pause = hasPause ? shorterPause(circumstances) : undefined;
  const wording = pause === undefined ? LATE_HOLDERS : { ...LATE_HOLDERS, "holder-paused": pause.condition };
  const conditions = conditionsText(dangers, wording, circumstances);
  const text = `Two holders if ${conditions}. That is no bug but ${LEASE_LIMIT}: ${fencingText(circumstances)}.`;
  return [pause?.reason === undefined ? text : `${text} ${pause.reason}`];
}

interface PauseWording {
  /** Completes "Two holders if". */
  readonly condition: string;
  readonly reason?: string;
}

/** A lock that renews itself has less than one TTL left just before each renewal, so a shorter pause is enough. */
function shorterPause({ renewal, renewalGap }: Circumstances): PauseWording | undefined {
  if (!isRenewing(renewal)) return undefined;
  if (renewalGap === undefined)
    return { condition: "one pauses for the TTL minus the time between renewals" };
  const { ttlMs } = renewalGap;
  const intervalMs = Math.round(renewalGap.intervalMs / 10) * 10;
  const pause = secondsText(ttlMs - intervalMs);
  return {
    condition: `one pauses for more than ${pause}`,
    reason: `The lock renews a TTL of ${secondsText(ttlMs)} every ${secondsText(intervalMs)}, so its key may have only ${pause} left.`,
  };
}

const secondsText = (ms: number): string => `${Math.max(0, Math.round(ms / 10)) / 100} s`;

const isLostLock = ({ code }: Danger): boolean => wordsFor(LOST_LOCKS, code) !== undefined;

/** The paragraph for one severity. Lost locks come first. */
function severityTexts(
  severity: keyof typeof HEADINGS,
  all: readonly Danger[],
  circumstances: Circumstances,
): readonly string[] {
  const dangers = all.filter((danger) => danger.severity === severity);
  if (dangers.length === 0) return [];
  const lostLocks = dangers.filter(isLostLock);
  const others = dangers.filter((danger) => !isLostLock(danger));
  const items = others.map(({ code, cause }) => wordsFor(DELAYS, code) ?? cause);
  if (lostLocks.length > 0)
    items.unshift(`two holders if ${conditionsText(lostLocks, LOST_LOCKS, circumstances)}`);
  return [`${HEADINGS[severity]}: ${[...new Set(items)].join("; ")}.`];
}

/** "A, or if B (seen in 2 runs), or if C (not seen here)". The seen dangers share one note, and the others another. */
function conditionsText(dangers: readonly Danger[], wording: Wording, circumstances: Circumstances): string {
  const groups = groupBy(dangers, (danger) => wasSeen(danger, circumstances));
  return [...groups.values()].map((group) => groupText(group, wording, circumstances)).join(", or if ");
}

function wasSeen(danger: Danger, { seen }: Circumstances): boolean {
  const note = seen?.([danger]);
  return note !== undefined && note !== NOT_SEEN;
}

function groupText(group: readonly Danger[], wording: Wording, { seen }: Circumstances): string {
  const conditions = group.map(({ code }) => wordsFor(wording, code)).join(", or if ");
  const note = seen?.(group);
  return note === undefined ? conditions : `${conditions} (${note})`;
}

function fencingText({ isFenced, hasTokens }: Circumstances): string {
  if (isFenced === true) return "fencing tokens keep the data safe";
  return hasTokens === true
    ? "your resource must check this lock's fencing tokens"
    : "only fencing tokens help";
}
