/** Resolves ids, aliases, `kleppmann` and file names to scenarios. */
import { nearestName } from "../model/nearest-name.ts";
import { existsSync } from "node:fs";
import { callerFixesOf } from "../../scenarios/caller-fixes.ts";
import { type ArticleCase, KLEPPMANN_CASES } from "../../scenarios/kleppmann.ts";
import { loadUserModule } from "../execution/infra/user-module.ts";
import { messageOf, UsageError } from "../model/errors.ts";
import { defineScenario } from "../model/plan/define-scenario.ts";
import type { Scenario, Variant } from "../model/plan/scenario.ts";
import type { RunOptions, Selection } from "../modes/run/run.ts";
import { didYouMean, missingFlagHint } from "./options/missing-flag.ts";
import { commaList } from "./options/option-values.ts";
import { COORDINATOR, isForeignLock } from "../model/locks/libraries.ts";
import { refuseOtherFile } from "../report/results/read-file.ts";
import { coordinatorVariantsOf } from "../../scenarios/coordinator-cases.ts";

const KLEPPMANN = "kleppmann";
/** The flags of `run` whose values users mistake for scenarios. */
const RUN_FLAGS = ["--strategy", "--exec", "--backend"];

type Choice = Partial<Pick<RunOptions, "strategy" | "exec" | "variant">>;

/** Returns each scenario once, in the order given. Without names, returns the whole catalogue. */
export async function selectScenarios(
  names: readonly string[],
  catalogue: readonly Scenario[],
  choice: Choice = {},
): Promise<Selection> {
  const known = catalogue.map((scenario) => withNamedVariants(scenario, choice));
  if (names.length === 0) return { scenarios: known, files: new Map() };
  const scenarios = new Map<string, Scenario>();
  const files = new Map<string, string>();
  const split = names.flatMap(splitNames);
  const isArticle = (name: string): boolean => name.toLowerCase() === KLEPPMANN;
  for (const name of split) {
    if (isArticle(name)) {
      for (const each of KLEPPMANN_CASES)
        scenarios.getOrInsertComputed(each.scenario, () => scenarioOfCase(each, catalogue, choice));
      continue;
    }
    const scenario = isScenarioPath(name) ? await loadScenario(name) : findScenario(name, known);
    if (isScenarioPath(name)) {
      const { id } = scenario;
      if (scenarioCalled(id, known) !== undefined) {
        throw new UsageError(`${name} uses the built-in name ${id}; choose another id.`);
      }
      if ((files.get(id) ?? name) !== name) {
        throw new UsageError(`Two scenario files have the id ${id}; rename one of them.`);
      }
      files.set(id, name);
    }
    scenarios.set(scenario.id, scenario);
  }
  return {
    scenarios: [...scenarios.values()],
    files,
    isArticle: split.every(isArticle),
  };
}

/** Splits `S01,S07`, but not the name of an existing file. */
function splitNames(text: string): readonly string[] {
  const names = commaList(text);
  return names.length === 0 || (isScenarioPath(text) && existsSync(text)) ? [text] : names;
}

const isUsersLock = ({ strategy, exec }: Choice): boolean =>
  exec !== undefined || (strategy !== undefined && isForeignLock(strategy));

function withNamedVariants(scenario: Scenario, choice: Choice): Scenario {
  const added = isUsersLock(choice)
    ? callerFixesOf(scenario)
    : coordinatorVariantsOf(scenario, choice.strategy);
  const named = added.filter(({ name }) => choice.variant?.includes(name));
  return named.length === 0 ? scenario : { ...scenario, variants: [...scenario.variants, ...named] };
}

function scenarioOfCase(articleCase: ArticleCase, catalogue: readonly Scenario[], choice: Choice): Scenario {
  const scenario = findScenario(articleCase.scenario, catalogue);
  const [first, ...others] = variantsOfCase(articleCase, scenario, choice);
  if (first === undefined) throw new Error(`${scenario.id} lacks the variants of its case`);
  return { ...scenario, variants: [first, ...others] };
}

function variantsOfCase(articleCase: ArticleCase, scenario: Scenario, choice: Choice): readonly Variant[] {
  const { failingVariant, mitigatedVariant, extraVariant, textbookVariant } = articleCase;
  const called = (...names: readonly (string | undefined)[]): readonly Variant[] =>
    [...new Set(names)].flatMap((wanted) => scenario.variants.filter(({ name }) => name === wanted));
  const usual = [failingVariant, extraVariant, mitigatedVariant];
  if (isUsersLock(choice)) return [...called(...usual), ...callerFixesOf(scenario)];
  const ofCoordinator = coordinatorVariantsOf(scenario, choice.strategy);
  // The usual variants would switch off its restart guard.
  if (choice.strategy === COORDINATOR.name) return ofCoordinator;
  if (choice.strategy !== undefined) return called(...usual);
  // Both locks, side by side.
  return [...called(...usual, textbookVariant), ...ofCoordinator.slice(0, 1)];
}

function findScenario(name: string, known: readonly Scenario[]): Scenario {
  const found = scenarioCalled(name.replace(/^s(\d)$/i, "S0$1"), known);
  if (found !== undefined) return found;
  const isVariant = known.some(({ variants }) => variants.some((variant) => variant.name === name));
  const hint = missingFlagHint(name, RUN_FLAGS) ?? (isVariant ? didYouMean("--variant", name) : undefined);
  if (hint !== undefined) throw new UsageError(`There is no scenario ${JSON.stringify(name)}. ${hint}`);
  const nearest = nearestName(name, [...known.flatMap(namesOf), KLEPPMANN]);
  const guess = nearest === undefined ? "" : `; did you mean ${nearest}?`;
  const ids = `${known[0]?.id ?? "none"} to ${known.at(-1)?.id ?? "none"}`;
  throw new UsageError(
    `There is no scenario ${JSON.stringify(name)}${guess || "."} Run \`redlock-lab list\` to see ${ids}.`,
  );
}

function scenarioCalled(name: string, known: readonly Scenario[]): Scenario | undefined {
  const typed = name.toLowerCase();
  return known.find((scenario) => namesOf(scenario).some((own) => own.toLowerCase() === typed));
}

function namesOf({ id, aliases = [] }: Scenario): readonly string[] {
  return [id, ...aliases.map(({ name }) => name)];
}

/** Ids and aliases hold neither dots nor slashes. */
function isScenarioPath(name: string): boolean {
  return /[./\\]/.test(name);
}

async function loadScenario(path: string): Promise<Scenario> {
  refuseOtherFile(path);
  const hint = missingFlagHint(path, ["--exec"]);
  if (hint !== undefined) throw new UsageError(`${path} is not a scenario module. ${hint}`);
  const exported = await loadUserModule(path, "story");
  const named = exported.map((found) => ("scenario" in found ? found.scenario : undefined));
  const candidate = [...exported.slice(1), ...named].find(looksLikeScenario);
  if (candidate === undefined) {
    throw new UsageError(
      `${path} exports no scenario: it needs a default export, or one called scenario, made by defineScenario. If it is your lock, use \`run --strategy ${path}\`.`,
    );
  }
  return checked(candidate, path);
}

/** A quick test; `checked` validates every field. */
function looksLikeScenario(candidate: unknown): candidate is Scenario {
  return typeof candidate === "object" && candidate !== null && "id" in candidate && "story" in candidate;
}

/** Validates by structure, because the file may have loaded another copy of this package. */
function checked(candidate: Scenario, path: string): Scenario {
  try {
    return defineScenario(candidate);
  } catch (cause) {
    throw new UsageError(`${path}: ${messageOf(cause)}`, { cause });
  }
}
