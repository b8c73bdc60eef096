/**
 * Judges captures of MONITOR: measures each kind of lock, lists the findings, and decides the outcome.
 * modes/capture/replay/capture.ts explains what is recorded, and redlock/ joins the servers of a Redlock.
 */
import type { Capture } from "../replay/capture.ts";
import { findRedlocks } from "../replay/redlocks.ts";
import type { VoteLog } from "../replay/vote-log.ts";
import { figuresOf, type LockFigures } from "./figures.ts";
import { type CaptureFinding, type Draft, rankOf } from "./finding.ts";
import { auditKind, auditKinds, type KindAudit } from "./kind-audit.ts";
import { type AuditOptions, type Outcome, outcomeOf } from "./outcome.ts";
import { auditRedlock, type RedlockFacts } from "./redlock/audit-redlock.ts";
import { auditUnjoined } from "./redlock/unjoined.ts";
import { gapFinding } from "./warnings.ts";

/** The part of an audit that the files of a Redlock have in common. */
interface Judgement extends Outcome {
  /** Those with the worst findings come first, and then those with the most holds. */
  readonly locks: readonly LockFigures[];
  /** Worst first. */
  readonly findings: readonly CaptureFinding[];
  /** The most used kinds of key that may be locks, but may as well be something else. They are not judged. */
  readonly otherKinds: readonly string[];
  readonly redlock?: RedlockFacts;
}

export interface Audit extends Judgement {
  readonly file: string;
  readonly commandCount: number;
  readonly durationMs: number;
}

const OTHER_KINDS_MAX = 10;

/**
 * Returns one audit for each capture.
 * @param votes the log to which the captures have written, if there may be several.
 */
export function auditCaptures(
  captures: readonly Capture[],
  votes: VoteLog | undefined,
  options: AuditOptions,
): readonly Audit[] {
  const joined = votes && judgeRedlocks(captures, votes, options);
  const single = captures.filter((capture) => joined?.has(capture) !== true);
  const unjoined = votes && auditUnjoined(single, votes);
  return captures.map((capture) => {
    const { file, commandCount, durationMs } = capture;
    const gaps = [...capture.gaps].map((gap) => gapFinding(gap));
    const { outcome, reason, ...details } =
      joined?.get(capture) ??
      judge([capture], { kinds: unjoined?.get(capture) ?? auditKinds(capture), gaps }, options);
    return { file, outcome, reason, commandCount, durationMs: Math.round(durationMs), ...details };
  });
}

function judgeRedlocks(
  captures: readonly Capture[],
  votes: VoteLog,
  options: AuditOptions,
): ReadonlyMap<Capture, Judgement> {
  return new Map(
    findRedlocks(captures, votes).flatMap((redlock) => {
      const servers = redlock.servers.map(({ capture }) => capture);
      const { facts, ...results } = auditRedlock(redlock, votes);
      const judgement = { ...judge(servers, results, options), redlock: facts };
      return servers.map((capture) => [capture, judgement] as const);
    }),
  );
}

function judge(
  captures: readonly Capture[],
  results: { readonly kinds: readonly KindAudit[]; readonly gaps: readonly Draft[] },
  options: AuditOptions,
): Judgement {
  const kinds = results.kinds.toSorted(
    (left, right) =>
      rankOf(left.findings) - rankOf(right.findings) ||
      right.measures.holds.count - left.measures.holds.count,
  );
  const findings = [
    ...results.gaps.map((gap) => ({ lock: null, ...gap })),
    ...kinds.flatMap((kind) => kind.findings.map((finding) => ({ lock: kind.name, ...finding }))),
  ].sort((left, right) => rankOf([left]) - rankOf([right]));
  const otherKinds = otherKindsOf(captures).filter((other) => kinds.every(({ name }) => name !== other));
  const commandCount = captures.reduce((sum, capture) => sum + capture.commandCount, 0);
  return {
    ...outcomeOf({ kinds, findings, otherKinds, commandCount }, options),
    locks: kinds
      .filter(({ isExclusive }) => isExclusive)
      .map(({ name, measures }) => figuresOf(name, measures)),
    findings,
    otherKinds,
  };
}

function otherKindsOf(captures: readonly Capture[]): readonly string[] {
  const names = captures
    .flatMap(({ records }) => records)
    .filter(
      ({ conditionalCount, refusedCount, durations, hasBlindHold }) =>
        hasBlindHold || (conditionalCount > 0 && conditionalCount + refusedCount + durations.count > 1),
    )
    .filter((record) => auditKind(record) === undefined)
    .sort((left, right) => right.conditionalCount - left.conditionalCount)
    .map(({ name }) => name);
  return [...new Set(names)].slice(0, OTHER_KINDS_MAX);
}
