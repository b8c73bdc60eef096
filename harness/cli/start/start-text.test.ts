import { expect, test } from "vitest";
import { runResult } from "../../verdict/run-result.fixture.ts";
import { comparisonLines } from "../../report/article/article-report.ts";
import { pausedHolderLines } from "./start-text.ts";

const undecided = runResult({
  scenario: "S01",
  variant: "fenced",
  outcome: "inconclusive",
  reason: "The pause came too late.",
  replay: "redlock-lab run S01",
});

test("a run without a verdict is not shown as a fix that worked", () => {
  const text = comparisonLines([undecided], 80).join("\n");

  expect(text).toMatch(/Paused holder +not run +not run +Fencing: no verdict/);
  expect(text).toContain("The pause came too late.\n  redlock-lab run S01");
});

test("the paused holder's story is told only if both runs showed it", () => {
  const text = pausedHolderLines([undecided]).join("\n");

  expect(text).toContain("The pause came too late.");
  expect(text).not.toContain("rejects");
});
