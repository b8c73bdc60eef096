/**
 * Coalesces each tick's commands into one socket write, because system calls dominate under load. A busy node also
 * waits until pending replies are read, so that the commands they trigger share the write.
 *
 * A long run of commands of one kind shares its work. Its text is encoded once for all nodes, and a tracer sees one command.
 *
 * - `SET`s stay separate commands, but share one record in the queue of ioredis.
 * - Single-key deletes become one script call. Only a delete that this call performed counts. Every other is sent again
 *   alone, which is safe at any later time because its value has ended. A denied key or a sharding proxy therefore changes no
 *   reply.
 * - Extensions share a call too: see `merged-extensions.ts`.
 */
import type { Redis } from "ioredis";
import { nextRealTick, setRealImmediate } from "../../runtime/real-timers.ts";
import type { Scope } from "../../runtime/run.ts";
import { captureScope } from "../../runtime/system.ts";
import { isServerError } from "../server-errors.ts";
import { answerAt, extendEach, haveSameGuard, isMergeableExtension, UNMERGED } from "./merged-extensions.ts";
import { QuickCommand, type Recipient, type SendableCommand } from "./quick-command.ts";
import { rememberLatest } from "./remember-latest.ts";
import { DELETE_SCRIPT, SCRIPT_GRANTED } from "./scripts.ts";
import { type EncodedCommand, type WireCommand, wireText } from "./wire.ts";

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
const RUN_MIN = 8;
/** The server does nothing else while it runs a script. */
const RUN_MAX = 100;

/** The part of an ioredis client that is needed. */
export interface WritableClient {
  readonly options: { readonly keyPrefix?: string | undefined };
  readonly stream: Redis["stream"];
  /** The commands that wait for an answer. */
  readonly commandQueue: { readonly length: number; push(item: { command: unknown }): unknown };
  /** Puts a command into that queue, and its text into `collector`. Otherwise it rejects the command at once. */
  sendCommand(command: SendableCommand, collector: Collector): unknown;
}

/** Poses as an ioredis pipeline to collect the encoded commands. */
interface Collector {
  readonly isPipeline: true;
  readonly destination: { readonly redis: Pick<Redis, "stream"> };
  write(text: string): void;
}

/** A command in the buffer. Without a key prefix, all nodes of a round share this object. */
interface Outgoing {
  readonly command: WireCommand;
  /** One write carries the commands of many callers, and a tracer must see each in its own context. */
  readonly scope: Scope;
  readonly kind: "set" | "delete" | "extension" | "alone";
  /** Its encoding, once a node has needed it. */
  text?: string | undefined;
  /** The latest run that began with it, and that run's encoding. */
  shared?: { readonly run: readonly Outgoing[]; readonly call: Outgoing } | undefined;
}

/** Buffers one client's commands. Commands sent directly on the client may overtake those of the same tick. */
export class CommandWriter {
  /** Set it for each connection. It turns itself off if a delete succeeds only alone. */
  mergesDeletes = true;
  /** Set it for each connection. It turns itself off if the server rejects a shared call. */
  mergesExtensions = true;
  readonly #client: WritableClient;
  readonly #collector: Collector;
  readonly #isBusy: () => boolean;
  #waiting: Outgoing[] = [];
  /** One for each waiting command. */
  #recipients: Recipient[] = [];
  #last: (() => void)[] = [];
  #text = "";

  /** @param isBusy whether many commands are under way. */
  constructor(client: WritableClient, isBusy: () => boolean = () => false) {
    this.#client = client;
    this.#isBusy = isBusy;
    this.#collector = {
      isPipeline: true,
      destination: { redis: client },
      write: (text) => (this.#text += text),
    };
  }

  /** Writes a command at the end of the tick. */
  write(command: WireCommand, recipient: Recipient): void {
    const prefixed = withKeyPrefix(command, this.#client.options.keyPrefix ?? "");
    // A command that has its text is a constant, which many callers send.
    this.#add(prefixed.text === undefined ? outgoingOfRound(prefixed) : outgoing(prefixed), recipient);
  }

  /** Calls back just before the next write, so that the commands which the callback writes follow all others. */
  writeLast(writeCommands: () => void): void {
    this.#schedule();
    this.#last.push(writeCommands);
  }

  /** Writes the buffer now. Call it before closing the connection. */
  readonly flush = (): void => {
    for (const writeCommands of this.#last) writeCommands();
    const waiting = this.#waiting;
    const recipients = this.#recipients;
    this.#last = [];
    this.#waiting = [];
    this.#recipients = [];
    let sentCount = 0;
    recipients.forEach((recipient, from) => {
      const first = waiting[from];
      if (first === undefined || from < sentCount) return;
      sentCount = this.#endOfRun(waiting, from);
      if (sentCount === from + 1) this.#send(first, recipient);
      else this.#sendRun(first, waiting.slice(from, sentCount), recipients.slice(from, sentCount));
    });
    const text = this.#text;
    this.#text = "";
    if (text !== "") this.#client.stream.write(text, "latin1");
  };

  #add(command: Outgoing, recipient: Recipient): void {
    this.#schedule();
    this.#waiting.push(command);
    this.#recipients.push(recipient);
  }

  /**
   * The write is deferred, so that continuations of settled promises join it. Each writer schedules its own call: in
   * Cloudflare Workers, a shared one would be cancelled with the request that scheduled it.
   */
  #schedule(): void {
    if (this.#waiting.length === 0 && this.#last.length === 0)
      (this.#isBusy() ? setRealImmediate : nextRealTick)(this.flush);
  }

  /** The index after the run that starts at `from`. A short run is cut to one command. */
  #endOfRun(waiting: readonly Outgoing[], from: number): number {
    let to = from + 1;
    while (to - from < RUN_MAX && this.#canShare(waiting[from], waiting[to])) to += 1;
    return to - from < RUN_MIN ? from + 1 : to;
  }

  #canShare(first: Outgoing | undefined, next: Outgoing | undefined): boolean {
    if (next === undefined || first?.kind !== next.kind) return false;
    if (next.kind === "extension") return this.mergesExtensions && haveSameGuard(first.command, next.command);
    return next.kind === "delete" ? this.mergesDeletes : next.kind === "set";
  }

  #sendRun(first: Outgoing, run: readonly Outgoing[], recipients: readonly Recipient[]): void {
    const call = sharedBy(first, run);
    if (first.kind === "set") this.#sendSets(call, recipients);
    else if (first.kind === "delete") this.#send(call, this.#ofDeletes(run, recipients));
    else this.#send(call, this.#ofExtensions(recipients));
  }

  #send(one: Outgoing, recipient: Recipient): void {
    one.text ??= wireText(one.command);
    // oxlint-disable-next-line typescript/unbound-method -- The scope gives it its receiver.
    one.scope.runInAsyncScope(this.#collect, this, new QuickCommand(one.command, one.text, recipient));
  }

  #collect(command: QuickCommand): void {
    this.#client.sendCommand(command, this.#collector);
  }

  /** ioredis checks the connection for the first, which has the text of all. If it rejects that one, none is written. */
  #sendSets(sets: Outgoing, recipients: readonly Recipient[]): void {
    const { commandQueue } = this.#client;
    const queuedCount = commandQueue.length;
    let index = 0;
    const inOrder: Recipient = {
      onAnswer: (answer) => recipients[index++]?.onAnswer(answer),
      onFailure: (failure) => recipients[index++]?.onFailure(failure),
    };
    const others = { command: new QuickCommand(sets.command, "", inOrder) };
    this.#send(sets, inOrder);
    const isQueued = commandQueue.length > queuedCount;
    for (let count = 1; count < recipients.length; count++) {
      if (isQueued) commandQueue.push(others);
      else others.command.reject(new Error("the connection cannot be written to"));
    }
  }

  #ofExtensions(recipients: readonly Recipient[]): Recipient {
    return {
      onAnswer: (answer) => recipients.forEach((one, index) => one.onAnswer(answerAt(answer, index))),
      onFailure: (failure) => {
        const isRejected = isServerError(failure);
        if (isRejected) this.mergesExtensions = false;
        for (const one of recipients) one.onFailure(isRejected ? UNMERGED : failure);
      },
    };
  }

  #ofDeletes(run: readonly Outgoing[], recipients: readonly Recipient[]): Recipient {
    const onAnswer = (answer: unknown): void => {
      const deleted = typeof answer === "string" && answer.length === run.length ? answer : "";
      recipients.forEach((one, index) => {
        if (deleted[index] === "1") one.onAnswer(SCRIPT_GRANTED);
        else if (run[index] !== undefined) this.#sendAlone(run[index], one);
      });
    };
    const onFailure = (failure: Error): void => {
      if (isServerError(failure)) onAnswer("");
      else for (const one of recipients) one.onFailure(failure);
    };
    return { onAnswer, onFailure };
  }

  #sendAlone({ command, scope }: Outgoing, recipient: Recipient): void {
    const onAnswer = (answer: unknown): void => {
      if (answer === SCRIPT_GRANTED) this.mergesDeletes = false;
      recipient.onAnswer(answer);
    };
    const onFailure = (failure: Error): void => recipient.onFailure(failure);
    this.#add({ command, scope, kind: "alone" }, { onAnswer, onFailure });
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

function outgoing(command: WireCommand): Outgoing {
  return { command, scope: captureScope(), kind: kindOf(command), text: command.text, shared: undefined };
}

const outgoingOfRound = rememberLatest(outgoing);

function kindOf(command: WireCommand): Outgoing["kind"] {
  if (command.name !== "EVAL") return command.name === "SET" ? "set" : "alone";
  if (command.args[0] === DELETE_SCRIPT) return "delete";
  return isMergeableExtension(command) ? "extension" : "alone";
}

/** What is written for a run. The first node encodes it for the others. */
function sharedBy(first: Outgoing, run: readonly Outgoing[]): Outgoing {
  const { shared } = first;
  if (shared?.run.length === run.length && shared.run.every((one, at) => one === run[at])) return shared.call;
  const call = outgoing(commandOfRun(first, run));
  first.shared = { run, call };
  return call;
}

function commandOfRun({ kind, command: first }: Outgoing, run: readonly Outgoing[]): WireCommand {
  const commands = run.map(({ command }) => command);
  if (kind === "set") return { name: "SET", args: first.args, text: wireText(...commands) };
  if (kind === "extension") return extendEach(commands);
  const argsAt = (index: number): string[] => commands.map(({ args }) => args[index] ?? "");
  const args = [DELETE_EACH_SCRIPT, String(run.length), ...argsAt(2), ...argsAt(3)];
  return { name: "EVAL", args };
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
