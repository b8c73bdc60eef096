import { Option } from "commander";
import type { ExportOptions } from "../../modes/check/export.ts";
import { EXIT_CODES } from "../../report/exit-code.ts";
import { choiceOption } from "../options/option-values.ts";
import { COMMON, logOptions, OTHER } from "../options/shared-options.ts";
import type { Subcommand } from "../subcommand.ts";

export const EXPORT: Subcommand<ExportOptions> = {
  description: "export a history for Jepsen (EDN) or Porcupine",
  argument: ["[file...]", "a log, a history or the folder of a run; - or none for standard input"],
  options: {
    [COMMON]: [
      choiceOption("--format <name>", "edn for Jepsen, or porcupine (JSON Lines)", [
        "edn",
        "porcupine",
      ]).makeOptionMandatory(),
      new Option("--out <file>", "output file (default: standard output)"),
    ],
    "Reading logs:": [new Option("--merge", "export all files as one run"), ...logOptions()],
    [OTHER]: [],
  },
  run: async ({ args, options }, context) => {
    await (await import("../../modes/check/export.ts")).exportHistory(args, options, context);
    return EXIT_CODES.ok;
  },
};
