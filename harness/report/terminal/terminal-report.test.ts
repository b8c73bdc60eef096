import { expect, test } from "vitest";
import { runResult, s14Result } from "../../verdict/run-result.fixture.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { diagnoseRun } from "../../verdict/findings.ts";
import { terminalReport } from "./terminal-report.ts";
import { PLAIN_PALETTE } from "../text.ts";

const report = (run: RunResult, omitsCauses = false): string =>
  terminalReport([run], { width: 200, ascii: false, palette: PLAIN_PALETTE, omitsCauses });

test("a scenario's description is labelled, so that it does not read as a finding", () => {
  const title = "Release deletes without comparing";

  expect(report(runResult({ title }))).toContain(`\nScenario: ${title}.`);
  expect(report(runResult({ title: "Stored history", plan: undefined, outcome: "inconclusive" }))).toContain(
    "\nStored history.",
  );
});

test("a run is explained only if no finding is printed", () => {
  expect(report(s14Result())).toContain(`: ${diagnoseRun(s14Result())[0]?.cause}.\n`);
  expect(report(s14Result())).not.toContain("=> ");
  expect(report(s14Result(), true)).toContain("=> ");
});
