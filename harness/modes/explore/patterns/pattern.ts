/**
 * Patterns line up workers and faults in ways that independent choices almost never do. Each rewrites the first two
 * workers of a random draft, the holder and its rival, with random details of its own.
 */
import type { Fault, PlannedFault } from "../../../model/faults/fault.ts";
import type { EventPattern, Trigger } from "../../../model/faults/trigger.ts";
import type { NodeName, WorkerId } from "../../../model/history/event.ts";
import { at } from "../../../model/plan/builders.ts";
import { type LabSettings, nodeNames } from "../../../model/plan/lab-settings.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import type { RandomStream } from "../../../model/random-stream.ts";
import type { WorkerPlan } from "../../../model/workload/worker-plan.ts";

/** The generated parts of a plan. */
export interface Draft extends Pick<RunPlan, "settings" | "workers" | "faults" | "deployment"> {
  readonly probe?: Partial<WorkerPlan>;
}

export interface Context extends LabSettings {
  readonly random: RandomStream;
  /** A random node, and the others. */
  readonly node: NodeName;
  readonly others: readonly NodeName[];
}

export interface Changes extends Pick<Draft, "deployment" | "probe"> {
  readonly settings?: Partial<LabSettings>;
  readonly holder: Partial<WorkerPlan>;
  readonly rival?: Partial<WorkerPlan>;
  readonly added?: readonly WorkerPlan[];
  readonly faults: readonly Omit<PlannedFault, "id">[];
  /** What remains of the draft besides two workers. Default: a third worker, and in half of the cases its faults. */
  readonly keeps?: "workers" | "nothing";
}

export type Pattern = (context: Context) => Changes;

export const HOLDER = "W1";
export const RIVAL = "W2";

export function after(kind: EventPattern["kind"], delayMs = 0, worker: WorkerId = HOLDER): Trigger {
  return { kind: "after", event: { kind, worker }, delayMs };
}

/** Cuts the holder off from these nodes, by default at the start. */
export function cut(
  nodes: readonly NodeName[],
  fields: { forMs?: number; workers?: WorkerId[] },
  when: Trigger = at(0),
): Changes["faults"] {
  const fault: Fault = { kind: "cut-link", workers: [HOLDER], nodes, how: "refuse", ...fields };
  return nodes.length === 0 ? [] : [{ when, fault }];
}

export function pick<const Choice>(random: RandomStream, ...choices: readonly [Choice, ...Choice[]]): Choice {
  return choices[random.below(choices.length)] ?? choices[0];
}

/** Applies the pattern that `choose` returns, unless it needs more faults or nodes than the schedule has. */
export function withPattern(
  draft: Draft,
  { choose, faultsMax }: { readonly choose: () => Pattern; readonly faultsMax: number },
  random: RandomStream,
): Draft {
  const [holder, rival, ...rest] = draft.workers;
  const others = [...nodeNames(draft.settings.nodeCount)];
  const [node] = others.splice(random.below(others.length), 1);
  if (holder === undefined || rival === undefined || node === undefined) return draft;
  const changes = choose()({ ...draft.settings, random, node, others });
  const { keeps, added = [], deployment, probe } = changes;
  // Only a majority that has the right guard keeps a client with other options from claiming a node.
  const hasOwnTerms = [changes.rival, ...added].some((one) => one?.membership ?? one?.client?.restartGuard);
  const lacksNodes = hasOwnTerms && others.length < 2;
  if (changes.faults.length > faultsMax || lacksNodes) return draft;
  const first = { ...holder, startWhen: at(1), ...changes.holder };
  const kept = keeps !== undefined || random.boolean() ? [] : draft.faults;
  return {
    ...(deployment && { deployment }),
    ...(probe && { probe }),
    settings: { ...draft.settings, ...changes.settings },
    workers: [
      first.renews === true ? { ...first, extendMs: 0 } : first,
      { ...rival, startWhen: at(50), ...changes.rival },
      ...(keeps === "nothing" ? [] : rest),
      ...added,
    ],
    faults: [...changes.faults, ...kept]
      .slice(0, faultsMax)
      .map(({ when, fault }, index) => ({ id: `f${index + 1}`, when, fault })),
  };
}
