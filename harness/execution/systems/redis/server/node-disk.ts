/** A node's folder, clock file, and the synced length of its append-only files. */
import { existsSync, mkdirSync, readdirSync, rmSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { ClockControl } from "../../../infra/clock/clock-control.ts";
import { type NodeClock, startNodeClock } from "../../../infra/clock/node-clock.ts";
import { readWallClock } from "../../../infra/clock/wall-clock.ts";
import { InfrastructureError } from "../../../../model/errors.ts";

export interface NodeDiskOptions {
  /** The node's name; for messages. */
  readonly name: string;
  /** The node's folder. It is created if missing; its parent must exist. */
  readonly folder: string;
  /** False: the node has the host's clock and cannot lose power. */
  readonly hasShim: boolean;
}

/** The cell's name in the node's folder. */
export const CLOCK_CELL = "clock.cell";

export class NodeDisk {
  readonly clockControl: ClockControl | undefined;
  readonly #options: NodeDiskOptions;
  readonly #hostClock: NodeClock;
  /** The synced length of each append-only file, by sequence number, across restarts. */
  readonly #durableBytes = new Map<number, number>();

  /** @throws InfrastructureError when the folder cannot be made. */
  constructor(options: NodeDiskOptions) {
    this.#options = options;
    const { folder, hasShim } = options;
    makeFolder(folder);
    this.#hostClock = startNodeClock(readWallClock());
    this.clockControl = hasShim ? new ClockControl(join(folder, CLOCK_CELL)) : undefined;
  }

  /** The node's wall clock as it has been moved so far. */
  get clock(): NodeClock {
    return this.clockControl?.clock ?? this.#hostClock;
  }

  /** To be called before each start: a new process has synced nothing. */
  beginLife(): void {
    this.clockControl?.forgetSynced();
  }

  /** To be called when the process is gone, and before the next life. */
  endLife(): void {
    const synced = this.clockControl?.syncedLength();
    if (synced === undefined) return;
    const known = this.#durableBytes.get(synced.fileSequence) ?? 0;
    this.#durableBytes.set(synced.fileSequence, Math.max(known, synced.bytes));
  }

  /**
   * Truncates unsynced data. Call after `endLife`.
   * @returns the number of bytes lost.
   * @throws InfrastructureError without the clock shim.
   */
  losePower(): number {
    const { name, folder } = this.#options;
    const file = newestAppendOnlyFile(folder);
    if (file === undefined) return 0;
    if (this.clockControl === undefined) {
      throw new InfrastructureError(`Node ${name} cannot lose power: that needs the clock shim.`);
    }
    return cutAppendOnlyFile(file, this.#durableBytes.get(file.sequence) ?? 0);
  }

  /** Only while the node is down. */
  forgetAll(): void {
    removeAppendOnlyFiles(this.#options.folder);
    this.#durableBytes.clear();
  }

  /** Harmless when repeated. The files themselves go with their folder. */
  close(): void {
    this.clockControl?.close();
  }
}

function makeFolder(folder: string): void {
  try {
    if (!existsSync(folder)) mkdirSync(folder);
  } catch (error) {
    throw new InfrastructureError(`${folder} cannot be created; choose a writable folder.`, {
      cause: error,
    });
  }
}

// The append-only files of a node on disk, as Redis 7 lays them out, and the cutting of what was not synced.

const FOLDER = "appendonlydir";
const NAME = /^appendonly\.aof\.(\d+)\.incr\.aof$/;

export interface AppendOnlyFile {
  readonly sequence: number;
  readonly path: string;
  readonly bytes: number;
}

/** The file that the server of this folder writes to; `undefined` if it keeps none. */
function newestAppendOnlyFile(nodeFolder: string): AppendOnlyFile | undefined {
  const folder = join(nodeFolder, FOLDER);
  if (!existsSync(folder)) return undefined;
  const sequences = readdirSync(folder).flatMap((name) => {
    const match = NAME.exec(name);
    return match === null ? [] : [Number(match[1])];
  });
  if (sequences.length === 0) return undefined;
  const sequence = Math.max(...sequences);
  const path = join(folder, `appendonly.aof.${String(sequence)}.incr.aof`);
  return { sequence, path, bytes: statSync(path).size };
}

/** Cuts the file down to its first bytes. @returns how many bytes are gone. */
function cutAppendOnlyFile(file: AppendOnlyFile, keptBytes: number): number {
  const lostBytes = Math.max(0, file.bytes - keptBytes);
  if (lostBytes > 0) truncateSync(file.path, keptBytes);
  return lostBytes;
}

/** Harmless if there are none. */
function removeAppendOnlyFiles(nodeFolder: string): void {
  rmSync(join(nodeFolder, FOLDER), { recursive: true, force: true });
}
