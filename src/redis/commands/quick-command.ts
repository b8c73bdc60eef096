/** Our commands as ioredis sees them. Its own class allocates promises and closures that cost more than the rest of a lock. */
import type { WireCommand } from "./wire.ts";

/** Receives a command's result. Exactly one method is called, asynchronously. */
export interface Recipient {
  onAnswer(answer: unknown): void;
  /** Receives a server or connection error. */
  onFailure(failure: Error): void;
}

/** The part of a command that ioredis uses. */
export interface SendableCommand {
  readonly name: string;
  readonly args: readonly unknown[];
  /** Receives the raw reply. Instrumentation may wrap it. */
  resolve(answer: unknown): void;
  /** Called with the server's error, or when the connection breaks or cannot be written to. */
  reject(failure: Error): void;
  readonly promise: Promise<unknown> | undefined;
  /** Whether its tracing channel has seen it. */
  readonly isTraced: boolean;
  setReplyContext(context: object): void;
  /** The RESP encoding. */
  toWritable(stream: object): string | Buffer;
}

const LOWER_CASE: Readonly<Record<WireCommand["name"], string>> = {
  SET: "set",
  EVAL: "eval",
  EXISTS: "exists",
  GET: "get",
  MGET: "mget",
  INFO: "info",
  DELEX: "delex",
  DELIFEQ: "delifeq",
  PUBLISH: "publish",
  TIME: "time",
};

/** It supports RESP 2 only, and bypasses the tracing channel. */
export class QuickCommand implements SendableCommand {
  /** Lower case, as in the tables of ioredis. */
  readonly name: string;
  readonly args: readonly string[];
  readonly isTraced = true;
  readonly promise = undefined;
  readonly #text: string;
  readonly #recipient: Recipient;

  constructor({ name, args }: WireCommand, text: string, recipient: Recipient) {
    this.name = LOWER_CASE[name];
    this.args = args;
    this.#text = text;
    this.#recipient = recipient;
  }

  /** Not methods: tracers replace these two, and call the originals without `this`. */
  readonly resolve = (answer: unknown): void => this.#recipient.onAnswer(textFromAnswer(answer));

  readonly reject = (failure: Error): void => this.#recipient.onFailure(failure);

  toWritable(): string {
    return this.#text;
  }

  setReplyContext(): void {
    // Replies are not mapped.
  }
}

const [LETTER_O, LETTER_K] = Buffer.from("OK");

/** Every granted SET has this reply, and `toString` is a call into Node.js. */
function isOk(answer: Buffer): boolean {
  return answer.length === 2 && answer[0] === LETTER_O && answer[1] === LETTER_K;
}

/** Converts buffers to strings, recursively. */
function textFromAnswer(answer: unknown): unknown {
  if (Buffer.isBuffer(answer)) return isOk(answer) ? "OK" : answer.toString();
  return Array.isArray(answer) ? answer.map(textFromAnswer) : answer;
}
