/** The result of an exploration, as data and text. */
import { z } from "zod";
import { BACKEND_NAMES } from "../../../execution/backends/backend.ts";
import { listText } from "../../../model/list-text.ts";
import { allowanceOf } from "../../../model/plan/allowance.ts";
import type { Counterexample } from "../shrinking/counterexample.ts";
import type { Tally } from "../explore-range.ts";
import type { DataOf } from "../../../model/plan/plan-schema.ts";
import { isAtLeast, SEVERITIES, type Severity, SEVERITY_NOUNS } from "../../../model/severity.ts";
import { EXIT_CODES, mostSevere } from "../../../report/exit-code.ts";
import {
  findingLines,
  followersText,
  harmText,
  onlyFollows,
  type StoredDiagnosis,
} from "../../../report/finding-text.ts";
import { textTable } from "../../../report/table.ts";
import { countText, paragraphs, plainText, WIDTH_DEFAULT, wrapLines } from "../../../report/text.ts";
import { diagnose } from "../../../verdict/causes/diagnosis.ts";
import { storyOf } from "../../../verdict/causes/story/story.ts";
import { SUBFOLDER } from "../../../report/results/stored-results.ts";

export const EXPLORE_SCHEMA = "redlock-lab/explore/1";

const count = z.int().min(0);
const severity = z.enum(SEVERITIES).exactOptional();

/** Everything that decides what an exploration finds. */
const PARAMETERS = z.object({
  labVersion: z.string(),
  /** Absent: the simulation. */
  backend: z.enum(BACKEND_NAMES).exactOptional(),
  seed: z.string(),
  schedules: count,
  allow: z.array(z.string().transform(allowanceOf)),
  strategy: z.string(),
  faultsMax: count,
  nodeCount: count.exactOptional(),
  /** The measured numbers of nodes that the lock accepts. */
  nodeCounts: z.array(count).readonly().exactOptional(),
  /** The measured lease of a lock that does not follow the TTL. */
  leaseMs: count.exactOptional(),
  /** The lock was measured to let a rival in long before its key expires. */
  keyOutlivesLease: z.literal(true).exactOptional(),
  /** The lock was measured to keep two resources apart. */
  severalResources: z.literal(true).exactOptional(),
  failOn: severity,
  first: z.literal(true).exactOptional(),
});

const CAUSE = z.object({
  code: z.string(),
  cause: z.string(),
  fix: z.string(),
  isProven: z.boolean().exactOptional(),
  commands: z.array(z.string()).exactOptional(),
});

/** Reports of earlier versions lack `code`, `severity` and `diagnoses`. */
export const FOUND = z.object({
  index: count,
  kind: z.enum(["unsafe", "late", "unchecked"]),
  checker: z.string(),
  code: z.string().exactOptional(),
  severity,
  /** The cause that this schedule was shrunk to, if the search looked for every cause. */
  cause: CAUSE.extend({
    severity: z.enum(SEVERITIES),
    seqs: z.array(z.int()).exactOptional(),
  }).exactOptional(),
  /** The harm in a few words. */
  headline: z.string().exactOptional(),
  digest: z.string(),
  /** `null` if it was shrunk on real servers. */
  isDeterministic: z.boolean().nullable(),
  faults: z.object({ before: count, after: count }),
  triesCount: count,
  story: z.array(z.string()),
  /** The calls, commands and faults behind the evidence, if the search did not look for every cause. */
  steps: z.array(z.string()).readonly().exactOptional(),
  diagnoses: z
    .array(CAUSE.extend({ kind: z.enum(["bug", "limit"]), severity, seqs: z.array(z.int()) }))
    .exactOptional(),
  /** The run's folder, relative to the results folder. */
  folder: SUBFOLDER,
  replay: z.string(),
  /** A whole-stack finding has one of these two: the command for real servers, or why they cannot run it. */
  replayOnServers: z.string().exactOptional(),
  whyNotOnServers: z.string().exactOptional(),
  /** The folder of the schedule for real servers, if that differs from the shrunk one. */
  folderForServers: z
    .string()
    .regex(/^[\w-]+$/)
    .exactOptional(),
});

export const EXPLORE_REPORT = z.object({
  schema: z.literal(EXPLORE_SCHEMA),
  command: z.string(),
  question: PARAMETERS,
  shards: z.array(z.object({ number: count.min(1), count: count.min(1) })).min(1),
  durationMs: z.number().min(0),
  interrupted: z.boolean(),
  /** Set if `--seconds` ended the search before its last schedule. */
  timedOut: z.literal(true).exactOptional(),
  /** Set if a search without `--schedules` ended early, because it had failed and found no further cause. */
  stoppedEarly: z.literal(true).exactOptional(),
  tally: z.object({
    scheduleCount: count,
    vacuousCount: count,
    faults: z.record(z.string(), z.object({ applied: count, relevant: count })),
    allowed: z.record(z.string(), count).exactOptional(),
    failedIndex: count.optional(),
    causes: z
      .record(
        z.string(),
        z.object({
          index: count,
          severity: z.enum(SEVERITIES),
          count,
          isUndecided: z.literal(true).exactOptional(),
        }),
      )
      .exactOptional(),
  }),
  /** On real servers: the scenarios that run before the generated schedules, and those that tested nothing. */
  targeted: z.object({ scenarios: z.array(z.string()), untried: z.array(z.string()) }).exactOptional(),
  /** The worst finding. */
  found: FOUND.nullable(),
  /** For a foreign lock: one finding for each cause, worst first. */
  findings: z.array(FOUND).exactOptional(),
  /** For a foreign lock: the missing safeguards that did not fail the search. */
  safeguards: z.array(FOUND).exactOptional(),
  exitCode: count,
});

export type ExploreParameters = DataOf<typeof PARAMETERS>;
export type Found = DataOf<typeof FOUND>;
export type ExploreReport = Omit<DataOf<typeof EXPLORE_REPORT>, "tally"> & { readonly tally: Tally };

/** The counterexample's folder and replay command. */
export interface FoundPlace {
  readonly folder: string;
  readonly replay: string;
}

export function foundFrom(index: number, counterexample: Counterexample, place: FoundPlace): Found {
  const { finding, digest, isDeterministic, faultCountBefore, triesCount, causes, plan, cause } =
    counterexample;
  const { history } = counterexample.checked;
  const rating = finding.evidence.severity ?? "bug";
  // A late write or a paused holder in the same run does not explain a liveness bug.
  const isLivenessBug = finding.kind === "late" && rating === "bug";
  return {
    index,
    kind: finding.kind,
    checker: finding.checker,
    code: finding.evidence.code ?? finding.checker,
    severity: rating,
    ...(cause !== undefined && { cause }),
    digest,
    isDeterministic,
    faults: { before: faultCountBefore, after: plan.faults.length },
    triesCount,
    story: causes,
    diagnoses: diagnose(history, plan).filter((one) => !isLivenessBug || one.severity === "bug"),
    ...(cause === undefined && { steps: storyOf({ history, plan }, finding.evidence.seqs) }),
    ...place,
  };
}

export function exploreExitCode(
  report: Pick<ExploreReport, "tally" | "found" | "findings" | "interrupted" | "timedOut">,
): number {
  // A search without any contention proves nothing, and one that stopped short has not passed.
  const isShort = report.timedOut === true && findingsIn(report).length === 0;
  return searchExitCode(report, !isShort && report.tally.vacuousCount < report.tally.scheduleCount);
}

const CODE_OF_KIND = {
  unsafe: EXIT_CODES.safety,
  late: EXIT_CODES.liveness,
  unchecked: EXIT_CODES.inconclusive,
};

export function searchExitCode(
  report: Pick<ExploreReport, "found" | "findings" | "interrupted">,
  isConclusive: boolean,
): number {
  return mostSevere([
    ...findingsIn(report).flatMap(({ kind, isDeterministic }) => [
      CODE_OF_KIND[kind],
      ...(isDeterministic === false ? [EXIT_CODES.nonDeterministic] : []),
    ]),
    ...(report.interrupted ? [EXIT_CODES.interrupted] : []),
    ...(isConclusive ? [] : [EXIT_CODES.inconclusive]),
  ]);
}

export function findingsIn({ found, findings }: Pick<ExploreReport, "found" | "findings">): readonly Found[] {
  return findings ?? (found === null ? [] : [found]);
}

const rank = ({ kind, cause }: Found): number =>
  kind === "unchecked"
    ? 2 * SEVERITIES.length
    : 2 * SEVERITIES.indexOf(cause?.severity ?? "bug") + Number(kind === "late");

/** Keeps the worst finding of each cause. Bugs come first, and among them safety before liveness. */
export function rankFindings(findings: readonly Found[]): readonly Found[] {
  const ranked = findings.toSorted((left, right) => rank(left) - rank(right) || left.index - right.index);
  return ranked.filter(
    ({ cause }, at) => ranked.findIndex((other) => other.cause?.code === cause?.code) === at,
  );
}

/** Unless `isVerbose`, a pass takes a few lines, and a failure shows its findings alone. */
export function exploreText(report: ExploreReport, isVerbose: boolean): string {
  const { tally, safeguards = [] } = report;
  const all = findingsIn(report);
  const followers = isVerbose ? [] : all.filter((one) => isFollower(one, all));
  const findings = all.filter((one) => !followers.includes(one));
  const codesOf = (some: readonly Found[]): readonly string[] =>
    some.flatMap(({ cause }) => cause?.code ?? []);
  const brief = [
    ...(followers.length > 0 ? [followersText(codesOf(followers))] : []),
    ...(safeguards.length > 0
      ? [`Missing safeguards, which do not fail the search: ${codesOf(safeguards).join(", ")}.`]
      : []),
    `For ${safeguards.length > 0 ? "their fixes, " : ""}${all.length > 0 ? "timelines " : "details "}and fault counts, add --verbose or open the report.`,
  ];
  return paragraphs([
    ...findings.map((one, at) =>
      foundLines(one, {
        subject: subjectOf(one, report),
        isVerbose,
        ...(findings.length > 1 && { number: at + 1 }),
      }),
    ),
    [searchedText(report), ...stoppedText(report), ...(isVerbose ? [] : brief)].flatMap(wrap),
    ...(isVerbose ? [coverageLines(tally), allowedLines(tally), safeguardLines(safeguards)] : []),
  ]);
}

function isFollower(found: Found, all: readonly Found[]): boolean {
  const others = all.filter((other) => rank(other) <= rank(found)).flatMap(({ cause }) => cause ?? []);
  return found.cause !== undefined && onlyFollows(found.cause, others);
}

function stoppedText({
  interrupted,
  timedOut,
  stoppedEarly,
  question,
  shards,
}: ExploreReport): readonly string[] {
  if (stoppedEarly === true)
    return [
      `The search stopped when it found no further cause. To search on, add --schedules ${THOROUGH_SCHEDULES}.`,
    ];
  if (!interrupted && timedOut !== true) return [];
  const whole = shards.some(({ count }) => count > 1) ? "all shards together have" : "the whole search has";
  return [
    `${interrupted ? "Ctrl-C" : "The time limit"} stopped it early; ${whole} ${countText(question.schedules, "schedule")}.`,
  ];
}

function searchedText({ tally, question, durationMs }: ExploreReport): string {
  const { allow, backend, strategy, seed } = question;
  const perSecond = (tally.scheduleCount / Math.max(1, durationMs)) * 1000;
  const lifted = allow.length === 0 ? "within its assumptions" : `with ${allow.join(", ")} allowed`;
  const where = backend === undefined ? "" : ` on ${backend}`;
  return `${countText(tally.scheduleCount, "schedule")} of ${strategy} ${lifted}${where}, seed ${seed}: ${rateText(perSecond)} per second; ${tally.vacuousCount} had no contention.`;
}

const wrap = (text: string): readonly string[] => wrapLines(text, WIDTH_DEFAULT);

function subjectOf({ index, triesCount }: Found, { question, targeted }: ExploreReport): string {
  if (index >= question.schedules && triesCount === 0) return "A probe";
  const scenario = targeted?.scenarios[index];
  return scenario === undefined ? `Schedule ${index}` : `Scenario ${scenario}`;
}

function safeguardLines(safeguards: readonly Found[]): readonly string[] {
  if (safeguards.length === 0) return [];
  const item = ({ cause, replay }: Found): readonly string[] => [
    ...textTable(
      cause === undefined
        ? []
        : [
            ["-", `${cause.code}: ${cause.cause}.`],
            ...(cause.fix === "" ? [] : [["", `Fix: ${cause.fix}.`]]),
          ],
      { width: WIDTH_DEFAULT },
    ),
    `   ${plainText(replay)}`,
  ];
  return [
    "Missing safeguards, which fail the search only with --fail-on safeguard:",
    ...safeguards.flatMap(item),
  ];
}

type Searched = Omit<ExploreReport, "tally"> & {
  readonly tally: Pick<Tally, "scheduleCount" | "vacuousCount">;
};

/** Why a random search has its exit code. */
export function exploreReason(report: Searched): string {
  const { tally, interrupted, question, safeguards = [] } = report;
  const failure = findingsReason(findingsIn(report), report.exitCode);
  if (failure !== undefined) return failure;
  if (interrupted) return "No violation found so far.";
  if (report.timedOut === true)
    return "The time limit ended the search, and it had found nothing. Raise --seconds, or lower --schedules.";
  if (tally.vacuousCount === tally.scheduleCount) return "No schedule had contention.";
  const usual = safeguards.length > 0 ? "No bug found." : "No violation found.";
  return withLimits(question.failOn === undefined ? usual : nothingFound(question.failOn), report);
}

/** Why an exhaustive search has its exit code. */
export function exhaustiveReason(
  report: Pick<Searched, "found" | "exitCode"> & { readonly failOn?: Severity | undefined },
): string {
  const { exitCode, failOn } = report;
  const failure = findingsReason(findingsIn(report), exitCode);
  if (failure !== undefined) return failure;
  if (exitCode === EXIT_CODES.interrupted) return "No violation found so far.";
  if (exitCode !== EXIT_CODES.ok)
    return "The time limit ended the search, and it had found nothing. Raise --seconds.";
  if (failOn !== undefined) return nothingFound(failOn);
  return "No schedule had overlapping leases, a free quorum during a lease, or a delete of another client's key.";
}

/** Names the finding that decided the exit code. `undefined` if there is no finding. */
function findingsReason(findings: readonly Found[], exitCode: number): string | undefined {
  const own = findings.filter((one) => !isFollower(one, findings));
  const decisive = [...own, ...findings].find(({ kind }) => CODE_OF_KIND[kind] === exitCode) ?? findings[0];
  if (decisive === undefined) return undefined;
  if (exitCode === EXIT_CODES.nonDeterministic) return "Two replays of a failing schedule differed.";
  const { kind, cause, checker } = decisive;
  if (kind === "unchecked") return `The lab could not check this lock (${cause?.code ?? checker}).`;
  return `${titleOf(decisive)}.${own.length > 1 ? ` The search has ${countText(own.length - 1, "more finding")}.` : ""}`;
}

function titleOf({ kind, cause, checker, headline = `"${checker}" was violated` }: Found): string {
  if (kind === "unchecked") return `Not decided (${cause?.code ?? checker})`;
  return cause === undefined ? headline : harmText(headline, cause);
}

/** Qualifies the verdict of a search on real servers, which covers far less than one in simulation. */
function withLimits(verdict: string, { question, targeted, tally }: Searched): string {
  const { scheduleCount } = tally;
  if (question.backend === undefined || scheduleCount >= THOROUGH_SCHEDULES) return verdict;
  const { scenarios = [], untried = [] } = targeted ?? {};
  const generated = countText(Math.max(0, scheduleCount - scenarios.length), "generated schedule");
  const known = `${scenarios.length - untried.length} of ${scenarios.length} scenarios for known bugs and `;
  return [
    verdict.replace(".", ` in a short search: ${scenarios.length > 0 ? known : ""}${generated}.`),
    ...(untried.length > 0 ? [`Not tested: ${listText(untried)}.`] : []),
    `Rarer bugs can take ${THOROUGH_SCHEDULES} schedules or more to find; raise --schedules.`,
  ].join(" ");
}

/** The default in simulation. */
const THOROUGH_SCHEDULES = 1000;

function nothingFound(failOn: Severity): string {
  const sentences = {
    bug: "No bug found. Missing safeguards and limits were allowed.",
    safeguard: "No bug or missing safeguard found. Limits were allowed.",
    limit: "No violation found.",
  };
  return sentences[failOn];
}

function allowedLines({ allowed }: Tally): readonly string[] {
  if (allowed === undefined) return [];
  const rows = Object.entries(allowed).map(([kind, schedules]) => [kind, String(schedules)]);
  return textTable([["allowed evidence", "schedules"], ...rows.toSorted()], { right: [1] });
}

function coverageLines({ faults }: Tally): readonly string[] {
  const rows = Object.entries(faults).toSorted(([left], [right]) => (left < right ? -1 : 1));
  if (rows.length === 0) return ["No fault was applied."];
  const cells = rows.map(([kind, { applied, relevant }]) => [kind, String(applied), String(relevant)]);
  return textTable([["fault", "applied", "affected a lock"], ...cells], { right: [1, 2] });
}

export function foundLines(
  found: Found,
  {
    subject,
    isVerbose,
    number,
  }: { readonly subject: string; readonly isVerbose: boolean; readonly number?: number },
): readonly string[] {
  const { story } = found;
  const harm = titleOf(found);
  const showsDetails = isVerbose || found.isDeterministic === false;
  const repeat = [
    ...(showsDetails ? wrap(`${subject}${details(found)}`) : []),
    ...textTable(isVerbose ? story.map((step) => ["-", step]) : [], { width: WIDTH_DEFAULT }),
    ...(subject.startsWith("Scenario") && !showsDetails ? [`${subject} shows it.`] : []),
    `Replay: ${found.replay}`,
    ...(found.replayOnServers === undefined ? [] : [`On real servers: ${found.replayOnServers}`]),
    ...(found.whyNotOnServers === undefined
      ? []
      : wrap(`Real servers cannot replay it: ${found.whyNotOnServers}`)),
  ];
  const numbered = number === undefined ? harm : `${number}. ${harm}`;
  return findingLines(
    { harm: numbered, causes: causesToShow(found, isVerbose), repeat },
    { width: WIDTH_DEFAULT },
  );
}

/** A milder cause in the same run does not explain the finding. Without a cause, the evidence speaks for itself. */
function causesToShow(found: Found, isVerbose: boolean): readonly StoredDiagnosis[] {
  const { cause, diagnoses = [], severity = "bug", code = "", story, steps = story.slice(0, -1) } = found;
  if (cause !== undefined) return [cause];
  const causes = diagnoses.filter((one) => isVerbose || isAtLeast(one.severity ?? one.kind, severity));
  const sentence = (story.at(-1) ?? "").replace(/\.$/, "");
  return causes.length > 0
    ? causes
    : [{ code, severity, cause: sentence, fix: "", isProven: false, commands: steps }];
}

function details(found: Found): string {
  const { kind, checker, code = "", severity, faults, triesCount } = found;
  const result = kind === "unchecked" ? "got no verdict from" : "failed";
  const evidence =
    kind === "unchecked" || severity === undefined ? "" : ` (${code}: ${SEVERITY_NOUNS[severity]})`;
  const shrunk = `Shrunk from ${countText(faults.before, "fault")} to ${faults.after} in ${countText(triesCount, "attempt")}`;
  return ` ${result} the "${checker}" checker${evidence}. ${shrunk}; ${reproducibility(found)}.`;
}

function reproducibility({ isDeterministic, digest }: Found): string {
  if (isDeterministic === null) return "it was seen on real servers";
  return isDeterministic ? `two replays gave digest ${digest}` : "two replays DIFFERED";
}

/** Real servers run less than one schedule per second. */
function rateText(perSecond: number): string {
  return perSecond < 10 ? perSecond.toPrecision(2) : String(Math.round(perSecond));
}
