/** The table of commands, and the way from a command line to its exit code. commander never exits the process. */
import { Command } from "commander";
import { withoutVariableValues } from "../modes/chaos/service-variables.ts";
import type { CommandContext } from "../modes/context.ts";
import { withoutPasswords } from "../report/failure.ts";
import { plainText } from "../report/text.ts";
import { shellWord } from "../runner/replay-command.ts";
import { refuseExtraArguments, separatorHint } from "./options/missing-flag.ts";
import { EXIT_CODE_HELP } from "./options/shared-options.ts";
import type { Subcommand } from "./subcommand.ts";

/** In the order of the help text. Only the command that is named is loaded. */
const COMMANDS = new Map<string, () => Promise<Subcommand>>([
  ["list", async () => (await import("./commands/list.ts")).LIST],
  ["run", async () => (await import("./commands/run.ts")).RUN],
  ["chaos", async () => (await import("./commands/chaos.ts")).CHAOS],
  ["evaluate", async () => (await import("./commands/evaluate.ts")).EVALUATE],
  ["explore", async () => (await import("./commands/explore.ts")).EXPLORE],
  ["merge", async () => (await import("./commands/merge.ts")).MERGE],
  ["replay", async () => (await import("./commands/replay.ts")).REPLAY],
  ["check", async () => (await import("./commands/check.ts")).CHECK],
  ["report", async () => (await import("./commands/report.ts")).REPORT],
  ["export", async () => (await import("./commands/export.ts")).EXPORT],
  ["playground", async () => (await import("./commands/playground.ts")).PLAYGROUND],
  ["conform", async () => (await import("./commands/conform.ts")).CONFORM],
  ["doctor", async () => (await import("./commands/doctor.ts")).DOCTOR],
]);

/** The help text, and the suggestion for a mistyped name, need all commands. */
function commandsFor([first = ""]: readonly string[]): readonly (readonly [
  string,
  () => Promise<Subcommand>,
])[] {
  if (first === "--version") return [];
  return [...COMMANDS].filter(([name]) => name === first || !COMMANDS.has(first));
}

interface Caller {
  readonly context: CommandContext;
  readonly onExit: (code: number) => void;
}

export async function createProgram(argv: readonly string[], { context, onExit }: Caller): Promise<Command> {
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
  for (const [name, load] of commandsFor(argv)) {
    const subcommand = await load();
    const command = declare(program.command(name), subcommand);
    command.action(async () => {
      const invocation = { args: command.args, options: command.opts<never>(), command: commandLine };
      const result = await subcommand.run(invocation, context);
      if (typeof result === "number") return onExit(result);
      const { publish } = await import("../report/results/publish.ts");
      onExit(publish(result, command.opts(), context));
    });
  }
  return program;
}

function declare(
  command: Command,
  { description, summary, usage, argument, options, help = [] }: Subcommand,
): Command {
  command.description(description);
  if (summary !== undefined) command.summary(summary);
  if (usage !== undefined) command.usage(usage);
  if (argument !== undefined) command.argument(...argument);
  for (const [heading, group] of Object.entries(options)) {
    command.optionsGroup(heading);
    for (const option of group) command.addOption(option);
  }
  // This lists --help under the last heading.
  command.helpOption(true);
  for (const text of help) command.addHelpText("after", text);
  refuseExtraArguments(command);
  return command;
}
