/** A finding in a capture, and the phrases that findings share. None of them contains a stored value. */
import { hostOf } from "../replay/kind-record.ts";
import type { CaptureCode } from "./codes.ts";

/**
 * - `harm`: the lock has failed. It fails the check.
 * - `undecided`: the lock may have failed, and the capture cannot tell. The check is inconclusive.
 * - `bug`: the commands allow a failure that has not occurred. It fails the check only with `--fail-on`.
 * - `warning`: never fails the check.
 */
export const LEVELS = ["harm", "undecided", "bug", "warning"] as const;

export interface CaptureFinding {
  readonly code: CaptureCode;
  readonly level: (typeof LEVELS)[number];
  /** The kind of lock, or `null` if it concerns the whole capture. */
  readonly lock: string | null;
  /** How often it occurred. The other fields describe one of the cases. */
  readonly count: number;
  readonly title: string;
  /** Like the fix, one or more sentences without the last full stop. The fix may be empty. */
  readonly cause: string;
  readonly fix: string;
  readonly story: readonly StoryLine[];
  /** How long after the expiry the holder was seen, if the finding is about a late holder. */
  readonly lateMs?: number;
}

export interface StoryLine {
  /** Present if the audit joins several files. */
  readonly file?: string;
  /** `null` for an expiry, which has no line. */
  readonly line: number | null;
  /** Milliseconds since 1970, on the server's clock. */
  readonly atMs: number;
  /** The address of the connection. Empty for the server. */
  readonly client: string;
  readonly text: string;
}

export type Draft = Omit<CaptureFinding, "lock">;

/** Where a command is in a capture, and who sent it. */
export type Place = Omit<StoryLine, "text">;

export const rankOf = (findings: readonly Draft[]): number =>
  Math.min(LEVELS.length, ...findings.map(({ level }) => LEVELS.indexOf(level)));

/** One finding for each code and level. Its example is the latest holder, or else the first case. */
export function merged(findings: readonly Draft[]): readonly Draft[] {
  const byCode = new Map<string, Draft>();
  for (const finding of findings) {
    const id = `${finding.level} ${finding.code}`;
    const known = byCode.get(id) ?? { ...finding, count: 0 };
    const example = (finding.lateMs ?? 0) > (known.lateMs ?? 0) ? finding : known;
    byCode.set(id, { ...example, count: known.count + finding.count });
  }
  return [...byCode.values()];
}

/** Makes the finding undecided if it claims a harm that one server of several cannot prove. */
export function unproven(finding: Draft, why: string): Draft {
  if (finding.level !== "harm") return finding;
  const isLate = finding.code === "late-holder";
  return {
    ...finding,
    ...(isLate && POSSIBLE_LATE_HOLDER),
    level: "undecided",
    cause: `${finding.cause.replace(`. ${WHY_LATE}`, "")}. ${why}`,
    fix: "",
  };
}

export const WHY_LATE =
  "The work took longer than the TTL, or the process was paused or cut off; a capture cannot tell which";

export const POSSIBLE_LATE_HOLDER = {
  code: "possible-late-holder",
  level: "undecided",
  title: "A holder may have outlasted its lock",
} as const;

export const told = ({ file, line, atMs, client }: Place, text: string): StoryLine => ({
  ...(file !== undefined && { file }),
  line,
  atMs,
  client,
  text,
});

export const who = (line: Place): string =>
  line.client.startsWith("unix:") ? "a client of the Unix socket" : hostOf(line);
