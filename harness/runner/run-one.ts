/** Executes and checks one run. attempts.ts decides whether it is repeated. */
import type { Backend, CompletedRun } from "../execution/backends/backend.ts";
import type { Checkers } from "../verdict/checker.ts";
import { checkSettling, findAbort } from "../verdict/liveness/settling.ts";
import { InterruptedError } from "../model/errors.ts";
import { type EventPattern, matchesPattern } from "../model/faults/trigger.ts";
import { type Call, callsOf } from "../evidence/leases/calls.ts";
import { historyDigest } from "../model/history/digest.ts";
import type { HistoryEvent, NodeName } from "../model/history/event.ts";
import type { History } from "../model/history/history.ts";
import { holdsOf } from "../evidence/leases/holds.ts";
import { votersOf } from "../evidence/keys/key-lives.ts";
import { endOfRun } from "../evidence/moment.ts";
import { workerDeaths, workerPauses } from "../evidence/outages.ts";
import { applied } from "../model/plan/builders.ts";
import type { RunPlan, Precondition } from "../model/plan/run-plan.ts";
import type { Expectations } from "../model/plan/scenario.ts";
import type { Severity } from "../model/severity.ts";
import type { RunResult } from "../verdict/run-result.ts";
import { findLongExpiries } from "../verdict/redis/observed-grants.ts";
import { checkRun, type Evaluation } from "../verdict/check-run.ts";
import { ATTEMPTS_MAX, repeatNotes, unexplainedError, whyRepeat, withAttempts } from "./attempts.ts";

export const PRECONDITIONS_MET = "Preconditions met.";
const LONG_EXPIRY =
  "The lock's keys expire later than the requested TTL, so other workers may have given up before their turn. Set the ttlMs that acquire receives. If the lock has a fixed TTL, omit --ttl-ms.";

export interface RunRequest {
  readonly plan: RunPlan;
  readonly expect: Expectations;
  readonly failOn?: Severity | undefined;
  readonly backend: Backend;
  readonly checkers: Checkers;
  readonly signal: AbortSignal;
  /** Called before each retry. */
  readonly onRetry: (why: string) => void;
}

export type Execution = Pick<
  RunResult,
  | "outcome"
  | "reason"
  | "checkers"
  | "stagings"
  | "durationMs"
  | "digest"
  | "header"
  | "events"
  | "notes"
  | "earlierAttempts"
  | "setAside"
  | "failOn"
> &
  Pick<Evaluation, "leads"> & {
    /** Set if it differs from the requested one. */
    readonly plan?: RunPlan;
  };

/**
 * @throws InfrastructureError if the backend fails.
 * @throws InterruptedError if the signal aborts the run.
 */
export async function runOne(request: RunRequest): Promise<Execution> {
  const { plan, onRetry } = request;
  const { isDeterministic } = request.backend;
  const misses: string[] = [];
  const { last, earlier } = await withAttempts(
    async () => {
      const history = await execute(request);
      const checked = check(request, history);
      const unmet = unmetConditions(history, plan.staging);
      if (unmet.length > 0) misses.push(unmet.join(" "));
      // The search for a reason costs time, and a simulated run is never repeated.
      return {
        history,
        checked,
        unmet,
        whyRepeat: isDeterministic ? undefined : whyRepeat(history, checked, unmet),
      };
    },
    { isDeterministic, onRetry },
  );
  const { history, checked, unmet } = last;
  const { stallDoubt: _stallDoubt, ...evaluation } = concluded(last, misses);
  const name = `${plan.scenario} ${plan.variant}`;
  const notes = [
    ...repeatNotes(name, earlier),
    ...(last.whyRepeat === undefined
      ? []
      : [`${name} has no verdict after ${ATTEMPTS_MAX} attempts. ${last.whyRepeat}`]),
    ...(checked.notes ?? []),
    ...notesOn(history, checked, unmet),
  ];
  const histories = [...earlier.map((one) => one.history), history];
  return {
    ...evaluation,
    ...(notes.length > 0 && { notes }),
    ...(earlier.length > 0 && { earlierAttempts: earlier }),
    stagings: [...earlier.map(({ why }) => why), unmet.join(" ") || PRECONDITIONS_MET],
    durationMs: histories.reduce((ms, one) => ms + (one?.events.at(-1)?.atMs ?? 0), 0),
    digest: isDeterministic ? historyDigest(history) : undefined,
    header: history.header,
    events: history.events,
  };
}

interface CheckedAttempt {
  readonly history: CompletedRun;
  readonly checked: Evaluation;
  readonly unmet: readonly string[];
  readonly whyRepeat: string | undefined;
}

/** A safety violation, a crash or a hung call stands even if the preconditions were not met. */
function concluded(
  { history, checked, unmet, whyRepeat: doubt }: CheckedAttempt,
  misses: readonly string[],
): Evaluation {
  const stands =
    checked.outcome === "violated" || findAbort(history) !== undefined || isHanging(history, checked);
  const evaluation = stands || unmet.length === 0 ? checked : preconditionsUnmet(checked, misses);
  // No attempt was free of stalls, so the missing violation says nothing about the lock.
  if (evaluation.outcome === "not-reproduced" && doubt !== undefined)
    return { ...evaluation, outcome: "inconclusive", reason: doubt };
  const error = evaluation.outcome === "inconclusive" ? unexplainedError(history) : undefined;
  return error === undefined ? evaluation : { ...evaluation, reason: `${error} ${evaluation.reason}` };
}

async function execute({ plan, backend, signal }: RunRequest): Promise<CompletedRun> {
  try {
    const recorded = await backend.play(plan, { signal });
    if (!signal.aborted) return recorded;
  } catch (cause) {
    if (!signal.aborted) throw cause;
  }
  throw new InterruptedError("The run was interrupted.");
}

function check({ plan, expect, failOn, checkers }: RunRequest, { header, events }: CompletedRun): Evaluation {
  return checkRun({ history: { header, events }, plan, expect, failOn, checkers });
}

function notesOn(run: CompletedRun, { outcome }: Evaluation, failures: readonly string[]): readonly string[] {
  const isVague = failures.length > 0 || outcome === "inconclusive";
  return [
    ...(outcome === "matched" ? [] : slowAdapterNotes(run)),
    ...(isVague && findLongExpiries(run).length > 0 ? [LONG_EXPIRY] : []),
    ...(run.notes ?? []),
  ];
}

function preconditionsUnmet(evaluation: Evaluation, misses: readonly string[]): Evaluation {
  const tries = misses.length === 1 ? "" : ` in ${misses.length} attempts`;
  return {
    ...evaluation,
    outcome: "inconclusive",
    reason: `Preconditions not met${tries}: ${misses.at(-1) ?? ""}`,
  };
}

/** Quotes the standard error of each adapter with a call that was late or never returned. */
export function slowAdapterNotes(run: CompletedRun): readonly string[] {
  if (run.adapterStderr === undefined) return [];
  const verdict = checkSettling(run);
  const late = new Set(verdict.kind === "invalid" ? verdict.evidence.flatMap(({ seqs }) => seqs) : []);
  const killed = workerDeaths(run);
  const slow = callsOf(run).filter(
    ({ worker, invoked, returned }) =>
      late.has(invoked.seq) || (returned === undefined && !killed.has(worker)),
  );
  return [...run.adapterStderr].flatMap(([id, stderr]) => {
    const call = slow.find(({ worker }) => worker === id);
    if (call === undefined) return [];
    const log = stderr.trim().replaceAll(/\s*\n\s*/g, " | ");
    return `The adapter of ${id} did not finish ${call.kind} in time. Its standard error ${log === "" ? "is empty." : `ends with: ${log}`}`;
  });
}

/** A call this far past its time limit has hung, whatever the preconditions were. */
const HANGS_AFTER_MS = 3_000;

/** True if `settling` failed unexpectedly and a running worker's call hung. */
function isHanging(history: History, { checkers }: Pick<Evaluation, "checkers">): boolean {
  const settling = checkers.find(({ checker }) => checker === "settling");
  if (settling?.verdict.kind !== "invalid" || settling.met) return false;
  const endMs = endOfRun(history.events).atMs;
  const stopped = new Set([
    ...workerDeaths(history).keys(),
    ...workerPauses(history).map(({ worker }) => worker),
  ]);
  return callsOf(history)
    .filter(({ worker }) => !stopped.has(worker))
    .some(({ invoked, returned, ...call }) => {
      const lastedMs = (returned?.moment.atMs ?? endMs) - invoked.atMs;
      return lastedMs > mayWaitMs(call, history) + HANGS_AFTER_MS;
    });
}

/** An extension may be tried for as long as the lock lives. */
function mayWaitMs(call: Pick<Call, "kind"> & { readonly waitMs?: number }, { header }: History): number {
  return call.kind === "extend" ? header.ttlMs : (call.waitMs ?? 0);
}

/** Returns one message for each unmet precondition. */
export function unmetConditions(history: History, conditions: readonly Precondition[]): readonly string[] {
  return conditions.flatMap((condition) => unmet(history, condition) ?? []);
}

function unmet(history: History, condition: Precondition): string | undefined {
  switch (condition.kind) {
    case "granted-by":
      return notGrantedBy(history, condition.worker, condition.nodes);
    case "order":
      return notInOrder(history.events, condition.earlier, condition.later);
    case "if-applied": {
      const { events } = history;
      const isApplied = events.some((event) => matchesPattern(event, applied(condition.fault)));
      const { earlier, later } = isApplied ? condition.ifSo : condition.otherwise;
      const first = events.findIndex((event) => matchesPattern(event, earlier));
      return notInOrder(events.slice(Math.max(0, first)), earlier, later);
    }
  }
}

function notGrantedBy(history: History, worker: string, nodes: readonly NodeName[]): string | undefined {
  const hold = holdsOf(history).find((candidate) => candidate.worker === worker);
  const wanted = nodes.join(", ");
  if (hold === undefined) {
    return `${worker} should have been granted by ${wanted}, but never acquired.`;
  }
  // The votes of such a lock are unknown, but only the nodes that it could reach can have given them.
  if (history.header.opaqueKeys === true) return undefined;
  const granted = votersOf(history, hold);
  const isExact = granted.length === nodes.length && nodes.every((node) => granted.includes(node));
  if (isExact) return undefined;
  return `${worker} should have been granted by ${wanted}, but was granted by ${granted.toSorted().join(", ") || "no node"}.`;
}

function notInOrder(
  events: readonly HistoryEvent[],
  earlier: EventPattern,
  later: EventPattern,
): string | undefined {
  const first = events.find((event) => matchesPattern(event, earlier));
  const second = events.find((event) => matchesPattern(event, later));
  const wanted = `${describe(earlier)} should precede ${describe(later)}`;
  if (second === undefined) return `${wanted}, but the latter never occurred.`;
  if (first === undefined) return `${wanted}, but never occurred.`;
  return first.seq < second.seq ? undefined : `${wanted}, but followed it.`;
}

function describe({ kind, worker, node, fault }: EventPattern): string {
  return [kind, worker, node, fault].filter((word) => word !== undefined).join(" ");
}
