/** The HTML report of a random or exhaustive search, built from its JSON report. */
import { dirname, join } from "node:path";
import { z } from "zod";
import { listText } from "../../../model/list-text.ts";
import { SEVERITIES } from "../../../model/severity.ts";
import { conclusionHeadline, type Page, runViewsOf, type TableView } from "../../../report/html/page.ts";
import { countText } from "../../../report/text.ts";
import { parseResult, readStoredRun } from "../../../report/results/stored-results.ts";
import {
  exhaustiveReason,
  EXPLORE_REPORT,
  exploreReason,
  findingsIn,
  FOUND,
  type Found,
} from "./explore-report.ts";

const [text, count] = [z.string(), z.number()];
const SUBJECT = z.object({ strategy: text, allow: z.array(text), failOn: z.enum(SEVERITIES).optional() });
const SEARCH = z.object({
  command: text,
  exitCode: count,
  found: FOUND.nullable(),
  findings: z.array(FOUND).exactOptional(),
  safeguards: z.array(FOUND).default([]),
});
const EXHAUSTIVE = SUBJECT.extend({
  bounds: z.array(
    z.object({
      nodeCount: count,
      faultsMax: count,
      unpromptMax: count,
      everyOrder: z.boolean(),
      scheduleCount: count,
      startsCovered: count,
      startsInAll: count,
    }),
  ),
});

type Coverage = Pick<Page, "title" | "facts" | "tables">;

/** @param file the path of the JSON report; the counterexample is next to it. */
export function searchPage(json: unknown, file: string): Page {
  const { command, exitCode, safeguards, ...search } = parseResult(SEARCH, json, file);
  const report = file.endsWith("exhaustive.json")
    ? parseResult(EXHAUSTIVE, json, file)
    : parseResult(EXPLORE_REPORT, json, file);
  const coverage = "bounds" in report ? exhaustiveCoverage(report) : randomCoverage(report);
  const reason =
    "bounds" in report ? exhaustiveReason({ ...report, ...search, exitCode }) : exploreReason(report);
  const findings = findingsIn(search).map((found) => viewsOf(found, dirname(file)));
  const missing: TableView = {
    title: "Missing safeguards",
    note: "These fail the search only with --fail-on safeguard.",
    head: ["Code", "Cause", "Fix", "Replay"],
    rows: safeguards.flatMap(({ cause, replay }) =>
      cause ? [[cause.code, cause.cause, cause.fix, replay]] : [],
    ),
  };
  return {
    ...coverage,
    verdicts: [conclusionHeadline({ exitCode, reason })],
    commands: [command],
    tables: [
      ...findings.map(({ steps }) => steps),
      ...(missing.rows.length > 0 ? [missing] : []),
      ...coverage.tables,
    ],
    runs: findings.flatMap(({ runs }) => runs),
  };
}

function viewsOf(found: Found, folder: string): Pick<Page, "runs"> & { readonly steps: TableView } {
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
    runs: runViewsOf(run === undefined ? [] : [{ ...run, replay: found.replay }]).map((view) => ({
      ...view,
      variant: `Counterexample${code}`,
    })),
  };
}

function assumptions({ allow }: z.infer<typeof SUBJECT>): string {
  return allow.length === 0 ? "within the lock's assumptions" : `${listText(allow)} allowed`;
}

function randomCoverage({ question, shards, tally }: z.infer<typeof EXPLORE_REPORT>): Coverage {
  return {
    title: `Random search of ${question.strategy}`,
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
        head: ["Fault", "Applied", "Affected a lock"],
        rows: Object.entries(tally.faults)
          .map(([kind, { applied, relevant }]) => [kind, applied, relevant].map(String))
          .toSorted(),
      },
    ],
  };
}

function exhaustiveCoverage(report: z.infer<typeof EXHAUSTIVE>): Coverage {
  return {
    title: `Exhaustive search of ${report.strategy}`,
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
