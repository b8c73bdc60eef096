/** CI output for a finished search: a summary, and a JUnit case and an annotation for each finding. */
import type { TestCase } from "junit-report-builder";
import { concludedMarkdown, type Conclusion, conclusionLine } from "../../../report/conclusion.ts";
import { EXIT_CODES } from "../../../report/exit-code.ts";
import { causeAndFix, type StoredDiagnosis } from "../../../report/finding-text.ts";
import { annotationLine } from "../../../report/ci/github.ts";
import { newBuilder } from "../../../report/ci/junit.ts";
import { xmlBlock, xmlLine, markdownCode } from "../../../report/text.ts";

export interface SearchReport extends Conclusion {
  /** `10000 schedules of redlock, seed 1`. */
  readonly name: string;
  readonly command: string;
  /** The terminal output with --verbose, apart from the conclusion and timelines. */
  readonly text: string;
  readonly startedAt: string;
  readonly durationMs: number;
  readonly found: SearchFinding | null;
  /** All findings, if there can be several. */
  readonly findings?: readonly SearchFinding[];
}

interface SearchFinding {
  readonly checker: string;
  readonly story: readonly string[];
  readonly cause?: StoredDiagnosis & { readonly code: string };
  readonly diagnoses?: readonly StoredDiagnosis[];
  readonly replay: string;
}

const MS_PER_SECOND = 1000;

export function searchSummary(report: SearchReport): string {
  const text = report.text.split("\n").map((line) => `    ${line}`);
  return concludedMarkdown(report, [markdownCode(report.command), "", ...text].join("\n"));
}

export function searchJunit(report: SearchReport): string {
  const builder = newBuilder().name("redlock-lab");
  const suite = builder.testSuite().name("explore").timestamp(report.startedAt);
  const seconds = Math.round(report.durationMs) / MS_PER_SECOND;
  const testCase = suite.testCase().className("redlock-lab.explore").name(xmlLine(report.name)).time(seconds);
  testCase.property("command", xmlLine(report.command));
  addOutcome(testCase, report);
  testCase.standardOutput(xmlBlock(`${conclusionLine(report)}\n\n${report.text}`));
  for (const found of report.findings?.slice(1) ?? []) {
    const name = xmlLine(`${report.name}: ${found.cause?.code ?? found.checker}`);
    addOutcome(suite.testCase().className("redlock-lab.explore").name(name), { ...report, found });
  }
  return builder.build();
}

export function searchAnnotations({
  name,
  exitCode,
  reason,
  found,
  findings,
}: SearchReport): readonly string[] {
  if (found !== null) {
    return (findings ?? [found]).map((one) => {
      const title = `redlock-lab: ${one.checker} broken by a schedule`;
      return annotationLine({ level: "error", title, message: causesOf(one) });
    });
  }
  if (exitCode === EXIT_CODES.ok) return [];
  return [
    annotationLine({
      level: "warning",
      title: `redlock-lab: ${name}`,
      message: conclusionLine({ exitCode, reason }),
    }),
  ];
}

function addOutcome(testCase: TestCase, { exitCode, reason, found }: SearchReport): void {
  if (found !== null) {
    testCase.failure(
      xmlLine(found.cause?.cause ?? found.story[0] ?? conclusionLine({ exitCode, reason })),
      found.checker,
    );
    testCase.stacktrace(xmlBlock(causesOf(found)));
  } else if (exitCode !== EXIT_CODES.ok)
    testCase.error(xmlLine(conclusionLine({ exitCode, reason })), "inconclusive");
}

function causesOf({ story, cause, diagnoses = [], replay }: SearchFinding): string {
  return [...(cause === undefined ? diagnoses : [cause]).flatMap(causeAndFix), ...story, replay].join("\n");
}
