/** The test cases of runs and of limits: one suite for each scenario, and one case for each run. */
import { headlineText, findingText } from "../finding-text.ts";
import { recordText } from "../../evidence/logs/places.ts";
import type { Evidence } from "../../verdict/checker.ts";
import {
  type LabReport,
  RUN_FILES,
  runFolder,
  type RunOutcome,
  type RunResult,
  type ThresholdResult,
} from "../../verdict/run-result.ts";
import { unexpectedViolations } from "../../verdict/violations.ts";
import { coverageOf } from "../coverage.ts";
import { diagnosisLines } from "../explain.ts";
import { type Finding, failingCauses } from "../../verdict/findings.ts";
import { plainText } from "../text.ts";
import { thresholdSentence } from "../threshold.ts";
import type { Annotation, Problem, TestCase } from "./test-case.ts";
import { isGuardOff, runName, UNGUARDED_NAME } from "../../model/locks/lock-names.ts";

/** Something that was judged like a run, such as a capture. */
export interface Judged
  extends Pick<
    RunResult,
    "scenario" | "title" | "variant" | "repetition" | "backend" | "outcome" | "reason" | "replay"
  > {
  readonly plan?: RunResult["plan"];
  /** The evidence that failed it, by checker. */
  readonly violations: readonly {
    readonly checker: string;
    readonly evidence: readonly Pick<Evidence, "sentence" | "records">[];
  }[];
  /** The causes and their fixes. */
  readonly causes: readonly string[];
}

const WITHOUT_VERDICT: Readonly<Partial<Record<RunOutcome, Pick<Annotation, "level" | "title">>>> = {
  infrastructure: { level: "error", title: "server, port or program unavailable" },
  "non-deterministic": { level: "error", title: "non-deterministic replay" },
  "not-reproduced": { level: "warning", title: "an expected violation did not occur" },
  inconclusive: { level: "warning", title: "inconclusive" },
};

/** @param resultsFolder the folder of the runs' files, as a reader of the XML will find it, if any were written. */
export function runCases(
  { runs, thresholds }: Pick<LabReport, "runs" | "thresholds">,
  resultsFolder?: string,
): readonly TestCase[] {
  return [
    ...runs.map((run) => runCase(run, resultsFolder && `${resultsFolder}/${runFolder(run)}`)),
    ...thresholds.map(thresholdCase),
  ];
}

function runCase(run: RunResult, folder: string | undefined): TestCase {
  const violations = run.outcome === "violated" || run.outcome === "late" ? unexpectedViolations(run) : [];
  const judged = judgedCase({ ...run, violations, causes: violations.length > 0 ? diagnosisLines(run) : [] });
  const lock = isGuardOff(run) ? [`This run tests ${UNGUARDED_NAME}.`] : [];
  const output = [run.reason, ...lock, ...(run.notes ?? []), `replay: ${run.replay}`].map(plainText);
  if (run.events.length > 0 && folder !== undefined)
    output.push(`[[ATTACHMENT|${folder}/${RUN_FILES.history}]]`);
  return {
    ...judged,
    annotations: [
      ...(violations.length > 0 ? failingCauses(run).flatMap(annotationAtLine) : []),
      ...judged.annotations,
    ],
    durationMs: run.durationMs,
    properties: propertiesOf(run, folder),
    output: output.join("\n"),
    ...(judged.problem?.kind === "error" && {
      problem: { ...judged.problem, detail: run.stagings.join("\n") },
    }),
  };
}

/** GitHub shows it beside the line in a pull request. */
function annotationAtLine(finding: Finding): readonly Annotation[] {
  const { place, ...rest } = finding;
  if (place === undefined) return [];
  return [{ level: "error", title: headlineText(finding), lines: findingText(rest), place }];
}

export function judgedCase(judged: Judged): TestCase {
  const { scenario, title, variant, repetition, backend, outcome, reason, replay } = judged;
  return {
    suite: `${scenario} ${title}`,
    className: `redlock-lab.${scenario}`,
    name: `${variant} #${repetition} on ${backend}`,
    properties: [
      ["replay", replay],
      ["outcome", outcome],
    ],
    problem: problemOf(judged),
    output: [reason, `replay: ${replay}`].map(plainText).join("\n"),
    annotations: annotationsOf(judged),
  };
}

function problemOf({ outcome, reason, violations, causes }: Judged): Problem | undefined {
  if (outcome === "matched") return undefined;
  if (outcome !== "violated" && outcome !== "late")
    return { kind: outcome === "skipped" ? "skipped" : "error", type: outcome, message: reason };
  const [first] = violations;
  const sentences = violations.flatMap(({ checker, evidence }) =>
    evidence.map(({ sentence }) => `${checker}: ${sentence}`),
  );
  return {
    kind: "failure",
    type: first?.checker ?? outcome,
    message: first?.evidence[0]?.sentence ?? reason,
    detail: [...sentences, ...causes].join("\n"),
  };
}

function annotationsOf(judged: Judged): readonly Annotation[] {
  const { outcome, reason, replay, violations } = judged;
  const name = runName(judged);
  const undecided = WITHOUT_VERDICT[outcome];
  if (undecided !== undefined)
    return [{ ...undecided, group: outcome, lines: [`${name}: ${reason}`, replay] }];
  return violations.map(({ checker, evidence: [{ sentence, records = [] } = { sentence: "" }] }) => ({
    level: "error",
    title: `${checker} broken in ${name}`,
    group: checker,
    lines: [sentence, ...records.map(recordText), replay],
    place: records.find(({ file }) => file !== "-"),
  }));
}

function propertiesOf(run: RunResult, folder: string | undefined): TestCase["properties"] {
  const { nodeCount = "", quorum = "", ttlMs = "" } = run.plan?.settings ?? {};
  const coverage = Object.entries(coverageOf(run)).map(
    ([name, count]) => [`coverage.${name}`, String(count)] as const,
  );
  return [
    ["seed", run.seed],
    [
      "schedule",
      run.plan === undefined || folder === undefined ? "none: not run" : `${folder}/${RUN_FILES.schedule}`,
    ],
    ["replay", run.replay],
    ["nodes", String(nodeCount)],
    ["quorum", String(quorum)],
    ["ttlMs", String(ttlMs)],
    ["outcome", run.outcome],
    ["stagings", String(run.stagings.length)],
    ...coverage,
  ];
}

function thresholdCase(result: ThresholdResult): TestCase {
  const { name, limitMs, worst, outcome } = result;
  const message = thresholdSentence(result);
  const problems = {
    kept: undefined,
    breached: { kind: "failure", type: name, message },
    unmeasured: { kind: "error", type: "inconclusive", message },
  } as const;
  const level = outcome === "breached" ? "error" : "warning";
  return {
    suite: "thresholds",
    className: "redlock-lab.thresholds",
    name,
    properties: [
      ["limitMs", String(limitMs)],
      ["measuredMs", String(worst?.measuredMs ?? "not measured")],
    ],
    problem: problems[outcome],
    annotations: outcome === "kept" ? [] : [{ level, title: `--${name} ${outcome}`, lines: [message] }],
  };
}
