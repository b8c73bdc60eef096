/** The supervisor's state and the messages that update it. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { PATIENCE_MS } from "../../../model/patience.ts";

export type SupervisorMessage =
  | { readonly kind: "process"; readonly pid: number; readonly startTime: string }
  | { readonly kind: "process-ended"; readonly pid: number }
  /** All processes whose environment carries this label. */
  | { readonly kind: "run"; readonly label: string }
  | { readonly kind: "run-ended"; readonly label: string }
  | { readonly kind: "folder"; readonly path: string }
  | { readonly kind: "folder-removed"; readonly path: string }
  | ({ readonly kind: "cleanup"; readonly id: string } & CleanupTask)
  | { readonly kind: "cleanup-done"; readonly id: string };

/** Cleanup of something other than a local process or folder, such as containers. */
export interface CleanupTask {
  /** Absolute path of compiled JavaScript that exports `runCleanup(data)`. */
  readonly module: string;
  /** Plain JSON. */
  readonly data: unknown;
}

export interface Supervised {
  /** Start time by process number. */
  readonly processes: ReadonlyMap<number, string>;
  readonly labels: ReadonlySet<string>;
  readonly folders: ReadonlySet<string>;
  readonly cleanups: ReadonlyMap<string, CleanupTask>;
}

export const NOTHING_SUPERVISED: Supervised = {
  processes: new Map(),
  labels: new Set(),
  folders: new Set(),
  cleanups: new Map(),
};

export function applyMessage(supervised: Supervised, message: SupervisorMessage): Supervised {
  const { processes, labels, folders, cleanups } = supervised;
  switch (message.kind) {
    case "process":
      return { ...supervised, processes: new Map(processes).set(message.pid, message.startTime) };
    case "process-ended":
      return { ...supervised, processes: withoutKey(processes, message.pid) };
    case "run":
      return { ...supervised, labels: new Set([...labels, message.label]) };
    case "run-ended":
      return { ...supervised, labels: without(labels, message.label) };
    case "folder":
      return { ...supervised, folders: new Set([...folders, message.path]) };
    case "folder-removed":
      return { ...supervised, folders: without(folders, message.path) };
    case "cleanup": {
      const { id, module, data } = message;
      return { ...supervised, cleanups: new Map(cleanups).set(id, { module, data }) };
    }
    case "cleanup-done":
      return { ...supervised, cleanups: withoutKey(cleanups, message.id) };
  }
}

/** Returns `undefined` for an invalid message, such as a partial last line. */
export function asSupervisorMessage(message: unknown): SupervisorMessage | undefined {
  if (typeof message !== "object" || message === null || !("kind" in message)) return undefined;
  switch (message.kind) {
    case "process":
      if (!("pid" in message) || typeof message.pid !== "number") return undefined;
      if (!("startTime" in message) || typeof message.startTime !== "string") return undefined;
      return { kind: "process", pid: message.pid, startTime: message.startTime };
    case "process-ended":
      if (!("pid" in message) || typeof message.pid !== "number") return undefined;
      return { kind: "process-ended", pid: message.pid };
    case "run":
    case "run-ended":
      if (!("label" in message) || typeof message.label !== "string") return undefined;
      return { kind: message.kind, label: message.label };
    case "folder":
    case "folder-removed":
      if (!("path" in message) || typeof message.path !== "string") return undefined;
      return { kind: message.kind, path: message.path };
    case "cleanup":
      if (!("id" in message) || typeof message.id !== "string") return undefined;
      if (!("module" in message) || typeof message.module !== "string") return undefined;
      return {
        kind: "cleanup",
        id: message.id,
        module: message.module,
        data: "data" in message ? message.data : undefined,
      };
    case "cleanup-done":
      if (!("id" in message) || typeof message.id !== "string") return undefined;
      return { kind: "cleanup-done", id: message.id };
    default:
      return undefined;
  }
}

function without(set: ReadonlySet<string>, left: string): ReadonlySet<string> {
  return new Set([...set].filter((entry) => entry !== left));
}

function withoutKey<Key, Value>(map: ReadonlyMap<Key, Value>, left: Key): ReadonlyMap<Key, Value> {
  return new Map([...map].filter(([key]) => key !== left));
}

// Pids are reused, so a process is identified by pid and start time.

/** When the process was started, in whatever the system counts; `undefined` when it is not running any more. */
export function processStartTime(pid: number): string | undefined {
  try {
    if (process.platform !== "linux") return startTimeByPs(pid);
    return startTimeFromStat(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    // No such process.
    return undefined;
  }
}

/** Reads a line of `/proc/<pid>/stat`; a zombie is not running. */
export function startTimeFromStat(stat: string): string | undefined {
  // The name in parentheses is the process's own choice and may hold anything.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const [state] = fields;
  return state === "Z" || state === "X" || state === undefined ? undefined : fields[19];
}

function startTimeByPs(pid: number): string | undefined {
  const line = execFileSync("ps", ["-o", "stat=,lstart=", "-p", String(pid)], {
    encoding: "utf8",
    timeout: PATIENCE_MS,
  });
  const match = /^\s*(\S+)\s+(.+?)\s*$/.exec(line);
  return match === null || match[1]?.startsWith("Z") === true ? undefined : match[2];
}

/** The environment variable that identifies a run's processes if their pids are unknown. */
export const RUN_LABEL = "REDLOCK_LAB_RUN";

/** Kills a run's processes if the lab dies. */
export interface ProcessLedger {
  readonly watchProcess: (pid: number) => void;
  readonly forgetProcess: (pid: number) => void;
}

/** Signals the process group that `pid` leads. Returns false if there is none. */
export function signalGroup(pid: number, signal: NodeJS.Signals): boolean {
  return signalProcess(-pid, signal);
}

/** Returns false if the process has ended. */
export function signalProcess(pid: number, signal: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}
