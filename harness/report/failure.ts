/** Turns an error into a one-line message and an exit code. */
import { AdapterError, InfrastructureError, InterruptedError, UsageError } from "../model/errors.ts";
import { EXIT_CODES } from "./exit-code.ts";
import { plainText, truncate } from "./text.ts";

export interface Failure {
  readonly message: string;
  readonly exitCode: number;
}

export function failureFrom(cause: unknown): Failure {
  if (cause instanceof AdapterError) {
    const lines = withoutPasswords(cause.message).split("\n").map(plainText);
    return { message: lines.join("\n"), exitCode: EXIT_CODES.usage };
  }
  const message = oneLine(cause instanceof Error ? cause.message : String(cause));
  if (cause instanceof UsageError) return { message, exitCode: EXIT_CODES.usage };
  if (cause instanceof InfrastructureError) return { message, exitCode: EXIT_CODES.infrastructure };
  if (cause instanceof InterruptedError) return { message, exitCode: EXIT_CODES.interrupted };
  return {
    message: `Internal error: ${message} (DEBUG=redlock-lab prints the stack trace)`,
    exitCode: EXIT_CODES.infrastructure,
  };
}

const MESSAGE_LENGTH_MAX = 600;

export function oneLine(text: string): string {
  return truncate(plainText(text).replaceAll(/\s+/g, " ").trim(), MESSAGE_LENGTH_MAX);
}

/** The password part of a URL. */
const PASSWORD = /(:\/\/[^:@/,\s]*):[^@,\s]*@/g;

export function withoutPasswords(text: string): string {
  return text.replaceAll(PASSWORD, "$1:***@");
}
