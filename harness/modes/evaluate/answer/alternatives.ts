/** The locks that did not win, but that a reader of the answer must know of. The HTML report bundles this file. */
import {
  choose,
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
import { SETTING_CONDITIONS, settingsOf } from "../settings.ts";
import { lowDamageText } from "./caveats.ts";
import { keepsServers } from "./headline.ts";
import { needOf, notesOn } from "./opening.ts";
import { capital, money } from "./phrases.ts";

const SENTINELS = settingsOf("sentinel");

export function alternativesOf(comparison: Comparison, all: readonly CandidateResult[]): readonly string[] {
  const { choice, options, forCase, parameters } = comparison;
  if (choice === undefined || choice.design === "database") return [];
  const others = (names: readonly string[]): readonly Column[] =>
    measuredFor(all, forCase)
      .filter(({ name }) => names.includes(name) && parameters.candidates.includes(name))
      .filter(({ name }) => !options.some((own) => own.name === name))
      .map((own) => columnOf(own, forCase, parameters));
  return [
    ...saferSettingText(choice, comparison),
    ...lowDamageText(comparison),
    ...selfHostedText(choice, comparison, others(SENTINELS)),
    ...unpricedSettingText(choice, comparison),
    ...others(["single-fail-open"]).flatMap((own) => skippingText(own, comparison)),
  ];
}

/** The sum leaves out damage that has no price or no rate. It can then drop the team's defence, or miss a free one. */
function saferSettingText(choice: Column, { options, parameters }: Comparison): readonly string[] {
  const safer = options
    .filter((own) => qualifies(own) && settingsOf(choice.name).includes(own.name))
    .filter((own) => riskCount(own, parameters) < riskCount(choice, parameters));
  if (!choice.isRunning && safer.some(({ isRunning }) => isRunning))
    return ["That is less safe than the setting that you run."];
  // Only ZooKeeper's guard needs neither another client nor slower writes.
  return safer.flatMap(({ name }) => (name === "zookeeper-guarded" ? (SETTING_CONDITIONS[name] ?? []) : []));
}

/** Two servers are enough for a failover only if a provider promotes the replica. Sentinel needs three. */
function selfHostedText(
  choice: Column,
  comparison: Comparison,
  sentinels: readonly Column[],
): readonly string[] {
  const { parameters, isOpen, groups } = comparison;
  if (choice.isManaged !== true || keepsServers(choice, comparison)) return [];
  const options = [...comparison.options.filter(({ isManaged }) => isManaged !== true), ...sentinels];
  const selfHosted = choose({ ...comparison, groups: [...groups, SENTINELS], options });
  const winner = selfHosted.choice;
  const priceOf = (own: Column): number => (qualifies(own) ? totalOf(own, parameters) : NaN);
  if (isOpen || winner === undefined || Number.isNaN(priceOf(winner)))
    return ["If you host Redis yourself, a failover needs Sentinel on three servers."];
  const sentinel = [winner, ...selfHosted.columns].find(({ name }) => SENTINELS.includes(name));
  const priceText = (own: Column): string =>
    Number.isNaN(priceOf(own)) ? "is ruled out" : `costs ${money(priceOf(own), parameters)}`;
  return [
    [
      `If you cannot use a managed service, the next best is ${winner.title}.`,
      `Self-hosted failover needs Sentinel on three servers, which ${sentinel ? priceText(sentinel) : "was not compared"}.`,
      ...notesOn(selfHosted),
    ].join(" "),
  ];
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
    `${capital(setting.title)} may cost less: it prevents some second holders, but adds downtime. To compare it, give costPerMinuteDown. ${SETTING_CONDITIONS[setting.name] ?? ""}`,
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
    `Cheaper but less safe: ${when}, use one Redis, and let clients work without the lock while it is down. That costs ${money(total, parameters)} a year, including the duplicates.`,
  ];
}
