/** The terminal report of a chaos run that did not pass: each finding in its short form, or why it has no verdict. */
import { bareReason } from "../../verdict/check-run.ts";
import { headlineOf, isFailed, lostUpdateCount } from "../../verdict/headline.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { findingsOf } from "../../verdict/findings.ts";
import { findingLines, kindText, consequenceText } from "../finding-text.ts";
import { type Layout, plainText, wrapLines } from "../text.ts";

export const isServiceRun = ({ scenario, plan, outcome }: RunResult): boolean =>
  scenario === "chaos" && (plan?.strategy === "service" || outcome === "infrastructure");

/** Paragraphs. */
export function serviceReport(run: RunResult, layout: Layout): readonly (readonly string[])[] {
  if (!isFailed(run)) return [];
  const { width, palette } = layout;
  const findings = findingsOf(run);
  const failing = findings.filter(({ fails }) => fails);
  const followers = failing.filter(({ mayFollowFrom }) => mayFollowFrom !== undefined);
  const allowed = findings.filter(({ fails }) => !fails);
  const lostCount = lostUpdateCount(run);
  return [
    ...failing
      .filter((one) => !followers.includes(one))
      .map((one) => findingLines({ findings: [one], repeat: [] }, layout)),
    [
      ...(failing.length > 0 ? [] : verdictLines(run, width).map(palette.bad)),
      palette.strong(plainText(`Repeat: ${run.replay}`)),
      ...[
        ...followers.map(consequenceText),
        ...allowed.map((one) => `Also seen (${one.code}, ${kindText(one)}): ${one.cause}.`),
        ...(lostCount > 1 ? [`In all, ${lostCount} updates were lost.`] : []),
      ].flatMap((line) => wrapLines(line, width)),
    ],
  ];
}

/** A shell command in the reason gets a line of its own, however long, so that it can be pasted. */
function verdictLines(run: RunResult, width: number): readonly string[] {
  return `${headlineOf(run).text}. ${bareReason(run)}`
    .split(/`((?:sh -c|--env) [^`]*)`/)
    .flatMap((part, at) => (at % 2 === 0 ? wrapLines(part, width) : `  ${plainText(part)}`));
}
