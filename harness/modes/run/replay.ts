/** `redlock-lab replay`: runs a recorded schedule on any backend. */
import { join } from "node:path";
import type { BackendName } from "../../execution/backends/backend.ts";
import { adapterClientOf, isForeignLock } from "../../model/locks/libraries.ts";
import { assertLockIsThere } from "../../execution/clients/module/load-lock.ts";
import { type Adapter, probeAdapter } from "../../execution/adapter.ts";
import { UsageError } from "../../model/errors.ts";
import type { Scenario } from "../../model/plan/scenario.ts";
import { systemField } from "../../model/system-name.ts";
import type { CommandResult } from "../../report/results/publish.ts";
import { isFailed } from "../../verdict/headline.ts";
import { RUN_FILES, runFolder, type RunResult } from "../../verdict/run-result.ts";
import { checkLockKey } from "../../runner/measure-lock.ts";
import { lockKeyWords, replayOf } from "../../runner/replay-command.ts";
import { isSimulated } from "../../execution/systems/registry.ts";
import type { CommandContext, Invocation } from "../context.ts";
import { isSamePlace } from "../../report/results/read-file.ts";
import { readRecordedRun, type RecordedRun } from "../../report/results/recorded-run.ts";
import { checkExec, type ExecFlag, replayArguments } from "../flags.ts";
import { runJob } from "../run-job.ts";
import { searchNearby } from "./replay-nearby.ts";
import { rowStories, termsOfRow } from "./replay-row.ts";
import { type RepeatOptions, scenarioRunner } from "./run.ts";
import { searchAgainLine } from "./search-again.ts";

/** Without a backend, the schedule decides. */
export interface ReplayOptions extends Omit<RepeatOptions, "backend"> {
  readonly backend?: BackendName;
}

export async function replay(
  file: string,
  { options: given, command }: Invocation<ReplayOptions>,
  context: CommandContext,
): Promise<CommandResult> {
  const recorded = withLockKey(readRecordedRun(file), given.lockKey);
  refuseChaosRun(recorded, file);
  keepRecorded(recorded, given);
  const options = { ...given, backend: given.backend ?? backendFor(recorded) };
  const adapter = await adapterFor(recorded, options);
  if (adapter === undefined) assertLockIsThere(recorded.plan.strategy);
  const nearby =
    options.backend === "simulated" && adapter === undefined
      ? await searchNearby(recorded, {
          backend: await context.lab.createBackend("simulated", {}),
          labVersion: context.version,
        })
      : undefined;
  const plan = nearby?.plan ?? recorded.plan;
  const rowTerms = termsOfRow(recorded);
  const { failOn, renewal } = { ...recorded, ...rowTerms };
  const request = {
    scenarios: [scenarioOf({ ...recorded, plan })],
    named: true,
    variants: [],
    overrides: {},
    repeat: options.repeat,
    concurrency: options.concurrency,
    seed: plan.seed,
    asProcedures: plan.asProcedures,
    failOn,
    accept: recorded.accept,
  };
  const finish = (run: RunResult): RunResult => ({
    ...(renewal && { renewal }),
    ...gapForFix(run, recorded),
    ...(nearby === undefined
      ? compared(run, recorded, context.version)
      : { ...run, notes: [nearby.note, ...(run.notes ?? [])] }),
    replay: replayOf(file, [run.backend, ...replayArguments(options), ...lockKeyWords(options.lockKey)]),
  });
  const adviseAfterPass = (): string | undefined => searchAgainLine({ ...recorded, failOn }, options);
  const execute = scenarioRunner(request, { options, context, finish });
  const explain = (run: RunResult, width: number): readonly string[] =>
    rowTerms === undefined || options.verbose === true ? [] : rowStories(run, recorded, width);
  const scenarios = [plan.scenario];
  return await runJob({ options, command, scenarios, adapter, execute, adviseAfterPass, explain }, context);
}

function refuseChaosRun({ plan }: RecordedRun, file: string): void {
  if (plan.strategy !== "service") return;
  throw new UsageError(
    `${file} is a chaos run, which needs your service. Run the "replay" command in its result.json.`,
  );
}

/** A fix must keep the lock's interval, which a short schedule need not show. */
function gapForFix(run: RunResult, { plan, renewalMs }: RecordedRun): Pick<RunResult, "renewalGap"> {
  if (renewalMs === undefined || !isFailed(run)) return {};
  return { renewalGap: { ttlMs: plan.settings.ttlMs, intervalMs: renewalMs } };
}

/** A schedule stores the key that its search was given. */
function withLockKey(run: RecordedRun, lockKey: ReplayOptions["lockKey"]): RecordedRun {
  if (lockKey === undefined) return run;
  checkLockKey(run.plan.strategy, lockKey);
  return { ...run, plan: { ...run.plan, settings: { ...run.plan.settings, lockKey } } };
}

async function adapterFor(
  { plan: { strategy } }: RecordedRun,
  options: ExecFlag & { readonly backend: BackendName },
): Promise<Adapter | undefined> {
  if (options.exec !== undefined && adapterClientOf(strategy) === undefined) {
    throw new UsageError(`The schedule is for ${strategy}. Omit --exec, or change its "strategy" to "exec".`);
  }
  checkExec(options);
  return await probeAdapter(options);
}

/**
 * A foreign lock that ran on real servers replays on this machine, since the original external servers may be
 * unreachable.
 */
function backendFor({ plan, backend }: RecordedRun): BackendName {
  const isRealForeignRun = isForeignLock(plan.strategy) && backend !== "simulated";
  if (isSimulated(plan.strategy) && !isRealForeignRun) return "simulated";
  return backend === "docker" ? "docker" : "local";
}

/** Refuses to overwrite the run that is being replayed. */
function keepRecorded({ file, plan }: RecordedRun, { out, repeat }: ReplayOptions): void {
  if (out === undefined) return;
  const written = Array.from({ length: repeat }, (_, index) =>
    join(out, runFolder({ ...plan, repetition: index + 1 })),
  );
  const same = [out, ...written].find((folder) => isSamePlace(join(folder, RUN_FILES.schedule), file));
  if (same !== undefined)
    throw new UsageError(`${same} is the run being replayed; name another folder with --out.`);
}

/** Wraps the recorded plan as a scenario with one variant. */
function scenarioOf({ plan, expect, title, summary }: RecordedRun): Scenario {
  const { version: _version, seed: _seed, nodes: _nodes, asProcedures: _asProcedures, ...rest } = plan;
  const { scenario, variant, system, strategy, settings, ...timeline } = rest;
  return {
    id: scenario,
    title: title ?? "Recorded schedule",
    summary: summary ?? "Replayed from a file.",
    ...systemField(system),
    settings,
    story: () => timeline,
    variants: [{ name: variant, summary: summary ?? "Replayed from a file.", strategy, expect }],
  };
}

/** On a deterministic backend, the same plan and lab version must produce the same history. */
function compared(run: RunResult, { recorded, plan }: RecordedRun, labVersion: string): RunResult {
  // The user may have fixed the lock since.
  if (isForeignLock(plan.strategy)) return run;
  const isComparable = run.digest !== undefined && run.repetition === 1 && recorded !== undefined;
  if (!isComparable || run.digest === recorded.digest) return run;
  if (recorded.labVersion !== labVersion) {
    const note = `Version ${recorded.labVersion} recorded another history, so a race may now go the other way. \`check\` reads the recorded one.`;
    return { ...run, notes: [note, ...(run.notes ?? [])] };
  }
  const reason = `The history digest is ${run.digest}; it was ${recorded.digest} when it was recorded.`;
  return { ...run, outcome: "non-deterministic", reason };
}
