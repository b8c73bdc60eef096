import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { checkSchedule } from "../../harness/explore/check-schedule.ts";
import { planFromJson } from "../../harness/model/plan/plan-from-json.ts";

test("a write that waited for a reconnect does not end the client-side quarantine of a restarted node", () => {
  const file = new URL("write-after-reconnect.schedule.json", import.meta.url);
  const plan = planFromJson(JSON.parse(readFileSync(file, "utf8")), file.pathname);
  const { finding, history } = checkSchedule(plan);
  const downSeq = history.events.findLast(({ kind }) => kind === "node-down")!.seq;

  expect(history.events.slice(downSeq)).toContainEqual(
    expect.objectContaining({ kind: "key-set", node: "A", cause: "command" }),
  );
  expect(finding).toBeUndefined();
});
