/** Renders an evaluation as evaluation.md. */
import { faultName } from "../model/faults/fault-names.ts";
import type { TableView } from "../report/html/page.ts";
import { markdownTable } from "../report/table.ts";
import { countText, markdownCode, markdownText, paragraphs, plainText, truncate } from "../report/text.ts";
import { answersOf } from "./answers.ts";
import type { Cell } from "./cell.ts";
import { type Decision, decisionOf } from "./decision.ts";
import { type Evaluation, PROFILE_FIELDS, type Trial } from "./evaluation.ts";
import { mastersAnswer } from "./masters.ts";
import { leaseText, switchingAnswer } from "./own-options.ts";
import { capital, figure, grouped, SAFETY_TEXTS, stopText } from "./phrases.ts";
import { disagreements, limits, scope, unfinished } from "./render.ts";
import { type CandidateResult, resultsOf, trialsOf } from "./results.ts";
import { type Proportion, sum } from "./statistics.ts";
import { contentionTable, estimateTables, summaryTable } from "./tables.ts";

type Lines = readonly string[];
type Candidates = readonly CandidateResult[];

export function evaluationMarkdown(evaluation: Evaluation): string {
  const { candidates } = resultsOf(evaluation);
  const { parameters, trials } = evaluation;
  const masters = mastersAnswer(candidates, parameters);
  const answers = answersOf(candidates, parameters);
  const switching = switchingAnswer(candidates, parameters);
  const document = paragraphs([
    ["# Lock evaluation"],
    ...decisionMarkdown(decisionOf(candidates, parameters)),
    unfinished(evaluation).map(markdownText),
    ...answers.flatMap(({ condition, headline, reasons, details, next }) => [
      [`## ${condition}`],
      [`**${headline}** ${reasons.join(" ")}`],
      details.map((detail) => `- ${detail}`),
      [`Next: ${markdownCode(next)}`],
    ]),
    ...(switching.length === 0 ? [] : [["## Your lock"], switching.map(markdownText)]),
    ...(masters.length === 0 ? [] : [["## What more servers buy"], masters]),
    ["## The TTL"],
    leaseText(candidates, parameters),
    ...[
      summaryTable(candidates),
      ...estimateTables(candidates, parameters),
      contentionTable(candidates, parameters),
      speedTable(evaluation, candidates),
    ].flatMap(tableSection),
    ...setUpSection(evaluation),
    ...tableSection(controlTable(trials)),
    ...simulationSection(evaluation, candidates),
    ["## Results by candidate"],
    [
      `Each fault has one worst-case trial and ${countText(parameters.trials, "random trial")}, with repeats where a cell decides an answer. Safety covers all of them; rates and outages cover the random ones.`,
      "Damage is lost updates / oversold items / duplicate jobs, summed over all trials of the row.",
      `To repeat a run, use \`npx redlock-lab replay RUN --backend ${parameters.backend}\` in the results folder.`,
    ],
    ...candidates.flatMap((result) => candidateSection(result, trials)),
    ...tableSection(uncountedTable(trials)),
  ]);
  return `${document.trimEnd()}\n`;
}

/** The README shows this part of the shipped run. */
export function decisionMarkdown(decision: Decision): readonly Lines[] {
  const { bug, headline, lead, head, rows, change, doubts, numbers, notes } = decision;
  const hasCases = rows[0]?.condition !== undefined;
  const table = markdownTable(
    hasCases ? ["Case", ...head] : head,
    rows.map(({ condition, cells }) => [
      ...(condition === undefined ? [] : [condition]),
      ...head.map((_, column) => cells[column] ?? ""),
    ]),
  );
  return [
    bug === undefined ? [] : [`**${markdownText(bug.text)}**`, `Replay: ${markdownCode(bug.replay)}`],
    [`**${headline}** ${lead}`.trimEnd()],
    rows.length === 0 ? [] : table,
    change === "" ? [] : [`**What would change this:** ${change}`],
    [...doubts, numbers, ...notes].map((text) => `- ${plainText(text).replaceAll("<", "&lt;")}`),
  ];
}

function tableSection({ title, note, head, rows }: TableView): readonly Lines[] {
  return rows.length === 0 ? [] : [[`## ${title}`], note === "" ? [] : [note], markdownTable(head, rows)];
}

function setUpSection(evaluation: Evaluation): readonly Lines[] {
  const { parameters, executions } = evaluation;
  const profile = Object.entries(parameters).filter(
    ([name]) => PROFILE_FIELDS.includes(name) && name !== "candidates" && name !== "faults",
  );
  return [
    ["## Set-up"],
    [
      [scope(evaluation), ...limits(evaluation)].join(" "),
      `Seed ${markdownCode(parameters.seed)}, redlock-lab ${markdownCode(parameters.labVersion)}, profile ${markdownCode(JSON.stringify(Object.fromEntries(profile)))}.`,
      "The method and its limits are in docs/internals/evaluation.md.",
    ],
    disagreements(evaluation).map((text) => `- ${markdownText(text)}`),
    executions.map(
      ({ command, hardware, startedAt, durationMs, concurrency }) =>
        `- ${markdownCode(command)}: ${markdownText(startedAt.slice(0, 10))}, ${Math.round(durationMs / 1000)} s, up to ${countText(concurrency, "trial")} at a time, on ${markdownCode(hardware)}.`,
    ),
  ];
}

function speedTable({ parameters }: Evaluation, candidates: Candidates): TableView {
  const caveat =
    parameters.backend === "simulated"
      ? "Simulated times reflect only the network model."
      : "All servers and proxies share one machine, which penalises candidates with more servers.";
  return {
    title: "Speed and size",
    note: `One uncontended worker, measured alone. Latency is that of the acquire or, without a separate lock, of the whole update. ${caveat} Processes and memory need the local backend on Linux.`,
    head: ["Candidate", "p50 ms", "p99 ms", "Samples", "Cycles/s", "Processes", "Memory MB"],
    rows: candidates.map(({ title, performance: own }) => {
      const megabytes = own?.memoryBytes === undefined ? undefined : own.memoryBytes / 1e6;
      return [
        capital(title),
        ...[own?.p50Ms, own?.p99Ms, own?.samples, own?.cyclesPerSecond, own?.processes, megabytes].map(
          figure,
        ),
      ];
    }),
  };
}

function controlTable(trials: readonly Trial[]): TableView {
  return {
    title: "Controls",
    note: "A control must break or stop under its fault. Otherwise every pass under that fault is undecided.",
    head: ["Fault", "Control", "Result"],
    rows: trials
      .filter(({ timing }) => timing === "control")
      .map(({ fault, candidate, measurement, status }) => {
        const effect = (measurement?.unfenced.stock?.lostUpdates ?? 0) > 0 ? "broke" : "stopped";
        const name = candidate === "single" ? "One Redis" : "PostgreSQL with fsync off";
        return [faultName(fault), name, measurement === undefined ? status : effect];
      }),
  };
}

function simulationSection({ trials }: Evaluation, candidates: Candidates): readonly Lines[] {
  const compared = trials.filter(({ simulated }) => simulated !== undefined).length;
  if (compared === 0) return [];
  const rows = candidates.flatMap(({ title, cells }) =>
    cells.flatMap(({ fault, disagreements }) =>
      disagreements.map((text) => [capital(title), faultName(fault), text]),
    ),
  );
  return [
    ["## Simulation and real servers"],
    [
      `${countText(compared, "trial")} on Redis masters also ran in the simulator, with the same plans. Comparing worst-case findings, damaged random trials and availability (within 15 points) gives ${countText(rows.length, "disagreement")}.`,
    ],
    rows.length === 0 ? [] : markdownTable(["Candidate", "Fault", "Disagreement"], rows),
  ];
}

function candidateSection(result: CandidateResult, trials: readonly Trial[]): readonly Lines[] {
  const { name, title, summary, operations, cells, notMeasured } = result;
  const heading = [`### ${capital(title)} (${markdownCode(name)})`];
  if (notMeasured !== undefined) return [heading, [`Not measured. ${markdownText(notMeasured)}`]];
  const figures = cells.map((cell) => cellFigures(cell, result, trials));
  const rows = cells.map(({ fault, safety, verdict, folder }, index) => [
    faultName(fault),
    SAFETY_TEXTS[safety] +
      (safety === "held" && result.brokenIn?.[fault] ? `, but not in ${result.brokenIn[fault]}` : ""),
    ...(figures[index] ?? []).map(([, value]) => value),
    folder === undefined || verdict === "no-damage" ? "" : markdownCode(folder),
  ]);
  const head = ["Fault", "Safety", ...(figures[0] ?? []).map(([label]) => label), "Run"];
  return [heading, [`${summary}. ${operations}`], markdownTable(head, rows)];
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
export function cellFigures(
  cell: Cell,
  result: CandidateResult,
  all: readonly Trial[],
): readonly (readonly [label: string, value: string])[] {
  const { name, design, hasTokens } = result;
  const trials = trialsOf(name, cell.fault, all);
  return Object.entries({
    "Safety promised": cell.isWithinAssumptions ? "yes" : "no",
    Outage: stopText(result, cell.fault),
    "Random trials damaged (95% interval)": rate(cell.damaged),
    Damage: damageText(trials, "unfenced"),
    ...(design !== "database" && { "With the database's tokens": damageText(trials, "databaseFenced") }),
    ...(hasTokens && { "Own tokens": OWN_TOKENS[cell.verdict] }),
  });
}

/** Rounds outwards, so that an upper bound never shows as zero. */
function rate({ count, of, low, high }: Proportion): string {
  return of === 0 ? "?" : `${count} of ${of} (${Math.floor(100 * low)}-${Math.ceil(100 * high)}%)`;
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

function uncountedTable(trials: readonly Trial[]): TableView {
  const entries = trials.flatMap(({ candidate, fault, status, reason, retriedBecause }) => [
    ...(reason === undefined ? [] : [{ fault, text: `${candidate}, ${status}: ${reason}` }]),
    ...(retriedBecause === undefined ? [] : [{ fault, text: `${candidate}, retried: ${retriedBecause}` }]),
  ]);
  return {
    title: "Trials that did not count",
    note: "",
    head: ["Candidate and reason", "Faults", "Trials"],
    rows: grouped(entries, ({ text }) => text).map(([text, some]) => [
      markdownText(truncate(text, 300)),
      [...new Set(some.map(({ fault }) => faultName(fault)))].join(", "),
      String(some.length),
    ]),
  };
}
