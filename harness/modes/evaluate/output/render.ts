/** Renders an evaluation for the terminal and as JSON. */
import { listText } from "../../../model/list-text.ts";
import { countText } from "../../../model/number-text.ts";
import { textTable } from "../../../report/table.ts";
import { paragraphs, plainText, truncate, WIDTH_DEFAULT, wrapLines } from "../../../report/text.ts";
import { groupBy } from "../../../model/group-by.ts";
import { conclusionsOf } from "../answer/answers.ts";
import { assumptionsOf, inputsOf } from "../answer/assumptions.ts";
import { type Decision, decisionOf, RISKS_HEADING, UPKEEP } from "../answer/decision.ts";
import { AMOUNT_ROWS } from "../answer/figures.ts";
import type { AnswerLine } from "../answer/opening.ts";
import { faultsText, namesText } from "../answer/phrases.ts";
import { hasFollowers } from "../candidates.ts";
import type { Evaluation, Trial } from "../evaluation.ts";
import { FAULT_NAMES } from "../fault-list.ts";
import { isPriced } from "../pricing/costs.ts";
import { type CandidateResult, resultsOf } from "../pricing/results.ts";
import { listTrials } from "../trials/trial-plans.ts";
import { designTables } from "./tables.ts";

/**
 * `quiet` leaves out the break-evens and the note on a server's price. If the text does not fit on the screen, it loses
 * that note, then its empty lines, and then rows of the table.
 * `verbose` adds all designs and the assumptions.
 */
export type Detail = "quiet" | "normal" | "verbose";

/** The path of the report follows in a further line. */
const LINES_MAX = 31;
/** A longer label reaches into the first column, whose cells are mostly short. */
const LABEL_WIDTH = 12;
/** Further columns continue in another table below. */
const COLUMNS_MAX = 5;
const COLUMN_WIDTH_MAX = 24;
const CELL_WIDTH_MIN = 10;
const ANSWER_INDENT = "Otherwise  ".length;

const wrap = (text: string): readonly string[] => wrapLines(text, WIDTH_DEFAULT);

/**
 * The text of evaluation.json. It has the stored fields of ../evaluation.ts, and these derived ones:
 *
 * - `verdict`, `answers` and `switching` are the conclusions (../answer/answers.ts). The four answers are
 *   `transactional`, `fenceable`, `neither` and `efficiency`. Each has its `breakEvens`, its `unpriced` faults and, for
 *   a tie, `tiedWith`. The transactional answer names the cheapest database technique that lost no commit.
 * - `recommendation.redlock` is `do-not-use` for a transactional resource. Otherwise it is `undecided` if a missing
 *   number could decide, or if Redlock won for correctness and neither etcd nor ZooKeeper was measured.
 * - `candidates` has the cells, and the yearly figures in `perYear`, whose `downtimeRange` is in seconds. Its
 *   `verdict`, `damagedFenced` and `incidentsFenced` describe the `fenced` copy of the tables. They cannot be compared
 *   for locks with `hasTokens: false`, whose tokens come from a counter that no fault touches.
 *
 * If `parameters.method` is 1 or missing, there are no controls. The answers are then undecided until `--resume`.
 */
export function evaluationJson(evaluation: Evaluation): string {
  const results = resultsOf(evaluation);
  const { trials, ...head } = evaluation;
  return oneItemPerLine({
    ...head,
    ...conclusionsOf(results.candidates, head.parameters),
    ...results,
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
  const { bug, headline, lines, caveats } = decision;
  const notes = [detail === "quiet" ? "" : decision.breakEven, ...unfinished(evaluation), ...caveats];
  const blocksWith = (table: Decision, last = ""): readonly (readonly string[])[] => [
    bug === undefined ? [] : [...wrap(bug.text), `Replay: ${plainText(bug.replay)}`],
    [...wrap(headline), ...lines.flatMap(labelledLines)],
    decisionLines(table),
    [...notes, last].flatMap(wrap),
  ];
  const whole = paragraphs(blocksWith(decision, detail === "quiet" ? "" : UPKEEP));
  if (detail === "verbose") return paragraphs([[whole], ...detailLines(evaluation, candidates)]);
  const shorter = shrinkingTables(decision)
    .map((table) => blocksWith(table))
    .flatMap((blocks) => [paragraphs(blocks), blocks.flat().join("\n")]);
  // No caveat is ever left out, so an answer with many columns or gaps may still not fit.
  return [whole, ...shorter].find((text) => text.split("\n").length <= LINES_MAX) ?? whole;
}

/** The rows on operating the servers go first. "Only if" has the conditions of the choice, so the risks go before the costs. */
function shrinkingTables(decision: Decision): readonly Decision[] {
  const { figures, comparison } = decision;
  const brief = { ...decision, operations: [] };
  if (!isPriced(comparison.parameters)) return [decision, brief];
  return [
    decision,
    brief,
    { ...brief, figures: figures.slice(AMOUNT_ROWS) },
    ...[0, AMOUNT_ROWS, -1].map((from) => ({ ...brief, risks: [], figures: figures.slice(from) })),
  ];
}

export function labelledLines([label, text]: AnswerLine): readonly string[] {
  return wrapLines(text, WIDTH_DEFAULT - ANSWER_INDENT).map(
    (line, index) => (index === 0 ? label : "").padEnd(ANSWER_INDENT) + line,
  );
}

/** The table. `textTable` wraps only one column, and here every cell may need two lines. */
function decisionLines({ headings, figures, operations, risks }: Decision): readonly string[] {
  const rows = [
    ["", ...headings],
    ...figures,
    ...operations,
    ...(risks.length === 0 ? [] : [[RISKS_HEADING]]),
    ...risks.map(({ label, cells }) => [`  ${label}`, ...cells.map(({ text }) => text)]),
  ];
  const parts = Math.ceil(headings.length / COLUMNS_MAX);
  const count = Math.ceil(headings.length / parts);
  const width = Math.min(COLUMN_WIDTH_MAX, Math.floor((WIDTH_DEFAULT - LABEL_WIDTH) / count));
  const end = Math.min(WIDTH_DEFAULT, COLUMN_WIDTH_MAX + count * width) - (count - 1) * width;
  return Array.from({ length: parts }, (_, part) => [
    ...(part === 0 ? [] : [""]),
    ...rows.flatMap(([label = "", ...cells]) =>
      rowLines(label, cells.slice(part * count, (part + 1) * count), { width, end }),
    ),
  ]).flat();
}

/** The cells are aligned right, and the first column ends at `end`. A label that leaves it no room gets its own lines. */
function rowLines(
  label: string,
  cells: readonly string[],
  { width, end }: { readonly width: number; readonly end: number },
): readonly string[] {
  const [firstCell = "", ...otherCells] = cells;
  const besideLabel = Math.max(end - label.length - 1, CELL_WIDTH_MIN);
  const first = wrapLines(firstCell, Math.min(width - 2, besideLabel));
  const others = otherCells.map((text) => wrapLines(text, width - 2));
  const fits = label.length + 1 + (first[0] ?? "").length <= end;
  const lines = Array.from(
    { length: Math.max(1, first.length, ...others.map(({ length }) => length)) },
    (_, line) => {
      const left = line === 0 && fits ? label : "";
      const right = others.map((own) => ` ${own[line] ?? ""}`.padStart(width)).join("");
      return (left + (first[line] ?? "").padStart(end - left.length) + right).trimEnd();
    },
  );
  return fits ? lines : [...wrap(label), ...lines];
}

function detailLines(
  evaluation: Evaluation,
  candidates: readonly CandidateResult[],
): readonly (readonly string[])[] {
  return [
    ...designTables(candidates, evaluation.parameters).map(({ title, head, rows, note }) => [
      `${title}:`,
      ...textTable([head, ...rows], { right: [...head.keys()].slice(1), width: WIDTH_DEFAULT }),
      ...wrap(note),
    ]),
    [...inputsOf(evaluation.parameters), ...assumptionsOf(evaluation.parameters)].flatMap(wrap),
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
    ...[...groupBy(absent, ({ notMeasured = "" }) => notMeasured)].map(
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
    ...(method === 2 && results.some(hasFollowers) ? ["The crash of a follower was not measured."] : []),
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
