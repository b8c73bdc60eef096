/** Decides whether an audit passes, and says which locks that covers. If it covers none, says what would help. */
import type { Severity } from "../../../model/severity.ts";
import { rowOfCode } from "./codes.ts";
import type { CaptureFinding } from "./finding.ts";
import type { KindAudit } from "./kind-audit.ts";

export interface AuditOptions {
  readonly lockKeys: readonly string[];
  readonly failOn: Severity | undefined;
}

export interface Outcome {
  readonly outcome: "matched" | "violated" | "inconclusive";
  readonly reason: string;
}

interface Results {
  readonly kinds: readonly KindAudit[];
  readonly findings: readonly CaptureFinding[];
  readonly otherKinds: readonly string[];
  readonly commandCount: number;
}

const NAMES_MAX = 5;
const USE_LOGS =
  "Log when the work starts and ends, and check those logs instead (docs/guides/testing-your-service.md).";

export function outcomeOf(results: Results, { lockKeys, failOn }: AuditOptions): Outcome {
  const { kinds, findings, otherKinds } = results;
  const first = (wanted: CaptureFinding["level"]): CaptureFinding | undefined =>
    findings.find(({ level }) => level === wanted);
  const textOf = ({ title, lock }: CaptureFinding): string => `${lock === null ? "" : `${lock}: `}${title}.`;
  const failure = first("harm") ?? (failOn === undefined ? undefined : first("bug"));
  if (failure !== undefined) return { outcome: "violated", reason: textOf(failure) };
  const undecided = first("undecided");
  if (undecided !== undefined) return { outcome: "inconclusive", reason: textOf(undecided) };
  const wanted = kinds.filter(({ isNamed }) => isNamed || lockKeys.length === 0);
  if (!wanted.some(({ isJudged }) => isJudged))
    return { outcome: "inconclusive", reason: whyUnjudged(wanted[0]) ?? whyNoLock(results, lockKeys) };
  const judged = kinds.filter(({ isJudged }) => isJudged).map(({ name }) => name);
  const unjudged = [...kinds.filter(({ isJudged }) => !isJudged).map(({ name }) => name), ...otherKinds];
  const sentences = [`The capture never shows two holders of ${namesText(judged)}.`];
  sentences.push(...limitsOfPass({ findings, unjudged }));
  if (findings.some(({ code }) => rowOfCode(code).hidesHolds))
    sentences.push("The warnings name holds that it cannot judge, and a late holder may be among them.");
  if (first("bug") !== undefined) sentences.push("The bugs fail the check only with --fail-on bug.");
  return { outcome: "matched", reason: sentences.join(" ") };
}

/** What a pass leaves open. The last line of the command says it too, however many files there are. */
export function limitsOfPass({
  findings,
  unjudged,
}: Pick<Results, "findings"> & { readonly unjudged: readonly string[] }): readonly string[] {
  const isApart = findings.some(({ code }) => code === "capture-not-joined");
  return [
    ...(unjudged.length > 0 ? [`Not judged: ${namesText([...new Set(unjudged)])}.`] : []),
    ...(isApart ? ["The files could not be joined, so each was judged as one server."] : []),
  ];
}

function namesText(names: readonly string[]): string {
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : "";
  return names.slice(0, NAMES_MAX).join(", ") + more;
}

function whyUnjudged(kind: KindAudit | undefined): string | undefined {
  if (kind === undefined) return undefined;
  const { name, isExclusive, measures } = kind;
  if (!isExclusive) return `The commands do not show who holds ${name}. ${USE_LOGS}`;
  // Without a release or a renewal, only a key that has expired adds its TTL.
  if (measures.ttls.count > 0)
    return `Nobody releases or renews ${name}. If its keys are left to expire, no capture can show when the work ends. ${USE_LOGS} If you have filtered the file, pass all of it.`;
  return `No hold of ${name} begins and ends within the capture. If its holders release it, capture at least one whole hold. If they leave it to expire, check your logs instead.`;
}

function whyNoLock({ commandCount, otherKinds }: Results, lockKeys: readonly string[]): string {
  const advice =
    "Capture the server that has your locks while your service takes them, and do not filter the file.";
  if (commandCount === 0)
    return `The capture has no commands, so its server may have been idle or down. ${advice}`;
  if (lockKeys.length > 0)
    return `No key that --lock-key names is set in the capture. Check the pattern. ${advice}`;
  if (otherKinds.length > 0)
    return `No lock was found, and these keys were not judged: ${namesText(otherKinds)}. If one of them is a lock, name it with --lock-key. If that lock is left to expire, no capture can show when its work ends, so check your logs instead.`;
  return `No lock was found. ${advice} If your lock's keys are in the file, name them with --lock-key, such as --lock-key 'lock:*'.`;
}
