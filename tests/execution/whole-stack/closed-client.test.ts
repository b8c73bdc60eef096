import { expect, test } from "vitest";
import { checkSchedule } from "../../../harness/modes/explore/check-schedule.ts";
import { generateSchedule } from "../../../harness/modes/explore/schedules/generate-schedule.ts";
import { checkHygiene } from "../../../harness/verdict/redis/hygiene.ts";

test("a key that was still held when its coordinator closed is not a leak", () => {
  const options = { seed: "year-end", allow: [], faultsMax: 6, strategy: "coordinator" };
  const { history, finding } = checkSchedule(generateSchedule(17_464, options));

  expect(checkHygiene(history)).toMatchObject({
    evidence: expect.arrayContaining([expect.objectContaining({ code: "leftover-key" })]),
  });
  expect(finding).toBeUndefined();
});
