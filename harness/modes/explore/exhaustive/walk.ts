/**
 * Exhaustive depth-first search. The history of each schedule determines the next choices. Faults and message
 * fates are added in order, so no schedule is visited twice.
 */
import { simulate } from "../../../execution/simulation/engine/simulated-run.ts";
import { type Fault, type FaultKind, faultTargets } from "../../../model/faults/fault.ts";
import type { Trigger } from "../../../model/faults/trigger.ts";
import type { HistoryEvent } from "../../../model/history/event.ts";
import { eventsOf } from "../../../model/history/events-of.ts";
import { isGuardKey } from "../../../evidence/keys/guard-silences.ts";
import type { History } from "../../../model/history/history.ts";
import type { MessagePlan, RunPlan } from "../../../model/plan/run-plan.ts";
import { findIn } from "../check-schedule.ts";
import type { Bound, StartTally } from "./bound.ts";
import { type Choice, faultMenu, planOf } from "./small-world.ts";

export interface Visit {
  readonly plan: RunPlan;
  readonly history: History;
}

const AT_START = { kind: "at", atMs: 0 } as const;
const NOTHING: Pick<Choice, "faults" | "messageFaults"> = { faults: [], messageFaults: [] };

/**
 * Start times for the second worker: zero, and each event boundary of the first worker's solo run. Starts with
 * equivalent histories count once.
 */
export function startsOf(bound: Bound): readonly Choice["start"][] {
  const both = planOf({ start: AT_START, ...NOTHING }, bound);
  const alone = { ...both, workers: both.workers.slice(0, 1) };
  const starts = [AT_START, ...boundariesOf(simulate(alone).events).map(({ when }) => when)];
  const distinct = new Map<string, Choice["start"]>();
  for (const start of starts) {
    const { events } = simulate(planOf({ start, ...NOTHING }, bound));
    const key = canonicalEvents(events);
    if (!distinct.has(key)) distinct.set(key, start);
  }
  return [...distinct.values()];
}

/** Canonical form of a history, ignoring order within an instant. */
function canonicalEvents(events: readonly HistoryEvent[]): string {
  return events
    .map(({ seq: _place, ...event }) => JSON.stringify(event))
    .sort()
    .join();
}

/** All schedules with this start of the second worker. */
export function* walkFrom(start: Choice["start"], bound: Bound): Generator<Visit, void, void> {
  const walk = new Walk(bound);
  yield* walk.addFaults({ start, ...NOTHING }, -1);
}

type MessageFault = MessagePlan["unprompt"][number];

const ORDERS = ["overtaken"] as const;
const LATE_OR_LOST = ["late", "lost"] as const;
const isLateOrLost = ({ fate }: MessageFault): boolean => fate !== "overtaken";

class Walk {
  readonly #bound: Bound;
  readonly #menu: readonly Fault[];

  constructor(bound: Bound) {
    this.#bound = bound;
    this.#menu = faultMenu(bound);
  }

  /** @param fromSeq the trigger event of the last fault; new faults come after it. */
  *addFaults(choice: Choice, fromSeq: number): Generator<Visit, void, void> {
    const { faultsMax } = this.#bound;
    const executed = yield* this.#addMessages(choice, 0);
    if (choice.faults.length >= faultsMax) return;
    const id = `f${choice.faults.length + 1}`;
    for (const boundary of boundariesOf(executed, fromSeq)) {
      const { when, after } = boundary;
      for (const fault of this.#menu.filter((each) => isDistinctFor(each, boundary))) {
        yield* this.addFaults({ ...choice, faults: [...choice.faults, { id, when, fault }] }, after.seq);
      }
    }
  }

  /** @returns the events of the choice itself. */
  *#addMessages(choice: Choice, fromMessage: number): Generator<Visit, readonly HistoryEvent[], void> {
    const plan = planOf(choice, this.#bound);
    const run = simulate(plan);
    yield { plan, history: run };
    const isFull = choice.messageFaults.filter(isLateOrLost).length >= this.#bound.lateOrLostMax;
    const overtakable = new Set(this.#bound.everyOrder ? run.overtakable : []);
    for (let message = fromMessage; message < run.messageCount; message += 1) {
      const fates = [...(overtakable.has(message) ? ORDERS : []), ...(isFull ? [] : LATE_OR_LOST)];
      for (const fate of fates) {
        const messageFaults = [...choice.messageFaults, { message, fate }];
        yield* this.#addMessages({ ...choice, messageFaults }, message + 1);
      }
    }
    return run.events;
  }
}

export interface WalkTask {
  readonly bound: Bound;
  /** Index into `startsOf(bound)`. */
  readonly startIndex: number;
}

const PROGRESS_EACH = 500;

/**
 * Searches from one start for safety violations and aborted runs.
 *
 * @param onProgress receives the number of schedules run since its last call.
 */
export function walkStart({ bound, startIndex }: WalkTask, onProgress: (count: number) => void): StartTally {
  const start = startsOf(bound)[startIndex];
  let scheduleCount = 0;
  let vacuousCount = 0;
  const faults: Partial<Record<FaultKind, number>> = {};
  if (start === undefined) return { scheduleCount, vacuousCount, faults, failed: undefined };
  for (const { plan, history } of walkFrom(start, bound)) {
    scheduleCount += 1;
    const { finding, isVacuous } = findIn(history, plan, bound.failOn);
    if (isVacuous) vacuousCount += 1;
    for (const kind of appliedKinds(history, plan)) faults[kind] = (faults[kind] ?? 0) + 1;
    if (finding !== undefined) return { scheduleCount, vacuousCount, faults, failed: plan };
    if (scheduleCount % PROGRESS_EACH === 0) onProgress(PROGRESS_EACH);
  }
  return { scheduleCount, vacuousCount, faults, failed: undefined };
}

function appliedKinds(history: History, { faults }: RunPlan): readonly FaultKind[] {
  const applied = new Set(eventsOf(history, "fault-applied").map(({ fault }) => fault));
  return faults.filter(({ id }) => applied.has(id)).map(({ fault }) => fault.kind);
}

/** The point right after an event, as a trigger. */
export interface Boundary {
  readonly when: Trigger;
  readonly after: HistoryEvent;
  /** Nothing more happens in this instant. */
  readonly isLastOfInstant: boolean;
}

const LAB_KINDS: ReadonlySet<string> = new Set(["fault-applied", "fault-healed"]);

/** @param fromSeq returns only boundaries after this event. */
export function boundariesOf(events: readonly HistoryEvent[], fromSeq = -1): readonly Boundary[] {
  const counts = new Map<string, number>();
  const boundaries: Boundary[] = [];
  for (const [index, event] of events.entries()) {
    // Triggers do not fire after the timeline ends.
    if (event.kind === "story-ended") break;
    if (LAB_KINDS.has(event.kind)) continue;
    const names = {
      kind: event.kind,
      ...("worker" in event ? { worker: event.worker } : {}),
      ...("node" in event ? { node: event.node } : {}),
    };
    const key = JSON.stringify(names);
    const nth = (counts.get(key) ?? 0) + 1;
    counts.set(key, nth);
    // A guard is read and written in the same step as the lock.
    if (event.seq <= fromSeq || ("resource" in event && isGuardKey(event.resource))) continue;
    const isLastOfInstant = events[index + 1]?.atMs !== event.atMs;
    boundaries.push({ when: { kind: "after", event: names, nth }, after: event, isLastOfInstant });
  }
  return boundaries;
}

/**
 * Whether this boundary can differ from the next for a fault. Faults commute with simultaneous events on other
 * targets.
 */
function isDistinctFor(fault: Fault, { after, isLastOfInstant }: Boundary): boolean {
  if (isLastOfInstant) return true;
  const { nodes, workers } = faultTargets(fault);
  return (
    ("node" in after && nodes.includes(after.node)) || ("worker" in after && workers.includes(after.worker))
  );
}
