/** Says what a choice costs, what would change it, and what the ranking could not know. The HTML report bundles this file. */
import { listText } from "../report/text.ts";
import type { BreakEven } from "./break-evens.ts";
import { type Cell, cellOf } from "./cell.ts";
import { isPriced, totalCost, unpricedFaults } from "./costs.ts";
import type { Parameters } from "./evaluation.ts";
import {
  duration,
  faultsText,
  figure,
  frequencyText,
  grouped,
  namesText,
  percent,
  rangeText,
  roughly,
  sentence,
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
} from "./ranking.ts";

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
      condition: conditionOf(breakEven, best) + addedRiskText(choice, best, field),
    };
  });
  const unpriced = [
    { choice: withoutRepairs(best, field), condition: "you cannot wait for a server's repair" },
    { choice: unlockedRival(best, field), condition: "duplicates cost nothing" },
    { choice: withSteadyClocks(field), condition: "your clocks never jump" },
  ].flatMap(({ choice, condition }) => (choice === undefined ? [] : { choice, condition }));
  const named = [best, ...priced.map(({ choice }) => choice)].map(({ name }) => name);
  return [...priced, ...unpriced.filter(({ choice }) => !named.includes(choice.name))];
}

/** A few hundred a year can buy a risk that has no rate, and so no price, although a second holder is dear. */
function addedRiskText(choice: Assessed, best: Assessed, { parameters }: Field): string {
  if (!pricesIncidents(parameters)) return "";
  const shared = unpricedFaults(best, parameters);
  const added = unpricedFaults(choice, parameters).filter((fault) => !shared.includes(fault));
  return added.length === 0 ? "" : ` (unpriced: two holders after ${faultsText(added)})`;
}

function conditionOf({ of, side, value }: BreakEven, best: Assessed): string {
  if (of === "incidentsPerYear") {
    // The choice's own rate may be a range too, and the break-even holds only at its upper end.
    const { low = 0, high = 0 } = best.perYear.incidents ?? {};
    const assumed = low < high ? `, while ${best.title} has them ${frequencyText(high)}` : "";
    return `it has two holders less than ${frequencyText(value)}${assumed}`;
  }
  return `${of === "costPerMinuteDown" ? "a minute down" : "a second holder"} costs ${side} ${roughly(value)}`;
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

function withSteadyClocks({ forCase, parameters, pool }: Field): Assessed | undefined {
  if (forCase !== "neither") return undefined;
  const faultsPerYear = { ...parameters.faultsPerYear, "clock-jump": 0 };
  return bestOf(fieldOf(pool, forCase, { ...parameters, faultsPerYear }))[0];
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

/** The gaps in the evidence and in the profile that may have decided the choice. */
export function doubtsAbout(best: Assessed, field: Field): readonly string[] {
  const { title, faults } = best;
  const spared = sparedRival(best, field);
  const others = { ...field, pool: field.pool.filter(({ name }) => name !== spared?.name) };
  return [
    ...(faults.length === 0
      ? []
      : [`${title} is undecided under ${faultsText(faults)}, which the lab cannot inject`]),
    ...(spared === undefined
      ? []
      : [
          `${spared.title} ranks below ${title.replace(/ with .*/, "")} only because the lab cannot ${limitOf(spared)}`,
        ]),
    ...unknownCosts(best, others),
  ]
    .map(sentence)
    .concat(undecidedRivals(field, "may be as good or better"));
}

/** The rival that would be the choice, if it passed the faults that the lab cannot inject into it. */
function sparedRival(best: Assessed, { forCase, parameters, pool }: Field): Assessed | undefined {
  const rivals = pool.filter((own) => own !== best && meets(own) && own.faults.length > 0);
  if (rivals.length === 0) return undefined;
  const isInjected = ({ isUnsupported }: Cell): boolean => !isUnsupported;
  const spared = pool.map((own) =>
    rivals.includes(own) ? { ...own, cells: own.cells.filter(isInjected) } : own,
  );
  const [choice] = bestOf(fieldOf(spared, forCase, parameters));
  return rivals.find(({ name }) => name === choice?.name);
}

function limitOf({ faults }: Assessed): string {
  return faults.join() === "clock-jump" ? "move its clock" : `inject ${faultsText(faults)} into it`;
}

/** The candidates that would be as good as the choice, if their missing evidence were a pass. */
export function undecidedRivals(field: Field, claim: string): readonly string[] {
  const rivals = bestOf(field, ({ status }) => status !== "fails").filter((own) => !meets(own));
  const gapOf = (own: Assessed): string =>
    own.faults.length > 0 && own.faults.every((fault) => cellOf(own, fault)?.verdict === "not-applicable")
      ? "a lost disk would erase the only copy of the rows"
      : own.faults.length === 0
        ? ""
        : `the trials leave ${faultsText(own.faults)} undecided`;
  return grouped(rivals, gapOf).map(([gap, some]) =>
    gap === ""
      ? "Correctness cannot be judged without a fault: add some to --faults."
      : sentence(`${namesText(some)} ${claim}, but ${gap}`),
  );
}

/** The candidates that might cost less than the choice, but lack a number or a measurement. */
function unknownCosts(best: Assessed, { pool, forCase, parameters }: Field): readonly string[] {
  const { totalCost: bestCost } = best.perYear;
  const rivals = pool.filter(
    (own) => own !== best && meets(own) && (forCase !== "neither" || own.risks <= best.risks),
  );
  const gapOf = ({ perYear, isManaged }: Assessed): string => {
    const { cost = Infinity, totalCost: total, assumed } = perYear;
    const assumedCost = ((assumed?.seconds ?? 0) / 60) * (parameters.costPerMinuteDown ?? 0);
    if (bestCost === undefined || (total ?? cost) - assumedCost >= bestCost) return "";
    if (total !== undefined) return assumed ? `${faultsText([assumed.fault])}: not measured` : "";
    return isManaged === true && parameters.failoverMs === undefined
      ? "give failoverMs in the profile"
      : "downtime not measured";
  };
  return grouped(rivals, gapOf).flatMap(([gap, some]) =>
    gap === "" ? [] : `${namesText(some)} may cost less (${gap})`,
  );
}

/** A range if second holders have a price, and the trials do not give their rate. */
export function costText({ perYear }: Pick<Assessed, "perYear">, parameters: Parameters): string {
  const [low, high] = [totalCost(perYear, parameters, "low"), totalCost(perYear, parameters)];
  if (high !== undefined && perYear.assumed !== undefined) return `up to ${figure(high)}`;
  return rangeText(figure(low), figure(high));
}

export function downtimeText({ perYear: { downtimeSeconds, assumed } }: Pick<Assessed, "perYear">): string {
  if (downtimeSeconds === undefined) return "?";
  if (downtimeSeconds < 1) return "< 1 s";
  return (assumed === undefined ? "" : "up to ") + duration(1000 * downtimeSeconds);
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
    `It costs ${costText(result, parameters)} a year, with ${listText(parts)}${gap}.`,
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
