import { describe, expect, test } from "vitest";
import { checkerResults, invalid, runResult } from "../../verdict/run-result.fixture.ts";
import type { LabReport, RunResult } from "../../verdict/run-result.ts";
import { concludedMarkdown, concludeRuns } from "../conclusion.ts";
import { summaryBlocks } from "./summary-markdown.ts";

const summaryMarkdown = (report: LabReport) => concludedMarkdown(concludeRuns(report), summaryBlocks(report));

const reportOf = (...runs: RunResult[]): LabReport => ({
  version: 1,
  command: "redlock-lab run",
  startedAt: "2026-01-01T00:00:00.000Z",
  durationMs: 4200,
  exitCode: 0,
  interrupted: false,
  runs,
  thresholds: [],
});

describe("summaryMarkdown", () => {
  test("the table comes first and every row has as many cells as the heading", () => {
    const text = summaryMarkdown(reportOf(runResult(), runResult({ scenario: "S01", checkers: [] })));
    const rows = text.split("\n").filter((line) => line.startsWith("|"));

    expect(new Set(rows.map((row) => row.split("|").length)).size).toBe(1);
    expect(rows).toHaveLength(4);
    expect(text.indexOf("|")).toBeLessThan(text.indexOf("<details"));
  });

  test("thresholds come before the table", () => {
    const threshold = { name: "max-p99-ms", limitMs: 30, worst: null, outcome: "unmeasured" } as const;
    const text = summaryMarkdown({ ...reportOf(runResult()), thresholds: [threshold] });

    expect(text.indexOf("- ❔ p99")).toBeGreaterThan(0);
    expect(text.indexOf("- ❔ p99")).toBeLessThan(text.indexOf("|"));
  });

  test("an unexpected violation is bold and expanded, with its replay command", () => {
    const checkers = checkerResults({ declared: invalid("W1 and W2 both believed") });
    const text = summaryMarkdown(reportOf(runResult({ outcome: "violated", checkers })));

    expect(text).toContain("| **failed** |");
    expect(text).toMatch(
      /<details open>\n<summary>.*\n\n {4}npx --no-install redlock-lab run S16 --variant plain/,
    );
    expect(text).toContain("- declared: W1 and W2 both believed");
  });

  test("text from a run cannot break the table or inject HTML", () => {
    const text = summaryMarkdown(reportOf(runResult({ variant: "a|b", reason: "<script>\n| x" })));

    expect(text).toContain("a\\|b");
    expect(text).toContain("&#60;script&#62; | x");
    expect(text).not.toContain("<script>");
  });

  test("skipped runs are counted and listed apart, with their reasons", () => {
    const skipped = runResult({ scenario: "S07", outcome: "skipped", reason: "It needs Linux." });
    const text = summaryMarkdown(reportOf(runResult(), skipped));

    expect(text).toMatch(/^\*\*Passed \(exit code 0\): 1 run passed and 1 was skipped\./);
    expect(text.match(/.*S07.*/g)).toEqual(["| S07 | plain | It needs Linux. |"]);
  });

  test("among many runs, only a failure gets details", () => {
    const text = summaryMarkdown(
      reportOf(...Array.from({ length: 30 }, () => runResult()), runResult({ outcome: "violated" })),
    );

    expect(text.match(/<details.*/g)).toEqual(["<details open>"]);
    expect(text).toContain("details of 30 runs");
  });

  test("an interrupted command says so", () => {
    expect(summaryMarkdown({ ...reportOf(runResult()), exitCode: 130, interrupted: true })).toContain(
      "Inconclusive (exit code 130): The command was interrupted.",
    );
  });
});
