/** The table of Kleppmann's seven cases, which `npm start` and `run kleppmann` share. It must fit on one screen. */
import type { ArticleCase } from "../../../scenarios/kleppmann.ts";
import { countText } from "../../model/number-text.ts";
import { lockLibraryOf } from "../../model/locks/libraries.ts";
import { traitsOf } from "../../verdict/causes/cause.ts";
import { headlineOf, isFailed } from "../../verdict/headline.ts";
import type { LabReport, RunResult } from "../../verdict/run-result.ts";
import { concludedRun, concludeRuns } from "../conclusion.ts";
import type { RunFinding } from "../../verdict/findings.ts";
import { CODE_OF_OUTCOME, EXIT_CODES } from "../exit-code.ts";
import { kindText } from "../finding-text.ts";
import { runSummary, simulationItems, soleStrategyOf } from "../summary/run-summary.ts";
import { lockText, sentenceOf, type Summary } from "../summary/summary.ts";
import { textTable } from "../table.ts";
import { type Layout, plainText, wrapLines } from "../text.ts";
import { summariseVariants } from "../variants.ts";
import {
  type CaseResult,
  caseResults,
  casesText,
  isSafe,
  lacksVerdict,
  otherFindings,
} from "./case-results.ts";
import { fixResults } from "./fix-results.ts";
import { lateTokenNote } from "./late-token.ts";
import { COORDINATOR_NAME, runName, TEXTBOOK_NAME } from "../../model/locks/lock-names.ts";
import { upperFirst } from "../../model/letter-case.ts";

type Lines = readonly string[];
type Runs = readonly RunResult[];

interface Fix {
  /** Its name beside a result. */
  readonly label: string;
  /** The same for a run in which textbook Redlock gains or loses it. */
  readonly change: string;
  readonly advice: string;
}

const FIXES: Readonly<Record<ArticleCase["remedy"], Fix>> = {
  fencing: {
    label: "Fencing",
    change: "Fencing",
    advice:
      "Give each holder a rising number from your database, and make the database reject reads and writes that carry an older number.",
  },
  "restart-delay": {
    label: "Restart delay",
    change: "No guard",
    advice:
      "A Redis that crashed may have lost the key. Keep it down for the longest TTL, or run it with appendfsync always.",
  },
  "time-check": {
    label: "Time check",
    change: "No check",
    advice:
      "This lock can report success after its key has expired. Time each acquire, and skip the work if the acquire used up the TTL.",
  },
};

const ADD_TIMEOUT = "Add a timeout";

const WEAKNESSES: Readonly<Record<ArticleCase["weakness"], string>> = {
  lease: "lease limit",
  redis: "Redis limit",
  servers: "set-up gap",
  lock: "GAP IN LOCK",
};

export interface ComparisonTable {
  readonly head: Lines;
  readonly rows: readonly Lines[];
  /** For each cell, the id of the run that decides it. */
  readonly runIds: readonly (readonly (string | undefined)[])[];
  readonly notes: Lines;
}

/**
 * Both locks as they are. The last column changes textbook Redlock: it adds the fix that the lock lacks, or removes the
 * fix that the lock has.
 * @param backend a case that had to run elsewhere is marked, and its first note says why.
 */
export function comparisonTable(runs: Runs, backend?: string): ComparisonTable {
  const moved = runs.filter((run) => backend !== undefined && run.backend !== backend);
  const results = fixResults(runs).map((one) => ({
    ...one,
    changed: one.remedy === "fencing" ? one.fixed : one.bare,
  }));
  const rows = results.map(({ number, name, scenario, remedy, textbook, coordinator, changed }) => [
    `${number} ${name}${moved.some((run) => run.scenario === scenario) ? "*" : ""}`,
    textbook.text,
    coordinator.text,
    // Of "2 holders, data safe", there is room only for the part that the change decides.
    `${FIXES[remedy].change}: ${changed.text.split(", ").at(remedy === "fencing" ? -1 : 0)}`,
  ]);
  const notes = [
    ...new Set(moved.map((run) => `* ${run.notes?.[0] ?? `Backend ${run.backend}.`}`)),
    `The last column gives ${TEXTBOOK_NAME} fencing tokens, or removes its restart guard or its time check. ` +
      "Some libraries lack both.",
  ];
  return {
    head: ["Case", upperFirst(TEXTBOOK_NAME), upperFirst(COORDINATOR_NAME), "With a change"],
    rows,
    runIds: results.map((one) => [undefined, one.textbook.runId, one.coordinator.runId, one.changed.runId]),
    notes,
  };
}

export function comparisonLines(runs: Runs, width: number, backend?: string): Lines {
  const { head, rows, notes } = comparisonTable(runs, backend);
  return [
    ...textTable([head, ...rows], { width }),
    ...notes.flatMap((note) => wrapLines(note, width)),
    ...summariseVariants(runs).flatMap(({ run }) => problemLines(run, width)),
  ];
}

/** Why a run did not end as expected. */
export function problemLines(run: RunResult, width: number): Lines {
  if (run.outcome === "matched") return [];
  const lines = wrapLines(`${runName(run)}: ${headlineOf(run).text}. ${run.reason}`, width);
  // The command is never wrapped, so that it can be pasted.
  return run.outcome === "skipped" ? lines : [...lines, `  ${plainText(run.replay)}`];
}

/** The user's lock as it is, and with the fix for each case. */
export function lockTable(runs: Runs): ComparisonTable {
  const results = caseResults(runs);
  const rows = results.map((one) => [`${one.number} ${one.name}`, one.text, ...verdictAndFix(one)]);
  const advice = Object.values(FIXES)
    .filter(({ label }) => rows.some((row) => row.at(-1)?.startsWith(label)))
    .map((fix) => `${fix.label}: ${fix.advice}`);
  const reasons = [...Map.groupBy(results, ({ why }) => why)].flatMap(([why, cases]) =>
    why === undefined ? [] : `About ${casesText(cases)}: ${why}`,
  );
  const notes = [...advice, lateTokenNote(runs) ?? [], ...reasons, ...findingNotes(runs, results)].flat();
  const runIds = results.map(({ runId }) => [undefined, runId]);
  return { head: ["Case", "What happened", "Verdict", "With the fix"], rows, runIds, notes };
}

export function lockLines(runs: Runs, { width, palette }: Layout): Lines {
  const { head, rows, notes } = lockTable(runs);
  const paints = [palette.faint, ...caseResults(runs).map((one) => (isGap(one) ? palette.bad : String))];
  return [
    ...textTable([head, ...rows], { width, paints }),
    ...(notes.length > 0 ? [""] : []),
    ...notes.flatMap((note) =>
      wrapLines(note, width - 2).map((line, at) => `${at === 0 ? "-" : " "} ${line}`),
    ),
  ];
}

function verdictAndFix({ standing, weakness, remedy, hasHung, fixed }: CaseResult): Lines {
  if (hasHung === true) return ["not tested", ADD_TIMEOUT];
  // Of "2 holders, data safe", there is room only for what became of the data.
  const tested = `${FIXES[remedy].label}: ${fixed.text.split(", ").at(-1)}`;
  // Without a verdict, advise only what every lock needs.
  const precaution = weakness === "lock" ? "-" : tested;
  return {
    defect: [WEAKNESSES.lock, "See below"],
    harmed: [WEAKNESSES[weakness], tested],
    undecided: ["undecided", precaution],
    untested: ["not tested", precaution],
    fenced: ["fenced", "Own tokens: data safe"],
    held: ["passed", "None needed"],
  }[standing];
}

const isGap = ({ standing, weakness }: CaseResult): boolean =>
  standing === "defect" || (standing === "harmed" && weakness === "lock");

const hungCases = (results: readonly CaseResult[]): readonly CaseResult[] =>
  results.filter(({ hasHung }) => hasHung === true);

/** The findings beside the cases. If an acquire got stuck, the advice on timeouts covers the late calls. */
function sideFindings(runs: Runs, results: readonly CaseResult[]): readonly RunFinding[] {
  const hasHung = hungCases(results).length > 0;
  return otherFindings(runs).filter(
    ({ code, severity }) => !hasHung || severity === "bug" || traitsOf(code).isWait !== true,
  );
}

function findingNotes(runs: Runs, results: readonly CaseResult[]): Lines {
  const hung = hungCases(results);
  // A named library can be run with timeouts.
  const bounded = lockLibraryOf(`${runs[0]?.plan?.strategy}+timeouts`);
  const remedy =
    bounded === undefined
      ? "give each command a timeout (commandTimeout in ioredis), and count a timeout as a refusal"
      : `use --strategy ${bounded.name}`;
  const advice = `${ADD_TIMEOUT}: The acquire waits for servers that do not answer, so the run never reaches its fault. To test ${casesText(hung)}, ${remedy}.`;
  return [
    ...(hung.length > 0 ? [advice] : []),
    ...sideFindings(runs, results).map(
      (one) => `Also ${kindText(one)}: ${one.cause}.${one.fix && ` ${one.fix}.`}`,
    ),
  ];
}

/** The summary goes by cases, as the table does. For our own locks it would only repeat the table. */
export function articleSummary(runs: Runs, article: "lock" | "fixes"): Summary {
  const { tested, warnings = [] } = runSummary(
    runs,
    `Kleppmann's seven cases (${countText(runs.length, "run")})`,
  );
  if (article === "fixes") return { tested: [], survived: [], open: [], untested: [], warnings };
  if (runs.some(isFailed)) return { tested, survived: [], open: [], untested: [], warnings };
  const results = caseResults(runs);
  const among = (standings: readonly string[], rest = ""): Lines => {
    const cases = results.filter(({ standing }) => standings.includes(standing));
    return cases.length === 0 ? [] : [`${casesText(cases)}${rest}`];
  };
  const row = (parts: Lines): Lines => (parts.length === 0 ? [] : [sentenceOf(parts.join("; "))]);
  return {
    tested,
    survived: row([...among(["held"]), ...among(["fenced"], " with fencing tokens")]),
    open: row(among(["harmed", "defect"], " gave two holders or damaged data")),
    untested: [...among(["untested", "undecided"]), "other faults (explore)", ...simulationItems(runs)],
    warnings,
  };
}

/** The cases that keep the command from passing, even if each run ended as its scenario allows. */
export function casesWithoutVerdict(
  runs: Runs,
  article: "lock" | "fixes",
): readonly { readonly number: number }[] {
  if (article === "lock") {
    const results = caseResults(runs);
    return results.every(({ standing }) => standing === "untested") ? results : results.filter(lacksVerdict);
  }
  return fixResults(runs).filter(({ bare, fixed, textbook, coordinator }) =>
    [bare, fixed, textbook, coordinator].some(lacksVerdict),
  );
}

/** The reason for the conclusion line, if only cases without a verdict keep the command from passing. */
export function noVerdictText({ runs, exitCode }: LabReport, article: "lock" | "fixes"): string | undefined {
  const cases = casesWithoutVerdict(runs, article);
  if (exitCode !== EXIT_CODES.inconclusive || cases.length === 0 || runs.some(isFailed)) return undefined;
  return `There is no verdict on ${casesText(cases)}.`;
}

/** The reason for the conclusion line. It counts cases, unless something else decided the exit code. */
export function lockConclusion(report: LabReport): string {
  const results = caseResults(report.runs);
  const { runs, exitCode } = report;
  const gaps = results.filter(isGap);
  const findings = otherFindings(runs);
  const lacksOnlyGuard = gaps.length === 0 && findings.length === 0 && failsOnlyRestarts(runs, results);
  const hung = hungCases(results);
  const isStuck =
    hung.length > 0 &&
    exitCode !== EXIT_CODES.ok &&
    exitCode !== EXIT_CODES.safety &&
    runs.some(({ outcome }) => outcome === "late");
  const isExplained = isStuck || (exitCode === EXIT_CODES.safety && (gaps.length > 0 || lacksOnlyGuard));
  if (exitCode !== EXIT_CODES.ok && !isExplained) return decisiveText(report, results);
  const strategy = soleStrategyOf(runs);
  const lock = strategy === undefined ? "the lock" : lockText(strategy);
  const others = results.filter((one) => one.standing === "harmed" && !isGap(one));
  const fenced = results.filter(({ standing }) => standing === "fenced");
  const open = results.filter(({ standing }) => standing === "untested" || standing === "undecided");
  const unfixed = results.filter(
    ({ standing, fixed }) => standing === "harmed" && !isSafe(fixed) && fixed.isLeftOut !== true,
  );
  const hasBug = findings.some(({ severity }) => severity === "bug");
  const failOn = runs.find((run) => run.failOn !== undefined)?.failOn;
  const allowed = exitCode === EXIT_CODES.ok && failOn ? `, which --fail-on ${failOn} allows` : "";
  return [
    isStuck && `The acquire of ${lock} hangs while a server does not answer.`,
    gaps.length > 0 && `The lock itself fails ${casesText(gaps)}${allowed}.`,
    lacksOnlyGuard && "The lock does not guard against a restart. If your servers do, add --fail-on bug.",
    gaps.length === 0 && !lacksOnlyGuard && !hasBug && !isStuck && `These cases found no gap in ${lock}.`,
    hasBug && "The runs also found a bug in the lock.",
    others.length > 0 && `You still need a fix outside the lock for ${casesText(others)}.`,
    fenced.length > 0 &&
      `In ${casesText(fenced)}, the data is safe only if your storage checks the fencing tokens.`,
    unfixed.length > 0 && `The fix was not shown to work in ${casesText(unfixed)}.`,
    open.length > 0 && `There is no verdict on ${casesText(open)}.`,
  ]
    .filter((sentence) => sentence !== false)
    .join(" ");
}

/** Names the case of the run that decided the exit code. */
function decisiveText(report: LabReport, results: readonly CaseResult[]): string {
  const run = report.runs.find(
    ({ outcome }) => outcome !== "skipped" && CODE_OF_OUTCOME[outcome] === report.exitCode,
  );
  if (run === undefined) return concludeRuns(report).reason;
  const cases = casesText(results.filter(({ scenario }) => scenario === run.scenario));
  return `${concludedRun(run).whatHappened().replace(/\.$/, "")} (${cases}).`;
}

/** Whether a restart did harm, and every failed run is one that asks for a restart guard. */
function failsOnlyRestarts(runs: Runs, results: readonly CaseResult[]): boolean {
  const restart = results.find(({ remedy }) => remedy === "restart-delay");
  const failed = runs.filter(isFailed);
  return (
    restart?.standing === "harmed" &&
    failed.length > 0 &&
    failed.every(({ variant, outcome }) => variant === restart.mitigatedVariant && outcome === "violated")
  );
}
