/** Executes and checks the requested runs. */
import pLimit from "p-limit";
import type { Checkers } from "../verdict/checker.ts";
import {
  StoppedCodeError,
  InterruptedError,
  messageOf,
  toError,
  UnsupportedError,
  UsageError,
} from "../model/errors.ts";
import { otherQuorum } from "../model/plan/resolve-plan.ts";
import { longestLifetimeMs } from "../model/plan/run-plan.ts";
import type { RunResult } from "../verdict/run-result.ts";
import { ALL_CHECKERS } from "../verdict/all-checkers.ts";
import type { LabRequest } from "./lab-request.ts";
import { checkLockKey, measureLock } from "./measure-lock.ts";
import { fittedToLock, lockToMeasure, type MeasuredRequest, withoutMeasurement } from "./measured-request.ts";
import { hasCrashed, ONLY_CRASHES } from "./measuring/crashes.ts";
import type { MeasuredLock } from "./measuring/facts.ts";
import { changedOptions, replayCommand } from "./replay-command.ts";
import { type ListedRun, listRuns } from "./run-list.ts";
import { type Execution, runOne, type RunRequest } from "./run-one.ts";
import { skipReasonOf } from "./skip-reason.ts";
import { withoutAbsent } from "../model/without-absent.ts";

/**
 * Returns the results in request order. After an abort, returns the runs that had finished. A failed run does
 * not stop the others.
 *
 * @throws UsageError if the request or the user's lock is invalid. No server is left running.
 * @example
 * const runs = await runLab({
 *   scenarios: [scenario], named: true, variants: [], overrides: {},
 *   backend: createSimulatedBackend(), seed: "1", repeat: 1, concurrency: 1,
 *   signal: AbortSignal.timeout(60_000), onProgress: () => {},
 * });
 * process.exitCode = exitCodeFor(runs, { interrupted: runs.length < scenario.variants.length });
 */
export function runLab(request: LabRequest): Promise<readonly RunResult[]> {
  return runAll(request, ALL_CHECKERS);
}

/** `runLab` with the given checkers. A user's lock is measured first, and decides the settings that the user left open. */
export async function runAll(request: LabRequest, checkers: Checkers): Promise<readonly RunResult[]> {
  checkLockKey(request.strategy, request.overrides.lockKey);
  const toMeasure = lockToMeasure(request);
  if (toMeasure === undefined) return await runListed({ ...request, measured: {} }, checkers);
  const lock = await measureLock(toMeasure).catch(toError);
  if (lock instanceof UsageError) throw lock;
  if (lock instanceof Error) return await runListed(withoutMeasurement(request, lock), checkers);

  const fitted = fittedToLock(request, lock);
  const runs = await runListed(fitted, checkers);
  const crashes = await crashedRuns(lock, runs, { request: fitted, checkers });
  const { sentence, advice, renewal, renewalGap, unrenewedForMs } = lock;
  const renewing = withoutAbsent({ renewal, renewalGap, unrenewedForMs });
  return [...runs, ...crashes].map((run) => ({
    ...run,
    ...renewing,
    notes: [sentence, ...(run.notes ?? [])],
    remarks: [{ kind: "measured", fact: sentence, advice }, ...(run.remarks ?? [])],
  }));
}

/** If the lock crashed while it was measured, and in none of these runs, that plan becomes one more run. */
async function crashedRuns(
  { crashedPlan: plan }: MeasuredLock,
  runs: readonly RunResult[],
  { request, checkers }: { readonly request: MeasuredRequest; readonly checkers: Checkers },
): Promise<readonly RunResult[]> {
  const { backend, signal, failOn, accept } = request;
  const [first] = runs;
  if (plan === undefined || first === undefined || signal.aborted || runs.some(hasCrashed)) return [];
  const terms = { expect: ONLY_CRASHES, failOn, accept, checkers };
  const execution = await runOne({ plan, ...terms, backend, signal, onRetry: () => undefined });
  const result: RunResult = {
    version: 1,
    scenario: plan.scenario,
    variant: plan.variant,
    backend: backend.name,
    seed: plan.seed,
    title: "The lab measures the lock",
    summary: "Workers take the lock on healthy nodes.",
    repetition: 1,
    plan,
    ...execution,
    // Any run measures the lock again.
    replay: first.replay,
  };
  request.onProgress({ kind: "run-finished", result });
  return [result];
}

async function runListed(request: MeasuredRequest, checkers: Checkers): Promise<readonly RunResult[]> {
  const limit = pLimit(request.concurrency);
  // An invalid user lock is detected by the first run. Start no further runs then.
  const misuse = new AbortController();
  const signal = AbortSignal.any([request.signal, misuse.signal]);
  const listed = listRuns(request);
  request.onPlanned?.(listed.length);
  const runs = listed.map((run) =>
    limit(async () => {
      try {
        return await finish(run, { ...request, signal }, checkers);
      } catch (cause) {
        if (cause instanceof UsageError) misuse.abort();
        throw cause;
      }
    }),
  );
  // Wait for every run, even if one throws.
  const settled = await Promise.allSettled(runs);
  return settled.flatMap((run) => {
    if (run.status === "rejected") throw run.reason;
    return run.value ?? [];
  });
}

/** Returns `undefined` if interrupted. */
async function finish(
  run: ListedRun,
  request: MeasuredRequest,
  checkers: Checkers,
): Promise<RunResult | undefined> {
  if (request.signal.aborted) return undefined;
  const execution = await runOrExplain(run, request, checkers);
  if (execution === undefined) return undefined;
  const result = resultOf(run, request, execution);
  request.onProgress({ kind: "run-finished", result });
  return result;
}

async function runOrExplain(
  run: ListedRun,
  request: MeasuredRequest,
  checkers: Checkers,
): Promise<Execution | undefined> {
  const { plan, whyNot, variant, isRequired } = run;
  if (plan === undefined || whyNot !== undefined) {
    return notRun(isRequired ? "inconclusive" : "skipped", whyNot ?? "It has no plan.");
  }
  if (request.whyUnmeasured !== undefined) return notRun("infrastructure", request.whyUnmeasured);
  if (plan.settings.ttlMs === request.measured.ttlMs && longestLifetimeMs(plan) > plan.settings.ttlMs)
    return notRun("skipped", "It asks for a longer TTL, but this lock's lease does not follow the TTL.");
  const { backend, signal, failOn, accept, onProgress } = request;
  const names = { scenario: run.scenario.id, variant: variant.name, repetition: run.repetition };
  const onRetry: RunRequest["onRetry"] = (why) => {
    onProgress({ kind: "run-staged-again", ...names, why });
  };
  onProgress({ kind: "run-started", ...names });
  try {
    const execution = await runOne({
      plan,
      expect: variant.expect,
      failOn,
      accept,
      backend,
      checkers,
      signal,
      onRetry,
    });
    const unfit = run.isRequired ? undefined : skipReasonOf(execution, plan, run.isDemonstration);
    if (unfit !== undefined) return { ...notRun("skipped", ""), ...unfit };
    const reason = [otherQuorum(variant, plan.settings) ?? [], execution.reason].flat().join(" ");
    return await blameSettings({ ...execution, reason }, run, { request, checkers });
  } catch (cause) {
    if (cause instanceof InterruptedError) return undefined;
    if (cause instanceof UsageError) throw cause;
    if (cause instanceof UnsupportedError)
      return notRun(isRequired ? "inconclusive" : "skipped", cause.message);
    return notRun("infrastructure", messageOf(cause));
  }
}

function notRun(outcome: "inconclusive" | "skipped" | "infrastructure", reason: string): Execution {
  return {
    outcome,
    reason,
    checkers: [],
    stagings: [],
    durationMs: 0,
    digest: undefined,
    header: undefined,
    events: [],
  };
}

function resultOf(
  run: ListedRun,
  { backend, backendWords, overrides: all, measured, strategy, failOn, accept }: MeasuredRequest,
  execution: Execution,
): RunResult {
  // The replay measures the lease again, which a fix may have changed.
  const { ttlMs, ...others } = all;
  const overrides = ttlMs === measured.ttlMs ? others : all;
  const { scenario, variant, repetition, seed, plan } = run;
  const names = { scenario: scenario.id, variant: variant.name, backend: backend.name, seed };
  return {
    version: 1,
    ...names,
    title: scenario.title,
    summary: variant.summary,
    repetition,
    plan,
    ...execution,
    replay: replayCommand({ ...names, backendWords, overrides, strategy, failOn, accept }),
  };
}

/** Repeats a failed deterministic run without the overrides. If it then passes, adds that to the reason. */
async function blameSettings(
  execution: Execution,
  { scenario, variant, seed }: Pick<ListedRun, "scenario" | "variant" | "seed">,
  { request, checkers }: { readonly request: MeasuredRequest; readonly checkers: Checkers },
): Promise<Execution> {
  const { backend, signal, failOn, accept } = request;
  const changed = changedOptions(request.overrides).join(" ");
  if (changed === changedOptions(request.measured).join(" ")) return execution;
  if (execution.outcome === "matched" || !backend.isDeterministic) return execution;
  const alone = { scenarios: [scenario], variants: [variant.name], overrides: request.measured, repeat: 1 };
  const [own] = listRuns({ ...request, ...alone, seed, named: false, shard: undefined });
  if (own?.plan === undefined || own.whyNot !== undefined) return execution;
  const { plan, variant: original } = own;
  const asOwn = {
    plan,
    expect: original.expect,
    failOn,
    accept,
    backend,
    checkers,
    signal,
    onRetry: () => undefined,
  };
  if (!(await matches(asOwn))) return execution;
  const sentence = `The overrides cause this: without ${changed} the result is as expected.`;
  return { ...execution, reason: `${execution.reason.replace(/\.?$/, ".")} ${sentence}` };
}

/** Returns false if interrupted or if the lock needs the overrides, which keeps the original result. */
async function matches(request: RunRequest): Promise<boolean> {
  try {
    return (await runOne(request)).outcome === "matched";
  } catch (cause) {
    if (cause instanceof StoppedCodeError) throw cause;
    if (cause instanceof InterruptedError || cause instanceof UsageError) return false;
    throw cause;
  }
}
