/**
 * The line that opens and closes every report, such as `Failed (exit code 1): Two clients held the lock.`
 * Its first word comes from the exit code alone, so the two cannot disagree.
 */
import { acceptedIn, acceptedText } from "./accepted-text.ts";
import { isForeignLock } from "../model/locks/libraries.ts";
import { listText } from "../model/list-text.ts";
import { countText } from "../model/number-text.ts";
import { bareReason } from "../verdict/check-run.ts";
import {
  hasTwoHolders,
  headlineOf,
  isDemonstration,
  lostUpdateCount,
  resultOf,
} from "../verdict/headline.ts";
import type { LabReport, RunOutcome, RunResult, ThresholdResult } from "../verdict/run-result.ts";
import { findingsOf } from "../verdict/findings.ts";
import { remarksOf } from "../verdict/remarks.ts";
import { violationsOf } from "../verdict/violations.ts";
import { type Block, blocksMarkdown, textBlock } from "./blocks.ts";
import { CODE_OF_OUTCOME, CODE_OF_THRESHOLD, EXIT_CODES, exitText, outcomeWord } from "./exit-code.ts";
import { isServiceRun } from "./terminal/service-report.ts";
import { remainsTexts } from "./summary/remains.ts";
import { hasOverlap, runSummary, soleStrategyOf, testedLockText } from "./summary/run-summary.ts";
import { noBugText, UNREAD_TEXT } from "./summary/summary.ts";
import { firstSentence, plainText } from "./text.ts";
import { isGuardOff, runName } from "../model/locks/lock-names.ts";

export interface Conclusion {
  readonly exitCode: number;
  /** What the command found, in whole sentences. */
  readonly reason: string;
}

/** These exit codes overrule what the command found. A report has code 64 only if a file could not be written. */
const OVERRULED: Readonly<Partial<Record<number, string>>> = {
  [EXIT_CODES.interrupted]: "The command was interrupted. ",
  [EXIT_CODES.usage]: "The results could not be written. ",
};

/** Never wrap it, so that `tail -1` shows all of it. */
export function conclusionLine({ exitCode, reason }: Conclusion): string {
  return plainText(`${exitText(exitCode)}: ${OVERRULED[exitCode] ?? ""}${reason}`);
}

export function concludedMarkdown(conclusion: Conclusion, body: readonly Block[]): string {
  const line = textBlock(conclusionLine(conclusion), "good");
  return `${blocksMarkdown([...line, ...body, ...line])}\n`;
}

/** What a conclusion needs to know of a run, a capture or anything else that got an outcome. */
export interface Concluded {
  readonly name: string;
  readonly outcome: RunOutcome;
  /** In whole sentences. Only the one that decides the exit code is asked. */
  readonly whatHappened: () => string;
  /** The accepted causes that occurred. */
  readonly accepted?: readonly string[] | undefined;
  /** Set if it had harm. */
  readonly harm?: { readonly whyTolerated: string; readonly hasTwoHolders: boolean } | undefined;
}

export function concludedRun(run: RunResult): Concluded {
  const isBroken = headlineOf(run).status === "broken";
  return {
    name: runName(run),
    outcome: run.outcome,
    accepted: run.accepted,
    whatHappened: () => whatHappened(run),
    harm: isBroken ? { whyTolerated: whyTolerated(run), hasTwoHolders: hasTwoHolders(run) } : undefined,
  };
}

export function concludeRuns({
  runs,
  ...rest
}: Pick<LabReport, "runs" | "thresholds" | "exitCode">): Conclusion {
  const concluded = runs.map(concludedRun);
  const isPass = rest.exitCode === EXIT_CODES.ok && runs.length > 1;
  const clean = isPass ? cleanText(runs) : undefined;
  if (clean === undefined) return withGuardOff(conclude(concluded, rest, "run"), runs);
  const overlapCount = runs.filter((run) => run.outcome === "matched" && hasOverlap(run)).length;
  const overlaps =
    overlapCount === 0 ? [] : [`Two holders overlapped in ${countText(overlapCount, "run")}, ${NO_BUG}.`];
  const sentences = [clean, countsText(concluded, "run"), ...remainsOr(overlaps, runs)];
  return withGuardOff({ exitCode: rest.exitCode, reason: sentences.join(" ") }, runs);
}

function withGuardOff({ exitCode, reason }: Conclusion, runs: readonly RunResult[]): Conclusion {
  const offCount = runs.filter((run) => isGuardOff(run) && run.outcome !== "skipped").length;
  if (offCount === 0) return { exitCode, reason };
  const where = runs.length === 1 ? "" : ` in ${countText(offCount, "run")}`;
  return { exitCode, reason: `${reason} The restart guard, which also watches the clocks, was off${where}.` };
}

/** What the table of a lock leaves open. A service, and a run without such rows, only says what happened. */
function remainsOr(happened: readonly string[], runs: readonly RunResult[]): readonly string[] {
  const remains = runs.some(isServiceRun) ? [] : remainsTexts(runSummary(runs).faults?.rows);
  return remains.length > 0 ? remains : happened;
}

const NO_BUG = "but not because of a bug";

/** Opens the conclusion of a pass, if the question was whether one lock or service has a bug, and none showed. */
function cleanText(all: readonly RunResult[]): string | undefined {
  const runs = all.filter(({ outcome }) => outcome === "matched");
  const [first] = runs;
  const evidence = runs.flatMap((run) => violationsOf(run).flatMap((violation) => violation.evidence));
  if (acceptedIn(runs).length > 0) return undefined;
  if (first === undefined || evidence.some(({ severity = "bug" }) => severity === "bug")) return undefined;
  if (runs.flatMap(findingsOf).some(({ severity }) => severity === "bug")) return undefined;
  const { failOn } = first;
  if (isServiceRun(first)) return noBugText("your service", failOn);
  const strategy = soleStrategyOf(runs);
  const unread = runs.some(({ header }) => header?.opaqueKeys === true) ? UNREAD_TEXT : "";
  if (strategy !== undefined && (failOn !== undefined || isForeignLock(strategy)))
    return noBugText(testedLockText(strategy, runs), failOn) + unread;
  return failOn === undefined ? undefined : noBugText("these runs", failOn);
}

/** What the pass of one run must still say. The summary gives the reasons. */
function passText(run: RunResult): string {
  const { status, text, passedAs } = resultOf(run);
  const clean = cleanText([run]);
  const warnings = [
    ...skippedText(run),
    ...remarksOf("warning", [run]).map(({ fact }) => `Warning: ${fact}.`),
  ];
  const accepted = acceptedText(acceptedIn([run]));
  if (accepted !== undefined) return [accepted, ...warnings].join(" ");
  if (clean === undefined) {
    const harm = status === "broken" ? `${capitalised(whyTolerated(run))} this harm: ${text}.` : `${text}.`;
    return [harm, ...warnings].join(" ");
  }
  if (passedAs === "unfenced") {
    const lost = `Without fencing tokens, even a correct lock can lose updates, and this run lost ${lostUpdateCount(run)}.`;
    return [clean, lost, ...warnings].join(" ");
  }
  if (status !== "broken") return [clean, `${text}.`, ...remainsOr([], [run]), ...warnings].join(" ");
  const isDamaged = violationsOf(run).some(({ checker }) => checker === "stale");
  const harm = isDamaged
    ? [`The data was damaged, ${NO_BUG}.`, ...remainsOr([], [run])]
    : remainsOr(hasOverlap(run) ? [`Two holders overlapped, ${NO_BUG}.`] : [], [run]);
  return [clean, ...harm, ...warnings].join(" ");
}

function skippedText({ skippedExperiments = [] }: RunResult): readonly string[] {
  const names = skippedExperiments.map(({ name }) => name);
  return names.length === 0 ? [] : [`The lab did not test ${names.join(", or ")}.`];
}

/**
 * Names the run or the limit that decided the exit code, and counts the runs.
 * @param noun `check` counts checks, because it runs nothing.
 */
export function conclude(
  all: readonly Concluded[],
  { thresholds, exitCode }: Pick<LabReport, "thresholds" | "exitCode">,
  noun: string,
): Conclusion {
  const decisive = all.find(({ outcome }) => outcome !== "skipped" && CODE_OF_OUTCOME[outcome] === exitCode);
  if (decisive !== undefined && all.length === 1) return { exitCode, reason: decisive.whatHappened() };
  const counts = countsText(all, noun);
  if (exitCode === EXIT_CODES.ok)
    return { exitCode, reason: `${counts} ${acceptedText(acceptedIn(all)) ?? toleratedText(all, noun)}` };
  if (decisive !== undefined)
    return {
      exitCode,
      reason: `${decisive.whatHappened().replace(/\.$/, "")} (${decisive.name}). ${counts}`,
    };
  const limit = thresholds.find(({ outcome }) => CODE_OF_THRESHOLD[outcome] === exitCode);
  return { exitCode, reason: limit === undefined ? counts : `${limitText(limit)} ${counts}` };
}

function limitText({ name, limitMs, worst }: ThresholdResult): string {
  if (worst === null)
    return `The runs gave no measurement for --${name}. Add a scenario that gives one, such as S20.`;
  return `${worst.where} took ${worst.measuredMs.toFixed(1)} ms, which exceeds --${name} ${limitMs}.`;
}

const capitalised = (text: string): string =>
  text.replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase());

function whatHappened(run: RunResult): string {
  const { outcome, reason } = run;
  if (outcome === "inconclusive" || outcome === "infrastructure") {
    const bare = bareReason(run);
    return firstSentence(bare === reason ? reason : capitalised(bare));
  }
  // The report of a user's lock or service is headed by the harm of its worst cause.
  const isOwn = isServiceRun(run) || (run.plan !== undefined && isForeignLock(run.plan.strategy));
  const [worst] = isOwn && (outcome === "violated" || outcome === "late") ? findingsOf(run) : [];
  if (worst?.fails === true)
    return worst.mistake === undefined ? `${worst.harm}.` : `${worst.harm}: ${worst.mistake}.`;
  return outcome === "matched" ? passText(run) : `${resultOf(run).text}.`;
}

function whyTolerated(run: RunResult): string {
  if (run.accepted !== undefined) return "--accept allows";
  if (run.failOn !== undefined) return `--fail-on ${run.failOn} allows`;
  if (isDemonstration(run)) return "the scenario is meant to show";
  return run.plan === undefined || isServiceRun(run) ? "this check allows" : "the scenario allows";
}

/** Many scenarios are meant to break the lock, and "passed" alone would read as if the lock had held. */
function toleratedText(all: readonly Concluded[], noun: string): string {
  const broken = all.flatMap(({ harm }) => harm ?? []);
  const [why, ...others] = new Set(broken.map((harm) => harm.whyTolerated));
  if (why === undefined) return "No harm was found.";
  const example = broken.some((harm) => harm.hasTwoHolders) ? ", such as two holders of the lock" : "";
  return `${countText(broken.length, noun)} had harm that ${others.length === 0 ? why : "is intended or allowed"}${example}.`;
}

/** `2 runs failed, 97 passed and 62 were skipped.` */
function countsText(runs: readonly Concluded[], noun: string): string {
  if (runs.length === 0) return `No ${noun} finished.`;
  const parts = ["failed", "could not run", "inconclusive", "passed", "skipped"]
    .map((word) => ({ word, count: runs.filter((run) => outcomeWord(run) === word).length }))
    .filter(({ count }) => count > 0)
    .map(({ word, count }, at) => {
      const verb =
        word === "inconclusive" || word === "skipped" ? `${count === 1 ? "was" : "were"} ${word}` : word;
      return `${at === 0 ? countText(count, noun) : count} ${verb}`;
    });
  const isUntested = runs.every(({ outcome }) => outcome === "skipped");
  return `${listText(parts)}${isUntested ? ", so nothing was tested" : ""}.`;
}
