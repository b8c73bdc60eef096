/**
 * A worker's process: clocks, timers and incoming messages. While it is stopped, these queue up. On resume, either
 * timers or messages go first, at random unless the fault says which, because a real machine guarantees no order.
 */
import { SuspendWatch } from "../../../../../src/internal.ts";
import type { FaultOf } from "../../../../model/faults/fault.ts";
import type { WorkerId } from "../../../../model/history/event.ts";
import { NodeClock } from "../../../../evidence/keys/node-clock.ts";
import type { RandomStream } from "../../../../model/random-stream.ts";
import {
  type Callback,
  ceilToGrain,
  type EventQueue,
  type QueueEvent,
  instantAt,
  instantsWithin,
} from "../event-queue.ts";

type ResumeWith = FaultOf<"pause-worker">["resumeWith"];

/** A clock as a procedure of the process reads it. */
export interface ProcessClock {
  nowMs(): number;
  /** Run time at which the clock shows `clockMs`; `Infinity` while the clock is stopped. */
  runTimeMs(clockMs: number): number;
  /** Sets a timer for `clockMs`. */
  at(clockMs: number, sleeper: Callback | Sleeper): void;
}

export interface VirtualProcessParts {
  readonly id: WorkerId;
  readonly queue: EventQueue;
  readonly random: RandomStream;
}

/** Each process clock has a random origin, so times of different processes are not comparable. */
const CLOCK_ORIGIN_MAX_MS = 100_000;
const CLOCK_RESOLUTION_MS = 1e-6;
/** Minimum number of timers kept before fired ones are removed. */
const TIMERS_LEAST = 32;

export class VirtualProcess implements ProcessClock {
  readonly id: WorkerId;
  readonly #queue: EventQueue;
  readonly #random: RandomStream;
  readonly #monotonic = new NodeClock();
  readonly #wall = new NodeClock();
  /** Time since boot: like the monotonic clock, but it includes suspensions. */
  readonly #boot = new NodeClock();
  #rate = 1;
  #isPaused = false;
  #isSuspended = false;
  #suspendedAtBootMs = 0;
  #isDead = false;
  /** The queue that runs first on resume; random if unset. */
  #resumeWith: ResumeWith;
  /** Rescheduled whenever a clock changes. */
  #timers: Timer[] = [];
  #sweepAtCount = TIMERS_LEAST;
  /** Work deferred while the process is stopped: interrupted steps, due timers and messages. */
  #held: Callback[] = [];
  #dueTimers: Callback[] = [];
  #arrivals: Callback[] = [];
  readonly #clockListeners = new Set<() => void>();

  constructor({ id, queue, random }: VirtualProcessParts) {
    this.id = id;
    this.#queue = queue;
    this.#random = random.fork("resumption");
    const originMs = instantAt(random.fork("clock").below(instantsWithin(CLOCK_ORIGIN_MAX_MS)));
    this.#monotonic.jump(0, originMs);
    this.#wall.jump(0, originMs);
    this.#boot.jump(0, originMs);
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  get isSuspended(): boolean {
    return this.#isSuspended;
  }

  get isRunning(): boolean {
    return !(this.#isPaused || this.#isSuspended || this.#isDead);
  }

  /** The monotonic clock, which stops during a suspension. */
  nowMs(): number {
    return this.#monotonic.wallMs(this.#queue.nowMs);
  }

  /** The wall clock, which can be stepped and runs during a suspension. */
  wallMs(): number {
    return this.#wall.wallMs(this.#queue.nowMs);
  }

  /** The wall clock for procedures that use it. As in real programs, their timers run on the monotonic clock. */
  get wallClock(): ProcessClock {
    return {
      nowMs: () => this.wallMs(),
      runTimeMs: (clockMs) => this.#wall.reachesMs(clockMs),
      at: (clockMs, sleeper) => {
        const processMs = this.#after(clockMs - this.wallMs());
        this.#set({ clockMs, processMs, countsSuspensions: false, sleeper });
      },
    };
  }

  /** The coordinator's clock with suspend detection. Timers that came due during a suspension fire on resume. */
  get noticingClock(): ProcessClock {
    const watch = new SuspendWatch({
      monotonicMs: () => this.nowMs(),
      wallMs: () => this.wallMs(),
      bootMs: () => this.bootMs(),
    });
    /** Offset from the boot clock at the last read; suspensions are rounded up. */
    let aheadMs = 0;
    const nowMs = (): number => {
      const shownMs = this.nowMs() + watch.suspendedMs(this.nowMs());
      aheadMs = shownMs - this.bootMs();
      return shownMs;
    };
    return {
      nowMs,
      runTimeMs: (clockMs) => this.#boot.reachesMs(clockMs - aheadMs),
      at: (clockMs, sleeper) => {
        const processMs = this.#after(clockMs - nowMs());
        this.#set({ clockMs, processMs, countsSuspensions: true, sleeper });
      },
    };
  }

  /** Run time at which the monotonic clock shows `processMs`; `Infinity` while it is stopped. */
  runTimeMs(processMs: number): number {
    return this.#monotonic.reachesMs(processMs);
  }

  /** Sets a timer on the monotonic clock. */
  at(processMs: number, sleeper: Callback | Sleeper): void {
    this.#set({ clockMs: processMs, processMs, countsSuspensions: false, sleeper });
  }

  /** Delivers a message now, or on resume. */
  receive(callback: Callback): void {
    if (this.isRunning) callback();
    else if (!this.#isDead) this.#arrivals.push(callback);
  }

  /** Defers an interrupted step until the process resumes. */
  hold(callback: Callback): void {
    if (!this.#isDead) this.#held.push(callback);
  }

  pause(resumeWith?: ResumeWith): void {
    if (this.#isDead) return;
    this.#isPaused = true;
    this.#resumeWith = resumeWith;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#proceed();
  }

  /** Suspends the machine and its monotonic clock. */
  suspend(): void {
    if (this.#isDead || this.#isSuspended) return;
    this.#isSuspended = true;
    this.#suspendedAtBootMs = this.bootMs();
    this.#changeClock(() => this.#monotonic.setRate(this.#queue.nowMs, 0));
  }

  wake(): void {
    if (!this.#isSuspended) return;
    this.#isSuspended = false;
    const suspendedMs = this.bootMs() - this.#suspendedAtBootMs;
    for (const timer of this.#timers) if (timer.countsSuspensions) timer.processMs -= suspendedMs;
    this.#changeClock(() => this.#monotonic.setRate(this.#queue.nowMs, this.#rate));
    this.#notifyListeners();
    this.#proceed();
  }

  /** Steps the wall clock; the monotonic one is never stepped. */
  jumpWall(byMs: number): void {
    this.#wall.jump(this.#queue.nowMs, byMs);
    this.#notifyListeners();
  }

  /** Changes how fast the machine's clocks run; 1 is exact. */
  setClockRate(rate: number): void {
    this.#rate = rate;
    this.#wall.setRate(this.#queue.nowMs, rate);
    this.#boot.setRate(this.#queue.nowMs, rate);
    if (this.#isSuspended) return;
    this.#changeClock(() => this.#monotonic.setRate(this.#queue.nowMs, rate));
    this.#notifyListeners();
  }

  /** Subscribes to changes of the mapping from process time to run time. @returns the unsubscribe function. */
  onClockMoved(listener: () => void): () => void {
    this.#clockListeners.add(listener);
    return () => this.#clockListeners.delete(listener);
  }

  kill(): void {
    this.#isDead = true;
    this.#held = [];
    this.#dueTimers = [];
    this.#arrivals = [];
    this.#timers = [];
  }

  /** Monotonic time after a delay. A positive delay is never lost to rounding. */
  #after(delayMs: number): number {
    return this.nowMs() + (delayMs > 0 ? Math.max(delayMs, CLOCK_RESOLUTION_MS) : 0);
  }

  bootMs(): number {
    return this.#boot.wallMs(this.#queue.nowMs);
  }

  #set(set: TimerSetting): void {
    const timer = new Timer(this, set);
    if (this.#timers.length >= this.#sweepAtCount) {
      this.#timers = this.#timers.filter(({ isSet }) => isSet);
      this.#sweepAtCount = Math.max(TIMERS_LEAST, 2 * this.#timers.length);
    }
    this.#timers.push(timer);
    const atMs = ceilToGrain(this.runTimeMs(timer.processMs));
    // No timer fires while the clock is stopped.
    if (atMs === Infinity) return;
    // After a rate change, a deadline can lie a rounding error ahead of the clock. Firing in the same instant would
    // make the caller set the same timer again, for ever.
    const isEarly = atMs <= this.#queue.nowMs && this.nowMs() < timer.processMs;
    this.#queue.at(isEarly ? ceilToGrain(this.#queue.nowMs) + instantAt(1) : atMs, timer);
  }

  #proceed(): void {
    if (!this.isRunning) return;
    const [held, timers, arrivals] = [this.#held, this.#dueTimers, this.#arrivals];
    const timersFirst =
      this.#resumeWith === undefined ? this.#random.boolean() : this.#resumeWith === "timers";
    this.#held = [];
    this.#dueTimers = [];
    this.#arrivals = [];
    for (const callback of held) this.#runOrDefer(callback);
    // The interrupted steps may have set timers that are already due.
    const due = timersFirst ? [...timers, ...this.#takeOverdue()] : timers;
    for (const callback of timersFirst ? [...due, ...arrivals] : [...arrivals, ...due])
      this.#runOrDefer(callback);
  }

  #takeOverdue(): readonly Callback[] {
    const overdue = this.#timers.filter(({ isSet, processMs }) => isSet && processMs <= this.nowMs());
    for (const timer of overdue) timer.isSet = false;
    return overdue
      .toSorted((left, right) => left.processMs - right.processMs)
      .map((timer) => () => timer.wake());
  }

  /** An earlier callback may have stopped the process again. */
  #runOrDefer(callback: Callback): void {
    if (this.isRunning) callback();
    else this.hold(callback);
  }

  onTimer(timer: Timer): void {
    timer.isSet = false;
    if (this.isRunning) timer.wake();
    else if (!this.#isDead) this.#dueTimers.push(() => timer.wake());
  }

  #changeClock(move: () => void): void {
    move();
    const timers = this.#timers.filter(({ isSet }) => isSet);
    this.#timers = [];
    for (const timer of timers) {
      timer.isSet = false;
      this.#set(timer);
    }
  }

  #notifyListeners(): void {
    for (const listener of this.#clockListeners) listener();
  }
}

/** A timer target, which saves allocating a closure on hot paths. */
export interface Sleeper {
  /** @param clockMs the time that the timer was set for. */
  wakeAt(clockMs: number): void;
}

interface TimerSetting {
  /** Due time on the clock that set the timer. */
  readonly clockMs: number;
  /** Due time on the monotonic clock. */
  readonly processMs: number;
  /** Time spent suspended counts towards the delay. */
  readonly countsSuspensions: boolean;
  readonly sleeper: Callback | Sleeper;
}

export interface TimerOwner {
  onTimer(timer: Timer): void;
}

/** A timer, which is also its own queue event. */
export class Timer implements TimerSetting, QueueEvent {
  readonly #owner: TimerOwner;
  readonly clockMs: number;
  processMs: number;
  readonly countsSuspensions: boolean;
  readonly sleeper: Callback | Sleeper;
  /** False once fired or replaced. */
  isSet = true;

  constructor(owner: TimerOwner, set: TimerSetting) {
    this.#owner = owner;
    this.clockMs = set.clockMs;
    this.sleeper = set.sleeper;
    this.processMs = set.processMs;
    this.countsSuspensions = set.countsSuspensions;
  }

  fire(): void {
    if (this.isSet) this.#owner.onTimer(this);
  }

  wake(): void {
    if (typeof this.sleeper === "function") this.sleeper();
    else this.sleeper.wakeAt(this.clockMs);
  }
}
