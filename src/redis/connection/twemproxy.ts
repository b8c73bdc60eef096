/**
 * Support for twemproxy, which closes the connection on any command that it does not forward, routes a script by its first
 * key, and keeps client connections open while its backend restarts.
 */
import type { Socket } from "node:net";
import type { Command, Redis } from "ioredis";
import { BACKEND_CHANGED, judgeProxiedGrant } from "../../core/setups/proxy/proxied-grant.ts";
import { GUARD_KEY } from "../../core/guard/guard-record.ts";
import { type AcquireCommand, type NodeReply, resourcesOf } from "../../ports/command.ts";
import { isServerError } from "../server-errors.ts";

const FORWARDED = new Set(["auth", "ping", "get", "mget", "set", "del", "exists", "pttl", "incr", "eval"]);
/** A TCP proxy without a backend closes connections too, so after the first connection only every tenth is tested. */
const CLOSES_PER_TEST = 10;
/** The proxy reports a failed backend connection with the system's error text. The command may have run. */
const BACKEND_FAILURE =
  /^ERR (Connection|Operation timed out|Broken pipe|Host is|No route|Network is|unknown$)/;
const RUN_ID_SCRIPT = "return string.match(redis.call('INFO', ARGV[1]), 'run_id:(%w+)')";
const PING = "*1\r\n$4\r\nPING\r\n";
const CLIENT_ID = "*2\r\n$6\r\nCLIENT\r\n$2\r\nID\r\n";

/** Detection of the proxy for one client, and the precautions that apply behind it. */
export class Twemproxy {
  isDetected = false;
  /** The first connection was closed the way twemproxy closes it: callers should wait for the second. */
  isSuspected = false;
  readonly #client: Redis;
  #connectionCount = 0;
  #closeCount = 0;
  #wasSilent = false;
  #backendId: Promise<unknown> | undefined;

  constructor(client: Redis) {
    this.#client = client;
    client.on("connect", () => {
      this.#connectionCount += 1;
    });
    client.on("ready", () => {
      this.isSuspected = false;
      if (this.isDetected) this.#backendId = this.#readBackendId().catch(() => undefined);
    });
  }

  /** Call before the client ends a silent connection. Only a close by the peer is a sign of twemproxy. */
  noteSilence(): void {
    this.#wasSilent = true;
    // That connection has shown nothing, so the next one takes its place.
    this.#connectionCount -= 1;
  }

  /** Call when a connection attempt has ended, before its pending commands are rejected. */
  noteClose(): void {
    const { commandQueue } = this.#client;
    const isTypical = !this.#wasSilent && commandQueue.toArray().some(({ command }) => !isForwarded(command));
    this.#wasSilent = false;
    this.#closeCount = isTypical ? this.#closeCount + 1 : 0;
    this.isSuspected = isTypical && this.#connectionCount === 1;
  }

  /** Tests the peer if there is reason to. Rejects if it cannot be reached. */
  async detect(dial: () => Socket): Promise<void> {
    if (!this.isDetected && !this.isSuspected && this.#closeCount < CLOSES_PER_TEST) return;
    this.#closeCount = 0;
    // A close can be a network fault, so the test is repeated beside a connection that must stay open.
    const closes = (): Promise<boolean> => closesOnClientId(dial());
    this.isDetected = (await closes()) && (await whileOpen(dial(), closes));
    if (this.isDetected && !Object.hasOwn(this.#client, "sendCommand")) this.#filterCommands();
  }

  /** Whether an error reply means that the proxy lost its connection to the server. */
  isBackendFailure({ message }: Error): boolean {
    return this.isDetected && BACKEND_FAILURE.test(message);
  }

  /** Confirms a grant: the backend has not restarted, and each key is where other clients look for it. Never rejects. */
  async confirm(command: AcquireCommand, grant: NodeReply): Promise<NodeReply> {
    const { stream } = this.#client;
    try {
      const [before, now, values] = await Promise.all([
        this.#backendId,
        command.guard === undefined ? this.#backendId : this.#readBackendId(),
        command.others === undefined ? [] : this.#client.mget(...resourcesOf(command)),
      ]);
      const vote = judgeProxiedGrant(grant, command.value, { runIds: [before, now], values });
      if (vote.kind === "unknown" && vote.cause === BACKEND_CHANGED) throw new Error(vote.cause);
      return vote;
    } catch (failure) {
      const error = failure instanceof Error ? failure : new Error(String(failure));
      // Without a run_id, the next connection starts a quarantine.
      stream.destroy(error);
      return { kind: "unknown", cause: error.message, mayHaveRun: true };
    }
  }

  async #readBackendId(): Promise<unknown> {
    try {
      return await this.#client.eval(RUN_ID_SCRIPT, 1, GUARD_KEY, "server");
    } catch (failure) {
      if (isServerError(failure)) return undefined;
      throw failure;
    }
  }

  /** Answers as a server without the command would. Set on the instance, so that direct connections pay nothing. */
  #filterCommands(): void {
    const send = this.#client.sendCommand.bind(this.#client);
    this.#client.sendCommand = (command, stream) => {
      if (!this.isDetected || isForwarded(command)) return send(command, stream);
      const error = new Error(`ERR unknown command '${command.name.toUpperCase()}' behind twemproxy`);
      command.reject(Object.assign(error, { name: "ReplyError" }));
      return command.promise;
    };
  }
}

function isForwarded({ name, args }: Pick<Command, "name" | "args">): boolean {
  const lowerCase = name.toLowerCase();
  return FORWARDED.has(lowerCase) && !(lowerCase === "eval" && Number(args[1]) === 0);
}

/** Rejects unless `control` answers before and after the test. */
async function whileOpen(control: Socket, test: () => Promise<boolean>): Promise<boolean> {
  const ended = new Promise<never>((_resolve, reject) => {
    control.on("timeout", () => control.destroy(new Error("connect ETIMEDOUT")));
    control.on("error", reject).on("close", () => reject(new Error("the connection was closed")));
  });
  const ping = (): Promise<unknown> =>
    Promise.race([ended, new Promise((resolve) => control.once("data", resolve).write(PING))]);
  try {
    await ping();
    const result = await test();
    await ping();
    return result;
  } finally {
    control.destroy();
  }
}

/** Whether the peer answers PING and then closes on CLIENT ID. Redis answers both, even before a login. */
function closesOnClientId(socket: Socket): Promise<boolean> {
  return new Promise((resolve, reject) => {
    let isAsked = false;
    socket.on("data", (reply: Buffer) => {
      if (!isAsked && /^(\+PONG|-NOAUTH)/.test(reply.toString())) {
        isAsked = true;
        socket.write(CLIENT_ID);
        return;
      }
      resolve(false);
      socket.destroy();
    });
    socket.on("timeout", () => socket.destroy(new Error("connect ETIMEDOUT")));
    socket.on("error", reject);
    socket.on("close", () => (isAsked ? resolve(true) : reject(new Error("the connection was closed"))));
    socket.write(PING);
  });
}
