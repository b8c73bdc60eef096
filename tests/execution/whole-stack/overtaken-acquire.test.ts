import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { checkSchedule } from "../../../harness/modes/explore/check-schedule.ts";
import { planFromJson } from "../../../harness/model/plan/plan-from-json.ts";

test("an acquire whose script was denied is not sent again after its own rollback", () => {
  const file = new URL("overtaken-acquire.schedule.json", import.meta.url);
  const plan = planFromJson(JSON.parse(readFileSync(file, "utf8")), file.pathname);
  const { finding, history } = checkSchedule(plan);
  const keysOf = (kind: "key-set" | "key-deleted") =>
    history.events
      .flatMap((event) => (event.kind === kind ? [event] : []))
      .filter(({ resource }) => resource === "orders")
      .map(({ node, value }) => `${node} ${value}`)
      .sort();

  expect(keysOf("key-set")).not.toEqual([]);
  expect(keysOf("key-deleted")).toEqual(keysOf("key-set"));
  expect(finding).toBeUndefined();
});
