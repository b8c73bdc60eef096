/** Renders an evaluation for the terminal and as JSON. */
import { CHECKLIST, needText } from "../answer/needs.ts";
import type { Plan } from "../answer/plan.ts";
import { listText } from "../../../model/list-text.ts";
import { countText } from "../../../model/number-text.ts";
import { textTable } from "../../../report/table.ts";
import { paragraphs, plainText, truncate, WIDTH_DEFAULT, wrapLines } from "../../../report/text.ts";
import { conclusionsOf } from "../answer/answers.ts";
import { assumptionsOf } from "../answer/assumptions.ts";
import { type Decision, decisionOf, RISKS_HEADING, UPKEEP } from "../answer/decision.ts";
import { lockTable, type Row } from "../answer/figures.ts";
import { faultsText, namesText } from "../answer/phrases.ts";
import { hasFollowers } from "../candidates.ts";
import type { Evaluation, Trial } from "../evaluation.ts";
import { FAULT_NAMES } from "../fault-list.ts";
import { isPriced } from "../pricing/costs.ts";
import { type CandidateResult, resultsOf } from "../pricing/results.ts";
import { listTrials } from "../trials/trial-plans.ts";
import { designTables, pricedAs } from "./tables.ts";

/** `quiet` has no break-evens. `verbose` adds every row of the table, all designs and the assumptions. */
export type Detail = "quiet" | "normal" | "verbose";

/** `parameters.method` is the version of the measuring procedure. */
const METHOD_WITHOUT_FOLLOWER_CRASHES = 2;

type Lines = readonly string[];
/** Paragraphs, each as its lines. */
type Blocks = readonly Lines[];

const wrap = (text: string): readonly string[] => wrapLines(text, WIDTH_DEFAULT);

/**
 * The text of evaluation.json. It has the stored fields of ../evaluation.ts, and these derived ones:
 *
 * - `plan`, `answers` and `recommendation` come from `conclusionsOf`.
 * - `candidates` has each one's result for each fault in `cells`, and its yearly figures in `perYear`, priced as in the table.
 * - Within a cell, `verdict` and `damagedFenced` describe the copy of the workload's data that checks fencing tokens.
 *   They cannot be compared for locks with `hasTokens: false`, whose tokens come from a counter that no fault touches.
 *
 * If `parameters.method` is 1 or missing, no control trials show that the faults had an effect. The answers are then
 * undecided until `--resume`.
 */
export function evaluationJson(evaluation: Evaluation): string {
  const results = resultsOf(evaluation);
  const { trials, ...head } = evaluation;
  const { comparison } = decisionOf(results.candidates, head.parameters);
  return oneItemPerLine({
    ...head,
    ...conclusionsOf(results.candidates, head.parameters),
    candidates: pricedAs(comparison, results.candidates),
    trials,
  });
}

/** Gives each field a line, and each item of a list, so that `grep` and `diff` show whole trials. */
function oneItemPerLine(fields: Readonly<Record<string, unknown>>): string {
  const lines = Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => {
      const items = Array.isArray(value) ? value.map((item) => `    ${JSON.stringify(item)}`) : [];
      return `  "${name}": ${items.length === 0 ? JSON.stringify(value) : `[\n${items.join(",\n")}\n  ]`}`;
    });
  return `{\n${lines.join(",\n")}\n}\n`;
}

export function evaluationText(evaluation: Evaluation, detail: Detail = "normal"): string {
  const { candidates } = resultsOf(evaluation);
  const decision = decisionOf(candidates, evaluation.parameters);
  const { bug, headline, plan, inputs, breakEven, caveats } = decision;
  const checklist = plan.needs.flatMap((need) => hanging("[ ] ", needText(need)));
  return paragraphs([
    bug === undefined ? [] : [...wrap(bug.text), `Replay: ${plainText(bug.replay)}`],
    wrap(headline),
    stepLines(plan),
    wrap(`Inputs: ${inputs}`),
    ...decisionTables(decision, detail),
    detail === "quiet" || breakEven === "" ? [] : wrap(breakEven),
    checklist.length === 0 ? [] : [CHECKLIST, ...checklist],
    [...unfinished(evaluation), ...caveats].flatMap(wrap),
    ...(detail === "verbose" ? detailLines(evaluation, candidates, decision) : []),
  ]);
}

/** With prices, the totals hold the risks, and the plan names its own. */
function decisionTables(
  { headings, figures, operations, risks, comparison, highlighted }: Decision,
  detail: Detail,
): Blocks {
  if (headings.length === 0) return [];
  const hasPrices = isPriced(comparison.parameters);
  const { head, rows } = lockTable(headings, figures, comparison.parameters);
  const marked = rows.map(([lock, ...cells], at) => [
    comparison.columns[at] === highlighted ? `> ${lock}` : lock,
    ...cells,
  ]);
  const listed = (title: string, facts: readonly Row[]): Lines => {
    const lists = headings.map((lock, at) => [
      lock,
      facts.map((row) => `${row[0]}: ${row[at + 1] ?? ""}`).join("; "),
    ]);
    return facts.length === 0 ? [] : textTable([["Lock", title], ...lists], { width: WIDTH_DEFAULT });
  };
  const riskRows = risks.map(({ label, cells }): Row => [label, ...cells.map(({ text }) => text)]);
  return [
    ...costTables([head, ...marked]),
    detail === "verbose" || !hasPrices ? listed(RISKS_HEADING, riskRows) : [],
    detail === "verbose" ? listed("In operation", operations) : [],
  ];
}

/** If the costs are too wide for the terminal, their totals get a table of their own. */
function costTables(rows: readonly Lines[]): Blocks {
  const tableOf = (cells: readonly Lines[]): Lines =>
    textTable(cells, { right: [...(cells[0] ?? []).keys()].slice(1), width: WIDTH_DEFAULT });
  const whole = tableOf(rows);
  if (whole.every(({ length }) => length <= WIDTH_DEFAULT)) return [whole];
  const parts = rows.map((row) => row.slice(0, -1));
  const totals = rows.map((row) => [...row.slice(0, 1), ...row.slice(-1)]);
  return [tableOf(parts), tableOf(totals)];
}

export function stepLines({ steps }: Plan): readonly string[] {
  return steps.flatMap((step, at) => hanging(steps.length === 1 ? "" : `${at + 1}. `, step));
}

function hanging(marker: string, text: string): Lines {
  const lines = wrapLines(text, WIDTH_DEFAULT - marker.length);
  return lines.map((line, index) => (index === 0 ? marker : " ".repeat(marker.length)) + line);
}

function detailLines(
  evaluation: Evaluation,
  candidates: readonly CandidateResult[],
  { comparison }: Decision,
): Blocks {
  return [
    ...designTables(candidates, comparison).map(({ title, head, rows, note }) => [
      `${title}:`,
      ...textTable([head, ...rows], { right: [...head.keys()].slice(1), width: WIDTH_DEFAULT }),
      ...wrap(note),
    ]),
    [...assumptionsOf(comparison.parameters), UPKEEP].flatMap(wrap),
    wrap([scope(evaluation), ...limits(evaluation), ...disagreements(evaluation)].join(" ")),
  ];
}

/** Says so if trials are missing that the evaluation planned. */
export function unfinished(evaluation: Evaluation): readonly string[] {
  const { parameters, trials, interrupted, shard } = evaluation;
  const absent = resultsOf(evaluation).candidates.filter(({ notMeasured }) => notMeasured !== undefined);
  const isPartial = interrupted || shard.count > 1 || trials.length < listTrials(parameters).length;
  return [
    ...(isPartial ? [scope(evaluation)] : []),
    ...[...Map.groupBy(absent, ({ notMeasured = "" }) => notMeasured)].map(
      ([reason, some]) => `Not measured: ${namesText(some)}. ${truncate(reason, 300)}`,
    ),
  ];
}

export function scope({ parameters, trials, interrupted, shard }: Evaluation): string {
  const { backend, ttlMs, holdMs, workers, rttMs } = parameters;
  const count = (wanted: Trial["status"]): number => trials.filter(({ status }) => status === wanted).length;
  const planned =
    listTrials(parameters).length + trials.filter(({ number }) => number > parameters.trials).length;
  const others = Object.entries({
    "not applicable": count("not-applicable"),
    "unsupported here": count("unsupported"),
    "discarded for unmet preconditions": count("discarded"),
    "failed to run": count("failed"),
    "not run": planned - trials.length,
  }).flatMap(([reason, number]) => (number > 0 ? [`${number} ${reason}`] : []));
  return [
    ...(interrupted ? ["Interrupted."] : []),
    ...(shard.count > 1 ? [`Shard ${shard.number}/${shard.count} only.`] : []),
    `Backend ${backend}: TTL ${ttlMs} ms, hold ${holdMs} ms, ${workers} workers${rttMs > 0 ? `, RTT +${rttMs} ms` : ""};`,
    `${count("counted")} of ${planned} trials counted${others.length === 0 ? "" : ` (${others.join(", ")})`}.`,
  ].join(" ");
}

/** The gaps that qualify every answer. */
export function limits(evaluation: Evaluation): readonly string[] {
  const { backend, faults, candidates, method } = evaluation.parameters;
  const results = resultsOf(evaluation).candidates;
  const lacksFollowerCrashes = method === METHOD_WITHOUT_FOLLOWER_CRASHES && results.some(hasFollowers);
  const disagreeing = disagreements(evaluation).length;
  const tuned = Object.entries({ sentinel: "Sentinel", etcd: "etcd", zookeeper: "ZooKeeper" }).flatMap(
    ([prefix, name]) => (candidates.some((candidate) => candidate.startsWith(prefix)) ? [name] : []),
  );
  return [
    ...(faults.length < FAULT_NAMES.length ? ["Some faults were left out."] : []),
    ...(backend === "simulated"
      ? ["Real servers add Sentinel, PostgreSQL, etcd, ZooKeeper and real timings."]
      : []),
    ...(tuned.length === 0 ? [] : [`Failover is tuned to be fast for ${listText(tuned)}.`]),
    ...(lacksFollowerCrashes ? ["The crash of a follower was not measured."] : []),
    ...(disagreeing === 0
      ? []
      : [
          `In ${countText(disagreeing, "measurement")}, the trials disagree on how long work stopped.`,
          "The tables show the median, and evaluation.json has each trial.",
        ]),
  ];
}

/** One sentence for each measurement whose trials gave very different stops. */
function disagreements(evaluation: Evaluation): readonly string[] {
  // Simulated trials differ by their seeds alone.
  if (evaluation.parameters.backend === "simulated") return [];
  return resultsOf(evaluation).candidates.flatMap(disagreementsOf);
}

function disagreementsOf({ title, cells }: CandidateResult): readonly string[] {
  return cells.flatMap(({ fault, availability, followerAvailability }) =>
    [availability, followerAvailability].flatMap((own) =>
      own?.disagreement === undefined
        ? []
        : `The trials of ${title} under ${faultsText([fault])} disagree on how long work stopped (${own.disagreement.join("; ")}).`,
    ),
  );
}
