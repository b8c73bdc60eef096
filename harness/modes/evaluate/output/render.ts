/** Renders an evaluation for the terminal and as JSON. */
import { listText } from "../../../model/list-text.ts";
import { countText } from "../../../model/number-text.ts";
import { textTable } from "../../../report/table.ts";
import { paragraphs, plainText, truncate, WIDTH_DEFAULT, wrapLines } from "../../../report/text.ts";
import { type Answer, answerOf, answersOf, requestedCases } from "../answer/answers.ts";
import { hasFollowers } from "../candidates.ts";
import { isPriced } from "../pricing/costs.ts";
import { type Decision, decisionOf } from "../answer/decision.ts";
import type { Evaluation, Trial } from "../evaluation.ts";
import { FAULT_NAMES } from "../fault-list.ts";
import { mastersAnswer, verdictOf } from "../answer/masters.ts";
import { leaseText, switchingAnswer } from "../answer/own-options.ts";
import { faultsText, grouped, namesText } from "../answer/phrases.ts";
import { recommend } from "../answer/recommendation.ts";
import { type CandidateResult, resultsOf } from "../pricing/results.ts";
import { RISKS_HEADING, type SideBySide } from "../answer/side-by-side.ts";
import { summaryTable } from "./tables.ts";
import { listTrials } from "../trials/trial-plans.ts";

/** `quiet` leaves out what would change the answer, and `verbose` adds the assumptions and the reasons. */
export type Detail = "quiet" | "normal" | "verbose";

/** The widths at which the name wraps, and the downtime and cost together. The last column gets the rest. */
const NAME_WIDTH = 24;
const FIGURES_WIDTH = 16;
/** A cost keeps its currency on the same line. */
const COST_WIDTH = 10;
/** The column of a set-up, with the gap before it. */
const SET_UP_WIDTH = 12;
const RISKS_KEY = "(timed: only on purpose; a count: in random trials)";

const wrap = (text: string): readonly string[] => wrapLines(text, WIDTH_DEFAULT);

export function evaluationJson(evaluation: Evaluation): string {
  const results = resultsOf(evaluation);
  const { candidates } = results;
  const { trials, ...head } = evaluation;
  const { parameters } = head;
  const answers = answersOf(candidates, parameters);
  return oneItemPerLine({
    ...head,
    verdict: verdictOf(candidates, parameters, answers.slice(0, requestedCases(parameters).length)),
    answers,
    recommendation: recommend(candidates, parameters),
    fiveVersusOne: mastersAnswer(candidates, parameters),
    switching: switchingAnswer(candidates, parameters),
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
  const { bug, headline, lead, doubts, numbers, notes } = decision;
  const change = {
    quiet: "",
    normal: decision.sideBySide ? decision.payOff : decision.change,
    verbose: decision.change,
  }[detail];
  const isVerbose = detail === "verbose";
  return paragraphs([
    bug === undefined ? [] : [...wrap(bug.text), `Replay: ${plainText(bug.replay)}`],
    wrap(`${headline} ${lead}`),
    decisionLines(decision, detail),
    [
      ...[
        change,
        ...unfinished(evaluation),
        ...doubts,
        isVerbose ? "" : omissionText(evaluation, candidates),
      ].flatMap(wrap),
      ...(isVerbose ? wrap([numbers, ...notes].join(" ")) : []),
    ],
    ...(isVerbose ? reasonLines(evaluation, candidates) : []),
  ]);
}

function omissionText({ parameters }: Evaluation, candidates: readonly CandidateResult[]): string {
  if (!isPriced(parameters)) return "";
  if (parameters.costPerIncident === undefined) return "The costs omit damage from two holders.";
  const faults = requestedCases(parameters).flatMap((own) => answerOf(candidates, own, parameters).unpriced);
  const example = faults.length === 0 ? "" : `, such as ${faultsText(faults.slice(-1))}`;
  return `The costs omit faults without a rate${example}. For the others, they count the most second holders that the trials allow.`;
}

/** Two tables would not fit on one screen, so the cases are sentences if the set-ups stand above them. */
export function decisionLines(decision: Decision, detail: Detail = "normal"): readonly string[] {
  const { sideBySide, guard, choices } = decision;
  if (sideBySide === undefined) return [...decisionTable(decision), ...wrap(guard)];
  const hanging = (text: string): readonly string[] => {
    const [first = "", ...rest] = wrap(text);
    return [first, ...wrapLines(rest.join(" "), WIDTH_DEFAULT - 3).map((line) => `   ${line}`)];
  };
  return [
    ...sideBySideTable(sideBySide),
    "",
    ...wrap(`${sideBySide.summary} ${guard} ${sideBySide.caveat}`),
    "",
    ...(detail === "verbose"
      ? decisionTable(decision)
      : choices.flatMap(choices.length > 1 ? hanging : wrap)),
  ];
}

function sideBySideTable({ setUps, figures, risks }: SideBySide): readonly string[] {
  const headings = setUps.map((text) => wrapLines(text.replace(/ servers$/, ""), SET_UP_WIDTH - 2));
  const lineOf = ([label = "", ...cells]: readonly string[]): string => {
    const right = cells
      .map((text) => ` ${text}`.padStart(SET_UP_WIDTH))
      .join("")
      .trimStart();
    return (label.padEnd(WIDTH_DEFAULT - right.length) + right).trimEnd();
  };
  return [
    ...[-2, -1].map((line) => lineOf(["", ...headings.map((lines) => lines.at(line) ?? "")])),
    ...figures.map(lineOf),
    ...(risks.length === 0 ? [] : [`${RISKS_HEADING} ${RISKS_KEY}:`]),
    ...risks.map(([label, ...cells]) => lineOf([`  ${label}`, ...cells.map(({ short }) => short)])),
  ];
}

/** `textTable` wraps only one column, and here both the first and the last can be long. */
function decisionTable({ head, rows }: Decision): readonly string[] {
  const full = rows.filter(({ cells }) => cells.length > 1);
  const indent = rows[0]?.condition === undefined ? 0 : 3;
  const last = head.length - 1;
  const all = [head, ...full.map(({ cells }) => cells)];
  const limits = head.map((title, column) => {
    if (column === 0) return NAME_WIDTH - indent;
    return title === "Extra cost a year" ? COST_WIDTH : FIGURES_WIDTH / (last - 2);
  });
  const widths = limits.map((limit, column) =>
    Math.max(...all.flatMap((cells) => wrapLines(cells[column] ?? "", limit).map(({ length }) => length))),
  );
  widths[last] = WIDTH_DEFAULT - widths.slice(0, last).reduce((total, width) => total + width + 2, indent);
  const linesOf = (cells: readonly string[]): readonly string[] => {
    const wrapped = widths.map((width, column) => wrapLines(cells[column] ?? "", width));
    return Array.from({ length: Math.max(...wrapped.map(({ length }) => length)) }, (_, line) =>
      widths
        .map((width, column) =>
          (wrapped[column]?.[line] ?? "")[column % last === 0 ? "padEnd" : "padStart"](width),
        )
        .join("  ")
        .trimEnd(),
    );
  };
  const indented = (lines: readonly string[]): readonly string[] =>
    lines.map((line) => " ".repeat(indent) + line);
  return [
    ...(full.length === 0 ? [] : indented(linesOf(head))),
    ...rows.flatMap(({ condition, advice = "", cells }) => [
      ...(condition === undefined ? [] : wrap(`${condition}:`)),
      ...indented(wrapLines(advice, WIDTH_DEFAULT - indent)),
      ...indented(cells.length > 1 ? linesOf(cells) : wrapLines(cells.join(), WIDTH_DEFAULT - indent)),
    ]),
  ];
}

function reasonLines(
  evaluation: Evaluation,
  candidates: readonly CandidateResult[],
): readonly (readonly string[])[] {
  const { parameters } = evaluation;
  const answers = answersOf(candidates, parameters).slice(0, requestedCases(parameters).length);
  const { head, rows, note } = summaryTable(
    candidates.filter(({ notMeasured }) => notMeasured === undefined),
  );
  return [
    ...answers.map(answerLines),
    wrap(mastersAnswer(candidates, parameters).join(" ")),
    wrap(leaseText(candidates, parameters).join(" ")),
    rows.length === 0
      ? []
      : [...textTable([head, ...rows], { right: [1], width: WIDTH_DEFAULT }), ...wrap(note)],
    [
      ...wrap([scope(evaluation), ...limits(evaluation), ...disagreements(evaluation)].join(" ")),
      ...[...new Set(answers.map(({ next }) => next))].map((command) => `Next: ${command}`),
    ],
  ];
}

function answerLines({ condition, headline, reasons, details }: Answer): readonly string[] {
  const bullet = (text: string): readonly string[] =>
    wrapLines(text, WIDTH_DEFAULT - 2).map((line, index) => `${index === 0 ? "-" : " "} ${line}`);
  return [`${condition}:`, ...wrap([headline, ...reasons].join(" ")), ...details.flatMap(bullet)];
}

/** Says so if trials are missing that the evaluation planned. */
export function unfinished(evaluation: Evaluation): readonly string[] {
  const { parameters, trials, interrupted, shard } = evaluation;
  const absent = resultsOf(evaluation).candidates.filter(({ notMeasured }) => notMeasured !== undefined);
  const isPartial = interrupted || shard.count > 1 || trials.length < listTrials(parameters).length;
  return [
    ...(isPartial ? [scope(evaluation)] : []),
    ...grouped(absent, ({ notMeasured = "" }) => notMeasured).map(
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
