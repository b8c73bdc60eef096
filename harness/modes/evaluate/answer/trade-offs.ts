/** Says what a choice costs, and what would change it. The HTML report bundles this file. */
import { listText } from "../../../model/list-text.ts";
import type { BreakEven } from "../pricing/break-evens.ts";
import { dismantledBy } from "../candidates.ts";
import { cellOf, riskyFaults } from "../pricing/cell.ts";
import { costDifference, isPriced, totalCost, unpricedFaults } from "../pricing/costs.ts";
import type { Parameters } from "../evaluation.ts";
import {
  amountText,
  capital,
  duration,
  faultsText,
  figure,
  frequencyText,
  money,
  namesText,
  percent,
  priceText,
  rangeText,
  roughly,
  secondsText,
} from "./phrases.ts";
import {
  type Assessed,
  bestOf,
  type Field,
  fieldOf,
  meets,
  missesRecoveryLimit,
  needsRepair,
  pricesIncidents,
  shortlist,
} from "../pricing/ranking.ts";

/** The ends of a range are shown if the upper one is this many times the lower. A narrower range is one figure. */
const NOTABLE = { cost: 1.05, downtime: 2 };

/** Another choice, and when it is the better one. */
export interface Alternative {
  readonly choice: Assessed;
  /** Completes "if ...". */
  readonly condition: string;
  readonly breakEven?: BreakEven;
}

export function alternativesOf(
  best: Assessed,
  field: Field,
  breakEvens: readonly BreakEven[],
): readonly Alternative[] {
  const priced = breakEvens.flatMap((breakEven) => {
    const choice = field.pool.find(({ name }) => name === breakEven.choice);
    if (choice === undefined) return [];
    return {
      choice,
      breakEven,
      condition:
        conditionOf(breakEven, best, field) +
        nearEqualText(breakEven, choice, best) +
        addedRiskText(choice, best, field),
    };
  });
  const unpriced = [
    { choice: withoutRepairs(best, field), condition: "you cannot wait for a server's repair" },
    { choice: unlockedRival(best, field), condition: "duplicates cost nothing" },
    withSteadyClocks(best, field),
  ].flatMap(({ choice, condition = "" }) => (choice === undefined ? [] : { choice, condition }));
  const named = [best, ...priced.map(({ choice }) => choice)].map(({ name }) => name);
  const others = unpriced.filter(({ choice }) => !named.includes(choice.name));
  return [...saferChoice(best, field), ...priced, ...others];
}

/** The lock that the fewest faults break, if it lost only because the team has priced those faults. */
function saferChoice(best: Assessed, field: Field): readonly Alternative[] {
  if (field.forCase !== "neither") return [];
  const fewest = Math.min(...field.pool.filter(meets).map(({ risks }) => risks));
  const [choice] = bestOf(field, (own) => meets(own) && own.risks === fewest && fewest < best.risks);
  if (choice === undefined) return [];
  const faults = riskyFaults(best).filter((fault) => !riskyFaults(choice).includes(fault));
  const ground = faults.some((fault) => cellOf(choice, fault)?.isSafeByDesign)
    ? " (by design, not measured)"
    : "";
  const more = money(amountText(costDifference(choice.perYear, best.perYear) || undefined), field.parameters);
  return [
    { choice, condition: `its safety under ${faultsText(faults)}${ground} is worth ${more} a year more` },
  ];
}

/** What the team must dismantle to give the choice its servers. Empty if nothing. */
export function dismantledName(choice: Assessed, { alreadyRuns }: Parameters): string {
  const running = dismantledBy(choice, alreadyRuns);
  if (running === undefined) return "";
  return running.isManaged === true ? "your replica" : "Sentinel";
}

/** Without this reason, it is odd that cheaper downtime favours a candidate with no fewer servers. */
function nearEqualText({ of, side }: BreakEven, choice: Assessed, best: Assessed): string {
  const isNearEqual =
    of === "costPerMinuteDown" && side === "under" && choice.extraServers === best.extraServers;
  return isNearEqual && choice.risks < best.risks ? " (it then costs about the same, and is safer)" : "";
}

/** A few hundred a year can buy a risk that has no rate, and so no price, although a second holder is dear. */
function addedRiskText(choice: Assessed, best: Assessed, { parameters }: Field): string {
  if (!pricesIncidents(parameters)) return "";
  const shared = unpricedFaults(best, parameters);
  const added = unpricedFaults(choice, parameters).filter((fault) => !shared.includes(fault));
  return added.length === 0 ? "" : ` (unpriced: two holders after ${faultsText(added)})`;
}

function conditionOf({ of, side, rounded }: BreakEven, best: Assessed, { parameters }: Field): string {
  if (of === "incidentsPerYear") {
    // The choice's own rate may be a range too, and the break-even holds only at its upper end.
    const { low = 0, high = 0 } = best.perYear.incidents ?? {};
    const assumed = low < high ? `, while ${best.title} has them ${frequencyText(high)}` : "";
    return `it has two holders less than ${frequencyText(rounded)}${assumed}`;
  }
  return `${of === "costPerMinuteDown" ? "a minute down" : "a second holder"} costs ${side} ${money(priceText(rounded), parameters)}`;
}

function withoutRepairs(best: Assessed, field: Field): Assessed | undefined {
  if (needsRepair(best) !== true || isPriced(field.parameters)) return undefined;
  return bestOf(field, (own) => meets(own) && needsRepair(own) === false)[0];
}

/** The lock that fails open, if it would win with free duplicates, but the profile gives them no price. */
export function unlockedRival(best: Assessed, field: Field): Assessed | undefined {
  const { parameters, pool } = field;
  const open = pool.find((own) => own.failsOpen === true && meets(own));
  const weighsDowntime = isPriced(parameters) || parameters.maxRecoveryMs !== undefined;
  if (open === undefined || !weighsDowntime || pricesIncidents(parameters)) return undefined;
  return shortlist([best, open], field)[0] === open ? open : undefined;
}

function withSteadyClocks(best: Assessed, { forCase, parameters, pool }: Field): Partial<Alternative> {
  if (forCase !== "neither" || parameters.faultsPerYear?.["clock-jump"] !== undefined) return {};
  const faultsPerYear = { ...parameters.faultsPerYear, "clock-jump": 0 };
  const [choice] = bestOf(fieldOf(pool, forCase, { ...parameters, faultsPerYear }));
  const saved = costDifference(best.perYear, (choice ?? best).perYear);
  const saving =
    saved > (NOTABLE.cost - 1) * (best.perYear.totalCost ?? 0)
      ? `, which saves ${money(amountText(saved), parameters)} a year`
      : "";
  return { ...(choice && { choice }), condition: `your clocks never jump${saving}` };
}

/** What failing open did in the trials. Empty if the case does not offer it. */
export function unlockedText({ forCase, parameters, pool }: Field): readonly string[] {
  const open = pool.find((own) => own.failsOpen === true && meets(own));
  const rates = open && cellOf(open, "server-killed")?.availability?.unlocked;
  if (rates === undefined) return [];
  const { lostShare, duplicatesPerSecond } = forCase === "fenceable" ? rates.fenced : rates.unfenced;
  return [
    `Clients that fail open carry on without the lock while Redis is down. In the trials, ${parameters.workers} busy workers then lost ${percent(lostShare)} of their useful commits and repeated ${figure(duplicatesPerSecond)} jobs a second.`,
  ];
}

export function limitMissedBy(pool: readonly Assessed[], parameters: Parameters): readonly string[] {
  const slow = pool.filter((result) => missesRecoveryLimit(result, parameters));
  if (slow.length === 0) return [];
  const limit = duration(parameters.maxRecoveryMs ?? 0);
  return [`After a server crash, ${namesText(slow)} stopped for longer than your limit of ${limit}.`];
}

/** A range if the trials leave the downtime or the rate of second holders open. */
export function costText(result: Pick<Assessed, "perYear">, parameters: Parameters): string {
  const { perYear } = result;
  const [low = NaN, high = NaN] = [
    totalCost(perYear, parameters, "low"),
    totalCost(perYear, parameters, "high"),
  ];
  if (perYear.assumed !== undefined && !Number.isNaN(high))
    return `up to ${money(amountText(high), parameters)}`;
  return high > NOTABLE.cost * low
    ? costRangeText(result, parameters)
    : money(amountText(totalCost(perYear, parameters)), parameters);
}

function costRangeText({ perYear }: Pick<Assessed, "perYear">, parameters: Parameters): string {
  const at = (end: "low" | "high"): string => amountText(totalCost(perYear, parameters, end));
  return money(rangeText(at("low"), at("high")), parameters);
}

export function downtimeText({ perYear }: Pick<Assessed, "perYear">): string {
  const { downtimeSeconds, downtimeRange, assumed } = perYear;
  if (downtimeSeconds === undefined) return "?";
  const { low = downtimeSeconds, high = downtimeSeconds } = downtimeRange ?? {};
  if (assumed !== undefined && high >= 1) return `up to ${secondsText(high)}`;
  return high > NOTABLE.downtime * low
    ? rangeText(secondsText(low), secondsText(high))
    : secondsText(downtimeSeconds);
}

export function yearlyCost(result: Assessed, { parameters }: Field): readonly string[] {
  const { totalCost: total, incidents, assumed } = result.perYear;
  if (total === undefined) return [];
  const parts = [
    `${downtimeText(result)} of downtime`,
    ...(incidents?.high
      ? [`${rangeText(roughly(incidents.low), roughly(incidents.high))} second holders`]
      : []),
  ];
  const gap = assumed ? ` (${faultsText([assumed.fault])}: not measured)` : "";
  return [
    `${capital(result.title)} costs ${costText(result, parameters)} a year, with ${listText(parts)}${gap}.`,
    ...unpricedText([result], parameters),
  ];
}

/** Says which of the risks of these candidates their costs leave out. */
export function unpricedText(results: readonly Assessed[], parameters: Parameters): readonly string[] {
  if (!isPriced(parameters) || results.every((own) => own.risks === 0)) return [];
  if (parameters.costPerIncident === undefined)
    return ["The costs omit damage from two holders: set costPerIncident to count it."];
  const unpriced = results.flatMap((own) => unpricedFaults(own, parameters));
  const faults = parameters.faults.filter((fault) => unpriced.includes(fault));
  return faults.length === 0 ? [] : [`Unpriced, for lack of a rate in faultsPerYear: ${faultsText(faults)}.`];
}
