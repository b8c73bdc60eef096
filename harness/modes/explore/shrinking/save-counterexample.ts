/** Prints the result of a search and writes its JSON, JUnit, Markdown and HTML files. */
import { join } from "node:path";
import { whyNotOnLocal } from "../../../execution/backends/capabilities.ts";
import { isWholeStack } from "../../../model/locks/libraries.ts";
import {
  type Counterexample,
  counterexampleFrom,
  forRealServers,
  foundRun,
  type SearchRules,
} from "./counterexample.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { harmOf, headlineOf } from "../../../report/headline.ts";
import { runFolder } from "../../../verdict/run-result.ts";
import { searchAnnotations, searchJunit, type SearchReport, searchSummary } from "../output/search-result.ts";
import { terminalReport } from "../../../report/terminal/terminal-report.ts";
import { jsonText, plainText } from "../../../report/text.ts";
import { replayOf } from "../../../runner/replay-command.ts";
import { NEEDS_EXACT_TIMES } from "../../../verdict/redis/api-contract.ts";
import { replayArguments, type ExecFlag, type ExternalFlags } from "../../../cli/options/backend-options.ts";
import { type CliContext, layoutFor } from "../../context.ts";
import { printReport } from "../../../report/results/publish.ts";
import type { ResultsFolder } from "../../../report/results/results-folder.ts";
import { readStoredRun } from "../../../report/results/stored-results.ts";
import { findingsIn, type Found, foundFrom } from "../output/explore-report.ts";
import { searchPage } from "../output/search-page.ts";

export interface SearchPlace {
  readonly folder: ResultsFolder;
  /** Name of the JSON report in that folder. */
  readonly fileName: string;
  readonly options: { readonly json?: true; readonly verbose?: true; readonly ascii?: true };
  readonly context: CliContext;
}

/** Returns the exit code. `machine` is the content of the JSON report. */
export function reportSearch(
  report: SearchReport & {
    readonly brief: string;
    readonly found: Found | null;
    readonly findings?: readonly Found[];
  },
  machine: object,
  place: SearchPlace,
): number {
  const { folder, fileName, options, context } = place;
  const { json = false, verbose = false } = options;
  const text = jsonText(machine);
  folder.write(fileName, text);
  folder.writeJunit(searchJunit(report));
  folder.write("summary.md", searchSummary(report));
  folder.writePage(() => searchPage(machine, join(folder.path, fileName)));
  const settled = { ...report, exitCode: folder.settle(report.exitCode, context.err) };
  const parts =
    verbose && !json
      ? [report.text, ...findingsIn(report).flatMap((one) => timelineOf(one, place))]
      : [report.brief];
  printReport(
    {
      conclusion: settled,
      text: json ? text : parts.join("\n\n"),
      isJson: json,
      footer: `Results: ${plainText(folder.path)}\n${folder.pageLine()}`,
      annotations: searchAnnotations(report),
      summary: searchSummary(settled),
    },
    context,
  );
  return settled.exitCode;
}

function timelineOf(found: Found, { folder, options, context }: SearchPlace): readonly string[] {
  const run = readStoredRun(join(folder.path, found.folder));
  const layout = { ...layoutFor(context), ascii: options.ascii === true, omitsCauses: true, verbose: true };
  return run === undefined ? [] : [terminalReport([{ ...run, replay: found.replay }], layout)];
}

export interface ShowContext {
  /** Index of the failing schedule. */
  readonly index: number;
  /** Set for all findings but the first, whose folders must differ from its. */
  readonly hasOwnVariant?: boolean;
  readonly options: SearchRules & ExternalFlags & ExecFlag;
  readonly folder: ResultsFolder;
}

export function showFound(plan: RunPlan, show: ShowContext): Found {
  const counterexample = counterexampleFrom(plan, show.options);
  if (counterexample === undefined)
    throw new Error(`schedule ${show.index} failed once but passed when repeated`);
  return showCounterexample(counterexample, show);
}

/** Saves a shrunk schedule and describes it. */
export function showCounterexample(
  counterexample: Counterexample,
  { index, hasOwnVariant = false, options, folder }: ShowContext,
): Found {
  const { scenario, variant } = counterexample.plan;
  const own = runFolder({ scenario, variant, repetition: 1 });
  const replay = replayOf(join(folder.path, own), [
    counterexample.checked.history.header.backend,
    ...replayArguments(options),
  ]);
  const run = foundRun(counterexample, replay);
  folder.writeRun(run);
  const { plan, isDeterministic } = counterexample;
  const found = {
    ...foundFrom(index, counterexample, { folder: own, replay }),
    headline: counterexample.cause === undefined ? headlineOf(run).text : harmOf(run, counterexample.cause),
  };
  if (!isWholeStack(plan.strategy) || isDeterministic === null) return found;
  const reason = found.checker === "redis:api" ? NEEDS_EXACT_TIMES : whyNotOnLocal(plan);
  if (reason !== undefined) return { ...found, whyNotOnServers: reason };
  const widened = forRealServers(counterexample, hasOwnVariant ? `${variant}-for-servers` : undefined);
  if (widened === undefined)
    return { ...found, replayOnServers: replayOf(join(folder.path, own), ["local"]) };
  const folderForServers = runFolder({ ...widened.plan, repetition: 1 });
  const replayOnServers = replayOf(join(folder.path, folderForServers), ["local"]);
  folder.writeRun(foundRun(widened, replayOnServers));
  return { ...found, replayOnServers, folderForServers };
}
