/**
 * Moves the wall clock of one node, holds back its background syncs, and reads what its append-only file has on
 * disk. Works on a server that was started with the clock shim and this cell, and only while the folder exists.
 */
import { closeSync, openSync, readSync, writeFileSync, writeSync } from "node:fs";
import {
  type ClockSegment,
  jumpClock,
  lastSegment,
  type NodeClock,
  setClockRate,
  startNodeClock,
} from "./node-clock.ts";
import { readWallClock } from "./wall-clock.ts";

const READ_TRIES_MAX = 10;

export class ClockControl {
  readonly path: string;
  readonly #file: number;
  #clock: NodeClock;
  #generation = 0;
  #isClosed = false;

  /** Makes the cell at `path`; the clock shows the host's time and runs with it. */
  constructor(path: string) {
    this.path = path;
    this.#clock = startNodeClock(readWallClock());
    writeFileSync(path, newCell(lastSegment(this.#clock)));
    this.#file = openSync(path, "r+");
  }

  /** The clock as it has been moved so far. */
  get clock(): NodeClock {
    return this.#clock;
  }

  /** Environment that makes a server take this clock. */
  environment(shimPath: string): Readonly<Record<string, string>> {
    return { LD_PRELOAD: shimPath, REDLOCK_LAB_CELL: this.path };
  }

  /** Steps the clock, back where negative. @returns the monotonic time of the step. */
  jump(byMs: number): bigint {
    const nowNs = process.hrtime.bigint();
    this.#publish(jumpClock(this.#clock, { byMs, nowNs }));
    return nowNs;
  }

  /** Changes how fast the clock runs, without a step; 1 is exact. @returns the monotonic time of the change. */
  setRate(rate: number): bigint {
    const nowNs = process.hrtime.bigint();
    this.#publish(setClockRate(this.#clock, { rate, nowNs }));
    return nowNs;
  }

  /** While held, background syncs report success and make nothing durable. */
  holdSync(isHeld: boolean): void {
    writeSync(this.#file, Buffer.of(isHeld ? 1 : 0), 0, 1, HOLD_SYNC_AT);
  }

  /** Syncs count as durable at once, without waiting for the host's disk. */
  skipDisk(): void {
    writeSync(this.#file, Buffer.of(1), 0, 1, SKIP_DISK_AT);
  }

  /**
   * How much of the newest append-only file completed syncs have put on disk since the server's start;
   * `undefined` while there was none, and after `close`.
   */
  syncedLength(): SyncedLength | undefined {
    if (this.#isClosed) return undefined;
    let last = this.#readSynced();
    // A read beside a running server could meet half a write: two equal reads are a whole one.
    for (let tries = 0; tries < READ_TRIES_MAX; tries++) {
      const next = this.#readSynced();
      if (next.equals(last)) break;
      last = next;
    }
    return syncedLengthFrom(last);
  }

  /** To be called while the server is down: a new process has synced nothing. */
  forgetSynced(): void {
    writeSync(this.#file, Buffer.alloc(SYNCED_BYTES), 0, SYNCED_BYTES, SYNCED_AT);
  }

  /** Harmless when repeated. The file itself goes with its folder. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    closeSync(this.#file);
  }

  #publish(clock: NodeClock): void {
    this.#generation = publishSegment(this.#file, lastSegment(clock), this.#generation);
    this.#clock = clock;
  }

  #readSynced(): Buffer {
    const bytes = Buffer.alloc(SYNCED_BYTES);
    readSync(this.#file, bytes, 0, SYNCED_BYTES, SYNCED_AT);
    return bytes;
  }
}

// The layout of the file shared with clock-shim.c. All numbers are little-endian.

export const CELL_BYTES = 4096;
export const SEGMENT_BYTES = 24;
const SYNCED_BYTES = 8;

/** File offsets. Fields that one side reads while the other writes are single bytes. */
const GENERATION_AT = 8;
const HOLD_SYNC_AT = 9;
const SKIP_DISK_AT = 10;
const SYNCED_AT = 16;
const SEGMENTS_AT = 64;
const SEGMENT_STRIDE = 64;

const MAGIC = 0x314b434f4c444552n;
const LENGTH_BITS = 44n;

/** How much of which append-only file is on disk. */
interface SyncedLength {
  /** The N of `appendonly.aof.N.incr.aof`, at least 1. */
  readonly fileSequence: number;
  readonly bytes: number;
}

/** A cell in generation 0 with nothing synced. */
export function newCell(segment: ClockSegment): Buffer {
  const cell = Buffer.alloc(CELL_BYTES);
  cell.writeBigUInt64LE(MAGIC, 0);
  segmentBytes(segment).copy(cell, segmentOffset(0));
  return cell;
}

function segmentBytes(segment: ClockSegment): Buffer {
  const bytes = Buffer.alloc(SEGMENT_BYTES);
  bytes.writeBigInt64LE(segment.anchorMonotonicNs, 0);
  bytes.writeBigInt64LE(segment.anchorShownNs, 8);
  bytes.writeBigInt64LE(segment.ratePpb, 16);
  return bytes;
}

/** Generations take turns between two places, so that a reader never meets a piece half written. */
export function segmentOffset(generation: number): number {
  return SEGMENTS_AT + (generation % 2) * SEGMENT_STRIDE;
}

/** @returns `undefined` while no sync has completed. */
export function syncedLengthFrom(bytes: Buffer): SyncedLength | undefined {
  const packed = bytes.readBigUInt64LE(0);
  if (packed === 0n) return undefined;
  return {
    fileSequence: Number(packed >> LENGTH_BITS),
    bytes: Number(packed & ((1n << LENGTH_BITS) - 1n)),
  };
}

// Gives a server that runs with the clock shim another piece of its clock.

const GENERATIONS = 256;

/**
 * The piece first, then the byte that makes it valid.
 *
 * @param file the open cell.
 * @param generation the one that is valid so far.
 * @returns the generation that is valid from now on.
 */
export function publishSegment(file: number, segment: ClockSegment, generation: number): number {
  const next = (generation + 1) % GENERATIONS;
  const bytes = segmentBytes(segment);
  writeSync(file, bytes, 0, bytes.length, segmentOffset(next));
  writeSync(file, Buffer.of(next), 0, 1, GENERATION_AT);
  return next;
}
