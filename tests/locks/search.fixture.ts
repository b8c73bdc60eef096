/** The steps of `explore` that the tests of locks need, without its threads and its shrinking. */
import { expect } from "vitest";
import {
  createSimulatedBackend,
  simulateAny,
  traceCommands,
} from "../../harness/execution/simulation/whole-stack/whole-stack.ts";
import { withPromises } from "../../harness/model/locks/lock-promises.ts";
import type { Severity } from "../../harness/model/severity.ts";
import type { Finding } from "../../harness/verdict/findings.ts";
import { causesAt, checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { measuringForSearch } from "../../harness/modes/explore/measured-lock.ts";
import { safeguardProbes } from "../../harness/modes/explore/schedules/safeguard-probes.ts";
import {
  type ScheduleOptions,
  systematicSchedule,
} from "../../harness/modes/explore/schedules/search-schedule.ts";
import { EMPTY_TALLY, exploreSteps, hasSettled } from "../../harness/modes/explore/explore-range.ts";
import { generateSchedule } from "../../harness/modes/explore/schedules/generate-schedule.ts";
import { systematicDrafts } from "../../harness/modes/explore/schedules/systematic-drafts.ts";
import { at, planWorker } from "../../harness/model/plan/builders.ts";
import type { RunPlan } from "../../harness/model/plan/run-plan.ts";
import { leadsTo, withoutSymptoms } from "../../harness/verdict/causes/cause.ts";
import { unrecordedInSearch } from "../verdict/recorded-claims.fixture.ts";
import type { Row, Setup } from "./lock-table.fixture.ts";
import { conductNow } from "../../harness/runner/experiment.ts";
import { violationsOf } from "../../harness/verdict/violations.ts";

/** Returns the options of a search, and what the lab says about the lock. */
export function measure(lock: Pick<ScheduleOptions, "strategy" | "nodeCount" | "seed">) {
  const asked = { ...lock, allow: [], faultsMax: 6 };
  const notes: string[] = [];
  const experiment = measuringForSearch(asked, createSimulatedBackend(), (note) => notes.push(note));
  return { options: { ...asked, ...conductNow(experiment, simulateAny) }, notes };
}

/** The findings of the probes after which a lock should delete its key. */
export function missingCleanUps(options: ScheduleOptions) {
  return safeguardProbes(options).flatMap(({ plan, codes, evidence }) => {
    if (evidence === undefined) return [];
    const { causes, evaluation } = checkSchedule(plan, "safeguard");
    const seen = violationsOf(evaluation).flatMap((violation) => violation.evidence);
    if (!seen.some(({ code }) => code === evidence)) return [];
    return causes.filter(({ code }) => codes.some((sought) => sought === code));
  });
}

/**
 * The causes that a search shows. It also checks each finding against its history.
 * @param toIndex by default, enough for every systematic schedule.
 */
export function shownBySearch(options: ScheduleOptions, toIndex = 110) {
  let last = EMPTY_TALLY;
  for (const { tally } of exploreSteps({ fromIndex: 0, toIndex }, options)) {
    last = tally;
    if (hasSettled(tally, tally.scheduleCount)) break;
  }
  const { causes = {}, vacuousCount, scheduleCount } = last;
  expect(vacuousCount).toBeLessThan(scheduleCount / 2);
  expect(unrecordedInSearch(causes, options)).toEqual([]);
  const all = withoutSymptoms(Object.entries(causes).map(([code, sighting]) => ({ code, ...sighting })));
  // As in the terminal, a cause stands for those that it leads to.
  return all.filter(({ code }) => !all.some((other) => leadsTo(other.code, code)));
}

/** Runs a schedule, and replays it to give its causes their lines. */
export function checkWithLines(plan: RunPlan, failOn?: Severity) {
  const checked = checkSchedule(plan, failOn);
  const { result, callSites = [] } = traceCommands(withPromises(checked.plan));
  expect(result?.events).toEqual(checked.history.events);
  return { ...checked, causes: causesAt(checked, callSites) };
}

/** The text of the line that a finding points at. */
export const lineOf = ({ place }: Partial<Finding> = {}) =>
  place?.excerpt.find(({ line }) => line === place.line)?.text;

const SEARCH = { seed: "1", allow: [], faultsMax: 6 } as const;

/** The search generates a systematic schedule, so a row fails if the search loses it. */
export function planOf(
  strategy: string,
  { schedule, nodes = 1, leaseMs }: Pick<Row, "schedule" | "nodes" | "leaseMs">,
): RunPlan {
  if (typeof schedule !== "string") return planOfSetup(strategy, schedule);
  const names = [...systematicDrafts(nodes, { hasSeveralResources: true, renews: true }).keys()];
  const lock = {
    strategy,
    nodeCount: nodes,
    severalResources: true,
    renewal: "reported",
    ...(leaseMs && { leaseMs }),
  } as const;
  const plan = systematicSchedule(names.indexOf(schedule), { ...SEARCH, ...lock });
  if (plan === undefined)
    throw new Error(`"${schedule}" is none of the search's schedules: ${names.join(", ")}`);
  return plan;
}

function planOfSetup(strategy: string, { ttlMs = 500, workers, faults = [] }: Setup): RunPlan {
  const base = generateSchedule(0, { ...SEARCH, faultsMax: 0, strategy, nodeCount: 1 });
  const settings = {
    ...base.settings,
    ttlMs,
    nodeTimeoutMs: 50,
    persistence: "none",
    checkBeforeWrite: false,
  } as const;
  const planned = workers.map((worker, index) =>
    planWorker(`W${index + 1}`, settings, { startWhen: at(0), ...worker }),
  );
  return { ...base, settings, workers: planned, faults };
}
