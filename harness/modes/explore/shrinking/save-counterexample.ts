/** Stores a counterexample as a run, and a version of it for real servers. */
import { join } from "node:path";
import { whyNotOnLocal } from "../../../execution/backends/capabilities.ts";
import { needsWholeStack } from "../../../model/locks/libraries.ts";
import { harmOf, headlineOf } from "../../../verdict/headline.ts";
import { type ExecFlag, type ExternalFlags, replayArguments } from "../../flags.ts";
import { type Counterexample, forRealServers, foundRun } from "./counterexample.ts";
import { REPEATED_VALUE } from "../repeated-values.ts";
import { runFolder, type RunResult } from "../../../verdict/run-result.ts";
import { type Renewing, withCallSites } from "../../call-sites.ts";
import { causesAt } from "../check-schedule.ts";
import { replayOf } from "../../../runner/replay-command.ts";
import { NEEDS_EXACT_TIMES } from "../../../verdict/redis/api-contract.ts";
import type { ResultsFolder } from "../../../report/results/results-folder.ts";
import { type Found, foundFrom } from "../output/explore-report.ts";
import type { Consequences } from "../../../verdict/consequences.ts";

export interface SavePlace {
  /** Index of the failing schedule. */
  readonly index: number;
  /** Set for all findings but the first, whose folders must differ from its. */
  readonly hasOwnVariant?: boolean;
  readonly consequences?: Consequences;
  readonly renewing?: Renewing;
  readonly options: ExternalFlags & ExecFlag;
  readonly folder: ResultsFolder;
}

/** Saves a shrunk schedule and describes it. */
export function saveCounterexample(
  counterexample: Counterexample,
  { index, hasOwnVariant = false, consequences = {}, renewing, options, folder }: SavePlace,
): Found {
  const { scenario, variant } = counterexample.plan;
  const own = runFolder({ scenario, variant, repetition: 1 });
  const replay = replayOf(join(folder.path, own), [
    counterexample.checked.history.header.backend,
    ...replayArguments(options),
  ]);
  const run = withCallSites({ ...foundRun(counterexample, replay), consequences }, renewing);
  const { callSites } = run;
  folder.writeRun(run);
  const { plan, isDeterministic } = counterexample;
  const found = {
    ...foundFrom(index, withLine(counterexample, run), { folder: own, replay, callSites }),
    headline: headlineFor(counterexample, run),
  };
  if (!needsWholeStack(plan) || isDeterministic === null) return found;
  const reason = found.checker === "redis:api" ? NEEDS_EXACT_TIMES : whyNotOnLocal(plan);
  if (reason !== undefined) return { ...found, whyNotOnServers: reason };
  const widened = forRealServers(counterexample, hasOwnVariant ? `${variant}-for-servers` : undefined);
  if (widened === undefined)
    return { ...found, replayOnServers: replayOf(join(folder.path, own), ["local"]) };
  const folderForServers = runFolder({ ...widened.plan, repetition: 1 });
  const replayOnServers = replayOf(join(folder.path, folderForServers), ["local"]);
  folder.writeRun({ ...foundRun(widened, replayOnServers), consequences });
  return { ...found, replayOnServers, folderForServers };
}

function withLine(counterexample: Counterexample, { callSites }: RunResult): Counterexample {
  const { checked, cause } = counterexample;
  const located = callSites && causesAt(checked, callSites).find(({ code }) => code === cause?.code);
  return { ...counterexample, cause: located ?? cause };
}

function headlineFor({ finding, cause }: Counterexample, run: RunResult): string {
  if (finding.evidence.code === REPEATED_VALUE) return "Two processes stored the same owner value";
  return cause === undefined ? headlineOf(run).text : harmOf(run, cause);
}
