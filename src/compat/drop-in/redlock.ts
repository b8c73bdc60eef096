/** The `Redlock` and `Lock` classes of redlock 5. */
/* oxlint-disable max-params -- The signatures are those of redlock 5. */
import { EventEmitter } from "node:events";
import { describeGiven, isNodeRedisClient, propertyOf } from "../../arguments.ts";
import { aligned, CROWD_COUNT } from "../../core/renew.ts";
import { Lease } from "../../core/lease.ts";
import type { Held } from "../../core/release.ts";
import { Round } from "../../core/round.ts";
import { misuse } from "../../errors.ts";
import { afterInput } from "../../runtime/global-timers.ts";
import { inThisContext, systemClock, SystemTimers } from "../../runtime/system.ts";
import { RefreshingController, whenOver } from "../../validity-signal.ts";
import { quitClient } from "./quit-client.ts";
import {
  type Client,
  ExecutionError,
  type ExecutionResult,
  mergeSettings,
  renewalDelayMs,
  type ScriptOverrides,
  type Scripts,
  scriptsFrom,
  type Settings,
} from "./api.ts";
import { linkOf } from "./client-link.ts";
import { Operation, prepare, uncheckedTarget } from "./operation.ts";

/** The signal that `using` passes to its routine. `error` is set when it aborts. */
export type RedlockAbortSignal = AbortSignal & { error?: Error };

type Routine<Result> = (signal: RedlockAbortSignal) => Promise<Result>;

/** An automatic extension is retried until the lock's deadline. */
const RENEWAL_RETRIES = { retryCount: -1, retryDelay: 50, retryJitter: 25 };
const THRESHOLD_MARGIN_MS = 100;

const GUARD_CHOICES =
  "the settings need restartGuard, because a server that restarts, fails over or evicts keys may forget a lock. Choose one for all clients: " +
  "new Redlock(clients, { restartGuard: { maxTtlMs: 30000 } }) takes no locks on such a server, or on a new one, for 30 s, and refuses longer durations; " +
  'new Redlock(clients, { restartGuard: "off" }) behaves like redlock 5, so two clients can then hold one lock';

/** The locks that `using` is renewing in this process. */
let renewingCount = 0;

/** The lease behind each handle, on the monotonic clock. */
const leases = new WeakMap<Lock, Held>();

/** Not a field of the class, whose type must stay that of redlock 5. */
const timersByRedlock = new WeakMap<Redlock, SystemTimers>();

/** A handle on a lock. It can also be built from the fields of a lock that another process acquired. */
export class Lock {
  readonly redlock: Redlock;
  readonly resources: string[];
  readonly value: string;
  readonly attempts: ExecutionResult["attempts"];
  /** End of validity in milliseconds since 1970; 0 once this handle is released or replaced by `extend`. */
  expiration: number;

  constructor(
    redlock: Redlock,
    resources: string[],
    value: string,
    attempts: ExecutionResult["attempts"],
    expiration: number,
  ) {
    this.redlock = redlock;
    this.resources = resources;
    this.value = value;
    this.attempts = attempts;
    this.expiration = expiration;
  }

  release(): Promise<ExecutionResult> {
    return this.redlock.release(this);
  }

  extend(duration: number): Promise<Lock> {
    return this.redlock.extend(this, duration);
  }
}

/**
 * Takes locks on a majority of its clients. Emits `error` for every vote against; listening is optional.
 *
 * Besides the differences from redlock 5 in docs/guides/migrating.md, it has these smaller ones:
 * - It refuses an empty list of resources, a name that is `undefined` or a plain object, and a `driftFactor` outside 0 to 0.5.
 * - The validity counts from the successful attempt, and an acquire fails if none is left.
 * - A stalled majority or a tied vote fails the attempt within `nodeTimeoutMs`.
 * - If your routine and the release both fail, `using` throws the routine's error.
 * - A `signal` in the settings ends an acquire with the code `aborted`.
 * - A failed attempt deletes its keys at once, so it cannot block its own retry.
 * - `signal.aborted` reads the clock, so it is true after synchronous work that has outlasted the lock.
 * - If a reply is lost and ioredis resends the command, the call still returns the real result.
 * - An extension works on a server whose memory is full.
 * - An extension restores a key that a minority has lost, unless you have a custom `acquireScript`.
 * - Extending or releasing a lost lock rejects after one attempt.
 * - If `retryCount` is -1 or above 10,000, `attempts` keeps the latest 100.
 * - If `retryCount` is -1, a call rejects once the clients are closed, and a release in an outage rejects after one TTL.
 * - The reason for a failure, such as `CROSSSLOT` or `WRONGPASS`, is also in `error.code` and `error.cause`.
 * - An extension or release that gets `READONLY`, or no answer for 250 ms, is also sent through a short-lived duplicate
 *   of your client, because the server may have failed over. A custom script is not.
 * @example
 * const redlock = new Redlock([clientA, clientB, clientC], { restartGuard: { maxTtlMs: 30_000 } });
 * await redlock.using(["orders"], 5000, (signal) => updateOrders(signal));
 */
export class Redlock extends EventEmitter {
  readonly clients: Set<Client>;
  readonly settings: Settings;
  readonly scripts: Scripts;

  /**
   * @param clients one ioredis client for each independent server or Cluster.
   * @param settings must have `restartGuard`.
   */
  constructor(clients: Iterable<Client>, settings: Partial<Settings> = {}, scripts: ScriptOverrides = {}) {
    super();
    this.on("error", () => undefined);
    this.clients = new Set(clients);
    if (this.clients.size === 0) throw misuse("Redlock must be instantiated with at least one redis client.");
    this.clients.forEach(assertClient);
    this.settings = mergeSettings(settings);
    if (this.settings.restartGuard === undefined) throw misuse(GUARD_CHOICES);
    this.scripts = scriptsFrom(scripts, this.settings);
    prepare({ clients: this.clients, settings: this.settings, keys: [], ttlMs: 0 });
  }

  /**
   * Locks all of the resources, or none, for `duration` milliseconds.
   *
   * @throws ExecutionError if no attempt reached a quorum with validity time left.
   */
  async acquire(resources: readonly string[], duration: number, settings?: Partial<Settings>): Promise<Lock> {
    assertDuration(duration);
    const operation = operationFor(this, resources, duration, settings);
    const held = await operation.acquire();
    const { value, deadlineMs } = held.lease;
    const lock = new Lock(this, [...resources], value, operation.attempts, wallClockOf(deadlineMs));
    leases.set(lock, held);
    return lock;
  }

  /**
   * Extends the lock to `duration` milliseconds from now.
   *
   * @returns a new handle, which replaces `existing`.
   * @throws ExecutionError if the lock has expired or no quorum extended it.
   */
  async extend(existing: Lock, duration: number, settings?: Partial<Settings>): Promise<Lock> {
    assertDuration(duration);
    const held = leaseOf(existing);
    if (existing.expiration === 0 || held.lease.isOver(systemClock.nowMs())) {
      throw new ExecutionError("Cannot extend an already-expired lock.", [], "expired");
    }
    const operation = operationFor(this, existing.resources, duration, settings);
    const extended = { ...held, longestTtlMs: Math.max(held.longestTtlMs, duration) };
    leases.set(existing, extended);
    const deadlineMs = await operation.extend(held);
    existing.expiration = 0;
    const lock = new Lock(
      this,
      existing.resources,
      existing.value,
      operation.attempts,
      wallClockOf(deadlineMs),
    );
    leases.set(lock, extended);
    return lock;
  }

  /** @throws ExecutionError if the keys had expired or were lost, or if too few servers answered. */
  async release(lock: Lock, settings?: Partial<Settings>): Promise<ExecutionResult> {
    const held = leaseOf(lock);
    lock.expiration = 0;
    const operation = operationFor(this, lock.resources, held.longestTtlMs, settings);
    await operation.release(held);
    return { attempts: operation.attempts };
  }

  /**
   * Runs the routine under a lock that is extended automatically, then releases it. The signal aborts when the lock is
   * lost, at its deadline at the latest.
   *
   * @throws the routine's error, or else an ExecutionError if the lock was not acquired, kept or released.
   */
  using<Result>(
    resources: readonly string[],
    duration: number,
    settings: Partial<Settings>,
    routine?: Routine<Result>,
  ): Promise<Result>;
  using<Result>(resources: readonly string[], duration: number, routine: Routine<Result>): Promise<Result>;
  async using<Result>(
    resources: readonly string[],
    duration: number,
    third: Partial<Settings> | Routine<Result>,
    fourth?: Routine<Result>,
  ): Promise<Result> {
    assertDuration(duration);
    const settings = mergeSettings(typeof third === "function" ? {} : third, this.settings);
    const routine = fourth ?? third;
    if (typeof routine !== "function") throw misuse("using needs a function as its last argument");
    if (duration < settings.automaticExtensionThreshold + THRESHOLD_MARGIN_MS) {
      throw misuse(
        "A lock `duration` must be at least 100ms greater than the `automaticExtensionThreshold` setting.",
      );
    }
    const lock = await this.acquire(resources, duration, settings);
    const signal = keepAlive(lock, duration, settings);
    let result: Result;
    let hasStarted = false;
    renewingCount += 1;
    try {
      signal.throwIfAborted();
      hasStarted = true;
      result = await routine(signal);
      signal.throwIfAborted();
    } catch (error) {
      // A failed release must not hide this error. Unconfirmed deletes are repeated in the background.
      await this.release(lock, { ...settings, retryCount: 0 }).catch(() => undefined);
      throw hasStarted ? asLost(error) : error;
    } finally {
      renewingCount -= 1;
    }
    await lock.release().catch((error: unknown) => {
      throw asLost(error);
    });
    return result;
  }

  /** Quits the clients. A client that does not answer within two seconds is disconnected. Never rejects. */
  async quit(): Promise<void> {
    await Promise.all(
      [...this.clients].flatMap((client) => [linkOf(client).closeDedicated(), quitClient(client)]),
    );
    for (const client of this.clients) linkOf(client).abandonDeletes();
    timersOf(this).close();
  }
}

/** A caller retries by the code, so `lost` alone says that the routine has started. */
function asLost(error: unknown): unknown {
  if (!(error instanceof ExecutionError) || error.code === "lost") return error;
  return new ExecutionError(error.message, error.attempts, "lost", error.cause);
}

/** Extends the lock until its lease ends. The signal aborts if it ends by anything but a release. */
function keepAlive(first: Lock, duration: number, settings: Settings): RedlockAbortSignal {
  const { lease } = leaseOf(first);
  const timers = timersOf(first.redlock);
  const controller = new RefreshingController(() => {
    if (lease.ending !== "released" && lease.isOver(systemClock.nowMs())) abort();
  });
  const { signal } = controller;
  let cancelTimer: (() => void) | undefined;
  let failure: ExecutionError | undefined;

  const abort = (): void => {
    const code = lease.ending === "lost" ? "lost" : "expired";
    const message = `The lock could not be extended (${code}).`;
    controller.abort(new ExecutionError(message, failure?.attempts ?? [], code, failure?.cause));
  };
  const schedule = (lock: Lock): void => {
    const nowMs = systemClock.nowMs();
    const remainingMs = lease.remainingMs(nowMs);
    if (remainingMs === 0) return;
    const renew = (): void => {
      lock.redlock
        .extend(lock, duration, { ...settings, ...RENEWAL_RETRIES })
        .then(schedule, (error: unknown) => {
          if (error instanceof ExecutionError) failure = error;
        });
    };
    const delayMs = renewalDelayMs(remainingMs, settings);
    // A small threshold may leave no time to spare.
    const isAligned = renewingCount >= CROWD_COUNT && delayMs < remainingMs / 2;
    const waitMs = isAligned ? aligned(nowMs + delayMs, duration) - nowMs : delayMs;
    cancelTimer = timers.after(waitMs, inThisContext(renew), { keepAlive: true });
  };

  whenOver(lease, { clock: systemClock, timers, inThisContext }, () => {
    cancelTimer?.();
    // The extension that found the loss rejects in this same turn of the event loop, and it has the votes.
    if (lease.ending === "lost") afterInput(abort);
    else if (lease.ending !== "released") abort();
  });
  schedule(first);
  return Object.defineProperty(signal, "error", ERROR_FIELD);
}

/** redlock 5's name for a signal's `reason`. It is writable there. */
const ERROR_FIELD: PropertyDescriptor = {
  get(this: AbortSignal): unknown {
    return this.reason;
  },
  set(this: AbortSignal, value: unknown): void {
    Object.defineProperty(this, "error", { value, writable: true });
  },
  configurable: true,
};

function operationFor(
  redlock: Redlock,
  resources: unknown,
  ttlMs: number,
  overrides: Partial<Settings> | undefined,
): Operation {
  if (!Array.isArray(resources) || resources.length === 0)
    throw misuse('resources must be an array of at least one name, as in acquire(["orders"], 1000)');
  return new Operation({
    clients: redlock.clients,
    scripts: redlock.scripts,
    settings: mergeSettings(overrides, redlock.settings),
    keys: [...new Set(Array.from(resources, keyFrom))],
    ttlMs,
    timers: timersOf(redlock),
    onVoteAgainst: (error) => {
      if (redlock.listenerCount("error") > 0) redlock.emit("error", error);
    },
  });
}

/** As in redlock 5, a name may also be a number, or an object with a text of its own, such as a Buffer or an id. */
function keyFrom(resource: unknown): string {
  const hasText =
    typeof resource === "object"
      ? !Array.isArray(resource) && typeof propertyOf(resource, "toString") === "function"
      : typeof resource === "string" || typeof resource === "bigint" || Number.isFinite(resource);
  const key = hasText ? String(resource) : "";
  if (key !== "" && (typeof resource === "string" || !key.startsWith("[object "))) return key;
  throw misuse(`a resource must be a non-empty string, not ${describeGiven(resource)}`);
}

function timersOf(redlock: Redlock): SystemTimers {
  const timers = timersByRedlock.get(redlock) ?? new SystemTimers();
  timersByRedlock.set(redlock, timers);
  return timers;
}

/** Returns the handle's lease. If the application built the handle, the lease is derived from its fields. */
function leaseOf(lock: Lock): Held {
  const known = leases.get(lock);
  if (known !== undefined) return known;
  const nowMs = systemClock.nowMs();
  const remainingMs = lock.expiration > Date.now() ? lock.expiration - Date.now() : 0;
  const lease = new Lease({
    value: lock.value,
    deadlineMs: nowMs + remainingMs,
    ...uncheckedTarget(lock.resources),
  });
  const held = { lease, acquired: new Round([], nowMs), longestTtlMs: remainingMs };
  leases.set(lock, held);
  return held;
}

function wallClockOf(monotonicMs: number): number {
  return Math.floor(Date.now() + monotonicMs - systemClock.nowMs());
}

function assertDuration(duration: number): void {
  if (!Number.isInteger(duration)) throw misuse("Duration must be an integer value in milliseconds.");
}

/** Lets any other object pass, because applications construct a `Redlock` on stubs in their unit tests. */
function assertClient(client: unknown): void {
  if (typeof client === "object" && client !== null && !isNodeRedisClient(client)) return;
  throw misuse("each client must be an ioredis Redis or Cluster, as in new Redlock([new Redis(url)])");
}
