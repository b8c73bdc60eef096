/** Names the harm of a run in a few words, for use in any report format. */
import { lowerFirst } from "../model/letter-case.ts";
import type { History } from "../model/history/history.ts";
import { isForeignLock } from "../model/locks/libraries.ts";
import { isKeyEvent } from "../evidence/keys/key-change.ts";
import type { Evidence } from "./checker.ts";
import { countText } from "../model/number-text.ts";
import { areRelated } from "./causes/facts.ts";
import { ownHarmOf } from "./causes/cause.ts";
import {
  type Violation,
  violationsOf,
  harmlessTokenViolation,
  keptEveryUpdate,
  worstOf,
} from "./violations.ts";
import type { RunOutcome, RunResult } from "./run-result.ts";
import { hasLabTokens } from "./resource/lab-tokens.ts";
import { isElection } from "../evidence/leases/election.ts";
import { holdsOf } from "../evidence/leases/holds.ts";
import { timeText } from "../model/time-text.ts";
import { rulesOf } from "./workloads/rules.ts";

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
  ["redis:api", ["our coordinator keeps its documented guarantees", "The API contract was broken"]],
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
  "missing-release": "A key was not released",
  "scriptless-release": "A key was not released",
  "missing-undo": "A failed acquire left its key",
  "ignored-win": "An acquire set the key, and then gave up",
  "late-attempt": "An acquire that had given up took the key",
  "no-recovery": "The lock stayed blocked",
  "minority-failure": "The lock failed although a majority was healthy",
  "hung-call": "A call was still open when the run ended",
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

/** What happened to the lock and the resource, before it is worded as a pass. */
export interface Result extends Headline {
  /** Set if the run passed in spite of this harm. `unfenced`: fencing tokens would have prevented it. */
  readonly passedAs?: "allowed" | "unfenced";
  /** A service passed under `--fail-on`, although a limit of every lease let its work overlap. */
  readonly overlapsWithoutBug?: true;
}

export function headlineOf(run: RunResult): Headline {
  const { status, text, passedAs } = resultOf(run);
  if (passedAs === undefined) return { status, text };
  return {
    status,
    text: passedAs === "unfenced" ? `Passed, but ${text}` : `Passed; allowed: ${lowerFirst(text)}`,
  };
}

/** An unexpected violation takes priority. */
export function resultOf(run: RunResult): Result {
  const harm = harmIn(run);
  const { status, text } = harm;
  const isUnfenced = violationsOf(run).some(
    ({ checker, evidence }) => checker === "stale" && evidence[0].severity !== "bug",
  );
  const lostCount = run.outcome === "matched" && isUnfenced ? lostUpdateCount(run) : 0;
  if (lostCount > 0) {
    const lost = `${countText(lostCount, "update")} ${lostCount === 1 ? "was" : "were"} lost`;
    return { status, text: `${lost} for lack of fencing`, passedAs: "unfenced" };
  }
  const isJudged = run.failOn !== undefined || (run.plan !== undefined && isForeignLock(run.plan.strategy));
  const { passedHarm } = rulesOf(run.header).headline;
  // A demonstration is meant to break, and is headed by what it shows.
  const isAllowed = status === "broken" && run.outcome === "matched" && isJudged && passedHarm === "allowed";
  return isAllowed ? { status, text, passedAs: "allowed" } : harm;
}

export function lostUpdateCount({ header, events }: RunResult): number {
  return header === undefined ? 0 : rulesOf(header).headline.lostUpdateCount({ header, events });
}

function harmIn(run: RunResult): Result {
  const text = WITHOUT_VERDICT[run.outcome];
  if (text !== undefined) return { status: "unknown", text };
  const all = violationsOf(run);
  const failures = all.filter(({ unexpected }) => unexpected);
  const findings = failures.length > 0 ? failures : all;
  const declared = findings.find(({ checker }) => checker === "declared");
  const also = declared === undefined ? "" : `; ${violationText(declared, run).toLowerCase()}`;
  const stale = findings.find(({ checker }) => checker === "stale");
  if (stale !== undefined) return { status: "broken", text: violationText(stale, run) + also };

  // The scenario may allow a stale write and fail only for a slow call. The data still matters more.
  const allowedStale = all.find(({ checker }) => checker === "stale");
  if (run.outcome === "late" && allowedStale !== undefined && failures[0] !== undefined) {
    const slowness = lowerFirst(violationText(failures[0], run));
    return { status: "broken", text: `${violationText(allowedStale, run)}; ${slowness}` };
  }

  const isValid = (name: string): boolean =>
    run.checkers.some(({ checker, verdict }) => checker === name && verdict.kind === "valid");
  if (failures.length === 0 && isValid("service:verify")) {
    return findings.length === 0
      ? { status: "held", text: "Your invariant held" }
      : { status: "contained", text: "Your invariant held, although work overlapped" };
  }
  const isProtected = failures.length === 0 && isValid("stale");
  const rejection = isProtected ? rejectionText(run) : undefined;
  if (rejection !== undefined) return { status: "contained", text: rejection + also };
  const worst = findings.find(({ checker }) => !(isProtected && checker === "actual"));
  const { passedHarm, exclusionChecker, containedText } = rulesOf(run.header).headline;
  const isBugFree = failures.length === 0 && run.failOn !== undefined && run.accepted === undefined;
  if (worst !== undefined && isBugFree && passedHarm === "no-bug-found")
    return { status: "broken", text: "Work overlapped, but no bug was found", overlapsWithoutBug: true };
  if (worst !== undefined) return { status: "broken", text: violationText(worst, run) };
  if (findings.length > 0) return { status: "contained", text: containedText(run.events) };
  const except = run.setAside === undefined ? "" : ", except where a holder was held up";
  return isValid(exclusionChecker)
    ? { status: "held", text: `Mutual exclusion held${except}` }
    : { status: "unknown", text: "Mutual exclusion not checked" };
}

/** A late holder may set the last stamp, or draw the newest token. The store then rejects the holder that was granted last. */
function rejectionText({ events }: RunResult): string | undefined {
  const grants = events.filter((event) => event.kind === "acquire-granted");
  const rejected = events.flatMap((event) => (event.kind === "write-judged" && !event.accepted ? event : []));
  if (rejected.length === 0) return undefined;
  const isOfLatestGrant = ({ hold, resource, seq, fencingToken }: (typeof rejected)[number]): boolean =>
    (fencingToken === undefined || hasLabTokens({ events })) &&
    grants.findLast((grant) => grant.resource === resource && grant.seq < seq)?.hold === hold;
  return rejected.every(isOfLatestGrant) ? "Latest holder's write rejected" : "Stale write rejected by token";
}

export function violationText({ checker, evidence: [first] }: Violation, run: RunResult): string {
  const { code, seqs } = first;
  if (run.header !== undefined && isElection({ header: run.header, events: run.events })) {
    if (checker === "danger") return "A second leader could have been elected";
    if (checker === "declared" && seqs.length > 1)
      return twoLeadersText(first, { header: run.header, events: run.events });
  }
  const ownText = rulesOf(run.header).headline.violationText(checker, code);
  if (ownText !== undefined) return ownText;
  if (checker === "declared" && seqs.length === 1) return "Invalid lease granted";
  if (checker === "stale" && harmlessTokenViolation(run) !== undefined) return "Token repeated or went back";
  const citesRead = run.events.some(({ kind, seq }) => kind === "read-judged" && seqs.includes(seq));
  if (checker === "stale" && citesRead && !keptEveryUpdate(run)) return "Update lost";
  return HARMS[code ?? ""] ?? CHECKERS.get(checker)?.[1] ?? `Violated ${checker}`;
}

/** The lab may stop the new leader at once. The harm is then how long the old one went on, and not their short overlap. */
function twoLeadersText({ seqs, fromMs, toMs }: Evidence, history: History): string {
  const old = holdsOf(history).find(({ granted }) => seqs.includes(granted.seq));
  const ledMs = (old?.declared ?? [])
    .map(({ from, to }) => Math.max(0, to.atMs - Math.max(from.atMs, fromMs)))
    .reduce((sum, ms) => sum + ms, 0);
  return ledMs > toMs - fromMs
    ? `Two leaders; the old one led for ${timeText(ledMs)} after its rival was elected`
    : `Two leaders for ${timeText(toMs - fromMs)}`;
}

export function isFailed({ outcome }: RunResult): boolean {
  return outcome !== "matched" && outcome !== "skipped";
}

export function hasTwoHolders(run: RunResult): boolean {
  const { showsTwoHolders } = rulesOf(run.header).headline;
  return violationsOf(run).some(({ checker, evidence }) =>
    evidence.some((one) => showsTwoHolders(checker, one)),
  );
}

/** Whether the run broke the lock, and its scenario is meant to show that. */
export function isDemonstration(run: RunResult): boolean {
  return (
    run.outcome === "matched" &&
    headlineOf(run).status === "broken" &&
    run.failOn === undefined &&
    run.accepted === undefined &&
    run.checkers.some(({ expected }) => expected === "invalid")
  );
}

/** The worst harm that one cause did, even if the scenario expects it. A run with several causes has only the worst harm as its headline. */
export function harmOf(
  run: RunResult,
  { code, seqs }: { readonly code: string; readonly seqs: readonly number[] },
): string {
  const { header, events } = run;
  // A stale write at 1,600 ms is not the harm of a DEL at 1,618 ms.
  const command = seqs.map((seq) => events[seq]).findLast(isKeyEvent);
  const follows = (evidence: Evidence): boolean =>
    command === undefined || evidence.seqs.includes(command.seq) || evidence.toMs > command.atMs;
  const shown = violationsOf(run).flatMap((one): readonly Violation[] => {
    const related =
      header &&
      one.evidence.find(
        (evidence) => follows(evidence) && areRelated(seqs, evidence.seqs, { header, events }),
      );
    return related === undefined ? [] : [{ ...one, evidence: [related] }];
  });
  // If the cause is that W1's release waits, its harm is that wait, whatever else went wrong during W1's hold.
  const ofSameCall = shown.find(
    ({ checker, evidence }) => checker === "settling" && evidence[0].seqs[0] === seqs[0],
  );
  const finding = ofSameCall ?? worstOf(shown);
  return ownHarmOf(code) ?? (finding === undefined ? headlineOf(run).text : violationText(finding, run));
}
