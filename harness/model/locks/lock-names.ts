/** What the output calls a lock. Options, ids and stored data use the name of its strategy. */
import { DEFAULT_STRATEGY } from "../plan/resolve-plan.ts";
import type { RunPlan } from "../plan/run-plan.ts";
import { COORDINATOR } from "./libraries.ts";

interface Planned {
  readonly plan?: RunPlan | undefined;
}

export const TEXTBOOK_NAME = "textbook Redlock";
export const COORDINATOR_NAME = "our coordinator";
export const UNGUARDED_NAME: string = `${COORDINATOR_NAME} without its restart guard`;

export function lockName(strategy: string): string {
  if (strategy === DEFAULT_STRATEGY) return TEXTBOOK_NAME;
  return strategy === COORDINATOR.name ? COORDINATOR_NAME : strategy;
}

export const isOfCoordinator = ({ plan }: Planned): boolean => plan?.strategy === COORDINATOR.name;

/** The coordinator ships with its restart guard on. A scenario switches it off, unless it sets `restartGuard`. */
export const isGuardOff = (run: Planned): boolean =>
  isOfCoordinator(run) && run.plan?.settings.restartGuard === false;

/** The variant of a run, as the output shows it. */
export function variantText(run: Planned & { readonly variant: string }): string {
  return isGuardOff(run) ? `${run.variant} (guard off)` : run.variant;
}

/** `S07 plain`, or `S07 plain (guard off)`. */
export function runName(run: Planned & { readonly scenario: string; readonly variant: string }): string {
  return `${run.scenario} ${variantText(run)}`;
}
