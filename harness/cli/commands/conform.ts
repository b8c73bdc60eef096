import { EXIT_CODES } from "../../report/exit-code.ts";
import { allowServerWords, labCommand, shellWord } from "../../runner/replay-command.ts";
import { durationOption } from "../options/option-values.ts";
import type { Subcommand } from "../subcommand.ts";
import type { AllowedServers } from "../../execution/backends/allowed-servers.ts";
import { exportedServerNotes } from "../../execution/infra/variable-servers.ts";
import { allowServerOption } from "../options/backend-options.ts";

export const CONFORM: Subcommand<AllowedServers & { readonly timeout: number }> = {
  description: "check an adapter for --exec and name its first wrong message",
  usage: "[options] -- <command...>",
  argument: ["<command...>", "the command that starts the adapter (docs/reference/protocol.md)"],
  options: {
    "Options:": [
      durationOption("--timeout <time>", "time limit for each message", { min: 100, max: 600_000 }).default(
        20_000,
        "20s",
      ),
      allowServerOption(),
    ],
  },
  help: ["\nExits with 0 if the adapter conforms, and with 64 if it does not."],
  run: async ({ args: words, options }, { out, env }) => {
    const { checkConformance } = await import("../../runner/conformance.ts");
    // One word is a shell command line, as for --exec.
    const command = (words.length === 1 ? words : words.map(shellWord)).join(" ");
    for (const note of exportedServerNotes(env)) out.write(`${note}\n`);
    await checkConformance(command, {
      limitMs: options.timeout,
      allowServers: options.allowServers,
      onStep: (outcome, step) => out.write(`${outcome.padEnd(9)}${step}\n`),
    });
    const next = labCommand(
      "run",
      "S01",
      "S14",
      "--backend",
      "local",
      "--exec",
      command,
      ...allowServerWords(options.allowServers),
    );
    out.write(`\nThe adapter conforms. Test its lock under faults:\n${next}\n`);
    return EXIT_CODES.ok;
  },
};
