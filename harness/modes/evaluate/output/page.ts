/** The data of an evaluation's HTML report. */
import { faultName } from "../../../model/faults/fault-names.ts";
import { countText } from "../../../model/number-text.ts";
import { type Page, type ReportedRun, runViewsOf } from "../../../report/html/page.ts";
import type { RunView } from "../../../report/html/run-view.ts";
import { labCommand } from "../../../runner/replay-command.ts";
import { OWN_LOCK } from "../candidates.ts";
import type { Cell } from "../pricing/cell.ts";
import type { Evaluation, Parameters, Trial } from "../evaluation.ts";
import { duration, stopText } from "../answer/phrases.ts";
import { decisionOf } from "../answer/decision.ts";
import { limits, scope, unfinished } from "./render.ts";
import { breaksUnfenced, type CandidateResult, resultsOf, trialsOf } from "../pricing/results.ts";
import { RATE_TRIALS_MIN } from "../pricing/spread.ts";
import { type Proportion, sum } from "../pricing/statistics.ts";
import { candidateTable, contentionTable } from "./tables.ts";

/** From this time after the fault, this share of the trials was doing useful work. */
export type CurvePoint = readonly [atMs: number, share: number];

export interface CellView extends Cell {
  readonly figures: readonly (readonly [label: string, value: string])[];
  /** Why trials did not count. */
  readonly reasons: readonly string[];
  /** Runs all trials of this cell again. */
  readonly command: string;
  readonly steps: readonly CurvePoint[];
}

export interface CandidateView extends CandidateResult {
  readonly cells: readonly CellView[];
}

export interface EvaluationPage extends Page {
  /** The page computes the answers from these two, so that the reader can change the numbers. */
  readonly parameters: Parameters;
  readonly candidates: readonly CandidateView[];
  readonly machines: readonly string[];
  /** Says so if planned trials are missing. */
  readonly unfinished: readonly string[];
}

export function evaluationPage(
  evaluation: Evaluation,
  readRun: (folder: string) => ReportedRun | undefined,
): EvaluationPage {
  const { parameters, executions } = evaluation;
  const results = resultsOf(evaluation);
  const candidates = results.candidates.map((result) => candidateViewOf(result, evaluation));
  const runs = candidates.flatMap(({ cells, design }) =>
    cells.flatMap((cell) => {
      const run = cell.folder === undefined ? undefined : readRun(cell.folder);
      if (run === undefined) return [];
      return design === "database" ? locklessViews(run, cell) : runViewsOf([run]);
    }),
  );
  return {
    title: `Lock evaluation: ${countText(candidates.length, "candidate")} under the same faults`,
    verdicts: [{ status: "unknown", text: decisionOf(results.candidates, parameters).headline }],
    facts: [[scope(evaluation), ...limits(evaluation)].join(" ")],
    commands: executions.map(({ command }) => command),
    tables: [contentionTable(candidates, parameters), candidateTable(candidates)].filter(
      ({ rows }) => rows.length > 0,
    ),
    runs,
    parameters,
    candidates,
    unfinished: unfinished(evaluation),
    machines: [
      ...new Set(executions.map(({ startedAt, hardware }) => `${startedAt.slice(0, 10)} on ${hardware}`)),
    ],
  };
}

/** Without a separate lock, overlapping work is not a violation. */
function locklessViews(run: ReportedRun, { verdict }: Cell): readonly RunView[] {
  return runViewsOf([{ ...run, checkers: [] }]).map((view) => ({
    ...view,
    timeline: view.timeline && {
      ...view.timeline,
      lanes: view.timeline.lanes.map((lane) => ({
        ...lane,
        items: lane.items.filter(({ kind }) => kind !== "lease"),
      })),
    },
    headline:
      verdict === "damage-despite-fencing"
        ? { status: "broken", text: "The rows were damaged" }
        : { status: "held", text: "The rows stayed correct" },
    cause: "There is no separate lock. Workers may overlap, and the database decides which write commits.",
  }));
}

function candidateViewOf(result: CandidateResult, evaluation: Evaluation): CandidateView {
  const { trials } = evaluation;
  const cells = result.cells.map((cell): CellView => {
    const own = trialsOf(result.name, cell.fault, trials);
    return {
      ...cell,
      folder: shownRun(result.name, cell, trials),
      command: cellCommand(result.name, cell, evaluation),
      figures: cellFigures(cell, result, evaluation),
      reasons: [...new Set([cell.whyUndecided, ...own.map(({ reason }) => reason)])].flatMap(
        (text) => text ?? [],
      ),
      steps: availabilitySteps(own),
    };
  });
  return { ...result, cells };
}

/** A cell that says "two holders" must show them, although its most severe trial may have only a repeated token. */
export function shownRun(name: string, cell: Cell, trials: readonly Trial[]): string | undefined {
  if (cell.safety !== "two-holders") return cell.folder;
  return trials.find(
    ({ candidate, fault, timing, measurement }) =>
      candidate === name &&
      fault === cell.fault &&
      timing !== "control" &&
      measurement !== undefined &&
      breaksUnfenced(measurement),
  )?.folder;
}

function cellCommand(name: string, { fault }: Cell, { parameters, executions, trials }: Evaluation): string {
  // Only the original command says how to start the user's lock.
  if (name === OWN_LOCK) return executions[0]?.command.replace(/^redlock-lab/, labCommand()) ?? "";
  const options = {
    backend: parameters.backend,
    candidates: name,
    faults: faultName(fault),
    trials: Math.max(parameters.trials, ...trialsOf(name, fault, trials).map(({ number }) => number)),
    "ttl-ms": parameters.ttlMs,
    "hold-ms": parameters.holdMs,
    workers: parameters.workers,
    "rtt-ms": parameters.rttMs,
    seed: parameters.seed,
  };
  return labCommand(
    "evaluate",
    ...Object.entries(options).flatMap(([flag, value]) => [`--${flag}`, String(value)]),
  );
}

function availabilitySteps(trials: readonly Trial[]): readonly CurvePoint[] {
  const windows = trials.flatMap(({ measurement }) => measurement?.availability ?? []);
  const endMs = windows[0]?.windowMs;
  if (endMs === undefined) return [];
  const outages = windows.flatMap((own) => own.outages);
  const times = new Set([0, endMs, ...outages.flatMap(({ fromMs, toMs }) => [fromMs, toMs])]);
  return [...times]
    .toSorted((left, right) => left - right)
    .map((atMs) => {
      // An outage that reaches the end of the window has not ended.
      const down = outages.filter(({ fromMs, toMs }) => fromMs <= atMs && (atMs < toMs || toMs === endMs));
      return [atMs, 1 - down.length / windows.length];
    });
}

const OWN_TOKENS: Readonly<Record<Cell["verdict"], string>> = {
  "no-damage": "held",
  "needs-fencing": "held",
  "token-regression": "repeat or go back",
  "damage-despite-fencing": "damage",
  "not-measured": "?",
  "not-applicable": "?",
};

/** The labelled figures of one cell. All cells of a candidate have the same labels. */
function cellFigures(
  cell: Cell,
  result: CandidateResult,
  { trials: all, parameters }: Evaluation,
): readonly (readonly [label: string, value: string])[] {
  const { name, design, hasTokens } = result;
  const trials = trialsOf(name, cell.fault, all);
  return Object.entries({
    "Safety promised": cell.isWithinAssumptions ? "yes" : "no",
    Outage: stopText(result, cell.fault),
    "TTL and hold of the random trials": `${duration(parameters.ttlMs)} and ${duration(parameters.holdMs)}`,
    ...(design !== "database" && { "Random trials with two holders": rate(cell.doubleHolders) }),
    "Random trials damaged": rate(cell.damaged),
    Damage: damageText(trials, "unfenced"),
    ...(design !== "database" && { "With the database's tokens": damageText(trials, "databaseFenced") }),
    ...(hasTokens && { "Own tokens": OWN_TOKENS[cell.verdict] }),
  });
}

/** Rounds outwards, so that an upper bound never shows as zero. */
function rate({ count, of, low, high }: Proportion): string {
  if (of === 0) return "?";
  const interval = `95% interval: ${Math.floor(100 * low)}-${Math.ceil(100 * high)}%`;
  return `${count} of ${of} (${of < RATE_TRIALS_MIN ? "too few for a rate" : interval})`;
}

function damageText(trials: readonly Trial[], copy: "unfenced" | "databaseFenced"): string {
  const totals = trials.flatMap(({ measurement }) => measurement?.[copy] ?? []);
  if (totals.length === 0) return "?";
  const counts = [
    totals.flatMap(({ stock }) => stock?.lostUpdates ?? []),
    totals.flatMap(({ stock }) => stock?.oversold ?? []),
    totals.flatMap(({ jobs }) => jobs?.duplicates ?? []),
  ].map((values) => (values.length === 0 ? "n/a" : sum(values)));
  return `${counts.join(" / ")} in ${countText(sum(totals.map(({ stock, jobs }) => stock?.sales ?? jobs?.runs ?? 0)), "write")}`;
}
