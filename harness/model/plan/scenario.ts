/** A scenario is a timeline and its variants, each with expected verdicts. */
import type { CheckerId } from "../checker-name.ts";
import type { LabSettings } from "./lab-settings.ts";
import type { Timeline } from "./run-plan.ts";

/** The expected verdict of a checker. `any` accepts every verdict. */
export type Expectation = "valid" | "invalid" | "any";

/** Checkers that are not named must be valid. */
export type Expectations = Readonly<Partial<Record<CheckerId, Expectation>>>;

/**
 * A timeline as its author writes it. By default it has no preconditions, and it demands that two workers compete and
 * that every fault starts.
 */
export type ScenarioTimeline = Omit<Timeline, "staging" | "demands"> &
  Partial<Pick<Timeline, "staging" | "demands">>;

export interface Variant {
  /** Kebab-case, unique in its scenario: `plain`, `fenced`, `quorum-4`. */
  readonly name: string;
  readonly summary: string;
  /** Overrides the scenario's settings. */
  readonly settings?: Partial<LabSettings>;
  /** How workers lock; default `redlock`. */
  readonly strategy?: string;
  /** Overrides the scenario's timeline. */
  readonly story?: (settings: LabSettings) => ScenarioTimeline;
  /** The timeline on real backends, if the simulated one needs timing that a busy machine cannot keep. */
  readonly realStory?: (settings: LabSettings) => ScenarioTimeline;
  readonly expect: Expectations;
  /**
   * Changes for a foreign lock (a module, library or subprocess), whose steps the lab cannot time. A string is the
   * reason why the variant does not apply to one.
   */
  readonly foreign?: ForeignVariant | string;
}

/** `summary` and `story` replace the variant's; `expect` is added to it. */
export interface ForeignVariant extends Partial<Pick<Variant, "summary" | "story" | "expect">> {
  /** Overrides the scenario's settings. Unlike a variant's own, the command line may change them. */
  readonly settings?: Partial<LabSettings>;
}

export interface Alias {
  /** Kebab-case. */
  readonly name: string;
  /** The publication that first described the scenario. */
  readonly source: string;
}

export interface Scenario {
  /** Letters, digits and dashes, such as `S01`. */
  readonly id: string;
  readonly title: string;
  /** A few sentences on what happens and what it shows. */
  readonly summary: string;
  /** The system that stores the lock. Default: the system of the chosen client, otherwise `redis`. */
  readonly system?: string;
  readonly aliases?: readonly Alias[];
  /** Overrides the default settings. */
  readonly settings?: Partial<LabSettings>;
  /** Defaults on real backends, such as a TTL that leaves time for a real failover. All other settings override them. */
  readonly realSettings?: Partial<LabSettings>;
  /** Builds the timeline. It may throw if the settings do not allow it. */
  readonly story: (settings: LabSettings) => ScenarioTimeline;
  /** Returns why a variant is meaningless with these settings, if it is. The text follows the variant's name. */
  readonly unfit?: (settings: LabSettings, variant: Variant) => string | undefined;
  readonly variants: readonly [Variant, ...Variant[]];
}
