/** Every client that is built from the coordinator's procedures: the shipped one, alternatives and mutants. */
import { GUARD_MUTANTS, ROUND_MUTANTS, VALUE_MUTANTS } from "../mutants/acquire.ts";
import { DELETE_MUTANTS } from "../mutants/deletes.ts";
import { EXTENSION_MUTANTS } from "../mutants/extension.ts";
import { VALIDITY_MUTANTS } from "../mutants/validity.ts";
import { ALTERNATIVES, REDLOCK } from "./alternatives.ts";
import type { Strategy } from "./strategy.ts";

export const STRATEGIES: readonly Strategy[] = [
  REDLOCK,
  ...ALTERNATIVES,
  ...VALIDITY_MUTANTS,
  ...DELETE_MUTANTS,
  ...VALUE_MUTANTS,
  ...ROUND_MUTANTS,
  ...EXTENSION_MUTANTS,
  ...GUARD_MUTANTS,
];

export function findStrategy(name: string): Strategy | undefined {
  return STRATEGIES.find((strategy) => strategy.name === name);
}
