import type { ResultFlags } from "../../modes/flags.ts";
import { EXIT_CODE_HELP, jsonOption, outOption } from "../options/shared-options.ts";
import type { Subcommand } from "../subcommand.ts";

export const MERGE: Subcommand<ResultFlags> = {
  summary: "combine the reports of shards",
  description: "combine the reports of the shards of run, explore or evaluate",
  argument: ["<folder...>", "the --out folder of every shard"],
  options: { "Options:": [outOption(), jsonOption()] },
  help: [EXIT_CODE_HELP],
  run: async (invocation, context) =>
    (await import("../../modes/stored/merge.ts")).merge(invocation.args, invocation, context),
};
