/** How the guard's readers reach their node's server. */
import type { Redis } from "ioredis";
import { Future } from "../../core/future.ts";
import { CLOSED } from "../../core/guard/server-port.ts";
import type { Server } from "../../core/guard/server.ts";
import type { WireCommand } from "../commands/wire.ts";
import type { CommandWriter } from "../commands/writer.ts";
import { isServerError, isTransientError } from "../server-errors.ts";

/** The parts of a node that its guard uses. */
export interface NodeLine {
  /** A command that is sent on it directly may overtake those of the writer. */
  readonly client: Redis;
  readonly writer: Pick<CommandWriter, "write">;
  readonly nowMs: () => number;
  readonly isOpenOn: (server: Server) => boolean;
  readonly disconnectReason: () => string;
  /** Reports each message once. */
  readonly warn: (message: string) => void;
  /** The same, for a message that two holders are possible. Of the messages with one topic, it reports the first. */
  readonly warnOfRisk: (message: string, topic?: string) => void;
}

interface Question {
  /** If present, the question fails unless the connection still leads to this server. */
  readonly server?: Server;
  readonly commands: readonly WireCommand[];
}

/**
 * Writes commands behind all commands so far.
 * @param read gets their answers, with `undefined` for a command that the server refuses for good.
 */
export function askBehind<Value>(
  { writer, isOpenOn }: NodeLine,
  { server, commands }: Question,
  read: (answers: readonly unknown[]) => Value,
): Future<Value> {
  const result = new Future<Value>();
  const answers: unknown[] = [];
  const onAnswer = (answer: unknown): void => {
    if (answers.push(answer) === commands.length) result.resolve(read(answers));
  };
  const onFailure = (failure: Error): void =>
    isRefusal(failure) ? onAnswer(undefined) : result.reject(failure);
  if (server !== undefined && !isOpenOn(server)) result.reject(new Error(CLOSED));
  else for (const command of commands) writer.write(command, { onAnswer, onFailure });
  return result;
}

/** Whether the failure is a lasting refusal, such as a missing ACL permission. */
function isRefusal(failure: unknown): boolean {
  return isServerError(failure) && !isTransientError(failure.message);
}

/** For a `catch`. @throws any other failure. */
export function ignoreRefusal(failure: unknown): undefined {
  if (!isRefusal(failure)) throw failure;
  return undefined;
}
