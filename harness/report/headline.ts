/** Summarises runs and verdicts as data and short phrases, for use in any report format. */
import { hasCalls } from "../model/history/history.ts";
import { isForeignLock } from "../model/locks/libraries.ts";
import { writeConflicts } from "../evidence/logs/fencing.ts";
import { reportedWrites } from "../verdict/resource/reported-writes.ts";
import { outcomeWord } from "./exit-code.ts";
import { countText } from "./text.ts";
import { ownHarmOf } from "../verdict/causes/cause.ts";
import { areRelated, type RunCause } from "../verdict/findings.ts";
import { type Finding, findingsOf, harmlessTokenFinding, keptEveryUpdate } from "../verdict/violations.ts";
import type { CheckerResult, RunOutcome, RunResult } from "../verdict/run-result.ts";

/** For each checker: the property it checks, and the headline of a violation. */
const CHECKERS = new Map<string, readonly [property: string, violation: string]>([
  ["declared", ["at most one client holds a valid lease", "Two clients held the lock"]],
  ["actual", ["critical sections never overlap", "Critical sections overlapped"]],
  ["danger", ["no other client could win a quorum during a lease", "A second client could have acquired"]],
  ["stale", ["the resource accepts no stale write and loses no update", "Stale write accepted"]],
  ["tokens", ["fencing tokens increase", "Fencing tokens did not increase"]],
  ["hygiene", ["no key leaks, and only its owner changes it", "A key leaked or was changed by a non-owner"]],
  ["settling", ["every call returns in time", "A call or hold did not end on time"]],
  ["recovery", ["a client acquires soon after the faults end", "Recovery took too long"]],
  ["progress", ["an unobstructed client acquires", "An unobstructed client could not acquire"]],
  ["redis:api", ["the coordinator keeps its documented guarantees", "The API contract was broken"]],
  ["service:verify", ["the --verify command exits 0", "Your invariant was violated"]],
  ["vacuity", ["the run exercised what it was meant to test", "The run tested nothing"]],
]);

/** Where a checker has several rules, the harm that each one shows. */
const HARMS: Readonly<Partial<Record<string, string>>> = {
  "foreign-change": "A key was changed without an owner check",
  "overwritten-key": "A live key was overwritten",
  "early-delete": "A key was deleted during its lease",
  "unexpiring-key": "A key never expires",
  "wrong-expiry": "A key has the wrong expiry",
  "missing-release": "A release left its key behind",
  "no-recovery": "The lock stayed blocked",
  "hung-call": "A call never returned",
  "aborted-run": "A process crashed or did not stop",
};

/** Rows of checker name and checked property, for the given names. */
export function checkerGlossary(names: readonly string[]): readonly (readonly [string, string])[] {
  return [...CHECKERS].filter(([name]) => names.includes(name)).map(([name, [property]]) => [name, property]);
}

export interface Headline {
  /** `contained`: clients overlapped or wrote late, but the resource accepted no stale write. */
  readonly status: "held" | "contained" | "broken" | "unknown";
  readonly text: string;
}

const WITHOUT_VERDICT: Partial<Record<RunOutcome, string>> = {
  skipped: "Skipped",
  infrastructure: "Could not run",
  inconclusive: "Inconclusive",
  "not-reproduced": "Expected violation did not occur",
  "non-deterministic": "Replay differed from the recording",
};

/** States what happened to the lock and the resource. An unexpected violation takes priority. */
export function headlineOf(run: RunResult): Headline {
  const { status, text } = resultOf(run);
  const isUnfenced = findingsOf(run).some(
    ({ checker, evidence }) => checker === "stale" && evidence[0].severity !== "bug",
  );
  const lostCount = run.outcome === "matched" && isUnfenced ? lostUpdateCount(run) : 0;
  if (lostCount > 0)
    return {
      status,
      text: `Passed, but ${countText(lostCount, "update")} ${lostCount === 1 ? "was" : "were"} lost for lack of fencing`,
    };
  const isJudged = run.failOn !== undefined || (run.plan !== undefined && isForeignLock(run.plan.strategy));
  // A demonstration is meant to break, and is headed by what it shows.
  if (status !== "broken" || run.outcome !== "matched" || !isJudged || !hasCalls(run.header))
    return { status, text };
  return { status, text: `Passed; allowed: ${text.replace(/^./, (letter) => letter.toLowerCase())}` };
}

/** Counted from a service's writes, because a verdict keeps only its first pieces of evidence. */
export function lostUpdateCount({ header, events }: RunResult): number {
  if (header === undefined || hasCalls(header)) return 0;
  return writeConflicts(reportedWrites({ header, events })).filter(({ code }) => code === "lost-update")
    .length;
}

function resultOf(run: RunResult): Headline {
  const text = WITHOUT_VERDICT[run.outcome];
  if (text !== undefined) return { status: "unknown", text };
  const all = findingsOf(run);
  const failures = all.filter(({ unexpected }) => unexpected);
  const findings = failures.length > 0 ? failures : all;
  const declared = findings.find(({ checker }) => checker === "declared");
  const also = declared === undefined ? "" : `; ${violationText(declared, run).toLowerCase()}`;
  const stale = findings.find(({ checker }) => checker === "stale");
  if (stale !== undefined) return { status: "broken", text: violationText(stale, run) + also };

  const isValid = (name: string): boolean =>
    run.checkers.some(({ checker, verdict }) => checker === name && verdict.kind === "valid");
  if (failures.length === 0 && isValid("service:verify")) {
    return findings.length === 0
      ? { status: "held", text: "Your invariant held" }
      : { status: "contained", text: "Your invariant held, although work overlapped" };
  }
  const isProtected = failures.length === 0 && isValid("stale");
  if (isProtected && run.events.some((event) => event.kind === "write-judged" && !event.accepted)) {
    return { status: "contained", text: `Stale write rejected by token${also}` };
  }
  const worst = findings.find(({ checker }) => !(isProtected && checker === "actual"));
  if (worst !== undefined && failures.length === 0 && run.failOn !== undefined && !hasCalls(run.header))
    return { status: "broken", text: "Work overlapped, but no bug was found" };
  if (worst !== undefined) return { status: "broken", text: violationText(worst, run) };
  if (findings.length > 0) return { status: "contained", text: "No stale write, although work overlapped" };
  const except = run.setAside === undefined ? "" : ", except where a holder was held up";
  return isValid(hasCalls(run.header) ? "declared" : "actual")
    ? { status: "held", text: `Mutual exclusion held${except}` }
    : { status: "unknown", text: "Mutual exclusion not checked" };
}

export function violationText({ checker, evidence: [{ code, seqs }] }: Finding, run: RunResult): string {
  const isUnlocked = checker === "declared" || code === "ignored-loss" || code === "early-release";
  if (isUnlocked && !hasCalls(run.header)) return "Work was done without the lock";
  if (code === "lost-update" && !hasCalls(run.header)) return "Update lost";
  if (checker === "declared" && seqs.length === 1) return "Invalid lease granted";
  if (checker === "stale" && harmlessTokenFinding(run) !== undefined) return "Token repeated or went back";
  const citesRead = run.events.some(({ kind, seq }) => kind === "read-judged" && seqs.includes(seq));
  if (checker === "stale" && citesRead && !keptEveryUpdate(run)) return "Update lost";
  return HARMS[code ?? ""] ?? CHECKERS.get(checker)?.[1] ?? `Violated ${checker}`;
}

/** Rows of checker name and verdict, leaving out the checkers that passed as expected. */
export function notableVerdicts({ checkers, header }: RunResult): readonly (readonly [string, string])[] {
  return (
    checkers
      // Most checkers never apply to enter and leave lines.
      .filter(({ verdict }) => hasCalls(header) || verdict.kind !== "not-applicable")
      .filter(({ verdict, met }) => !met || verdict.kind !== "valid")
      .map((result) => [result.checker, verdictText(result)])
  );
}

export function verdictText({ expected, verdict }: CheckerResult): string {
  if (verdict.kind === "valid") return "held, but a violation was expected";
  if (verdict.kind !== "invalid") return verdict.kind.replace("-", " ");
  return { valid: "violated", invalid: "violated (expected)", any: "violated (allowed)" }[expected];
}

export function isFailed({ outcome }: RunResult): boolean {
  return outcome !== "matched" && outcome !== "skipped";
}

export function hasTwoHolders(run: RunResult): boolean {
  return (
    hasCalls(run.header) &&
    findingsOf(run).some(
      ({ checker, evidence }) => checker === "declared" && evidence.some(({ seqs }) => seqs.length > 1),
    )
  );
}

/** Whether the run broke the lock, and its scenario is meant to show that. */
export function isDemonstration(run: RunResult): boolean {
  return (
    run.outcome === "matched" &&
    headlineOf(run).status === "broken" &&
    run.failOn === undefined &&
    run.checkers.some(({ expected }) => expected === "invalid")
  );
}

export interface VariantSummary {
  /** The first repetition with the most severe result. */
  readonly run: RunResult;
  readonly headline: Headline;
  readonly matched: number;
  readonly total: number;
}

/** Most severe first. */
export const SEVERITY: readonly RunOutcome[] = [
  "violated",
  "infrastructure",
  "non-deterministic",
  "late",
  "not-reproduced",
  "inconclusive",
  "matched",
  "skipped",
];
const STATUS_SEVERITY: readonly Headline["status"][] = ["broken", "unknown", "contained", "held"];

/** Combines the repetitions of each variant, in order of first appearance. */
export function summariseVariants(runs: readonly RunResult[]): readonly VariantSummary[] {
  const rank = ({ run, headline }: Pick<VariantSummary, "run" | "headline">): number =>
    SEVERITY.indexOf(run.outcome) * STATUS_SEVERITY.length + STATUS_SEVERITY.indexOf(headline.status);
  const summaries = new Map<string, VariantSummary>();
  for (const run of runs) {
    const key = `${run.scenario} ${run.variant}`;
    const own = { run, headline: headlineOf(run) };
    const before = summaries.get(key) ?? { ...own, matched: 0, total: 0 };
    summaries.set(key, {
      ...(rank(own) < rank(before) ? own : before),
      matched: before.matched + Number(run.outcome === "matched"),
      total: before.total + 1,
    });
  }
  return [...summaries.values()];
}

export const VARIANT_HEADINGS: readonly string[] = ["scenario", "variant", "passed", "result", "outcome"];

export function variantRow({ run, headline, matched, total }: VariantSummary): readonly string[] {
  const share = run.outcome === "skipped" ? "-" : `${matched} of ${total}`;
  return [
    run.scenario,
    run.variant,
    share,
    headline.text.replace(/^Passed; allowed/, "Allowed"),
    outcomeWord(run),
  ];
}

/** The harm that one cause did. A run with several causes has only the worst harm as its headline. */
export function harmOf(run: RunResult, { code, seqs }: Pick<RunCause, "code" | "seqs">): string {
  const { header, events } = run;
  const [finding] = findingsOf(run).flatMap((one): readonly Finding[] => {
    const related =
      header && one.evidence.find((evidence) => areRelated(seqs, evidence.seqs, { header, events }));
    return related === undefined ? [] : [{ ...one, evidence: [related] }];
  });
  return ownHarmOf(code) ?? (finding === undefined ? headlineOf(run).text : violationText(finding, run));
}
