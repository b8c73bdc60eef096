/** Answers the question of a team that considers Redlock: would more servers have prevented what a capture shows? */
import type { Audit } from "./audit/audit.ts";
import { rowOfCode } from "./audit/codes.ts";

/** Returns `null` if the capture does not decide it. */
export function moreServersText({ findings, outcome }: Audit): string | null {
  const proven = findings.filter(({ level }) => level !== "undecided");
  const isLate = proven.some(({ code }) => rowOfCode(code).shows === "late-holder");
  const isLost = proven.some(({ code }) => rowOfCode(code).shows === "lost-key");
  const isWrong = proven.some(
    ({ code, level }) => level !== "warning" && rowOfCode(code).shows === undefined,
  );
  const sentences: string[] = [];
  if (isLate || isWrong)
    sentences.push(
      `More servers would not ${isLate || outcome === "violated" ? "have helped" : "help"}${isLost ? " with all of this" : ""}.`,
    );
  if (isLate) sentences.push("A late holder's keys expire on every server of a Redlock at the same time.");
  if (isWrong) sentences.push("A client would send the same wrong command to every server.");
  if (isLost)
    sentences.push(
      "More servers can help against a lost key, but only while a majority of them keeps the key.",
    );
  if (sentences.length > 0) return sentences.join(" ");
  return outcome === "matched"
    ? "The capture shows no failure that more servers would have prevented."
    : null;
}
