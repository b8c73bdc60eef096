/** The scenarios that aim at known bugs. Real servers run few schedules, so a search of a user's lock starts with these. */
import type { Backend } from "../../../execution/backends/backend.ts";
import { withPromises } from "../../../model/locks/lock-promises.ts";
import { firstOutside } from "../../../model/plan/envelope.ts";
import { longestLifetimeMs, type RunPlan } from "../../../model/plan/run-plan.ts";
import type { Scenario } from "../../../model/plan/scenario.ts";
import { listRuns } from "../../../runner/run-list.ts";
import type { GeneratorOptions } from "./generate-schedule.ts";

/** The most common bugs come first. */
const TARGETS: Readonly<Record<string, string>> = {
  S25: "plain",
  S53: "plain",
  S06: "patient",
  S26: "plain",
  S29: "plain",
  S48: "plain",
  S43: "plain",
  S58: "plain",
  S60: "plain",
  S27: "plain",
  S64: "plain",
};

/** The plans that fit the lock and the backend. Each has its scenario's id as its variant. */
export function targetedSchedules(
  catalogue: readonly Scenario[],
  backend: Backend,
  { strategy, seed, allow, faultsMax, nodeCount, leaseMs, keyOutlivesLease }: GeneratorOptions,
): readonly RunPlan[] {
  const scenarios = Object.keys(TARGETS).flatMap((id) => catalogue.filter((scenario) => scenario.id === id));
  const overrides = {
    ...(nodeCount && { nodeCount }),
    ...(leaseMs !== undefined && { ttlMs: leaseMs }),
    ...(keyOutlivesLease && { keyOutlivesLease }),
  };
  return listRuns({
    scenarios,
    backend,
    strategy,
    seed,
    overrides,
    variants: [],
    repeat: 1,
    named: false,
    concurrency: 1,
    signal: new AbortController().signal,
    onProgress: () => undefined,
  })
    .filter(({ scenario, variant }) => TARGETS[scenario.id] === variant.name)
    .flatMap(({ plan, whyNot }) => (whyNot === undefined ? (plan ?? []) : []))
    .filter((plan) => plan.faults.length <= faultsMax && firstOutside(plan, allow) === undefined)
    .filter((plan) => longestLifetimeMs(plan) <= (leaseMs ?? Infinity))
    .map((plan) => withPromises({ ...plan, scenario: "explore", variant: plan.scenario }))
    .map((plan, index) => (index === 0 ? withFailingJob(plan) : plan));
}

/** The job of the last worker throws. */
function withFailingJob({ workers, ...plan }: RunPlan): RunPlan {
  return {
    ...plan,
    workers: workers.map((one) => (one === workers.at(-1) ? { ...one, jobThrows: true } : one)),
  };
}
