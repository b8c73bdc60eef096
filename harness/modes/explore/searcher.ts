/** What a search needs from its caller, and what the simulator and real servers each supply to it. */
import type { Adapter } from "../../execution/adapter.ts";
import type { Backend } from "../../execution/backends/backend.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import type { ResultsFolder } from "../../report/results/results-folder.ts";
import type { CommandContext } from "../context.ts";
import type { CheckedSchedule } from "./check-schedule.ts";
import type { ExploreOptions } from "./options.ts";
import type { ExploreReport } from "./output/explore-report.ts";
import type { Counterexample } from "./shrinking/counterexample.ts";

export interface SearchPlace {
  /** The command line, for the report. */
  readonly command: string;
  readonly backend: Backend;
  readonly adapter: Adapter | undefined;
  readonly signal: AbortSignal;
  /** Gets the counterexamples. */
  readonly folder: ResultsFolder;
  readonly context: Pick<CommandContext, "version" | "nowMs" | "lab">;
  readonly listener: SearchListener;
}

export interface SearchListener {
  /** What was learned about the lock. Without `--verbose`, `brief` takes its place. */
  readonly say: (sentence: string, brief?: string) => void;
  /** What happened on the way, such as a schedule that had to be repeated. */
  readonly note: (sentence: string) => void;
  /** @param isEnding the search will stop as soon as it finds no new causes. */
  readonly onProgress: (count: number, plannedCount: number, isEnding?: boolean) => void;
  /** A schedule has shown a bug. It is called again as the search goes on. */
  readonly onBug?: (code: string) => void;
  /** How long the schedules will take, if their plans tell. Otherwise the listener goes by the progress. */
  readonly onEstimate?: (durationMs: number) => void;
  /** The search now waits for something else than its schedules. The text completes "Waiting for". */
  readonly onStage: (awaited: string) => void;
}

export interface Searching extends SearchPlace {
  readonly options: ExploreOptions;
  /** Also aborts at the time limit. */
  readonly stop: AbortSignal;
  /** Whether the time for shrinking is used up. */
  readonly isOverdue: () => boolean;
}

export interface Searched extends Pick<ExploreReport, "tally" | "targeted" | "dropped"> {
  readonly plannedCount: number;
  /** The trials with a minority down, if they have run before the schedules. */
  readonly minorityRuns?: readonly CheckedSchedule[];
  /** The search may end early, and has long found no further cause. */
  readonly isSettled: boolean;
  /** With a code, these two keep that cause. Without one, they keep the main failure. */
  readonly planOf: (index: number, code?: string) => RunPlan | undefined;
  readonly shrink: (plan: RunPlan, index: number, code?: string) => Promise<Counterexample | undefined>;
  /** Runs a probe with `failOn: "safeguard"`. Resolves to `undefined` if it is skipped. */
  readonly probe: (plan: RunPlan) => Promise<CheckedSchedule | undefined>;
}
