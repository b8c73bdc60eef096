/** The row "Still open" of a summary: what can break a lock that has passed, and why that is not its bug. */
import type { Severity } from "../../model/severity.ts";
import type { CauseCode } from "../../verdict/causes/cause-table.ts";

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

type Wording = Readonly<Partial<Record<CauseCode | "outlasted" | "slow-acquire", string>>>;

/** Only the resource can stop these holders. Each completes "Two holders if". */
const LATE_HOLDERS: Wording = {
  outlasted: "one pauses or works past the TTL",
  "holder-paused": "one pauses past the TTL",
  "holder-cut-off": "one is cut off until its lock expires",
  "expired-early": "a lock expires while its holder is paused or cut off",
  "late-write": "a write arrives after its lock has expired",
};

const LOST_LOCKS: Wording = {
  "restarted-empty": "a restart loses a held key",
  failover: "a failover loses the key",
  "key-removed": "Redis evicts or flushes the key",
  "clock-jump": "a server's clock jumps ahead",
  "clock-drift": "a server's clock runs fast",
  "client-clock": "a client's clock jumps",
  "expired-grant": "a reply comes after the TTL",
  "volatile-counter": "Redis loses the token counter",
};

const DELAYS: Wording = {
  "unbounded-wait": "a call hangs if Redis hangs",
  "slow-acquire": "an acquire waits for absent servers",
  "missing-release": "a failed release leaves the key until it expires",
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

interface Circumstances {
  /** Whether these causes did give two holders, such as `seen in 3 runs`. `undefined` if the record does not tell. */
  readonly seen?: (dangers: readonly Danger[]) => string | undefined;
  /** The resource checked fencing tokens, and no stale write got through. */
  readonly isFenced?: boolean;
}

/** A paragraph for each bug, one for late holders, and one for each milder kind. */
export function dangerTexts(
  all: readonly Danger[],
  { seen, isFenced = false }: Circumstances = {},
): readonly string[] {
  const dangers = all.filter((one) => one === all.find(({ code }) => code === one.code));
  const holders = (group: readonly Danger[], table: Wording, named = group): string => {
    const conditions = named.map(({ code }) => wordsFor(table, code)).join(", or if ");
    const where = seen?.(group);
    return `holders if ${conditions}${where === undefined ? "" : ` (${where})`}`;
  };
  const allLate = dangers.filter((one) => one.severity !== "bug" && isLateHolder(one));
  // The general words cover the exact ones.
  const late = allLate.some(({ code }) => code === OUTLASTED.code) ? [OUTLASTED] : allLate;
  const fencing = isFenced ? "fencing tokens keep the data safe" : "only fencing tokens help";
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
      : [`Two ${holders(allLate, LATE_HOLDERS, late)}. That is no bug but ${LEASE_LIMIT}: ${fencing}.`]),
    ...kindText("safeguard"),
    ...kindText("limit"),
  ];
}
