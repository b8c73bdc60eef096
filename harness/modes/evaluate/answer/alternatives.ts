/** The measured locks that are no columns, but that a reader of the answer must know of. The HTML report bundles this file. */
import { extraServersOf } from "../candidates.ts";
import {
  choose,
  type Column,
  compare,
  type Comparison,
  qualifies,
  riskCount,
  totalOf,
} from "../pricing/comparison.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { fiveServersText } from "./five-servers.ts";
import { needOf } from "./opening.ts";
import { money } from "./phrases.ts";

type Candidates = readonly CandidateResult[];

export function alternativesOf(comparison: Comparison, all: Candidates): readonly string[] {
  const { choice, columns } = comparison;
  if (choice === undefined || choice.design === "database") return [];
  const others = all.filter(({ name }) => !columns.some((column) => column.name === name));
  return [...selfHostedText(choice, comparison, others), ...cheaperSettingText(choice, comparison, others)];
}

/** Two servers are enough for a failover only if a provider promotes the replica. Sentinel needs three. */
function selfHostedText(choice: Column, comparison: Comparison, others: Candidates): readonly string[] {
  const { parameters, isOpen } = comparison;
  if (choice.isManaged !== true || choice.isRunning) return [];
  const isSentinel = ({ name }: CandidateResult): boolean => name === "sentinel";
  const columns = [
    ...comparison.columns.filter((own) => own !== choice),
    ...asColumns(others.filter(isSentinel), comparison),
  ];
  const selfHosted = choose({ ...comparison, columns });
  const winner = selfHosted.choice;
  const isPriced = (own: Column): boolean => qualifies(own) && !Number.isNaN(totalOf(own, parameters));
  const need = "If you host Redis yourself, a failover needs Sentinel on three servers.";
  if (isOpen || winner === undefined || !isPriced(winner)) return [need];
  const sentinel = columns.find(isSentinel);
  const wins = ["wins.", ...fiveServersText(selfHosted)].join(" ");
  if (sentinel === undefined)
    return [`${need} That was not compared. Of the others, ${winner.title} ${wins}`];
  const price = isPriced(sentinel)
    ? `costs ${money(totalOf(sentinel, parameters), parameters)}`
    : "is ruled out";
  return [`${need} That ${price}, ${winner === sentinel ? "and still" : `so ${winner.title}`} ${wins}`];
}

/** For example, the clients of a cache can go on without the lock, and then need no replica. */
function cheaperSettingText(choice: Column, comparison: Comparison, others: Candidates): readonly string[] {
  const { parameters } = comparison;
  // Going on without the lock is safe only if the team has said that a duplicate is harmless, or is rejected.
  const maySkipLock = ["efficiency", "fenceable"].includes(needOf(parameters));
  const settings = others.filter(
    (own) => extraServersOf(own, parameters.alreadyRuns) === 0 && (maySkipLock || own.failsOpen !== true),
  );
  const cheaper = asColumns(settings, comparison).filter(
    (own) =>
      totalOf(own, parameters) < totalOf(choice, parameters) &&
      // A saving that other trials could undo is no reason to change a setting.
      !(totalAt("high", own, comparison) >= totalAt("low", choice, comparison)),
  );
  const { choice: setting } = choose({ ...comparison, columns: cheaper });
  if (setting === undefined) return [];
  const isLessSafe = riskCount(setting, parameters) > riskCount(choice, parameters);
  const price = money(totalOf(setting, parameters), parameters);
  const when = needOf(parameters) === "fenceable" ? "once the resource checks tokens, " : "";
  if (setting.failsOpen === true)
    return [
      `Cheaper but less safe: ${when}use one Redis, and let clients work without the lock while it is down. That costs ${price} a year, including the duplicates.`,
    ];
  const advice =
    choice.amounts.costPerServerPerYear > 0 ? "Before you add servers, consider" : "Also consider";
  return [
    `${advice} ${setting.title}, which is not in the table. It costs only ${price} a year on your present servers${isLessSafe ? ", but is less safe" : ""}.${conditionText(setting)}`,
  ];
}

/** The price depends on these two settings, and the title does not name both. */
function conditionText({ delaysEmptyRestart }: Column): string {
  return delaysEmptyRestart === true
    ? " It needs appendfsync always, and a server that lost its data must stay down for one TTL."
    : "";
}

/** The total with the downtime of the column's best or worst trials. NaN if the trials give no range. */
function totalAt(end: "low" | "high", column: Column, { parameters }: Comparison): number {
  const costPerMinuteDown = (column.perYear.downtimeRange?.[end] ?? NaN) / 60;
  return totalOf({ ...column, amounts: { ...column.amounts, costPerMinuteDown } }, parameters);
}

function asColumns(candidates: Candidates, { forCase, parameters }: Comparison): readonly Column[] {
  return compare(candidates, forCase, { ...parameters, hasNamedCandidates: true }).columns;
}
