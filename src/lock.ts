/** The handle of an acquired lock. */
import { type Resources, targetText } from "./arguments.ts";
import { CROWD_COUNT, renew } from "./core/renew.ts";
import { extend, type ExtendOutcome } from "./core/extend.ts";
import type { Ending } from "./core/lease.ts";
import { type QueuedGrant, leave, releaseQueued } from "./core/queue/queueing.ts";
import type { Held, ReleaseOutcome } from "./core/release.ts";
import type { Rules } from "./core/rules.ts";
import { transferOf } from "./core/transfer.ts";
import type { Waiters } from "./core/queue/waiters.ts";
import {
  type Extension,
  observeExtension,
  observeHold,
  observeRelease,
  type Observers,
  warnOfRenewal,
} from "./diagnostics/events.ts";
import { type HeldKeys, heldKeysFrom, inspectHeldKeys } from "./diagnostics/inspection.ts";
import { misuse, type RedlockError } from "./errors.ts";
import { extendError, overError } from "./failures.ts";
import {
  assertKeepAliveOptions,
  assertTtl,
  type KeepAliveOptions,
  readLimitMsFrom,
  type InspectOptions,
} from "./options.ts";
import { resourcesOf, type Vote } from "./ports/command.ts";
import type { MonotonicClock, Procedure, Timers } from "./ports/effect.ts";
import type { LockNode } from "./ports/node.ts";
import type { Driver } from "./runtime/driver.ts";
import { textFromTransfer } from "./transfer-text.ts";
import { validitySignal } from "./validity-signal.ts";

/**
 * - `released`: a quorum confirmed that it no longer holds the value.
 * - `expired`: the lock had already ended, or no node held all of its keys.
 * - `unconfirmed`: too few nodes answered in time. Deletes continue in the background, and the keys expire anyway.
 */
export type ReleaseKind = "released" | "expired" | "unconfirmed";

/** The result of a release. */
export interface Release {
  readonly kind: ReleaseKind;
  /** Each node's reply at the time of the decision. */
  readonly votes: readonly Vote[];
}

/** State shared by the locks of one coordinator. */
export interface LockContext {
  readonly nodes: readonly LockNode[];
  readonly waiters: Waiters;
  readonly rules: Rules;
  readonly driver: Driver;
  readonly observers: Observers;
  readonly clock: MonotonicClock;
  readonly timers: Timers;
  readonly inThisContext?: (callback: () => void) => () => void;
}

/** An acquired lock. `await using` releases it at the end of the block. */
export class Lock implements AsyncDisposable {
  /** The resource name; several names are joined by commas. */
  readonly resource: string;
  /** Every resource that is locked, sorted. */
  readonly resources: readonly string[];
  /** The value of its keys: random, followed by the label if it has one. */
  readonly value: string;
  /**
   * The fencing token; `undefined` without the `fencing` option. Use `fencingTokens` with several resources.
   * @throws RedlockError `misuse` for several resources, unless the call listed `resources[0]` first.
   */
  readonly fencingToken: bigint | undefined;
  readonly #grant: QueuedGrant;
  readonly #around: LockContext;
  #signal: AbortSignal | undefined;
  #latestTtlMs: number;
  #longestTtlMs: number;
  #stopRenewal: (() => void) | undefined;
  #release: Promise<Release> | undefined;
  #transferText: string | undefined;
  #awaitsLoss = false;
  #wasLost = false;

  /**
   * Releases the lock of a `using`. It is static because users get only the type of this class.
   * @returns the error for a loss that this release proves.
   */
  static async releaseAndFindLoss(lock: Lock): Promise<RedlockError | undefined> {
    lock.#awaitsLoss = true;
    const { votes } = await lock.release();
    return lock.#wasLost ? overError("lost", lock.resource, votes) : undefined;
  }

  constructor(grant: QueuedGrant, ttlMs: number, around: LockContext) {
    const { lease, fencingTokens } = grant;
    this.resource = targetText(lease);
    this.resources = resourcesOf(lease);
    this.value = lease.value;
    this.fencingToken = fencingTokens[0];
    this.#grant = grant;
    this.#around = around;
    this.#latestTtlMs = ttlMs;
    this.#longestTtlMs = ttlMs;
    if (around.observers.areListening) this.#observeHold();
  }

  /** The fencing token of each resource. */
  get fencingTokens(): ReadonlyMap<string, bigint> {
    const { fencingTokens } = this.#grant;
    return new Map(
      this.resources.flatMap((resource, index) => {
        const token = fencingTokens[index];
        return token === undefined ? [] : [[resource, token]];
      }),
    );
  }

  /** Remaining validity in milliseconds; 0 once the lock has ended. */
  remainingMs(): number {
    return this.#grant.lease.remainingMs(this.#around.clock.nowMs());
  }

  /** The reason why the lock ended; `undefined` while it is held. */
  get ending(): Ending | undefined {
    const { lease } = this.#grant;
    return lease.isOver(this.#around.clock.nowMs()) ? (lease.ending ?? "expired") : undefined;
  }

  /**
   * End of validity in milliseconds on the machine-wide `process.hrtime` clock. It moves earlier after a suspension, so
   * do not cache it.
   */
  get deadlineMs(): number {
    return this.#grant.lease.deadlineMs - (this.#around.clock.suspendedMs ?? 0);
  }

  /** Each node's vote and round-trip time in the latest completed round, including late replies. */
  get votes(): readonly Vote[] {
    return this.#grant.lease.round?.votes ?? [];
  }

  /**
   * Aborts at the deadline, or earlier if the lock ends. Its `reason` is a `RedlockError` with code
   * `expired`, `lost` or `aborted` (released or transferred). `aborted`, `reason` and `throwIfAborted()` read the clock, so they are
   * correct after synchronous work. Its timer does not keep the process alive.
   *
   * While the event loop is blocked, the `abort` event and a signal from `AbortSignal.any` are delayed until you read one
   * of those three. If you freeze this signal, a signal from `AbortSignal.any` never aborts.
   */
  get signal(): AbortSignal {
    this.#signal ??= validitySignal(this.#grant.lease, this.#around);
    return this.#signal;
  }

  /**
   * Moves the deadline to `ttlMs` from now, less drift, unless it is already later. Silent nodes are retried until the
   * old deadline.
   * @param ttlMs whole milliseconds, more than the drift allowance.
   * @returns this lock.
   * @throws RedlockError `lost`, `expired`, `aborted` (released) or `misuse`. `misuse` includes an ACL denial and a
   *   changed TTL on nodes without scripts; the lock is then still held.
   */
  async extend(ttlMs: number): Promise<this> {
    const { driver, rules } = this.#around;
    assertTtl(ttlMs, rules);
    const outcome = await driver.run(this.#extendOnce(ttlMs, { isRenewal: false }), {
      isInterruptible: true,
    });
    if (outcome.kind !== "extended") {
      throw extendError(outcome, { resource: this.resource, ttlMs, votes: this.votes });
    }
    return this;
  }

  /**
   * Extends the lock after each third of its TTL, until it ends or `maxHoldMs` has passed. Calling it again replaces
   * the options. It does not keep the process alive.
   *
   * Failures, including ACL denials, are retried until the deadline, when `signal` aborts. A changed TTL on nodes
   * without scripts stops renewal with an event or a process warning.
   * @throws RedlockError `misuse`, or `aborted` after release.
   */
  keepAlive(options: KeepAliveOptions = {}): void {
    const { lease } = this.#grant;
    const { driver, rules } = this.#around;
    assertKeepAliveOptions(options, rules);
    const { ending } = lease;
    if (ending === "released" || ending === "transferred") throw overError(ending, this.resource, this.votes);
    const { ttlMs = this.#latestTtlMs, maxHoldMs } = options;
    this.#stopRenewal?.();
    const isCrowded = (): boolean => driver.interruptibleCount >= CROWD_COUNT;
    // Most work ends before its first extension. Until then, the renewal is only a timer.
    let hasExtended = false;
    const renewal = renew(lease, { ttlMs, maxHoldMs, isCrowded }, (lateMs) => {
      hasExtended = true;
      return this.#around.waiters.renewals.inTurn(
        { lease, ttlMs, lateMs },
        this.#extendOnce(ttlMs, { isRenewal: true }),
      );
    });
    this.#stopRenewal = driver.start(renewal, () => hasExtended);
  }

  /**
   * Checks that the lock's keys exist on each node and last until its deadline, within `limitMs` (default 2000). It is
   * read-only: a bad result does not end the lock.
   * @throws RedlockError `misuse`; `expired`, `lost` or `aborted` if the lock has ended.
   */
  async inspect(options: InspectOptions = {}): Promise<HeldKeys> {
    const { clock, nodes, rules } = this.#around;
    const limitMs = readLimitMsFrom("inspect", options);
    const { deadlineMs } = this.#grant.lease;
    this.#throwIfOver();
    const seen = await inspectHeldKeys(nodes, this.resources, { limitMs, clock });
    this.#throwIfOver();
    const { quorum } = rules;
    return heldKeysFrom(seen, { value: this.value, deadlineMs, longestTtlMs: this.#longestTtlMs, quorum });
  }

  #throwIfOver(): void {
    const { ending } = this;
    if (ending !== undefined) throw overError(ending, this.resource, this.votes);
  }

  /**
   * Ends the lock in this process, and leaves its keys to another: pass the result to `redlock.resume` or
   * `redlock.release` there. The keys last for the rest of their TTL. Renewal stops, `signal` aborts, and `release` does
   * nothing. A second call returns the same string.
   * @throws RedlockError `lost`, `expired` or `aborted` (released) if the lock has ended.
   */
  transfer(): string {
    if (this.#transferText !== undefined) return this.#transferText;
    const { lease, ticket } = this.#grant;
    const { driver, nodes, rules, waiters } = this.#around;
    assertTransferable(nodes);
    this.#throwIfOver();
    const inDoubt = nodes.filter((node) => node.isInDoubt?.() === true).map(({ name }) => name);
    // Assigned first, because an abort listener may call `transfer` or `release` synchronously.
    this.#transferText = textFromTransfer(transferOf(this.#held, rules, inDoubt), rules);
    this.#release = Promise.resolve({ kind: "expired", votes: [] });
    lease.end("transferred");
    this.#stopRenewal?.();
    for (const node of nodes) node.noteTransfer?.(lease);
    void driver.run(leave(ticket, waiters));
    return this.#transferText;
  }

  /** Ends the lock at once and deletes its keys, unless it was transferred. Idempotent; never rejects. */
  release(): Promise<Release> {
    if (this.#release !== undefined) return this.#release;
    const { promise, resolve, reject } = Promise.withResolvers<Release>();
    this.#release = promise;
    // Started after the assignment, because an abort listener may call `release` synchronously.
    this.#startRelease().then(({ kind, round, wasLost = false }) => {
      this.#wasLost = wasLost;
      resolve({ kind, votes: round.votes });
    }, reject);
    return promise;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }

  *#extendOnce(ttlMs: number, { isRenewal }: Pick<Extension, "isRenewal">): Procedure<ExtendOutcome> {
    const { lease, ticket } = this.#grant;
    const { observers, rules, waiters } = this.#around;
    this.#longestTtlMs = Math.max(this.#longestTtlMs, ttlMs);
    const extending = extend(lease, { ttlMs, isRenewal }, rules);
    const outcome = yield* observers.areListening
      ? observeExtension(this.#around, { lease, ttlMs, isRenewal, extending })
      : extending;
    if (outcome.kind === "extended") {
      this.#latestTtlMs = ttlMs;
    } else if (outcome.kind === "over") {
      this.#stopRenewal?.();
      // A release leaves the queue itself, after sending its deletes.
      if (outcome.ending !== "released") yield* leave(ticket, waiters);
    } else if (isRenewal) {
      warnOfRenewal(extendError(outcome, { resource: this.resource, ttlMs, votes: this.votes }), observers);
    }
    return outcome;
  }

  #startRelease(): Promise<ReleaseOutcome> {
    this.#stopRenewal?.();
    const { lease, ticket } = this.#grant;
    const { driver, observers, rules, waiters } = this.#around;
    const releasing = driver.run(releaseQueued(this.#held, { ticket, waiters }, rules));
    if (observers.areListening) observeRelease(this.#around, lease, releasing);
    return releasing;
  }

  get #held(): Held {
    const { lease, round: acquired } = this.#grant;
    return { lease, acquired, longestTtlMs: this.#longestTtlMs, awaitsLoss: this.#awaitsLoss };
  }

  #observeHold(): void {
    const { lease } = this.#grant;
    const { quorum } = this.#around.rules;
    observeHold(this.#around, { lease, signal: this.signal, quorum });
  }
}

/** @throws RedlockError `misuse` for a custom node that might grant a resume on a free key. */
export function assertTransferable(nodes: readonly LockNode[]): void {
  const node = nodes.find((one) => one.noteTransfer === undefined);
  if (node === undefined) return;
  throw misuse(
    `node ${node.name} does not support transfers: implement noteTransfer and mustReplace in its LockNode`,
  );
}

/**
 * Makes `fencingToken` throw if the caller could take it for another resource's token.
 * @param listed the resources in the caller's order, which a transfer does not keep.
 */
export function refuseUnclearToken(lock: Lock, listed: Resources | undefined): Lock {
  const { fencingToken, resources } = lock;
  if (fencingToken === undefined || resources.length === 1 || listed?.[0] === resources[0]) return lock;
  const get = (): never => {
    throw unclearTokenError(lock);
  };
  // Not enumerable, so that copying or logging the lock does not throw.
  return Object.defineProperty(lock, "fencingToken", { get, enumerable: false });
}

/** The error for reading `fencingToken` where it could be that of another resource. */
export function unclearTokenError({ resource }: Lock): RedlockError {
  return misuse(
    `the lock on "${resource}" has one fencing token for each resource: use lock.fencingTokens.get(resource) in place of lock.fencingToken`,
  );
}

/** A lock that was acquired with a token source. */
export type FencedLock = Lock & { readonly fencingToken: bigint };
