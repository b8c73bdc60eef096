/** The lifecycle and configuration of a PostgreSQL server, whether it is a process or a container. */
import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { SerialQueue } from "../../../infra/async.ts";
import type { ClockControl } from "../../../infra/clock/clock-control.ts";
import { InfrastructureError } from "../../../../model/errors.ts";
import { PATIENCE_MS } from "../../../../model/patience.ts";
import { PostgresSession } from "../client/session.ts";

/** A superuser can run programs, so other users of this machine must not be able to log in. */
export const PASSWORD = randomUUID();

export const INITDB_ARGUMENTS: readonly string[] = [
  ...["--username=lab", "--auth=md5", "--encoding=UTF8", "--locale=C"],
  ...["--no-sync", "--wal-segsize=1"],
];

const SETTINGS = {
  unix_socket_directories: "",
  shared_buffers: "16MB",
  // Files in the data folder, so that a killed server leaves nothing in /dev/shm.
  dynamic_shared_memory_type: "mmap",
  autovacuum: "off",
  jit: "off",
  log_min_messages: "fatal",
  // With these two, WAL writes are synchronous and rows stay in memory until a checkpoint syncs them. No row then
  // depends on the page cache, and a crash loses the same transactions as a power loss.
  wal_sync_method: "open_datasync",
  bgwriter_lru_maxpages: "0",
};

export interface ServerOptions {
  readonly name: string;
  readonly port: number;
  /** A node is durable and has its own clock. The workload's database needs neither, as faults do not touch it. */
  readonly isNode: boolean;
  /** These override the lab's other settings. */
  readonly settings?: Readonly<Record<string, string>>;
  /** A new database starts as a standby. Local processes only, as is the next. */
  readonly isStandby?: boolean;
  readonly hasDiskImage?: boolean;
}

export function serverArguments(
  { port, isNode, settings: own }: ServerOptions,
  host: string,
): readonly string[] {
  const settings = { ...SETTINGS, port, listen_addresses: host, fsync: isNode ? "on" : "off", ...own };
  return Object.entries(settings).map(([name, value]) => `--${name}=${value}`);
}

export function urlOf(port: number): string {
  return `postgres://lab:${PASSWORD}@127.0.0.1:${port}/template1`;
}

/** The process or container that runs a server. */
export interface Runtime {
  readonly clockControl: ClockControl | undefined;
  readonly launch: (data: "new" | "existing") => Promise<void>;
  /** Ends all its processes without a checkpoint. */
  readonly crash: () => Promise<void>;
  /** `undefined` while it runs. */
  readonly whyEnded: () => Promise<string | undefined>;
  readonly pids?: () => readonly number[];
  /** Called when the server answers and has its tables. */
  readonly afterStart?: () => Promise<void>;
  /** Discards unsynced writes after a crash. */
  readonly losePower?: () => Promise<void>;
}

const POLL_MS = 40;

export class PostgresServer {
  readonly #runtime: Runtime;
  readonly #port: number;
  readonly #schema: string;
  readonly #queue = new SerialQueue();
  #isRunning = false;
  #hasData = false;
  #isClosed = false;

  /** @param schema the SQL that sets up a new database. */
  constructor(runtime: Runtime, port: number, schema = "") {
    this.#runtime = runtime;
    this.#port = port;
    this.#schema = schema;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Does nothing if the server is running or closed. */
  start(): Promise<void> {
    return this.#queue.take(async () => {
      if (this.#isRunning || this.#isClosed) return;
      await this.#runtime.launch(this.#hasData ? "existing" : "new");
      this.#isRunning = true;
      const session = await this.#firstSession();
      await session.query({ text: this.#hasData ? "" : this.#schema }).finally(() => session.close());
      this.#hasData = true;
      await this.#runtime.afterStart?.();
    });
  }

  kill(): Promise<void> {
    return this.#queue.take(async () => {
      if (this.#isRunning) await this.#runtime.crash();
      this.#isRunning = false;
    });
  }

  /** Without a disk image this is a crash, which loses the same transactions: see `wal_sync_method`. */
  async losePower(): Promise<void> {
    await this.kill();
    await this.#queue.take(async () => await this.#runtime.losePower?.());
  }

  /** Also prevents a restart by a fault that is still in progress. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.kill();
  }

  forgetAll(): void {
    this.#hasData = false;
  }

  whyEnded(): Promise<string | undefined> {
    return this.#runtime.whyEnded();
  }

  /** Opens a session that bypasses the faulted links. */
  connect(): Promise<PostgresSession> {
    return PostgresSession.open(urlOf(this.#port), PATIENCE_MS);
  }

  async #firstSession(): Promise<PostgresSession> {
    const deadlineMs = performance.now() + PATIENCE_MS;
    let why: string | undefined;
    while (why === undefined) {
      await delay(POLL_MS);
      try {
        return await this.connect();
      } catch (error) {
        why = performance.now() > deadlineMs ? String(error) : await this.#runtime.whyEnded();
      }
    }
    throw new InfrastructureError(`PostgreSQL did not start on port ${this.#port}: ${why}.`);
  }
}
