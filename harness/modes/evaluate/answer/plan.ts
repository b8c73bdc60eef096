/**
 * The answer in its one form: numbered steps, and what they need (needs.ts). The HTML report bundles this file.
 *
 *     1. Make a second run harmless, for example with an idempotency key. No lock stops a paused holder.
 *     2. Turn on fsync. The lock then costs 800 EUR a year: 300 for downtime and 500 for the change.
 */
import { isRedlock } from "../candidates.ts";
import type { Parameters } from "../evaluation.ts";
import type { Case } from "../pricing/assessment.ts";
import { cheapest, type Column, type Comparison, hasTotal, qualifies } from "../pricing/comparison.ts";
import { teamLease } from "../pricing/team-lease.ts";
import { runningOf } from "../pricing/team-faults.ts";
import { adviceText, costPartsText, drawbacksOf, isPurchaseInDoubt, yearlyText } from "./advice.ts";
import { type Ask, missingText } from "./caveats.ts";
import { totalText } from "./figures.ts";
import { needsOf, type PlanNeed } from "./needs.ts";
import { duration, money, sentence } from "./phrases.ts";
import { secondHolderText } from "./safety-rows.ts";

/** What the lock is for. `correctness` has no resource, and `unstated` has no purpose either. */
export type Need = Case | "correctness" | "unstated";

export interface Plan {
  readonly steps: readonly string[];
  readonly needs: readonly PlanNeed[];
}

const SAFEGUARDS = "a transaction, a fencing token or an idempotency key";
const PAUSED = "No lock stops a paused holder.";
const TRANSACTION = [
  "Use a transaction, and no separate lock. That costs nothing extra.",
  "In it, lock what you read before you change it, as SELECT FOR UPDATE does in SQL.",
  "All writes must go to one primary, and its failover must lose no commit.",
].join(" ");

export function needOf({ purpose, resource, hasNamedPurpose }: Parameters): Need {
  if (purpose === "efficiency") return purpose;
  return resource ?? (hasNamedPurpose === true ? "correctness" : "unstated");
}

/** What protects the data, because no lock does. Empty if the team needs nothing. */
export function protectionText(parameters: Parameters, lock?: Column): string {
  const tokens =
    lock?.strategy === "coordinator"
      ? "Get fencing tokens with our client's option fencing"
      : "Let the resource issue fencing tokens";
  const hasOneDatabase = parameters.resource === "transactional";
  return {
    transactional: TRANSACTION,
    fenceable: `${tokens}, and check them on reads and writes. ${PAUSED}`,
    neither: `Make a second run harmless, for example with an idempotency key. ${PAUSED}`,
    correctness: `Protect the data with ${SAFEGUARDS}. ${PAUSED}`,
    unstated: `Protect important data with ${SAFEGUARDS}. ${PAUSED}`,
    efficiency: hasOneDatabase ? "With a transaction in your database, you would need no separate lock." : "",
  }[needOf(parameters)];
}

/** @param given the comparison for the profile as it is, and `planned` the one for the plan's TTL. */
export function planOf(given: Comparison, planned: Comparison, ask: Ask): Plan {
  const { choice, parameters } = planned;
  const protection = protectionText(parameters, choice);
  if (needOf(parameters) === "transactional")
    return { steps: [protection, ...retiredServersText(parameters)], needs: [] };
  const steps = [protection, lockStep(given, planned), ...missingText(planned, ask)];
  return { steps: steps.filter((text) => text !== ""), needs: needsOf(planned) };
}

/** For a team that runs Redlock, and needs no separate lock. */
function retiredServersText(parameters: Parameters): readonly string[] {
  const { costPerServerPerYear = 0, serversHaveOtherJob = false } = parameters;
  const redlocks = runningOf(parameters).filter(({ name }) => isRedlock(name));
  const cost = Math.max(0, ...redlocks.map(({ servers }) => servers)) * costPerServerPerYear;
  if (cost === 0 || serversHaveOtherJob) return [];
  return [`Retiring your Redlock servers saves ${money(cost, parameters)} a year.`];
}

function lockStep(given: Comparison, planned: Comparison): string {
  const { choice, columns, parameters, isOpen } = planned;
  if (choice === undefined) return withoutChoice(planned);
  const advice = adviceText(choice, parameters);
  if (isPurchaseInDoubt(planned)) return `Buy no server yet. So far, ${choice.title} has the lowest total.`;
  if (isOpen) return [`For now, ${advice}.`, ...drawbacksOf(choice)].join(" ");
  const cost = yearlyText(choice, parameters);
  const isUnchanged = isPresent(choice) && planned === given;
  const ttlChange = `set the TTL to ${duration(teamLease(parameters).ttlMs)} and renew it`;
  const isAlone = columns.every((own) => own === choice || !qualifies(own));
  return [
    sentence(planned === given ? advice : `${advice}, ${ttlChange}`),
    ...drawbacksOf(choice),
    ...(cost === undefined
      ? []
      : [`The lock ${isUnchanged ? "" : "then "}costs ${cost}${costPartsText(choice, parameters)}.`]),
    ...secondHolderText(choice, parameters),
    ...(cost === undefined || isUnchanged ? [] : todayText(given)),
    ...(isAlone ? [`No other lock ${columns.length > 1 ? "qualifies" : "was compared"}.`] : []),
  ].join(" ");
}

/** A team that runs PostgreSQL beside its Redis has the servers of an advisory lock, but not that lock. */
export function isPresent({ isRunning, amounts }: Column): boolean {
  return isRunning && amounts.costPerChange === 0;
}

/** A team that runs several systems has not said which one has its lock, so the sentence names the cheapest. */
function todayText({ columns, parameters }: Comparison): readonly string[] {
  const running = columns.filter((own) => isPresent(own) && qualifies(own) && hasTotal(own, parameters));
  const today = cheapest(running, parameters);
  return today === undefined ? [] : [`Today ${today.title} costs ${totalText(today, parameters)}.`];
}

function withoutChoice({ columns, parameters }: Comparison): string {
  if (parameters.method === 1)
    return "Undecided: an earlier version measured this, without controls. Run the evaluation again.";
  if (columns.length === 0) return "Undecided: no candidate for this case was measured.";
  return columns.some(({ exclusion }) => exclusion === "undecided")
    ? "Undecided."
    : "No candidate qualifies.";
}
