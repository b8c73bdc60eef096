/** GitHub Actions output: one annotation per violated checker, and a size-limited summary. */
import type { Evidence } from "../../verdict/checker.ts";
import { type RecordPlace, recordText } from "../../evidence/logs/places.ts";
import { unexpectedFindings } from "../../verdict/violations.ts";
import type { RunOutcome, RunResult, ThresholdResult, LabReport } from "../../verdict/run-result.ts";
import { plainText } from "../text.ts";
import { thresholdSentence } from "../threshold.ts";

type Level = "error" | "warning";

interface Annotation {
  readonly level: Level;
  readonly title: string;
  readonly message: string;
  readonly place?: RecordPlace | undefined;
}

/** GitHub shows no more than ten of a kind for a step. */
const EACH_LEVEL_MAX = 10;

const OTHER_OUTCOMES: readonly (readonly [RunOutcome, Level, string])[] = [
  ["infrastructure", "error", "server, port or program unavailable"],
  ["non-deterministic", "error", "non-deterministic replay"],
  ["not-reproduced", "warning", "an expected violation did not occur"],
  ["inconclusive", "warning", "inconclusive"],
];

/** Returns workflow commands, each to be printed on its own line. */
export function githubAnnotations({
  runs,
  thresholds,
}: Pick<LabReport, "runs" | "thresholds">): readonly string[] {
  const all = [...findingAnnotations(runs), ...outcomeAnnotations(runs), ...thresholdAnnotations(thresholds)];
  return (["error", "warning"] as const).flatMap((level) =>
    all
      .filter((annotation) => annotation.level === level)
      .slice(0, EACH_LEVEL_MAX)
      .map(annotationLine),
  );
}

/** One line of a workflow's log that GitHub turns into an annotation. */
export function annotationLine({ level, title, message, place }: Annotation): string {
  const where = place === undefined ? "" : `file=${escapeProperty(place.file)},line=${place.line},`;
  return `::${level} ${where}title=${escapeProperty(title)}::${escapeMessage(message)}`;
}

function findingAnnotations(runs: readonly RunResult[]): readonly Annotation[] {
  const firsts = new Map<string, { readonly run: RunResult; readonly evidence: Evidence; count: number }>();
  for (const run of runs) {
    if (run.outcome !== "violated" && run.outcome !== "late") continue;
    for (const { checker, evidence } of unexpectedFindings(run)) {
      const first = firsts.get(checker);
      if (first === undefined) firsts.set(checker, { run, evidence: evidence[0], count: 1 });
      else first.count++;
    }
  }
  return [...firsts].map(
    ([
      checker,
      {
        run,
        evidence: { sentence, records = [] },
        count,
      },
    ]) => ({
      level: "error",
      title: `redlock-lab: ${checker} broken in ${nameOf(run)}`,
      message: [sentence + andMore(count), ...records.map(recordText), run.replay].map(plainText).join("\n"),
      place: records.find(({ file }) => file !== "-"),
    }),
  );
}

function outcomeAnnotations(runs: readonly RunResult[]): readonly Annotation[] {
  return OTHER_OUTCOMES.flatMap(([outcome, level, what]) => {
    const concerned = runs.filter((run) => run.outcome === outcome);
    const [first] = concerned;
    if (first === undefined) return [];
    const message = `${nameOf(first)}: ${plainText(first.reason)}${andMore(concerned.length)}\n${plainText(first.replay)}`;
    return [{ level, title: `redlock-lab: ${what}`, message }];
  });
}

function thresholdAnnotations(thresholds: readonly ThresholdResult[]): readonly Annotation[] {
  return thresholds
    .filter(({ outcome }) => outcome !== "kept")
    .map((result) => ({
      level: result.outcome === "breached" ? "error" : "warning",
      title: `redlock-lab: --${result.name} ${result.outcome}`,
      message: thresholdSentence(result),
    }));
}

function nameOf({ scenario, variant }: RunResult): string {
  return `${scenario} ${variant}`;
}

function andMore(count: number): string {
  return count === 1 ? "" : ` (and in ${count - 1} more runs)`;
}

function escapeMessage(text: string): string {
  return text.replaceAll("%", "%25").split("\n").map(plainText).join("%0A");
}

function escapeProperty(text: string): string {
  return escapeMessage(plainText(text)).replaceAll(":", "%3A").replaceAll(",", "%2C");
}

const REST = "\n\nThe rest is in summary.md of the results.\n";

/**
 * Cuts Markdown at a line to fit `bytesMax` bytes of UTF-8, including a note. Returns "" if the note does not
 * fit.
 */
export function cutMarkdown(text: string, bytesMax: number): string {
  if (bytesOf(text) <= bytesMax) return text;
  let kept = "";
  let left = bytesMax - bytesOf(REST);
  if (left < 0) return "";
  for (const line of text.split("\n")) {
    left -= bytesOf(line) + 1;
    if (left < 0) break;
    kept += `${line}\n`;
  }
  return withoutOpenFold(kept) + REST;
}

/** An unclosed details element would hide the note. */
function withoutOpenFold(text: string): string {
  const start = text.lastIndexOf("<details");
  return start > text.lastIndexOf("</details>") ? text.slice(0, start) : text;
}

function bytesOf(text: string): number {
  return new TextEncoder().encode(text).length;
}
