import { acceptWords, allowServerWords, labCommand, shellWord } from "../../runner/replay-command.ts";
import { InvalidArgumentError, Option } from "commander";
import { TOPOLOGIES } from "../../execution/backends/real/live/setup.ts";
import { MINUTE_MS } from "../../model/time-units.ts";
import type { ChaosOptions } from "../../modes/chaos/chaos-result.ts";
import { CHAOS_FAULTS, type ChaosFault, INSTANCES_MAX } from "../../modes/chaos/options.ts";
import type { Changes } from "../../modes/chaos/judging/skipped.ts";
import { faultName, findFault } from "../../model/faults/fault-names.ts";
import { NODE_COUNT_MAX, SETTINGS_SCHEMA } from "../../model/plan/settings-schema.ts";
import type { Variables } from "../../execution/clients/lab-variables.ts";
import { repeatedVariable } from "../../modes/chaos/service-variables.ts";
import { allowServerOption, backendOption, dockerOptions } from "../options/backend-options.ts";
import {
  COMMON,
  EXIT_CODE_HELP,
  acceptOption,
  failOnOption,
  lockKeyOption,
  OTHER,
  OUTPUT,
  portBaseOption,
  runOutputOptions,
  seedOption,
} from "../options/shared-options.ts";
import { choiceOption, commaList, durationOption, numberOption } from "../options/option-values.ts";
import type { Subcommand } from "../subcommand.ts";

const FAULT_CHOICES = CHAOS_FAULTS.map(faultName).join(", ");
const TIME = { min: 1000, max: 30 * MINUTE_MS };

const CHAOS_HELP = `
Each instance gets these variables:
  always               REDIS_URL, REDIS_URLS (comma-separated), REDIS_HOST,
                       REDIS_PORT, REDIS_USERNAME, REDIS_PASSWORD, Upstash's,
                       PORT, CHAOS_REDIS_HOST, CHAOS_REDIS_PORT, CHAOS_INSTANCE
  for its data         CHAOS_DATA_URL, CHAOS_DATA_DIR
  --topology sentinel  CHAOS_SENTINELS (host:port,...), CHAOS_SENTINEL_NAME
  --tls                CHAOS_REDIS_CA (a PEM file)
  --password           CHAOS_REDIS_PASSWORD
To give one another name, write --env 'SERVER_PORT=\${PORT}'.
An instance's commands can prove a bug. A pass also needs --verify, or
these lines while it holds the lock:
  {"lock":"enter","resource":"orders"}
  {"lock":"leave","resource":"orders"}

Examples:
  redlock-lab chaos --lock-key 'lock:*' --fail-on bug --faults pause,partition,errors --duration 10s --expire-early -- node service.mjs
  redlock-lab chaos --lock-key 'lock:*' --image shop:ci --allow-server '*' --fail-on bug
  redlock-lab chaos --lock-key 'lock:*' --nodes 1 --verify ./check.sh -- java -jar app.jar`;

export const CHAOS: Subcommand<ChaosOptions> = {
  description: "inject faults under your own service",
  usage: "[options] -- <command...>",
  argument: ["[command...]", "starts one instance of the service; optional with --image"],
  options: {
    [COMMON]: [
      lockKeyOption(),
      new Option("--faults <list>", `any of ${FAULT_CHOICES}`)
        .argParser(faultList)
        .default(["pause", "restart", "partition"]),
      failOnOption("any harm fails, even an overlap after a pause unless fencing protects the data"),
      acceptOption(),
      durationOption("--duration <time>", "how long to start faults, from the first lock", TIME).default(
        MINUTE_MS,
        "60s",
      ),
      new Option("--verify <command>", "shell command that checks your invariant at the end").argParser(
        shellCommand,
      ),
      numberOption("--nodes <n>", "Redis masters (default: 5; other topologies have 1)", {
        min: 1,
        max: NODE_COUNT_MAX,
      }),
    ],
    "Your service:": [
      new Option(
        "--image <name>",
        "run each instance as a container; a command replaces the image's CMD",
      ).argParser(imageName),
      new Option(
        "--env <name[=value]>",
        "pass a variable to the instances, without storing its value; repeatable",
      ).argParser(addVariable),
      allowServerOption(),
      numberOption("--instances <n>", "copies of the service", { min: 2, max: INSTANCES_MAX }).default(3),
      durationOption("--timeout <time>", "longest wait for a lock, and for --verify", TIME).default(
        MINUTE_MS,
        "60s",
      ),
    ],
    "Faults:": [
      durationOption(
        "--fault-duration <time>",
        "length of each fault (default: from the observed TTL; 80s for the outage of restart)",
        { ...TIME, min: 1 },
      ),
      new Option(
        "--expire-early",
        "expire the keys of a paused or cut-off holder at once, instead of waiting for a long TTL (automatic above 300s)",
      ),
      seedOption(),
    ],
    "Redis servers:": [
      choiceOption(
        "--topology <kind>",
        "independent masters, or one primary with a replica",
        TOPOLOGIES,
      ).default("masters"),
      new Option("--tls", "make the servers require TLS"),
      new Option("--password", "make the servers require a password, which the lab creates"),
      choiceOption(
        "--persistence <mode>",
        "what a restarted node keeps",
        SETTINGS_SCHEMA.shape.persistence.options,
      ).default("none"),
      backendOption("where the servers run", ["local", "docker"]).default("local"),
    ],
    [OUTPUT]: runOutputOptions(),
    ...dockerOptions(),
    [OTHER]: [portBaseOption()],
  },
  help: [CHAOS_HELP, EXIT_CODE_HELP],
  run: async (invocation, context) => {
    const { chaosResult } = await import("../../modes/chaos/chaos-result.ts");
    const { args: words, options } = invocation;
    const commandWith = (changes: Changes): string =>
      repeatCommand({ ...options, ...changes }, words, context.env);
    return await chaosResult({ words, commandWith }, invocation, context);
  },
};

/** Names the seed and the faults even if they are the defaults, and leaves out the options for output. */
export function repeatCommand(options: ChaosOptions, service: readonly string[], env: Variables): string {
  const { seed, faults, instances, nodes, persistence, duration, faultDuration, timeout, verify, failOn } =
    options;
  const { image, backend, redisImage, toxiproxyImage, topology, tls, password } = options;
  const others = Object.entries({
    image,
    instances,
    topology,
    tls,
    password,
    nodes,
    persistence,
    duration,
    faultDuration,
    timeout,
    verify,
    failOn,
    backend,
    redisImage,
    toxiproxyImage,
  });
  const declared = Object.values(CHAOS.options).flat();
  const changed = others.flatMap(([name, value]) => {
    const option = declared.find((one) => one.attributeName() === name);
    if (option?.long === undefined || value === undefined || value === option.defaultValue) return [];
    if (value === true) return [option.long];
    const isTime = typeof value === "number" && option.flags.endsWith("<time>");
    return [option.long, isTime ? optionText(value) : String(value)];
  });
  const lab = labCommand(
    "chaos",
    "--seed",
    seed,
    "--faults",
    faults.map(faultName).join(),
    ...changed,
    ...(options.expireEarly === true ? ["--expire-early"] : []),
    ...(options.lockKey ?? []).flatMap((pattern) => ["--lock-key", pattern]),
    ...acceptWords(options.accept),
    ...allowServerWords(options.allowServers),
  );
  return [
    lab,
    ...(options.env ?? []).flatMap((variable) => ["--env", repeatedVariable(variable, env)]),
    ...(service.length === 0 ? [] : ["--", ...service.map(shellWord)]),
  ].join(" ");
}

const optionText = (ms: number): string => (ms % 1000 === 0 ? `${ms / 1000}s` : `${ms}ms`);

function faultList(text: string): readonly ChaosFault[] {
  const names = new Set(commaList(text.toLowerCase()).map((name) => findFault(name, CHAOS_FAULTS)));
  const faults = CHAOS_FAULTS.filter((fault) => names.has(fault));
  if (faults.length > 0 && faults.length === names.size) return faults;
  throw new InvalidArgumentError(`Give one or more of ${FAULT_CHOICES}, comma-separated.`);
}

function imageName(text: string): string {
  if (/^\w[\w./:@-]*$/.test(text)) return text;
  throw new InvalidArgumentError("Give the name of an image, such as shop:ci.");
}

/** Checked later, because an error here would print the value. */
function addVariable(text: string, earlier: readonly string[] = []): readonly string[] {
  return [...earlier, text];
}

/** An empty command, as from an unset variable, would always pass. */
function shellCommand(text: string): string {
  if (text.trim() !== "") return text;
  throw new InvalidArgumentError("Give a command that exits 0 if your invariant holds.");
}
