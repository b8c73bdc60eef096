/**
 * A procedure is a synchronous generator that yields effects. A driver performs them: `src/runtime` on real connections
 * and timers, the simulator on virtual ones.
 */
import type { NodeReply, SentCommand } from "./command.ts";

/** An object on which a procedure waits, for replies or for another procedure. */
export interface Mailbox {
  /** True while a wake-up is pending. The driver clears it when it resumes the procedure. */
  isNotified: boolean;
  /** The waiting procedure, for a driver that stores it here. */
  waiter?: Waiter | undefined;
}

/** A driver's side of a procedure that waits. */
export interface Waiter {
  wake(): void;
}

/** Stores the replies of one fan-out, including those that arrive after the decision. */
export interface ReplyRecord extends Mailbox {
  /** Called by the driver once per reply. */
  settle(nodeIndex: number, reply: NodeReply, atMs: number): void;
}

/**
 * Further time for a wait, if the process was blocked during it. A blocked process neither writes its commands nor reads
 * the replies, so the time was not the nodes'. The waits of one round share it, and a driver grants it once.
 */
export interface Grace {
  /** The most time that is added after the block. */
  readonly forMs: number;
  /** No wait is prolonged beyond this time. */
  readonly latestMs: number;
  /** Set by the driver: the latest time at which it found the process running. */
  checkedAtMs?: number;
  /** Set by the driver, once it has granted the time. */
  endsAtMs?: number;
}

export type Effect =
  /** Resumed with the monotonic time in milliseconds. */
  | { readonly kind: "now" }
  /** Resumed with a fresh, unguessable owner value. */
  | { readonly kind: "draw-value" }
  /** Resumed with a number drawn uniformly from [0, 1). */
  | { readonly kind: "draw-fraction" }
  /** Resumed at once; the reply goes to `record`. */
  | {
      readonly kind: "send";
      readonly nodeIndex: number;
      readonly command: SentCommand;
      readonly untilMs: number;
      readonly record: ReplyRecord;
    }
  | SendAll
  /** Resumed when `record` is notified, or at `untilMs`. */
  | {
      readonly kind: "receive";
      readonly record: Mailbox;
      readonly untilMs: number;
      readonly grace?: Grace | undefined;
    }
  /**
   * Wakes the waiter of `mailbox`, and resumes when that waits again. After an interruption it resumes at once, and the
   * wake-up is deferred by one event loop turn.
   */
  | { readonly kind: "notify"; readonly mailbox: Mailbox }
  /** Resumed when `untilMs` has come. */
  | { readonly kind: "sleep"; readonly untilMs: number }
  /** Resumed with a token, with the source's failure, or when `untilMs` has come. */
  | {
      readonly kind: "draw-token";
      readonly source: TokenSource;
      readonly resource: string;
      readonly untilMs: number;
    }
  /** Starts a background procedure and runs it to its first wait. It never keeps the process alive. */
  | { readonly kind: "detach"; readonly procedure: Procedure<DetachedResult> };

/** Equals one `send` per node, in order; the process may pause between any two. Resumed at once. */
export interface SendAll {
  readonly kind: "send-all";
  readonly nodeCount: number;
  readonly command: SentCommand;
  readonly untilMsOf: (nodeIndex: number) => number;
  /** The nodes that get the command with `isUnproven`. They are indexes, because a node may know itself by another name. */
  readonly unproven?: readonly number[] | undefined;
  /** See `LockNode.send`. */
  readonly isAwaited?: (() => boolean) | undefined;
  readonly record: ReplyRecord;
}

/** The result of a background procedure. */
export interface DetachedResult {
  /** Nodes on which the delete of an ended value was never confirmed. */
  readonly orphanCount: number;
}

export type Resumption =
  | { readonly kind: "time"; readonly nowMs: number }
  | { readonly kind: "value"; readonly value: string }
  | { readonly kind: "fraction"; readonly fraction: number }
  | { readonly kind: "token"; readonly token: bigint }
  | { readonly kind: "token-failed"; readonly cause: unknown }
  | { readonly kind: "reply" }
  | { readonly kind: "deadline" }
  | { readonly kind: "done" };

export type Procedure<Result> = Generator<Effect, Result, Resumption>;

/** A source of fencing tokens outside the lock's nodes. */
export interface TokenSource {
  /**
   * Issues a token greater than every earlier one for this resource, across all clients. A rejection undoes the
   * acquire.
   */
  next(resource: string): Promise<bigint>;
}

/** A clock that is never stepped. */
export interface MonotonicClock {
  /** Milliseconds on a clock that is never stepped; the origin is that of `process.hrtime`. */
  nowMs(): number;
  /** The included milliseconds of machine suspension, which `process.hrtime` does not count. */
  readonly suspendedMs?: number;
}

/** One-shot timers. */
export interface Timers {
  /**
   * Calls back once, `delayMs` or more from now. `keepAlive: false` lets the process end before.
   *
   * @returns a function that cancels the call; harmless afterwards.
   */
  after(delayMs: number, callback: () => void, options: { readonly keepAlive: boolean }): () => void;
  /** Like `after`, for a time on the monotonic clock. It may spare a reading of that clock. */
  at?(dueAtMs: number, callback: () => void, options: { readonly keepAlive: boolean }): () => void;
}

/** A source of randomness. */
export interface Entropy {
  /** A fresh owner value of at least 128 random bits. */
  value(): string;
  /** Uniform in [0, 1). */
  fraction(): number;
}
