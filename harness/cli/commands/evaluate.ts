/** Options of `evaluate`. Those that a profile can also set have no commander default, so that the profile applies. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { CANDIDATE_NAMES } from "../../modes/evaluate/candidates.ts";
import {
  EVALUATION_BACKENDS,
  type Parameters,
  PURPOSES,
  RANGES,
  RESOURCES,
} from "../../modes/evaluate/evaluation.ts";
import { FAULT_NAMES } from "../../modes/evaluate/fault-list.ts";
import type { ImageOptions } from "../../execution/create-backend.ts";
import { faultName } from "../../model/faults/fault-names.ts";
import { NODE_COUNT_MAX } from "../../model/plan/settings-schema.ts";
import { type Shard, shardFrom } from "../../runner/lab-request.ts";
import { execOption, IMAGE_OPTIONS } from "../options/backend-options.ts";
import { seedText } from "../options/shared-options.ts";
import { choiceOption, commaList, durationOption, numberOption, parsed } from "../options/option-values.ts";
import { storedName } from "../../modes/evaluate/profile-file.ts";

export interface EvaluateOptions extends Partial<Parameters>, ImageOptions {
  readonly backend: Parameters["backend"];
  readonly concurrency?: number;
  readonly profile?: string;
  readonly shard?: Shard;
  readonly out?: string;
  readonly resume?: true;
  readonly json?: true;
  readonly quiet?: true;
  readonly verbose?: true;
  readonly from?: string | true;
  readonly strategy?: string;
  readonly exec?: string;
  readonly nodes?: number;
}

export const DEFAULTS = {
  faults: FAULT_NAMES,
  ttlMs: 2000,
  holdMs: 100,
  workers: 2,
  rttMs: 0,
  purpose: "correctness",
} as const;
export const DEFAULT_TRIALS = { simulated: 3, real: 1 } as const;
export const DEFAULT_CONCURRENCY = 12;

export function addEvaluateOptions(command: Command): Command {
  const options = [
    choiceOption("--backend <name>", "where to run", EVALUATION_BACKENDS).default("simulated"),
    listOption("--candidates <a,b>", CANDIDATE_NAMES),
    ...ownLockOptions(),
    listOption("--faults <a,b>", FAULT_NAMES),
    durationOption("--ttl-ms <time>", `lock TTL (default: ${DEFAULTS.ttlMs})`, RANGES.ttlMs),
    durationOption(
      "--hold-ms <time>",
      `work under the lock; workers renew if it nears the TTL (default: ${DEFAULTS.holdMs})`,
      RANGES.holdMs,
    ),
    numberOption(
      "--workers <n>",
      `competing workers (default: ${DEFAULTS.workers}, and 8 to measure contention)`,
      RANGES.workers,
    ),
    durationOption("--rtt-ms <time>", "round-trip time added to every link", RANGES.rttMs),
    numberOption(
      "--trials <n>",
      `random trials per candidate and fault (default: ${DEFAULT_TRIALS.simulated} simulated, otherwise ${DEFAULT_TRIALS.real})`,
      RANGES.trials,
    ),
    choiceOption("--purpose <name>", `what the lock is for; ${DEFAULTS.purpose} by default`, PURPOSES),
    choiceOption("--resource <kind>", "answer only for this kind of protected resource", RESOURCES),
    new Option(
      "--profile <file>",
      "these settings, your repair time, rates and costs (examples/profile.json)",
    ),
    new Option("--seed <text>", "random seed").argParser(seedText).default("1"),
    numberOption(
      "--concurrency <n>",
      `the most trials at a time on real servers (default: ${DEFAULT_CONCURRENCY})`,
      { min: 1, max: 32 },
    ),
    new Option("--shard <i/n>", "run only part i of n; see `merge`").argParser((text: string) =>
      parsed(text, shardFrom),
    ),
    ...resultOptions(),
    ...IMAGE_OPTIONS,
  ];
  for (const option of options) command.addOption(option);
  return command;
}

function ownLockOptions(): readonly Option[] {
  return [
    new Option("--strategy <module>", "search your own lock for bugs, and add it as the candidate your-lock"),
    execOption(),
    numberOption("--nodes <n>", "the Redis masters of your lock (default: 5, or 1 if it uses one)", {
      min: 1,
      max: NODE_COUNT_MAX,
    }),
  ];
}

function resultOptions(): readonly Option[] {
  return [
    new Option("--out <folder>", "results folder (default: redlock-lab-results/<time>)"),
    new Option("--resume", "keep the counted trials in --out and run the rest"),
    new Option(
      "--from [folder]",
      "run nothing, and price stored trials (default: the full run on real servers that ships with the lab)",
    ).conflicts(["strategy", "exec", "nodes", "resume", "shard", "backend", "seed"]),
    new Option("-q, --quiet", "print only the answers"),
    new Option(
      "-v, --verbose",
      "also print the assumptions, the reasons and a table of all candidates",
    ).conflicts("quiet"),
    new Option("--json", "print only JSON on standard output"),
  ];
}

function listOption(flags: string, known: readonly string[]): Option {
  const choices = known.map(faultName).join(", ");
  return new Option(flags, `any of ${choices} (default: all)`).argParser(
    (text, before: readonly string[] | undefined) => {
      const names = commaList(text).map(storedName);
      if (names.length > 0 && names.every((name) => known.includes(name)))
        return [...(before ?? []), ...names];
      throw new InvalidArgumentError(`Choose from ${choices}.`);
    },
  );
}
