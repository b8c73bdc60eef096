/** The result of an exploration, as data and text. */
import type { BackendName } from "../../backends/backend.ts";
import type { Allowance } from "../../model/plan/allowance.ts";
import type { Counterexample } from "../../explore/counterexample.ts";
import type { Tally } from "../../explore/explore-range.ts";
import { type Severity, SEVERITY_NOUNS } from "../../model/severity.ts";
import { EXIT_CODES, mostSevere } from "../../report/exit-code.ts";
import { causeAndFix, type StoredDiagnosis } from "../../report/explain.ts";
import { textTable } from "../../report/table.ts";
import { countText, paragraphs, plainText, WIDTH_DEFAULT, wrapLines } from "../../report/text.ts";
import type { Shard } from "../../runner/lab-request.ts";
import { diagnose } from "../../systems/redis/checkers/diagnosis.ts";

export const EXPLORE_SCHEMA = "redlock-lab/explore/1";

/** Everything that decides what an exploration finds. */
export interface ExploreParameters {
  readonly labVersion: string;
  /** Absent: the simulation. */
  readonly backend?: BackendName;
  readonly seed: string;
  readonly schedules: number;
  readonly allow: readonly Allowance[];
  readonly strategy: string;
  readonly faultsMax: number;
  readonly nodeCount?: 1;
  readonly failOn?: Severity;
}

export interface ExploreReport {
  readonly schema: typeof EXPLORE_SCHEMA;
  readonly command: string;
  readonly question: ExploreParameters;
  readonly shards: readonly Shard[];
  readonly durationMs: number;
  readonly interrupted: boolean;
  readonly tally: Tally;
  readonly found: Found | null;
  readonly exitCode: number;
}

export interface Found {
  readonly index: number;
  readonly kind: "unsafe" | "late" | "unchecked";
  readonly checker: string;
  /** The code and kind of the evidence. Absent in reports of earlier versions. */
  readonly code?: string;
  readonly severity?: Severity;
  readonly digest: string;
  /** `null` if it was shrunk on real servers. */
  readonly isDeterministic: boolean | null;
  readonly faults: { readonly before: number; readonly after: number };
  readonly triesCount: number;
  readonly story: readonly string[];
  /** Absent in reports of earlier versions. */
  readonly diagnoses?: readonly StoredDiagnosis[];
  /** The run's folder, relative to the results folder. */
  readonly folder: string;
  readonly replay: string;
  /** A whole-stack finding has one of these two: the command for real servers, or why they cannot run it. */
  readonly replayOnServers?: string;
  readonly whyNotOnServers?: string;
  /** The folder of the schedule for real servers, if that differs from the shrunk one. */
  readonly folderForServers?: string;
}

/** The counterexample's folder and replay command. */
export interface FoundPlace {
  readonly folder: string;
  readonly replay: string;
}

export function foundFrom(index: number, counterexample: Counterexample, place: FoundPlace): Found {
  const { finding, digest, isDeterministic, faultCountBefore, triesCount, causes, plan } = counterexample;
  return {
    index,
    kind: finding.kind,
    checker: finding.checker,
    code: finding.evidence.code ?? finding.checker,
    severity: finding.evidence.severity ?? "bug",
    digest,
    isDeterministic,
    faults: { before: faultCountBefore, after: plan.faults.length },
    triesCount,
    story: causes,
    diagnoses: diagnose(counterexample.checked.history, plan),
    ...place,
  };
}

export function exploreExitCode(report: Pick<ExploreReport, "tally" | "found" | "interrupted">): number {
  // A search without any contention proves nothing.
  return searchExitCode(report, report.tally.vacuousCount < report.tally.scheduleCount);
}

export function searchExitCode(
  { found, interrupted }: Pick<ExploreReport, "found" | "interrupted">,
  isConclusive: boolean,
): number {
  const codes: number[] = [];
  if (interrupted) codes.push(EXIT_CODES.interrupted);
  if (found?.isDeterministic === false) codes.push(EXIT_CODES.nonDeterministic);
  if (found?.kind === "unsafe") codes.push(EXIT_CODES.safety);
  if (found?.kind === "late") codes.push(EXIT_CODES.liveness);
  if (found?.kind === "unchecked" || !isConclusive) codes.push(EXIT_CODES.inconclusive);
  return mostSevere(codes);
}

export function exploreText(report: ExploreReport): string {
  const { tally, question, durationMs, found } = report;
  const perSecond = (tally.scheduleCount / Math.max(1, durationMs)) * 1000;
  const lifted =
    question.allow.length === 0 ? "within its assumptions" : `with ${question.allow.join(", ")} allowed`;
  return paragraphs([
    wrapLines(
      `${countText(tally.scheduleCount, "schedule")} of ${question.strategy} ${lifted}${question.backend === undefined ? "" : ` on ${question.backend}`}, seed ${question.seed}: ${rateText(perSecond)} per second; ${tally.vacuousCount} had no contention.`,
      WIDTH_DEFAULT,
    ),
    coverageLines(tally),
    found === null ? [verdictLine(report)] : foundLines(found, `Schedule ${found.index}`),
  ]);
}

function verdictLine({ tally, interrupted, question }: ExploreReport): string {
  if (interrupted) return "Interrupted. No violation found so far.";
  if (tally.vacuousCount === tally.scheduleCount) return "Inconclusive: no schedule had contention.";
  return question.failOn === undefined ? "No violation found." : nothingFound(question.failOn);
}

export function nothingFound(failOn: Severity): string {
  const sentences = {
    bug: "No bug found. Missing safeguards and limits were allowed.",
    safeguard: "No bug or missing safeguard found. Limits were allowed.",
    limit: "No violation found.",
  };
  return sentences[failOn];
}

function coverageLines({ faults }: Tally): readonly string[] {
  const rows = Object.entries(faults).toSorted(([left], [right]) => (left < right ? -1 : 1));
  if (rows.length === 0) return ["No fault was applied."];
  const cells = rows.map(([kind, { applied, relevant }]) => [kind, String(applied), String(relevant)]);
  return textTable([["fault", "applied", "affected a lock"], ...cells], { right: [1, 2] });
}

export function foundLines(found: Found, subject: string): readonly string[] {
  const { kind, checker, code, severity, faults, triesCount, story, diagnoses = [], replay } = found;
  const result = kind === "unchecked" ? "got no verdict from" : "failed";
  const shrunk = `Shrunk from ${countText(faults.before, "fault")} to ${faults.after} in ${countText(triesCount, "attempt")}`;
  const evidence =
    kind === "unchecked" || severity === undefined ? "" : ` (${code ?? ""}: ${SEVERITY_NOUNS[severity]})`;
  return [
    ...wrapLines(
      `${subject} ${result} the "${checker}" checker${evidence}. ${shrunk}; ${reproducibility(found)}.`,
      WIDTH_DEFAULT,
    ),
    "",
    ...textTable(
      story.map((cause) => ["-", cause]),
      { width: WIDTH_DEFAULT },
    ),
    ...diagnoses.flatMap(causeAndFix).flatMap((line) => wrapLines(line, WIDTH_DEFAULT)),
    "",
    `Replay: ${plainText(replay)}`,
    ...(found.replayOnServers === undefined ? [] : [`On real servers: ${plainText(found.replayOnServers)}`]),
    ...(found.whyNotOnServers === undefined
      ? []
      : wrapLines(`Real servers cannot replay it: ${found.whyNotOnServers}`, WIDTH_DEFAULT)),
  ];
}

function reproducibility({ isDeterministic, digest }: Found): string {
  if (isDeterministic === null) return "it reproduces on real servers";
  return isDeterministic ? `two replays gave digest ${digest}` : "two replays DIFFERED";
}

/** Real servers run less than one schedule per second. */
function rateText(perSecond: number): string {
  return perSecond < 10 ? perSecond.toFixed(1) : String(Math.round(perSecond));
}
