import { expect, test } from "vitest";
import { simulate } from "../../execution/simulation/engine/simulated-run.ts";
import type { History } from "../../model/history/history.ts";
import { formatHistory } from "../../model/history/jsonl.ts";
import { planWith } from "../../runner/runner.fixture.ts";
import { checkLog } from "./check-log.ts";
import { readLog } from "./history/read-log.ts";
import { LogFile } from "./reading/log-file.ts";

const { header, events } = simulate({ ...planWith(), faults: [] });

function outcomeOf(history: History): string {
  const file = new LogFile("history.jsonl");
  file.write(Buffer.from(formatHistory(history)));
  return checkLog(readLog([file]), { only: ["declared", "actual"] }).outcome;
}

test("a history of the lab passes only if it is whole", () => {
  const cutOutcomes = events.map((_, count) => outcomeOf({ header, events: events.slice(0, count + 1) }));

  expect(cutOutcomes).toEqual([...events.slice(1).map(() => "inconclusive"), "matched"]);
});

test("a user's own history needs no run-ended", () => {
  expect(outcomeOf({ header: { ...header, backend: "own" }, events: events.slice(0, -1) })).toBe("matched");
});
