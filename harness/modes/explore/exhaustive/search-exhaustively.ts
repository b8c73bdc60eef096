/** `redlock-lab explore --exhaustive`: enumerates every schedule within small bounds. */
import { availableParallelism } from "node:os";
import { type Bound, boundsOf } from "./bound.ts";
import { walkBound, type WalkedBound } from "../threads/thread-pool.ts";
import type { Severity } from "../../../model/severity.ts";
import { textTable } from "../../../report/table.ts";
import { WIDTH_DEFAULT, wrapLines } from "../../../report/text.ts";
import { type CliContext, liveLine, type Invocation } from "../../context.ts";
import { listenForInterruption } from "../../interruption.ts";
import { openSearchFolder } from "../../../report/results/results-folder.ts";
import { EXHAUSTIVE_DEFAULTS, type ExploreOptions } from "../../../cli/commands/explore.ts";
import { exhaustiveReason, type Found, foundLines, searchExitCode } from "../output/explore-report.ts";
import { showFound, reportSearch } from "../shrinking/save-counterexample.ts";

const MS_PER_SECOND = 1000;

export async function exhaustiveCommand(
  { options, command }: Invocation<ExploreOptions>,
  context: CliContext,
): Promise<number> {
  const startedMs = context.nowMs();
  const folder = openSearchFolder(options.out, context, options.junit);
  const { walked, interrupted } = await walkAll(options, context);
  const failed = walked.flatMap(({ tallies }) => tallies.flatMap(({ failed: plan }) => plan ?? []))[0];
  const found = failed === undefined ? null : showFound(failed, { index: 0, options, folder });
  const bounds = walked.map(coveredBy);
  const report: ExhaustiveReport = {
    schema: "redlock-lab/exhaustive/1",
    command,
    labVersion: context.version,
    strategy: options.strategy,
    allow: options.allow,
    failOn: options.failOn,
    durationMs: Math.round(context.nowMs() - startedMs),
    interrupted,
    bounds,
    found,
    exitCode: searchExitCode({ found, interrupted }, bounds.every(isComplete)),
  };
  const { durationMs, exitCode } = report;
  const name = `exhaustive search of ${options.strategy}`;
  const startedAt = new Date(startedMs).toISOString();
  return reportSearch(
    {
      name,
      command,
      reason: exhaustiveReason(report),
      text: exhaustiveText(report, true),
      brief: exhaustiveText(report, false),
      startedAt,
      durationMs,
      exitCode,
      found,
    },
    report,
    { folder, fileName: "exhaustive.json", options, context },
  );
}

async function walkAll(
  options: ExploreOptions,
  context: CliContext,
): Promise<{ readonly walked: readonly WalkedBound[]; readonly interrupted: boolean }> {
  const output = options.json === true ? context.err : context.out;
  const interruption = listenForInterruption(context);
  const stop = new AbortController();
  const end = (): void => stop.abort();
  interruption.signal.addEventListener("abort", end);
  const { seconds } = { ...EXHAUSTIVE_DEFAULTS, ...options };
  const timer = setTimeout(end, seconds * MS_PER_SECOND);
  let done = 0;
  const onSimulated = (count: number): void => {
    done += count;
    liveLine(output, `${done} schedules`);
  };
  const walked: WalkedBound[] = [];
  try {
    for (const bound of boundsFor(options)) {
      walked.push(
        await walkBound(bound, {
          threadCount: options.threads ?? availableParallelism(),
          stop: stop.signal,
          onSimulated,
        }),
      );
      if (walked.at(-1)?.tallies.some(({ failed }) => failed !== undefined) === true) break;
    }
    return { walked, interrupted: interruption.signal.aborted };
  } finally {
    clearTimeout(timer);
    interruption.stopListening();
    liveLine(output, "");
  }
}

function boundsFor(options: ExploreOptions): readonly Bound[] {
  const { faults, messages, allow, failOn, strategy } = { ...EXHAUSTIVE_DEFAULTS, ...options };
  return boundsOf({ faultsMax: faults, messagesMax: messages, allow, failOn, strategy });
}

function coveredBy({ bound, tallies, startsInAll, simulatedCount }: WalkedBound): CoveredBound {
  const { nodeCount, faultsMax, unpromptMax, everyOrder } = bound;
  const faults: Record<string, number> = {};
  let vacuousCount = 0;
  for (const tally of tallies) {
    vacuousCount += tally.vacuousCount;
    for (const [kind, count] of Object.entries(tally.faults)) faults[kind] = (faults[kind] ?? 0) + count;
  }
  const startsCovered = tallies.filter(({ failed }) => failed === undefined).length;
  return {
    nodeCount,
    faultsMax,
    unpromptMax,
    everyOrder,
    startsCovered,
    startsInAll,
    scheduleCount: simulatedCount,
    vacuousCount,
    faults,
  };
}

interface CoveredBound extends Pick<Bound, "nodeCount" | "faultsMax" | "unpromptMax" | "everyOrder"> {
  readonly startsCovered: number;
  readonly startsInAll: number;
  readonly scheduleCount: number;
  readonly vacuousCount: number;
  readonly faults: Readonly<Record<string, number>>;
}

interface ExhaustiveReport {
  readonly schema: "redlock-lab/exhaustive/1";
  readonly command: string;
  readonly labVersion: string;
  readonly strategy: string;
  readonly allow: readonly string[];
  readonly failOn: Severity | undefined;
  readonly durationMs: number;
  readonly interrupted: boolean;
  readonly bounds: readonly CoveredBound[];
  readonly found: Found | null;
  readonly exitCode: number;
}

const isComplete = ({ startsCovered, startsInAll }: CoveredBound): boolean => startsCovered === startsInAll;

function exhaustiveText(
  { bounds, found, strategy, allow, durationMs }: ExhaustiveReport,
  isVerbose: boolean,
): string {
  const lifted = allow.length === 0 ? "within its assumptions" : `with ${allow.join(", ")} allowed`;
  const seconds = (durationMs / 1000).toFixed(1);
  return [
    ...(found === null ? [] : [...foundLines(found, { subject: "A schedule", isVerbose }), ""]),
    ...wrapLines(`Exhaustive search of ${strategy} ${lifted}, two workers (${seconds} s):`, WIDTH_DEFAULT),
    ...textTable(
      bounds.map((bound) => ["-", boundLine(bound)]),
      { width: WIDTH_DEFAULT },
    ),
  ].join("\n");
}

function boundLine(bound: CoveredBound): string {
  const { nodeCount, faultsMax, unpromptMax, everyOrder, startsCovered, startsInAll, scheduleCount } = bound;
  const messages = unpromptMax === 0 ? "no message delays" : `up to ${unpromptMax} messages late or lost`;
  const order = everyOrder ? "in every order" : "in send order";
  const covered = isComplete(bound)
    ? "complete"
    : `INCOMPLETE: ${startsCovered} of ${startsInAll} start times of the second worker`;
  return `${nodeCount} nodes, up to ${faultsMax} faults, ${messages}, ${order}: ${scheduleCount} schedules, ${covered}.`;
}
