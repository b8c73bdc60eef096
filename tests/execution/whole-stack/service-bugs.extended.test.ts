/** The coordinator's own schedules find each bug that is planted in its code for Sentinel, proxies and renewal. */
import { expect, onTestFinished, test } from "vitest";
import { MutantRunner } from "../../../bench/reach/mutant-runner.ts";
import { plantBugs } from "../../../bench/reach/mutants.ts";
import { scheduleAt } from "../../../bench/reach/options.ts";
import { packageFile } from "../../../harness/execution/infra/paths.ts";
import type { RunPlan } from "../../../harness/model/plan/run-plan.ts";

const SCHEDULES_MAX = 2000;
/** This bug needs a client that starts while it hears only a new Sentinel, so it gets twice as many schedules. */
const RARE = "catching-up-is-a-failback";

const hasFault = ({ faults }: RunPlan, field: string): boolean => faults.some(({ fault }) => field in fault);
const renewsMany = ({ workers: [first] }: RunPlan): boolean =>
  first?.renews === true && first.client?.callers !== undefined;

/** Skips the schedules that cannot reach a bug, to save time. */
const REACHES: Readonly<Record<string, (plan: RunPlan) => boolean>> = {
  "merged-renewals-share-a-ttl": renewsMany,
  "merged-renewals-share-an-answer": (plan) => renewsMany(plan) && plan.nodes.length > 1,
  "blocked-caller-gets-no-time": (plan) => hasFault(plan, "delaysWrites"),
  "new-epoch-is-ignored": ({ faults }) => faults.filter(({ fault }) => fault.kind === "fail-over").length > 1,
  "returned-replica-vouches": (plan) => hasFault(plan, "revertsAfterMs"),
  "group-never-shrinks": (plan) => hasFault(plan, "overlaps"),
  "list-is-the-whole-group": ({ deployment }) => deployment?.sentinelList === "one-name",
  [RARE]: (plan) =>
    hasFault(plan, "areReplaced") && plan.workers.some(({ client }) => client?.startUp === "late"),
  "lookup-waits-for-silent-sentinel": (plan) =>
    hasFault(plan, "sentinels") && plan.faults.some(({ fault }) => fault.kind === "reset-link"),
};

test("every planted bug is found, and a safety bug as a safety violation", { timeout: 600_000 }, () => {
  const planted = plantBugs(packageFile("bench/reach/service-bugs.json"));
  const runner = new MutantRunner(planted);
  onTestFinished(() => runner.close());
  const unfound = new Set(planted.mutants);
  for (let index = 0; index < 2 * SCHEDULES_MAX && unfound.size > 0; index++) {
    const plan = scheduleAt(index, "1");
    const due = [...unfound]
      .filter(({ id }) => index < SCHEDULES_MAX || id === RARE)
      .filter(({ id }) => REACHES[id]?.(plan) ?? plan.deployment?.behind !== undefined);
    const kills = runner.kills(plan, due);
    if (kills.length > 0) expect(runner.run(plan, []), `schedule ${index} without bugs`).toBeUndefined();
    for (const [bug, { isSafety = false }] of kills)
      if (isSafety || bug.isSafety !== true) unfound.delete(bug);
  }
  expect([...unfound].map(({ id }) => id)).toEqual([]);
});
