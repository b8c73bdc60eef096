/** A question of the restart guard to a server. It travels behind a lock command, in the same message, or alone. */
import { Future } from "../../../../../src/internal.ts";
import type { GuardedServer } from "../../redis/simulated-node.ts";

export class Question<Answer = unknown> {
  /** The Redis command that the server rejects in the same states. */
  readonly name: "get" | "set" | "info" | "time";
  readonly result = new Future<Answer>();
  readonly #ask: (server: GuardedServer) => Answer;
  #deliver: (() => void) | undefined;

  constructor(name: Question["name"], ask: (server: GuardedServer) => Answer) {
    this.name = name;
    this.#ask = ask;
  }

  /** Runs on the node. The worker gets the answer only with the reply. */
  readonly run = (server: GuardedServer): void => {
    const answer = this.#ask(server);
    this.#deliver = () => this.result.resolve(answer);
  };

  reject(message: string): void {
    this.#deliver = () => this.result.reject(new ErrorReply(message));
  }

  deliver(): void {
    this.#deliver?.();
  }
}

/** The server has answered with an error, so the command has not run. */
export class ErrorReply extends Error {}

/** The failure of a question whose connection has ended. */
export const DISCONNECTED: Error = new Error("the connection was closed");
