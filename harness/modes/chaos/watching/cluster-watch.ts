/** Gives a test's cluster the watcher of `chaos`, for processes that the test starts itself. */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import type { LiveCluster } from "../../../execution/backends/real/live/live-cluster.ts";
import type { ServiceSpec } from "../../../execution/backends/real/live/service.ts";
import type { ServiceProcess } from "../../../execution/backends/real/live/service-process.ts";
import { SerialQueue } from "../../../execution/infra/async.ts";
import type { AimParts } from "../faults/aim.ts";
import { Progress } from "../progress.ts";
import { lastOutput, Processes } from "./processes.ts";
import { ServiceWatch } from "./service-watch.ts";

/** How long the cluster waits for a service to lock, not counting a quarantine. */
export const PATIENCE_MS = 15_000;

export class ClusterWatch implements AimParts<Processes> {
  readonly live: LiveCluster;
  readonly instances: Processes;
  readonly service: ServiceWatch;
  readonly leases: AimParts["leases"];
  /** Changes to the servers and proxies happen one at a time. */
  readonly queue = new SerialQueue();
  /** Describes each process that has exited with an error. */
  readonly failures: string[] = [];
  readonly #closing = new AbortController();
  /** The files for the lines of the test's own process, by instance. */
  readonly #ownLogs = new Map<string, string>();
  #processCount = 0;

  constructor(
    live: LiveCluster,
    { lockKey, backend }: { lockKey: readonly string[] | undefined; backend: string },
  ) {
    this.live = live;
    this.instances = new Processes({
      nowMs: this.nowMs,
      signal: this.#closing.signal,
      progress: new Progress(ignore, ignore),
      refusal: () => live.refusal.error,
      onEnd: (worker) => this.service.record({ kind: "worker-finished", worker, atMs: this.nowMs() }),
    });
    const injector: Pick<LiveCluster, "inject" | "heal"> = {
      inject: (id, fault) => this.queue.take(() => live.inject(id, fault)),
      heal: (fault) => this.queue.take(async () => (this.isClosed ? undefined : await live.heal(fault))),
    };
    const { instances } = this;
    this.service = new ServiceWatch({ cluster: live, injector, instances, lockKey, backend, seed: "1" });
    this.leases = this.service.commands.leases;
    live.stalls.start();
  }

  readonly nowMs = (): number => this.live.clock.nowMs();

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** The end of a wait for the service that began at `fromMs`. Ask again during the wait, as a quarantine postpones it. */
  patienceEndsMs(fromMs: number): number {
    const { commands, ttlMs } = this.service;
    return Math.max(fromMs, commands.pace.excusedUntilMs) + ttlMs + PATIENCE_MS;
  }

  /** Unlike `chaos`, the cluster starts no process again. A job may also just end. */
  spawn(id: string, spec: Omit<ServiceSpec, "logFile">): { process: ServiceProcess; logFile: string } {
    const logFile = join(this.live.folder, `service-${++this.#processCount}.log`);
    const log = this.instances.openLog(id, logFile);
    const process = this.live.spawn(id, { ...spec, logFile });
    const running = this.instances.follow(id, log, process);
    const onExit = (status: number | string): void => {
      if (process.isEnding || this.isClosed) return;
      this.service.record({ kind: "worker-finished", worker: id, atMs: this.nowMs() });
      this.instances.noteExit(id, running);
      if (status !== 0) this.failures.push(`${id} exited (${status}): ${lastOutput(logFile)}`);
    };
    process.exited.then(onExit, ignore);
    return { process, logFile };
  }

  /** Records a line of the test's own process, as if the instance had printed it. */
  report(id: string, line: object): void {
    const logFile = this.#ownLogs.getOrInsertComputed(id, () => {
      const path = join(this.live.folder, `own-${id}.log`);
      this.instances.openLog(id, path);
      return path;
    });
    const asText = (_name: string, value: unknown): unknown =>
      typeof value === "bigint" ? String(value) : value;
    appendFileSync(logFile, `${JSON.stringify({ ...line, time: Date.now() }, asText)}\n`);
    this.instances.poll();
  }

  /** Ends every wait, and lets the changes that are under way finish, so that none restarts a server during the cleanup. */
  async stop(): Promise<void> {
    this.#closing.abort();
    await this.queue.take(() => Promise.resolve());
  }

  async close(): Promise<void> {
    this.service.close();
    await this.instances.close();
  }
}

function ignore(): undefined {
  return undefined;
}
