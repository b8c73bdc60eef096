/**
 * The line that opens and closes every report, such as `Failed (exit code 1): Two clients held the lock.`
 * Its first word comes from the exit code alone, so the two cannot disagree.
 */
import { isForeignLock } from "../model/locks/libraries.ts";
import { listText } from "../model/list-text.ts";
import type { LabReport, RunResult, ThresholdResult } from "../verdict/run-result.ts";
import { failingCauses } from "../verdict/findings.ts";
import { CODE_OF_OUTCOME, CODE_OF_THRESHOLD, EXIT_CODES, exitText, outcomeWord } from "./exit-code.ts";
import { harmOf, hasTwoHolders, headlineOf, isDemonstration } from "./headline.ts";
import { isServiceRun } from "./terminal/service-report.ts";
import { countText, markdownText, plainText } from "./text.ts";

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

export function concludedMarkdown(conclusion: Conclusion, body: string): string {
  const line = `**${markdownText(conclusionLine(conclusion))}**`;
  return `${line}\n\n${body.trimEnd()}\n\n${line}\n`;
}

type Results = Pick<LabReport, "runs" | "thresholds" | "exitCode">;

/**
 * Names the run or the limit that decided the exit code, and counts the runs.
 * @param noun `check` counts checks, because it runs nothing.
 */
export function concludeRuns({ runs, thresholds, exitCode }: Results, noun = "run"): Conclusion {
  const decisive = runs.find(({ outcome }) => outcome !== "skipped" && CODE_OF_OUTCOME[outcome] === exitCode);
  if (decisive !== undefined && runs.length === 1) return { exitCode, reason: whatHappened(decisive) };
  const counts = countsText(runs, noun);
  if (exitCode === EXIT_CODES.ok) return { exitCode, reason: `${counts} ${toleratedText(runs, noun)}` };
  if (decisive !== undefined) {
    const { scenario, variant } = decisive;
    return {
      exitCode,
      reason: `${whatHappened(decisive).replace(/\.$/, "")} (${scenario} ${variant}). ${counts}`,
    };
  }
  const limit = thresholds.find(({ outcome }) => CODE_OF_THRESHOLD[outcome] === exitCode);
  return {
    exitCode,
    reason: limit === undefined ? counts : `${limitText(limit)} ${counts}`,
  };
}

function limitText({ name, limitMs, worst }: ThresholdResult): string {
  if (worst === null)
    return `The runs gave no measurement for --${name}. Add a scenario that gives one, such as S20.`;
  return `${worst.where} took ${worst.measuredMs.toFixed(1)} ms, which exceeds --${name} ${limitMs}.`;
}

const capitalised = (text: string): string =>
  text.replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase());

function whatHappened(run: RunResult): string {
  const { outcome, reason, checkers, scenario } = run;
  if (outcome === "inconclusive" || outcome === "infrastructure") {
    // The report gives the rest: the name of the checker before it, and the advice after it.
    const checker = checkers.find((one) => reason.startsWith(`${one.checker}: `))?.checker;
    const [first = ""] = reason
      .slice(checker === undefined ? 0 : checker.length + 2)
      .split(/(?<=\.) (?=[A-Z])/);
    return (checker === undefined ? first : capitalised(first)).replace(/\.?$/, ".");
  }
  if (scenario === "capture" && run.header === undefined) return reason;
  // The report of a user's lock or service is headed by the harm of its worst cause.
  const isOwn = isServiceRun(run) || (run.plan !== undefined && isForeignLock(run.plan.strategy));
  const [cause] = isOwn && (outcome === "violated" || outcome === "late") ? failingCauses(run) : [];
  if (cause !== undefined) return `${harmOf(run, cause)}.`;
  const { status, text } = headlineOf(run);
  const result = capitalised(text.replace(/^Passed(, but|; allowed:) /, ""));
  if (outcome !== "matched" || status !== "broken") return `${result}.`;
  return `${result}. ${capitalised(whyTolerated(run))} that.`;
}

function whyTolerated(run: RunResult): string {
  if (run.failOn !== undefined) return `--fail-on ${run.failOn} allows`;
  if (isDemonstration(run)) return "the scenario is meant to show";
  return run.plan === undefined || isServiceRun(run) ? "this check allows" : "the scenario allows";
}

/** Many scenarios are meant to break the lock, and "passed" alone would read as if the lock had held. */
function toleratedText(runs: readonly RunResult[], noun: string): string {
  const broken = runs.filter((run) => headlineOf(run).status === "broken");
  const [why, ...others] = new Set(broken.map(whyTolerated));
  if (why === undefined) return "No harm was found.";
  const example = broken.some(hasTwoHolders) ? ", such as two holders of the lock" : "";
  return `${countText(broken.length, noun)} had harm that ${others.length === 0 ? why : "is intended or allowed"}${example}.`;
}

/** `2 runs failed, 97 passed and 62 were skipped.` */
function countsText(runs: readonly RunResult[], noun: string): string {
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
