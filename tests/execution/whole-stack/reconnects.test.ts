import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { checkSchedule } from "../../../harness/modes/explore/check-schedule.ts";
import { planFromJson } from "../../../harness/model/plan/plan-from-json.ts";

function play(name: string) {
  const file = new URL(`${name}.schedule.json`, import.meta.url);
  return checkSchedule(planFromJson(JSON.parse(readFileSync(file, "utf8")), file.pathname));
}

test("a call that ends an idle pause gets the vote of a server that has restarted meanwhile", {
  tags: "extended",
}, () => {
  const { finding, history } = play("call-ends-idle-pause");

  expect(history.events).toContainEqual(expect.objectContaining({ kind: "acquire-granted", worker: "W2" }));
  expect(finding).toBeUndefined();
});

test("/drop-in leaves no timer if it quits while a client with an unanswered delete is reconnecting", () => {
  const { finding, history } = play("quit-while-reconnecting");

  expect(history.events.at(-1)).not.toHaveProperty("error");
  expect(finding).toBeUndefined();
});
