/** Shows the audit of a capture: in the terminal, as Markdown, on a page, and as a run for JUnit and annotations. */
import { listText } from "../../model/list-text.ts";
import { durationText } from "../../model/time-text.ts";
import type { Audit } from "./audit/audit.ts";
import type { LockFigures } from "./audit/figures.ts";
import { type CaptureFinding, type StoryLine } from "./audit/finding.ts";
import { type Evidence, verdictFromEvidence } from "../../verdict/checker.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import type { Headline } from "../../report/headline.ts";
import { markdownTable, textTable } from "../../report/table.ts";
import {
  countText,
  markdownCode,
  markdownText,
  type Palette,
  paragraphs,
  plainText,
  wrapLines,
} from "../../report/text.ts";

export interface AuditReport extends Audit {
  /** The time of the first command. */
  readonly startedAt: string | null;
  /** Whether more servers would have helped. */
  readonly moreServers: string | null;
  /** The `evaluate` command. It is not exact, because it uses stored trials and not the times of this lock. */
  readonly next: { readonly lock: string; readonly command: string; readonly isExact: boolean } | null;
}

/** All texts of an audit. They contain the names of keys, and are not yet escaped. */
export interface CaptureView {
  readonly heading: string;
  readonly verdict: Headline;
  readonly head: readonly string[];
  readonly rows: readonly (readonly string[])[];
  /** What the table leaves out. */
  readonly notes: readonly string[];
  readonly locks: readonly LockFigures[];
  readonly findings: readonly FindingView[];
  readonly moreServers: string | null;
  readonly limits: string;
  readonly next: { readonly text: string; readonly command: string } | undefined;
}

interface FindingView {
  readonly level: CaptureFinding["level"];
  readonly title: string;
  readonly cause: string;
  readonly story: readonly (readonly string[])[];
  readonly fix: string;
}

const HEAD = ["Lock", "Holds", "Refused", "TTL", "Median", "Longest", "Least time left"];
const LEGEND =
  "Refused is the share of acquire attempts that found the lock taken. Median and Longest are hold times. The last column compares each release or renewal with the expiry.";
const ROWS_MAX = 30;
const FINDINGS_MAX = 20;
const DAY_MS = 86_400_000;
const STATUSES = { matched: "held", violated: "broken", inconclusive: "unknown" } as const;
const LEVEL_WORDS = { harm: "Failed", undecided: "Undecided", bug: "Bug", warning: "Warning" } as const;
const OVERLAPS = new Set(["late-holder", "two-majorities"]);
const LIMITS =
  "A capture cannot show work that ran outside the lock, or the effect of faults that did not occur. It may also miss a late holder that took its lock before the capture, or that does not release within it.";
const ONE_SERVER = "If you use Redlock, pass one file for each of its servers.";
const NEXT =
  "Next, compare one Redis, Redlock and the alternatives under faults. This needs no file, because it uses the trials that ship with the lab. It takes seconds:";

/** The files of a Redlock have the same findings, so only the first is shown. */
export const distinctAudits = (audits: readonly AuditReport[]): readonly AuditReport[] =>
  audits.filter(({ file, redlock }) => redlock === undefined || redlock.files[0] === file);

export function captureView(audit: AuditReport): CaptureView {
  const { locks, findings, otherKinds, next, redlock, moreServers } = audit;
  const hidden = [
    ...(locks.length > ROWS_MAX ? [countText(locks.length - ROWS_MAX, "more lock")] : []),
    ...(findings.length > FINDINGS_MAX ? [countText(findings.length - FINDINGS_MAX, "more finding")] : []),
  ];
  const others = `These keys were not judged, because their traffic also fits a cache, a marker or an idempotency key: ${listText(otherKinds)}. If one is a lock, name it with --lock-key.`;
  const shown = locks.slice(0, ROWS_MAX);
  return {
    heading: headingOf(audit),
    verdict: { status: STATUSES[audit.outcome], text: audit.reason },
    head: HEAD,
    rows: shown.map(rowOf),
    notes: [
      ...(locks.length > 0 ? [LEGEND] : []),
      ...shown.flatMap(renewalNote),
      ...shown.flatMap(boundNote),
      ...redlockNotes(audit),
      ...(otherKinds.length > 0 ? [others] : []),
      ...(hidden.length > 0 ? [`--json also lists ${listText(hidden)}.`] : []),
    ],
    locks: shown,
    findings: findings.slice(0, FINDINGS_MAX).map(findingView),
    moreServers,
    limits: redlock === undefined ? `${LIMITS} ${ONE_SERVER}` : LIMITS,
    next:
      next === null || audit.outcome === "inconclusive" ? undefined : { text: NEXT, command: next.command },
  };
}

function headingOf({ file, commandCount, durationMs, startedAt, redlock }: AuditReport): string {
  const from = startedAt === null ? "" : ` from ${startedAt.slice(0, 19).replace("T", " ")} UTC`;
  if (redlock !== undefined)
    return `One Redlock on ${redlock.files.length} servers${from}: ${listText(redlock.files)}`;
  return `${file === "-" ? "Standard input" : file}: ${countText(commandCount, "command")} in ${durationText(durationMs)}${from}`;
}

function renewalNote({ name, holdCount, renewalCount }: LockFigures): readonly string[] {
  if (holdCount > 0 || renewalCount === undefined) return [];
  return [
    `${name} has no whole hold in the capture, so it is judged by its renewals. ${countText(renewalCount, "renewal")} came in time.`,
  ];
}

function boundNote({ name, longestHoldMs, longestHoldAtLeastMs }: LockFigures): readonly string[] {
  if (longestHoldAtLeastMs === undefined) return [];
  return [
    longestHoldAtLeastMs === longestHoldMs
      ? `The longest hold of ${name} is a lower bound: the capture does not show the whole of a hold that may be longer.`
      : `Callers of ${name} share an address, so a release does not show whose it is. Longest assumes that the late holder released last. The lower bound is ${durationText(longestHoldAtLeastMs)}, and the lateness is a lower bound too.`,
  ];
}

function redlockNotes({ redlock, file }: AuditReport): readonly string[] {
  if (redlock === undefined) return [];
  const { files, majority, coveredMs, earlyEnds } = redlock;
  const ends = earlyEnds.map((end) => `${end.file} ends ${durationText(end.earlyMs)} early`);
  return [
    `The lab assumed that these are all the servers, so a hold needs ${majority} of ${files.length}. A majority of the files covers ${durationText(coveredMs)}, and only that time can pass. Times are on the clock of ${file}.`,
    ...(files.length % 2 === 0
      ? ["A Redlock usually has an odd number of servers, so a file may be missing."]
      : []),
    ...(ends.length === 0
      ? []
      : [`${listText(ends)}. After the end of a file, the votes of its server are unknown.`]),
  ];
}

function rowOf(lock: LockFigures): readonly string[] {
  const { name, holdCount, attemptCount, refusedCount, ttlMs, medianHoldMs, longestHoldMs, leastLeftMs } =
    lock;
  const text = (ms: number | null): string => (ms === null ? "-" : durationText(ms));
  return [
    name,
    String(holdCount),
    attemptCount === 0 ? "-" : `${Math.round((100 * refusedCount) / attemptCount)}%`,
    text(ttlMs),
    text(medianHoldMs),
    text(longestHoldMs),
    leastLeftMs === null
      ? "-"
      : `${durationText(Math.abs(leastLeftMs))} ${leastLeftMs < 0 ? "late" : "left"}`,
  ];
}

function findingView({ level, code, lock, count, title, cause, story, fix }: CaptureFinding): FindingView {
  const facts = [code, ...(lock === null ? [] : [lock]), ...(count > 1 ? [`${count} times`] : [])];
  return {
    level,
    title: `${LEVEL_WORDS[level]}: ${title} (${facts.join(", ")})`,
    cause: `${level === "harm" || level === "bug" ? "Cause" : "Seen"}: ${cause}.`,
    story: story.map(storyRow),
    fix: fix === "" ? "" : `${level === "undecided" ? "Try" : "Fix"}: ${fix}.`,
  };
}

function storyRow({ file, line, atMs, client, text }: StoryLine): readonly string[] {
  return [
    line === null ? "" : file === undefined ? `line ${line}` : `${file}:${line}`,
    timeOfDayText(atMs),
    client,
    text,
  ];
}

/** The time of day in UTC. */
function timeOfDayText(atMs: number): string {
  const ms = Math.floor(atMs % DAY_MS);
  const part = (value: number, length = 2): string => String(Math.floor(value)).padStart(length, "0");
  return `${part(ms / 3_600_000)}:${part((ms / 60_000) % 60)}:${part((ms / 1000) % 60)}.${part(ms % 1000, 3)}`;
}

/** The limits and the next step are the same for all servers, so they are printed once. */
export function captureText(
  audits: readonly AuditReport[],
  { width, palette }: { readonly width: number; readonly palette: Palette },
): string {
  const views = audits.map(captureView);
  const wrap = (text: string): readonly string[] => wrapLines(text, width);
  const paints = {
    harm: palette.bad,
    undecided: palette.notable,
    bug: palette.notable,
    warning: palette.notable,
  };
  const { next } = views.find((view) => view.next !== undefined) ?? {};
  return paragraphs([
    ...views.flatMap(({ heading, head, rows, notes, findings, verdict, moreServers }) => [
      wrap(heading).map(palette.strong),
      rows.length === 0
        ? []
        : textTable([head, ...rows], { right: [1, 2, 3, 4, 5, 6], paints: [palette.faint] }),
      notes.flatMap(wrap).map(palette.faint),
      ...findings.map(({ level, title, cause, story, fix }) => [
        ...wrap(title).map(paints[level]),
        ...wrap(cause),
        ...textTable(story, { width, indent: 2 }),
        ...wrap(fix),
      ]),
      // The reason for a failure is the title of the first finding.
      verdict.status === "broken"
        ? []
        : wrap(verdict.text).map(verdict.status === "held" ? palette.good : palette.bad),
      moreServers === null ? [] : wrap(moreServers),
    ]),
    wrap(views[0]?.limits ?? LIMITS),
    next === undefined ? [] : [...wrap(next.text), `  ${palette.strong(next.command)}`],
  ]);
}

export function captureMarkdown(audit: AuditReport): string {
  const { heading, verdict, head, rows, notes, findings, moreServers, limits, next } = captureView(audit);
  return `${paragraphs([
    [`# ${markdownText(heading)}`],
    [`**${markdownText(verdict.text)}**`],
    rows.length === 0
      ? []
      : markdownTable(
          head,
          rows.map((row) => row.map(markdownText)),
        ),
    ...notes.map((note) => [markdownText(note)]),
    ...findings.flatMap(({ title, cause, story, fix }) => [
      [`## ${markdownText(title)}`],
      [markdownText(cause)],
      textTable(story, { indent: 4 }),
      fix === "" ? [] : [markdownText(fix)],
    ]),
    moreServers === null ? [] : [moreServers],
    [limits],
    next === undefined ? [] : [`${markdownText(next.text)} ${markdownCode(next.command)}`],
  ])}\n`;
}

export function auditAsRun(audit: AuditReport, command: string): RunResult {
  const { file, outcome, reason, findings } = audit;
  const hasHarm = findings.some(({ level }) => level === "harm");
  const failing = findings.filter(
    ({ level }) => outcome === "violated" && level === (hasHarm ? "harm" : "bug"),
  );
  const evidenceOf = ({ code, cause, fix, story }: CaptureFinding): Evidence => ({
    code,
    severity: "bug",
    sentence: plainText(`${cause}. Fix: ${fix}.`),
    fromMs: 0,
    toMs: 0,
    seqs: [],
    records: story.flatMap(({ file: own = file, line, text, atMs }) =>
      line === null ? [] : { file: own, line, kind: text, time: timeOfDayText(atMs) },
    ),
  });
  const checkers = (["actual", "hygiene"] as const).map((checker) => {
    const own = failing.filter(({ code }) => OVERLAPS.has(code) === (checker === "actual"));
    return {
      checker,
      expected: "valid",
      verdict: verdictFromEvidence(own.map(evidenceOf)),
      met: own.length === 0,
    } as const;
  });
  return {
    version: 1,
    scenario: "capture",
    title: "Capture of MONITOR",
    variant: file,
    summary: reason,
    backend: "unknown",
    seed: "",
    repetition: 1,
    outcome,
    reason,
    checkers: checkers.filter(({ met }) => !met),
    stagings: [],
    durationMs: 0,
    replay: command,
    events: [],
    plan: undefined,
    digest: undefined,
    header: undefined,
  };
}
