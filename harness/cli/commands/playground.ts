import { Option } from "commander";
import type { PlaygroundOptions } from "../../modes/playground/serve.ts";
import { EXIT_CODES } from "../../report/exit-code.ts";
import { numberOption } from "../options/option-values.ts";
import type { Subcommand } from "../subcommand.ts";

export const PLAYGROUND: Subcommand<PlaygroundOptions> = {
  description: "explore Kleppmann's cases and every scenario in a browser",
  options: {
    "Options:": [
      new Option("--out <folder>", "write a static site instead of serving it"),
      numberOption("--port <n>", "port on 127.0.0.1 (default: the first free one from 8379)", {
        min: 1024,
        max: 32_767,
      }).conflicts("out"),
    ],
  },
  run: async ({ options }, context) => {
    await (await import("../../modes/playground/serve.ts")).servePlayground(options, context);
    return EXIT_CODES.ok;
  },
};
