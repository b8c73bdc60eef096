/** `redlock-lab list`: lists scenarios or strategies. */
import { UsageError } from "../../model/errors.ts";
import {
  scenarioDetailText,
  scenarioListJson,
  scenarioListText,
  strategyListJson,
  strategyListText,
} from "../../report/terminal/lists.ts";
import { CLIENTS } from "../../execution/systems/registry.ts";
import { type CliContext, layoutFor } from "../../modes/context.ts";
import { selectScenarios } from "../select-scenarios.ts";

export interface ListOptions {
  readonly json?: boolean;
  readonly strategies?: boolean;
}

export async function listCommand(
  names: readonly string[],
  { json = false, strategies = false }: ListOptions,
  context: CliContext,
): Promise<void> {
  const layout = layoutFor(context);
  if (strategies) {
    if (names.length > 0) throw new UsageError("--strategies takes no scenario names.");
    context.out.write(json ? strategyListJson(CLIENTS) : strategyListText(CLIENTS, layout));
    return;
  }
  const { scenarios } = await selectScenarios(names, await context.lab.loadScenarios());
  const render = names.length === 0 ? scenarioListText : scenarioDetailText;
  context.out.write(json ? scenarioListJson(scenarios) : render(scenarios, layout));
}
