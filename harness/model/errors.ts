/** Errors that the CLI reports as a message and an exit code, without a stack trace. */
import { masked } from "./secrets/mask.ts";

/** The kits throw these errors into a user's test, whose runner prints them. */
class MaskedError extends Error {
  constructor(message = "", options?: ErrorOptions) {
    super(masked(message), options);
  }
}

/** Bad arguments, files or scenarios: exit code 64. */
export class UsageError extends MaskedError {
  override readonly name = "UsageError";
}

/** A scenario or variant is meaningless with these settings. It is skipped unless it was requested by name. */
export class UnfitSettingsError extends UsageError {}

/** An adapter crashed, hung or broke the protocol. The message has several lines and ends with its standard error. */
export class AdapterError extends UsageError {}

/** An adapter failed before its run began: in `hello`, in `init` or in the warm-up. */
export class AdapterStartError extends AdapterError {}

/** The lab has stopped a user's code, to protect a server of the user's. No search may go on after it. */
export class StoppedCodeError extends UsageError {}

/** The lab is in doubt, and asks the user to choose. The message has a line for each choice. */
export class ChoiceError extends UsageError {}

/** A server, a port or a folder that is unavailable: exit code 70. */
export class InfrastructureError extends MaskedError {
  override readonly name = "InfrastructureError";
}

/** On real servers, a user's lock has ended or blocked the process of its worker. */
export class LockProcessError extends InfrastructureError {}

/** The plan needs a feature that the lock under test lacks. The run is skipped. */
export class UnsupportedError extends MaskedError {
  override readonly name = "UnsupportedError";
}

/** For a `catch`, if the caller can go on without a run that the lock or the backend refuses. */
export function ignoreUnsupported(error: unknown): undefined {
  if (!(error instanceof UsageError || error instanceof UnsupportedError)) throw error;
}

/** The user interrupted the command: exit code 130. */
export class InterruptedError extends Error {
  override readonly name = "InterruptedError";
}

/** Restores the class of an error that came from another thread. */
export function revivedError({ name, message }: Pick<Error, "name" | "message">): Error {
  const known = [UsageError, InfrastructureError, UnsupportedError].map((Class) => new Class(message));
  return known.find((error) => error.name === name) ?? new Error(message);
}

/** The message of a thrown value, which need not be an `Error`. */
export function messageOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown);
}

export function toError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}

/** Ends a switch over a union. The compiler then names that switch when the union gets a new member. */
export function unreachable(value: never): never {
  throw new Error(`unexpected ${JSON.stringify(value)}`);
}

/** The lab's client ends a run with it if the coordinator breaks a promise of safety. */
export class UnsafeCallError extends Error {
  readonly isUnsafeCall = true;
}

/** A simulated process has its own copy of the class, so `instanceof` would fail. */
export const isUnsafeCall = (error: unknown): boolean =>
  typeof error === "object" && error !== null && "isUnsafeCall" in error;
