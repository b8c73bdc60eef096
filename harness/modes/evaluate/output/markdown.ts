/** Renders an evaluation as evaluation.md: the answer, the matrix and all designs. The page and the JSON have the rest. */
import { CHECKLIST, needText } from "../answer/needs.ts";
import { countText } from "../../../model/number-text.ts";
import { markdownTable } from "../../../report/table.ts";
import { markdownCode, markdownText, paragraphs, plainText } from "../../../report/text.ts";
import { type Decision, decisionOf, OPERATION_HEADING, RISKS_HEADING, UPKEEP } from "../answer/decision.ts";
import { lockTable } from "../answer/figures.ts";
import type { Evaluation } from "../evaluation.ts";
import { faultLabel } from "../fault-list.ts";
import { capital, safetyText } from "../answer/phrases.ts";
import { limits, scope, unfinished } from "./render.ts";
import { type CandidateResult, resultsOf } from "../pricing/results.ts";
import { assumptionsOf } from "../answer/assumptions.ts";
import { designTables } from "./tables.ts";

type Lines = readonly string[];

export function evaluationMarkdown(evaluation: Evaluation): string {
  const { candidates } = resultsOf(evaluation);
  const decision = decisionOf(candidates, evaluation.parameters);
  const document = paragraphs([
    ["# Lock evaluation"],
    ...answerMarkdown(decision),
    [`Inputs: ${prose(decision.inputs)}`],
    tableMarkdown(decision),
    decision.breakEven === "" ? [] : [prose(decision.breakEven)],
    ...checklistMarkdown(decision),
    [[...decision.caveats, UPKEEP].map(prose).join(" ")],
    unfinished(evaluation).map(markdownText),
    ...risksSection(decision),
    ...matrixSection(evaluation, candidates),
    ...designTables(candidates, decision.comparison).flatMap(({ title, note, head, rows }) => [
      [`## ${title}`],
      [note],
      markdownTable(head, rows),
    ]),
    ["## Assumptions"],
    assumptionsOf(decision.comparison.parameters).map((text) => `- ${text}`),
    ...runSection(evaluation),
  ]);
  return `${document.trimEnd()}\n`;
}

export function answerMarkdown({ bug, headline, plan: { steps } }: Decision): readonly Lines[] {
  return [
    bug === undefined ? [] : [`**${markdownText(bug.text)}**`, `Replay: ${markdownCode(bug.replay)}`],
    [`**${headline}**`],
    steps.map((step, at) => `${at + 1}. ${prose(step)}`),
  ];
}

export function checklistMarkdown({ plan: { needs } }: Decision): readonly Lines[] {
  return needs.length === 0 ? [] : [[CHECKLIST], needs.map((need) => `- [ ] ${needText(need)}`)];
}

const prose = (text: string): string => plainText(text).replaceAll("<", "&lt;");

function tableMarkdown({ headings, figures, comparison, highlighted }: Decision): Lines {
  const marked = headings.map((text, at) => (comparison.columns[at] === highlighted ? `**${text}**` : text));
  const { head, rows } = lockTable(marked, figures, comparison.parameters);
  return rows.length === 0 ? [] : markdownTable(head, rows);
}

const ONE_JUMP =
  "The trials move the clock of one server. Our coordinator can miss a jump of several clocks.";

function risksSection({ headings, figures, operations, risks, comparison }: Decision): readonly Lines[] {
  const { rest } = lockTable(headings, figures, comparison.parameters);
  const riskRows = risks.map(({ label, cells }) => [
    `${RISKS_HEADING} ${label}`,
    ...cells.map(({ text }) => text),
  ]);
  const table = markdownTable(["", ...headings], [...rest, ...operations, ...riskRows]);
  return headings.length === 0 ? [] : [[`## ${OPERATION_HEADING}`], table, [ONE_JUMP]];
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
      "The lab promotes a replica at once, so its server crash also stands for a planned failover. The trials do not cover clients that stay on a cut-off primary, so for a primary with a replica, a partition is priced as an isolated server. On managed Redis, that counts as two holders even with the guard.",
    ],
    markdownTable(["Candidate", ...parameters.faults.map((fault) => capital(faultLabel(fault)))], rows),
  ];
}

function runSection(evaluation: Evaluation): readonly Lines[] {
  const { parameters, executions } = evaluation;
  const machines = executions.map(
    ({ labVersion = parameters.labVersion, hardware, startedAt }) =>
      `- Version ${markdownCode(labVersion)}, ${markdownText(startedAt.slice(0, 10))}, on ${markdownCode(hardware)}.`,
  );
  return [
    ["## The run"],
    [
      [scope(evaluation), ...limits(evaluation)].join(" "),
      `The trials ran with seed ${markdownCode(parameters.seed)}:`,
    ],
    [...new Set(machines)],
    [
      "The stops and the timelines are in the page, `index.html`. To write that page for the run that ships with the lab, use `npx --no-install redlock-lab evaluate --from --profile FILE`.",
      '`evaluation.json` has every trial and every command. The method and its limits are in the manual of redlock-lab, under "How candidates are evaluated".',
    ],
  ];
}
