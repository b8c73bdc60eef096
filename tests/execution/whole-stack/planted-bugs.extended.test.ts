/**
 * The checkers catch each bug that is planted in the coordinator, on a schedule that the search once found for it. If a
 * change makes a schedule miss its bug, search again: `npm run bench -- bugs --bugs FILE --schedules 5000 --store`.
 */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { storedSchedules } from "../../../bench/reach/exposing-schedules.ts";
import { MutantRunner } from "../../../bench/reach/mutant-runner.ts";
import { plantBugs } from "../../../bench/reach/mutants.ts";
import { packageFile } from "../../../harness/execution/infra/paths.ts";
import { historyDigest } from "../../../harness/model/history/digest.ts";
import { planFromJson } from "../../../harness/model/plan/plan-from-json.ts";
import type { RunPlan } from "../../../harness/model/plan/run-plan.ts";
import { failsAlike } from "../../../harness/modes/explore/shrinking/counterexample.ts";
import { shrinkSchedule } from "../../../harness/modes/explore/shrinking/shrink-schedule.fixture.ts";
import { sample } from "../../sample.ts";

const BLOCK_RECOVERY = ["reconfigure-changes-nothing", "conflict-outlasts-its-repair"];
const SHRUNK: readonly string[] = sample(
  ["reconfigure-changes-nothing"],
  ["earlier-conflicts-do-not-veto", "reconfigure-changes-nothing"],
);

describe.each(["known-bugs", "service-bugs", "token-bugs", "transfer-bugs"])("%s", (name) => {
  const file = packageFile(`bench/reach/${name}.json`);
  const planted = plantBugs(file);
  const schedules = storedSchedules(file);
  // Only one runner can be open at a time.
  let runner: MutantRunner;
  beforeAll(() => void (runner = new MutantRunner(planted)));
  afterAll(() => runner.close());

  test.each(planted.mutants)("$id is caught, and its schedule passes without the bug", (bug) => {
    const plan = schedules.get(bug.id)!;
    const checker = BLOCK_RECOVERY.includes(bug.id) ? "recovery" : "redis:api";
    const by = name === "known-bugs" ? checker : expect.any(String);

    expect(runner.run(plan, [bug])).toMatchObject(bug.isSafety === true ? { isSafety: true } : { by });
    expect(runner.run(plan, [])).toBeUndefined();
  });

  test.each(planted.mutants.filter(({ id }) => SHRUNK.includes(id)))(
    "the shrunk schedule for $id keeps its finding, replays, and passes without the bug",
    (bug) => {
      const exposing = schedules.get(bug.id)!;
      const first = runner.check(exposing, [bug]);
      const fails = (plan: RunPlan) => failsAlike(runner.check(plan, [bug]), first, undefined);

      const { plan } = shrinkSchedule(exposing, { allow: [], triesMax: 150, fails });
      const stored = planFromJson(JSON.parse(JSON.stringify(plan)), "schedule.json");
      const replayed = runner.check(stored, [bug]);

      expect(plan).not.toEqual(exposing);
      expect(replayed.finding).toMatchObject({
        kind: first.finding!.kind,
        evidence: { code: first.finding!.evidence.code },
      });
      expect(historyDigest(replayed.history)).toBe(historyDigest(runner.check(plan, [bug]).history));
      expect(runner.run(stored, [])).toBeUndefined();
    },
  );
});
