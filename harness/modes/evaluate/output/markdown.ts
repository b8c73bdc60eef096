/** Renders an evaluation as evaluation.md: the answer and the matrix. The page and the JSON have the rest. */
import { countText } from "../../../model/number-text.ts";
import { markdownTable } from "../../../report/table.ts";
import { markdownCode, markdownText, paragraphs, plainText } from "../../../report/text.ts";
import { type Decision, decisionOf, type DecisionRow } from "../answer/decision.ts";
import type { Evaluation } from "../evaluation.ts";
import { faultLabel } from "../fault-list.ts";
import { capital, safetyText } from "../answer/phrases.ts";
import { limits, scope, unfinished } from "./render.ts";
import { type CandidateResult, resultsOf } from "../pricing/results.ts";
import { RISKS_HEADING } from "../answer/side-by-side.ts";

type Lines = readonly string[];

export function evaluationMarkdown(evaluation: Evaluation): string {
  const { candidates } = resultsOf(evaluation);
  const document = paragraphs([
    ["# Lock evaluation"],
    ...decisionMarkdown(decisionOf(candidates, evaluation.parameters)),
    unfinished(evaluation).map(markdownText),
    ...matrixSection(evaluation, candidates),
    ...runSection(evaluation),
  ]);
  return `${document.trimEnd()}\n`;
}

function decisionMarkdown(decision: Decision): readonly Lines[] {
  const { bug, headline, lead, head, rows, change, doubts, numbers, notes } = decision;
  const hasCases = rows[0]?.condition !== undefined;
  const table = markdownTable(
    hasCases ? ["Case", ...head] : head,
    rows.map((row) => [
      ...(row.condition === undefined ? [] : [row.condition]),
      choiceText(row),
      ...head.slice(1).map((_, column) => row.cells[column + 1] ?? ""),
    ]),
  );
  return [
    bug === undefined ? [] : [`**${markdownText(bug.text)}**`, `Replay: ${markdownCode(bug.replay)}`],
    [`**${headline}** ${lead}`.trimEnd()],
    ...sideBySideMarkdown(decision),
    rows.length === 0 ? [] : table,
    change === "" ? [] : [`**What would change this:** ${change}`],
    [...doubts, numbers, ...notes]
      .filter((text) => text !== "")
      .map((text) => `- ${plainText(text).replaceAll("<", "&lt;")}`),
  ];
}

export function sideBySideMarkdown({ sideBySide, guard }: Decision): readonly Lines[] {
  if (sideBySide === undefined) return guard === "" ? [] : [[guard]];
  const { setUps, figures, risks, summary, caveat } = sideBySide;
  const riskRows = risks.map(([label, ...cells]) => [
    `${RISKS_HEADING} ${label}`,
    ...cells.map(({ text }) => text),
  ]);
  return [
    markdownTable(["", ...setUps], [...figures, ...riskRows]),
    summary === "" ? [] : [summary],
    [guard],
    [caveat],
  ];
}

/** The first cell of a row. A Markdown table has no other place for the advice that comes before it. */
function choiceText({ advice, cells: [name = ""] }: DecisionRow): string {
  return advice === undefined ? name : `${advice} ${name}`;
}

function matrixSection({ parameters }: Evaluation, candidates: readonly CandidateResult[]): readonly Lines[] {
  const rows = candidates.map(({ title, cells, brokenIn = {} }) => [
    capital(title),
    ...cells.map((cell) => {
      const scenario = brokenIn[cell.fault];
      if (cell.safety === "held")
        return scenario === undefined ? "held" : `held, but not in scenario ${scenario}`;
      return cell.safety === "undecided" ? safetyText(cell) : `**${safetyText(cell)}**`;
    }),
  ]);
  return [
    ["## Can two workers hold the lock?"],
    [
      `Each cell is the worst result of one deliberately timed trial and at least ${countText(parameters.trials, "random trial")}. "Held" means that no trial found two holders or wrong data. It is not a proof.`,
      "The lab promotes a replica at once, so its server crash also stands for a planned failover.",
    ],
    markdownTable(["Candidate", ...parameters.faults.map((fault) => capital(faultLabel(fault)))], rows),
  ];
}

function runSection(evaluation: Evaluation): readonly Lines[] {
  const { parameters, executions } = evaluation;
  return [
    ["## The run"],
    [
      [scope(evaluation), ...limits(evaluation)].join(" "),
      `These commands measured the trials, with seed ${markdownCode(parameters.seed)}:`,
    ],
    executions.map(
      ({ command, labVersion = parameters.labVersion, hardware, startedAt, durationMs, concurrency }) =>
        `- ${markdownCode(command)}: version ${markdownCode(labVersion)}, ${markdownText(startedAt.slice(0, 10))}, ${Math.round(durationMs / 1000)} s, up to ${countText(concurrency, "trial")} at a time, on ${markdownCode(hardware)}.`,
    ),
    [
      "The reasons, the costs of all candidates and their stops are in the page, `index.html`. To write that page for the run that ships with the lab, use `npx --no-install redlock-lab evaluate --from --profile FILE`.",
      "`evaluation.json` has every trial. The method and its limits are in docs/internals/evaluation.md.",
    ],
  ];
}
