/** The result of a random or exhaustive search in words. */
import { acceptedText } from "../../../report/accepted-text.ts";
import {
  titleText,
  findingLines,
  headlineText,
  consequenceText,
  placeText,
  sharingCode,
} from "../../../report/finding-text.ts";
import { countText } from "../../../model/number-text.ts";
import type { Finding } from "../../../verdict/findings.ts";
import type { Tally } from "../explore-range.ts";
import { isAtLeast, SEVERITY_NOUNS } from "../../../model/severity.ts";
import { EXIT_CODES } from "../../../report/exit-code.ts";
import { lockText, noBugText, UNREAD_TEXT } from "../../../report/summary/summary.ts";
import { textTable } from "../../../report/table.ts";
import { paragraphs, WIDTH_DEFAULT, wrapLines } from "../../../report/text.ts";
import {
  acceptedCodesIn,
  CODE_OF_KIND,
  type ExhaustiveReport,
  type ExploreReport,
  findingFrom,
  findingsIn,
  type Found,
  isConsequence,
} from "./explore-report.ts";
import { remainsTexts } from "../../../report/summary/remains.ts";
import { searchSummary, THOROUGH_SCHEDULES, unmetAllowancesText, coverageTable } from "./search-summary.ts";
import { lockName } from "../../../model/locks/lock-names.ts";

/** Unless `isVerbose`, a pass has only its summary, and a failure shows its findings alone. */
export function exploreText(report: ExploreReport, isVerbose: boolean): string {
  const { tally, safeguards = [] } = report;
  const all = findingsIn(report);
  const followers = isVerbose ? [] : all.filter(isConsequence);
  const findings = all.filter((one) => !followers.includes(one));
  const shown = findings.length > 1 ? findings.flatMap((one) => causesToShow(one, isVerbose)) : [];
  const { shorten, codeLines } = sharingCode(shown);
  return paragraphs([
    ...findings.map((one, at) =>
      foundLines(one, {
        subject: subjectOf(one, report),
        isVerbose,
        shorten,
        ...(findings.length > 1 && { number: at + 1 }),
      }),
    ),
    codeLines,
    ...(report.accepted ?? []).map((one) => acceptedLines(one, report, isVerbose)),
    [
      ...(isVerbose ? [searchedText(report)] : []),
      ...stoppedText(report),
      ...followers.flatMap(({ cause }) => (cause ? consequenceText(cause) : [])),
    ].flatMap(wrap),
    ...(isVerbose ? [coverageLines(report), allowedLines(tally), safeguardLines(safeguards)] : []),
  ]);
}

function acceptedLines(found: Found, report: ExploreReport, isVerbose: boolean): readonly string[] {
  const title = wrap(`Accepted: ${titleOf(found)}.`);
  if (!isVerbose) return [...title, ...placeText(found.cause?.place), `Replay: ${found.replay}`];
  return [...title, ...foundLines(found, { subject: subjectOf(found, report), isVerbose, fails: false })];
}

function stoppedText({
  interrupted,
  timedOut,
  stoppedEarly,
  gaveUp,
  question,
  shards,
  tally,
  ...shown
}: ExploreReport): readonly string[] {
  if (stoppedEarly === true)
    return [
      `The search stopped when it found no further cause. To search on, add --schedules ${THOROUGH_SCHEDULES}.`,
    ];
  const ran = `The search ran ${tally.scheduleCount} of ${countText(question.schedules, "schedule")}`;
  if (gaveUp === true) {
    const isOwnCode = findingsIn(shown).some(({ cause }) => cause?.package === undefined);
    const advice = isOwnCode ? " Fix that, and search again." : "";
    const hasCrashed = tally.causes?.["aborted-run"] !== undefined;
    const reason = hasCrashed ? "the lock crashed or ran without end" : "too many runs did not end";
    return [`${ran}, because ${reason}.${advice}`];
  }
  if (!interrupted && timedOut !== true) {
    const isShort = tally.failedIndex !== undefined && tally.scheduleCount < question.schedules;
    return isShort && tally.causes === undefined ? [`${ran}, because it stops at its first finding.`] : [];
  }
  if (interrupted && tally.scheduleCount === question.schedules)
    return [
      "Ctrl-C came after the last schedule, so the examples may be longer, and missing safeguards may not be listed.",
    ];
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
  const vacuous = tally.vacuousCount === 0 ? "" : `; ${tally.vacuousCount} had no contention`;
  return `${countText(tally.scheduleCount, "schedule")} of ${lockName(strategy)} ${lifted}${where}, seed ${seed}: ${rateText(perSecond)} per second${vacuous}.`;
}

const wrap = (text: string): readonly string[] => wrapLines(text, WIDTH_DEFAULT);

function subjectOf({ index }: Found, { question, targeted }: ExploreReport): string {
  if (index >= question.schedules) return "A probe";
  const scenario = targeted?.scenarios[index];
  if (scenario === undefined) return `Schedule ${index}`;
  return `${/^S\d/.test(scenario) ? "Scenario" : "Schedule"} ${scenario}`;
}

function safeguardLines(safeguards: readonly Found[]): readonly string[] {
  if (safeguards.length === 0) return [];
  const item = ({ cause, replay }: Found): readonly string[] => {
    const findings = cause === undefined ? [] : [{ ...findingFrom(cause), commands: [] }];
    return ["", ...findingLines({ findings, repeat: [`Replay: ${replay}`] }, { width: WIDTH_DEFAULT })];
  };
  return [
    "Missing safeguards, which fail the search only with --fail-on safeguard:",
    ...safeguards.flatMap(item),
  ];
}

/** Why a random search has its exit code. */
export function exploreReason(report: ExploreReport): string {
  const { tally, interrupted, question } = report;
  const failure = findingsReason(findingsIn(report), report.exitCode);
  if (failure !== undefined) return failure;
  if (interrupted) return "No violation found so far.";
  if (report.timedOut === true)
    return "The time limit ended the search, and it had found nothing. Raise --seconds, or lower --schedules.";
  if (tally.vacuousCount === tally.scheduleCount) return "No schedule had contention.";
  const short = question.backend !== undefined && tally.scheduleCount < THOROUGH_SCHEDULES;
  const passed =
    acceptedText(acceptedCodesIn(report)) ?? noBugText(lockText(question.strategy), question.failOn);
  const remains = remainsTexts(searchSummary(report).faults?.rows);
  const clean =
    [passed, ...remains].join(" ") +
    (question.opaqueKeys === true ? UNREAD_TEXT : "") +
    unmetAllowancesText(report);
  return short ? `${clean} This was a short search.` : clean;
}

/** Why an exhaustive search has its exit code. */
export function exhaustiveReason(
  report: Pick<ExhaustiveReport, "found" | "exitCode" | "failOn" | "strategy">,
): string {
  const { exitCode, failOn } = report;
  const failure = findingsReason(findingsIn(report), exitCode);
  if (failure !== undefined) return failure;
  if (exitCode === EXIT_CODES.interrupted) return "No violation found so far.";
  if (exitCode !== EXIT_CODES.ok)
    return "The time limit ended the search, and it had found nothing. Raise --seconds.";
  if (failOn !== undefined) return noBugText(lockText(report.strategy), failOn);
  return "No schedule had overlapping leases, a free quorum during a lease, or a delete of another client's key.";
}

/** Names the finding that decided the exit code. `undefined` if there is no finding. */
function findingsReason(findings: readonly Found[], exitCode: number): string | undefined {
  const own = findings.filter((one) => !isConsequence(one));
  const decisive = [...own, ...findings].find(({ kind }) => CODE_OF_KIND[kind] === exitCode) ?? findings[0];
  if (decisive === undefined) return undefined;
  if (exitCode === EXIT_CODES.nonDeterministic) return "Two replays of a failing schedule differed.";
  const { kind, cause, checker } = decisive;
  if (kind === "unchecked") return `The lab could not check this lock (${cause?.code ?? checker}).`;
  return `${titleOf(decisive)}.${own.length > 1 ? ` The search has ${countText(own.length - 1, "more finding")}.` : ""}`;
}

const harmIn = ({ checker, headline = `"${checker}" was violated` }: Found): string => headline;

export function titleOf(found: Found): string {
  const { kind, cause, checker } = found;
  if (kind === "unchecked") return `Not decided (${cause?.code ?? checker})`;
  const shown = cause ?? causesToShow(found, false).find(({ isProven }) => isProven);
  return shown === undefined ? harmIn(found) : titleText({ ...shown, harm: harmIn(found) });
}

function allowedLines({ allowed }: Tally): readonly string[] {
  if (allowed === undefined) return [];
  const rows = Object.entries(allowed).map(([kind, schedules]) => [kind, String(schedules)]);
  return textTable([["allowed evidence", "schedules"], ...rows.toSorted()], { right: [1] });
}

function coverageLines(report: ExploreReport): readonly string[] {
  const { head, rows } = coverageTable(report);
  if (rows.length === 0) return ["No fault met a lock."];
  return textTable([head, ...rows], { right: [1, 2] });
}

export function foundLines(
  found: Found,
  {
    subject,
    isVerbose,
    number,
    fails = true,
    shorten = (finding) => finding,
  }: {
    readonly subject: string;
    readonly isVerbose: boolean;
    readonly number?: number;
    readonly fails?: boolean;
    readonly shorten?: (finding: Finding) => Finding;
  },
): readonly string[] {
  const { story } = found;
  const findings = causesToShow(found, isVerbose)
    .map(shorten)
    .map((one, at) => (at === 0 ? { ...one, harm: harmIn(found), fails } : one));
  const [first] = findings;
  const heading = first === undefined || found.kind === "unchecked" ? titleOf(found) : headlineText(first);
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
  const numbered = number === undefined ? heading : `${number}. ${heading}`;
  return findingLines({ heading: numbered, findings, repeat }, { width: WIDTH_DEFAULT });
}

/** A milder cause in the same run does not explain the finding. Without a cause, the evidence speaks for itself. */
function causesToShow(found: Found, isVerbose: boolean): readonly Finding[] {
  const { cause, diagnoses = [], severity = "bug", code = "", story, steps = story.slice(0, -1) } = found;
  if (cause !== undefined) return [findingFrom(cause)];
  const causes = diagnoses.map(findingFrom).filter((one) => isVerbose || isAtLeast(one.severity, severity));
  const sentence = (story.at(-1) ?? "").replace(/\.$/, "");
  return causes.length > 0
    ? causes
    : [{ code, severity, cause: sentence, fix: "", isProven: false, seqs: [], commands: steps }];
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

type CoveredBound = ExhaustiveReport["bounds"][number];

export const isComplete = ({ startsCovered, startsInAll }: CoveredBound): boolean =>
  startsCovered === startsInAll;

export function exhaustiveText(
  { bounds, found, strategy, allow, durationMs }: ExhaustiveReport,
  isVerbose: boolean,
): string {
  const lifted = allow.length === 0 ? "within its assumptions" : `with ${allow.join(", ")} allowed`;
  const seconds = (durationMs / 1000).toFixed(1);
  return [
    ...(found === null ? [] : [...foundLines(found, { subject: "A schedule", isVerbose }), ""]),
    ...wrapLines(
      `Exhaustive search of ${lockName(strategy)} ${lifted}, two workers (${seconds} s):`,
      WIDTH_DEFAULT,
    ),
    ...textTable(
      bounds.map((bound) => ["-", boundLine(bound)]),
      { width: WIDTH_DEFAULT },
    ),
  ].join("\n");
}

function boundLine(bound: CoveredBound): string {
  const { nodeCount, faultsMax, unpromptMax, everyOrder, startsCovered, startsInAll, scheduleCount } = bound;
  const messages = unpromptMax === 0 ? "no message delays" : `up to ${unpromptMax} messages late or lost`;
  const order = everyOrder ? "in every order" : "in send order";
  const covered = isComplete(bound)
    ? "complete"
    : `INCOMPLETE: ${startsCovered} of ${startsInAll} start times of the second worker`;
  return `${nodeCount} nodes, up to ${faultsMax} faults, ${messages}, ${order}: ${scheduleCount} schedules, ${covered}.`;
}
