/** Implements `using`: the body starts only while the lock is held, and the lock is always released. */
import { type Resources, targetFrom, targetText } from "./arguments.ts";
import { misuse, RedlockError } from "./errors.ts";
import { endingMessage, overError } from "./failures.ts";
import { Lock, unclearTokenError } from "./lock.ts";
import { resourcesOf, type Target } from "./ports/command.ts";
import { AsyncStack } from "./runtime/system.ts";

/** The function that runs under a lock. `signal` aborts when the lock ends, at its deadline at the latest. */
export type LockBody<Result> = (signal: AbortSignal, lock: Lock) => Result | PromiseLike<Result>;

/** Options for running a body. */
interface BodyOptions {
  /** Whether to reject if the lock ended before the body returned. */
  readonly failIfLost: boolean;
}

/**
 * Calls `runUnderLock`, then releases the lock. A loss that only the release finds counts like one that a renewal finds.
 */
export async function useLock<Result>(
  lock: Lock,
  body: LockBody<Result>,
  options: BodyOptions,
): Promise<Result> {
  let result: Result;
  try {
    result = await runUnderLock(lock, body, options);
  } catch (error) {
    attachLoss(error, await Lock.releaseAndFindLoss(lock));
    throw error;
  }
  const loss = await Lock.releaseAndFindLoss(lock);
  if (loss !== undefined && options.failIfLost) throw loss;
  return result;
}

/**
 * Runs the body without releasing the lock. A caller retries by the code, so `lost` alone says that the body has started.
 * @throws the body's own error, with the loss of the lock as its `cause` if it has none.
 * @throws RedlockError `expired` if the lock ended before the body started.
 * @throws RedlockError `lost` if the body failed because of any lock or, with `failIfLost`, outlasted its own.
 */
async function runUnderLock<Result>(
  lock: Lock,
  body: LockBody<Result>,
  { failIfLost }: BodyOptions,
): Promise<Result> {
  const { signal } = lock;
  if (lossOf(lock) !== undefined) throw overError("expired", lock.resource, lock.votes);
  let result: Result;
  try {
    result = await body(signal, lock);
  } catch (error) {
    if (isOfLocking(error, signal)) throw asLost(error, lock);
    attachLoss(error, lossOf(lock));
    throw error;
  }
  const loss = failIfLost ? lossOf(lock) : undefined;
  if (loss !== undefined) throw loss;
  return result;
}

/** The error for a lost or expired lock; `undefined` if it is held, released or transferred. */
function lossOf(lock: Lock): RedlockError | undefined {
  const { ending, resource } = lock;
  if (ending !== "lost" && ending !== "expired") return undefined;
  const { votes } = lock;
  return new RedlockError("lost", endingMessage(ending, resource, votes), { resource, votes });
}

/** Such as the signal's reason, Node's `AbortError` for that reason, or the failure of an inner lock. */
function isOfLocking(error: unknown, signal: AbortSignal): error is Error {
  if (error instanceof RedlockError) return true;
  return (
    error instanceof Error && error.name === "AbortError" && signal.aborted && error.cause === signal.reason
  );
}

function asLost(cause: Error, lock: Lock): RedlockError {
  if (cause instanceof RedlockError && cause.code === "lost") return cause;
  const { resource, votes } = lock;
  const message =
    lossOf(lock)?.message ??
    `the work under the lock on "${resource}" had started, and then failed: ${cause.message}`;
  return new RedlockError("lost", message, { resource, votes, cause });
}

function attachLoss(error: unknown, loss: RedlockError | undefined): void {
  if (loss === undefined || !(error instanceof Error)) return;
  // Its code already says whether the body has started.
  if (error instanceof RedlockError) return;
  // Assignment would throw if the error is frozen or `cause` is a getter.
  if (error.cause === undefined) Reflect.set(error, "cause", loss);
}

// Reentrancy: a nested `using` on the same resource runs under the outer lock, which is released when the last body
// ends.

interface InnerOptions extends BodyOptions {
  /** The requested resources: all of the lock, or a subset. */
  readonly resources: Resources;
  readonly wantsToken: boolean;
}

/** A lock shared by an outer body and its nested bodies. */
class Holding {
  readonly lock: Lock;
  /** The lock is being released and cannot be entered. */
  isOver = false;
  readonly #innerBodies = new Set<Promise<unknown>>();

  constructor(lock: Lock) {
    this.lock = lock;
  }

  /**
   * Runs a nested body. The outer call's TTL and `maxHoldMs` still apply.
   * @throws as `runUnderLock`; RedlockError `misuse` if it needs a fencing token and the lock has none.
   */
  async enter<Result>(body: LockBody<Result>, options: InnerOptions): Promise<Result> {
    const { lock } = this;
    if (options.wantsToken && lock.fencingTokens.size === 0) {
      throw misuse(`"${lock.resource}" is held without a fencing token: pass fencing to the outer using`);
    }
    const running = runUnderLock(seenFor(options.resources, lock), body, options);
    this.#innerBodies.add(running);
    try {
      return await running;
    } finally {
      this.#innerBodies.delete(running);
    }
  }

  /**
   * Resolves when all nested bodies have ended.
   * @param nextTurn waits one event loop turn, in which a caller may start another nested body.
   */
  async end(nextTurn: () => Promise<void>): Promise<void> {
    while (this.#innerBodies.size > 0) {
      await Promise.allSettled(this.#innerBodies);
      await nextTurn();
    }
    this.isOver = true;
  }
}

/** A view of the lock whose `fencingToken` is that of the requested resource. */
function seenFor(resources: Resources, lock: Lock): Lock {
  const { resource, others } = targetFrom(resources);
  const fencingToken = lock.fencingTokens.get(resource);
  if (fencingToken === undefined || lock.resources.length === 1) return lock;
  const isClear = others === undefined || resources[0] === resource;
  return new Proxy(lock, {
    get: (whole, name) => {
      if (name === "fencingToken") {
        if (!isClear) throw unclearTokenError(lock);
        return fencingToken;
      }
      const member: unknown = Reflect.get(whole, name, whole);
      return typeof member === "function" ? (member.bind(whole) as unknown) : member;
    },
  });
}

/** Tracks one coordinator's running bodies by asynchronous context. */
export class HoldingBodies {
  readonly #around = new AsyncStack<Holding>();
  readonly #nextTurn: () => Promise<void>;

  /** @param afterArrivals calls back in a later turn of the event loop. */
  constructor(afterArrivals: (callback: () => void) => void) {
    this.#nextTurn = () => new Promise(afterArrivals);
  }

  /** Wraps an outer body, so that nested calls find its lock and are awaited. */
  outer<Result>(body: LockBody<Result>): LockBody<Result> {
    return async (signal, lock) => {
      const holding = new Holding(lock);
      try {
        return await this.#around.run(holding, () => body(signal, lock));
      } finally {
        await holding.end(this.#nextTurn);
      }
    };
  }

  /**
   * Finds the enclosing lock that covers the target.
   * @throws RedlockError `misuse` if a lock covers only part of it: the caller would wait for itself.
   */
  around(target: Target): Holding | undefined {
    const wanted = resourcesOf(target);
    for (const holding of this.#around) {
      const { lock } = holding;
      if (holding.isOver || lock.ending !== undefined) continue;
      const coveredCount = wanted.filter((resource) => lock.resources.includes(resource)).length;
      if (coveredCount === 0) continue;
      if (coveredCount === wanted.length) return holding;
      throw misuse(
        `"${targetText(target)}" cannot be locked by the body that holds "${lock.resource}": lock all of it in the outer using`,
      );
    }
    return undefined;
  }

  /** @throws RedlockError `misuse` if an enclosing lock overlaps the target. */
  refuseWithin(target: Target): void {
    if (this.around(target) === undefined) return;
    throw misuse(
      `"${targetText(target)}" is already held by the enclosing using: call using again, or pass its lock down`,
    );
  }
}
