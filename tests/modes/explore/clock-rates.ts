/** Sweeps S10 over clock rates to find the rate at which the lock becomes unsafe. */
import { simulate } from "../../../harness/execution/simulation/engine/simulated-run.ts";
import type { CheckerName } from "../../../harness/model/checker-name.ts";
import type { History } from "../../../harness/model/history/history.ts";
import type { LabSettings } from "../../../harness/model/plan/lab-settings.ts";
import { planRun, resolveSettings } from "../../../harness/model/plan/resolve-plan.ts";
import type { Timeline } from "../../../harness/model/plan/run-plan.ts";
import { markdownTable } from "../../../harness/report/table.ts";
import { ALL_CHECKERS } from "../../../harness/verdict/all-checkers.ts";
import { fastClocksTimeline, fastNodeClocks } from "../../../scenarios/clock-drift.ts";
import { driftAllowanceMs } from "../../../src/core/rules.ts";

const TTL_MS = 1000;
export const DRIFT_FACTORS = [0, 0.01, 0.02, 0.05] as const;
const SEEDS = ["1", "2", "3"];
/** Rates in twentieths of a percent above that of the holder's clock. */
const STEPS_PER_PERCENT = 20;
const PERCENT_MAX = 7;
const CHECKERS = ["danger", "declared"] as const satisfies readonly CheckerName[];

export interface SafeRegion {
  readonly driftFactor: number;
  readonly driftMs: number;
  /** The highest rate error, in percent, at which mutual exclusion is guaranteed. */
  readonly promisedUpTo: number;
  /** The lowest rate errors, in percent, at which another client could acquire, and did. */
  readonly dangerFrom: number;
  readonly overlapFrom: number;
}

export function safeRegion(driftFactor: number): SafeRegion {
  const driftMs = driftAllowanceMs(TTL_MS, driftFactor);
  const promisedUpTo = (driftMs / (TTL_MS - driftMs)) * 100;
  let dangerFrom: number | undefined;
  for (let step = 1; step <= PERCENT_MAX * STEPS_PER_PERCENT; step += 1) {
    const percent = step / STEPS_PER_PERCENT;
    const broken = brokenAt(percent, driftFactor);
    if (broken.has("danger")) dangerFrom ??= percent;
    if (!broken.has("declared")) continue;
    return {
      driftFactor,
      driftMs,
      promisedUpTo,
      dangerFrom: dangerFrom ?? percent,
      overlapFrom: percent,
    };
  }
  throw new Error(`no leases overlapped up to ${PERCENT_MAX} %`);
}

/** The checkers that any seed violates at this rate error. */
function brokenAt(percent: number, driftFactor: number): ReadonlySet<CheckerName> {
  const variant = {
    name: "swept",
    summary: "The holder stays until its deadline.",
    expect: {},
    story: (settings: LabSettings) => holdingOn(fastClocksTimeline(settings, 1 + percent / 100), settings),
  };
  const request = { scenario: fastNodeClocks, variant, overrides: { ttlMs: TTL_MS, driftFactor } };
  const histories = SEEDS.map((seed) => {
    const seeded = { ...request, seed };
    return simulate(planRun(seeded, resolveSettings(seeded)));
  });
  return new Set(CHECKERS.filter((name) => histories.some((history) => isBroken(name, history))));
}

const isBroken = (name: (typeof CHECKERS)[number], history: History): boolean =>
  ALL_CHECKERS[name](history, { contention: true, events: [] }).kind === "invalid";

/** Keeps S10's holder until its deadline. Its usual early release would hide violations. */
function holdingOn(base: Timeline, { ttlMs }: LabSettings): Timeline {
  const [holder, ...rivals] = base.workers;
  if (holder === undefined) throw new Error("S10 has a holder");
  return { ...base, workers: [{ ...holder, lingerMs: ttlMs }, ...rivals] };
}

export function clockRatesMarkdown(regions: readonly SafeRegion[]): string {
  const percent = (value: number): string => `${value.toFixed(2)} %`;
  const rows = regions.map(({ driftFactor, driftMs, promisedUpTo, dangerFrom, overlapFrom }) => [
    String(driftFactor),
    `${driftMs} ms`,
    percent(promisedUpTo),
    percent(dangerFrom),
    percent(overlapFrom),
  ]);
  return [
    "# How fast may the nodes' clocks run?",
    "",
    "Redis expires a key by its own clock. If that clock runs faster than the holder's clock, the key expires while the holder still",
    "relies on it. The holder therefore ends its lease early, by a *drift allowance*: the TTL times the drift factor, plus 2 ms.",
    "",
    "This report shows how much faster the nodes' clocks can run before that allowance is used up. It simulates scenario S10 with a TTL",
    "of 1000 ms, at increasing clock rates. Each percentage says how much faster the wall clocks of three of the five nodes run than the holder's clock.",
    "",
    "`npm run matrix` generates the report, and a test checks that it is current.",
    "",
    ...markdownTable(
      [
        "drift factor",
        "drift allowance",
        "guaranteed up to",
        "another client could acquire from",
        "leases overlap from",
      ],
      rows,
    ),
    "",
    "For example, take the default drift factor of 0.01. The holder gives up 12 ms of its 1000 ms, which covers clocks that run up to",
    "1.21 % fast. In general, the guaranteed rate is allowance / (TTL - allowance).",
    "",
    "Another client can acquire only at a slightly higher rate, because the holder's commands take a few milliseconds to reach the nodes.",
    "Do not rely on that margin. Two leases overlap at a higher rate still, because the second client in S10 starts a few milliseconds",
    "after the keys expire.",
    "",
    "A time daemon corrects a clock by changing its rate. ntpd changes the rate by at most 0.05 %. By default, chrony changes it by up to 8.3 %,",
    "which no row of the table covers. To limit chrony to 0.05 % too, set `maxslewrate 500` in chrony.conf, on the nodes and on the clients.",
    "",
  ].join("\n");
}
