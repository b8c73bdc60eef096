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
  const { choice: winner } = choose({ ...comparison, columns });
  const isPriced = (own: Column): boolean => qualifies(own) && !Number.isNaN(totalOf(own, parameters));
  if (isOpen || winner === undefined || !isPriced(winner))
    return ["A team that hosts Redis itself also needs Sentinel, to promote the replica."];
  const prices = [...new Set([winner, ...columns.filter(isSentinel).filter(isPriced)])].map(
    (own) => `${money(totalOf(own, parameters), parameters)} for ${own.title}`,
  );
  const gap = columns.some(isSentinel) ? "" : " Sentinel was not compared.";
  return [`A team that hosts Redis itself would pay ${prices.join(", or ")}.${gap}`];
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
    (own) => totalOf(own, parameters) < totalOf(choice, parameters),
  );
  const { choice: setting } = choose({ ...comparison, columns: cheaper });
  if (setting === undefined) return [];
  const isLessSafe = riskCount(setting, parameters) > riskCount(choice, parameters);
  const price = money(totalOf(setting, parameters), parameters);
  return [`Cheaper${isLessSafe ? " but less safe" : ", on your servers"}: ${setting.title}, for ${price}.`];
}

function asColumns(candidates: Candidates, { forCase, parameters }: Comparison): readonly Column[] {
  return compare(candidates, forCase, { ...parameters, hasNamedCandidates: true }).columns;
}
