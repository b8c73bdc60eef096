/** The lists of scenarios and strategies. */
import type { Client } from "../../model/locks/client.ts";
import type { Scenario, Variant } from "../../model/plan/scenario.ts";
import { checkerGlossary } from "../../verdict/headline.ts";
import { textTable } from "../table.ts";
import { jsonText, paragraphs, truncate, wrapLines } from "../text.ts";

interface ListLayout {
  readonly width: number;
}

export function scenarioListText(scenarios: readonly Scenario[], { width }: ListLayout): string {
  const lines = textTable(scenarios.map(({ id, title }) => [id, title])).map((line) => truncate(line, width));
  return `${lines.join("\n")}\n\nVariants and expected results: redlock-lab list <scenario>\n`;
}

export function scenarioDetailText(scenarios: readonly Scenario[], { width }: ListLayout): string {
  const layout = { width, indent: 2 };
  const glossary = checkerGlossary(
    scenarios.flatMap(({ variants }) => variants.flatMap(({ expect }) => Object.keys(expect))),
  );
  return `${paragraphs([
    ...scenarios.flatMap(({ id, title, summary, aliases = [], variants }) => [
      [`${id} ${title}`, summary, ...aliases.map(({ name, source }) => `alias ${name}: ${source}`)].flatMap(
        (text) => wrapLines(text, width),
      ),
      textTable(
        variants.flatMap((variant) => [
          [variant.name, variant.summary],
          ["", expectationText(variant)],
        ]),
        layout,
      ),
    ]),
    glossary.length === 0 ? [] : ["What the checkers require:", ...textTable(glossary, layout)],
  ])}\n`;
}

function expectationText({ expect }: Variant): string {
  const named = (wanted: string): string =>
    Object.entries(expect)
      .flatMap(([checker, kind]) => (kind === wanted ? [checker] : []))
      .join(", ");
  const violated = named("invalid") === "" ? "no violation" : `violates ${named("invalid")}`;
  return `Expected: ${violated}${named("any") === "" ? "" : `; ignored: ${named("any")}`}.`;
}

export function scenarioListJson(scenarios: readonly Scenario[]): string {
  return jsonText({
    schema: "redlock-lab/list/1",
    scenarios: scenarios.map(({ id, title, summary, aliases = [], settings = {}, variants }) => ({
      id,
      title,
      summary,
      aliases,
      settings,
      variants: variants.map((variant) => ({ settings: {}, ...variant })),
    })),
  });
}

type Listed = Pick<Client, "name" | "summary">;

export function strategyListText(strategies: readonly Listed[], layout: ListLayout): string {
  const rows = strategies.map(({ name, summary }) => [name, summary]);
  return `${textTable(rows, layout).join("\n")}\n`;
}

export function strategyListJson(strategies: readonly Listed[]): string {
  return jsonText({
    schema: "redlock-lab/strategies/1",
    strategies: strategies.map(({ name, summary }) => ({ name, summary })),
  });
}
