/** Adapters for Node.js: clock, random values, timers, warnings and asynchronous context. */
import process from "node:process";
import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import { randomFillSync } from "node:crypto";
import { uptime } from "node:os";
import { SuspendWatch } from "../core/suspend-watch.ts";
import type { Entropy, MonotonicClock, Timers } from "../ports/effect.ts";
import type { LockNode } from "../ports/node.ts";
import { afterInput, unref } from "./global-timers.ts";
import { IntrusiveSet, type SetMember } from "./intrusive-set.ts";
import { clearRealTimeout, isMockOnRealClock, setRealTimeout, TIMER_MAX_MS, unfaked } from "./real-timers.ts";
import type { World } from "./run.ts";

declare const navigator: { readonly userAgent?: string } | undefined;

/**
 * Cloudflare Workers reports Linux, but has no time since boot. Without suspension detection, each wait gets its own timer.
 * That runtime needs this, because it cancels a timer with the request that set it.
 */
const IS_WORKERD = typeof navigator === "object" && navigator.userAgent === "Cloudflare-Workers";

const NANOS_PER_MILLI = 1e6;
const MILLIS_PER_SECOND = 1e3;

/**
 * A monotonic clock that includes machine suspensions, so that locks expire during them.
 *
 * It uses `process.hrtime`, whose origin is machine-wide, and adds the suspensions that this process has detected.
 * Detection needs Linux; elsewhere the system's clock decides. `process` is imported because the global is a slow
 * getter.
 */
class SystemClock implements MonotonicClock {
  /** The suspended time that the latest `nowMs` included. */
  includedMs = 0;
  readonly #watch = process.platform === "linux" && !IS_WORKERD ? watchMachine() : undefined;

  nowMs(): number {
    const monotonicMs = readMonotonicMs();
    if (!this.notices) return monotonicMs;
    this.includedMs = this.#watch?.suspendedMs(monotonicMs) ?? 0;
    return monotonicMs + this.includedMs;
  }

  /** Like `nowMs`, but ignores a test's fake clock. A server's real clock is compared with this. */
  machineMs(): number {
    return this.notices ? this.nowMs() : readMonotonicMs(MACHINE_HRTIME) + this.includedMs;
  }

  get suspendedMs(): number {
    return this.notices ? (this.#watch?.suspendedMs(readMonotonicMs()) ?? 0) : 0;
  }

  /** Whether suspensions are detected. False under a fake clock. */
  get notices(): boolean {
    return this.#watch !== undefined && process.hrtime === MACHINE_HRTIME;
  }
}

const MACHINE_HRTIME = unfaked(process, "hrtime");

/** Whether a test controls time. The fake timers of Jest, Vitest and Sinon mark each function that they replace. */
export function isClockFaked(): boolean {
  return "clock" in process.hrtime;
}

function readMonotonicMs(hrtime: NodeJS.HRTime = process.hrtime): number {
  const [seconds, nanos] = hrtime();
  return seconds * MILLIS_PER_SECOND + nanos / NANOS_PER_MILLI;
}

function watchMachine(): SuspendWatch {
  return new SuspendWatch({
    monotonicMs: () => readMonotonicMs(MACHINE_HRTIME),
    wallMs: readWallMs,
    bootMs: () => uptime() * MILLIS_PER_SECOND,
  });
}

/** Milliseconds since 1970. It can jump, so no deadline may depend on it. */
export function readWallMs(): number {
  return Date.now();
}

export const systemClock = new SystemClock();

const VALUE_BYTES = 20;
const POOL_BYTES = VALUE_BYTES * 200;
const UINT32_BYTES = 4;
const UINT32_RANGE = 2 ** 32;

/** Cryptographic random bytes, drawn in pools: one system call serves some hundred values. */
class PooledEntropy implements Entropy {
  readonly #pool = Buffer.alloc(POOL_BYTES);
  #usedBytes = POOL_BYTES;

  value(): string {
    const from = this.#take(VALUE_BYTES);
    return this.#pool.toString("hex", from, from + VALUE_BYTES);
  }

  fraction(): number {
    return this.#pool.readUInt32LE(this.#take(UINT32_BYTES)) / UINT32_RANGE;
  }

  #take(byteCount: number): number {
    if (this.#usedBytes + byteCount > POOL_BYTES) {
      randomFillSync(this.#pool);
      this.#usedBytes = 0;
    }
    const from = this.#usedBytes;
    this.#usedBytes += byteCount;
    return from;
  }
}

export const systemEntropy: Entropy = new PooledEntropy();

/** The longest delay in noticing a deadline that passed during a suspension. */
const TICK_MS = 100;

interface Wait extends SetMember {
  group: IntrusiveSet<Wait>;
  readonly dueAtMs: number;
  readonly callback: () => void;
  readonly keepAlive: boolean;
  isCancelled: boolean;
}

interface SharedTimer {
  readonly handle: NodeJS.Timeout;
  /** Without suspended time, which Node's timers do not count. After a suspension, the timer is therefore not overdue. */
  readonly firesAtMs: number;
  keepsAlive: boolean;
}

/**
 * Multiplexes the waits of one coordinator on one Node timer. Most are cancelled within a millisecond, so a timer each
 * would dominate their cost.
 *
 * Node's timers stop during a suspension, so this one fires at least once per tick and checks the clock. Distant waits
 * are scanned only once per tick.
 */
export class SystemTimers implements Timers {
  readonly #soon = new IntrusiveSet<Wait>();
  /** Waits due at or after `#laterFromMs`, the time of their next scan. */
  readonly #later = new IntrusiveSet<Wait>();
  #laterFromMs = 0;
  #keepAliveCount = 0;
  #timer: SharedTimer | undefined;
  #isClosed = false;

  after(delayMs: number, callback: () => void, options: { readonly keepAlive: boolean }): () => void {
    if (!systemClock.notices) return ownTimer(delayMs, callback, options.keepAlive);
    return this.at(systemClock.nowMs() + delayMs, callback, options);
  }

  at(dueAtMs: number, callback: () => void, { keepAlive }: { readonly keepAlive: boolean }): () => void {
    if (!systemClock.notices) return ownTimer(dueAtMs - systemClock.nowMs(), callback, keepAlive);
    const group = dueAtMs < this.#laterFromMs ? this.#soon : this.#later;
    const wait: Wait = { dueAtMs, callback, keepAlive, group, isCancelled: false, place: undefined };
    group.add(wait);
    if (keepAlive) this.#keepAliveCount += 1;
    // Never re-arm an overdue timer: under load it would be postponed for ever.
    if (this.#timer === undefined || dueAtMs - systemClock.includedMs < this.#timer.firesAtMs) {
      this.#arm(systemClock.nowMs(), wait.dueAtMs);
    } else if (keepAlive && !this.#timer.keepsAlive) {
      this.#timer.keepsAlive = true;
      this.#timer.handle.ref();
    }
    return () => {
      wait.isCancelled = true;
      this.#remove(wait);
      if (this.#isClosed && this.#isIdle) this.#disarm();
      // The next wait usually follows at once, and a new timer costs more than one that fires in vain.
      if (this.#keepAliveCount > 0 || this.#timer?.keepsAlive !== true) return;
      this.#timer.keepsAlive = false;
      this.#timer.handle.unref();
    };
  }

  /** From now on, the timer ends with the last wait. A lock that is still held keeps the wait for its deadline. */
  close(): void {
    this.#isClosed = true;
    if (this.#isIdle) this.#disarm();
  }

  get #isIdle(): boolean {
    return this.#soon.size === 0 && this.#later.size === 0;
  }

  #remove(wait: Wait): void {
    if (wait.place === undefined) return;
    wait.group.delete(wait);
    if (wait.keepAlive) this.#keepAliveCount -= 1;
  }

  #arm(nowMs: number, dueAtMs: number): void {
    this.#disarm();
    const firesAtMs = Math.min(dueAtMs, nowMs + TICK_MS);
    const keepsAlive = this.#keepAliveCount > 0;
    this.#timer = {
      handle: inBackground(() =>
        setTimer(setRealTimeout, firesAtMs - nowMs, { callback: this.#onTimer, keepAlive: keepsAlive }),
      ),
      firesAtMs: firesAtMs - systemClock.includedMs,
      keepsAlive,
    };
  }

  #disarm(): void {
    clearRealTimeout(this.#timer?.handle);
    this.#timer = undefined;
  }

  #scanLater(nowMs: number): void {
    this.#laterFromMs = nowMs + TICK_MS;
    for (const wait of this.#later.members) {
      if (wait.dueAtMs >= this.#laterFromMs) continue;
      this.#later.delete(wait);
      wait.group = this.#soon;
      this.#soon.add(wait);
    }
  }

  readonly #onTimer = (): void => {
    const nowMs = systemClock.nowMs();
    if (nowMs >= this.#laterFromMs) this.#scanLater(nowMs);
    const due = this.#soon.members.filter(({ dueAtMs }) => dueAtMs <= nowMs);
    for (const wait of due) this.#remove(wait);
    const nextAtMs = this.#soon.members.reduce(
      (least, { dueAtMs }) => Math.min(least, dueAtMs),
      this.#laterFromMs,
    );
    // Re-arm first, in case a callback throws.
    if (this.#isIdle) this.#disarm();
    else this.#arm(nowMs, nextAtMs);
    for (const wait of due.sort((one, other) => one.dueAtMs - other.dueAtMs)) {
      if (!wait.isCancelled) wait.callback();
    }
  };
}

/** A separate timer, for fake clocks and for platforms without suspension detection. */
function ownTimer(delayMs: number, callback: () => void, keepAlive: boolean): () => void {
  const needsRealTimer = isMockOnRealClock(setTimeout);
  const handle = setTimer(needsRealTimer ? setRealTimeout : setTimeout, delayMs, { callback, keepAlive });
  return () => {
    if (needsRealTimer) clearRealTimeout(handle);
    else clearTimeout(handle);
  };
}

function setTimer(
  set: typeof setTimeout,
  delayMs: number,
  { callback, keepAlive }: Pick<Wait, "callback" | "keepAlive">,
): NodeJS.Timeout {
  const handle = set(callback, Math.min(Math.max(Math.ceil(delayMs), 0), TIMER_MAX_MS));
  return keepAlive ? handle : unref(handle);
}

/** The driver's dependencies in production. */
export function systemWorld(nodes: readonly LockNode[], timers: Timers = new SystemTimers()): World {
  return {
    nodes,
    clock: systemClock,
    timers,
    entropy: systemEntropy,
    afterArrivals: afterInput,
    captureScope,
  };
}

/** Carries only a context. `jest --detectOpenHandles` reports every live resource, unless its `hasRef` returns false. */
class ContextScope extends AsyncResource {
  hasRef(): boolean {
    return false;
  }
}

/** Captures the current asynchronous context. */
export function captureScope(): AsyncResource {
  return new ContextScope("Redlock");
}

/** Binds a callback to the current asynchronous context. Shared timers and connections would give it another caller's. */
export function inThisContext<Args extends unknown[], Result>(
  callback: (...args: Args) => Result,
): (...args: Args) => Result {
  const scope = captureScope();
  return (...args) => scope.runInAsyncScope(callback, undefined, ...args);
}

/**
 * A scope without the stores of any `AsyncLocalStorage`. It saves no CPU time: it keeps heartbeats out of the trace of a
 * request that loads this module. Node.js has no call that leaves every context, so this clears the stores that Node.js has
 * copied to our own new object. If Node.js renames them, the only effect is that those spans appear in that request.
 */
function emptyScope(): AsyncResource {
  const scope = captureScope();
  for (const key of Object.getOwnPropertySymbols(scope)) {
    if (key.description === "kResourceStore" || key.description === "context_frame")
      Reflect.set(scope, key, undefined);
  }
  return scope;
}

const backgroundScope = emptyScope();

/** Starts work that outlives its caller. A tracer would otherwise add its commands to the caller's request for ever. */
export function inBackground<Result>(start: () => Result): Result {
  return backgroundScope.runInAsyncScope(start);
}

/** Emits a process warning, which `--no-warnings` silences. */
export function emitWarning(message: string, code: string): void {
  process.emitWarning(message, { type: "RedlockWarning", code });
}

interface Frame<Item> {
  readonly item: Item;
  readonly outer: Frame<Item> | undefined;
}

/** A stack that follows the asynchronous context. */
export class AsyncStack<Item> {
  readonly #storage = new AsyncLocalStorage<Frame<Item>>();

  /** Runs the body, and all that it starts, with the item pushed. */
  run<Result>(item: Item, body: () => Result): Result {
    return this.#storage.run({ item, outer: this.#storage.getStore() }, body);
  }

  /** The items around the caller, the innermost first. */
  *[Symbol.iterator](): Iterator<Item> {
    for (let frame = this.#storage.getStore(); frame !== undefined; frame = frame.outer) yield frame.item;
  }
}
