/** The one error the coordinator throws, with a closed set of codes. */
import type { Vote } from "./ports/command.ts";

/**
 * - `contended`: another client holds the resource on enough nodes.
 * - `unavailable`: too few nodes can vote, the token source failed, or this process has too many locks or callers.
 * - `expired`: the quorum left no validity time, or the lock passed its deadline.
 * - `lost`: a quorum can no longer hold the lock, or a transferred lock is gone. From `using`: the body had
 *   started, and then its lock ended or an inner lock failed.
 * - `aborted`: the signal aborted, the lock was released or transferred, or the coordinator was closed.
 * - `misuse`: an invalid argument or configuration.
 */
export type RedlockErrorCode = "contended" | "unavailable" | "expired" | "lost" | "aborted" | "misuse";

/** The data that an error carries besides its code. */
export interface RedlockErrorDetails {
  /** Each node's vote at the time of the error; empty if no node was contacted. */
  readonly votes?: readonly Vote[];
  /** The resource concerned. */
  readonly resource?: string;
  /** The number of attempts, for a failed acquire. */
  readonly attemptCount?: number;
  /** The label of the lock's holder, for `contended`. */
  readonly holderLabel?: string;
  readonly cause?: unknown;
}

/** The JSON form of an error, for logs. */
export interface RedlockErrorJson {
  readonly name: string;
  readonly code: RedlockErrorCode;
  readonly message: string;
  readonly resource?: string;
  readonly attemptCount?: number;
  readonly holderLabel?: string;
  readonly votes: readonly Vote[];
  /** The message of the cause. */
  readonly cause?: string;
}

/** The coordinator's error. If two copies of the package make `instanceof` fail, test `error.name === "RedlockError"`. */
export class RedlockError extends Error {
  override readonly name: string = "RedlockError";
  readonly code: RedlockErrorCode;
  readonly votes: readonly Vote[];
  readonly resource: string | undefined;
  readonly attemptCount: number | undefined;
  /** The label of the holder, if a `contended` acquire found one. Another client wrote it: treat it as untrusted text. */
  readonly holderLabel: string | undefined;

  constructor(code: RedlockErrorCode, message: string, details: RedlockErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    this.votes = details.votes ?? [];
    this.resource = details.resource;
    this.attemptCount = details.attemptCount;
    this.holderLabel = details.holderLabel;
  }

  /** Includes the message and cause, which `JSON.stringify` omits for a plain `Error`. */
  toJSON(): RedlockErrorJson {
    const { name, code, message, resource, attemptCount, holderLabel, votes, cause } = this;
    return {
      name,
      code,
      message,
      ...(resource === undefined ? {} : { resource }),
      ...(attemptCount === undefined ? {} : { attemptCount }),
      ...(holderLabel === undefined ? {} : { holderLabel }),
      votes,
      ...(cause === undefined ? {} : { cause: causeText(cause) }),
    };
  }
}

/** The message of any thrown value. */
export function causeText(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause);
}

/** Creates a `misuse` error. The message should name the remedy. */
export function misuse(message: string): RedlockError {
  return new RedlockError("misuse", message);
}
