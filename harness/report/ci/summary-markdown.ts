/** The body of `summary.md` for runs: a table of variants, the skipped runs, and collapsible details of the runs. */
import { countText } from "../../model/number-text.ts";
import { checkerGlossary, headlineOf, isFailed } from "../../verdict/headline.ts";
import { type Block, textBlock } from "../blocks.ts";
import { allCauses, type Finding } from "../../verdict/findings.ts";
import { explainRun } from "../explain.ts";
import { CODE_HEADING, findingText, placeLines, sharingCode } from "../finding-text.ts";
import { unexpectedViolations } from "../../verdict/violations.ts";
import type { LabReport, RunResult, ThresholdResult } from "../../verdict/run-result.ts";
import { thresholdSentence } from "../threshold.ts";
import { notableVerdicts, summariseVariants, VARIANT_HEADINGS, variantRow } from "../variants.ts";
import { runName, variantText } from "../../model/locks/lock-names.ts";

/** CI systems cut summaries at 1 MiB; the table has to survive. */
const DETAILS_MAX = 200;
/** Among more runs, only those that did not pass get details. */
const FEW_RUNS = 20;

const SIGNS: Readonly<Record<ThresholdResult["outcome"], string>> = {
  kept: "✅",
  breached: "❌",
  unmeasured: "❔",
};

export function summaryBlocks(report: LabReport): readonly Block[] {
  const { command, startedAt, durationMs, thresholds } = report;
  const runs = report.runs.filter(({ outcome }) => outcome !== "skipped");
  const variants = summariseVariants(runs);
  const passed = runs.length > FEW_RUNS ? [] : runs.filter((run) => !isFailed(run));
  const detailed = [...runs.filter(isFailed), ...passed].slice(0, DETAILS_MAX);
  const omitted = runs.length - detailed.length;
  const glossary = checkerGlossary(detailed.flatMap(notableVerdicts).map(([checker]) => checker));
  return [
    { kind: "command", text: command },
    ...textBlock(`Started ${startedAt}, took ${(durationMs / 1000).toFixed(1)} s.`),
    { kind: "list", items: thresholds.map((one) => `${SIGNS[one.outcome]} ${thresholdSentence(one)}`) },
    {
      kind: "table",
      head: VARIANT_HEADINGS,
      rows: variants.map(variantRow),
      boldRows: variants.map(({ run }) => isFailed(run)),
    },
    ...skippedDetail(report.runs.filter(({ outcome }) => outcome === "skipped")),
    { kind: "table", head: ["checker", "requires that"], rows: glossary },
    ...detailed.map(detailOf),
    ...(omitted > 0
      ? textBlock(`The details of ${countText(omitted, "run")} are only in index.html and result.json.`)
      : []),
  ];
}

function skippedDetail(runs: readonly RunResult[]): readonly Block[] {
  if (runs.length === 0) return [];
  const rows = summariseVariants(runs).map(({ run }) => [run.scenario, variantText(run), run.reason]);
  const table: Block = { kind: "table", head: ["scenario", "variant", "why it was skipped"], rows };
  return [
    { kind: "group", fold: { text: countText(runs.length, "skipped run"), isOpen: false }, blocks: [table] },
  ];
}

function detailOf(run: RunResult): Block {
  const text = `${runName(run)} #${run.repetition}: ${headlineOf(run).text} (${run.title})`;
  const items = [
    ...notableVerdicts(run).map((words) => words.join(" ")),
    ...unexpectedViolations(run).map(({ checker, evidence }) => `${checker}: ${evidence[0].sentence}`),
    ...(run.notes ?? []),
  ];
  const causes = allCauses(run);
  return {
    kind: "group",
    fold: { text, isOpen: isFailed(run) },
    blocks: [
      { kind: "lines", lines: [run.replay] },
      ...textBlock(run.reason),
      ...(causes.length > 0 ? findingsBlocks(causes) : textBlock(explainRun(run))),
      { kind: "list", items },
    ],
  };
}

function findingsBlocks(findings: readonly Finding[]): readonly Block[] {
  const { shorten, code } = sharingCode(findings);
  const own = findings.map(shorten).flatMap(findingBlocks);
  return code.length === 0 ? own : [...own, ...textBlock(CODE_HEADING), { kind: "lines", lines: code }];
}

function findingBlocks({ place, fixCode = [], ...prose }: Finding): readonly Block[] {
  const code = [
    ...(place === undefined ? [] : [placeLines(place)]),
    ...(fixCode.length > 0 ? [fixCode] : []),
  ];
  return [
    ...findingText(prose).flatMap((line) => textBlock(line)),
    ...code.map((lines): Block => ({ kind: "lines", lines })),
  ];
}
