/** `redlock-lab evaluate --from`: prices stored trials with the user's numbers, without running any. */
import { dirname } from "node:path";
import type { CommandResult } from "../../report/results/publish.ts";
import { candidatesOf } from "./candidates.ts";
import { LEASE_FIELDS, type Parameters, parametersFrom, SET_UP_FIELDS, settingText } from "./evaluation.ts";
import { packageFile } from "../../execution/infra/paths.ts";
import { UsageError } from "../../model/errors.ts";
import { shellWord } from "../../runner/replay-command.ts";
import type { CommandContext } from "../context.ts";
import { isSamePlace } from "../../report/results/read-file.ts";
import { impossibleRates } from "./number-rules.ts";
import { DEFAULTS, type EvaluateOptions } from "./options.ts";
import { copyRuns, evaluationFolder, evaluationResult, readEvaluation } from "./output/evaluation-files.ts";
import { isProfile, readProfile } from "./profile-file.ts";
import { shippedRunFiles } from "./output/shipped-runs.ts";

/** The full run on real servers that reports/evaluation.md describes. */
export const SHIPPED_RUN = "reports/evaluation.json";

/** The parts of the set-up that may differ from the stored trials. */
const APPLIED: readonly string[] = ["candidates", "ttlMs", "holdMs"];

export function priceStoredTrials(options: EvaluateOptions, context: CommandContext): CommandResult {
  const { from } = options;
  if (typeof from === "string" && isProfile(from))
    throw new UsageError(
      `${from} is a profile, and --from takes stored trials. Use: evaluate --from --profile ${shellWord(from)}`,
    );
  const shipped = packageFile(SHIPPED_RUN);
  const source = typeof from === "string" ? from : shipped;
  const stored = readEvaluation(source);
  const parameters = repriced(stored.parameters, options, (line) => context.err.write(`${line}\n`));
  const absent = parameters.candidates.find((name) => !stored.parameters.candidates.includes(name));
  if (absent !== undefined)
    throw new UsageError(`${source} has no trials of ${absent}. Evaluate it without --from.`);
  const folder = evaluationFolder(parameters, options, context);
  if ([shipped, dirname(shipped)].some((place) => isSamePlace(source, place)))
    for (const [path, text] of Object.entries(shippedRunFiles())) folder.write(path, text);
  else copyRuns({ source, trials: stored.trials }, folder, context);
  return evaluationResult({ ...stored, parameters }, folder, options);
}

type Fields = Readonly<Record<string, unknown>>;
type Warn = (line: string) => void;

/** The set-up of the stored trials, with the user's numbers. */
export function repriced(stored: Parameters, options: Partial<EvaluateOptions>, warn: Warn): Parameters {
  const { from, backend, seed, profile, ...flags } = options;
  const wanted: Fields = { ...(profile === undefined ? {} : readProfile(profile, warn)), ...flags };
  const setUp = Object.fromEntries(SET_UP_FIELDS.map((name) => [name, stored[name]]));
  warnOfOtherSetUp(wanted, setUp, warn);

  // A profile replaces the stored prices, so that two sets of numbers never mix. The shipped ones are only an example.
  const keepsPrices = profile === undefined && typeof from === "string";
  const kept: Fields = keepsPrices ? { ...stored, ...stored.pricedFor } : { purpose: stored.purpose };
  const team: Fields = { ...setUp, ...kept, ...wanted };
  const priced = parametersFrom({
    ...team,
    // The trials stay as they ran. The team's own workload goes into `pricedFor`.
    ...setUp,
    candidates: team["candidates"],
    pricedFor: otherWorkloadOf(team, stored),
    defaulted: LEASE_FIELDS.filter((name) => wanted[name] === undefined && wasAssumed(name, team)),
    hasNamedCandidates: "candidates" in wanted || stored.hasNamedCandidates,
    hasNamedPurpose: "purpose" in wanted || team["hasNamedPurpose"] === true,
  });

  // A profile with such a rate is refused. A stored evaluation must still open.
  for (const [field, reason] of impossibleRates(priced))
    warn(`The stored ${field} is wrong (${reason}). Give your numbers with --profile.`);
  return withRunningLocks(priced, stored);
}

function warnOfOtherSetUp(wanted: Fields, setUp: Fields, warn: Warn): void {
  for (const [name, value] of Object.entries(setUp)) {
    const [own, found] = [settingText(wanted[name] ?? value), settingText(value)];
    if (!APPLIED.includes(name) && own !== found)
      warn(`The stored trials have ${name} ${found}. To measure ${own}, leave out --from.`);
  }
}

/** `undefined` if the team has the workload of the trials. */
function otherWorkloadOf({ ttlMs, holdMs, workers }: Fields, stored: Parameters): Fields | undefined {
  if (workers !== stored.workers) return { ttlMs, holdMs, workers };
  return ttlMs === stored.ttlMs && holdMs === stored.holdMs ? undefined : { ttlMs, holdMs };
}

/** Stored prices say which numbers the lab assumed. Without that list, a number counts as assumed if it is the default. */
function wasAssumed(name: (typeof LEASE_FIELDS)[number], team: Fields): boolean {
  const { defaulted } = team;
  return Array.isArray(defaulted) ? defaulted.includes(name) : team[name] === DEFAULTS[name];
}

/** A lock that the team runs is a column, even if the user names others. */
function withRunningLocks(priced: Parameters, stored: Parameters): Parameters {
  const running = candidatesOf(stored)
    .filter(({ name, design }) => design !== "database" && priced.alreadyRuns?.includes(name) === true)
    .map(({ name }) => name);
  return parametersFrom({ ...priced, candidates: [...priced.candidates, ...running] });
}
