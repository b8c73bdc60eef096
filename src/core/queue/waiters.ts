/**
 * The local FIFO queues, one per resource, as a pure data structure.
 *
 * A caller joins the queues of all its resources at once, and proceeds when it heads them all. It stays there while it
 * holds the lock. Locking in sorted order instead would let a caller that waits for `b` block `a`.
 *
 * Order has two exceptions: a blocked multi-resource waiter can be overtaken, and a caller that fails
 * for reasons of its own rejoins at the tail.
 */
import type { Failure } from "../acquisition.ts";
import { Notifier } from "../effects.ts";
import type { HandOff } from "./hand-off.ts";
import type { Lease } from "../lease.ts";
import { Polls } from "./polls.ts";
import { Queue, type QueueEntry } from "./queue.ts";
import { Renewals } from "./renewals.ts";
import { Slots } from "./slots.ts";
import { NO_STREAK, type Turns } from "./turns.ts";

/** The limit on waiters and holders together. */
export const WAITERS_MAX = 100_000;
/** The number of tickets at which sweeps for expired locks begin. */
const SWEEP_LEAST = 1_000;
/** Prevents a sweep on every call when the queues are nearly full. */
const SWEEP_PAUSE_MS = 1_000;
const NO_TICKETS: readonly Ticket[] = [];

/** The queues of one coordinator. */
export class Waiters {
  /** Absent if the coordinator does not take turns with other processes. */
  readonly turns: Turns | undefined;
  /** Whether a pause for other processes would never end, as under a test's fake timers. */
  readonly isClockFrozen: () => boolean;
  readonly polls = new Polls();
  readonly renewals = new Renewals();
  /** For the first attempts of callers that can wait. A burst of 10,000 at once would hold up the renewals for seconds. */
  readonly firstAttempts = new Slots();
  readonly #queues = new Map<string, Queue<Ticket>>();
  /** Resumed locks, which have no place in a queue. */
  #resumed: Lease[] = [];
  #lateCount = 0;
  #ticketCount = 0;
  /** The number of multi-resource tickets. */
  #severalCount = 0;
  #sweepAtCount = SWEEP_LEAST;
  #sweepFromMs = -Infinity;
  #isClosed = false;

  constructor(turns?: Turns, isClockFrozen: () => boolean = () => false) {
    this.isClockFrozen = isClockFrozen;
    this.turns = turns;
  }

  /** A ticket in no queue, for a resumed lock. Local callers wait for that as for the lock of another process. */
  outside(lease: Lease): Ticket {
    // Sweeps when the count reaches a power of two, so that many held locks do not make a resume slow.
    const isDue = Number.isInteger(Math.log2(this.#resumed.push(lease)));
    if (isDue) this.#resumed = this.#resumed.filter((one) => !one.isOver(lease.grantedAtMs ?? 0));
    const ticket = new Ticket([], this.#queueOf);
    ticket.hasLeft = true;
    return ticket;
  }

  /** @returns `undefined` if the queues are full. */
  enter(resources: readonly string[]): Ticket | undefined {
    if (this.#ticketCount >= WAITERS_MAX) return undefined;
    this.#ticketCount += 1;
    if (resources.length > 1) this.#severalCount += 1;
    return new Ticket(resources, this.#queueOf);
  }

  readonly #queueOf = (resource: string): Queue<Ticket> => {
    const standing = this.#queues.get(resource);
    if (standing !== undefined) return standing;
    const queue = new Queue<Ticket>(resource);
    this.#queues.set(resource, queue);
    return queue;
  };

  /** The head of a queue in which the ticket still waits, if there is one. */
  blockerOf(ticket: Ticket): Ticket | undefined {
    for (const { ahead, queue } of ticket.places) if (ahead !== undefined) return queue.first?.caller;
    return undefined;
  }

  get hasMultiResourceWaiters(): boolean {
    return this.#severalCount > 0;
  }

  /** Moves the ticket to the head if every waiter ahead of it may be overtaken. */
  overtakeBlocked(ticket: Ticket, nowMs: number): void {
    mayBeOvertaken(ticket, nowMs);
    // Checking the heads first usually avoids a scan.
    const isStopped = ({ queue, ahead }: QueueEntry<Ticket>): boolean =>
      ahead !== undefined && queue.first !== undefined && !mayBeOvertaken(queue.first.caller, nowMs);
    if (ticket.places.some(isStopped)) return;
    const passed: Ticket[] = [];
    for (const { queue, ahead } of ticket.places) {
      if (ahead === undefined) continue;
      for (let place = queue.first; place !== undefined && place.caller !== ticket; place = place.behind) {
        if (!mayBeOvertaken(place.caller, nowMs)) return;
        passed.push(place.caller);
      }
    }
    for (const { blockage } of passed) blockage?.pass();
    for (const place of ticket.places) place.queue.lead(place);
  }

  /** The ticket of a lease's holder. */
  holderOf({ resource, value }: Lease): Ticket | undefined {
    const first = this.#queues.get(resource)?.first?.caller;
    return first?.lease?.value === value ? first : undefined;
  }

  /** The owner value of the local holder of a resource, if there is one. */
  valueHeldOn(resource: string): string | undefined {
    return this.#queues.get(resource)?.first?.caller.lease?.value;
  }

  /** The waiter that is next in every queue and wants exactly the same resources, if any. */
  successorOf(ticket: Ticket): Ticket | undefined {
    const next = this.after(ticket);
    const [successor] = next;
    if (successor === undefined || next.length !== ticket.resources.length) return undefined;
    const wantsTheSame = successor.resources.length === ticket.resources.length;
    return wantsTheSame && next.every((one) => one === successor) ? successor : undefined;
  }

  /** Marks a waiter as timed out. */
  makeLate(ticket: Ticket): void {
    if (ticket.isLate) return;
    ticket.isLate = true;
    this.#lateCount += 1;
    for (const { queue } of ticket.places) (queue.late ??= new Set()).add(ticket);
  }

  /** The timed-out waiters that await this ticket's attempt. */
  lateBehind(ticket: Ticket): readonly Ticket[] {
    if (this.#lateCount === 0) return NO_TICKETS;
    const late = new Set(ticket.places.flatMap(({ queue }) => [...(queue.late ?? NO_TICKETS)]));
    late.delete(ticket);
    return [...late];
  }

  /**
   * Whether the waiter must wake at the holder's deadline. Normally only the next one does: waking thousands would
   * stall the process.
   */
  watches({ places }: Ticket): boolean {
    return this.hasMultiResourceWaiters || places.some(({ queue, ahead }) => ahead === queue.first);
  }

  /** The waiters directly behind this head. */
  after(ticket: Ticket): readonly Ticket[] {
    const nextOnes: Ticket[] = [];
    for (const { ahead, behind } of ticket.places) {
      if (ahead === undefined && behind !== undefined) nextOnes.push(behind.caller);
    }
    return nextOnes;
  }

  /** Removes a ticket; idempotent. Returns the waiters to wake. */
  leave(ticket: Ticket): readonly Ticket[] {
    if (ticket.hasLeft) return NO_TICKETS;
    ticket.hasLeft = true;
    this.#ticketCount -= 1;
    if (ticket.resources.length > 1) this.#severalCount -= 1;
    if (ticket.isLate) this.#lateCount -= 1;
    // Breaks the chain of blockers, which would leak memory.
    ticket.blockage = undefined;
    const wasAtHead = this.blockerOf(ticket) === undefined;
    const nextOnes: Ticket[] = [];
    const add = (next: QueueEntry<Ticket> | undefined): void => {
      if (next !== undefined && !nextOnes.includes(next.caller)) nextOnes.push(next.caller);
    };
    for (const place of ticket.places) {
      const { queue, ahead, behind } = place;
      const wasFirstOrSecond = ahead?.ahead === undefined;
      queue.leave(place);
      queue.late?.delete(ticket);
      if (queue.first === undefined) this.#queues.delete(queue.resource);
      if (wasFirstOrSecond) add(behind);
    }
    // A waiter behind blocked ones may proceed, now that the ticket has left all its queues.
    if (wasAtHead) for (const { queue } of ticket.places) add(firstNotKept(queue.first));
    return this.#isClosed ? NO_TICKETS : nextOnes;
  }

  /** Whether a sweep for expired, unreleased locks is due. */
  wantsSweep(nowMs: number): boolean {
    return this.#ticketCount >= this.#sweepAtCount && nowMs >= this.#sweepFromMs;
  }

  /**
   * Removes the tickets of ended locks, and returns the waiters to wake. The next sweep is due at twice the remaining
   * count.
   */
  sweep(nowMs: number): readonly Ticket[] {
    const over: Ticket[] = [];
    // Only the head can hold the resource.
    for (const { first } of this.#queues.values())
      if (first?.caller.isOver(nowMs) === true) over.push(first.caller);
    const nextOnes = over.flatMap((ticket) => this.leave(ticket));
    this.#sweepAtCount = Math.min(Math.max(SWEEP_LEAST, 2 * this.#ticketCount), WAITERS_MAX);
    this.#sweepFromMs = nowMs + SWEEP_PAUSE_MS;
    return nextOnes;
  }

  /** Stops waking waiters; the driver interrupts them. */
  close(): void {
    this.#isClosed = true;
  }

  /** Whether any lock of this coordinator is still valid. */
  hasHolder(nowMs: number): boolean {
    const isHeld = (lease: Lease | undefined): boolean => lease?.isOver(nowMs) === false;
    for (const { first } of this.#queues.values()) if (isHeld(first?.caller.lease)) return true;
    return this.#resumed.some(isHeld);
  }

  /** The number of waiters and holders. */
  get size(): number {
    return this.#ticketCount;
  }
}

function firstNotKept(from: QueueEntry<Ticket> | undefined): QueueEntry<Ticket> | undefined {
  let place = from;
  while (place !== undefined && isKept(place.caller)) place = place.behind;
  return place;
}

/** One caller's position in the queues of all its resources. */
export class Ticket extends Notifier {
  readonly resources: readonly string[];
  /** One entry per resource, in order. */
  readonly places: readonly QueueEntry<Ticket>[];
  /** The requested TTL, on which the length of its rounds depends. */
  ttlMs = 0;
  /** Set once granted. */
  lease: Lease | undefined;
  /** The latest failure, while the caller retries. */
  latestFailure: Failure | undefined;
  /** A failure shared by the head of the queue. */
  sharedFailure: Failure | undefined;
  /** The value offered by the previous holder. */
  handOff: HandOff | undefined;
  /** The length and the start of the current streak of hand-offs. */
  handOffCount = 0;
  streakStartedAtMs: number | undefined;
  /** The duration of the streak that just ended, in milliseconds. If set, the caller pauses first. */
  stepsBackAfterMs: number | undefined;
  /** The time for which earlier local holders had the resources without a pause. */
  streak = NO_STREAK;
  /** Set for a blocked multi-resource waiter. */
  blockage: Blockage<Ticket> | undefined;
  /** Timed out, and awaiting the head's current attempt. */
  isLate = false;
  hasLeft = false;

  constructor(resources: readonly string[], queueOf: (resource: string) => Queue<Ticket>) {
    super();
    this.resources = resources;
    this.places = resources.map((resource) => queueOf(resource).enter(this));
  }

  /** Whether its lease was lost or expired. A released one leaves the queue by itself. */
  isOver(nowMs: number): boolean {
    const { lease } = this;
    return lease !== undefined && (lease.ending === "lost" || nowMs >= lease.deadlineMs);
  }
}

/**
 * Records the current blocker, and returns whether others may overtake. This avoids a deadlock when the holder of one
 * of the waiter's resources asks for another of them.
 */
function mayBeOvertaken(ticket: Ticket, nowMs: number): boolean {
  if (ticket.places.length === 1 || ticket.lease !== undefined) return false;
  if (!isKeptAsBefore(ticket)) {
    const keeper = firstKeeperOf(ticket);
    if (keeper === undefined) return false;
    ticket.blockage ??= new Blockage();
    ticket.blockage.startedBy(keeper, nowMs);
  }
  return ticket.blockage?.mayBeOvertaken(nowMs) === true;
}

/** Whether a multi-resource waiter is blocked in any of its queues. */
export function isKept(ticket: Ticket): boolean {
  if (ticket.places.length === 1 || ticket.lease !== undefined) return false;
  return isKeptAsBefore(ticket) || firstKeeperOf(ticket) !== undefined;
}

/** Avoids a search: a blocker stays ahead until it leaves. */
function isKeptAsBefore({ blockage }: Ticket): boolean {
  return blockage?.keeper !== undefined && !blockage.keeper.hasLeft && keeps(blockage.keeper);
}

function firstKeeperOf({ places }: Ticket): Ticket | undefined {
  for (const place of places) {
    const keeper = keeperAt(place);
    if (keeper !== undefined) return keeper;
  }
  return undefined;
}

/** The head of the queue, if it holds the resource or found it held by another process. */
function keeperAt({ queue, ahead }: QueueEntry<Ticket>): Ticket | undefined {
  const first = ahead === undefined ? undefined : queue.first?.caller;
  return first !== undefined && keeps(first) ? first : undefined;
}

function keeps({ lease, latestFailure }: Ticket): boolean {
  return lease !== undefined || latestFailure?.code === "contended";
}

/** A blocked multi-resource waiter can be overtaken after this many milliseconds. */
export const OVERTAKE_AFTER_MS = 500;
/** The delay doubles with each blocker behind which the waiter was overtaken, to prevent starvation. */
const DOUBLINGS_MAX = 6;

/** The ticket that blocks a waiter, and when the waiter can be overtaken. */
export class Blockage<Keeper> {
  keeper: Keeper | undefined;
  #passFromMs = 0;
  #wasPassed = false;
  #passedCount = 0;

  /** Records a new blocker. */
  startedBy(keeper: Keeper, nowMs: number): void {
    if (this.#wasPassed) this.#passedCount += 1;
    this.#wasPassed = false;
    this.keeper = keeper;
    this.#passFromMs = nowMs + OVERTAKE_AFTER_MS * 2 ** Math.min(this.#passedCount, DOUBLINGS_MAX);
  }

  mayBeOvertaken(nowMs: number): boolean {
    return nowMs >= this.#passFromMs;
  }

  pass(): void {
    this.#wasPassed = true;
  }
}
