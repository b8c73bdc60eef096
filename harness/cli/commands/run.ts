/** `redlock-lab run`: selects scenarios and runs them. */
import { assertLockIsThere } from "../../execution/clients/module/load-lock.ts";
import { probeAdapter } from "../../execution/adapter.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { labCommand } from "../../runner/replay-command.ts";
import { checkExec } from "../options/backend-options.ts";
import { overridesFrom, type RunOptions, thresholdsFrom } from "../options/shared-options.ts";
import type { CliContext, Invocation } from "../../modes/context.ts";
import { runAndReport } from "../../modes/run/run.ts";
import { selectScenarios } from "../select-scenarios.ts";

export async function runCommand(
  names: readonly string[],
  { options, command }: Invocation<RunOptions>,
  context: CliContext,
): Promise<number> {
  const { scenarios, files, cases = [] } = await selectScenarios(names, await context.lab.loadScenarios());
  const { variant: variants, repeat, concurrency, seed, strategy, shard, failOn } = options;
  if (strategy !== undefined) assertLockIsThere(strategy);
  checkExec(options);
  const adapter = await probeAdapter(options.exec);
  const request = {
    scenarios,
    variants,
    repeat,
    concurrency,
    seed,
    shard,
    failOn,
    strategy: adapter?.strategy ?? strategy,
    lacksRestartGuard: adapter?.hello.restartGuard === false,
    named: names.length > 0 && cases.length === 0,
    overrides: overridesFrom(options),
  };
  const finish = (run: RunResult): RunResult => replayFromFile(run, files);
  return await runAndReport(
    { request, options, thresholds: thresholdsFrom(options), command, finish, cases, adapter },
    context,
  );
}

/** The replay command of a user's scenario must name its file instead of its id. */
function replayFromFile(run: RunResult, files: ReadonlyMap<string, string>): RunResult {
  const file = files.get(run.scenario);
  if (file === undefined) return run;
  const byId = `${labCommand("run", run.scenario)} `;
  if (!run.replay.startsWith(byId)) return run;
  return { ...run, replay: `${labCommand("run", file)} ${run.replay.slice(byId.length)}` };
}
