/**
 * The first sentences of an answer, which depend on what the lock is for. The HTML report bundles this file.
 *
 * A second run of a settlement batch pays everybody twice, and no lock can rule that out. So that team reads first what
 * protects its data, and only then which lock is cheapest. If a second holder only wastes work, the lock comes first.
 */
import type { Parameters } from "../evaluation.ts";
import type { Case } from "../pricing/assessment.ts";
import { choose, type Comparison, costOf, isAsGood, rivalsOf } from "../pricing/comparison.ts";
import { fiveServersText } from "./five-servers.ts";
import { conditionText, headlineOf, savingWithoutRedlock } from "./headline.ts";

/** What the lock is for. `correctness` has no resource, and `unstated` has no purpose either. */
export type Need = Case | "correctness" | "unstated";

export type Opening = readonly [headline: string, ...rest: string[]];

export const TRANSACTION =
  "Use a transaction, and no separate lock. A failover must lose no commit, so any standby must be synchronous.";

const REMEDIES = "a transaction, a fencing token or an idempotency key";

export const PROTECTIONS = {
  fenceable:
    "No lock stops a paused holder, so protect the data: let the resource issue fencing tokens, and check them on reads and writes.",
  neither:
    "No lock stops a paused holder, so make a second run harmless: use an idempotency key, or record each job under a unique key and skip a repeat.",
  correctness: `No lock stops a paused holder, so protect the data with ${REMEDIES}. Give --resource to see which.`,
  unstated: `No lock rules out a second holder. If one is not acceptable, protect the data with ${REMEDIES}.`,
} as const;

export function needOf({ purpose, resource, hasNamedPurpose }: Parameters): Need {
  if (purpose === "efficiency") return purpose;
  return resource ?? (hasNamedPurpose === true ? "correctness" : "unstated");
}

/** @param alternatives have the prices of the table, so they come before any advice for afterwards. */
export function openingOf(comparison: Comparison, need: Need, alternatives: readonly string[] = []): Opening {
  const { choice, parameters } = comparison;
  if (need === "unstated")
    return [
      headlineOf(comparison, "if a rare second holder is acceptable"),
      ...notesOn(comparison),
      ...alternatives,
    ];
  if (need === "transactional")
    return choice === undefined
      ? [TRANSACTION]
      : [TRANSACTION, `You need none of the locks below. Among them, ${choice.title} would win.`];
  if (need === "efficiency") {
    const database =
      parameters.resource === "transactional"
        ? ["With a transaction in your database, you would need no separate lock."]
        : [];
    return [headlineOf(comparison), ...notesOn(comparison), ...database, ...alternatives];
  }
  if (choice === undefined) return [PROTECTIONS[need], ...adviceAfter("As for the lock:", comparison)];
  const countsDamage =
    parameters.costPerIncident !== undefined &&
    rivalsOf(comparison).some((own) => costOf(own, "costPerIncident", parameters) !== 0);
  // Clients may skip the lock only after the data is protected.
  return countsDamage && choice.failsOpen !== true
    ? [
        PROTECTIONS[need],
        ...adviceAfter("Until then,", comparison),
        ...alternatives,
        ...afterwardsText(comparison),
      ]
    : [PROTECTIONS[need], ...adviceAfter("With that in place,", comparison), ...alternatives];
}

/** The totals count the damage to unprotected data. This applies the rule again without that row. */
function afterwardsText(comparison: Comparison): readonly string[] {
  const harmless = choose({ ...comparison, parameters: { ...comparison.parameters, costPerIncident: 0 } });
  const advice = adviceAfter("Once a second holder costs you nothing,", harmless);
  if (!isAsGood({ before: comparison.choice, choice: harmless.choice }, harmless.parameters)) return advice;
  if (comparison.choice === undefined || harmless.isOpen) return [];
  // A team can keep its Redlock in both cases, and yet need those servers only for now.
  return savingWithoutRedlock(harmless) === savingWithoutRedlock(comparison)
    ? [`After you protect the data, ${comparison.choice.title} still wins.`]
    : advice.slice(0, 1);
}

function adviceAfter(link: string, comparison: Comparison): readonly string[] {
  const lock = headlineOf(comparison);
  return [`${link} ${lock.charAt(0).toLowerCase()}${lock.slice(1)}`, ...notesOn(comparison)];
}

/** What a team must know before it follows the advice. */
export function notesOn(comparison: Comparison): readonly string[] {
  return [...conditionText(comparison), ...fiveServersText(comparison)];
}
