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
import { noteOf, remarksOf, remarkText } from "../../verdict/remarks.ts";
import { isServiceRun, serviceReport } from "./service-report.ts";
import { textTable } from "../table.ts";
import { type Paint, type Palette, paragraphs, plainText, truncate, wrapLines } from "../text.ts";
import { type TimelineOptions, timelineText } from "../timeline/timeline.ts";
import { workloadViewOf } from "../views.ts";
import { runName, variantText } from "../../model/locks/lock-names.ts";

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
  const hint = article === "lock" ? lockLegend(table) : "To test your own lock, add --strategy or --exec. ";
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
  if (runs.some(isUsersLock) || isCleanLog(runs)) return "For timelines, checkers and fixes, add --verbose.";
  return scenarioCountOf(runs) > DETAILED_SCENARIOS_MAX
    ? "For timelines and reasons, run one scenario or add --verbose."
    : undefined;
}

const scenarioCountOf = (runs: readonly RunResult[]): number =>
  new Set(runs.map(({ scenario }) => scenario)).size;

const isUsersLock = ({ plan }: RunResult): boolean => plan !== undefined && isForeignLock(plan.strategy);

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
  const variants = summariseVariants(runs);
  if (layout.verbose === true || !isAboutUsersCode(runs)) return scenariosReport(runs, variants, layout);
  // A pass needs only its notes, because the caller prints a closing summary (summary/run-summary.ts).
  if (!variants.some(hasFailed)) return noteLines(runs, layout).join("\n");
  if (runs.some(isServiceRun))
    return paragraphs([...runs.flatMap((run) => serviceReport(run, layout)), noteLines(runs, layout)]);
  return groupedReport(runs, layout);
}

function isAboutUsersCode(runs: readonly RunResult[]): boolean {
  return runs.some(isServiceRun) || runs.some(isUsersLock) || isCleanLog(runs);
}

const hasFailed = ({ run }: VariantSummary): boolean => isFailed(run);

/** How a report shows the variants that passed. Failures get details and table rows in every view. */
type View = "details-and-table" | "table" | "overview" | "failures-only";

function viewOf(runs: readonly RunResult[], { verbose, quiet }: ReportLayout): View {
  if (verbose === true) return "details-and-table";
  if (quiet === true) return "failures-only";
  const scenarioCount = scenarioCountOf(runs);
  if (scenarioCount <= DETAILED_SCENARIOS_MAX) return "details-and-table";
  return scenarioCount <= TABLE_SCENARIOS_MAX ? "table" : "overview";
}

function scenariosReport(runs: readonly RunResult[], variants: Variants, layout: ReportLayout): string {
  const view = viewOf(runs, layout);
  const onePerVariant = variants.map(({ run }) => run);
  const passes = onePerVariant.filter((run) => !isFailed(run));
  const described =
    view === "details-and-table"
      ? [...passes, ...failuresToDescribe(runs, layout)]
      : failuresToDescribe(onePerVariant, layout);
  const hasPassesInTable = view === "details-and-table" || view === "table";
  return paragraphs([
    ...(view === "overview" ? overview(variants, layout) : []),
    ...described.map((run) => runDetail(run, layout)),
    glossaryLines(described, layout),
    noteLines(runs, layout),
    variantTable(hasPassesInTable ? variants : variants.filter(hasFailed), layout),
    ...(layout.omitsCauses === true ? [] : causeRecap(runs.filter(isUsersLock), layout)),
  ]);
}

function failuresToDescribe(runs: readonly RunResult[], { verbose }: ReportLayout): readonly RunResult[] {
  const failures = withoutRepeatedErrors(runs.filter(isFailed));
  return verbose === true ? failures : failures.slice(0, DETAILED_FAILURES_MAX);
}

function glossaryLines(runs: readonly RunResult[], layout: ReportLayout): Lines {
  const checkers = runs.filter((run) => listsCheckers(run, layout)).flatMap(checkersToExplain);
  const glossary = checkerGlossary(checkers);
  if (glossary.length === 0) return [];
  return ["What the checkers require:", ...textTable(glossary, { width: layout.width, indent: 2 })];
}

function groupedReport(runs: readonly RunResult[], layout: ReportLayout): string {
  const { width, palette } = layout;
  const variants = summariseVariants(runs);
  const passed = variants.length > PASSES_SHOWN_MAX ? [] : variants.filter(({ run }) => !isFailed(run));
  return paragraphs([
    passed.flatMap((variant) => {
      const { run, headline } = variant;
      const reason = run.outcome === "skipped" ? ` ${run.reason}` : "";
      return wrapLines(`${runName(run)}: ${headline.text}.${reason}`, width).map(paintOf(variant, palette));
    }),
    ...causeReport(runs, layout),
    noteLines(runs, layout),
  ]);
}

/** The notes that the report does not leave to the closing summary. */
function noteLines(runs: readonly RunResult[], layout: ReportLayout): Lines {
  const hasPassed = !runs.some(isFailed);
  const { verbose = false, article, width } = layout;
  const placed = new Set(runs.flatMap(({ remarks = [] }) => remarks.map(noteOf)));
  const plain = runs.flatMap(({ notes = [] }) => notes.filter((note) => !placed.has(note)));
  // The summary of Kleppmann's cases does not say what was measured.
  const measured = hasPassed && article === undefined ? [] : remarksOf("measured", runs);
  const general = new Set([...measured.map(({ fact, advice }) => (verbose ? fact : advice)), ...plain]);
  // The summary has only the fact, so `--verbose` adds the advice.
  const unchecked = hasPassed && !verbose ? [] : [...new Set(remarksOf("unchecked", runs).map(remarkText))];
  return [
    ...[...general].filter(Boolean).flatMap((note) => wrapLines(plainText(`Note: ${note}`), width)),
    ...(unchecked.length === 0
      ? []
      : ["Not checked:", ...unchecked.flatMap((text) => bulletLines(text, width))]),
  ];
}

function bulletLines(text: string, width: number): Lines {
  return wrapLines(text, width - 2).map((line, at) => `${at === 0 ? "-" : " "} ${line}`);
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
  const explanation = explainRun(run);
  const timeline = explanation !== undefined || isFailed(run) ? timelineText(run, layout) : "";
  const causes = layout.omitsCauses === true ? [] : diagnosisLines(run);
  const explainsInsteadOfCauses = explanation !== undefined && causes.length === 0;
  return [
    ...headingLines(run, layout),
    ...(timeline === "" ? [] : ["", timeline, ""]),
    ...(explainsInsteadOfCauses ? wrapLines(`=> ${explanation}.`, width).map(palette.strong) : []),
    ...[...causes, ...shopDamage(run)].flatMap((line) => wrapProse(line, width)),
    ...(listsCheckers(run, layout) ? checkerLines(run, width) : []),
    ...(run.digest === undefined ? [] : [palette.faint(`History digest: ${run.digest}`)]),
  ];
}

function headingLines(run: RunResult, { palette, width }: ReportLayout): Lines {
  const headline = headlineOf(run);
  return [
    ...wrapLines(
      `${runName(run)}${isDemonstration(run) ? ", as expected" : ""}: ${headline.text}`,
      width,
    ).map(paintOf({ run, headline }, palette)),
    ...wrapLines(`${run.plan === undefined ? "" : "Scenario: "}${run.title}. ${run.summary}`, width),
    // The command is never wrapped, so that it can be pasted.
    ...(isFailed(run) ? [palette.strong(plainText(run.replay))] : []),
    ...(run.outcome === "matched" ? [] : wrapLines(`${run.outcome}: ${run.reason}`, width)),
  ];
}

function checkerLines(run: RunResult, width: number): Lines {
  const verdicts = notableVerdicts(run).map((words) => words.join(" "));
  const kinds = evidenceKinds(run);
  return [
    ...(verdicts.length === 0 ? [] : wrapLines(`Checkers: ${verdicts.join(", ")}.`, width)),
    ...(kinds.length === 0 ? [] : wrapLines(`Evidence: ${kinds.join(", ")}.`, width)),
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
    brokeAsExpectedTable(regular, layout),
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
function brokeAsExpectedTable(variants: Variants, { width, palette }: ReportLayout): Lines {
  const broken = firstOfEachScenario(variants.filter(({ headline }) => headline.status === "broken"));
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
  // The rows are laid out before they are grouped, so that the columns of all groups line up.
  const rowsWith = (result: string): Lines => rows.filter((_, at) => shown[at]?.headline.text === result);
  const results = [...new Set(shown.map(({ headline }) => headline.text))];
  return [
    palette.strong(head),
    ...results.flatMap((result) => [palette.notable(`${result}:`), ...rowsWith(result)]),
    ...(broken.length > shown.length ? [`  and ${broken.length - shown.length} more`] : []),
  ];
}

/** The variants of a scenario must be next to each other. */
function firstOfEachScenario(variants: Variants): Variants {
  return variants.filter(({ run }, at) => variants[at - 1]?.run.scenario !== run.scenario);
}

/** As many names as fit the column, and at least one. */
function safeVariantsText(variants: Variants): string {
  const names = variants
    .filter(({ headline: { status } }) => status === "held" || status === "contained")
    .map(({ run }) => variantText(run));
  if (names.length === 0) return "(none in this run)";
  const candidates = names.map((_, at) => shortenedList(names, at + 1));
  return candidates.findLast(({ length }) => length <= SAFE_COLUMN_WIDTH) ?? shortenedList(names, 1);
}

/** Two of five names give "a, b +3". */
function shortenedList(names: readonly string[], shownCount: number): string {
  const shown = names.slice(0, shownCount).join(", ");
  const hiddenCount = names.length - shownCount;
  return hiddenCount > 0 ? `${shown} +${hiddenCount}` : shown;
}

function checkersToExplain(run: RunResult): readonly string[] {
  const shown = notableVerdicts(run).map(([checker]) => checker);
  return workloadViewOf(run.header).glossaryOf(run, shown);
}
