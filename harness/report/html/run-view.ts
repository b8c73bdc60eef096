/** Everything that a page shows about one run, as plain JSON. */
import { EVIDENCE_MAX } from "../../verdict/checker.ts";
import { allCauses, type Finding } from "../../verdict/findings.ts";
import { checkerGlossary, type Headline, headlineOf, isFailed, resultOf } from "../../verdict/headline.ts";
import { outcomeWord } from "../exit-code.ts";
import { explainRun } from "../explain.ts";
import { headlineText, kindText, placeLines } from "../finding-text.ts";
import { violationsOf } from "../../verdict/violations.ts";
import { type CheckerResult, runFolder, type RunResult } from "../../verdict/run-result.ts";
import { verdictText } from "../variants.ts";
import { savingRejection, type TimelineData, timelineOf } from "./timeline-data.ts";
import { workloadViewOf } from "../views.ts";
import { isGuardOff, lockName, UNGUARDED_NAME, variantText } from "../../model/locks/lock-names.ts";

/** `tolerated`: harm was done, but the run passed. A red cross would read like a failure, and `contained` like no harm. */
export type Status = Headline["status"] | "tolerated";

interface PageHeadline {
  readonly status: Status;
  readonly text: string;
}

export interface CheckView {
  readonly checker: string;
  readonly property: string;
  readonly status: Status;
  readonly verdict: string;
  readonly evidence: string;
}

export interface RunView
  extends Pick<
    RunResult,
    "scenario" | "variant" | "repetition" | "title" | "summary" | "outcome" | "replay" | "digest" | "backend"
  > {
  /** The name of the run's folder. */
  readonly id: string;
  /** The variant, and the defence that was switched off, if any. */
  readonly name: string;
  readonly isUnexpected: boolean;
  /** Such as `passed` or `failed`. A run that is meant to show a violation, and does, is `as expected`. */
  readonly label: string;
  readonly headline: PageHeadline;
  readonly cause: string;
  /** Set if clients overlapped, but the resource rejected the stale write. It says so in one line. */
  readonly dataSafe: string | undefined;
  readonly diagnoses: readonly (Finding & {
    readonly kind: string;
    readonly headline: string;
    readonly placeLines: readonly string[];
  })[];
  readonly notes: readonly string[];
  readonly facts: readonly string[];
  readonly checks: readonly CheckView[];
  readonly timeline: TimelineData | undefined;
  /** Why the timeline is missing or incomplete. */
  readonly notice?: string;
}

export function runViewOf(run: RunResult, { withTimeline = true } = {}): RunView {
  const { scenario, variant, repetition, title, summary, outcome, replay, digest, header, events } = run;
  const headline = pageHeadline(run);
  const explanation = headline.status === "unknown" ? undefined : explainRun(run);
  const hasHeld = headline.status === "held" && outcome === "matched";
  const isIntended =
    outcome === "matched" &&
    run.failOn === undefined &&
    run.checkers.some(({ expected }) => expected === "invalid");
  const isCapped = violationsOf(run).some(({ evidence }) => evidence.length >= EVIDENCE_MAX);
  const rejected = savingRejection(run);
  return {
    scenario,
    variant,
    repetition,
    title,
    summary,
    outcome,
    replay,
    digest,
    headline,
    id: runFolder(run),
    name: variantText(run),
    backend: run.backend,
    isUnexpected: isFailed(run),
    label: isIntended ? "as expected" : outcomeWord(run),
    cause: (explanation ?? (hasHeld ? "No checker found a violation" : run.reason)).replace(/\.?$/, "."),
    dataSafe: rejected && `The data is safe: the resource rejected ${rejected.worker}'s stale write`,
    diagnoses: allCauses(run).map((cause) => ({
      ...cause,
      kind: kindText(cause),
      headline: cause.mistake === undefined ? "" : headlineText(cause),
      placeLines: cause.place === undefined ? [] : placeLines(cause.place),
    })),
    notes: [
      ...(run.notes ?? []),
      ...(isCapped ? [`Only the first ${EVIDENCE_MAX} findings of each check are listed and marked.`] : []),
    ],
    facts: factsOf(run),
    checks: run.checkers.map(checkViewOf),
    timeline: header !== undefined && withTimeline ? timelineOf(run, { header, events }) : undefined,
  };
}

/** In JSON, harm has the status `broken` even if the run passed. */
function pageHeadline(run: RunResult): PageHeadline {
  const { overlapsWithoutBug, passedAs } = resultOf(run);
  if (run.outcome === "matched" && overlapsWithoutBug === true)
    return { status: "tolerated", text: "Passed: no bug was found, although work overlapped" };
  const headline = headlineOf(run);
  return passedAs === undefined ? headline : { ...headline, status: "tolerated" };
}

function factsOf(run: RunResult): readonly string[] {
  const { header, backend, seed, digest, plan } = run;
  const lock = isGuardOff(run) ? UNGUARDED_NAME : plan && lockName(plan.strategy);
  const facts = [...(lock === undefined ? [] : [lock]), `backend ${backend}`];
  if (header !== undefined) facts.push(...workloadViewOf(header).settingsOf(header));
  if (seed !== "") facts.push(`seed ${seed}`);
  if (digest !== undefined) facts.push(`digest ${digest}`);
  return facts;
}

function checkViewOf(result: CheckerResult): CheckView {
  const { checker, verdict, met } = result;
  const view = {
    checker,
    property: checkerGlossary([checker])[0]?.[1] ?? checker,
    verdict: verdictText(result),
  };
  if (verdict.kind === "valid")
    return { ...view, status: "held", evidence: "", ...(met && { verdict: "held" }) };
  if (verdict.kind !== "invalid") return { ...view, status: "unknown", evidence: verdict.reason };
  const [{ sentence }, ...others] = verdict.evidence;
  const bound = verdict.evidence.length >= EVIDENCE_MAX ? "at least " : "";
  return {
    ...view,
    status: "broken",
    evidence: sentence + (others.length > 0 ? ` (and ${bound}${others.length} more)` : ""),
  };
}
