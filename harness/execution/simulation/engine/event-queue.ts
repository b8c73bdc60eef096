/**
 * The event queue and only clock of a simulated run. Events are ordered by time, then by insertion.
 *
 * Near events form a sorted linked list. A new event usually belongs just after the previous one, so insertion
 * starts there. Far events, mostly obsolete timeouts, stay unsorted until the list is empty.
 */
import { InfrastructureError } from "../../../model/errors.ts";

/** Bound on pending events, which stops a runaway simulation. */
const PENDING_MAX = 2 ** 15;
/** Events more than this after the earliest one count as far. */
const SOON_MS = 100;

export type Callback = () => void;

/** An event object, which saves allocating a closure on hot paths. */
export interface QueueEvent {
  fire(): void;
}

interface Planned {
  readonly atMs: number;
  readonly event: Callback | QueueEvent;
  next: Planned | undefined;
}

export class EventQueue {
  #first: Planned | undefined;
  /** The most recently inserted entry, while it is in the list. */
  #latest: Planned | undefined;
  /** Events at or after `#farFromMs`, in insertion order. */
  #far: Planned[] = [];
  #farFromMs = SOON_MS;
  #size = 0;
  #nowMs = 0;

  /** True time since the start of the run. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** Time of the next event; `Infinity` if there is none. */
  get nextAtMs(): number {
    if (this.#first === undefined) this.#fetchFar();
    return this.#first === undefined ? Infinity : this.#first.atMs;
  }

  /** Schedules an event. A time in the past means now, after the events already due. */
  at(atMs: number, event: Callback | QueueEvent): void {
    if (this.#size === PENDING_MAX) {
      throw new InfrastructureError(
        `The simulation exceeded ${PENDING_MAX} pending events: the lock loops, or the plan needs fewer workers.`,
      );
    }
    this.#size += 1;
    const planned = { atMs: Math.max(atMs, this.#nowMs), event, next: undefined };
    if (planned.atMs < this.#farFromMs) this.#insert(planned);
    else this.#far.push(planned);
  }

  /** Runs the next event. The queue must not be empty. */
  step(): void {
    if (!this.stepBefore(Infinity)) throw new Error("the event queue is empty");
  }

  /** Runs the next event if it is due before `atMs`. @returns whether it ran. */
  stepBefore(atMs: number): boolean {
    if (this.#first === undefined) this.#fetchFar();
    const first = this.#first;
    if (first === undefined || first.atMs >= atMs) return false;
    this.#size -= 1;
    this.#first = first.next;
    if (this.#latest === first) this.#latest = undefined;
    this.#nowMs = first.atMs;
    const { event } = first;
    if (typeof event === "function") event();
    else event.fire();
    return true;
  }

  /** Moves the matching later events to `atMs`, in order, after the events already due then. */
  expedite(atMs: number, matches: (event: Callback | QueueEvent) => boolean): void {
    const expedited: Planned[] = [];
    const isLeft = (planned: Planned): boolean => {
      if (planned.atMs <= atMs || !matches(planned.event)) return true;
      expedited.push(planned);
      return false;
    };
    const soon: Planned[] = [];
    for (let planned = this.#first; planned !== undefined; planned = planned.next) soon.push(planned);
    const left = soon.filter(isLeft);
    this.#far = this.#far.filter(isLeft);
    for (const [index, planned] of left.entries()) planned.next = left[index + 1];
    this.#first = left[0];
    this.#latest = undefined;
    this.#size -= expedited.length;
    expedited.sort((left, right) => left.atMs - right.atMs);
    for (const { event } of expedited) this.at(atMs, event);
  }

  /** Advances the clock. No event may be due before `atMs`. */
  passTo(atMs: number): void {
    if (atMs > this.nextAtMs) throw new Error(`an event at ${this.nextAtMs} would be skipped`);
    this.#nowMs = Math.max(this.#nowMs, atMs);
  }

  /** Inserts after every event with the same or an earlier time. */
  #insert(planned: Planned): void {
    const { atMs } = planned;
    let before = this.#latest;
    if (before === undefined || before.atMs > atMs) before = this.#first;
    this.#latest = planned;
    if (before === undefined || before.atMs > atMs) {
      planned.next = this.#first;
      this.#first = planned;
      return;
    }
    let after = before.next;
    while (after !== undefined && after.atMs <= atMs) {
      before = after;
      after = after.next;
    }
    planned.next = after;
    before.next = planned;
  }

  /** Refills the empty list with the earliest far events. */
  #fetchFar(): void {
    const far = this.#far;
    if (far.length === 0) return;
    let firstAtMs = Infinity;
    for (const { atMs } of far) firstAtMs = Math.min(firstAtMs, atMs);
    this.#farFromMs = firstAtMs + SOON_MS;
    this.#far = [];
    for (const planned of far) {
      if (planned.atMs < this.#farFromMs) this.#insert(planned);
      else this.#far.push(planned);
    }
  }
}

// Virtual time moves in eighths of a millisecond. These are exact in binary, so sums and comparisons do not round.

const GRAINS_PER_MS = 8;

/** The first instant that is not before `ms`: a timer is never early. */
export function ceilToGrain(ms: number): number {
  return Math.ceil(ms * GRAINS_PER_MS) / GRAINS_PER_MS;
}

/** Number of instants within `spanMs`, both ends included. */
export function instantsWithin(spanMs: number): number {
  return Math.floor(spanMs * GRAINS_PER_MS) + 1;
}

/** The instant number `index` after zero. */
export function instantAt(index: number): number {
  return index / GRAINS_PER_MS;
}
