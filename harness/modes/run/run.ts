/**
 * Start here to read `modes/run`, which runs scenarios. A *scenario* is a timeline of faults with a few *variants*, and each
 * variant says which checkers it must violate. For example, `run S01` pauses a holder until its lock has expired:
 *
 *     variant   expected                                   outcome
 *     plain     the resource takes a stale write           matched
 *     checked   the holder sees that it is late, and stops matched
 *     fenced    the token rejects that write               matched
 *
 * All three pass, because each did what it was meant to show. ../../runner turns the variants into plans and judges them.
 * replay.ts wraps a stored schedule as a scenario with one variant, and runs it with the same code.
 */
import { probeAdapter } from "../../execution/adapter.ts";
import { assertLockIsThere } from "../../execution/clients/module/load-lock.ts";
import { COORDINATOR } from "../../model/locks/libraries.ts";
import type { LabSettings } from "../../model/plan/lab-settings.ts";
import { DEFAULT_STRATEGY } from "../../model/plan/resolve-plan.ts";
import type { Scenario } from "../../model/plan/scenario.ts";
import type { Severity } from "../../model/severity.ts";
import { withoutAbsent } from "../../model/without-absent.ts";
import type { CommandResult } from "../../report/results/publish.ts";
import type { LabRequest, Progress, Shard } from "../../runner/lab-request.ts";
import { labCommand } from "../../runner/replay-command.ts";
import { findingsOf } from "../../verdict/findings.ts";
import type { RunResult, Threshold } from "../../verdict/run-result.ts";
import type { CommandContext, Invocation } from "../context.ts";
import { checkExec, type OutputOptions, replayArguments } from "../flags.ts";
import { runJob, type RunJob } from "../run-job.ts";

export interface RepeatOptions extends OutputOptions {
  readonly repeat: number;
  readonly concurrency: number;
  readonly lockKey?: readonly string[];
}

export interface RunOptions extends RepeatOptions {
  readonly variant: readonly string[];
  readonly seed: string;
  readonly strategy?: string;
  readonly failOn?: Severity;
  readonly accept?: readonly string[];
  readonly ttlMs?: number;
  readonly quorum?: number;
  readonly nodeTimeoutMs?: number;
  readonly driftFactor?: number;
  readonly maxP99Ms?: number;
  readonly maxRecoveryMs?: number;
  readonly shard?: Shard;
}

/** The scenarios that the user has asked for. */
export interface Selection {
  readonly scenarios: readonly Scenario[];
  /** The file of each scenario that the user wrote, by id. */
  readonly files: ReadonlyMap<string, string>;
  /** Whether the only name was `kleppmann`. */
  readonly isArticle?: boolean;
}

/** @param selection.isNamed whether a skipped run is an error. */
export async function runSelection(
  { scenarios, files, isArticle = false, isNamed }: Selection & { readonly isNamed: boolean },
  { options, command }: Invocation<RunOptions>,
  context: CommandContext,
): Promise<CommandResult> {
  const { variant: variants, repeat, concurrency, seed, strategy, shard, failOn, accept } = options;
  if (strategy !== undefined) assertLockIsThere(strategy);
  checkExec(options);
  const adapter = await probeAdapter(options);
  const request = {
    scenarios,
    variants,
    repeat,
    concurrency,
    seed,
    shard,
    failOn,
    accept,
    strategy: adapter?.strategy ?? strategy,
    lacksRestartGuard: adapter?.hello.restartGuard === false,
    named: isNamed && !isArticle,
    overrides: overridesFrom(options),
  };
  const finish = (run: RunResult): RunResult => withGuardNote(replayFromFile(run, files));
  const execute = scenarioRunner(request, { options, context, finish });
  const subject = request.strategy === undefined ? "fixes" : "lock";
  const article = isArticle ? subject : undefined;
  return await runJob(
    {
      options,
      command,
      scenarios: request.scenarios.map(({ id }) => id),
      article,
      adapter,
      execute,
      thresholds: thresholdsFrom(options),
    },
    context,
  );
}

/** @param how.finish completes a result before it is shown and written. */
export function scenarioRunner(
  request: Omit<LabRequest, "backend" | "backendWords" | "signal" | "onProgress">,
  how: {
    readonly options: OutputOptions;
    readonly context: CommandContext;
    readonly finish: (run: RunResult) => RunResult;
  },
): RunJob["execute"] {
  const { options, context, finish } = how;
  const finished = (event: Progress): Progress =>
    event.kind === "run-finished" ? { ...event, result: finish(event.result) } : event;
  return async ({ backend, signal, onPlanned, onProgress }) => {
    const results = await context.lab.runLab({
      ...request,
      // Concurrent runs would need the same ports.
      concurrency: options.portBase === undefined ? request.concurrency : 1,
      backendWords: replayArguments(options),
      backend,
      signal,
      onPlanned,
      onProgress: (event) => onProgress(finished(event)),
    });
    return results.map(finish);
  };
}

/** The settings that the user gave as options. Scenarios and variants supply the other settings. */
function overridesFrom(options: RunOptions): Partial<LabSettings> {
  const { nodes, quorum, ttlMs, nodeTimeoutMs, driftFactor, lockKey } = options;
  const nodeCount = typeof nodes === "object" ? nodes.length : nodes;
  return withoutAbsent({ nodeCount, quorum, ttlMs, nodeTimeoutMs, driftFactor, lockKey });
}

function thresholdsFrom({ maxP99Ms, maxRecoveryMs }: RunOptions): readonly Threshold[] {
  return [
    ...(maxP99Ms === undefined ? [] : [{ name: "max-p99-ms", limitMs: maxP99Ms } as const]),
    ...(maxRecoveryMs === undefined ? [] : [{ name: "max-recovery-ms", limitMs: maxRecoveryMs } as const]),
  ];
}

/** The replay command of a user's scenario must name its file instead of its id. */
function replayFromFile(run: RunResult, files: ReadonlyMap<string, string>): RunResult {
  const file = files.get(run.scenario);
  if (file === undefined) return run;
  const byId = `${labCommand("run", run.scenario)} `;
  if (!run.replay.startsWith(byId)) return run;
  return { ...run, replay: `${labCommand("run", file)} ${run.replay.slice(byId.length)}` };
}

const GUARD_IS_OFF =
  "The scenario turned off the restart guard: the setting restartGuard is false unless a scenario sets it. To test the lock with its guard, add restartGuard: true to the scenario's settings.";

/** The causes in which a node has lost a key, which is what the guard is for. */
const KEY_LOSSES = ["restarted-empty", "key-removed", "failover"];

/** The catalogue breaks the bare algorithm on purpose, so that gets the note only if the run failed. */
function withGuardNote(run: RunResult): RunResult {
  const { plan, notes = [] } = run;
  if (plan === undefined || plan.settings.restartGuard) return run;
  const isOurs =
    plan.strategy === COORDINATOR.name || (plan.strategy === DEFAULT_STRATEGY && run.outcome === "violated");
  const hasLostKey = isOurs && findingsOf(run).some(({ code }) => KEY_LOSSES.includes(code));
  return hasLostKey ? { ...run, notes: [GUARD_IS_OFF, ...notes] } : run;
}
