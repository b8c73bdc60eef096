/** The last two columns of the table of faults, for each danger. An advice should fit 43 columns with its label. */
import { type Situation, SITUATIONS } from "../../model/faults/situations.ts";
import { type Circumstances, type Code, type Danger, isLateHolder } from "./dangers.ts";

/** The worst first. */
export const RESULTS = [
  "bug",
  "two holders",
  "lock lost",
  "check fails",
  "calls hang",
  "slow calls",
  "key is left",
  "data safe",
  "not seen",
  "not known",
  "no new harm",
  "safe",
  "not tested",
] as const;

export interface Outcome {
  readonly result: (typeof RESULTS)[number];
  readonly advice: string;
}

interface Entry {
  /** The fault that brings the danger about. Long work needs none. */
  readonly situation?: Situation;
  /** Default: two holders. */
  readonly result?: Outcome["result"];
  /** Follows `Missing safeguard:` or `Limit:`. Late holders have none, because only fencing helps. */
  readonly remedy?: string;
}

const FENCE = "use fencing tokens";

const ENTRIES: Readonly<Partial<Record<string, Entry>>> = {
  outlasted: { situation: "long-pause" },
  "holder-paused": { situation: "long-pause" },
  "expired-early": { situation: "long-pause" },
  "holder-cut-off": { situation: "cut-link" },
  "late-write": { situation: "slow-write" },
  "stopped-renewal": { remedy: "keep renewing" },
  "unnoticed-expiry": { remedy: "stop work on a loss" },
  "slow-heartbeat": { situation: "errors", remedy: "renew every TTL / 3" },
  "restarted-empty": { situation: "empty-restart", remedy: "use appendfsync always" },
  failover: { situation: "failover", remedy: FENCE },
  "key-removed": { situation: "lost-key", remedy: "never evict or flush" },
  "key-deleted": { situation: "lost-key", remedy: "never delete a lock's key" },
  "clock-jump": { situation: "clock-jump", remedy: "slew clocks, never step them" },
  "clock-drift": { situation: "fast-clock", remedy: "allow for more drift" },
  "client-clock": { situation: "client-clock", remedy: "use the server's clock" },
  "expired-grant": { situation: "slow-link", remedy: "refuse a late grant" },
  "volatile-counter": { situation: "lost-counter", remedy: "use a durable counter" },
  "unbounded-wait": { situation: "slow-link", result: "calls hang", remedy: "add a command timeout" },
  "slow-acquire": { situation: "server-crash", result: "slow calls", remedy: "stop at a quorum" },
  "missing-release": { result: "key is left", remedy: "retry the release" },
  "scriptless-release": { situation: "lost-scripts", result: "key is left", remedy: "fall back to EVAL" },
  "missing-undo": { situation: "slow-link", result: "key is left", remedy: "undo a failed acquire" },
} satisfies Partial<Record<Code, Entry>>;

/** The renewals fail, and the key expires. */
export const NEVER_TOLD: Outcome = {
  result: "two holders",
  advice: "Add a `signal` that aborts on a lost lock",
};
export const TOLD_TO_STOP: Outcome = {
  result: "lock lost",
  advice: "Two holders if the work ignores its signal",
};

/** An allowed bug has a row of its own, whichever fault showed it. */
export const situationOfDanger = ({ code, severity }: Danger): Situation | undefined =>
  severity === "bug" ? undefined : ENTRIES[code]?.situation;

type Fencing = Pick<Circumstances, "isFenced" | "hasTokens" | "renewal">;

export function outcomeOfDanger(danger: Danger, fencing: Fencing): Outcome {
  const { code, severity, cause } = danger;
  if (severity === "bug") return { result: "bug", advice: `To fail on ${code}, add --fail-on bug` };
  if (code === "ignored-signal") return TOLD_TO_STOP;
  if (code === "holder-cut-off" && fencing.renewal === "silent") return NEVER_TOLD;
  if (isLateHolder(danger)) return lateOutcome(fencing);
  const entry = ENTRIES[code];
  if (entry === undefined) return { result: "check fails", advice: cause };
  const label = severity === "safeguard" ? "Missing safeguard" : "Limit";
  return { result: entry.result ?? "two holders", advice: `${label}: ${remedyOf(danger, entry)}` };
}

function remedyOf({ code, fix }: Danger, { remedy = FENCE }: Entry): string {
  // The lock already has the usual defence.
  if (fix === "" && code === "restarted-empty") return FENCE;
  // No fsync helps a server that restarts from older data.
  return code === "restarted-empty" && fix?.includes("appendfsync") === false
    ? "delay restarts by a TTL"
    : remedy;
}

function lateOutcome({ isFenced, hasTokens }: Fencing): Outcome {
  if (isFenced === true) return { result: "data safe", advice: "Work overlaps, but fencing stops the write" };
  return {
    result: "two holders",
    advice: `Limit of every lease: ${hasTokens === true ? "check your tokens" : FENCE}`,
  };
}

/** For a fault that gave two holders by itself, if the record names no cause. */
export function outcomeOfSituation(name: Situation, fencing: Fencing): Outcome {
  if (SITUATIONS[name].defeats !== "lease") return lateOutcome(fencing);
  return { result: "two holders", advice: `Limit: ${FENCE}` };
}

/** For a fault during which a call or a recovery was late. Only a cause shows what the lock lacks. */
export function outcomeOfDelay(seen: readonly Danger[]): Outcome {
  const wait = seen.find(({ code }) => code === "unbounded-wait");
  return {
    result: "slow calls",
    advice: wait === undefined ? "For the evidence, open the report" : outcomeOfDanger(wait, {}).advice,
  };
}
