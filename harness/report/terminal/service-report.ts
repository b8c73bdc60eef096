/** The terminal report of a chaos run: each finding in its short form, or why the run passed or has no verdict. */
import { SEVERITY_NOUNS } from "../../model/severity.ts";
import { bareReason } from "../../verdict/check-run.ts";
import { headlineOf, isFailed, lostUpdateCount, resultOf } from "../../verdict/headline.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { findingsOf, onlyFollows } from "../../verdict/findings.ts";
import { findingLines, followersText, harmText } from "../finding-text.ts";
import { violationsOf } from "../../verdict/violations.ts";
import { type Layout, plainText, wrapLines } from "../text.ts";

interface ServiceLayout extends Layout {
  /** The conclusion of the command already says why this run passed. */
  readonly omitsPass: boolean;
}

const LOST_UPDATES_MAX = 3;

export const isServiceRun = ({ scenario, plan, outcome }: RunResult): boolean =>
  scenario === "chaos" && (plan?.strategy === "service" || outcome === "infrastructure");

/** Paragraphs. */
export function serviceReport(run: RunResult, layout: ServiceLayout): readonly (readonly string[])[] {
  const { width, palette } = layout;
  const findings = findingsOf(run);
  const failing = findings.filter(({ fails }) => fails);
  const followers = failing.filter((one) => onlyFollows(one, failing));
  const allowed = findings.filter(({ fails }) => !fails);
  return [
    ...failing
      .filter((one) => !followers.includes(one))
      .map((one) => findingLines({ heading: harmText(one), findings: [one], repeat: [] }, layout)),
    [
      ...(failing.length > 0 || (layout.omitsPass && !isFailed(run))
        ? []
        : verdictLines(run, width).map(isFailed(run) ? palette.bad : palette.good)),
      ...(isFailed(run) ? [palette.strong(plainText(`Repeat: ${run.replay}`))] : []),
      ...[
        ...(followers.length === 0 ? [] : [followersText(followers.length)]),
        ...allowed.map(
          ({ code, severity, cause }) =>
            `${isFailed(run) ? "Also seen" : "Allowed"} (${code}, ${SEVERITY_NOUNS[severity]}): ${cause}.`,
        ),
        ...lostUpdates(run),
        ...(run.header === undefined ? [] : [`Checked ${run.summary}`]),
      ].flatMap((line) => wrapLines(line, width)),
    ],
  ];
}

/** A shell command in the reason gets a line of its own, however long, so that it can be pasted. */
function verdictLines(run: RunResult, width: number): readonly string[] {
  return verdictText(run)
    .split(/`(sh -c [^`]*)`/)
    .flatMap((part, at) => (at % 2 === 0 ? wrapLines(part, width) : `  ${plainText(part)}`));
}

function verdictText(run: RunResult): string {
  const { text } = headlineOf(run);
  if (isFailed(run)) return `${text}. ${bareReason(run)}`;
  return resultOf(run).passedAs === undefined ? `Passed. ${text}.` : `${text}.`;
}

/** A pass lists its first lost updates. A failure has shown one already, and only counts them. */
function lostUpdates(run: RunResult): readonly string[] {
  const evidence = violationsOf(run).find(({ checker }) => checker === "stale")?.evidence;
  if (evidence === undefined) return [];
  const count = lostUpdateCount(run);
  if (isFailed(run)) return count > 1 ? [`In all, ${count} updates were lost.`] : [];
  return [
    ...evidence
      .slice(0, LOST_UPDATES_MAX)
      .map(
        ({ code, severity = "safeguard", sentence }) =>
          `Allowed (${code}, ${SEVERITY_NOUNS[severity]}): ${sentence}.`,
      ),
    `To prevent lost updates, make the store check fencing tokens. To fail on them, use --fail-on ${evidence[0].severity}.`,
  ];
}
