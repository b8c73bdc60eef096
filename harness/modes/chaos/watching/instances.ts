/** Starts the instances of a service, and starts each again if a fault has made it exit. */
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { LiveCluster } from "../../../execution/backends/real/live/live-cluster.ts";
import type { RunningService } from "../../../execution/backends/real/live/service.ts";
import {
  CONTAINER_LOG_LAG_MS,
  type ServiceImage,
} from "../../../execution/backends/real/live/service-container.ts";
import type { Variables } from "../../../execution/clients/lab-variables.ts";
import { allEnded } from "../../../execution/infra/async.ts";
import { messageOf } from "../../../model/errors.ts";
import { lastOutput, NO_OUTPUT, Processes, type Running, type Watcher } from "./processes.ts";

export interface ServiceOptions {
  readonly command: readonly string[];
  /** Runs each instance as a container. */
  readonly image?: ServiceImage | undefined;
  /** The user's variables for one process. They may refer to the variables that the lab gives that process. */
  readonly env: (lab: Variables) => Variables;
  readonly logFolder: string;
  readonly signal: AbortSignal;
}

interface Supervision extends Watcher {
  /** Whether a fault has lately hit the process that started at `bornMs`, so that it may exit. */
  readonly followsFault: (id: string, bornMs: number) => boolean;
}

const RESTART_DELAY_MS = 300;
const STOP_GRACE_MS = 5000;

export class Instances extends Processes {
  /** The exits that followed a fault. Each instance was started again. */
  readonly exits: { readonly id: string; readonly status: number | string; readonly lifeMs: number }[] = [];
  readonly #cluster: LiveCluster;
  readonly #options: ServiceOptions & Supervision;
  readonly #restarts = new Map<string, Promise<void>>();

  constructor(cluster: LiveCluster, options: ServiceOptions & Supervision) {
    super(options);
    this.#cluster = cluster;
    this.#options = options;
  }

  start(id: string, after?: "kill" | "exit"): void {
    const { command, env, image, logFolder } = this.#options;
    const restarts = this.logs.length - this.#cluster.instances.length + 1;
    const logFile = join(
      logFolder,
      after === undefined ? `${id}.log` : `${id}-after-${after}-${restarts}.log`,
    );
    const log = this.openLog(id, logFile);
    if (image !== undefined) log.lagMs = CONTAINER_LOG_LAG_MS;
    const spec = { command, env: env(this.#cluster.env(id)), logFile };
    const service =
      image === undefined ? this.#cluster.spawn(id, spec) : this.#cluster.spawnContainer(id, image, spec);
    const running = this.follow(id, log, service);
    void service.exited.then(
      (status) => {
        if (service.isEnding) return;
        if (this.#options.followsFault(id, running.bornMs)) {
          this.exits.push({ id, status, lifeMs: this.nowMs() - running.bornMs });
          this.#restarts.set(
            id,
            this.#restart(id, running).catch((cause: unknown) => void (this.crash ??= String(cause))),
          );
        } else
          this.crash ??= `${id} exited (${status}) although no fault had hit it, but a service must run until SIGTERM. See ${logFile}: ${lastOutput(logFile)}`;
      },
      (cause: unknown) => void (this.crash ??= messageOf(cause)),
    );
  }

  /**
   * The shortest time for which a service must hold its lock so that a fault can hit it. A container needs longer,
   * because the engine takes some time to freeze it.
   */
  get holdMinMs(): number {
    return this.#options.image === undefined ? 10 : 100;
  }

  /** How long ago an instance was last started. */
  youngestAgeMs(): number {
    const nowMs = this.nowMs();
    const bornMs = (id: string): number =>
      (this.isRunning(id) ? this.running.get(id)?.bornMs : undefined) ?? nowMs;
    return nowMs - Math.max(...this.#cluster.instances.map(bornMs));
  }

  override async end(id: string, action: (service: RunningService) => Promise<unknown>): Promise<void> {
    if (!this.isRunning(id)) await this.#restarts.get(id);
    await super.end(id, action);
  }

  async stop(ids = this.#cluster.instances): Promise<void> {
    await allEnded(ids.map((id) => this.end(id, (service) => service.stop(STOP_GRACE_MS))));
  }

  /** Quotes the end of the first log that is not empty. A service usually says there why it cannot connect. */
  logEnd(): string {
    const ends = this.#cluster.instances.map((id) => ({
      id,
      text: lastOutput(join(this.#options.logFolder, `${id}.log`)),
    }));
    const end = ends.find(({ text }) => text !== NO_OUTPUT);
    return end === undefined
      ? "No instance printed anything."
      : `The log of ${end.id} ends with: ${end.text}`;
  }

  protected override async endAll(): Promise<void> {
    await allEnded([...this.#restarts.values(), super.endAll()]);
  }

  /**
   * Starts an instance again after it exited. Like systemd and Docker, this first kills what is left of its process
   * group.
   */
  async #restart(id: string, running: Running): Promise<void> {
    this.#options.onEnd(id);
    await running.service.kill();
    this.noteExit(id, running);
    await delay(RESTART_DELAY_MS);
    if (!this.isClosed) this.start(id, "exit");
  }
}
