import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { checkSchedule } from "../../../harness/modes/explore/check-schedule.ts";
import { planFromJson } from "../../../harness/model/plan/plan-from-json.ts";
import { checkHygiene } from "../../../harness/verdict/redis/hygiene.ts";

test("a key that was still held when its coordinator closed is not a leak", () => {
  const file = new URL("closed-client.schedule.json", import.meta.url);
  const plan = planFromJson(JSON.parse(readFileSync(file, "utf8")), file.pathname);
  const { history, finding } = checkSchedule(plan);

  expect(checkHygiene(history)).toMatchObject({
    evidence: expect.arrayContaining([expect.objectContaining({ code: "leftover-key" })]),
  });
  expect(finding).toBeUndefined();
});
