/**
 * Defines the commands. A command's options and its code are loaded only when they are needed. Each command passes its
 * exit code to `onExit`; commander never exits the process.
 */
import { Command } from "commander";
import { BACKEND_NAMES } from "../execution/backends/backend.ts";
import { UsageError } from "../model/errors.ts";
import { EXIT_MEANINGS, PRECEDENCE } from "../report/exit-code.ts";
import { textTable } from "../report/table.ts";
import { plainText } from "../report/text.ts";
import { shellWord } from "../runner/replay-command.ts";
import type { ChaosOptions } from "./commands/chaos.ts";
import { withoutVariableValues } from "./options/service-variables.ts";
import type { CheckOptions, ExportOptions, ReplayOptions, RunOptions } from "./options/shared-options.ts";
import type { CliContext, DoctorOptions } from "../modes/context.ts";
import type { EvaluateOptions } from "./commands/evaluate.ts";
import type { ExploreOptions } from "./commands/explore.ts";
import { withoutPasswords } from "../report/failure.ts";
import type { ListOptions } from "./commands/list.ts";
import type { MergeOptions } from "../modes/stored/merge.ts";
import { refuseExtraArguments, separatorHint } from "./options/missing-flag.ts";
import { groupOptions } from "./options/option-groups.ts";
import { choiceOption, durationOption, numberOption } from "./options/option-values.ts";
import type { PlaygroundOptions } from "../modes/playground/serve.ts";

const EXIT_CODE_HELP = [
  "",
  "Exit codes:",
  ...textTable(
    EXIT_MEANINGS.map((row) => row.map(String)),
    { indent: 2, right: [0] },
  ),
  `  If several apply, the first of ${PRECEDENCE.join(", ")} wins.`,
  "  A scenario that expects a violation passes if it occurs, and gives 2 if not.",
].join("\n");

const RUN_EXAMPLES = `
Examples:
  redlock-lab run                     every scenario, simulated
  redlock-lab run kleppmann           the seven cases of Kleppmann's article
  redlock-lab run S01                 one scenario, with timelines
  redlock-lab run --backend local     on real Redis servers
  redlock-lab run kleppmann-pause --variant fenced
  redlock-lab run S07,S14 --repeat 5 --junit junit.xml
  redlock-lab run S14 --nodes 7 --ttl-ms 2s
  redlock-lab run --strategy mutant:plain-del
  redlock-lab run --strategy ./my-lock.ts --backend local
  redlock-lab run --exec "python3 adapter.py" --backend local
  redlock-lab run ./my-scenario.ts --json > result.json`;

interface CommandContext {
  readonly context: CliContext;
  readonly onExit: (code: number) => void;
  /** As it was typed, for the report. */
  readonly commandLine: string;
}

const EVALUATE_EXAMPLES = `
Examples:
  redlock-lab evaluate                   the Redis candidates, simulated
  redlock-lab evaluate --backend local   all candidates, on real servers
  redlock-lab evaluate --backend local --candidates single,etcd --trials 1
  redlock-lab evaluate --resource fenceable --profile examples/profile.json
  redlock-lab evaluate --purpose efficiency --ttl-ms 10s --hold-ms 1m
  redlock-lab evaluate --strategy ./my-lock.ts       add your own lock
  redlock-lab evaluate --from --profile profile.json  price the shipped real run

Damage is a result and exits 0. Cells left without evidence exit 2 or 70.`;

const EXPLORE_EXAMPLES = `
Examples:
  redlock-lab explore --strategy ./my-lock.ts    test your own lock
  redlock-lab explore --schedules 100k           expect no violation
  redlock-lab explore --allow clock-jump         break an assumption (exits 1)
  redlock-lab explore --strategy mutant:no-undo  test another lock
  redlock-lab explore --exhaustive --faults 1    every schedule within bounds
  redlock-lab explore --backend local            search on real servers
  redlock-lab explore --shard 2/8 --out part-2   one of eight machines`;

type AddCommand = (program: Command, context: CommandContext) => void | Promise<void>;

/** In the order of the help text. */
const COMMANDS = new Map<string, AddCommand>([
  ["list", addList],
  ["run", addRun],
  ["chaos", addChaos],
  ["evaluate", addEvaluate],
  ["explore", addExplore],
  ["merge", addMerge],
  ["replay", addReplay],
  ["check", addCheck],
  ["report", addReport],
  ["export", addExport],
  ["playground", addPlayground],
  ["conform", addConform],
  ["doctor", addDoctor],
]);

/** The help text, and the suggestion for a mistyped name, need all commands. */
function commandsFor([first = ""]: readonly string[]): readonly AddCommand[] {
  if (first === "--version") return [];
  const named = COMMANDS.get(first);
  return named === undefined ? [...COMMANDS.values()] : [named];
}

export async function createProgram(
  argv: readonly string[],
  { context, onExit }: Pick<CommandContext, "context" | "onExit">,
): Promise<Command> {
  const commandLine = ["redlock-lab", ...withoutVariableValues(argv)]
    .map(withoutPasswords)
    .map(shellWord)
    .join(" ");
  const program = new Command("redlock-lab")
    .description(
      "Injects faults into a distributed lock and checks whether mutual exclusion held. Start with: redlock-lab run kleppmann",
    )
    .exitOverride()
    .configureOutput({
      writeOut: context.out.write,
      writeErr: context.err.write,
      outputError: (text, write) =>
        write(
          `${plainText(withoutPasswords(text.trim())).replace(/^error: /, "redlock-lab: ")}${separatorHint(text, argv)}\n`,
        ),
    })
    .version(context.version, "--version", "print the version")
    .addHelpText("after", EXIT_CODE_HELP);
  for (const add of commandsFor(argv)) await add(program, { context, onExit, commandLine });
  for (const command of program.commands) {
    groupOptions(command);
    refuseExtraArguments(command);
  }
  return program;
}

function addList(program: Command, { context }: CommandContext): void {
  program
    .command("list")
    .description("list scenarios, or describe the named ones")
    .argument("[scenario...]", "ids, aliases or scenario files")
    .option("--strategies", "list the lock implementations that --strategy accepts")
    .option("--json", "print JSON")
    .action(async (names: readonly string[], options: ListOptions) => {
      const { listCommand } = await import("./commands/list.ts");
      await listCommand(names, options, context);
    });
}

async function addRun(program: Command, { context, onExit, commandLine }: CommandContext): Promise<void> {
  const { addRunOptions } = await import("./options/shared-options.ts");
  addRunOptions(program.command("run"))
    .description("run the named scenarios, or all of them")
    .argument("[scenario...]", "ids (S01), aliases, scenario files, or kleppmann")
    .addHelpText("after", `${RUN_EXAMPLES}\n${EXIT_CODE_HELP}`)
    .action(async (names: readonly string[], options: RunOptions) => {
      const { runCommand } = await import("./commands/run.ts");
      onExit(await runCommand(names, { options, command: commandLine }, context));
    });
}

async function addChaos(program: Command, { context, onExit, commandLine }: CommandContext): Promise<void> {
  const { addChaosOptions, CHAOS_HELP } = await import("./commands/chaos.ts");
  addChaosOptions(program.command("chaos"))
    .description("inject faults under your own service")
    .usage("[options] -- <command...>")
    .argument("[command...]", "starts one instance of the service; optional with --image")
    .addHelpText("after", `${CHAOS_HELP}\n${EXIT_CODE_HELP}`)
    .action(async (service: readonly string[], options: ChaosOptions) => {
      const { chaosCommand } = await import("../modes/chaos/chaos-result.ts");
      onExit(await chaosCommand(service, { options, command: commandLine }, context));
    });
}

async function addEvaluate(
  program: Command,
  { context, onExit, commandLine }: CommandContext,
): Promise<void> {
  const { addEvaluateOptions } = await import("./commands/evaluate.ts");
  addEvaluateOptions(program.command("evaluate"))
    .summary("compare Redlock with its alternatives")
    .description("compare Redlock with its alternatives and recommend one")
    .addHelpText("after", EVALUATE_EXAMPLES)
    .action(async (options: EvaluateOptions) => {
      const { evaluateCommand } = await import("../modes/evaluate/evaluate.ts");
      onExit(await evaluateCommand({ options, command: commandLine }, context));
    });
}

async function addExplore(program: Command, { context, onExit, commandLine }: CommandContext): Promise<void> {
  const { addExploreOptions, checkFit } = await import("./commands/explore.ts");
  addExploreOptions(program.command("explore"))
    .summary("search fault schedules for a violation")
    .description("search fault schedules for violations and shrink the failing schedules")
    .addHelpText("after", `${EXPLORE_EXAMPLES}\n${EXIT_CODE_HELP}`)
    .action(async (options: ExploreOptions) => {
      checkFit(options);
      const explore = await explorationFor(options);
      onExit(await explore({ options, command: commandLine }, context));
    });
}

async function explorationFor({ exhaustive, backend }: ExploreOptions) {
  if (backend === "simulated") {
    if (exhaustive === true)
      return (await import("../modes/explore/exhaustive/search-exhaustively.ts")).exhaustiveCommand;
    return (await import("../modes/explore/search.ts")).exploreCommand;
  }
  if (exhaustive === true) throw new UsageError("--exhaustive requires --backend simulated.");
  return (await import("../modes/explore/search-servers.ts")).exploreServersCommand;
}

function addMerge(program: Command, { context, onExit, commandLine }: CommandContext): void {
  program
    .command("merge")
    .summary("combine the reports of shards")
    .description("combine the reports of the shards of run, explore or evaluate")
    .argument("<folder...>", "the --out folder of every shard")
    .option("--out <folder>", "results folder (default: redlock-lab-results/<time>)")
    .option("--json", "print only JSON on standard output")
    .addHelpText("after", EXIT_CODE_HELP)
    .action(async (paths: readonly string[], options: MergeOptions) => {
      const { mergeCommand } = await import("../modes/stored/merge.ts");
      onExit(mergeCommand(paths, { options, command: commandLine }, context));
    });
}

async function addReplay(program: Command, { context, onExit, commandLine }: CommandContext): Promise<void> {
  const { addReplayOptions } = await import("./options/shared-options.ts");
  addReplayOptions(program.command("replay"))
    .description("run a recorded schedule again")
    .argument("<file>", "a schedule.json, or the folder of a run")
    .addHelpText("after", EXIT_CODE_HELP)
    .action(async (file: string, options: ReplayOptions) => {
      const { replayCommand } = await import("../modes/run/replay.ts");
      onExit(await replayCommand(file, { options, command: commandLine }, context));
    });
}

async function addCheck(program: Command, { context, onExit, commandLine }: CommandContext): Promise<void> {
  const { addCheckOptions } = await import("./options/shared-options.ts");
  addCheckOptions(program.command("check"))
    .description("check a MONITOR capture, logs or histories")
    .argument(
      "[file...]",
      "captures (docs/guides/auditing-a-capture.md), logs (docs/guides/testing-your-service.md), histories or folders; - or none for standard input",
    )
    .addHelpText("after", EXIT_CODE_HELP)
    .action(async (files: readonly string[], options: CheckOptions) => {
      const { checkCommand } = await import("../modes/check/check.ts");
      onExit(await checkCommand(files, { options, command: commandLine }, context));
    });
}

function addReport(program: Command, { context }: CommandContext): void {
  program
    .command("report")
    .description("build the HTML report of stored results")
    .argument("<folder>", "a results folder, or the folder of one run")
    .option("--out <folder>", "write index.html here (default: the same folder)")
    .action(async (folder: string, options: { readonly out?: string }) => {
      const { reportCommand } = await import("../modes/stored/rebuild-page.ts");
      reportCommand(folder, options, context);
    });
}

async function addExport(program: Command, { context }: CommandContext): Promise<void> {
  const { addExportOptions } = await import("./options/shared-options.ts");
  addExportOptions(program.command("export"))
    .description("export a history for Jepsen (EDN) or Porcupine")
    .argument("[file...]", "a log, a history or the folder of a run; - or none for standard input")
    .action(async (files: readonly string[], options: ExportOptions) => {
      const { exportCommand } = await import("../modes/check/export.ts");
      await exportCommand(files, options, context);
    });
}

function addPlayground(program: Command, { context }: CommandContext): void {
  const port = numberOption("--port <n>", "port on 127.0.0.1 (default: the first free one from 8379)", {
    min: 1024,
    max: 32_767,
  });
  program
    .command("playground")
    .description("explore Kleppmann's cases and every scenario in a browser")
    .option("--out <folder>", "write a static site instead of serving it")
    .addOption(port.conflicts("out"))
    .action(async (options: PlaygroundOptions) => {
      const { playgroundCommand } = await import("../modes/playground/serve.ts");
      await playgroundCommand(options, context);
    });
}

function addConform(program: Command, { context }: CommandContext): void {
  const range = { min: 100, max: 600_000 };
  program
    .command("conform")
    .description("check an adapter for --exec and name its first wrong message")
    .usage("[options] -- <command...>")
    .argument("<command...>", "the command that starts the adapter (docs/reference/protocol.md)")
    .addOption(
      durationOption("--timeout <time>", "time limit for each message", range).default(20_000, "20s"),
    )
    .addHelpText("after", "\nExits with 0 if the adapter conforms, and with 64 if it does not.")
    .action(async (words: readonly string[], { timeout }: { readonly timeout: number }) => {
      const { conformCommand } = await import("./commands/conform.ts");
      await conformCommand(words, timeout, context);
    });
}

async function addDoctor(program: Command, { context, onExit }: CommandContext): Promise<void> {
  const { IMAGE_OPTIONS, nodeAddressesOption, toxiproxyOptions } = await import(
    "./options/backend-options.ts"
  );
  const command = program
    .command("doctor")
    .description("check the required programs and show how to install them")
    .option("--json", "print JSON", false)
    .addOption(
      choiceOption("--backend <name>", "exit 70 if this backend is unavailable", BACKEND_NAMES).default(
        "local",
      ),
    );
  for (const option of [...IMAGE_OPTIONS, nodeAddressesOption(), ...toxiproxyOptions()])
    command.addOption(option);
  command.action(async (options: DoctorOptions) => {
    const { text, exitCode } = await context.lab.runDoctor(options);
    context.out.write(text.endsWith("\n") ? text : `${text}\n`);
    onExit(exitCode);
  });
}
