/** The HTML report of a random or exhaustive search. */
import { join } from "node:path";
import { upperFirst } from "../../../model/letter-case.ts";
import { type FaultRow, resultText } from "../../../report/summary/fault-table.ts";
import { listText } from "../../../model/list-text.ts";
import { countText } from "../../../model/number-text.ts";
import {
  conclusionHeadline,
  type Page,
  runViewsOf,
  summaryView,
  type TableView,
} from "../../../report/html/page.ts";
import { rowStatus } from "../../../report/html/row-status.ts";
import { readStoredRun } from "../../../report/results/stored-results.ts";
import {
  type ExhaustiveReport,
  type ExploreReport,
  findingsIn,
  type Found,
  consequencesInSearch,
  isConsequence,
} from "./explore-report.ts";
import { exhaustiveReason, exploreReason } from "./explore-text.ts";
import { searchSummary, coverageTable } from "./search-summary.ts";
import type { Consequences } from "../../../verdict/consequences.ts";
import { lockName } from "../../../model/locks/lock-names.ts";

type Coverage = Pick<Page, "title" | "facts" | "tables">;

/** @param folder has the counterexamples. */
export function searchPage(report: ExploreReport | ExhaustiveReport, folder: string): Page {
  const { command, exitCode } = report;
  const [coverage, reason, safeguards = []] =
    "bounds" in report
      ? [exhaustiveCoverage(report), exhaustiveReason(report)]
      : [randomCoverage(report), exploreReason(report), report.safeguards];
  const summary = searchSummary(report);
  const consequences = consequencesInSearch(findingsIn(report));
  const findings = findingsIn(report).map((found) => viewsOf(found, folder, consequences));
  const missing: TableView = {
    title: "Missing safeguards",
    note: "These fail the search only with --fail-on safeguard. A paused holder is a limit of every lease, and fencing is the safeguard for it.",
    head: ["Code", "Cause", "Fix", "Replay"],
    rows: safeguards.flatMap(({ cause, replay }) =>
      cause ? [[cause.code, cause.cause, cause.fix, replay]] : [],
    ),
  };
  return {
    ...coverage,
    verdicts: [conclusionHeadline({ exitCode, reason })],
    ...summaryView(summary),
    experiments: rowViews(summary.faults?.rows ?? [], folder),
    commands: [command],
    tables: [
      // A finding with a story has told these steps already.
      ...findings.flatMap(({ steps, runs }) => (runs.some(hasStory) ? [] : steps)),
      // The table of a pass has them already.
      ...(missing.rows.length > 0 && summary.faults === undefined ? [missing] : []),
      ...acceptedTables("bounds" in report ? [] : report.accepted),
      ...coverage.tables,
    ],
    runs: findings.flatMap(({ runs }) => runs),
  };
}

const LEFT_KEY = "The fault made the release fail, so the key blocked the lock until it expired.";

/** The run of a row is stored as a failure, so that it has findings. Its page says what the row says. */
function rowViews(rows: readonly FaultRow[], folder: string): Page["runs"] {
  const links = rows.flatMap((row) =>
    row.runs.map((run) => ({ ...run, result: resultText(row), status: rowStatus(row) })),
  );
  const names = [...new Set(links.map((link) => link.folder))];
  return runViewsOf(names.flatMap((name) => readStoredRun(join(folder, name)) ?? [])).map((view) => {
    const own = links.filter((link) => link.folder === view.id);
    const [first] = own;
    if (first === undefined || first.result === "bug") return view;
    const text = own.map(({ result, advice }) => `${upperFirst(result)}. ${advice}.`).join(" ");
    const headline = { status: first.status, text };
    const cause = view.outcome === "matched" && first.result === "key is left" ? LEFT_KEY : view.cause;
    return { ...view, title: upperFirst(first.fault), headline, cause, label: "no bug", isUnexpected: false };
  });
}

function acceptedTables(accepted: readonly Found[] = []): readonly TableView[] {
  const rows = accepted.flatMap(({ cause, replay }) =>
    cause ? [[cause.code, cause.cause, cause.fix, replay]] : [],
  );
  const note = "These are known, and --accept keeps them from failing the search.";
  return rows.length === 0
    ? []
    : [{ title: "Accepted causes", note, head: ["Code", "Cause", "Fix", "Replay"], rows }];
}

const hasStory = ({ diagnoses }: Page["runs"][number]): boolean =>
  diagnoses.some(({ commands }) => commands.length > 0);

function viewsOf(
  found: Found,
  folder: string,
  consequences: Consequences,
): Pick<Page, "runs"> & { readonly steps: TableView } {
  const run = readStoredRun(join(folder, found.folder));
  const missing =
    run === undefined ? ` There is no timeline, because the folder ${found.folder} is missing.` : "";
  const { before, after } = found.faults;
  const shrunk = before > after ? ` Shrunk from ${countText(before, "fault")} to ${after}.` : "";
  const code = found.cause === undefined ? "" : `: ${found.cause.code}`;
  return {
    steps: {
      title: `The failing schedule${code}`,
      note: `Times are in milliseconds.${shrunk}${missing}`,
      head: ["Step", "What happened"],
      rows: found.story.map((step, index) => [String(index + 1), step]),
    },
    runs: runViewsOf(run === undefined ? [] : [{ ...run, consequences, replay: found.replay }]).map(
      (view) => ({
        ...view,
        variant: `${isConsequence(found) ? "Possible consequence" : "Counterexample"}${code}`,
      }),
    ),
  };
}

function assumptions({ allow }: Pick<ExhaustiveReport, "allow">): string {
  return allow.length === 0 ? "within the lock's assumptions" : `${listText(allow)} allowed`;
}

function randomCoverage(report: ExploreReport): Coverage {
  const { question, shards, tally } = report;
  return {
    title: `Random search of ${lockName(question.strategy)}`,
    facts: [
      countText(tally.scheduleCount, "schedule"),
      assumptions(question),
      `backend ${question.backend ?? "simulated"}`,
      `seed ${question.seed}`,
      ...shards.flatMap((shard) => (shard.count > 1 ? [`shard ${shard.number}/${shard.count} only`] : [])),
    ],
    tables: [
      {
        title: "Coverage",
        note: `${countText(tally.vacuousCount, "schedule")} had no contention.`,
        ...coverageTable(report),
      },
    ],
  };
}

function exhaustiveCoverage(report: ExhaustiveReport): Coverage {
  return {
    title: `Exhaustive search of ${lockName(report.strategy)}`,
    facts: ["2 workers", assumptions(report)],
    tables: [
      {
        title: "Coverage",
        note: "A row is complete if it covers all start times of the second worker.",
        head: [
          "Nodes",
          "Faults, at most",
          "Late or lost messages",
          "Message order",
          "Schedules",
          "Start times",
        ],
        rows: report.bounds.map((bound) => [
          ...[bound.nodeCount, bound.faultsMax, bound.unpromptMax].map(String),
          bound.everyOrder ? "any" : "as sent",
          String(bound.scheduleCount),
          `${bound.startsCovered} of ${bound.startsInAll}`,
        ]),
      },
    ],
  };
}
