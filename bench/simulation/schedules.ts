/** Measures schedule throughput against the bare loop, memory growth and shrinking time. */
import { median } from "../../harness/model/quantile.ts";
import { simulate } from "../../harness/execution/simulation/engine/simulated-run.ts";
import type { Allowance } from "../../harness/model/plan/allowance.ts";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import {
  type Counterexample,
  counterexampleFrom,
} from "../../harness/modes/explore/shrinking/counterexample.ts";
import { generateSchedule } from "../../harness/modes/explore/schedules/generate-schedule.ts";
import { ALL_CHECKERS } from "../../harness/verdict/all-checkers.ts";
import { runBareLoop } from "./bare-loop.ts";
import { secondsOf } from "./measure.ts";
import { referencePlan } from "./reference-plan.ts";

export interface ScheduleSpeed {
  readonly schedulesPerS: number;
  readonly eventsPerS: number;
  readonly eventsPerSchedule: number;
  /** Virtual time divided by CPU time. */
  readonly timesRealTime: number;
  readonly bareSchedulesPerS: number;
  /** The median over rounds, each of which measures both back to back. */
  readonly ratioToBareLoop: number;
}

interface Timing {
  eventCount: number;
  virtualMs: number;
}

const ROUND_COUNT = 9;
const SCHEDULES_PER_ROUND = 1000;
/** V8 is still compiling during these rounds. */
const WARM_UP_ROUNDS = 6;

/** Runs and checks one schedule. */
function runReference(seed: number): Timing {
  const plan = referencePlan(String(seed));
  const history = simulate(plan);
  for (const [name, check] of Object.entries(ALL_CHECKERS)) {
    const verdict = check(history, plan.demands);
    if (verdict.kind === "invalid") throw new Error(`${name}, seed ${seed}: ${verdict.evidence[0].sentence}`);
  }
  return { eventCount: history.stepCount, virtualMs: history.events.at(-1)?.atMs ?? 0 };
}

export function measureSchedules(): ScheduleSpeed {
  for (let round = 0; round < WARM_UP_ROUNDS; round += 1) measureRound(round);
  const rounds = Array.from({ length: ROUND_COUNT }, (_, round) => measureRound(round));
  const medianBy = (figure: (round: Round) => number): number => median(rounds.map(figure));
  return {
    schedulesPerS: medianBy(({ simulatedS }) => SCHEDULES_PER_ROUND / simulatedS),
    eventsPerS: medianBy(({ simulatedS, eventCount }) => eventCount / simulatedS),
    eventsPerSchedule: medianBy(({ eventCount }) => eventCount / SCHEDULES_PER_ROUND),
    timesRealTime: medianBy(({ simulatedS, virtualMs }) => virtualMs / 1000 / simulatedS),
    bareSchedulesPerS: medianBy(({ bareS }) => SCHEDULES_PER_ROUND / bareS),
    ratioToBareLoop: medianBy(({ bareS, simulatedS }) => bareS / simulatedS),
  };
}

interface Round extends Timing {
  readonly simulatedS: number;
  readonly bareS: number;
}

function measureRound(round: number): Round {
  const sum: Timing = { eventCount: 0, virtualMs: 0 };
  const simulatedS = secondsOf(() => {
    for (let index = 0; index < SCHEDULES_PER_ROUND; index += 1) {
      const { eventCount, virtualMs } = runReference(round * SCHEDULES_PER_ROUND + index);
      sum.eventCount += eventCount;
      sum.virtualMs += virtualMs;
    }
  });
  const eventsEach = Math.round(sum.eventCount / SCHEDULES_PER_ROUND);
  const bareS = secondsOf(() => {
    for (let index = 0; index < SCHEDULES_PER_ROUND; index += 1) runBareLoop(eventsEach);
  });
  return { ...sum, simulatedS, bareS };
}

export interface MemoryUse {
  readonly scheduleCount: number;
  /** After a tenth of the schedules, and after all. */
  readonly earlyRssMb: number;
  readonly lateRssMb: number;
}

const BYTES_PER_MB = 2 ** 20;

export function measureMemory(scheduleCount: number): MemoryUse {
  const early = Math.ceil(scheduleCount / 10);
  for (let index = 0; index < early; index += 1) runReference(index);
  const earlyRssMb = process.memoryUsage.rss() / BYTES_PER_MB;
  for (let index = early; index < scheduleCount; index += 1) runReference(index);
  return { scheduleCount, earlyRssMb, lateRssMb: process.memoryUsage.rss() / BYTES_PER_MB };
}

export interface ShrinkSpeed {
  readonly counterexampleCount: number;
  readonly shrunkS: number;
}

const ALLOW: readonly Allowance[] = ["eviction"];
const FAULT_COUNT = 2;
const SAMPLE_COUNT = 10;
const SCHEDULES_MAX = 2000;

export function measureShrinking(): ShrinkSpeed {
  const tookS: number[] = [];
  for (let index = 0; index < SCHEDULES_MAX && tookS.length < SAMPLE_COUNT; index += 1) {
    const plan = generateSchedule(index, { seed: "1", allow: ALLOW, faultsMax: 6, strategy: "redlock" });
    if (plan.faults.length <= FAULT_COUNT || checkSchedule(plan).finding === undefined) continue;
    let found: Counterexample | undefined;
    const seconds = secondsOf(() => {
      found = counterexampleFrom(plan, { allow: ALLOW });
    });
    if (found?.plan.faults.length === FAULT_COUNT) tookS.push(seconds);
  }
  return { counterexampleCount: tookS.length, shrunkS: median(tookS) };
}
