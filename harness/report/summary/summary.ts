/**
 * The short summary of `run`, `explore`, `chaos` and `check`. It says what was tested, what the lock survived, what is
 * still open, and what was not tested. If the lab injected the faults, a table takes the place of the middle two (fault-table.ts).
 *
 * This file has the rows of prose, and the phrases that the commands share. `publish` shows them in every kind of report.
 */
import { listText } from "../../model/list-text.ts";
import { adapterClientOf, isForeignLock } from "../../model/locks/libraries.ts";
import type { Severity } from "../../model/severity.ts";
import { DEFAULT_SYSTEM } from "../../model/system-name.ts";
import { timeText, durationText } from "../../model/time-text.ts";
import type { Exposure } from "../../verdict/exposure.ts";
import { type FaultTable, resultText } from "./fault-table.ts";
import type { MeasuredNote } from "../../model/locks/measured-note.ts";
import type { Renewal } from "../../model/locks/renewal.ts";
import { upperFirst } from "../../model/letter-case.ts";
import { COORDINATOR_NAME, lockName } from "../../model/locks/lock-names.ts";
import { DEFAULT_STRATEGY } from "../../model/plan/resolve-plan.ts";

export const FAULT_HEAD = ["Fault", "Result", "What to do"] as const;

export const faultCells = (summary: Summary): readonly (readonly string[])[] =>
  (summary.faults?.rows ?? []).map((row) => [upperFirst(row.faults.join(", ")), resultText(row), row.advice]);

/** A result that is no pass has findings instead of `survived` and `open`. */
export interface Summary {
  /** Which lock, and where. Like `survived`, `open` and `warnings`, a list of short paragraphs. */
  readonly tested: readonly string[];
  readonly faults?: FaultTable;
  /** How many servers may be down. */
  readonly servers?: readonly string[];
  /** What the lab measured about the lock. Without `--verbose`, only its advice is shown. */
  readonly measured?: readonly MeasuredNote[];
  readonly survived: readonly string[];
  readonly open: readonly string[];
  /** Noun phrases. */
  readonly untested: readonly string[];
  readonly warnings?: readonly string[];
}

/** The label is empty if the row continues the one above. */
export type SummaryRow = readonly [label: string, text: string];

export function summaryRows(summary: Summary, isVerbose = true): readonly SummaryRow[] {
  const { tested, faults, servers = [], measured = [], survived, open, warnings = [] } = summary;
  const rows = (label: string, texts: readonly string[]): readonly SummaryRow[] =>
    [...new Set(texts)].filter(Boolean).map((text, at) => [at === 0 ? label : "", text]);
  const list = (items: readonly string[] = [], separator: string): readonly string[] =>
    items.length === 0 ? [] : [sentenceOf([...new Set(items)].join(separator))];
  const untested = rows("Not tested", list([...(faults?.untested ?? []), ...summary.untested], "; "));
  const about = [
    ...rows("Tested", [
      ...tested,
      ...measured.map(({ sentence, advice }) => (isVerbose ? sentence : advice)),
    ]),
    ...rows("Survived", survived),
    ...rows("Still open", open),
  ];
  const ofTable = [...rows("Safe", list(faults?.safe, ", ")), ...rows("Servers", servers), ...untested];
  return [
    ...(faults === undefined ? [...about, ...untested] : [...ofTable, ...about]),
    ...rows("Warning", warnings),
  ];
}

/** At most one of the summaries has a table. */
export function joinSummaries(all: readonly Summary[]): Summary {
  const part = (name: Exclude<keyof Summary, "faults" | "measured">): readonly string[] =>
    all.flatMap((one) => one[name] ?? []);
  return {
    ...all.reduce((joined, one) => ({ ...joined, ...one }), {}),
    tested: part("tested"),
    survived: part("survived"),
    open: part("open"),
    untested: part("untested"),
    warnings: part("warnings"),
  };
}

/** What no recording and no search can rule out. */
export const LATE_HOLDER_TEXT =
  "Two holders if one pauses or works past the TTL. That is no bug but a limit of every lease: only fencing tokens help.";

/** @param unrenewedForMs set if the lab waited only this long for a renewal. */
export function untestedRenewals(
  renewal: Renewal | undefined,
  unrenewedForMs: number | undefined,
): readonly string[] {
  if (renewal === "hidden") return ["renewals, because they never move validUntilMs"];
  if (unrenewedForMs === undefined) return [];
  return [`heartbeats slower than ${durationText(unrenewedForMs)} (pass your real TTL with --ttl-ms)`];
}

/** Only a search in simulation lets one elector win again after a loss. */
export const SECOND_TERM = "a second term of one elector (explore, in simulation)";

/** A name such as `redlock@5` or `./lock.mjs` keeps its case. */
export const sentenceOf = (text: string): string =>
  `${text.replace(/^[a-z](?=[a-z]*(?:[ ,;:]|$))/, (letter) => letter.toUpperCase())}.`;

/** A lock in a sentence. Nobody must take a built-in lock for a package of the same name. */
export function lockText(strategy: string): string {
  if (lockName(strategy) !== strategy) return lockName(strategy);
  if (adapterClientOf(strategy) !== undefined) return "your adapter";
  return isForeignLock(strategy) ? strategy : `the lab's lock "${strategy}"`;
}

export function noBugText(lock: string, failOn: Severity | undefined): string {
  return `No ${failOn === "safeguard" ? "bug or missing safeguard" : "bug"} found in ${lock}.`;
}

/** Follows `noBugText` if no key names the lock's owner. */
export const UNREAD_TEXT = " The lab cannot read this lock, so it checked only what callers see.";

const SYSTEM_NAMES: Readonly<Partial<Record<string, string>>> = {
  redis: "Redis",
  sentinel: "Sentinel-managed Redis",
  cluster: "Redis Cluster",
  postgres: "PostgreSQL",
  zookeeper: "ZooKeeper",
};

interface Servers {
  readonly backends: readonly string[];
  readonly systems?: readonly string[];
}

/** `on 3 to 5 simulated Redis servers, with a TTL of 1 s`. A result of an earlier release has no exposure. */
export function serversText(
  exposure: Exposure | undefined,
  { backends, systems = [DEFAULT_SYSTEM] }: Servers,
): string {
  const how = listText([...new Set(backends.map((name) => (name === "simulated" ? name : "real")))]);
  const servers = `${how} ${listText(systems.map((name) => SYSTEM_NAMES[name] ?? name))} server`;
  if (exposure === undefined) return `on ${servers}s`;
  const [fewest, most] = exposure.nodeCounts;
  const where =
    most === 1 ? `one ${servers}` : `${fewest === most ? most : `${fewest} to ${most}`} ${servers}s`;
  const [shortest, longest] = exposure.ttlsMs.map(timeText);
  return `on ${where}, with ${shortest === longest ? `a TTL of ${longest}` : `TTLs of ${shortest} to ${longest}`}`;
}

/** What every recording leaves out. */
export const UNRECORDED_FAULTS = "faults that the recording lacks (`redlock-lab chaos` injects them)";

/** What a run in simulation leaves out. */
export function beyondSimulation(strategy: string | undefined): readonly string[] {
  return [
    "real servers (--backend local)",
    ...(strategy === DEFAULT_STRATEGY ? [`${COORDINATOR_NAME} (use \`--strategy coordinator\`)`] : []),
  ];
}
