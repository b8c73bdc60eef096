import { EXIT_CODES } from "../../report/exit-code.ts";
import { labCommand, shellWord } from "../../runner/replay-command.ts";
import { durationOption } from "../options/option-values.ts";
import type { Subcommand } from "../subcommand.ts";

export const CONFORM: Subcommand<{ readonly timeout: number }> = {
  description: "check an adapter for --exec and name its first wrong message",
  usage: "[options] -- <command...>",
  argument: ["<command...>", "the command that starts the adapter (docs/reference/protocol.md)"],
  options: {
    "Options:": [
      durationOption("--timeout <time>", "time limit for each message", { min: 100, max: 600_000 }).default(
        20_000,
        "20s",
      ),
    ],
  },
  help: ["\nExits with 0 if the adapter conforms, and with 64 if it does not."],
  run: async ({ args: words, options }, { out }) => {
    const { checkConformance } = await import("../../runner/conformance.ts");
    // One word is a shell command line, as for --exec.
    const command = (words.length === 1 ? words : words.map(shellWord)).join(" ");
    await checkConformance(command, {
      limitMs: options.timeout,
      onStep: (outcome, step) => out.write(`${outcome.padEnd(9)}${step}\n`),
    });
    const next = labCommand("run", "S01", "S14", "--backend", "local", "--exec", command);
    out.write(`\nThe adapter conforms. Test its lock under faults:\n${next}\n`);
    return EXIT_CODES.ok;
  },
};
