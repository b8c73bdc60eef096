/** The lab's end of one adapter: starts it, pairs replies with requests and enforces the protocol. */
import { randomUUID } from "node:crypto";
import type { Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import type { Closers } from "../../infra/async.ts";
import { jsonLine } from "../../infra/json-lines.ts";
import { type Guarded, startGuarded } from "../../infra/guard/connection-guard.ts";
import { type ExitStatus, startPlain, whenClosed } from "../../infra/guard/started-process.ts";
import { Refusal } from "../../infra/refusal.ts";
import type { ServerSet } from "../../infra/server-set.ts";
import { RUN_LABEL, signalGroup } from "../../infra/supervisor/supervised.ts";
import type { Supervisor } from "../../infra/supervisor/supervisor.ts";
import {
  AdapterError,
  InfrastructureError,
  type StoppedCodeError,
  type UsageError,
} from "../../../model/errors.ts";
import { PATIENCE_MS } from "../../../model/patience.ts";
import { ADAPTER_SUBJECT } from "../../../model/unnamed-server-error.ts";
import { labVariables, redirectedVariables, redisUrlsOf, type Variables } from "../lab-variables.ts";
import { PROGRAM_DATA } from "../module/connecting.ts";
import { upstashFor } from "../module/upstash-server.ts";
import { permittedServers, type ServerChoice } from "../worker-protocol.ts";
import {
  type Hello,
  type Message,
  parseMessage,
  type Reply,
  type AdapterRequest,
  whyNotAnswer,
} from "./protocol.ts";

const LINE_CHARS_MAX = 65_536;
const QUOTED_CHARS_MAX = 400;
const STDERR_KEPT_CHARS = 4000;
/** Standard error is another pipe, so its last lines can arrive after a failure is noticed. */
const DRAIN_MS = 100;

/** Where an adapter's variables lead, and which servers it may reach. */
interface AdapterServers {
  /** Replaces these variables of the environment. */
  readonly env: Variables;
  readonly permitted: () => ServerSet;
}

/** @param closers end the Upstash interface that this starts. */
export async function adapterServers(choice: ServerChoice, closers: Closers): Promise<AdapterServers> {
  const { nodes, dataUrl = "" } = choice;
  const urls = nodes.map(({ url }) => url);
  const [url] = redisUrlsOf({ urls, dataUrl });
  const upstashUrl = await upstashFor({ ...nodes[0], url }, closers);
  const permitted = permittedServers(choice);
  const redirected = redirectedVariables(process.env, { dataUrl, permitted });
  return {
    env: { ...redirected, ...labVariables({ urls, dataUrl, upstashUrl }) },
    permitted: () => permitted,
  };
}

interface AdapterOptions extends Pick<AdapterServers, "env"> {
  readonly limitMs?: number;
  /** Gives the adapter a process group and a guard of its own. Without it, the adapter shares those of its worker. */
  readonly guard?: Pick<Guarded, "support" | "permitted">;
  readonly onStderr?: (text: string) => void;
}

export class AdapterProcess {
  /** Resolves at the first crash, protocol violation or refused connection. Open requests then stay unanswered. */
  readonly failure: Promise<UsageError>;
  readonly #failure = Promise.withResolvers<UsageError>();
  readonly #pid: number;
  readonly #stdin: Socket;
  readonly #stdout: Socket;
  readonly #limitMs: number;
  readonly #handshake = Promise.withResolvers<Hello>();
  readonly #closed: Promise<unknown>;
  readonly #open = new Map<
    number,
    { readonly request: AdapterRequest; readonly resolve: (reply: Reply) => void }
  >();
  readonly #leases = new Map<number, AbortController>();
  readonly #refusal: Refusal = new Refusal(() => {
    if (this.#refusal.error !== undefined) this.#failure.resolve(this.#refusal.error);
    signalGroup(this.#pid, "SIGKILL");
  });
  #hello: Hello | undefined;
  #hasFailed = false;
  #lastId = 0;
  #lineCount = 0;
  #partialLine = "";
  #stderr = "";

  /** @param command a shell command line. */
  constructor(command: string, { limitMs = PATIENCE_MS, env, guard, onStderr }: AdapterOptions) {
    this.#limitMs = limitMs;
    this.failure = this.#failure.promise;
    const words = ["/bin/sh", "-c", command];
    const options = { env: { ...process.env, ...env }, stdio: ["pipe", "pipe", "pipe"] } as const;
    const onStop = (error: StoppedCodeError): void => {
      this.#hasFailed = true;
      this.#refusal.add(error);
    };
    const child =
      guard === undefined
        ? startPlain(words, options)
        : startGuarded(words, options, {
            ...guard,
            subject: ADAPTER_SUBJECT,
            dataName: PROGRAM_DATA,
            onStop,
          });
    const [stdin, stdout, stderr] = child.stdio;
    if (child.pid === undefined || stdin === undefined || stdout === undefined || stderr === undefined)
      throw new InfrastructureError("The adapter could not be started: /bin/sh does not run.");
    this.#pid = child.pid;
    this.#stdin = stdin;
    this.#stdout = stdout;
    // A failed write shows as an exit or as a missing reply.
    stdin.on("error", () => undefined);
    stdout.setEncoding("utf8").on("data", (text: string) => this.#read(text));
    stderr.setEncoding("utf8").on("data", (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-STDERR_KEPT_CHARS);
      onStderr?.(text);
    });
    this.#closed = whenClosed(child, [stdout, stderr]);
    void child.exited.then((status) => this.#noteExit(status));
  }

  /** Starts an adapter outside a worker. Its process group is killed by `closers`, or when the lab dies. */
  static supervised(
    command: string,
    {
      supervisor,
      closers,
      env,
      ...guard
    }: { readonly supervisor: Supervisor; readonly closers: Closers } & AdapterServers &
      Pick<Guarded, "support">,
    limitMs = PATIENCE_MS,
  ): AdapterProcess {
    const runLabel = randomUUID();
    supervisor.watchRun(runLabel);
    const adapter = new AdapterProcess(command, { env: { ...env, [RUN_LABEL]: runLabel }, guard, limitMs });
    const pid = adapter.#pid;
    supervisor.watchProcess(pid);
    closers.add(() => void signalGroup(pid, "SIGKILL"));
    return adapter;
  }

  /** @throws AdapterError */
  hello(): Promise<Hello> {
    return this.#within(
      this.#handshake.promise,
      "send hello",
      "Print it before reading input, end the line and flush.",
    );
  }

  /** Has no time limit: during a run, the checkers decide whether a call took too long. */
  send(request: AdapterRequest): Promise<Reply> {
    const id = ++this.#lastId;
    if (request.type === "acquire") this.#leases.set(id, new AbortController());
    if (request.type === "release") this.#leases.delete(request.lease);
    return new Promise((resolve) => {
      this.#open.set(id, { request, resolve });
      this.#stdin.write(jsonLine({ id, ...request }));
    });
  }

  /** `send` with a time limit. @throws AdapterError */
  ask(request: AdapterRequest): Promise<Reply> {
    const remedy = "Check that the call cannot block, and that each reply ends its line and is flushed.";
    return this.#within(this.send(request), `answer ${request.type}`, remedy);
  }

  /** Aborts when the adapter reports the lease as lost. */
  lossOf(lease: number): AbortSignal {
    return this.#leases.get(lease)?.signal ?? AbortSignal.abort();
  }

  /** Closes the adapter's input and waits for its exit. @throws AdapterError */
  async end(): Promise<void> {
    this.#stdin.end();
    await this.#within(this.#closed, "exit", "It must exit when its standard input closes.");
  }

  /**
   * Resolves to the first failure, with the open request and the end of standard error.
   * @param what completes "The adapter ...".
   */
  fail(what: string): Promise<UsageError> {
    if (this.#hasFailed) return this.failure;
    this.#hasFailed = true;
    this.#stdout.pause();
    const open = [...this.#open].map(([id, { request }]) => `  request: ${quote({ id, ...request })}`);
    void delay(DRAIN_MS).then(() => {
      // A refused connection may be the cause of this failure.
      if (this.#refusal.error !== undefined) return;
      const log = this.#stderr.trimEnd().replaceAll(/^(?=.)/gm, "  ");
      const stderr = log === "" ? "Its standard error is empty." : `Its standard error ends with:\n${log}`;
      this.#failure.resolve(new AdapterError([`The adapter ${what}`, ...open, stderr].join("\n")));
    });
    return this.failure;
  }

  #noteExit(status: ExitStatus): void {
    if (this.#stdin.writableEnded) return;
    const how = typeof status === "number" ? `exited with code ${status}` : `was killed by ${status}`;
    void this.fail(`${how}${this.#hello === undefined ? " before it sent hello" : ""}.`);
  }

  async #within<Value>(step: Promise<Value>, verb: string, remedy: string): Promise<Value> {
    const timer = setTimeout(() => {
      const partial = this.#partialLine === "" ? "" : `\n  unfinished line: ${quote(this.#partialLine)}`;
      void this.fail(`did not ${verb} within ${this.#limitMs / 1000} s. ${remedy}${partial}`);
    }, this.#limitMs).unref();
    await Promise.race([step, this.failure]);
    clearTimeout(timer);
    if (this.#hasFailed) throw await this.failure;
    return await step;
  }

  #read(text: string): void {
    const lines = (this.#partialLine + text).split("\n");
    this.#partialLine = lines.pop() ?? "";
    if (this.#partialLine.length > LINE_CHARS_MAX) lines.push(this.#partialLine);
    for (const line of lines) {
      if (this.#hasFailed) return;
      this.#lineCount += 1;
      const problem = this.#takeLine(line);
      if (problem === undefined) continue;
      void this.fail(
        `broke the protocol in output line ${this.#lineCount}: ${problem}.\n  line: ${quote(line)}`,
      );
    }
  }

  /** Returns the problem with the line, if any. */
  #takeLine(line: string): string | undefined {
    if (line.length > LINE_CHARS_MAX)
      return `it exceeds ${LINE_CHARS_MAX} characters; end each message with a newline`;
    if (line.trim() === "") return undefined;
    const message = parseMessage(line);
    return typeof message === "string" ? message : this.#take(message);
  }

  #take(message: Message): string | undefined {
    if (message.type === "hello") {
      if (this.#hello !== undefined) return "hello must be sent only once";
      this.#hello = message;
      this.#handshake.resolve(message);
      return undefined;
    }
    if (this.#hello === undefined) return "the first message must be hello";
    if (message.type === "lost") {
      // The report may cross the release of its lease.
      this.#leases.get(message.lease)?.abort();
      return message.lease < 1 || message.lease > this.#lastId
        ? "lease: must be the id of an acquire"
        : undefined;
    }
    const open = this.#open.get(message.id);
    if (open === undefined) return `no open request has the id ${message.id}; answer each request once`;
    const problem = whyNotAnswer(message, open.request, this.#hello);
    if (problem !== undefined) return problem;
    this.#open.delete(message.id);
    if (message.type !== "ok") this.#leases.delete(message.id);
    open.resolve(message);
    return undefined;
  }
}

/** Shortens a message for an error text. */
export function quote(message: string | object): string {
  const text = typeof message === "string" ? message : JSON.stringify(message);
  return text.length > QUOTED_CHARS_MAX ? `${text.slice(0, QUOTED_CHARS_MAX)}...` : text;
}
