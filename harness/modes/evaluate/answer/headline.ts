/** The answer in one sentence, with the two numbers that decide it. The HTML report bundles this file. */
import { listText } from "../../../model/list-text.ts";
import { countText } from "../../../model/number-text.ts";
import { extraServersOf, isRedlock } from "../candidates.ts";
import type { BreakEven } from "../pricing/break-evens.ts";
import { cheapest, choose, type Column, type Comparison, qualifies, totalOf } from "../pricing/comparison.ts";
import { missingNumbers } from "../pricing/costs.ts";
import { SETTING_CONDITIONS, settingsOf } from "../settings.ts";
import { fiveServersText } from "./five-servers.ts";
import { capital, money, sentence } from "./phrases.ts";

/** @param condition qualifies the advice, and starts with "if". */
export function headlineOf(comparison: Comparison, condition?: string): string {
  const { choice, columns, options, parameters, isOpen } = comparison;
  if (choice === undefined) return withoutChoice(comparison);
  const lock = `${verbOf(choice, comparison)} ${choice.title}`;
  const saving = savingWithoutRedlock(comparison);
  if (saving !== undefined) {
    const both = condition === undefined ? "" : ` Choose either only ${condition}.`;
    return `${saving}; if those servers have another use, ${lock}.${both}`;
  }
  const advice = [capital(lock), isOpen && "for now", condition].filter(Boolean).join(" ");
  if (isOpen) return `${advice}: ${openReason(choice, columns)}.`;
  const others = columns.filter((own) => own !== choice && qualifies(own));
  // A team that is told to switch wants to know what staying costs.
  const present = choice.isRunning ? [] : options.filter((own) => own.isRunning && qualifies(own));
  const next = cheapest(present.length > 0 ? present : others, parameters);
  if (next === undefined)
    return `${advice}: no other lock ${columns.length > 1 ? "qualifies" : "was compared"}.`;
  if (Number.isNaN(totalOf(choice, parameters) + totalOf(next, parameters)))
    return `${advice}: no missing number could make another lock cheaper.`;
  return `${advice}: it costs ${totalText(choice, comparison)} a year, against ${totalText(next, comparison)} for ${rivalTitle(next, comparison)}.`;
}

function verbOf(choice: Column, comparison: Comparison): string {
  if (choice.isRunning) return "keep";
  if (!keepsServers(choice, comparison)) return "use";
  return `keep your ${choice.servers === 1 ? "server" : "servers"}, and use`;
}

/** Whether the team runs this lock, or another setting of its servers. */
export function keepsServers({ name }: Column, { parameters }: Comparison): boolean {
  return settingsOf(name).some((own) => parameters.alreadyRuns?.includes(own));
}

/** The table may show another setting of the team's lock, and then has no column with this title. */
export function rivalTitle({ name, title, isRunning }: Column, { columns }: Comparison): string {
  return isRunning && !columns.some((own) => own.name === name) ? `${title} as you run it` : title;
}

function openReason({ isRunning, amounts }: Column, columns: readonly Column[]): string {
  if (isRunning) return "you already run it";
  const smaller = columns.filter((own) => own.amounts.costPerServerPerYear < amounts.costPerServerPerYear);
  if (smaller.length === 0) return "it needs the fewest extra servers";
  if (smaller.every(qualifies)) return "every lock with fewer extra servers costs more";
  return `every lock with fewer extra servers ${smaller.some(qualifies) ? "costs more or is" : "is"} ruled out`;
}

/** The trials give the damage only as a range. */
function totalText(column: Column, { parameters }: Comparison): string {
  const { low = 0, high = 0 } = column.perYear.incidents ?? {};
  const isRough = (high - low) * (parameters.costPerIncident ?? 0) >= 1;
  return (isRough ? "about " : "") + money(totalOf(column, parameters), parameters);
}

function withoutChoice({ columns, parameters }: Comparison): string {
  if (parameters.method === 1)
    return "Undecided: an earlier version measured this, without controls. Run the evaluation again.";
  if (columns.length === 0) return "Undecided: no candidate for this case was measured.";
  return columns.some(({ exclusion }) => exclusion === "undecided")
    ? "Undecided."
    : "No candidate qualifies.";
}

/** The team's Redlock servers count as free, but may exist only for the lock. This is the table at their full price. */
export function atFullPrice(comparison: Comparison): Comparison {
  const options = comparison.options.map((own) => ({
    ...own,
    isRunning: own.isRunning && !isRedlock(own.name),
    amounts: { ...own.amounts, costPerServerPerYear: extraServersWithoutRedlock(own, comparison) },
  }));
  return choose({ ...comparison, options });
}

function extraServersWithoutRedlock(column: Column, { parameters }: Comparison): number {
  const others = parameters.alreadyRuns?.filter((name) => !isRedlock(name));
  return extraServersOf(column, others);
}

/** Undefined unless the choice wins only because the team's Redlock servers are free. */
export function savingWithoutRedlock(comparison: Comparison): string | undefined {
  const { choice, parameters } = comparison;
  if (parameters.alreadyRuns?.some(isRedlock) !== true) return undefined;
  const { options, choice: other } = atFullPrice(comparison);
  const kept = options.find(({ name }) => name === choice?.name);
  if (kept === undefined || other === undefined) return undefined;
  const servers = kept.amounts.costPerServerPerYear - other.amounts.costPerServerPerYear;
  if (servers <= 0) return undefined;
  const saved = totalOf(kept, parameters) - totalOf(other, parameters);
  return Number.isNaN(saved)
    ? `You can retire ${countText(servers, "server")} if you use ${other.title}, but its downtime may cost more`
    : `Save ${money(saved, parameters)} a year: use ${other.title}, and retire the spare Redlock servers`;
}

/** For a team that runs Redlock: what its servers cost, or what it would save without them. */
export function redlockServersText(comparison: Comparison): readonly string[] {
  const { choice, options, parameters, isOpen } = comparison;
  const running = options.findLast(({ name, isRunning }) => isRunning && isRedlock(name));
  if (running === undefined || choice === undefined || isOpen) return [];
  const price = parameters.costPerServerPerYear ?? NaN;
  const cost = running.servers * price;
  if (savingWithoutRedlock(comparison) !== undefined)
    return [
      ...(cost > 0
        ? [`Your Redlock servers cost ${money(cost, parameters)} a year, which the table leaves out.`]
        : []),
      ...missingText(atFullPrice(comparison)),
      ...fiveServersText(atFullPrice(comparison)),
    ];
  if (choice.design === "independent" && choice.servers >= running.servers)
    return ["You would save nothing by giving up your Redlock servers."];
  const kept = extraServersWithoutRedlock(choice, comparison) - choice.amounts.costPerServerPerYear;
  const saved = cost - kept * price;
  const spare = kept > 0 ? "the other" : "your";
  return saved > 0
    ? [`Giving up ${spare} Redlock servers then saves ${money(saved, parameters)} a year.`]
    : [];
}

/** What the team must set up, for each setting in the headline that it does not run yet. */
export function conditionText(comparison: Comparison): readonly string[] {
  const retired = savingWithoutRedlock(comparison) === undefined ? [] : [atFullPrice(comparison)];
  const conditions = [...retired, comparison].flatMap(({ choice }) =>
    choice?.isRunning === false ? (SETTING_CONDITIONS[choice.name] ?? []) : [],
  );
  return [...new Set(conditions)];
}

/** Names the numbers that could change the choice. */
export function missingText({ isOpen, columns, parameters }: Comparison): readonly string[] {
  if (!isOpen) return [];
  const hasReplica = columns.some((own) => own.isManaged === true && qualifies(own));
  const missing = [
    ...missingNumbers(parameters),
    ...(hasReplica && parameters.failoverMs === undefined ? ["failoverMs"] : []),
  ];
  return missing.length === 0
    ? ["Another lock may cost less: a fault that has a rate in your profile was not measured."]
    : [`Another lock may cost less. To decide, give ${listText(missing)} in --profile.`];
}

const PRICED: Readonly<Record<BreakEven["of"], string>> = {
  costPerServerPerYear: "a server",
  costPerMinuteDown: "a minute down",
  costPerIncident: "a second holder",
  costPerNewSystemPerYear: "a year of a new system (costPerNewSystemPerYear)",
};

export function breakEvenText({ of, side, rounded, choice }: BreakEven, comparison: Comparison): string {
  return sentence(
    `${rivalTitle(choice, comparison)} wins if ${PRICED[of]} costs ${side} ${money(rounded, comparison.parameters)}`,
  );
}
