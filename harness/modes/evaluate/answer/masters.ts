/** Says what three Redis masters buy over one, and five over three. The HTML report bundles this file. */
import { faultName } from "../../../model/faults/fault-names.ts";
import { listText } from "../../../model/list-text.ts";
import { type Answer, requestedCases } from "./answers.ts";
import { type BreakEven, flipsOf, isMeasured, roundedPrice } from "../pricing/break-evens.ts";
import { productOf } from "../candidates.ts";
import { cellOf, unsafeFaults } from "../pricing/cell.ts";
import { costDifference, estimate, missingNumbers, withAllServers } from "../pricing/costs.ts";
import type { Parameters } from "../evaluation.ts";
import type { FaultName } from "../fault-list.ts";
import { amountText, duration, faultsText, money, priceText, sentence } from "./phrases.ts";
import { bestOf, type Case, fieldOf, needsRepair } from "../pricing/ranking.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { teamStopMs } from "../pricing/team-lease.ts";

interface Step {
  readonly smaller: CandidateResult;
  readonly larger: CandidateResult;
}

export const QUESTION = "Is Redlock worth five servers?";

const isFive = (name: string | undefined): boolean => name?.startsWith("redlock-5") === true;

/** The first sentence of every report: yes, no, or what it depends on. */
export function verdictOf(
  candidates: readonly CandidateResult[],
  parameters: Parameters,
  answers: readonly Pick<Answer, "case" | "condition" | "choice" | "assessments">[],
): string {
  const five = candidates.find(({ name, notMeasured }) => isFive(name) && notMeasured === undefined);
  const locked = answers.filter((answer) => answer.case !== "transactional");
  if (locked.length === 0) return "No: one database needs no separate lock.";
  if (five === undefined) return "Not measured: add redlock-5 to --candidates.";
  const rivals = locked
    .flatMap(({ assessments }) => assessments)
    .filter(({ candidate }) => !isFive(candidate));
  if (rivals.length === 0) return "Not measured: add single and redlock-3 to --candidates.";
  const conditions = (some: typeof answers): string =>
    some.map(({ condition }) => condition.replace(/^If/, "if")).join(", or ");
  const won = locked.filter(({ choice }) => isFive(choice));
  if (won.length > 0 && !rivals.some(({ candidate }) => candidate === "redlock-3"))
    return "Not measured against three: add redlock-3 to --candidates.";
  if (won.length > 0) {
    const saving = savingText(candidates, won, parameters);
    if (saving !== undefined) return `Only if you would run them anyway. ${saving}`;
    return won.length === locked.length ? "Yes, with these numbers." : `Yes, ${conditions(won)}.`;
  }
  const open = locked.filter(({ choice }) => choice === undefined);
  if (open.length > 0) return `Undecided ${conditions(open)}.`;
  const threeOnly = threeServersText(candidates, locked, parameters);
  if (missingNumbers(parameters).length > 0) {
    return parameters.maxRecoveryMs === undefined
      ? "It depends on what downtime costs you."
      : (threeOnly ?? "No, not for your recovery limit.");
  }
  const { assumed, totalCost } = estimate(five, parameters);
  const fault = assumed?.fault ?? (totalCost === undefined ? "server-killed" : undefined);
  if (fault !== undefined) return `Not measured under ${faultsText([fault])}.`;
  // The opening table may show five servers as its cheapest column, so a winner that it lacks is named.
  const winner = candidates.find(({ name }) => name === locked[0]?.choice);
  if (winner === undefined || answers.length === 1 || ["single", "replicated"].includes(winner.name))
    return threeOnly ?? "No, not with these numbers.";
  return threeOnly ?? `No, not with these numbers: ${winner.title} is the better lock.`;
}

type Choices = readonly Pick<Answer, "case" | "choice">[];

/** A bare "No" would read as "no Redlock" above a table that recommends it on three servers. */
function threeServersText(
  candidates: readonly CandidateResult[],
  answers: Choices,
  parameters: Parameters,
): string | undefined {
  const won = answers.filter(({ choice }) => choice === "redlock-3");
  if (won.length === 0) return undefined;
  const saving = savingText(candidates, won, parameters);
  if (saving !== undefined)
    return `It is worth three servers, but only if you would run them anyway. ${saving}`;
  return "Three servers are enough.";
}

/**
 * Servers that the team runs count as free, but the team may run them only for this lock. This ranks the cases again,
 * with every Redis server at its price. Undefined unless a smaller set-up then wins.
 */
function savingText(
  candidates: readonly CandidateResult[],
  won: Choices,
  parameters: Parameters,
): string | undefined {
  const [saving] = won.flatMap(({ case: forCase, choice }) => {
    const field = fieldOf(candidates, forCase, parameters);
    if (field.pool.find(({ name }) => name === choice)?.extraServers !== 0) return [];
    const pool = field.pool.map((own) =>
      productOf(own) === "redis" ? { ...withAllServers(own, parameters), extraServers: own.servers } : own,
    );
    const chosen = pool.find(({ name }) => name === choice);
    const kept =
      pool.find(
        ({ name, servers, system }) =>
          servers === chosen?.servers &&
          system === chosen.system &&
          parameters.alreadyRuns?.includes(name) === true,
      ) ?? chosen;
    const [best] = bestOf({ ...field, pool });
    if (kept === undefined || best === undefined || best.extraServers >= kept.servers) return [];
    const saved = costDifference(kept.perYear, best.perYear);
    const gain = Number.isNaN(saved)
      ? `${kept.servers - best.extraServers} of them`
      : `${money(amountText(saved), parameters)} a year`;
    return `If they exist only for the lock, ${best.title} would save ${gain}.`;
  });
  return saving;
}

/** Empty unless two sizes were measured. */
export function mastersAnswer(candidates: readonly CandidateResult[], parameters: Parameters): string[] {
  const [plain, guarded, three, five] = ["single", "single-guarded", "redlock-3", "redlock-5"].map((wanted) =>
    candidates.find(({ name, notMeasured }) => name === wanted && notMeasured === undefined),
  );
  const sizes = [plain ?? guarded, three, five].filter((result) => result !== undefined);
  const steps = sizes.slice(1).map((larger, index) => ({ smaller: sizes[index] ?? larger, larger }));
  const largest = steps.at(-1)?.larger;
  if (largest === undefined || parameters.method === 1) return [];
  return [
    ...steps.flatMap(availabilityGain),
    ...safetyGain(guarded, largest),
    ...guardGain(plain, guarded ?? largest, parameters),
    ...payOff(candidates, largest, parameters),
  ].map(sentence);
}

function availabilityGain({ smaller, larger }: Step): readonly string[] {
  const waits = larger.cells
    .map(({ fault }) => fault)
    .filter((fault) => needsRepair(smaller, fault) === true);
  const gains = waits.filter((fault) => needsRepair(larger, fault) === false);
  if (gains.length === 0) return [];
  return [
    `${larger.title} keeps working through ${faultsText(gains)}, while ${smaller.title} waits for the repair`,
  ];
}

function prevented(unsafe: CandidateResult, safe: CandidateResult): readonly FaultName[] {
  return unsafeFaults(unsafe).filter((fault) => cellOf(safe, fault)?.safety === "held");
}

/** Compares like with like: both have the restart guard. */
function safetyGain(one: CandidateResult | undefined, many: CandidateResult): readonly string[] {
  const gains = one === undefined ? [] : prevented(one, many);
  if (gains.length > 0)
    return [`${many.title} had one holder under ${faultsText(gains)}, where one Redis had two`];
  const unsafe = unsafeFaults(many);
  if (unsafe.length === 0) return [];
  return [`${many.title} still had two holders under ${faultsText(unsafe)}`];
}

function guardGain(
  plain: CandidateResult | undefined,
  guarded: CandidateResult,
  parameters: Parameters,
): readonly string[] {
  const gains = plain === undefined ? [] : prevented(plain, guarded);
  if (gains.length === 0) return [];
  const stopMs = Math.max(
    ...gains.map((fault) =>
      teamStopMs(
        guarded,
        { stoppedMs: 0, needsRepair: false, ...cellOf(guarded, fault)?.availability, fault },
        parameters,
      ),
    ),
  );
  const subject = guarded.servers === 1 ? "on one Redis too, the restart guard" : guarded.title;
  const price = stopMs === 0 ? "" : `, but stops for its maximum TTL (${duration(stopMs)})`;
  return [`${subject} prevents two holders after ${faultsText(gains)}${price}`];
}

/** The first requested case that uses a separate lock. The break-evens of Redlock are given for it. */
export function lockCaseOf(parameters: Parameters): Case | undefined {
  return requestedCases(parameters).find((forCase) => forCase !== "transactional");
}

/** The cost of a minute down from which Redlock on so many servers beats every other option. */
export function payOffPrice(
  candidates: readonly CandidateResult[],
  servers: 3 | 5,
  parameters: Parameters,
): Pick<BreakEven, "value" | "rounded"> | undefined {
  const forCase = lockCaseOf(parameters);
  if (forCase === undefined) return undefined;
  const isWanted = ({ name }: CandidateResult): boolean => name.startsWith(`redlock-${servers}`);
  const flips = flipsOf("costPerMinuteDown", fieldOf(candidates, forCase, parameters));
  const flip = flips.find(({ under, over }) => isWanted(over) && !isWanted(under));
  return flip !== undefined && isMeasured(flip)
    ? { value: flip.value, rounded: roundedPrice(flip, "over", flips) }
    : undefined;
}

function payOff(
  candidates: readonly CandidateResult[],
  largest: CandidateResult,
  parameters: Parameters,
): readonly string[] {
  const missing = missingNumbers(parameters).filter((name) => name !== "costPerMinuteDown");
  if (missing.length > 0) return [`for the break-even, give ${listText(missing)} in a profile`];
  const scope = requestedCases(parameters).length > 1 ? "if the resource can check a token, " : "";
  const clauses = ([3, 5] as const).flatMap((servers) => {
    const price = payOffPrice(candidates, servers, parameters);
    const title = `Redlock on ${servers === 3 ? "three" : "five"} servers`;
    return price === undefined
      ? []
      : `${scope}${title} is the best option once a minute down costs over ${money(priceText(price.rounded), parameters)}`;
  });
  const fault = estimate(largest, parameters).assumed?.fault;
  if (fault === undefined) return clauses;
  return [
    ...clauses,
    `the break-even of ${largest.title} is not measured: it needs ${faultName(fault)} in --faults`,
  ];
}
