/** The row "Still open" of a summary: what can break a lock that has passed, and why that is not its bug. */
import { type Situation, SITUATION_NAMES, SITUATIONS } from "../../model/faults/situations.ts";
import { groupBy } from "../../model/group-by.ts";
import { isRenewing, type Renewal, type RenewalGap } from "../../model/locks/renewal.ts";
import type { Severity } from "../../model/severity.ts";
import type { CauseCode } from "../../verdict/causes/cause-table.ts";
import type { Exposure } from "../../verdict/exposure.ts";
import { durationText } from "../../model/time-text.ts";

/** The one name for the kind of a holder that outlasts its lock. */
export const LEASE_LIMIT = "a limit of every lease";

export interface Danger {
  /** The code of a cause, or `OUTLASTED`. */
  readonly code: string;
  readonly severity: Severity;
  /** What the record showed. It is printed only if this file has no shorter words for the code. */
  readonly cause: string;
}

/** A holder outlasted its lock, and the record does not say why. */
export const OUTLASTED: Danger = { code: "outlasted", severity: "limit", cause: "" };

/** The fault `delete-key`, which has no cause of its own. */
export const KEY_DELETED: Danger = { code: "key-deleted", severity: "limit", cause: "" };

/** The lock renews itself, but let the lease of an undisturbed holder end. It may limit each hold on purpose. */
export const RENEWALS_STOPPED: Danger = { code: "stopped-renewal", severity: "safeguard", cause: "" };

type Code =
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
  const stopped = exposure?.lateHolders?.["undisturbed"] === undefined ? [] : [RENEWALS_STOPPED];
  if (renewal === "hidden") return [OUTLASTED, ...stopped];
  return [lateHolder("paused", renewal), lateHolder("cut-off", renewal), ...stopped];
}

/** @param why what had happened to the holder (verdict/late-holders.ts). */
export function lateHolder(why: string, renewal: Renewal | undefined): Danger {
  const danger = (code: Code): Danger => ({ ...OUTLASTED, code });
  if (why === "paused") return danger("holder-paused");
  if (why === "undisturbed" && isRenewing(renewal)) return RENEWALS_STOPPED;
  if (renewal === "reported") return danger("ignored-signal");
  return danger(why === "cut-off" && renewal === "silent" ? "holder-cut-off" : "long-work");
}

const OPENED: Readonly<Partial<Record<string, Situation>>> = {
  outlasted: "long-pause",
  "holder-paused": "long-pause",
  "expired-early": "long-pause",
  "holder-cut-off": "cut-link",
  "late-write": "slow-write",
  "restarted-empty": "empty-restart",
  failover: "failover",
  "key-removed": "lost-key",
  "key-deleted": "lost-key",
  "clock-jump": "clock-jump",
  "clock-drift": "fast-clock",
  "client-clock": "client-clock",
  "expired-grant": "slow-link",
  "volatile-counter": "lost-counter",
} satisfies Partial<Record<Code, Situation>>;

/** The situations that these dangers leave open. A summary does not call them survived. */
export function openSituations(dangers: readonly Danger[], renewal?: Renewal): readonly Situation[] {
  return [
    ...dangers.flatMap(({ code }) => OPENED[code] ?? []),
    ...SITUATION_NAMES.filter((name) => renewal === "silent" && SITUATIONS[name].stopsRenewal),
  ];
}

const NEVER_TOLD =
  "This lock renews itself, but never tells its holder that a renewal has failed. A renewal can also fail if Redis is slow, is down or answers with errors. Give the work an AbortSignal that aborts before the key expires, and show it to the lab as `signal`. An adapter sends `lost` instead.";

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
  Object.entries(table).find(([own]) => own === code)?.[1];

/** Whether the cause explains two holders. */
export const givesTwoHolders = ({ code }: Pick<Danger, "code">): boolean =>
  (wordsFor(LATE_HOLDERS, code) ?? wordsFor(LOST_LOCKS, code)) !== undefined;

export const isLateHolder = ({ code }: Pick<Danger, "code">): boolean =>
  wordsFor(LATE_HOLDERS, code) !== undefined;

export const NOT_SEEN = "not seen here";

interface Circumstances {
  /** Whether these causes did give two holders, such as `seen in 3 runs`. `undefined` if the record does not tell. */
  readonly seen?: (dangers: readonly Danger[]) => string | undefined;
  /** The resource checked fencing tokens, and no stale write got through. */
  readonly isFenced?: boolean;
  /** The lock gives fencing tokens, whether or not the resource checked them. */
  readonly hasTokens?: boolean | undefined;
  readonly renewal?: Renewal | undefined;
  readonly renewalGap?: RenewalGap | undefined;
}

const secondsText = (ms: number): string => `${Math.max(0, Math.round(ms / 10)) / 100} s`;

/** A lock that renews itself has less than one TTL left just before each renewal, so a shorter pause is enough. */
function pauseTexts({ renewal, renewalGap }: Circumstances): {
  readonly words?: Wording;
  readonly reason?: string;
} {
  if (!isRenewing(renewal)) return {};
  if (renewalGap === undefined)
    return { words: { "holder-paused": "one pauses for the TTL minus the time between renewals" } };
  const { ttlMs } = renewalGap;
  const intervalMs = Math.round(renewalGap.intervalMs / 10) * 10;
  const pause = secondsText(ttlMs - intervalMs);
  return {
    words: { "holder-paused": `one pauses for more than ${pause}` },
    reason: ` The lock renews a TTL of ${secondsText(ttlMs)} every ${secondsText(intervalMs)}, so its key may have only ${pause} left.`,
  };
}

/** A paragraph for each bug, one for late holders, and one for each milder kind. */
export function dangerTexts(
  all: readonly Danger[],
  { seen, isFenced = false, hasTokens, renewal, renewalGap }: Circumstances = {},
): readonly string[] {
  const dangers = all.filter((one) => one === all.find(({ code }) => code === one.code));
  const conditions = (group: readonly Danger[], table: Wording): string => {
    const where = seen?.(group);
    return `${group.map(({ code }) => wordsFor(table, code)).join(", or if ")}${where === undefined ? "" : ` (${where})`}`;
  };
  const holders = (group: readonly Danger[], table: Wording): string => {
    const alike = groupBy(group, (one) => (seen?.([one]) ?? NOT_SEEN) === NOT_SEEN);
    return `holders if ${[...alike.values()].map((own) => conditions(own, table)).join(", or if ")}`;
  };
  const late = dangers.filter((one) => one.severity !== "bug" && isLateHolder(one));
  const { words, reason = "" } = late.some(({ code }) => code === "holder-paused")
    ? pauseTexts({ renewal, renewalGap })
    : {};
  const fencing = fencingText({ isFenced, hasTokens });
  const kindText = (severity: keyof typeof HEADINGS): readonly string[] => {
    const own = dangers.filter((one) => one.severity === severity && !isLateHolder(one));
    const lost = own.filter(givesTwoHolders);
    const items = [
      ...(lost.length === 0 ? [] : [`two ${holders(lost, LOST_LOCKS)}`]),
      ...own.filter((one) => !lost.includes(one)).map(({ code, cause }) => wordsFor(DELAYS, code) ?? cause),
    ];
    return items.length === 0 ? [] : [`${HEADINGS[severity]}: ${[...new Set(items)].join("; ")}.`];
  };
  return [
    ...dangers
      .filter(({ severity }) => severity === "bug")
      .map(
        ({ code, cause }) =>
          `A bug that this command allows (${code}): ${cause}. To fail on it, add --fail-on bug.`,
      ),
    ...(late.length === 0
      ? []
      : [
          `Two ${holders(late, { ...LATE_HOLDERS, ...words })}. That is no bug but ${LEASE_LIMIT}: ${fencing}.${reason}`,
        ]),
    ...(renewal === "silent" ? [NEVER_TOLD] : []),
    ...kindText("safeguard"),
    ...kindText("limit"),
  ];
}

function fencingText({ isFenced, hasTokens }: Circumstances): string {
  if (isFenced === true) return "fencing tokens keep the data safe";
  return hasTokens === true
    ? "your resource must check this lock's fencing tokens"
    : "only fencing tokens help";
}
