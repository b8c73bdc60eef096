/** One row for each code that the audit of a capture can report. A mistaken command has its row in the table of causes. */
import type { CauseCode } from "../../../verdict/causes/cause-table.ts";

interface CodeRow {
  /** For the manual. Absent if the table of causes has the code too. */
  readonly guide?: { readonly meaning: string; readonly exitCode: string };
  /** It warns of holds whose beginning or end the capture does not show. */
  readonly hidesHolds?: true;
  /** In a Redlock, one server cannot show it. It is judged from the majority. */
  readonly needsMajority?: true;
  /** Decides whether more servers would have helped. */
  readonly shows?: "late-holder" | "lost-key";
  /** Two clients worked at the same time. */
  readonly isOverlap?: true;
}

export const CAPTURE_CODES = {
  "late-holder": { needsMajority: true, shows: "late-holder", isOverlap: true },
  "capture-damage": { guide: { meaning: "A command is cut off or cannot be read.", exitCode: "2" } },
  "capture-filtered": {
    guide: { meaning: "The `lua` lines are missing. Pass the whole file.", exitCode: "2" },
  },
  "capture-mixed": { guide: { meaning: "One file has lines of several servers.", exitCode: "2" } },
  "capture-no-caller": { guide: { meaning: "The line that started a script is missing.", exitCode: "2" } },
  "capture-no-majority": {
    guide: { meaning: "Too few files of a Redlock cover a part of the time.", exitCode: "2" },
  },
  "capture-not-joined": {
    guide: { meaning: "Files lock the same keys at the same time, but share no owner value.", exitCode: "0" },
  },
  "capture-restart": {
    guide: { meaning: "One file has two captures, or the server's clock went back.", exitCode: "0" },
    hidesHolds: true,
  },
  "forced-unlock": {
    guide: {
      meaning: "A delete without the owner value removed a key, and its holder was still working.",
      exitCode: "1, or 2 if the holder may have sent that delete itself",
    },
  },
  "handed-over": {
    guide: { meaning: "A client without a hold removed the key.", exitCode: "0" },
    hidesHolds: true,
  },
  "late-without-rival": {
    guide: { meaning: "A holder outlasted its lock, but nobody else took it.", exitCode: "0" },
    needsMajority: true,
    shows: "late-holder",
  },
  "minority-hold": {
    guide: { meaning: "Most files of a Redlock have no trace of a key that was held.", exitCode: "0" },
    hidesHolds: true,
  },
  "near-expiry": {
    guide: { meaning: "A holder used over 80% of its TTL.", exitCode: "0" },
    needsMajority: true,
  },
  "not-exclusive": {
    guide: { meaning: "The keys have several holders at once, as a semaphore does.", exitCode: "0" },
    hidesHolds: true,
  },
  "possible-late-holder": {
    guide: { meaning: "A command may be a late holder's, but has another explanation.", exitCode: "2" },
    needsMajority: true,
  },
  "renamed-key": { guide: { meaning: "A RENAME may have removed or replaced a held key.", exitCode: "2" } },
  "stray-deletes": { guide: { meaning: "Most deletes belong to no hold.", exitCode: "2" } },
  "stuck-key": {
    guide: {
      meaning:
        "A key refused at least 10 attempts for 10 s, and nobody released it or gave it an expiry. If `TTL` answers -1 and the holder is gone, delete the key.",
      exitCode: "2",
    },
  },
  "too-many-keys": {
    guide: {
      meaning:
        "One lock has over 50,000 open keys, or a Redlock has over 2 million attempts. Check a shorter capture.",
      exitCode: "2",
    },
  },
  "two-majorities": {
    guide: {
      meaning: "Servers of a Redlock lost a key, and a second client got a majority.",
      exitCode: "1, or 2 if a file ends too early",
    },
    shows: "lost-key",
    isOverlap: true,
  },
  "unknown-command": {
    guide: { meaning: "The lab does not know a command on the lock's key.", exitCode: "2" },
  },
  "unknown-state": {
    guide: { meaning: "A held key was lost or changed, as by an eviction or a flush.", exitCode: "0" },
    hidesHolds: true,
    shows: "lost-key",
  },
  "unmatched-release": {
    guide: {
      meaning: "A release or a renewal found no key, and its acquire is not in the capture.",
      exitCode: "0",
    },
    hidesHolds: true,
  },
  unreleased: {
    guide: { meaning: "A key expired without a release.", exitCode: "0" },
    hidesHolds: true,
    needsMajority: true,
  },
} as const satisfies Readonly<Record<string, CodeRow>>;

export type CaptureCode = keyof typeof CAPTURE_CODES | CauseCode;

export function rowOfCode(code: CaptureCode): CodeRow {
  const rows: Readonly<Partial<Record<CaptureCode, CodeRow>>> = CAPTURE_CODES;
  return rows[code] ?? {};
}
