/** Expands a request into planned runs, before anything starts. */
import type { Backend } from "../execution/backends/backend.ts";
import { needsHiddenSteps } from "../execution/backends/capabilities.ts";
import { isForeignLock, lockLibraryOf } from "../model/locks/libraries.ts";
import { isRenewing } from "../model/locks/renewal.ts";
import { withoutAbsent } from "../model/without-absent.ts";
import { UnfitSettingsError, UsageError } from "../model/errors.ts";
import { type LabSettings, majorityOf } from "../model/plan/lab-settings.ts";
import {
  assertFits,
  DEFAULT_STRATEGY,
  type PlanRequest,
  planRun,
  resolveSettings,
} from "../model/plan/resolve-plan.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";
import type { Expectation, Expectations, Scenario, Variant } from "../model/plan/scenario.ts";
import { isRedis } from "../model/system-name.ts";
import { assertSimulated, clientOf, selectClient } from "../execution/systems/registry.ts";
import { type LabRequest, shardOf, WHOLE } from "./lab-request.ts";
import { withTimeForQuarantine } from "../model/plan/own-guard.ts";

export interface ListedRun {
  readonly scenario: Scenario;
  readonly variant: Variant;
  /** Counts from 1. */
  readonly repetition: number;
  readonly seed: string;
  readonly plan: RunPlan | undefined;
  /** The reason if the run is unsupported. */
  readonly whyNot: string | undefined;
  /** True if the run was requested by name, so that being unsupported makes it inconclusive. */
  readonly isRequired: boolean;
  /** Set for a foreign lock: whether the variant demonstrates a violation that the coordinator has too. */
  readonly isDemonstration?: boolean;
}

/**
 * Lists runs by scenario, variant and repetition.
 *
 * @throws UsageError for an unknown variant or strategy, invalid settings, or a selection that cannot run.
 */
export function listRuns(request: LabRequest): readonly ListedRun[] {
  const { scenarios, variants, repeat, strategy, named, shard = WHOLE } = request;
  checkVariants(scenarios, variants);
  // Report invalid settings once, not for each scenario.
  if (!named) resolveSettings({ ...request, scenario: {}, variant: {}, usual: request.backend.settings });
  if (strategy !== undefined) assertSupported(strategy, request.backend);
  const runs = scenarios.flatMap((scenario) => {
    const selected = scenario.variants
      .filter(({ name }) => variants.length === 0 || variants.includes(name))
      .filter((variant) => appliesTo(variant, strategy))
      .flatMap((variant) =>
        Array.from({ length: repeat }, (_, index) => listRun(request, { scenario, variant }, index + 1)),
      )
      .map((run) => ({ ...run, whyNot: run.whyNot ?? whyNotGuarded(run, request) }));
    const isShown = variants.length === 0 && selected.some(({ whyNot }) => whyNot === undefined);
    if (named) refuseUnfit(selected, variants.length > 0);
    return selected.map((run): ListedRun => ({ ...run, isRequired: named && !isShown }));
  });
  if (runs.length === 0 && strategy !== undefined) {
    throw new UsageError(`Every selected variant is written for a strategy other than ${strategy}.`);
  }
  if (runs.length < shard.number && shard.count > 1) {
    throw new UsageError(
      `There are ${runs.length} runs, too few for ${shard.count} shards: ask for fewer shards.`,
    );
  }
  return shardOf(runs, shard);
}

function whyNotGuarded(
  { scenario, variant }: Pick<ListedRun, "scenario" | "variant">,
  { lacksRestartGuard = false, variants, overrides }: LabRequest,
): string | undefined {
  const { restartGuard = false } = { ...scenario.settings, ...variant.settings };
  const isUnguarded = lacksRestartGuard && overrides.quarantineMs === undefined;
  return restartGuard && isUnguarded && variants.length === 0
    ? `It needs a restart guard, but the adapter's hello does not set restartGuard. --variant ${variant.name} runs it anyway.`
    : undefined;
}

/** A named scenario needs one variant that fits the settings. Named variants must all fit. */
function refuseUnfit(runs: readonly Pick<ListedRun, "plan" | "whyNot">[], each: boolean): void {
  const unfit = runs.filter(({ plan }) => plan === undefined);
  const [first] = unfit;
  if (first === undefined || (!each && unfit.length < runs.length)) return;
  throw new UsageError(first.whyNot);
}

/** @throws UsageError if the strategy is unknown or the backend cannot run it. */
function assertSupported(strategy: string, { isDeterministic }: Backend): void {
  if (isDeterministic) assertSimulated(strategy, "add --backend local");
  else clientOf(strategy);
}

/** A variant written for a specific strategy does not apply to others. */
function appliesTo({ strategy: own = DEFAULT_STRATEGY }: Variant, strategy: string | undefined): boolean {
  return strategy === undefined || own === DEFAULT_STRATEGY || own === strategy;
}

function checkVariants(scenarios: readonly Scenario[], variants: readonly string[]): void {
  const unknown = variants.find((name) =>
    scenarios.every((scenario) => scenario.variants.every((variant) => variant.name !== name)),
  );
  if (unknown === undefined) return;
  const known = scenarios.map(
    (scenario) => `${scenario.id} has ${scenario.variants.map(({ name }) => name).join(", ")}`,
  );
  throw new UsageError(`There is no variant ${unknown}: ${known.join("; ")}.`);
}

export function onRealServers(variant: Variant): Variant {
  return variant.realStory === undefined ? variant : { ...variant, story: variant.realStory };
}

function forForeignLock(
  scenario: Scenario,
  variant: Variant,
  { overrides }: LabRequest,
): Pick<ListedRun, "scenario" | "variant"> {
  if (typeof variant.foreign !== "object") return { scenario, variant };
  const { settings, story: build = variant.story ?? scenario.story, ...changes } = variant.foreign;
  // The lab's guard is off, but the timeline of a guarded variant must allow for the lock's own.
  const isGuardedVariant = variant.settings?.restartGuard ?? false;
  const buildTimeline: Scenario["story"] = (resolved) =>
    build({ ...resolved, restartGuard: isGuardedVariant || resolved.restartGuard });
  // Such a variant excuses what an unseen quarantine can cause. The checkers do see that of a measured guard.
  const excused = isGuardedVariant && overrides.quarantineMs !== undefined ? {} : changes.expect;
  return {
    scenario: { ...scenario, settings: { ...scenario.settings, ...settings } },
    variant: { ...variant, ...changes, story: buildTimeline, expect: { ...variant.expect, ...excused } },
  };
}

function whyNotForeign(
  { foreign, settings: own }: Variant,
  { nodeCount, quorum }: LabSettings,
  { workers, settings }: RunPlan,
): string | undefined {
  if (settings.restartGuard && workers.some(({ membership }) => membership !== undefined))
    return "It does not apply to this lock: its restart guard does not let a client with another node list start.";
  const isRaised = own?.quorum !== undefined && quorum > majorityOf(nodeCount);
  const renewal = workers.some(({ renews }) => renews)
    ? "the lab cannot control its automatic renewal."
    : undefined;
  const reason = isRaised ? "the lab cannot raise its quorum." : (renewal ?? foreign);
  return typeof reason === "string" ? `It does not apply to this lock: ${reason}` : undefined;
}

function listRun(
  request: LabRequest,
  asked: { readonly scenario: Scenario; readonly variant: Variant },
  repetition: number,
): Omit<ListedRun, "isRequired"> {
  const { isDeterministic } = request.backend;
  const usual = { ...(isDeterministic ? {} : asked.scenario.realSettings), ...request.backend.settings };
  const variant = isDeterministic ? asked.variant : onRealServers(asked.variant);
  const isForeign = isForeignLock(request.strategy ?? DEFAULT_STRATEGY);
  const adapted = isForeign ? forForeignLock(asked.scenario, variant, request) : { ...asked, variant };
  const selected = { ...adapted, variant: variantUnderTest(adapted.variant, request.strategy) };
  const seed = seedOf(request.seed, repetition);
  const planRequest = { ...selected, overrides: overridesFor(request, asked.scenario), usual, seed };
  const isDemonstration = Object.values(variant.expect).includes("invalid");
  const listed = { ...selected, repetition, seed, ...(isForeign && { isDemonstration }) };
  try {
    const settings = fittingSettings(planRequest);
    const planned = planWithVisibleSteps(
      { ...planRequest, ...selectClient(selected.scenario.system, selected.variant.strategy) },
      settingsUnderTest(settings, request.strategy),
    );
    const { asProcedures } = request;
    const plan = withTimeForQuarantine({ ...planned, ...(asProcedures && { asProcedures }) });
    assertSupported(plan.strategy, request.backend);
    const whyNot = isForeign ? whyNotForeign(variant, settings, plan) : undefined;
    return { ...listed, plan, whyNot: whyNot ?? unsupportedReason(plan, request.backend) };
  } catch (cause) {
    // An error in a named scenario is reported at once, even if its other variants are valid.
    if (!(cause instanceof UsageError) || (request.named && !(cause instanceof UnfitSettingsError))) {
      throw cause;
    }
    return { ...listed, plan: undefined, whyNot: cause.message };
  }
}

/** The lab cannot see the steps of the coordinator either. If a timeline needs them, it gets that of a foreign lock. */
function planWithVisibleSteps(request: PlanRequest, settings: LabSettings): RunPlan {
  const plan = planRun(request, settings);
  const { foreign } = request.variant;
  const story = typeof foreign === "object" ? foreign.story : undefined;
  if (story === undefined || !needsHiddenSteps(plan)) return plan;
  return planRun({ ...request, variant: { ...request.variant, story } }, settings);
}

function overridesFor({ strategy, overrides }: LabRequest, scenario: Scenario): Partial<LabSettings> {
  if (strategy === undefined || !isRedis(scenario)) return overrides;
  const { nodeCount } = clientOf(strategy);
  const renewsItself = isRenewing(lockLibraryOf(strategy)?.renewal) || undefined;
  return { ...withoutAbsent({ nodeCount, renewsItself }), ...overrides };
}

/** @throws UnfitSettingsError if the settings conflict or make the variant meaningless. */
function fittingSettings(request: PlanRequest): LabSettings {
  const settings = resolvedFor(request);
  assertFits(request, settings);
  return settings;
}

function resolvedFor(request: PlanRequest): LabSettings {
  try {
    return resolveSettings(request);
  } catch (cause) {
    if (!(cause instanceof UsageError)) throw cause;
    const { scenario, variant } = request;
    throw new UnfitSettingsError(`${scenario.id} ${variant.name}: ${cause.message}`, { cause });
  }
}

/** The strategy under test may need fewer nodes, or replicas. */
function settingsUnderTest(selected: LabSettings, strategy: string | undefined): LabSettings {
  return (strategy === undefined ? undefined : clientOf(strategy).settings?.(selected)) ?? selected;
}

/** The first repetition runs with the seed as it was given, so that any run can be repeated by its own seed. */
function seedOf(seed: string, repetition: number): string {
  return repetition === 1 ? seed : `${seed}-${repetition}`;
}

function unsupportedReason(plan: RunPlan, backend: Backend): string | undefined {
  const reason = backend.whyNot(plan);
  return reason === undefined ? undefined : `The ${backend.name} backend cannot run it: ${reason}`;
}

/**
 * Adapts a variant to the strategy under test. Violations expected of the coordinator become `any`. Violations
 * expected of this same strategy become `valid`, so that the run fails on them.
 */
export function variantUnderTest(variant: Variant, strategy: string | undefined): Variant {
  if (strategy === undefined) return variant;
  const isItsOwn = strategy !== DEFAULT_STRATEGY && strategy === variant.strategy;
  return { ...variant, strategy, expect: replaceViolations(variant.expect, isItsOwn ? "valid" : "any") };
}

function replaceViolations(expect: Expectations, insteadOfBroken: Expectation): Expectations {
  return Object.fromEntries(
    Object.entries(expect).map(([checker, kind]) => [checker, kind === "invalid" ? insteadOfBroken : kind]),
  );
}
