import { fc, test } from "@fast-check/vitest";
import { describe, expect } from "vitest";
import { githubAnnotations } from "./github.ts";
import { runCases } from "./run-cases.ts";
import { checkerResults, invalid, runResult } from "../../verdict/run-result.fixture.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { plainText } from "../text.ts";

const violated = (differences: Partial<RunResult> = {}) =>
  runResult({
    outcome: "violated",
    checkers: checkerResults({ declared: invalid("W1 and W2 both believed") }),
    ...differences,
  });
const annotationsOf = (...runs: readonly RunResult[]) =>
  githubAnnotations(runCases({ runs, thresholds: [] }));

function annotationLine(title: string, message: string): string {
  const annotations = [{ level: "error", title, lines: message.split("\n") }] as const;
  return githubAnnotations([{ suite: "", className: "", name: "", properties: [], annotations }])[0]!;
}

/** As GitHub's runner does: the percent sign last. */
const readBack = (text: string) =>
  text
    .replaceAll("%0D", "\r")
    .replaceAll("%0A", "\n")
    .replaceAll("%3A", ":")
    .replaceAll("%2C", ",")
    .replaceAll("%25", "%");

describe("githubAnnotations", () => {
  test("a matched run has no annotation", () => {
    expect(annotationsOf(runResult(), runResult({ outcome: "skipped" }))).toEqual([]);
  });

  test("each violated checker produces one error, with the first replay command", () => {
    expect(annotationsOf(violated(), violated({ repetition: 2 }), violated({ scenario: "S17" }))).toEqual([
      "::error title=redlock-lab%3A declared broken in S16 plain::W1 and W2 both believed (and in 2 more runs)" +
        "%0Anpx --no-install redlock-lab run S16 --variant plain --backend local --seed 7",
    ]);
  });

  test("an expected violation has no annotation", () => {
    const checkers = checkerResults({ stale: invalid("old") }, { stale: "invalid" });
    expect(annotationsOf(violated({ checkers }))).toEqual([]);
  });

  test.each([
    ["infrastructure", "error"],
    ["non-deterministic", "error"],
    ["not-reproduced", "warning"],
    ["inconclusive", "warning"],
  ] as const)("%s is one %s", (outcome, level) => {
    const run = runResult({ outcome, reason: "port 7001 is taken" });
    const [line, ...rest] = annotationsOf(run, run);
    expect(rest).toEqual([]);
    expect(line).toMatch(
      new RegExp(`^::${level} title=redlock-lab%3A .*port 7001 is taken \\(and in 1 more runs\\)`),
    );
  });

  test("a breached limit is an error, an unmeasured one a warning", () => {
    const cases = runCases({
      runs: [],
      thresholds: [
        { name: "max-p99-ms", limitMs: 30, worst: null, outcome: "unmeasured" },
        {
          name: "max-recovery-ms",
          limitMs: 30,
          worst: { measuredMs: 31, where: "S20 plain", sampleCount: 1 },
          outcome: "breached",
        },
        {
          name: "max-p99-ms",
          limitMs: 30,
          worst: { measuredMs: 3, where: "S20 plain", sampleCount: 1 },
          outcome: "kept",
        },
      ],
    });
    expect(githubAnnotations(cases).map((line) => line.split("::")[1])).toEqual([
      "error title=redlock-lab%3A --max-recovery-ms breached",
      "warning title=redlock-lab%3A --max-p99-ms unmeasured",
    ]);
  });
});

describe("an annotation", () => {
  test("removes terminal and bidirectional controls", () => {
    const text = "a\u001b[2Jb\u0007c\u202ed";
    expect(annotationLine(text, text)).toBe("::error title=redlock-lab%3A a [2Jb c d::a [2Jb c d");
  });

  test.prop([fc.string({ unit: "binary" }), fc.string({ unit: "binary" })])(
    "is one line that no text can end or add a property to",
    (title, message) => {
      const line = annotationLine(title, message);
      expect(line).not.toMatch(/[\p{Cc}\p{Bidi_Control}]/u);
      const property = line.slice("::error title=".length, line.indexOf("::", 2));
      expect(property).not.toMatch(/[:,]/);
      expect(readBack(property)).toBe(plainText(`redlock-lab: ${title}`));
      expect(readBack(line.slice(line.indexOf("::", 2) + 2))).toBe(
        message.split("\n").map(plainText).join("\n"),
      );
    },
  );
});
