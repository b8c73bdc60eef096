import { Option } from "commander";
import { UsageError } from "../../model/errors.ts";
import { EXIT_CODES } from "../../report/exit-code.ts";
import { layoutFor } from "../../report/terminal/output.ts";
import { jsonOption } from "../options/shared-options.ts";
import type { Subcommand } from "../subcommand.ts";

interface ListOptions {
  readonly json?: true;
  readonly strategies?: true;
}

export const LIST: Subcommand<ListOptions> = {
  description: "list scenarios, or describe the named ones",
  argument: ["[scenario...]", "ids, aliases or scenario files"],
  options: {
    "Options:": [
      new Option("--strategies", "list the lock implementations that --strategy accepts"),
      jsonOption(),
    ],
  },
  run: async ({ args: names, options: { json, strategies } }, context) => {
    const lists = await import("../../report/terminal/lists.ts");
    const layout = layoutFor(context);
    if (strategies) {
      if (names.length > 0) throw new UsageError("--strategies takes no scenario names.");
      const { CLIENTS } = await import("../../execution/systems/registry.ts");
      context.out.write(json ? lists.strategyListJson(CLIENTS) : lists.strategyListText(CLIENTS, layout));
      return EXIT_CODES.ok;
    }
    const { selectScenarios } = await import("../select-scenarios.ts");
    const { scenarios } = await selectScenarios(names, await context.lab.loadScenarios());
    const render = names.length === 0 ? lists.scenarioListText : lists.scenarioDetailText;
    context.out.write(json ? lists.scenarioListJson(scenarios) : render(scenarios, layout));
    return EXIT_CODES.ok;
  },
};
