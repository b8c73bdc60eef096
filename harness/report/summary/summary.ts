/**
 * The short summary of `run`, `explore`, `chaos` and `check`. It says what was tested, what the lock survived, what is
 * still open, and what was not tested. If the lab injected the faults, a table gives the last three (fault-table.ts).
 *
 * This file has the rows of prose, and the phrases that the commands share. `publish` shows them in every kind of report.
 */
import { type Situation, SITUATION_NAMES, SITUATIONS } from "../../model/faults/situations.ts";
import { listText } from "../../model/list-text.ts";
import { adapterClientOf, COORDINATOR, isForeignLock } from "../../model/locks/libraries.ts";
import { DEFAULT_STRATEGY } from "../../model/plan/resolve-plan.ts";
import type { Severity } from "../../model/severity.ts";
import { DEFAULT_SYSTEM } from "../../model/system-name.ts";
import { timeText } from "../../model/time-text.ts";
import { adviceIn } from "../../model/locks/measured-advice.ts";
import type { Exposure } from "../../verdict/exposure.ts";
import type { Outcome } from "./fault-outcomes.ts";

export const FAULT_HEAD = ["Fault", "Result", "What to do"] as const;

export interface FaultRow extends Outcome {
  /** Empty if the row adds a second danger to the fault above it. */
  readonly fault: string;
}

export const faultCells = ({ faults = [] }: Summary): readonly (readonly string[])[] =>
  faults.map(({ fault, result, advice }) => [fault, result, advice]);

/** A result that is no pass has findings instead of `survived` and `open`. */
export interface Summary {
  /** Which lock, and where. Like `survived`, `open` and `warnings`, a list of short paragraphs. */
  readonly tested: readonly string[];
  /** If set, it takes the place of `survived`, and only `--verbose` shows `open` and `measured`. */
  readonly faults?: readonly FaultRow[];
  /** The notes on what the lab measured about the lock. */
  readonly measured?: readonly string[];
  readonly survived: readonly string[];
  readonly open: readonly string[];
  /** Noun phrases. */
  readonly untested: readonly string[];
  readonly warnings?: readonly string[];
}

/** The label is empty if the row continues the one above. */
export type SummaryRow = readonly [label: string, text: string];

export function summaryRows(summary: Summary, isVerbose = true): readonly SummaryRow[] {
  const { tested, faults, measured = [], survived, open, untested, warnings = [] } = summary;
  const rows = (label: string, texts: readonly string[]): readonly SummaryRow[] =>
    [...new Set(texts)].map((text, at) => [at === 0 ? label : "", text]);
  return [
    ...rows("Tested", [...tested, ...(isVerbose ? measured : measured.map(adviceIn).filter(Boolean))]),
    ...rows("Survived", survived),
    ...rows("Still open", isVerbose || faults === undefined ? open : []),
    ...rows("Not tested", untested.length === 0 ? [] : [sentenceOf([...new Set(untested)].join("; "))]),
    ...rows("Warning", warnings),
  ];
}

export function joinSummaries(all: readonly Summary[]): Summary {
  const [only, ...others] = all;
  if (only !== undefined && others.length === 0) return only;
  const part = (name: Exclude<keyof Summary, "faults">): readonly string[] =>
    all.flatMap((one) => one[name] ?? []);
  const faults = all.flatMap((one) => one.faults ?? []);
  return {
    tested: part("tested"),
    // The table would hide the open items of a capture beside it.
    ...(faults.length > 0 && all.every((one) => one.faults !== undefined) && { faults }),
    measured: part("measured"),
    survived: part("survived"),
    open: part("open"),
    untested: part("untested"),
    warnings: part("warnings"),
  };
}

/** A name such as `redlock@5` or `./lock.mjs` keeps its case. */
export const sentenceOf = (text: string): string =>
  `${text.replace(/^[a-z](?=[a-z]*(?:[ ,;:]|$))/, (letter) => letter.toUpperCase())}.`;

/** A built-in lock is called ours, so that nobody takes it for a package of the same name. */
export function lockText(strategy: string): string {
  if (strategy === DEFAULT_STRATEGY) return "the lab's own Redlock algorithm";
  if (strategy === COORDINATOR.name) return "the lab's coordinator";
  if (adapterClientOf(strategy) !== undefined) return "your adapter";
  return isForeignLock(strategy) ? strategy : `the lab's lock "${strategy}"`;
}

export function noBugText(lock: string, failOn: Severity | undefined): string {
  return `No ${failOn === "safeguard" ? "bug or missing safeguard" : "bug"} found in ${lock}.`;
}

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
    ...(strategy === DEFAULT_STRATEGY ? ["our whole library (use `--strategy coordinator`)"] : []),
  ];
}

type Counts = Exposure["situations"][string];

/** The situations that met a lock, and whose counts fit. */
export function situationsIn(
  exposure: Exposure | undefined,
  fits: (counts: Counts, name: Situation) => boolean,
): readonly Situation[] {
  return SITUATION_NAMES.filter((name) => {
    const counts = exposure?.situations[name];
    return counts !== undefined && fits(counts, name);
  });
}

/** The main situations that met no lock. For a lock that runs jobs, a synchronous throw is one of them. */
export function unmetIn(exposure: Exposure | undefined): readonly Situation[] {
  const hasMet = (name: Situation): boolean => exposure?.situations[name] !== undefined;
  return SITUATION_NAMES.filter(
    (name) => (SITUATIONS[name].isMain ?? (name === "sudden-throw" && hasMet("failed-job"))) && !hasMet(name),
  );
}
