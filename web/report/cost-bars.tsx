/** One bar for each lock, which shows what its yearly cost consists of. All bars have the same linear scale. */
import type { VNode } from "preact";
import type { Decision } from "../../harness/modes/evaluate/answer/decision.ts";
import { totalText } from "../../harness/modes/evaluate/answer/figures.ts";
import { capital, money, priceText } from "../../harness/modes/evaluate/answer/phrases.ts";
import { isPresent } from "../../harness/modes/evaluate/answer/plan.ts";
import type { Parameters } from "../../harness/modes/evaluate/evaluation.ts";
import {
  atLowDamage,
  type Column,
  costOf,
  countedPrices,
  hasTotal,
  type Price,
  qualifies,
} from "../../harness/modes/evaluate/pricing/comparison.ts";
import { sum } from "../../harness/modes/evaluate/pricing/statistics.ts";

interface Part {
  readonly price: Price;
  readonly cost: number;
}

const PARTS: Readonly<Record<Price, { readonly name: string; readonly background: string }>> = {
  costPerServerPerYear: { name: "Extra servers", background: "var(--chart-blue)" },
  costPerMinuteDown: { name: "Downtime", background: "var(--chart-orange)" },
  costPerIncident: { name: "Damage", background: "var(--chart-red)" },
  costPerNewSystemPerYear: { name: "New system", background: "var(--chart-grey)" },
  costPerChange: { name: "Change", background: "var(--chart-green)" },
};

export function CostBars({ comparison: { columns, parameters, choice }, highlighted }: Decision): VNode {
  const drawn = columnsWithBar(columns, parameters);
  const longest = Math.max(0, ...drawn.map((column) => knownCost(column, parameters)));
  if (longest === 0 && !drawn.some((column) => hasTotal(column, parameters)))
    return (
      <p class="muted hint">No lock has a yearly cost yet. Check your numbers to see one bar for each.</p>
    );
  const needsNoLock = choice !== undefined && highlighted === undefined;
  const unit = parameters.currency === undefined ? "" : `, in ${parameters.currency}`;
  const hasRange = drawn.some(
    (column) => knownCost(atLowDamage(column), parameters) < knownCost(column, parameters),
  );
  return (
    <figure id="bars">
      <figcaption>
        <h2>
          Yearly cost {needsNoLock ? "if you rely on a lock instead" : "of each lock"}
          {unit}
        </h2>
        <ul class="legend">
          {countedPrices(parameters).map((price) => (
            <li>
              <span class="swatch" style={{ background: PARTS[price].background }} />
              {PARTS[price].name}
            </li>
          ))}
        </ul>
      </figcaption>
      {columns.map((column) => (
        <div class={column.name === highlighted?.name ? "lock choice" : "lock"}>
          <span>
            {capital(column.title)} {isPresent(column) && <span class="tag">you run this today</span>}
          </span>
          <Bar
            parts={drawn.includes(column) ? knownParts(column, parameters) : []}
            parameters={parameters}
            longest={longest}
          />
          <span class="total">{barText(column, parameters)}</span>
        </div>
      ))}
      {hasRange && <small>The damage is uncertain. The bars show its high end.</small>}
    </figure>
  );
}

function Bar(props: {
  readonly parts: readonly Part[];
  readonly parameters: Parameters;
  readonly longest: number;
}): VNode {
  const { parts, parameters, longest } = props;
  return (
    <span class="bar">
      {parts.map(({ price, cost }) => (
        <span
          role="img"
          title={`${PARTS[price].name}: ${money(cost, parameters)}`}
          style={{ width: `${(100 * cost) / longest}%`, background: PARTS[price].background }}
        />
      ))}
    </span>
  );
}

/** The reader compares the lengths. So a lock has no bar if it is ruled out, or if it lacks a total that others have. */
function columnsWithBar(columns: readonly Column[], parameters: Parameters): readonly Column[] {
  const qualified = columns.filter(qualifies);
  const priced = qualified.filter((column) => hasTotal(column, parameters));
  return priced.length > 0 ? priced : qualified;
}

function knownParts(column: Column, parameters: Parameters): readonly Part[] {
  return countedPrices(parameters)
    .map((price) => ({ price, cost: costOf(column, price, parameters) }))
    .filter(({ cost }) => cost > 0);
}

function knownCost(column: Column, parameters: Parameters): number {
  return sum(knownParts(column, parameters).map(({ cost }) => cost));
}

/** If a number is missing, the text gives the part of the cost that is known. */
function barText(column: Column, parameters: Parameters): string {
  if (!qualifies(column)) return "ruled out";
  if (hasTotal(column, parameters)) return totalText(column, parameters);
  const least = knownCost(atLowDamage(column), parameters);
  return least > 0 ? `${priceText(least)} or more` : "unknown";
}
