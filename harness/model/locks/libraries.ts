/** The third-party lock libraries that the lab can call. They are loaded from the user's node_modules. */

import type { Renewal } from "./renewal.ts";
import { type LabSettings, majorityOf } from "../plan/lab-settings.ts";
import type { Client } from "./client.ts";

export interface LockLibrary {
  /** The value of `--strategy`. */
  readonly name: string;
  /** Its package, and the versions that are meant. */
  readonly package: string;
  readonly major: number;
  /** The arguments for `npm install`, with the tested version. */
  readonly install: readonly string[];
  /** How it is called, in one sentence. */
  readonly summary: string;
  /**
   * `default`: ioredis clients as the libraries' own examples make them, which wait for a silent node and for one that is
   * away. `bounded`: clients that give up after the node timeout and send nothing twice.
   */
  readonly clients: "default" | "bounded";
  /** Set if it renews itself. The lab does not measure a library. */
  readonly renewal?: Renewal;
  /** Exports by package name, for a simulated process. Real workers load the packages themselves. */
  readonly loaded?: Readonly<Record<string, unknown>>;
}

const CLIENT = "ioredis";

const WITH_DEFAULTS = [
  {
    name: "redlock@4",
    package: "redlock",
    major: 4,
    install: ["redlock@4.2.0", CLIENT],
    summary: "redlock 4 from your node_modules: lock, extend and unlock.",
  },
  {
    name: "redlock@5",
    package: "redlock",
    major: 5,
    install: ["redlock@5.0.0-beta.2", CLIENT],
    summary: "redlock 5 from your node_modules: acquire, extend and release.",
  },
  {
    name: "sesamecare-redlock",
    package: "@sesamecare-oss/redlock",
    major: 1,
    install: ["@sesamecare-oss/redlock@1.4.0", CLIENT],
    summary: "The fork @sesamecare-oss/redlock from your node_modules, called like redlock 5.",
  },
  {
    name: "redlock-universal",
    package: "redlock-universal",
    major: 0,
    install: ["redlock-universal@0.8.5", CLIENT],
    summary: "redlock-universal's createRedlock from your node_modules, with its adapter for ioredis.",
  },
  {
    name: "redis-semaphore",
    package: "redis-semaphore",
    major: 5,
    renewal: "reported",
    install: ["redis-semaphore@5.8.0", CLIENT],
    summary:
      "redis-semaphore's RedlockMutex from your node_modules, which refreshes itself as it does by default.",
  },
] as const satisfies readonly Omit<LockLibrary, "clients">[];

type LibraryPackage = (typeof WITH_DEFAULTS)[number];
export type LibraryName = LibraryPackage["name"];

export interface LibraryVariant extends LockLibrary {
  readonly base: LibraryName;
}

/** Each twice: what a silent node does to them is mostly their clients' doing. */
export const LOCK_LIBRARIES: readonly LibraryVariant[] = WITH_DEFAULTS.flatMap((library) => [
  { ...library, base: library.name, clients: "default" },
  {
    ...library,
    base: library.name,
    name: `${library.name}+timeouts`,
    summary: `${library.name} with clients that give up after the node timeout and send nothing twice.`,
    clients: "bounded",
  },
]);

export function lockLibraryOf(name: string): LibraryVariant | undefined {
  return LOCK_LIBRARIES.find((library) => library.name === name);
}

/** The lab cannot raise a foreign lock's quorum, or switch its restart guard. The guard is on only if it was measured. */
export function textbookSettings(scenario: LabSettings): LabSettings {
  const restartGuard = scenario.quarantineMs !== undefined;
  return { ...scenario, restartGuard, quorum: majorityOf(scenario.nodeCount) };
}

export const LIBRARIES: readonly Client[] = LOCK_LIBRARIES.map(({ name, summary }) => ({
  name,
  summary,
  settings: textbookSettings,
}));

/** Built-in client names contain neither slashes nor module extensions. */
export function isLockPath(name: string): boolean {
  return /[/\\]|\.m?[jt]s$/.test(name);
}

export function moduleClient(path: string): Client {
  return { name: path, summary: "Your own lock.", settings: textbookSettings };
}

/** The clients behind `--exec`, by the topology that the adapter announces. */
export const ADAPTER_CLIENTS: Readonly<Record<"quorum" | "single", Client>> = {
  quorum: { name: "exec", summary: "Your adapter.", settings: textbookSettings },
  single: {
    name: "exec-single",
    summary: "Your adapter, on one server.",
    settings: textbookSettings,
    nodeCount: 1,
  },
};

export const COMMAND_REQUIRED =
  'This run needs an adapter, and the lab never takes a command from a file. Pass it with --exec "COMMAND".';

export function adapterClientOf(name: string): Client | undefined {
  return Object.values(ADAPTER_CLIENTS).find((client) => client.name === name);
}

/** A foreign lock is a library, a user's module or an adapter. The lab sees its calls but not its steps. */
export function isForeignLock(name: string): boolean {
  return isLockPath(name) || lockLibraryOf(name) !== undefined || adapterClientOf(name) !== undefined;
}

export const COORDINATOR: Client = {
  name: "coordinator",
  summary: "Our coordinator: the library that we ship.",
};

/** Whether a client is simulated with its own sockets and timers, instead of as procedures. */
export function isWholeStack(name: string): boolean {
  return name === COORDINATOR.name || isLockPath(name) || lockLibraryOf(name) !== undefined;
}

/** Whether the simulator runs this plan on the whole stack. */
export function needsWholeStack(plan: { readonly strategy: string; readonly asProcedures?: true }): boolean {
  return isWholeStack(plan.strategy) && !(plan.strategy === COORDINATOR.name && plan.asProcedures === true);
}

/** Whether it is a user's module or a library, which runs in the worker's own process. */
export const isInProcessLock = (strategy: string): boolean =>
  isForeignLock(strategy) && adapterClientOf(strategy) === undefined;
