/**
 * Decides how one lock did in each of Kleppmann's cases.
 *
 * The outcome of a run cannot say that. A paused holder damages the data, yet its run passes, because no lock could have
 * done better. The same run fails if the lock's release is slow. So this file asks what happened to the data and the
 * holders, and leaves every other finding to `otherFindings`.
 */
import { type ArticleCase, COORDINATOR_VARIANTS, KLEPPMANN_CASES } from "../../../scenarios/kleppmann.ts";
import { refusedJumpedVote } from "../../evidence/clock-defence.ts";
import type { EventKind } from "../../model/history/event.ts";
import { listText } from "../../model/list-text.ts";
import { isForeignLock } from "../../model/locks/libraries.ts";
import { matchesPattern } from "../../model/faults/trigger.ts";
import { traitsOf, worstFirst } from "../../verdict/causes/cause.ts";
import { findingsOf, type RunFinding } from "../../verdict/findings.ts";
import { hasTwoHolders } from "../../verdict/headline.ts";
import { hasLabTokens } from "../../verdict/resource/lab-tokens.ts";
import { runFolder, type RunResult } from "../../verdict/run-result.ts";
import { harmlessTokenViolation } from "../../verdict/violations.ts";
import { bareReason } from "../../verdict/check-run.ts";
import { sentenceOf } from "../summary/summary.ts";
import { firstSentence } from "../text.ts";
import { isOfCoordinator } from "../../model/locks/lock-names.ts";

/**
 * Worst first.
 * - `defect`: the harm came from another flaw of the lock, so the case's own fix would not help.
 * - `harmed`: the case did the harm that the article describes.
 * - `fenced`: the resource rejected the stale write.
 */
const STANDINGS = ["defect", "harmed", "undecided", "untested", "fenced", "held"] as const;

export interface Seen {
  readonly standing: (typeof STANDINGS)[number];
  /** What happened, in a few words. */
  readonly text: string;
  /** A sentence, if the text alone does not explain the standing. */
  readonly why?: string;
  /** The folder of the run that showed it, which is also its id on a page. */
  readonly runId?: string;
  readonly hasHung?: true;
  readonly isLeftOut?: true;
  /** The history shows the safeguard that kept the rival out. */
  readonly isDefended?: true;
  /** The run had the lab's fencing tokens, so it tests a fix, and not the lock as it is. */
  readonly isOfLabTokens?: true;
}

export interface CaseResult extends ArticleCase, Seen {
  readonly number: number;
  /** What happened with the case's fix around the lock. */
  readonly fixed: Seen;
}

export function caseResults(runs: readonly RunResult[]): readonly CaseResult[] {
  return KLEPPMANN_CASES.map((one, index) => ({
    ...one,
    ...resultIn(one, runs),
    number: index + 1,
    fixed: seenIn(runs, one, one.callerVariant ?? one.mitigatedVariant),
  }));
}

export const isSafe = ({ standing }: Seen): boolean => standing === "held" || standing === "fenced";

/** `case 1`, `cases 6 and 7`, `cases 1 to 5`. */
export function casesText(cases: readonly { readonly number: number }[]): string {
  const numbers = cases.map(({ number }) => number);
  const [first, last] = [Math.min(...numbers), Math.max(...numbers)];
  if (first === last) return `case ${first}`;
  const isRange = numbers.length > 2 && last - first + 1 === numbers.length;
  return `cases ${isRange ? `${first} to ${last}` : listText(numbers.map(String))}`;
}

function resultIn(articleCase: ArticleCase, all: readonly RunResult[]): Seen {
  const { scenario, failingVariant, mitigatedVariant, remedy } = articleCase;
  const runs = all.filter((run) => run.scenario === scenario);
  if (runs.some(isOfCoordinator)) {
    const fenced = seenIn(runs, articleCase, COORDINATOR_VARIANTS.fenced);
    const isDecided = fenced.standing === "fenced" || fenced.standing === "defect";
    return isDecided ? fenced : seenIn(runs, articleCase, COORDINATOR_VARIANTS.plain);
  }
  const [bare, fixed] = [
    seenIn(runs, articleCase, failingVariant),
    seenIn(runs, articleCase, mitigatedVariant),
  ];
  if (remedy === "fencing") {
    const isDecided = fixed.standing === "fenced" || fixed.standing === "defect";
    if (isDecided && fixed.isOfLabTokens !== true) return fixed;
    // Only fencing fixes this case at every timing, so a run without harm proves nothing.
    return bare.standing === "held" && bare.isDefended !== true
      ? { ...bare, standing: "undecided", why: "No harm at this timing, but only fencing rules it out." }
      : bare;
  }
  // The lab switches off the guard of its own clients in the failing variant. Any other lock is the same in both.
  const isSameLock = runs.some(({ plan }) => plan !== undefined && isForeignLock(plan.strategy));
  const hasHarm = bare.standing === "harmed" || bare.standing === "defect";
  return isSameLock && (hasHarm || fixed.standing === "untested") && bare !== NOT_RUN ? bare : fixed;
}

const NOT_RUN: Seen = { standing: "untested", text: "not run", isLeftOut: true };

/** Whether a case has no verdict, although the user did not leave out its run with `--variant` or `--shard`. */
export const lacksVerdict = ({ standing, isLeftOut }: Seen): boolean =>
  (standing === "untested" || standing === "undecided") && isLeftOut !== true;

/** The worst repetition of one variant. */
export function seenIn(runs: readonly RunResult[], articleCase: ArticleCase, variant: string): Seen {
  const [worst = NOT_RUN] = runs
    .filter((run) => run.scenario === articleCase.scenario && run.variant === variant)
    .map((run): Seen => {
      const plain = harmIn(run, articleCase) ?? withoutHarm(run, articleCase);
      const seen = { ...withRemedy(plain, run, runs), runId: runFolder(run) };
      return hasLabTokens(run) ? { ...seen, isOfLabTokens: true } : seen;
    })
    .toSorted((left, right) => STANDINGS.indexOf(left.standing) - STANDINGS.indexOf(right.standing));
  return worst;
}

const verdictOf = ({ checkers }: RunResult, name: string): string | undefined =>
  checkers.find(({ checker }) => checker === name)?.verdict.kind;

/** `Infinity` if it never happened. In every case, the fault hits W1, and W2 is its rival. */
const seqOf = ({ events }: RunResult, worker: "W1" | "W2", kind: EventKind): number =>
  events.find((event) => matchesPattern(event, { kind, worker }))?.seq ?? Infinity;

/**
 * The checker that says whether the data is safe. A restart delay can only keep the holders apart: `stale` would also
 * blame it for a lock whose own counter of tokens restarts.
 */
const dataCheckerOf = ({ variant }: RunResult, { remedy, callerVariant }: ArticleCase): string =>
  remedy === "restart-delay" && variant === callerVariant ? "actual" : "stale";

function harmIn(run: RunResult, articleCase: ArticleCase): Seen | undefined {
  const { remedy } = articleCase;
  // A lease that is over when it is granted overlaps no other, but its caller still enters beside the holder.
  const isLateGrant =
    verdictOf(run, "actual") === "invalid" &&
    seqOf(run, "W2", "acquire-granted") < seqOf(run, "W1", "acquire-granted");
  const isDeclined = seqOf(run, "W1", "write-skipped") < seqOf(run, "W1", "section-entered");
  const holders = isLateGrant || (hasTwoHolders(run) && !isDeclined) ? ["2 holders"] : [];
  const isDamaged =
    verdictOf(run, dataCheckerOf(run, articleCase)) === "invalid" &&
    harmlessTokenViolation(run) === undefined;
  const isFenced = run.header?.fencing === true;
  const isRejected = run.events.some((event) => event.kind === "write-judged" && !event.accepted);
  if (isFenced && isRejected && verdictOf(run, "stale") === "valid" && run.outcome !== "inconclusive")
    return { standing: "fenced", text: [...holders, "data safe"].join(", ") };
  if (!isDamaged && holders.length === 0) return undefined;
  const text = [...holders, ...(isDamaged ? ["data damaged"] : [])].join(", ");
  if (isFenced && isDamaged && !hasLabTokens(run))
    return { standing: "defect", text, why: "The lock's own fencing tokens did not stop the stale write." };
  const findings = findingsOf(run).filter(({ isProven }) => isProven);
  const isOtherBug =
    !(isLateGrant && remedy === "time-check") &&
    findings.some(({ severity }) => severity === "bug") &&
    !findings.some(({ code }) => traitsOf(code).inArticle === "cause");
  return { standing: isOtherBug ? "defect" : "harmed", text };
}

/** A case aims its faults at a majority of the lab's servers, and so can miss a lock that uses only some of them. */
function withRemedy(seen: Seen, { header }: RunResult, runs: readonly RunResult[]): Seen {
  if (seen.standing !== "undecided" || header === undefined) return seen;
  const keys = runs.flatMap(({ events }) => events.filter((event) => event.kind === "key-set"));
  const usedCount = new Set(keys.map(({ node }) => node)).size;
  if (usedCount === 0 || usedCount >= header.nodes.length) return seen;
  const used = `The lock uses only ${usedCount} of the lab's ${header.nodes.length} servers.`;
  return { ...seen, why: `${used} Run it again with --nodes ${usedCount}.` };
}

function withoutHarm(run: RunResult, articleCase: ArticleCase): Seen {
  const { header, events } = run;
  // The scenario expects the rival to get in, so the run itself may count as skipped.
  if (header !== undefined && refusedJumpedVote({ header, events }))
    return { standing: "held", text: "1 holder", isDefended: true };
  const reason = firstSentence(bareReason(run));
  const isWaiting = run.outcome === "inconclusive" && verdictOf(run, "settling") === "unknown";
  const why = isWaiting
    ? "The run ended while the lock's call was still waiting."
    : sentenceOf(reason.replace(/\.$/, ""));
  if (run.outcome === "skipped") return { standing: "untested", text: "skipped", why };
  if (run.header === undefined) return { standing: "untested", text: "could not run", why };
  if (verdictOf(run, "settling") === "invalid" && !run.events.some(({ kind }) => kind === "acquire-granted"))
    return { standing: "untested", text: "acquire got stuck", hasHung: true };
  if (verdictOf(run, "danger") === "invalid")
    return {
      standing: "undecided",
      text: "1 holder, key lost",
      why: "No rival got in. The run cannot tell a safeguard from lucky timing.",
    };
  const pauseSeq = seqOf(run, "W1", "worker-paused");
  if (pauseSeq !== Infinity && seqOf(run, "W1", "acquire-failed") < pauseSeq)
    return { standing: "untested", text: "quit before the pause" };
  // A fix around the lock cannot keep it from granting too late. Cases 6 and 7 report that without the fix.
  const hasHeld =
    run.outcome !== "inconclusive" &&
    [
      run.variant === articleCase.callerVariant ? dataCheckerOf(run, articleCase) : "declared",
      "actual",
      "vacuity",
    ].every((name) => verdictOf(run, name) === "valid");
  return hasHeld
    ? { standing: "held", text: "1 holder" }
    : { standing: "undecided", text: "no verdict", why };
}

const testsFix = (run: RunResult): boolean =>
  hasLabTokens(run) || KLEPPMANN_CASES.some(({ callerVariant }) => callerVariant === run.variant);

/**
 * What the runs found besides the seven cases, such as a release without an owner check. Each once, worst first.
 * A run that tests a fix repeats the faults of another run, so it adds only bugs.
 */
export function otherFindings(runs: readonly RunResult[]): readonly RunFinding[] {
  const findings = runs.flatMap((run) =>
    findingsOf(run).filter(({ fails, severity }) => severity === "bug" || (fails && !testsFix(run))),
  );
  return worstFirst(findings)
    .filter(({ code }) => traitsOf(code).inArticle === undefined)
    .filter(({ code }, at, all) => all.findIndex((other) => other.code === code) === at);
}
