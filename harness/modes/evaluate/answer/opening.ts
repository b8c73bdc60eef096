/**
 * The first sentences of an answer, which depend on what the lock is for. The HTML report bundles this file.
 *
 * A second run of a settlement batch pays everybody twice, and no lock can rule that out. So that team reads first what
 * protects its data, and only then which lock is cheapest. If a second holder only wastes work, the lock comes first.
 */
import type { Parameters } from "../evaluation.ts";
import type { Case } from "../pricing/assessment.ts";
import type { Comparison } from "../pricing/comparison.ts";
import { headlineOf } from "./headline.ts";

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
  unstated: `If a second holder is not acceptable, protect the data with ${REMEDIES}.`,
} as const;

export function needOf({ purpose, resource, hasNamedPurpose }: Parameters): Need {
  if (purpose === "efficiency") return purpose;
  return resource ?? (hasNamedPurpose === true ? "correctness" : "unstated");
}

export function openingOf(comparison: Comparison, need: Need = needOf(comparison.parameters)): Opening {
  const { choice, parameters } = comparison;
  if (need === "unstated") return [headlineOf(comparison, "if a rare second holder is acceptable")];
  if (need === "transactional")
    return choice === undefined
      ? [TRANSACTION]
      : [TRANSACTION, `You need none of the locks below. Among them, ${choice.title} would win.`];
  const lock = headlineOf(comparison);
  if (need === "efficiency")
    return parameters.resource === "transactional"
      ? [lock, "With a transaction in your database, you would need no separate lock."]
      : [lock];
  const link = choice === undefined ? "As for the lock:" : "With that in place,";
  return [PROTECTIONS[need], `${link} ${lock.charAt(0).toLowerCase()}${lock.slice(1)}`];
}
