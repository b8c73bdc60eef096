/** Options of `run`, `replay`, `check` and `export`. */
import { availableParallelism } from "node:os";
import { type Command, InvalidArgumentError, Option } from "commander";
import { BACKEND_NAMES, type BackendName } from "../../execution/backends/backend.ts";
import type { ImageOptions } from "../../execution/create-backend.ts";
import { CHECKER_NAMES, type CheckerName } from "../../model/checker-name.ts";
import type { LabSettings } from "../../model/plan/lab-settings.ts";
import { NODE_COUNT_MAX } from "../../model/plan/settings-schema.ts";
import { SEVERITIES, type Severity } from "../../model/severity.ts";
import type { Threshold } from "../../verdict/run-result.ts";
import { type Shard, shardFrom } from "../../runner/lab-request.ts";
import {
  type ExecFlag,
  execOption,
  type ExternalFlags,
  IMAGE_OPTIONS,
  nodeAddressesOption,
  nodesOption,
  toxiproxyOptions,
} from "./backend-options.ts";
import { choiceOption, decimalNumber, durationOption, numberOption, parsed } from "./option-values.ts";

/** The backend and the output destinations. */
export interface OutputOptions extends ImageOptions, ExternalFlags, ExecFlag {
  readonly backend: BackendName;
  readonly out?: string;
  readonly junit?: string;
  readonly json?: true;
  readonly ascii?: true;
  readonly verbose?: true;
  readonly quiet?: true;
  readonly portBase?: number;
}

interface RepeatOptions extends OutputOptions {
  readonly repeat: number;
  readonly concurrency: number;
}

/** Without a backend, the schedule decides. */
export interface ReplayOptions extends Omit<RepeatOptions, "backend"> {
  readonly backend?: BackendName;
}

export interface RunOptions extends RepeatOptions {
  readonly variant: readonly string[];
  readonly seed: string;
  readonly strategy?: string;
  readonly failOn?: Severity;
  readonly ttlMs?: number;
  readonly quorum?: number;
  readonly nodeTimeoutMs?: number;
  readonly driftFactor?: number;
  readonly maxP99Ms?: number;
  readonly maxRecoveryMs?: number;
  readonly shard?: Shard;
}

const TEN_MINUTES_MS = 600_000;
const LIMIT_MS = { min: 0, max: TEN_MINUTES_MS };
const QUORUM = { min: 1, max: NODE_COUNT_MAX };

const backendOption = (meaning: string): Option => choiceOption("--backend <name>", meaning, BACKEND_NAMES);

export const failOnOption = (exception = ""): Option =>
  choiceOption(
    "--fail-on <kind>",
    `bug fails only on bugs, safeguard also on missing safeguards, and limit on every violation${exception}`,
    SEVERITIES,
  );

export const OUTPUT_OPTIONS: readonly Option[] = [
  new Option("--out <folder>", "results folder (default: redlock-lab-results/<time>)"),
  new Option("--junit <file>", "write JUnit XML here as well"),
  new Option("--json", "print only JSON on standard output; progress goes to standard error"),
  new Option("-v, --verbose", "print each run as it ends, then every timeline"),
  new Option("-q, --quiet", "print only progress, failures and the verdict"),
  new Option("--ascii", "use ASCII characters only"),
  numberOption("--port-base <n>", "first server port; makes runs sequential", {
    min: 1024,
    max: 65_000,
  }),
  ...IMAGE_OPTIONS,
];

const SHARED_OPTIONS: readonly Option[] = [
  numberOption("--repeat <n>", "runs of each variant", { min: 1, max: 1000 }).default(1),
  numberOption("--concurrency <n>", "concurrent runs", { min: 1, max: 16 }).default(
    Math.min(Math.max(availableParallelism(), 2), 8),
    "one for each core, from 2 to 8",
  ),
  ...OUTPUT_OPTIONS,
  ...toxiproxyOptions(),
];

const REPLAY_OPTIONS: readonly Option[] = [
  backendOption("where to run; simulated by default, unless the lock needs real workers"),
  execOption(),
  nodeAddressesOption(),
];

const RUN_OPTIONS: readonly Option[] = [
  backendOption("where to run").default("simulated"),
  new Option("--variant <name>", "run only these variants (comma-separated or repeated)")
    .argParser(collect)
    .default([], "all"),
  new Option("--seed <text>", "random seed").argParser(seedText).default("1"),
  new Option(
    "--strategy <name>",
    "the lock under test: a name from `list --strategies`, or your own module (default: each scenario's own)",
  ),
  execOption(),
  failOnOption(),
  durationOption("--ttl-ms <time>", "lock TTL, such as 500 or 2s", { min: 10, max: TEN_MINUTES_MS }),
  nodesOption(),
  numberOption("--quorum <n>", "votes required, at least a majority", QUORUM),
  durationOption("--node-timeout-ms <time>", "timeout for each node's reply", {
    min: 1,
    max: TEN_MINUTES_MS,
  }),
  new Option("--drift-factor <x>", "fraction of the TTL reserved for clock drift (0 to 0.5)").argParser(
    decimalNumber({ min: 0, max: 0.5 }),
  ),
  durationOption("--max-p99-ms <time>", "exit 4 if p99 acquire latency exceeds this", LIMIT_MS),
  durationOption(
    "--max-recovery-ms <time>",
    "exit 4 if the first grant after a fault takes longer",
    LIMIT_MS,
  ),
  new Option("--shard <i/n>", "run only part i of n").argParser((text: string) => parsed(text, shardFrom)),
];

export function addRunOptions(command: Command): Command {
  for (const option of [...RUN_OPTIONS, ...SHARED_OPTIONS]) command.addOption(option);
  return command;
}

export function addReplayOptions(command: Command): Command {
  for (const option of [...REPLAY_OPTIONS, ...SHARED_OPTIONS]) command.addOption(option);
  return command;
}

/** Only what was given: scenarios and variants decide the rest. */
export function overridesFrom(options: RunOptions): Partial<LabSettings> {
  const { nodes, quorum, ttlMs, nodeTimeoutMs, driftFactor } = options;
  return {
    ...(nodes === undefined ? {} : { nodeCount: typeof nodes === "number" ? nodes : nodes.length }),
    ...(quorum === undefined ? {} : { quorum }),
    ...(ttlMs === undefined ? {} : { ttlMs }),
    ...(nodeTimeoutMs === undefined ? {} : { nodeTimeoutMs }),
    ...(driftFactor === undefined ? {} : { driftFactor }),
  };
}

export function thresholdsFrom({ maxP99Ms, maxRecoveryMs }: RunOptions): readonly Threshold[] {
  return [
    ...(maxP99Ms === undefined ? [] : [{ name: "max-p99-ms", limitMs: maxP99Ms } as const]),
    ...(maxRecoveryMs === undefined ? [] : [{ name: "max-recovery-ms", limitMs: maxRecoveryMs } as const]),
  ];
}

/** Simple enough for every shell and every file name. */
export function seedText(text: string): string {
  if (/^[\w.-]{1,64}$/.test(text)) return text;
  throw new InvalidArgumentError("Give 1 to 64 letters, digits, dots, dashes or underscores.");
}

function collect(value: string, before: readonly string[]): readonly string[] {
  return [
    ...before,
    ...value
      .toLowerCase()
      .split(",")
      .map((name) => name.trim()),
  ];
}

/** How to read a log whose format is not known. */
export interface LogFlags {
  readonly timeField?: readonly string[];
  readonly hostField?: readonly string[];
  readonly timezone?: readonly string[];
}

function addLogOptions(command: Command): Command {
  const list = (text: string, before: readonly string[] = []): readonly string[] => [
    ...before,
    ...text.split(",").map((name) => name.trim()),
  ];
  return command
    .option("--time-field <name>", "the field with the log time, such as meta.when, or prefix", list)
    .option("--host-field <name>", "the field that names the host, such as labels.machine", list)
    .option("--timezone <zone>", "the zone of times without one: Europe/Berlin, +01:00 or web-2=UTC", list);
}

export interface CheckOptions extends LogFlags {
  readonly junit?: string;
  readonly out?: string;
  readonly merge?: true;
  readonly lockKey?: readonly string[];
  readonly clockUncertainty?: number;
  readonly only: readonly CheckerName[];
  readonly failOn?: Severity;
  readonly json?: true;
  readonly ascii?: true;
  readonly verbose?: true;
}

export function addCheckOptions(command: Command): Command {
  return addLogOptions(command)
    .option("--out <folder>", "write the HTML report, index.html, into this folder")
    .option("--junit <file>", "write JUnit XML here")
    .option("--merge", "check all files as one run: the logs of several hosts, or rotated files")
    .addOption(lockKeyOption())
    .addOption(
      durationOption("--clock-uncertainty <ms>", "the error bound of each host's clock", {
        min: 0,
        max: 3_600_000,
      }),
    )
    .addOption(
      new Option("--only <checkers>", "require only these checkers, for example declared,actual")
        .argParser(checkerNames)
        .default([], "all"),
    )
    .addOption(
      failOnOption(". In a capture, harm always fails, and this also fails on bugs that did no harm"),
    )
    .option("--json", "print only JSON on standard output")
    .option("-v, --verbose", "print every timeline")
    .option("--ascii", "use ASCII characters only");
}

export function lockKeyOption(): Option {
  const description = "keys that are locks, such as 'lock:*'; repeatable (default: learned)";
  return new Option("--lock-key <pattern>", description).argParser(
    (text, earlier: readonly string[] | undefined) => {
      if (text !== "") return [...(earlier ?? []), text];
      throw new InvalidArgumentError("Give a key's name, in which * matches any text.");
    },
  );
}

/** Repeated options accumulate. */
function checkerNames(text: string, before: readonly CheckerName[]): readonly CheckerName[] {
  const names = text.split(",").map((name) => {
    const known = CHECKER_NAMES.find((checker) => checker === name.trim().toLowerCase());
    if (known !== undefined) return known;
    throw new InvalidArgumentError(`The checkers are ${CHECKER_NAMES.join(", ")}.`);
  });
  return [...before, ...names];
}

const EXPORT_FORMATS = ["edn", "porcupine"] as const;

export type ExportFormat = (typeof EXPORT_FORMATS)[number];

export interface ExportOptions extends LogFlags {
  readonly merge?: true;
  readonly format: ExportFormat;
  readonly out?: string;
}

export function addExportOptions(command: Command): Command {
  return addLogOptions(command)
    .option("--merge", "export all files as one run")
    .addOption(
      choiceOption(
        "--format <name>",
        "edn for Jepsen, or porcupine (JSON Lines)",
        EXPORT_FORMATS,
      ).makeOptionMandatory(),
    )
    .option("--out <file>", "output file (default: standard output)");
}
