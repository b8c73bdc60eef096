/**
 * Coalesces each tick's commands into one socket write, because system calls dominate under load. A busy node also
 * waits until pending replies are read, so that the commands they trigger share the write.
 *
 * Consecutive single-key deletes in a write become one script call. Only a delete that this call performed counts. Every
 * other is sent again alone, which is safe at any later time because its value has ended. A denied key or a sharding
 * proxy therefore changes no reply. Consecutive extensions share a call too: see `merged-extensions.ts`.
 */
import type { Redis } from "ioredis";
import { nextRealTick, setRealImmediate } from "../../runtime/real-timers.ts";
import type { Scope } from "../../runtime/run.ts";
import { captureScope } from "../../runtime/system.ts";
import { answerAt, extendEach, haveSameGuard, isMergeableExtension, UNMERGED } from "./merged-extensions.ts";
import { rememberLatest } from "./remember-latest.ts";
import { DELETE_SCRIPT, SCRIPT_GRANTED } from "./scripts.ts";
import { isServerError } from "../server-errors.ts";
import { type EncodedCommand, type WireCommand, wireText, withText } from "./wire.ts";

/** Compares each key with the value at its position in ARGV. Returns a `1` for each deleted key, and a `0` for others and repeats. */
const DELETE_EACH_SCRIPT = `
local values, own, marks = redis.call('MGET', unpack(KEYS)), {}, {}
for at = 1, #KEYS do
  local key = KEYS[at]
  if values[at] == ARGV[at] and not own[key] then own[#own + 1], own[key], marks[at] = key, true, '1' else marks[at] = '0' end
end
if #own > 0 then redis.call('DEL', unpack(own)) end
return table.concat(marks)`.trim();

/** Fewer commands save too little to pay for the longer script. */
const MERGED_MIN = 8;
/** The server does nothing else while it runs the script. */
const MERGED_MAX = 100;

/** Receives a command's result. Exactly one method is called, asynchronously. */
export interface Recipient {
  onAnswer(answer: unknown): void;
  /** Receives a server or connection error. */
  onFailure(failure: Error): void;
}

/** The part of an ioredis client that is needed. */
export interface WritableClient {
  readonly options: { readonly keyPrefix?: string | undefined };
  readonly stream: Redis["stream"];
  /** Puts a command into the queue of those that wait for an answer, and its text into `collector`. */
  sendCommand(command: SendableCommand, collector: Collector): unknown;
}

/** Poses as an ioredis pipeline to collect the encoded commands. */
interface Collector {
  readonly isPipeline: true;
  readonly destination: { readonly redis: Pick<Redis, "stream"> };
  write(text: string): void;
}

/** Buffers one client's commands. Commands sent directly on the client may overtake those of the same tick. */
export class CommandWriter {
  /** Set it for each connection. It turns itself off if a delete succeeds only alone. */
  mergesDeletes = true;
  /** Set it for each connection. It turns itself off if the server rejects a shared call. */
  mergesExtensions = true;
  readonly #client: WritableClient;
  readonly #collector: Collector;
  #waiting: BufferedCommand[] = [];
  readonly #isBusy: () => boolean;
  #last: (() => void)[] = [];
  #text = "";

  /** @param isBusy whether many commands are under way. */
  constructor(client: WritableClient, isBusy: () => boolean = () => false) {
    this.#client = client;
    this.#isBusy = isBusy;
    this.#collector = {
      isPipeline: true,
      destination: { redis: client },
      write: (text) => {
        this.#text += text;
      },
    };
  }

  /** Writes a command at the end of the tick. */
  write(command: WireCommand, recipient: Recipient): void {
    this.#add(new BufferedCommand(withKeyPrefix(command, this.#client.options.keyPrefix ?? ""), recipient));
  }

  #add(command: BufferedCommand): void {
    this.#schedule();
    this.#waiting.push(command);
  }

  /**
   * The write is deferred, so that continuations of settled promises join it. Each writer schedules its own call: in
   * Cloudflare Workers, a shared one would be cancelled with the request that scheduled it.
   */
  #schedule(): void {
    if (this.#waiting.length === 0 && this.#last.length === 0)
      (this.#isBusy() ? setRealImmediate : nextRealTick)(this.flush);
  }

  /** Calls back just before the next write, so that the commands which the callback writes follow all others. */
  writeLast(writeCommands: () => void): void {
    this.#schedule();
    this.#last.push(writeCommands);
  }

  /** The number of commands in the buffer. */
  get waitingCount(): number {
    return this.#waiting.length;
  }

  /** Writes the buffer now. Call it before closing the connection. */
  readonly flush = (): void => {
    for (const writeCommands of this.#last) writeCommands();
    this.#last = [];
    const waiting = this.#merged(this.#waiting);
    this.#waiting = [];
    // oxlint-disable-next-line typescript/unbound-method -- The scope gives it its receiver.
    for (const command of waiting) command.scope.runInAsyncScope(this.#collect, this, command);
    const text = this.#text;
    this.#text = "";
    if (text !== "") this.#client.stream.write(text, "latin1");
  };

  #collect(command: BufferedCommand): void {
    this.#client.sendCommand(new QuickCommand(command), this.#collector);
  }

  /** Replaces each long run of deletes or extensions by one call. The order is unchanged. */
  #merged(commands: readonly BufferedCommand[]): readonly BufferedCommand[] {
    if (commands.length < MERGED_MIN) return commands;
    const merged: BufferedCommand[] = [];
    let run: BufferedCommand[] = [];
    const endRun = (): void => {
      if (run.length < MERGED_MIN) merged.push(...run);
      else merged.push(run[0]?.mergesAs === "delete" ? this.#deleteCall(run) : this.#extendCall(run));
      run = [];
    };
    for (const command of commands) {
      const [first] = run;
      if (run.length === MERGED_MAX || (first !== undefined && !canShareCall(first, command))) endRun();
      const isOn = command.mergesAs === "delete" ? this.mergesDeletes : this.mergesExtensions;
      (isOn && command.mergesAs !== undefined ? run : merged).push(command);
    }
    endRun();
    return merged;
  }

  #extendCall(run: readonly BufferedCommand[]): BufferedCommand {
    return new BufferedCommand(extendEach(run.map(({ command }) => command)), {
      onAnswer: (answer) => {
        for (const [index, { recipient }] of run.entries()) recipient.onAnswer(answerAt(answer, index));
      },
      onFailure: (failure) => {
        const isRejected = isServerError(failure);
        if (isRejected) this.mergesExtensions = false;
        for (const { recipient } of run) recipient.onFailure(isRejected ? UNMERGED : failure);
      },
    });
  }

  #deleteCall(run: readonly BufferedCommand[]): BufferedCommand {
    const onAnswer = (answer: unknown): void => {
      const deleted = typeof answer === "string" && answer.length === run.length ? answer : "";
      for (const [index, one] of run.entries()) {
        if (deleted[index] === "1") one.recipient.onAnswer(SCRIPT_GRANTED);
        else this.#sendAlone(one);
      }
    };
    const onFailure = (failure: Error): void => {
      if (isServerError(failure)) for (const one of run) this.#sendAlone(one);
      else for (const { recipient } of run) recipient.onFailure(failure);
    };
    return new BufferedCommand(deleteEach(run.map(({ command }) => command)), { onAnswer, onFailure });
  }

  #sendAlone({ command, recipient }: BufferedCommand): void {
    const alone = new BufferedCommand(command, {
      onAnswer: (answer) => {
        if (answer === SCRIPT_GRANTED) this.mergesDeletes = false;
        recipient.onAnswer(answer);
      },
      onFailure: (failure) => recipient.onFailure(failure),
    });
    alone.mergesAs = undefined;
    this.#add(alone);
  }
}

/** Writes a command together with its fallback. Sent later, the fallback could run after its own undo. */
export function writeEncoded(
  writer: Pick<CommandWriter, "write">,
  encoded: EncodedCommand,
  recipient: Recipient,
): void {
  const { orElse } = encoded;
  if (orElse === undefined) {
    writer.write(encoded, recipient);
    return;
  }
  // On one connection answers and failures come in order.
  let isDone = false;
  writer.write(encoded, {
    onAnswer: (answer) => {
      isDone = answer === "OK";
    },
    onFailure: () => undefined,
  });
  writer.write(orElse, {
    onAnswer: (answer) => {
      recipient.onAnswer(isDone ? "OK" : answer);
    },
    onFailure: (failure) => {
      // If the connection broke, the fallback may still run.
      if (isDone && isServerError(failure)) recipient.onAnswer("OK");
      else recipient.onFailure(failure);
    },
  });
}

function canShareCall(first: BufferedCommand, next: BufferedCommand): boolean {
  if (first.mergesAs !== next.mergesAs) return false;
  return first.mergesAs === "delete" || haveSameGuard(first.command, next.command);
}

/**
 * The latest calls. Without a key prefix all nodes share their command objects, so a call is encoded once. A `WeakMap` would
 * carry every delete into V8's old generation.
 */
const encodedCalls: { readonly deletes: readonly WireCommand[]; readonly call: WireCommand }[] = [];
const ENCODED_CALLS_MAX = 16;

function deleteEach(deletes: readonly WireCommand[]): WireCommand {
  const known = encodedCalls.find((one) => one.deletes[0] === deletes[0]);
  if (known?.deletes.length === deletes.length && known.deletes.every((one, at) => one === deletes[at]))
    return known.call;
  const argsAt = (index: number): string[] => deletes.map(({ args }) => args[index] ?? "");
  const args = [DELETE_EACH_SCRIPT, String(deletes.length), ...argsAt(2), ...argsAt(3)];
  const call = withText({ name: "EVAL", args });
  encodedCalls.unshift({ deletes, call });
  if (encodedCalls.length > ENCODED_CALLS_MAX) encodedCalls.pop();
  return call;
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

/** All nodes of a round share its context. */
const scopeOfRound = rememberLatest<WireCommand, Scope>(captureScope);

/** A command in the buffer. If it is merged with others, ioredis never sees it. */
class BufferedCommand {
  readonly command: WireCommand;
  readonly recipient: Recipient;
  /** One write carries the commands of many callers, and a tracer must see each in its own context. */
  readonly scope: Scope;
  /** Encoded at once, while the encoding for the previous node is cached, unless it may not be needed. */
  readonly text: string | undefined;
  mergesAs: "delete" | "extension" | undefined;

  constructor(command: WireCommand, recipient: Recipient) {
    this.command = command;
    this.recipient = recipient;
    // A command that has its text is a constant, which many callers send.
    this.scope = command.text === undefined ? scopeOfRound(command) : captureScope();
    this.mergesAs = command.name === "EVAL" ? mergeKindOf(command) : undefined;
    this.text = command.text ?? (this.mergesAs === undefined ? wireText(command) : undefined);
  }
}

/**
 * A minimal ioredis command. The original allocates promises and closures that cost more than the rest of a lock. This
 * one supports RESP 2 only and bypasses the tracing channel.
 */
class QuickCommand implements SendableCommand {
  /** Lower case, as in the tables of ioredis. */
  readonly name: string;
  readonly args: readonly string[];
  readonly isTraced = true;
  readonly promise = undefined;
  readonly #buffered: BufferedCommand;

  constructor(buffered: BufferedCommand) {
    this.name = LOWER_CASE[buffered.command.name];
    this.args = buffered.command.args;
    this.#buffered = buffered;
  }

  /** Not methods: tracers replace these two, and call the originals without `this`. */
  readonly resolve = (answer: unknown): void => {
    this.#buffered.recipient.onAnswer(textFromAnswer(answer));
  };

  readonly reject = (failure: Error): void => {
    this.#buffered.recipient.onFailure(failure);
  };

  toWritable(): string {
    return this.#buffered.text ?? wireText(this.#buffered.command);
  }

  setReplyContext(): void {
    // Replies are not mapped.
  }
}

function mergeKindOf(script: WireCommand): BufferedCommand["mergesAs"] {
  if (script.args[0] === DELETE_SCRIPT) return "delete";
  return isMergeableExtension(script) ? "extension" : undefined;
}

/** Prefixes the command's keys or channel. */
function withKeyPrefix(command: WireCommand, prefix: string): WireCommand {
  if (prefix === "" || command.name === "INFO" || command.name === "TIME") return command;
  const { name, args } = command;
  const [firstKey, keyCount] =
    name === "EVAL" ? [2, Number(args[1])] : [0, name === "MGET" ? args.length : 1];
  const isKey = (index: number): boolean => index >= firstKey && index < firstKey + keyCount;
  return { name, args: args.map((arg, index) => (isKey(index) ? `${prefix}${arg}` : arg)) };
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
