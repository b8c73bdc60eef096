/** Options of `explore`. */
import { availableParallelism } from "node:os";
import { type Command, Option } from "commander";
import { BACKEND_NAMES, type BackendName } from "../../execution/backends/backend.ts";
import { isForeignLock, isWholeStack } from "../../model/locks/libraries.ts";
import { NODES_MAX } from "../../modes/explore/schedules/generate-schedule.ts";
import { type Allowance, ALLOWANCE_NAMES, allowanceOf } from "../../model/plan/allowance.ts";
import type { ImageOptions } from "../../execution/create-backend.ts";
import { UsageError } from "../../model/errors.ts";
import type { Severity } from "../../model/severity.ts";
import { type Shard, shardFrom } from "../../runner/lab-request.ts";
import { assertSimulated, simulatedStrategyOf } from "../../execution/systems/registry.ts";
import {
  checkExec,
  type ExecFlag,
  execOption,
  type ExternalFlags,
  externalOptionsFrom,
  IMAGE_OPTIONS,
  nodesOption,
  toxiproxyOptions,
} from "../options/backend-options.ts";
import { failOnOption, seedText } from "../options/shared-options.ts";
import { choiceOption, numberOption, parsed, SECONDS, wholeNumber } from "../options/option-values.ts";
import type { ExploreParameters } from "../../modes/explore/output/explore-report.ts";

export interface ExploreOptions extends ImageOptions, ExternalFlags, ExecFlag {
  readonly backend: BackendName;
  /** Real backends only. Default: see `concurrencyOf`. */
  readonly concurrency?: number;
  /** Default: `SCHEDULES_DEFAULT`. */
  readonly schedules?: number;
  readonly seed: string;
  readonly allow: readonly Allowance[];
  readonly failOn?: Severity;
  readonly strategy: string;
  readonly first?: true;
  /** Default: `FAULTS_MAX_DEFAULT`. */
  readonly faultsMax?: number;
  /** Default: see `threadCountOf`. */
  readonly threads?: number;
  readonly exhaustive?: true;
  /** The next two only with `exhaustive`; defaults: `EXHAUSTIVE_DEFAULTS`. */
  readonly faults?: number;
  readonly messages?: number;
  /** Default: none, or that of `EXHAUSTIVE_DEFAULTS`. */
  readonly seconds?: number;
  readonly shard?: Shard;
  readonly out?: string;
  readonly junit?: string;
  readonly json?: true;
  readonly verbose?: true;
  readonly ascii?: true;
}

/** A schedule takes seconds on real servers and microseconds in simulation. */
export const SCHEDULES_DEFAULT: Readonly<Record<BackendName, number>> = {
  simulated: 10_000,
  local: 20,
  docker: 20,
  external: 20,
};

const WHOLE_STACK_SCHEDULES = 1_000;

export const FAULTS_MAX_DEFAULT = 6;

/** The default bounds take about a minute on two cores. The time limit allows for slower machines. */
export const EXHAUSTIVE_DEFAULTS = { faults: 1, messages: 2, seconds: 300 } as const;

const ONLY_EXHAUSTIVE = ["faults", "messages"] as const;
const ONLY_RANDOM = ["schedules", "faultsMax", "shard"] as const;

/** @throws UsageError if an option does not apply to this kind of search. */
export function checkFit(options: ExploreOptions): void {
  externalOptionsFrom(options.backend, options);
  checkExec(options);
  checkNodeCount(options);
  const isExhaustive = options.exhaustive === true;
  if (isExhaustive) simulatedStrategyOf(options.strategy);
  const misplaced = (isExhaustive ? ONLY_RANDOM : ONLY_EXHAUSTIVE).find(
    (name) => options[name] !== undefined,
  );
  if (misplaced === undefined) return;
  const flag = misplaced === "faultsMax" ? "--faults-max" : `--${misplaced}`;
  throw new UsageError(
    isExhaustive
      ? `${flag} cannot be combined with --exhaustive.`
      : `${flag} requires --exhaustive; limit a random search with --schedules, --faults-max and --seconds.`,
  );
}

function checkNodeCount({ nodes, exhaustive }: ExploreOptions): void {
  if (typeof nodes !== "number") return;
  if (exhaustive === true) throw new UsageError("--nodes cannot be combined with --exhaustive.");
  if (nodes > NODES_MAX)
    throw new UsageError(`explore uses 1 to ${NODES_MAX} nodes. Lower --nodes, or omit it.`);
}

const THREADS_MAX = 256;
const CONCURRENCY_MAX = 16;
const SCHEDULES_MAX = 1_000_000_000;
const FAULTS_MAX = 20;

const OPTIONS: readonly Option[] = [
  choiceOption("--backend <name>", "where to run", BACKEND_NAMES).default("simulated"),
  numberOption(
    "--concurrency <n>",
    "concurrent schedules on real servers (default: 2; on local, 3 for each core, up to 8)",
    {
      min: 1,
      max: CONCURRENCY_MAX,
    },
  ),
  numberOption(
    "--schedules <n>",
    `number of schedules, such as 500 or 100k (default: ${SCHEDULES_DEFAULT.simulated}; ${WHOLE_STACK_SCHEDULES} for coordinator, libraries and modules; ${SCHEDULES_DEFAULT.local} on servers)`,
    { min: 1, max: SCHEDULES_MAX },
  ),
  new Option("--seed <text>", "random seed").argParser(seedText).default("1"),
  new Option(
    "--allow <assumption>",
    `allow faults that break this assumption, normally giving exit code 1; repeatable: ${ALLOWANCE_NAMES.join(", ")}`,
  )
    .argParser((name: string, before: readonly Allowance[]) => [
      ...new Set([...before, parsed(name, allowanceOf)]),
    ])
    .default([]),
  new Option(
    "--strategy <name>",
    "the lock under test: a name from `list --strategies`, or a module such as ./my-lock.ts",
  )
    .argParser((name: string) => {
      parsed(name, assertSimulated);
      return name;
    })
    .default("redlock"),
  execOption(),
  failOnOption(),
  new Option("--first", "stop at the first finding in your own lock, instead of reporting every cause"),
  numberOption("--faults-max <n>", `maximum faults per schedule (default: ${FAULTS_MAX_DEFAULT})`, {
    min: 0,
    max: FAULTS_MAX,
  }),
  numberOption(
    "--threads <n>",
    "worker threads; does not affect the result (default: one for each core; fewer for a short search of your lock)",
    {
      min: 1,
      max: THREADS_MAX,
    },
  ),
  new Option("--shard <i/n>", "explore only part i of n; `merge` combines the parts").argParser(
    (text: string) => parsed(text, shardFrom),
  ),
  new Option("--exhaustive", "enumerate every schedule within small bounds"),
  numberOption("--faults <k>", `with --exhaustive: maximum faults (default: ${EXHAUSTIVE_DEFAULTS.faults})`, {
    min: 0,
    max: 3,
  }),
  numberOption(
    "--messages <k>",
    `with --exhaustive: maximum late or lost messages (default: ${EXHAUSTIVE_DEFAULTS.messages})`,
    { min: 0, max: 4 },
  ),
  new Option(
    "--seconds <n>",
    `time limit; a search that reaches it without a finding exits 2 (default: none; ${EXHAUSTIVE_DEFAULTS.seconds} with --exhaustive)`,
  ).argParser(wholeNumber({ min: 1, max: 86_400 }, SECONDS)),
  new Option("--out <folder>", "results folder (default: redlock-lab-results/<time>)"),
  new Option("--junit <file>", "write JUnit XML here as well"),
  new Option("--json", "print only JSON on standard output; progress goes to standard error"),
  new Option("-v, --verbose", "also print each finding's steps and timeline, and the faults applied"),
  new Option("--ascii", "use ASCII characters only"),
  ...IMAGE_OPTIONS,
  nodesOption(`number of masters, 1 to ${NODES_MAX} (default: each that the lock accepts)`),
  ...toxiproxyOptions(),
];

export function addExploreOptions(command: Command): Command {
  for (const option of OPTIONS) command.addOption(option);
  return command;
}

/** A schedule mostly waits, so one core can serve several. */
export function concurrencyOf({ concurrency, backend }: ExploreOptions): number {
  return concurrency ?? (backend === "local" ? Math.min(3 * availableParallelism(), 8) : 2);
}

/** A new thread loads a user's lock and warms up its code, which costs as much as several hundred schedules. */
const SCHEDULES_PER_THREAD = 1_000;

/** The number of threads to start for a search in simulation. */
export function threadCountOf({ threads, strategy, seconds }: ExploreOptions, scheduleCount: number): number {
  const cores = availableParallelism();
  if (!isForeignLock(strategy)) return threads ?? cores;
  // While a thread warms up, V8's compiler keeps a second core busy. So only a long search gains from using every core.
  const worthwhile = Math.max(Math.floor(cores / 2), Math.ceil(scheduleCount / SCHEDULES_PER_THREAD));
  const count = threads ?? Math.min(cores, worthwhile);
  // The main thread has loaded the lock to measure it, so it searches by itself. But a time limit could not stop it in
  // the middle of a slow schedule.
  return count === 1 && seconds === undefined ? 0 : count;
}

/** The search parameters, with defaults applied. */
export function parametersOf(
  options: ExploreOptions,
  { version }: { readonly version: string },
): ExploreParameters {
  const { backend, seed, allow, strategy } = options;
  const usualCount =
    backend === "simulated" && isWholeStack(strategy) ? WHOLE_STACK_SCHEDULES : SCHEDULES_DEFAULT[backend];
  const { schedules = usualCount, faultsMax = FAULTS_MAX_DEFAULT } = options;
  const question = {
    labVersion: version,
    seed,
    schedules,
    allow: allow.toSorted(),
    strategy,
    faultsMax,
    ...(options.failOn !== undefined && { failOn: options.failOn }),
    ...(options.first === true && { first: options.first }),
    ...(typeof options.nodes === "number" && { nodeCount: options.nodes }),
  };
  return backend === "simulated" ? question : { ...question, backend };
}
