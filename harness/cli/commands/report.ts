import { Option } from "commander";
import { EXIT_CODES } from "../../report/exit-code.ts";
import type { Subcommand } from "../subcommand.ts";

export const REPORT: Subcommand<{ readonly out?: string }> = {
  description: "build the HTML report of stored results",
  argument: ["<folder>", "a results folder, or the folder of one run"],
  options: { "Options:": [new Option("--out <folder>", "write index.html here (default: the same folder)")] },
  run: async ({ args: [folder = ""], options }, context) => {
    (await import("../../modes/stored/rebuild-page.ts")).rebuildPage(folder, options, context);
    return EXIT_CODES.ok;
  },
};
