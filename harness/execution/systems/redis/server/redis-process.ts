/**
 * One node: a redis-server process with a directory, a port, a persistence mode and, with the clock shim, a
 * wall clock of its own. It is killed and started again under the same name; what it had on disk stays.
 */
import { join } from "node:path";
import { ServerProcess } from "../../../infra/server-process.ts";
import { type ProcessLedger, RUN_LABEL } from "../../../infra/supervisor/supervised.ts";
import { InfrastructureError } from "../../../../model/errors.ts";
import { PATIENCE_MS } from "../../../../model/patience.ts";
import { askRedis } from "../../../infra/resp/ask-redis.ts";
import { respText } from "../../../infra/resp/resp-reader.ts";
import { type OwnedRedisServer, redisArguments, type RedisSpec, ServerOnDisk } from "./redis-server.ts";

export interface RedisProcessOptions extends RedisSpec {
  /** The node's folder. It is created if missing; its parent must exist. */
  readonly folder: string;
  readonly program: string;
  /** The shim's shared object; without it the node has the host's clock and cannot lose power. */
  readonly shimPath?: string;
  readonly runLabel: string;
  readonly ledger: ProcessLedger;
}

export class RedisProcess extends ServerOnDisk implements OwnedRedisServer {
  readonly #options: RedisProcessOptions;
  #server: ServerProcess | undefined;

  /** @throws InfrastructureError when the folder cannot be made. */
  constructor(options: RedisProcessOptions) {
    super({ ...options, hasShim: options.shimPath !== undefined });
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#server?.isRunning === true;
  }

  get pid(): number | undefined {
    return this.isRunning ? this.#server?.pid : undefined;
  }

  /**
   * Starts the server, for the first time or again; resolves when it answers.
   *
   * @throws InfrastructureError when it does not within a minute; no process is left then.
   */
  async start(): Promise<void> {
    if (this.isRunning) throw new Error(`node ${this.name} is running already`);
    this.disk.beginLife();
    const server = new ServerProcess(this.#command(), this.#options.ledger);
    this.#server = server;
    const readiness = await server.becomeReady((limitMs) => this.#answers(server.pid, limitMs));
    if (readiness === "ready") return;
    const reason = await server.reason();
    await server.end();
    const { program } = this.#options;
    const how = readiness === "late" ? `did not answer within ${PATIENCE_MS / 1000} s` : "did not start";
    throw new InfrastructureError(`Node ${this.name} (${program}) ${how} on port ${this.port}: ${reason}.`);
  }

  async whyEnded(): Promise<string | undefined> {
    return this.isRunning ? undefined : await this.#server?.reason();
  }

  /** SIGKILL; resolves when the process is gone. What it had written to its files stays, synced or not. */
  async kill(): Promise<void> {
    await this.#server?.end();
    this.disk.endLife();
  }

  stall(): void {
    this.#server?.signal("SIGSTOP");
  }

  resume(): void {
    this.#server?.signal("SIGCONT");
  }

  /** Ends the node for good. Never rejects; harmless when repeated. */
  async stop(): Promise<void> {
    await this.#server?.end();
    this.disk.close();
  }

  #command() {
    const { program, folder, shimPath, runLabel } = this.#options;
    return {
      program,
      args: redisArguments({ ...this.#options, port: this.port, bind: "127.0.0.1" }),
      folder,
      logPath: join(folder, "redis.log"),
      environment: {
        [RUN_LABEL]: runLabel,
        ...(shimPath === undefined ? {} : this.clockControl?.environment(shimPath)),
      },
    };
  }

  /** True when it is this very process that answers, not another server on the same port. */
  async #answers(pid: number | undefined, limitMs: number): Promise<boolean> {
    try {
      const info = respText(await askRedis(this.address, ["INFO", "server"], { limitMs }));
      if (info?.includes(`process_id:${String(pid)}\r\n`) !== true) return false;
      // INFO answers while the append-only file is still being loaded; PING does not.
      return respText(await askRedis(this.address, ["PING"], { limitMs })) === "PONG";
    } catch {
      // Not listening yet: asked again.
      return false;
    }
  }
}
