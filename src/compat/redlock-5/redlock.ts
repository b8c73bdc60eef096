/** The `Redlock` class of `/redlock-5`: the coordinator with the method names of redlock 5. */
import { isIoredisClient, isNodeRedisClient } from "../../arguments.ts";
import { majorityOf } from "../../core/rules.ts";
import type { RedlockEvent } from "../../diagnostics/events.ts";
import { misuse, RedlockError, type RedlockErrorCode } from "../../errors.ts";
import type { Lock as OwnLock, Release } from "../../lock.ts";
import type { Vote } from "../../ports/command.ts";
import { createNodes } from "../../redis/create-nodes.ts";
import { isList } from "../../redis/address/node-list.ts";
import { assertNames, type NodeAddress } from "../../redis/address/endpoint.ts";
import { Redlock as OwnRedlock } from "../../redlock.ts";
import { systemClock } from "../../runtime/system.ts";
import { useLock } from "../../using.ts";
import { RefreshingController } from "../../validity-signal.ts";
import { quitClient } from "../quit-client.ts";
import { assertPerCall, optionsFrom, type Settings, settingsFrom, waitMsFrom } from "./settings.ts";
import { sharedNodes } from "./shared-nodes.ts";

/** The signal passed to a routine. `error` is the abort reason. */
export type RedlockAbortSignal = AbortSignal & { readonly error?: Error };

type ErrorListener = (error: Error) => void;
type Routine<Result> = (signal: RedlockAbortSignal) => Promise<Result>;

/**
 * `new Redlock([clientA, clientB, clientC], settings)` as in redlock 5.
 *
 * Each client is copied with options that are safe for a lock; the clients themselves are not used. `redlock`
 * is the underlying coordinator.
 */
export class Redlock {
  readonly redlock: OwnRedlock;
  readonly settings: Settings;
  readonly #membership: Membership;
  readonly #stopListening = new Map<ErrorListener, () => void>();

  /**
   * @param clients ioredis clients or addresses; one for each independent master.
   * @param scripts not supported here; `/drop-in` supports them.
   * @throws RedlockError `misuse`.
   */
  constructor(clients: Iterable<NodeAddress>, settings: Settings = {}, scripts?: undefined) {
    assertNoScripts(scripts);
    const all = isList(clients) ? [...clients] : [];
    if (all.length === 0) throw misuse("a Redlock needs at least one client");
    if (all.some(isNodeRedisClient)) {
      throw misuse(
        "/redlock-5 does not take node-redis clients: pass them to the Redlock of the main entry point",
      );
    }
    this.settings = settingsFrom(settings);
    waitMsFrom(this.settings);
    const { names } = this.settings;
    if (names !== undefined) assertNames(names, all.length);
    // The coordinator owns its connections, and closes them even if it refuses the settings.
    this.redlock = new OwnRedlock(
      all.every(isIoredisClient)
        ? sharedNodes(all, names)
        : names === undefined
          ? all
          : createNodes(all, { names }),
      optionsFrom(this.settings),
    );
    this.#membership = { clients: all, quorum: settings.quorum ?? majorityOf(all.length) };
  }

  /**
   * @param resources the names to lock, all or none.
   * @param duration the TTL in milliseconds.
   * @throws ExecutionError with a `code`; `ResourceLockedError` if another client holds the lock.
   */
  async acquire(resources: readonly string[], duration: number, settings: Settings = {}): Promise<Lock> {
    assertResources(resources);
    const perCall = settingsFrom(settings);
    assertPerCall(perCall);
    const waitMs = waitMsFrom({ ...this.settings, ...perCall });
    try {
      const lock = await this.redlock.acquire(resources, duration, { waitMs });
      return new Lock(lock, resources, this.#membership);
    } catch (error) {
      throw executionErrorFrom(error, this.#membership);
    }
  }

  /** The same as `lock.release()`. */
  release(lock: Lock): ReturnType<Lock["release"]> {
    return lock.release();
  }

  /** The same as `lock.extend(duration)`. */
  extend(lock: Lock, duration: number): Promise<Lock> {
    return lock.extend(duration);
  }

  /**
   * Runs the routine under a lock that is extended until the routine has ended.
   *
   * @throws the routine's error, or else an ExecutionError (`lost` or `expired`) if the lock ended before the routine.
   */
  // eslint-disable-next-line @typescript-eslint/max-params -- The order is that of redlock 5.
  async using<Result>(
    resources: readonly string[],
    duration: number,
    settingsOrRoutine: Settings | Routine<Result>,
    lastRoutine?: Routine<Result>,
  ): Promise<Result> {
    const [settings, routine] =
      typeof settingsOrRoutine === "function" ? [{}, settingsOrRoutine] : [settingsOrRoutine, lastRoutine];
    if (typeof routine !== "function") throw misuse("using needs a routine: a function that takes a signal");
    const { lock } = await this.acquire(resources, duration, settings);
    lock.keepAlive();
    let thrown: unknown;
    const body = async (signal: AbortSignal): Promise<Result> => {
      try {
        return await routine(signalWithError(signal, lock, this.#membership));
      } catch (error) {
        thrown = error;
        throw error;
      }
    };
    try {
      return await useLock(lock, body, { failIfLost: true });
    } catch (error) {
      throw error === thrown ? error : executionErrorFrom(error, this.#membership);
    }
  }

  /** Listens for unreachable or misconfigured nodes, and for failures other than contention. */
  on(event: "error", listener: ErrorListener): this {
    return this.#listen(event, listener, (error) => listener(error));
  }

  once(event: "error", listener: ErrorListener): this {
    return this.#listen(event, listener, (error) => {
      this.off(event, listener);
      listener(error);
    });
  }

  addListener(event: "error", listener: ErrorListener): this {
    return this.on(event, listener);
  }

  off(_event: "error", listener: ErrorListener): this {
    this.#stopListening.get(listener)?.();
    this.#stopListening.delete(listener);
    return this;
  }

  removeListener(event: "error", listener: ErrorListener): this {
    return this.off(event, listener);
  }

  removeAllListeners(event = "error"): this {
    if (event !== "error") return this;
    for (const listener of [...this.#stopListening.keys()]) this.off("error", listener);
    return this;
  }

  listenerCount(event = "error"): number {
    return event === "error" ? this.#stopListening.size : 0;
  }

  /**
   * Closes the coordinator's connections and quits the application's clients, as redlock 5 does. A client that does
   * not answer within two seconds is disconnected. Never rejects.
   */
  async quit(): Promise<void> {
    await this.redlock.close();
    await Promise.all(this.#membership.clients.map(quitClient));
  }

  #listen(event: string, listener: ErrorListener, onError: ErrorListener): this {
    if (event !== "error")
      throw misuse(`there is no event "${event}": see redlock.redlock.observe(listener)`);
    this.off(event, listener);
    const stop = this.redlock.observe((observed) => {
      const error = errorFromEvent(observed);
      if (error !== undefined) onError(error);
    });
    this.#stopListening.set(listener, stop);
    return this;
  }
}

/** Custom scripts are refused, not ignored, because the caller relies on their effects. */
function assertNoScripts(scripts: unknown): void {
  if (scripts === undefined) return;
  throw misuse(
    "/redlock-5 does not support custom scripts: leave the third argument out, or import /drop-in",
  );
}

function assertResources(resources: unknown): asserts resources is readonly string[] {
  if (Array.isArray(resources) && resources.length > 0) return;
  throw misuse('resources must be a non-empty array of names, as in acquire(["orders"], 1000)');
}

/**
 * Follows the lock's signal, with an `ExecutionError` as the reason. It does not abort on release, because code
 * written for redlock 5 treats every abort as a lost lock.
 */
function signalWithError(signal: AbortSignal, lock: OwnLock, membership: Membership): RedlockAbortSignal {
  const controller = new RefreshingController(() => {
    if (signal.aborted) abort();
  });
  const abort = (): void => {
    if (lock.ending !== "released") controller.abort(executionErrorFrom(signal.reason, membership));
  };
  signal.addEventListener("abort", abort, { once: true });
  return Object.defineProperty(controller.signal, "error", {
    get: () => {
      const reason: unknown = controller.signal.reason;
      return reason instanceof Error ? reason : undefined;
    },
  });
}

/** A lock with the members of redlock 5. `lock.lock` is the coordinator's own lock. */
export class Lock {
  readonly resources: readonly string[];
  /** The random owner value. */
  readonly value: string;
  readonly lock: OwnLock;
  readonly #membership: Membership;

  constructor(lock: OwnLock, resources: readonly string[], membership: Membership) {
    this.lock = lock;
    this.resources = resources;
    this.value = lock.value;
    this.#membership = membership;
  }

  /**
   * End of validity in milliseconds since 1970; 0 once the lock is released or lost. Use it for display only: it
   * jumps with the wall clock, unlike `lock.lock.remainingMs()`.
   */
  get expiration(): number {
    const { ending, deadlineMs } = this.lock;
    if (ending === "released" || ending === "lost") return 0;
    const { suspendedMs } = systemClock;
    return Math.floor(Date.now() + deadlineMs + suspendedMs - systemClock.nowMs());
  }

  /** The votes of the latest completed round. */
  get attempts(): readonly Promise<ExecutionStats>[] {
    return [Promise.resolve(statsOf(this.lock.votes, this.#membership))];
  }

  /** @returns the same handle, which stays valid. */
  async extend(duration: number): Promise<this> {
    try {
      await this.lock.extend(duration);
    } catch (error) {
      throw executionErrorFrom(error, this.#membership);
    }
    return this;
  }

  /** Never rejects, even if the lock has expired: `kind` reports the outcome. */
  async release(): Promise<Release & { readonly attempts: readonly Promise<ExecutionStats>[] }> {
    const release = await this.lock.release();
    return { ...release, attempts: [Promise.resolve(statsOf(release.votes, this.#membership))] };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.lock.release();
  }
}

/** The votes of one attempt, by client. */
export interface ExecutionStats {
  readonly membershipSize: number;
  readonly quorumSize: number;
  readonly votesFor: ReadonlySet<unknown>;
  readonly votesAgainst: ReadonlyMap<unknown, Error>;
}

/** The application's clients in node order, and the quorum size. */
export interface Membership {
  readonly clients: readonly unknown[];
  readonly quorum: number;
}

/** A lock that could not be taken or kept. `code` says why; in redlock 5 all reasons look the same. */
export class ExecutionError extends RedlockError {
  override readonly name: string = "ExecutionError";
  /** The votes of the last attempt; redlock 5 lists every attempt. */
  readonly attempts: readonly Promise<ExecutionStats>[];

  constructor(error: RedlockError, membership: Membership) {
    super(error.code, error.message, detailsOf(error));
    this.attempts = [Promise.resolve(statsOf(error.votes, membership))];
  }
}

/** Another client holds the lock. redlock 5 uses this class for a single vote and never throws it. */
export class ResourceLockedError extends ExecutionError {
  override readonly name = "ResourceLockedError";
}

/** Wraps a lock failure in the matching redlock 5 class. `misuse` and unrelated errors pass through. */
export function executionErrorFrom(error: unknown, membership: Membership): unknown {
  if (!(error instanceof RedlockError) || error.code === "misuse") return error;
  const isContended: boolean = error.code === ("contended" satisfies RedlockErrorCode);
  return isContended ? new ResourceLockedError(error, membership) : new ExecutionError(error, membership);
}

/** The votes of one round, as redlock 5 counts them. */
export function statsOf(votes: readonly Vote[], { clients, quorum }: Membership): ExecutionStats {
  const votesFor = new Set<unknown>();
  const votesAgainst = new Map<unknown, Error>();
  for (const [index, vote] of votes.entries()) {
    const client = clients[index];
    if (vote.kind === "granted") votesFor.add(client);
    else votesAgainst.set(client, new Error(vote.kind === "refused" ? vote.reason : vote.cause));
  }
  return { membershipSize: clients.length, quorumSize: quorum, votesFor, votesAgainst };
}

function detailsOf({ votes, resource, attemptCount, cause }: RedlockError) {
  return {
    votes,
    ...(resource === undefined ? {} : { resource }),
    ...(attemptCount === undefined ? {} : { attemptCount }),
    cause,
  };
}

/** Returns the error to emit, if any. Unlike in redlock 5, contention emits nothing. */
export function errorFromEvent(event: RedlockEvent): RedlockError | undefined {
  switch (event.kind) {
    case "node-away":
      return new RedlockError("unavailable", `node ${event.node} is unreachable: ${event.cause}`);
    case "node-warning":
      return new RedlockError("misuse", `node ${event.node}: ${event.message}`);
    case "finding":
      return new RedlockError("misuse", event.finding.message);
    case "node-quarantined": {
      const message = `node ${event.node} may have lost keys and is quarantined for ${String(event.leftMs)} ms`;
      return new RedlockError("unavailable", message);
    }
    case "acquire-failed":
    case "extend-failed": {
      const { code, resource, votes } = event;
      if (code === "contended" || code === "aborted") return undefined;
      return new RedlockError(
        code,
        `"${resource}" was not ${event.kind === "acquire-failed" ? "acquired" : "extended"}`,
        {
          resource,
          votes,
        },
      );
    }
    case "orphaned":
      return new RedlockError("unavailable", `${String(event.count)} keys may be left until they expire`);
    case "acquire-started":
    case "acquired":
    case "extend-started":
    case "extended":
    case "ended":
    case "released":
    case "node-back":
      return undefined;
  }
}
