/** The data of a report page, and the page for a list of runs. */
import { KLEPPMANN_CASES } from "../../../scenarios/kleppmann.ts";
import { countText } from "../../model/number-text.ts";
import { type Headline, isFailed } from "../../verdict/headline.ts";
import { articleSummary, type ComparisonTable } from "../article/article-report.ts";
import { concludeRuns, type Conclusion, conclusionLine } from "../conclusion.ts";
import { EXIT_CODES, resultWord } from "../exit-code.ts";
import type { LabReport, RunResult } from "../../verdict/run-result.ts";
import { runSummary } from "../summary/run-summary.ts";
import { type Summary, type SummaryRow, summaryRows } from "../summary/summary.ts";
import { thresholdSentence } from "../threshold.ts";
import { type RecordedTour, recordedTourOf } from "./recorded-tour.ts";
import { type RunView, runViewOf } from "./run-view.ts";
import { EVENTS_MAX } from "./timeline-data.ts";
import type { FaultRow } from "../summary/fault-table.ts";
import { isGuardOff, lockName, UNGUARDED_NAME } from "../../model/locks/lock-names.ts";
import { withoutCoordinatorColumn } from "../article/fix-results.ts";
import { caseView } from "../article/saved-cases.ts";

export interface TableView {
  readonly title: string;
  readonly note: string;
  readonly head: readonly string[];
  readonly rows: readonly (readonly string[])[];
  /** For each cell, the id of the run that it links to. */
  readonly runIds?: ComparisonTable["runIds"];
  /** A list below the table. */
  readonly footnotes?: readonly string[];
}

export interface Page {
  readonly title: string;
  /** The overall results, most important first. */
  readonly verdicts: readonly Headline[];
  readonly summary?: readonly SummaryRow[];
  readonly faults?: readonly FaultRow[];
  /** The runs that only the rows of `faults` link to. */
  readonly experiments?: readonly RunView[];
  readonly tour?: RecordedTour;
  /** Kleppmann's cases on a user's lock. */
  readonly cases?: TableView;
  readonly facts: readonly string[];
  readonly commands: readonly string[];
  readonly tables: readonly TableView[];
  readonly runs: readonly RunView[];
}

/** `notice` says which file of a stored run is unusable. */
export type ReportedRun = RunResult & { readonly notice?: string };

/** Bounds the size of a page, and the time to write and open it. */
const PAGE_EVENTS_MAX = 150_000;

/** Unexpected results come first. They, and then first repetitions, have priority for a timeline. */
export function runViewsOf(runs: readonly ReportedRun[]): readonly RunView[] {
  const unexpectedFirst = (left: RunResult, right: RunResult): number =>
    Number(isFailed(right)) - Number(isFailed(left));
  let room = PAGE_EVENTS_MAX;
  const rendered = new Set<RunResult>();
  for (const run of runs.toSorted(
    (left, right) => unexpectedFirst(left, right) || left.repetition - right.repetition,
  )) {
    room -= Math.min(EVENTS_MAX, run.events.length);
    if (room >= 0 || run.header === undefined) rendered.add(run);
  }
  return runs.toSorted(unexpectedFirst).map((run) => {
    const view = runViewOf(run, { withTimeline: rendered.has(run) });
    const notice = rendered.has(run)
      ? run.notice
      : `This page has no room for more timelines. To see this one, run "redlock-lab report" on its folder (${view.id}), or "redlock-lab check --out" on its history alone.`;
    return notice === undefined ? view : { ...view, notice };
  });
}

export function conclusionHeadline(conclusion: Conclusion): Headline {
  const statuses = {
    Passed: "held",
    Failed: "broken",
    Inconclusive: "unknown",
    "Could not run": "unknown",
  } as const;
  return { status: statuses[resultWord(conclusion.exitCode)], text: conclusionLine(conclusion) };
}

/** Loose runs have no command, so only `runs` is required. */
export function runsPage(report: Partial<LabReport> & { readonly runs: readonly ReportedRun[] }): Page {
  const { runs, command, startedAt, exitCode, thresholds = [] } = report;
  const statuses = { kept: "held", breached: "broken", unmeasured: "unknown" } as const;
  const [lock, ...otherLocks] = new Set(runs.flatMap(({ plan }) => plan?.strategy ?? []));
  const skipped = runs.filter(({ outcome }) => outcome === "skipped").length;
  const tour = recordedTourOf(runs);
  // A summary is about one lock.
  const summarised = withoutCoordinatorColumn(runs);
  // The tour has its own headline. A green "Passed" above seven failures would read as "the lock is safe".
  const isConcluded = exitCode !== undefined && (tour === undefined || exitCode !== EXIT_CODES.ok);
  return {
    title: titleOf(runs),
    ...(tour && { tour }),
    verdicts: [
      ...(isConcluded ? [conclusionHeadline(concludeRuns({ runs, thresholds, exitCode }))] : []),
      ...thresholds.map((own) => ({
        status: statuses[own.outcome],
        text: `Limit ${own.outcome}: ${thresholdSentence(own)}`,
      })),
    ],
    ...summaryView(tour === undefined ? runSummary(summarised) : articleSummary(runs, "fixes")),
    facts: [
      countText(runs.length, "run"),
      ...(skipped > 0 ? [`${skipped} skipped`] : []),
      ...(lock === undefined || otherLocks.length > 0
        ? []
        : [`lock: ${runs.every(isGuardOff) ? UNGUARDED_NAME : lockName(lock)}`]),
      ...new Set(runs.map(({ backend }) => `backend ${backend}`)),
      ...(startedAt === undefined ? [] : [`${startedAt.slice(0, 16).replace("T", " ")} UTC`]),
    ],
    commands: command === undefined ? [] : [command],
    tables: tour === undefined && summarised.length < runs.length ? [caseView(runs, "fixes")] : [],
    runs: runViewsOf(runs),
  };
}

function titleOf(runs: readonly RunResult[]): string {
  const ids = new Set(runs.map(({ scenario }) => scenario));
  const article = new Set(KLEPPMANN_CASES.map(({ scenario }) => scenario));
  if (ids.size === article.size && [...ids].every((id) => article.has(id)))
    return "Kleppmann's failure cases";
  return (ids.size === 1 ? runs[0]?.title : undefined) ?? `Results of ${countText(ids.size, "scenario")}`;
}

export function summaryView(summary: Summary): Pick<Page, "summary" | "faults"> {
  const faults = summary.faults?.rows ?? [];
  return { summary: summaryRows(summary), ...(faults.length > 0 && { faults }) };
}
