/**
 * Chooses how many lanes run side by side. A schedule mostly waits, so more lanes end the search sooner. But each lane
 * must start its processes, which takes CPU time, memory and file descriptors.
 */
import { readdirSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { countThreads, measureProcesses } from "../../../execution/infra/process-memory.ts";

export interface LaneCost {
  /** The time that one lane needs to start, with the machine to itself. */
  readonly startMs: number;
  /** So many lanes fit into the free memory and the limit on open files. */
  readonly fittingCount: number;
}

/** A start can also be slow because it waits, and not because it needs the CPU. */
const LANES_MIN = 6;
const LANES_MAX = 32;
/** Where the lab cannot measure a lane. */
const UNMEASURED_LANES_MAX = 8;
/** Processes grow, and some schedules have another worker. */
const USABLE_SHARE = 0.7;
/** The thread of a lane's relays, which is part of the lab's own process. */
const RELAY_BYTES = 20 * 2 ** 20;

/**
 * With n lanes, the search takes about `waitingMs / n` for its schedules and `n * startMs` for its starts. That sum is
 * lowest where both parts are equal.
 */
export function laneCountFor(waitingMs: number, { startMs, fittingCount }: LaneCost): number {
  // One lane's start keeps about two cores busy.
  const startsAtOnce = Math.min(2, availableParallelism() / 2);
  const fastest = Math.round(Math.sqrt((waitingMs * startsAtOnce) / startMs));
  return Math.max(1, Math.min(Math.max(fastest, LANES_MIN), fittingCount, LANES_MAX));
}

/**
 * @param pids the processes of a lane that is open.
 * @param filesBefore the lab's open files before it opened that lane.
 */
export function laneResources(pids: readonly number[], filesBefore: number): Pick<LaneCost, "fittingCount"> {
  const measured = measureProcesses(pids);
  if (measured === undefined) return { fittingCount: UNMEASURED_LANES_MAX };
  const laneBytes = measured.memoryBytes + RELAY_BYTES;
  // During a run, the lab also keeps a file open for each process and thread, to measure its stalls.
  const laneFiles = openFileCount() - filesBefore + measured.processes + countThreads(pids);
  const byMemory = (process.availableMemory() + laneBytes) / laneBytes;
  const byFiles = (openFilesMax() - filesBefore) / laneFiles;
  return { fittingCount: Math.floor(USABLE_SHARE * Math.min(byMemory, byFiles)) };
}

export const openFileCount = (): number =>
  process.platform === "linux" ? readdirSync("/proc/self/fd").length : 0;

function openFilesMax(): number {
  const [, limit = Infinity] =
    /^Max open files\s+(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8")) ?? [];
  return Number(limit);
}
