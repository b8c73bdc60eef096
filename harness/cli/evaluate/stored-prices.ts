/** `redlock-lab evaluate --from`: prices stored trials with the user's numbers, without running any. */
import { type Evaluation, parametersFrom, SET_UP_FIELDS, settingText } from "../../evaluate/evaluation.ts";
import { packageFile } from "../../infra/paths.ts";
import { UsageError } from "../../model/errors.ts";
import type { CliContext } from "../context.ts";
import { openSearchFolder } from "../results-folder.ts";
import type { EvaluateOptions } from "./evaluate-options.ts";
import { copyRuns, readEvaluation, reportEvaluation } from "./evaluation-files.ts";
import { readProfile } from "./profile-file.ts";

/** The full run on real servers that reports/evaluation.md describes. */
export const SHIPPED_RUN = "reports/evaluation.json";

export function priceStoredTrials(options: EvaluateOptions, context: CliContext): number {
  const { from, backend, seed, profile, ...given } = options;
  const source = typeof from === "string" ? from : packageFile(SHIPPED_RUN);
  const stored = readEvaluation(source);
  const wanted: Record<string, unknown> = {
    ...(profile === undefined ? {} : readProfile(profile)),
    ...given,
  };
  const { candidates } = parametersFrom({ ...stored.parameters, ...wanted });
  const absent = candidates.find((name) => !stored.parameters.candidates.includes(name));
  if (absent !== undefined)
    throw new UsageError(`${source} has no trials of ${absent}. Evaluate it without --from.`);
  const setUp = Object.fromEntries(SET_UP_FIELDS.map((name) => [name, stored.parameters[name]]));
  for (const [name, value] of Object.entries(setUp)) {
    const [own, found] = [settingText(wanted[name] ?? value), settingText(value)];
    if (name !== "candidates" && own !== found)
      context.err.write(`The stored trials have ${name} ${found}. To measure ${own}, leave out --from.\n`);
  }
  // A profile replaces the stored prices, so that two sets of numbers never mix. The shipped ones are only an example.
  const keepsPrices = profile === undefined && typeof from === "string";
  const prices = keepsPrices ? stored.parameters : { purpose: stored.parameters.purpose };
  const priced: Evaluation = {
    ...stored,
    parameters: parametersFrom({ ...prices, ...wanted, ...setUp, candidates }),
  };
  const folder = openSearchFolder(options.out, context);
  if (typeof from === "string") copyRuns({ source, trials: stored.trials }, folder, context);
  return reportEvaluation(priced, { ...options, folder }, context);
}
