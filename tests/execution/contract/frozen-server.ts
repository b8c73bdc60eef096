/** A real redis-server with a frozen clock, and one connection to it. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { ProcessLedger } from "../../../harness/execution/infra/supervisor/supervised.ts";
import type { Persistence } from "../../../harness/model/plan/lab-settings.ts";
import { respText, type RespValue } from "../../../harness/execution/infra/resp/resp-reader.ts";
import { RedisProcess } from "../../../harness/execution/systems/redis/server/redis-process.ts";
import { CLOCK_START_MS } from "./contract-step.ts";
import { FrozenClock } from "./frozen-clock.ts";
import { RedisPipeline } from "./redis-pipeline.ts";

export interface ServerPlace {
  readonly program: string;
  readonly shimPath: string;
  readonly port: number;
  /** An existing folder in which the server gets a subfolder. */
  readonly folder: string;
  readonly runLabel: string;
  readonly ledger: ProcessLedger;
}

const MS_PER_SECOND = 1_000;
const MICROS_PER_MS = 1_000;

/** TIME's answer: seconds, and the microseconds within. */
function wholeMs([seconds, micros]: readonly RespValue[]): number {
  if (seconds === undefined || micros === undefined) return Number.NaN;
  return Number(respText(seconds)) * MS_PER_SECOND + Math.floor(Number(respText(micros)) / MICROS_PER_MS);
}

/** A background fsync takes a few milliseconds. */
const SETTLE_POLLS_MAX = 100_000;

export class FrozenServer {
  readonly clock: FrozenClock;
  readonly #process: RedisProcess;
  readonly #folder: string;
  #pipeline: RedisPipeline | undefined;

  private constructor(process: RedisProcess, { clock, folder }: { clock: FrozenClock; folder: string }) {
    this.#process = process;
    this.#folder = folder;
    this.clock = clock;
  }

  /** @param name the server's subfolder. A new name gives an empty server. */
  static async start(
    { folder, ...place }: ServerPlace,
    { persistence, name }: { readonly persistence: Persistence; readonly name: string },
  ): Promise<FrozenServer> {
    const ownFolder = join(folder, name);
    const process = new RedisProcess({ ...place, name: "A", folder: ownFolder, persistence });
    const { clockControl } = process;
    if (clockControl === undefined) throw new Error("a frozen clock needs the clock shim");
    const server = new FrozenServer(process, {
      clock: new FrozenClock(clockControl.path),
      folder: ownFolder,
    });
    server.clock.set(CLOCK_START_MS);
    try {
      await server.comeUp();
    } catch (error) {
      await server.stop();
      throw error;
    }
    return server;
  }

  async comeUp(): Promise<void> {
    await this.#process.start();
    this.#pipeline = await RedisPipeline.open(this.#process.port);
  }

  async goDown(cause: "killed" | "power-loss"): Promise<void> {
    this.#pipeline?.close();
    if (cause === "killed") await this.#process.kill();
    else await this.#process.losePower();
  }

  holdSync(isHeld: boolean): void {
    this.#process.clockControl?.holdSync(isHeld);
  }

  ask(commands: readonly (readonly string[])[]): Promise<readonly RespValue[]> {
    if (this.#pipeline === undefined) throw new Error("the server is not up");
    return this.#pipeline.ask(commands);
  }

  /** Waits until the server sees the new time. Valkey does not read the clock for each command. */
  async settleClock(): Promise<void> {
    const shownMs = Math.floor(this.clock.shownMs);
    for (let polls = 0; polls < SETTLE_POLLS_MAX; polls += 1) {
      const [time] = await this.ask([["TIME"]]);
      if (time?.kind === "list" && wholeMs(time.items) === shownMs) return;
    }
    throw new Error("the server did not pick up the new time");
  }

  /** Waits until everything is written, and every sync that is due by the server's clock has ended. */
  async settle(): Promise<void> {
    for (let polls = 0; polls < SETTLE_POLLS_MAX; polls += 1) {
      const [info] = await this.ask([["INFO", "persistence"]]);
      const text = respText(info) ?? "";
      if (text.includes("aof_pending_bio_fsync:0") && text.includes("aof_buffer_length:0")) return;
    }
    throw new Error("the append-only file did not settle");
  }

  /** Also removes the folder, because a long comparison starts thousands of servers. */
  async stop(): Promise<void> {
    this.#pipeline?.close();
    await this.#process.stop();
    this.clock.close();
    await rm(this.#folder, { recursive: true, force: true });
  }
}
