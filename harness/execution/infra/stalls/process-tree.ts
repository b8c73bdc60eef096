/**
 * Reads what the Linux kernel counts for a process and its descendants: how long each thread has run, how long it has
 * waited for a CPU, and whether a process is stopped. The wait includes the time for which a cgroup was throttled.
 */
import { closeSync, openSync, readdirSync, readFileSync, readSync, writeFileSync } from "node:fs";
import { NS_PER_MS } from "../../../model/time-units.ts";

/** What happened in a tree since the sample before. */
export interface Sample {
  readonly atMs: number;
  /** The CPU time of all its threads. */
  readonly ranMs: number;
  readonly isStopped: boolean;
  /** The threads that have run or waited. The kernel reports a wait only when it ends, so it may have begun earlier. */
  readonly threads: readonly ThreadTimes[];
}

export interface ThreadTimes {
  readonly thread: number;
  readonly ranMs: number;
  readonly waitedMs: number;
}

interface OpenThread {
  readonly pid: number;
  /** Its `schedstat`, which stays open, because opening a file costs more than reading it. */
  readonly file: number;
  ranMs: number;
  waitedMs: number;
  /** When it was last seen to have run. Absent if it has not run since the watch began. */
  activeMs?: number;
  /** Set while a process is seen to be ready to run, and does not run. */
  readyMs?: number | undefined;
}

/**
 * New threads and children are looked for this often. They lose nothing by that, because their counters start at 0.
 * Most threads of a server never run, so those are read no more often either.
 */
const LIST_EVERY_MS = 200;
const buffer = Buffer.alloc(256);

export class ProcessTree {
  readonly #threads = new Map<number, OpenThread>();
  /** The open `stat` file of each process. */
  readonly #states = new Map<number, number>();
  #listedMs: number;

  constructor(root: number, atMs: number) {
    this.#listedMs = atMs;
    this.#addProcess(root);
    // The counters so far belong to the time before the watch.
    for (const known of this.#threads.values()) Object.assign(known, timesIn(known.file));
  }

  sample(atMs: number): Sample {
    const isListing = atMs - this.#listedMs >= LIST_EVERY_MS;
    if (isListing) this.#addNewcomers(atMs);
    const states = this.#readStates();
    const threads: ThreadTimes[] = [];
    for (const [thread, known] of this.#threads) {
      if (!isListing && known.activeMs === undefined && thread !== known.pid) continue;
      const now = timesIn(known.file);
      if (now === undefined) {
        // A short-lived child may wait for seconds, and then be gone before the kernel's count is read.
        if (known.readyMs !== undefined) threads.push({ thread, ranMs: 0, waitedMs: atMs - known.readyMs });
        this.#threads.delete(thread);
        closeSync(known.file);
        continue;
      }
      const hasRun = now.ranMs !== known.ranMs || now.waitedMs !== known.waitedMs;
      known.readyMs = states.get(thread) === "R" ? (hasRun ? atMs : (known.readyMs ?? atMs)) : undefined;
      if (!hasRun) continue;
      threads.push({ thread, ranMs: now.ranMs - known.ranMs, waitedMs: now.waitedMs - known.waitedMs });
      Object.assign(known, now, { activeMs: atMs });
    }
    const ranMs = threads.reduce((sum, one) => sum + one.ranMs, 0);
    return { atMs, ranMs, isStopped: [...states.values()].includes("T"), threads };
  }

  close(): void {
    for (const { file } of this.#threads.values()) closeSync(file);
    for (const file of this.#states.values()) closeSync(file);
  }

  /** The state of each process: `R` if it runs or is ready to, and `T` if it is stopped. */
  #readStates(): ReadonlyMap<number, string | undefined> {
    const states = new Map<number, string | undefined>();
    for (const [pid, file] of this.#states) {
      const stat = textIn(file);
      if (stat === undefined && this.#states.delete(pid)) closeSync(file);
      // The name in parentheses is the process's own choice, and may hold anything.
      states.set(pid, stat?.[stat.lastIndexOf(")") + 2]);
    }
    return states;
  }

  /** Only a thread that has run can have started a thread or a child. */
  #addNewcomers(atMs: number): void {
    const active = [...this.#threads].filter(([, { activeMs = -Infinity }]) => activeMs >= this.#listedMs);
    this.#listedMs = atMs;
    for (const pid of new Set(active.map(([, known]) => known.pid))) this.#addThreads(pid);
    for (const [thread, { pid }] of active) this.#addChildren(pid, thread);
    if (this.#states.has(process.pid)) this.#addThreads(process.pid);
  }

  #addProcess(pid: number): void {
    // A thread's file is cheaper than that of its process, which adds up all threads.
    const state = this.#states.has(pid) ? undefined : openOf(`/proc/${pid}/task/${pid}/stat`);
    if (state === undefined) return;
    this.#states.set(pid, state);
    this.#addThreads(pid);
  }

  #addThreads(pid: number): void {
    const isLab = pid === process.pid;
    for (const thread of orUndefined(() => readdirSync(`/proc/${pid}/task`))?.map(Number) ?? []) {
      const folder = `/proc/${pid}/task/${thread}`;
      // Of the lab's own threads, only the relays count here.
      if (this.#threads.has(thread) || (isLab && textOf(`${folder}/comm`).trim() !== RELAY_THREAD)) continue;
      const file = openOf(`${folder}/schedstat`);
      if (file === undefined) continue;
      // What a relay waited for while it started delayed no command.
      this.#threads.set(thread, {
        pid,
        file,
        ranMs: 0,
        waitedMs: 0,
        ...(isLab && { ...timesIn(file), activeMs: 0 }),
      });
      this.#addChildren(pid, thread);
    }
  }

  #addChildren(pid: number, thread: number): void {
    for (const child of textOf(`/proc/${pid}/task/${thread}/children`).match(/\d+/g) ?? [])
      this.#addProcess(Number(child));
  }
}

const RELAY_THREAD = "lab-relay";

/** Gives the calling thread the name by which its stalls are found. */
export function markRelayThread(): void {
  orUndefined(() => writeFileSync("/proc/thread-self/comm", RELAY_THREAD));
}

/** Reads a thread's open `schedstat` file. Returns `undefined` if the thread has ended. */
export function timesIn(file: number): Omit<ThreadTimes, "thread"> | undefined {
  const [ran, waited] = textIn(file)?.split(" ") ?? [];
  return waited === undefined
    ? undefined
    : { ranMs: Number(ran) / NS_PER_MS, waitedMs: Number(waited) / NS_PER_MS };
}

/** Whether this system counts the waits. Without that part of the kernel, the file is missing or holds zeros. */
export const canMeasureStalls = (): boolean => /^\d+ \d+ [1-9]/.test(textOf("/proc/self/schedstat"));

const openOf = (path: string): number | undefined => orUndefined(() => openSync(path, "r"));

const textOf = (path: string): string => orUndefined(() => readFileSync(path, "latin1")) ?? "";

const textIn = (file: number): string | undefined =>
  orUndefined(() => buffer.toString("latin1", 0, readSync(file, buffer, 0, buffer.length, 0)));

function orUndefined<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch {
    // A process may end between any two reads, and other systems have no /proc.
    return undefined;
  }
}
