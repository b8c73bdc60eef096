/** The terminal report: timelines for a few scenarios, a table for several, an overview for many. */
import { isForeignLock } from "../../model/locks/libraries.ts";
import { countText } from "../../model/number-text.ts";
import { type ShopTotals, shopTotals } from "../../model/workload/shop.ts";
import { checkerGlossary, headlineOf, isDemonstration, isFailed } from "../../verdict/headline.ts";
import {
  notableVerdicts,
  summariseVariants,
  VARIANT_HEADINGS,
  variantRow,
  type VariantSummary,
} from "../variants.ts";
import { comparisonLines, lockLines } from "../article/article-report.ts";
import { causeReport, withoutRepeatedErrors, causeRecap } from "./cause-report.ts";
import { diagnosisLines, explainRun } from "../explain.ts";
import { wrapProse } from "../finding-text.ts";
import { evidenceKinds, violationsOf } from "../../verdict/violations.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { WARNING } from "../../model/warning.ts";
import { MEASURED, NOT_CHECKED } from "../../verdict/stall-notes.ts";
import { isServiceRun, serviceReport } from "./service-report.ts";
import { textTable } from "../table.ts";
import { type Paint, type Palette, paragraphs, plainText, truncate, wrapLines } from "../text.ts";
import { type TimelineOptions, timelineText } from "../timeline/timeline.ts";

export interface ReportLayout extends Required<TimelineOptions> {
  /** Describe every variant and every failed run. Overrides `quiet`. */
  readonly verbose?: boolean;
  /** Print only the failures. */
  readonly quiet?: boolean;
  /** The caller prints the likely causes and fixes. */
  readonly omitsCauses?: boolean;
  /** Present the runs as Kleppmann's cases: for one lock, or without and with their fixes. */
  readonly article?: "lock" | "fixes" | undefined;
}

type Lines = readonly string[];
type Variants = readonly VariantSummary[];

const DETAILED_SCENARIOS_MAX = 2;
const TABLE_SCENARIOS_MAX = 12;
const DETAILED_FAILURES_MAX = 3;
const PASSES_SHOWN_MAX = 6;
const OVERVIEW_ROWS_MAX = 30;
const SAFE_COLUMN_WIDTH = 27;

export function terminalReport(runs: readonly RunResult[], layout: ReportLayout): string {
  const { article, verbose = false, quiet = false, width, palette } = layout;
  if (article === undefined || (quiet && !verbose)) return runsReport(runs, layout);
  const table = article === "lock" ? lockLines(runs, layout) : comparisonLines(runs, width);
  if (verbose) return paragraphs([[runsReport(runs, layout)], table]);
  const hint =
    article === "lock"
      ? lockLegend(table)
      : "This is the lab's own Redlock. To test your own lock, add --strategy or --exec. ";
  return [...table, ...wrapLines(`${hint}For timelines, add --verbose.`, width).map(palette.faint)].join(
    "\n",
  );
}

/** Says what `--verbose` would add to this report. */
export function reportHint(runs: readonly RunResult[], layout: Partial<ReportLayout>): string | undefined {
  const { article, verbose = false, quiet = false } = layout;
  if (verbose || quiet || article !== undefined) return undefined;
  if (runs.some(isServiceRun))
    return runs.some(isFailed)
      ? undefined
      : "For the evidence, and how to test the rest, add --verbose or open the report.";
  if (runs.some(isOwnLock) || isCleanLog(runs)) return "For timelines, checkers and fixes, add --verbose.";
  return scenarioCountOf(runs) > DETAILED_SCENARIOS_MAX
    ? "For timelines and reasons, run one scenario or add --verbose."
    : undefined;
}

const scenarioCountOf = (runs: readonly RunResult[]): number =>
  new Set(runs.map(({ scenario }) => scenario)).size;

const isOwnLock = ({ plan }: RunResult): boolean => plan !== undefined && isForeignLock(plan.strategy);

/** One log or history, in which no checker found anything. */
const isCleanLog = ([run, ...others]: readonly RunResult[]): boolean =>
  run?.outcome === "matched" &&
  run.plan === undefined &&
  others.length === 0 &&
  violationsOf(run).length === 0;

function lockLegend(lines: Lines): string {
  return lines.some((line) => /\bW\d/.test(line)) ? "W1 and W2 are clients; A, B, ... are servers. " : "";
}

function runsReport(runs: readonly RunResult[], layout: ReportLayout): string {
  const { verbose = false, width } = layout;
  const quiet = layout.quiet === true && !verbose;
  const variants = summariseVariants(runs);
  const failed = variants.filter(({ run }) => isFailed(run));
  const scenarioCount = scenarioCountOf(runs);
  const isDetailed = verbose || (!quiet && scenarioCount <= DETAILED_SCENARIOS_MAX);
  const isJudged = runs.some((run) => isServiceRun(run) || isOwnLock(run)) || isCleanLog(runs);
  // The summary tells the rest of such a pass.
  if (isJudged && !verbose && failed.length === 0) return noteLines(runs, layout).join("\n");
  if (runs.some(isServiceRun) && !verbose)
    return paragraphs([...runs.flatMap((run) => serviceReport(run, layout)), noteLines(runs, layout)]);
  if (isJudged && !verbose) return groupedReport(runs, layout);
  const hasTable = verbose || (!quiet && scenarioCount <= TABLE_SCENARIOS_MAX);
  const detailed = [
    ...(isDetailed ? variants.map(({ run }) => run).filter((run) => !isFailed(run)) : []),
    ...withoutRepeatedErrors(isDetailed ? runs.filter(isFailed) : failed.map(({ run }) => run)).slice(
      0,
      verbose ? Infinity : DETAILED_FAILURES_MAX,
    ),
  ];
  const glossary = checkerGlossary(
    detailed.filter((run) => listsCheckers(run, layout)).flatMap(checkersToExplain),
  );
  return paragraphs([
    ...(quiet || hasTable ? [] : overview(variants, layout)),
    ...detailed.map((run) => runDetail(run, layout)),
    glossary.length === 0 ? [] : ["What the checkers require:", ...textTable(glossary, { width, indent: 2 })],
    noteLines(runs, layout),
    variantTable(hasTable ? variants : failed, layout),
    ...(layout.omitsCauses === true ? [] : causeRecap(runs.filter(isOwnLock), layout)),
  ]);
}

function groupedReport(runs: readonly RunResult[], layout: ReportLayout): string {
  const { width, palette } = layout;
  const variants = summariseVariants(runs);
  const passed = variants.length > PASSES_SHOWN_MAX ? [] : variants.filter(({ run }) => !isFailed(run));
  return paragraphs([
    passed.flatMap((variant) => {
      const { run, headline } = variant;
      const reason = run.outcome === "skipped" ? ` ${run.reason}` : "";
      return wrapLines(`${run.scenario} ${run.variant}: ${headline.text}.${reason}`, width).map(
        paintOf(variant, palette),
      );
    }),
    ...causeReport(runs, layout),
    noteLines(runs, layout),
  ]);
}

/** The summary has the warnings. For a pass, it also has what was measured, and a short form of what was not checked. */
function noteLines(runs: readonly RunResult[], { width, verbose, article }: ReportLayout): Lines {
  const inSummary = runs.some(isFailed) || article !== undefined ? [WARNING] : [WARNING, MEASURED];
  const notes = [...new Set(runs.flatMap((run) => run.notes ?? []))].filter(
    (note) => !inSummary.some((marker) => note.startsWith(marker)),
  );
  const listsUnchecked = verbose === true || runs.some(isFailed);
  const unchecked = notes.filter((note) => listsUnchecked && note.startsWith(NOT_CHECKED));
  const itemLines = (note: string): Lines =>
    wrapLines(note.slice(NOT_CHECKED.length), width - 2).map((line, at) => `${at === 0 ? "-" : " "} ${line}`);
  return [
    ...notes
      .filter((note) => !note.startsWith(NOT_CHECKED))
      .flatMap((note) => wrapLines(plainText(`Note: ${note}`), width)),
    ...(unchecked.length === 0 ? [] : [NOT_CHECKED, ...unchecked.flatMap(itemLines)]),
  ];
}

function paintOf({ run, headline }: Pick<VariantSummary, "run" | "headline">, palette: Palette): Paint {
  if (isFailed(run)) return palette.bad;
  if (headline.status === "unknown") return palette.faint;
  return headline.status === "broken" ? palette.notable : palette.good;
}

/** For a checked log, the checkers are the only statement of what was tested. */
const listsCheckers = ({ plan }: RunResult, { verbose }: ReportLayout): boolean =>
  verbose === true || plan === undefined;

function runDetail(run: RunResult, layout: ReportLayout): Lines {
  const { palette, width } = layout;
  const headline = headlineOf(run);
  const explanation = explainRun(run);
  const timeline = explanation !== undefined || isFailed(run) ? timelineText(run, layout) : "";
  const causes = layout.omitsCauses === true ? [] : diagnosisLines(run);
  const isNews = explanation !== undefined && causes.length === 0;
  const verdicts = notableVerdicts(run).map((words) => words.join(" "));
  const kinds = evidenceKinds(run);
  return [
    ...wrapLines(
      `${run.scenario} ${run.variant}${isDemonstration(run) ? ", as expected" : ""}: ${headline.text}`,
      width,
    ).map(paintOf({ run, headline }, palette)),
    ...wrapLines(`${run.plan === undefined ? "" : "Scenario: "}${run.title}. ${run.summary}`, width),
    // The command is never wrapped, so that it can be pasted.
    ...(isFailed(run) ? [palette.strong(plainText(run.replay))] : []),
    ...(run.outcome === "matched" ? [] : wrapLines(`${run.outcome}: ${run.reason}`, width)),
    ...(timeline === "" ? [] : ["", timeline, ""]),
    ...(isNews ? wrapLines(`=> ${explanation}.`, width).map(palette.strong) : []),
    ...[...causes, ...shopDamage(run)].flatMap((line) => wrapProse(line, width)),
    ...(verdicts.length === 0 || !listsCheckers(run, layout)
      ? []
      : wrapLines(`Checkers: ${verdicts.join(", ")}.`, width)),
    ...(kinds.length === 0 || !listsCheckers(run, layout)
      ? []
      : wrapLines(`Evidence: ${kinds.join(", ")}.`, width)),
    ...(run.digest === undefined ? [] : [palette.faint(`History digest: ${run.digest}`)]),
  ];
}

/** The damage to both copies of the shop's tables. A client without tokens has no fenced copy. */
function shopDamage({ plan, events }: RunResult): Lines {
  if (plan?.workload !== "shop") return [];
  if (!events.some((event) => event.kind === "read-judged" && event.fencingToken !== undefined)) return [];
  const { unfenced, fenced } = shopTotals(events);
  const text = ({ stock, jobs }: ShopTotals): string =>
    [
      countText(stock?.lostUpdates ?? 0, "lost update"),
      countText(stock?.oversold ?? 0, "oversold item"),
      countText(jobs?.duplicates ?? 0, "duplicate job"),
    ].join(", ");
  return [
    ...(plan.settings.fencing
      ? []
      : ["The result, timeline and checkers describe the unfenced copy of the data."]),
    `Damage without fencing: ${text(unfenced)}.`,
    `Damage with fencing: ${text(fenced)}.`,
  ];
}

function variantTable(variants: Variants, { width, palette }: ReportLayout): Lines {
  if (variants.length === 0) return [];
  const paints = [palette.faint, ...variants.map((variant) => paintOf(variant, palette))];
  return textTable([VARIANT_HEADINGS, ...variants.map(variantRow)], { width, paints });
}

function overview(variants: Variants, layout: ReportLayout): readonly Lines[] {
  const matched = variants.filter(({ run }) => run.outcome === "matched");
  const regular = matched.filter(({ run }) => run.plan?.strategy.startsWith("mutant:") !== true);
  const count = (among: Variants, status: string): number =>
    among.filter(({ headline }) => headline.status === status).length;
  const totals = [
    [count(matched, "held"), "kept mutual exclusion"],
    [count(matched, "contained"), "had overlapping clients, but no stale write was accepted"],
    [count(regular, "broken"), "broke as expected (see above)"],
    [
      count(matched, "broken") - count(regular, "broken"),
      "caught a mutant (the client with one rule deliberately broken)",
    ],
  ].filter(([number]) => number !== 0);
  return [
    expectedFailures(regular, layout),
    totals.length === 0
      ? []
      : [
          "Variants that:",
          ...textTable(
            totals.map((row) => row.map(String)),
            { width: layout.width, indent: 2, right: [0] },
          ),
        ],
  ];
}

/** One row for each scenario that broke, grouped by result, with the variants that stayed safe. */
function expectedFailures(variants: Variants, { width, palette }: ReportLayout): Lines {
  const broken = variants
    .filter(({ headline }) => headline.status === "broken")
    .filter(({ run }, at, all) => all[at - 1]?.run.scenario !== run.scenario);
  if (broken.length === 0) return [];
  const shown = broken.slice(0, OVERVIEW_ROWS_MAX);
  const [head = "", ...rows] = textTable(
    [
      ["Broke as expected", "Prevented in variant"],
      ...shown.map(({ run }) => [
        truncate(`${run.scenario} ${run.title}`, width - SAFE_COLUMN_WIDTH - 4),
        safeVariantsText(variants.filter((other) => other.run.scenario === run.scenario)),
      ]),
    ],
    { indent: 2 },
  );
  return [
    palette.strong(head),
    ...[...new Set(shown.map(({ headline }) => headline.text))].flatMap((text) => [
      palette.notable(`${text}:`),
      ...rows.filter((_, at) => shown[at]?.headline.text === text),
    ]),
    ...(broken.length > shown.length ? [`  and ${broken.length - shown.length} more`] : []),
  ];
}

function safeVariantsText(variants: Variants): string {
  const names = variants
    .filter(({ headline: { status } }) => status === "held" || status === "contained")
    .map(({ run }) => run.variant);
  const texts = names.map(
    (_, at) =>
      names.slice(0, at + 1).join(", ") + (at + 1 < names.length ? ` +${names.length - at - 1}` : ""),
  );
  return texts.findLast(({ length }) => length <= SAFE_COLUMN_WIDTH) ?? texts[0] ?? "(none in this run)";
}

/** Enter and leave lines answer few checkers, so those are explained instead of all the others. */
function checkersToExplain(run: RunResult): readonly string[] {
  if (run.header?.evidence !== "sections") return notableVerdicts(run).map(([checker]) => checker);
  return run.checkers
    .filter(({ verdict }) => verdict.kind !== "not-applicable")
    .map(({ checker }) => checker);
}
