/** How `npm run bench:fixes` counts a fix. */
import { expect, test } from "vitest";
import { outcomeOf } from "../../bench/fixes/outcome.ts";
import type { Score } from "../../bench/scorecard/results.ts";

const CLEAN: Score = { findings: [], gaps: [] };
const REFUSED: Score = { findings: [], gaps: ["exit code 64"] };
const found = (code: string, severity = "bug"): Score => ({
  findings: [{ code, severity, cause: "", command: "explore" }],
  gaps: [],
});

test.for([
  ["only the old version has the finding", "caught", found("overwrite"), found("no-expiry")],
  ["both versions have the finding", "missed", found("overwrite"), found("overwrite")],
  ["the finding is about another bug", "missed", found("no-expiry"), CLEAN],
  ["the lab calls the bug a limit", "missed", found("overwrite", "limit"), CLEAN],
  ["the new version could not run", "inconclusive", found("overwrite"), REFUSED],
] as const)("if %s, the outcome is %s", ([, outcome, broken, fixed]) => {
  expect(outcomeOf(["overwrite"], { broken, fixed })).toBe(outcome);
});
