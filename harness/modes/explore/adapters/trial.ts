/** Two healthy runs before the search. They show what a lane costs, and whether the adapter can hold two names at once. */
import type { Lane } from "../../../execution/backends/real/lane.ts";
import { AdapterError } from "../../../model/errors.ts";
import type { CompletedRun } from "../../../execution/backends/backend.ts";
import type { ExperimentPlace } from "../../../runner/experiment.ts";
import { HOLDER, RIVAL } from "../patterns/pattern.ts";
import { type LaneCost, laneResources, openFileCount } from "./lane-count.ts";
import { PROBE } from "../../../model/plan/promises.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { SECOND_RESOURCE } from "../patterns/foreign-patterns.ts";
import { at, planWorker } from "../../../model/plan/builders.ts";
import { eventsAmong, eventsOf, hasEvent } from "../../../model/history/events-of.ts";

export interface AdapterTrial {
  readonly cost: LaneCost;
  readonly holdsTwoNames: boolean;
}

const WORK_MS = 400;
const ATTEMPTS_MAX = 3;

/** @param usual a plan of the search. The trial has its settings, so the lane's workers can serve it later. */
export async function tryAdapter(
  usual: RunPlan,
  lane: Lane,
  { backend, signal }: ExperimentPlace,
): Promise<AdapterTrial> {
  const play = (plan: RunPlan): Promise<CompletedRun> => backend.play(plan, { signal, lane });
  const filesBefore = openFileCount();
  const startedMs = performance.now();
  const { events } = await play(withUsualWorkers(usual));
  const cost = {
    startMs: performance.now() - startedMs - (events.at(-1)?.atMs ?? 0),
    ...laneResources(lane.pids, filesBefore),
  };
  const holdsTwoNames = await canHoldTwoNames(() => play(withTwoNames(usual)), lane);
  return { cost, holdsTwoNames };
}

/** One success is proof. A failure says little if the machine stalled, because a call may then have timed out. */
async function canHoldTwoNames(play: () => Promise<CompletedRun>, lane: Lane): Promise<boolean> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const run = await play().catch((error: unknown) => {
      // The protocol lets an adapter assume that it holds one lease at a time.
      if (error instanceof AdapterError) return undefined;
      throw error;
    });
    if (run !== undefined && hasHeldBoth(run)) return true;
    await lane.close();
    if (run === undefined || !hasEvent(run, "process-stalled")) return false;
  }
  return false;
}

function withUsualWorkers(usual: RunPlan): RunPlan {
  const workers = [HOLDER, RIVAL, PROBE].map((id) =>
    planWorker(id, usual.settings, { startWhen: at(0), workMs: 0 }),
  );
  return { ...usual, workers, faults: [], staging: [] };
}

function withTwoNames(usual: RunPlan): RunPlan {
  const workMs = Math.min(WORK_MS, Math.ceil(usual.settings.ttlMs / 2));
  const client = { callers: [{ delayMs: 0, resources: [SECOND_RESOURCE] }] };
  const holder = planWorker(HOLDER, usual.settings, { startWhen: at(0), waitMs: workMs, workMs, client });
  return { ...usual, workers: [holder], faults: [], staging: [], limitMs: 10 * WORK_MS };
}

/** A leader election has one key for all names. An adapter that remembers only its last lease leaves a key behind. */
function hasHeldBoth(run: CompletedRun): boolean {
  const releasedSeq = eventsOf(run, "release-invoked")[0]?.seq ?? 0;
  const grants = eventsOf(run, "acquire-granted").filter(({ seq }) => seq < releasedSeq);
  const written = new Set(eventsAmong(run, ["key-set", "key-changed"]).map(({ resource }) => resource));
  return grants.length === 2 && written.size === 2 && !hasEvent(run, "key-found");
}
