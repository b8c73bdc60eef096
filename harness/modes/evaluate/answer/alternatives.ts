/** The locks that did not win, but that a reader of the answer must know of. The HTML report bundles this file. */
import {
  type Column,
  columnOf,
  type Comparison,
  hasUnpricedStop,
  measuredFor,
  qualifies,
  riskCount,
  totalOf,
} from "../pricing/comparison.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { settingsOf } from "../settings.ts";
import { needOf } from "./opening.ts";
import { capital } from "./phrases.ts";

export function alternativesOf(comparison: Comparison, all: readonly CandidateResult[]): readonly string[] {
  const { choice, options, forCase, parameters } = comparison;
  if (choice === undefined || choice.design === "database") return [];
  const skipping = measuredFor(all, forCase)
    .filter(({ name, failsOpen }) => failsOpen === true && parameters.candidates.includes(name))
    .filter(({ name }) => !options.some((own) => own.name === name))
    .map((own) => columnOf(own, forCase, parameters));
  return [
    ...saferSettingText(choice, comparison),
    ...unpricedSettingText(choice, comparison),
    ...skipping.flatMap((own) => skippingText(own, comparison)),
  ];
}

/** The sum leaves out damage that has no price or no rate. It can then drop the team's defence, or miss a free one. */
function saferSettingText(choice: Column, { options, parameters }: Comparison): readonly string[] {
  const safer = options
    .filter((own) => qualifies(own) && settingsOf(choice.name).includes(own.name))
    .filter((own) => riskCount(own, parameters) < riskCount(choice, parameters));
  if (!choice.isRunning && safer.some(({ isRunning }) => isRunning))
    return ["The cheapest lock is less safe than the setting that you run."];
  // Only ZooKeeper's guard needs neither another client nor slower writes.
  return safer.flatMap(({ name }) =>
    name === "zookeeper-guarded"
      ? "ZooKeeper's guard is off by default, so set zookeeper.db.autocreate=false."
      : [],
  );
}

/** A setting that saves damage by stopping all locking cannot win until that stop has a price. */
function unpricedSettingText(
  choice: Column,
  { options, columns, parameters }: Comparison,
): readonly string[] {
  const savesDamage = ({ name, amounts }: Column): boolean =>
    columns.some(
      (own) => settingsOf(name).includes(own.name) && amounts.costPerIncident < own.amounts.costPerIncident,
    );
  const setting = options
    .filter((own) => qualifies(own) && hasUnpricedStop(own, parameters) && savesDamage(own))
    .filter(({ amounts }) => amounts.costPerServerPerYear <= choice.amounts.costPerServerPerYear)
    .toSorted((left, right) => right.amounts.costPerServerPerYear - left.amounts.costPerServerPerYear)
    .at(-1);
  if (setting === undefined || (parameters.costPerIncident ?? 0) === 0) return [];
  return [
    `${capital(setting.title)} may cost less: it prevents some second holders, but adds downtime. To compare it, give costPerMinuteDown.`,
  ];
}

/** For example, the clients of a cache can go on without the lock, and then need no replica. Only the team can decide that. */
function skippingText(skipping: Column, { choice = skipping, parameters }: Comparison): readonly string[] {
  const need = needOf(parameters);
  const total = totalOf(skipping, parameters);
  const isCheaper = qualifies(skipping) && total < totalOf(choice, parameters);
  if (!isCheaper || (need !== "efficiency" && need !== "fenceable")) return [];
  const when =
    need === "fenceable" ? "once the resource checks tokens" : "if duplicates do not hold up other work";
  return [
    `Cheaper but less safe: ${when}, use one Redis, and let clients work without the lock while it is down.`,
  ];
}
