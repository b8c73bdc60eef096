/** The coordinator's own schedules find each bug that is planted in the transfer of a lock. */
import { expect, onTestFinished, test } from "vitest";
import { MutantRunner } from "../../../bench/reach/mutant-runner.ts";
import { plantBugs } from "../../../bench/reach/mutants.ts";
import { scheduleAt } from "../../../bench/reach/options.ts";
import { packageFile } from "../../../harness/execution/infra/paths.ts";

const SCHEDULES_MAX = 3000;

test("every planted bug is found, and a safety bug as a safety violation", { timeout: 600_000 }, () => {
  const planted = plantBugs(packageFile("bench/reach/transfer-bugs.json"));
  const runner = new MutantRunner(planted);
  onTestFinished(() => runner.close());
  const unfound = new Set(planted.mutants);
  for (let index = 0; index < SCHEDULES_MAX && unfound.size > 0; index++) {
    const plan = scheduleAt(index, "1");
    if (!plan.workers.some(({ client }) => client?.transfers === true)) continue;
    expect(runner.run(plan, []), `schedule ${index} without bugs`).toBeUndefined();
    for (const [bug, { isSafety = false }] of runner.kills(plan, [...unfound]))
      if (isSafety || bug.isSafety !== true) unfound.delete(bug);
  }
  expect([...unfound].map(({ id }) => id)).toEqual([]);
});
