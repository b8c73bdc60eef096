/** The playground's state, and its form in the URL fragment. A fragment works on any host and from disk. */
import { SCENARIOS } from "../../../scenarios/index.ts";
import { KLEPPMANN_CASES } from "../../../scenarios/kleppmann.ts";
import { UsageError } from "../../model/errors.ts";
import { typedNumber } from "../../model/typed-number.ts";
import {
  baselineOf,
  type Control,
  CONTROLS,
  type Lock,
  LOCKS,
  RESTART_POLICIES,
  type Selection,
  type Values,
  whyNoCoordinator,
  without,
} from "./controls.ts";
import { tourFragment, type TourPlace } from "./tour.ts";

export type Route =
  | ({ readonly view: "tour" } & TourPlace)
  | ({ readonly view: "scenario" } & Selection)
  | { readonly view: "history" };

export interface ParsedRoute {
  readonly route: Route;
  /** One message for each part of the URL that was ignored. */
  readonly warnings: readonly string[];
}

export const START: Route = { view: "tour", step: 1, isFixed: false };

export function formatRoute(route: Route): string {
  if (route.view === "history") return "#history";
  if (route.view === "tour") return tourFragment(route);
  const query = new URLSearchParams({ scenario: route.scenario.id, variant: route.variant.name });
  if (route.lock === "coordinator") query.set("lock", route.lock);
  for (const control of CONTROLS) {
    const value = route.changes[control];
    if (typeof value === "boolean") query.set(control, value ? "on" : "off");
    else if (value !== undefined) query.set(control, String(value));
  }
  return `#${query.toString()}`;
}

/** Keeps every valid part of the fragment, and warns about the others. */
export function parseRoute(fragment: string): ParsedRoute {
  const query = new URLSearchParams(fragment.replace(/^#/, ""));
  const warnings: string[] = [];
  const take: Take = (name, parse) => {
    const text = query.getAll(name).at(-1);
    query.delete(name);
    try {
      return text === undefined ? undefined : parse(text);
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      warnings.push(`Ignored "${name}=${text ?? ""}". ${error.message}`);
      return undefined;
    }
  };
  const route = readScenario(take) ?? take("history", (): Route => ({ view: "history" })) ?? readTour(take);
  const unused = [...new Set(query.keys())].map((name) => `"${name}"`).join(", ");
  if (unused !== "") warnings.push(`Ignored ${unused}. This view has no such setting.`);
  return { route, warnings };
}

/** Consumes a parameter. Returns `undefined` if it is absent or invalid. */
type Take = <Value>(name: string, parse: (text: string) => Value) => Value | undefined;

function readTour(take: Take): Route {
  const steps = KLEPPMANN_CASES.map((_, index) => String(index + 1));
  const step = Number(take("case", (text) => oneOf(text, steps)) ?? 1);
  const lock = take("lock", (text) => oneOf(text, LOCKS)) ?? "redlock";
  return { view: "tour", step, lock, isFixed: take("fix", isOn) ?? false };
}

function readScenario(take: Take): Route | undefined {
  const first = take("scenario", select);
  if (first === undefined) return undefined;
  const named = take("variant", (name) => select(first.scenario.id, name)) ?? first;
  const selection = { ...named, lock: take("lock", (text) => parseLock(text, named)) ?? named.lock };
  const { disabled } = baselineOf(selection);
  const changes: Partial<Values> = {};
  for (const control of CONTROLS) {
    const change = take(control, (text) => {
      const reason = disabled[control] ?? (text === "delayed" ? disabled.delayed : undefined);
      if (reason !== undefined) throw new UsageError(reason);
      return parseChange(control, text);
    });
    Object.assign(changes, change);
  }
  return { view: "scenario", ...selection, changes };
}

function parseLock(text: string, selection: Selection): Lock {
  const lock = oneOf(text, LOCKS);
  const reason = lock === "coordinator" ? whyNoCoordinator(selection) : undefined;
  if (reason !== undefined) throw new UsageError(reason);
  return lock;
}

/** The selection with this lock, if its variant can run it. The coordinator has its own restart policy. */
export function withLock(selection: Selection, lock: Lock): Selection {
  if (lock === "redlock") return { ...selection, lock };
  if (whyNoCoordinator(selection) !== undefined) return selection;
  return { ...selection, lock, changes: without(selection.changes, "restart") };
}

function parseChange(control: Control, text: string): Partial<Values> {
  if (control === "fencing") return { fencing: isOn(text) };
  if (control === "restart") return { restart: oneOf(text, RESTART_POLICIES) };
  const value = typedNumber(text);
  if (!Number.isFinite(value)) throw new UsageError("Use a number, without a unit.");
  return { [control]: value };
}

/**
 * Finds a scenario by id or alias, and the named or first variant.
 * @throws UsageError if either is unknown.
 */
export function select(name: string, variantName?: string): Selection {
  const scenario = SCENARIOS.find(
    ({ id, aliases = [] }) => id === name.toUpperCase() || aliases.some((alias) => alias.name === name),
  );
  if (scenario === undefined) throw new UsageError("There is no such scenario. Pick one under Scenarios.");
  const { variants } = scenario;
  const variant = variants.find((each) => variantName === undefined || each.name === variantName);
  if (variant !== undefined) return { scenario, variant, lock: "redlock", changes: {} };
  throw new UsageError(`${scenario.id} has these variants: ${variants.map((each) => each.name).join(", ")}.`);
}

function isOn(text: string): boolean {
  return oneOf(text, ["on", "off"]) === "on";
}

function oneOf<Choice extends string>(text: string, choices: readonly Choice[]): Choice {
  const choice = choices.find((each) => each === text);
  if (choice === undefined) throw new UsageError(`Use one of: ${choices.join(", ")}.`);
  return choice;
}
