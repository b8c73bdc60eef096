/**
 * One node: a redis-server in a container, with its files and its clock on a mount. It is killed and started again
 * under the same name; what it had on disk stays.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { ClockShim } from "../../../infra/docker/clock-shim.ts";
import type { Container, Docker } from "../../../infra/docker/engine.ts";
import {
  type ContainerPlan,
  createContainer,
  exitText,
  startContainer,
  whyEnded,
} from "../../../infra/docker/run-container.ts";
import { InfrastructureError } from "../../../../model/errors.ts";
import { probeLimitMs } from "../../../infra/poll.ts";
import { PATIENCE_MS } from "../../../../model/patience.ts";
import { askRedis } from "../../../infra/resp/ask-redis.ts";
import { respText } from "../../../infra/resp/resp-reader.ts";
import { CLOCK_CELL } from "./node-disk.ts";
import { type OwnedRedisServer, redisArguments, type RedisSpec, ServerOnDisk } from "./redis-server.ts";

export interface RedisContainerOptions
  extends RedisSpec,
    Pick<ContainerPlan, "runLabel" | "image" | "network" | "aliases"> {
  readonly docker: Docker;
  /** Absent: the node has this machine's clock and cannot lose power. */
  readonly shim?: ClockShim;
  readonly user: string;
  /** The node's folder. It is created if missing; its parent must exist. */
  readonly folder: string;
}

const FOLDER = "/data";
const EXIT_NOTICE_MS = 2000;
const POLL_MS = 5;
const POLLS_PER_INSPECTION = 20;

export class RedisContainer extends ServerOnDisk implements OwnedRedisServer {
  readonly #options: RedisContainerOptions;
  #container: Container | undefined;
  #containerPort: number | undefined;
  #isRunning = false;

  /** @throws InfrastructureError when the folder cannot be made. */
  constructor(options: RedisContainerOptions) {
    super({ ...options, hasShim: options.shim !== undefined });
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  async start(): Promise<void> {
    await this.launch();
    await this.ready();
  }

  /**
   * Starts the container, made at the first time; `ready` says when the server in it answers.
   *
   * @returns the container's id.
   * @throws InfrastructureError with the engine's own words.
   */
  async launch(): Promise<string> {
    if (this.#isRunning) throw new Error(`node ${this.name} is running already`);
    if (this.#container === undefined || this.#containerPort !== this.port) {
      // The arguments of a container cannot change.
      await this.#container?.remove({ force: true, v: true });
      this.#container = await createContainer(this.#options.docker, this.#plan());
      this.#containerPort = this.port;
    }
    this.disk.beginLife();
    await startContainer(this.#container, `node ${this.name}`);
    this.#isRunning = true;
    return this.#container.id;
  }

  /** @throws InfrastructureError when it has ended, or does not answer within a minute. */
  async ready(): Promise<void> {
    const startedMs = performance.now();
    for (let poll = 1; performance.now() < startedMs + PATIENCE_MS; poll++) {
      if (await this.#answers(probeLimitMs(startedMs))) return;
      // Seldom: the engine takes longer to answer than the server does to start.
      if (poll % POLLS_PER_INSPECTION === 0) await this.#assertRunning();
      await delay(POLL_MS);
    }
    throw this.#failure(`did not answer within ${PATIENCE_MS / 1000} s on port ${this.port}`);
  }

  /**
   * Awaits the start of containers that share this one's network. If this one has exited, Docker says only that they
   * cannot join it, so the error is replaced.
   */
  async joinedBy<Value>(starting: Promise<Value>): Promise<Value> {
    try {
      return await starting;
    } catch (cause) {
      // The engine needs a moment to notice an exit.
      await this.#container
        ?.wait({ abortSignal: AbortSignal.timeout(EXIT_NOTICE_MS) })
        .catch(() => undefined);
      await this.#assertRunning();
      throw cause;
    }
  }

  async #assertRunning(): Promise<void> {
    const how = this.#container && (await exitText(this.#container));
    if (how !== undefined)
      throw new InfrastructureError(`Redis did not start: its container of ${this.#options.image} ${how}.`);
  }

  async kill(): Promise<void> {
    if (this.#isRunning) await this.#container?.kill({ signal: "SIGKILL" });
    this.#isRunning = false;
    this.disk.endLife();
  }

  async stall(): Promise<void> {
    await this.#container?.pause();
  }

  async resume(): Promise<void> {
    await this.#container?.unpause();
  }

  /** The container itself goes with all others of its run. */
  close(): void {
    this.disk.close();
  }

  #plan(): ContainerPlan {
    const { image, shim, user, runLabel, network, aliases = [], folder, name } = this.#options;
    const extraArguments = ["--protected-mode", "no", ...(this.#options.extraArguments ?? [])];
    return {
      name: name.toLowerCase(),
      image,
      user,
      runLabel,
      network,
      aliases,
      // The official image would give the files to a user of its own first.
      entrypoint: ["redis-server"],
      command: redisArguments({
        ...this.#options,
        port: this.port,
        bind: "0.0.0.0",
        folder: FOLDER,
        extraArguments,
      }),
      environment:
        shim === undefined ? {} : { LD_PRELOAD: shim.path, REDLOCK_LAB_CELL: `${FOLDER}/${CLOCK_CELL}` },
      isUnprivileged: true,
      mounts: [{ source: folder, at: FOLDER }, ...(shim?.mounts ?? [])],
    };
  }

  async whyEnded(): Promise<string | undefined> {
    return this.#container === undefined ? undefined : await whyEnded(this.#container);
  }

  async #answers(limitMs: number): Promise<boolean> {
    try {
      return respText(await askRedis(this.address, ["PING"], { limitMs })) === "PONG";
    } catch {
      // Not listening yet, or still loading its file: asked again.
      return false;
    }
  }

  #failure(how: string): InfrastructureError {
    return new InfrastructureError(`Node ${this.name} (${this.#options.image}) ${how}.`);
  }
}
