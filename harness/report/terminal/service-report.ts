/** The terminal report of a chaos run: each finding in its short form, or why the run passed or has no verdict. */
import { SEVERITY_NOUNS } from "../../model/severity.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { allCauses, failingCauses } from "../../verdict/findings.ts";
import { findingLines, followersText, harmText, onlyFollows } from "../finding-text.ts";
import { findingsOf } from "../../verdict/violations.ts";
import { harmOf, headlineOf, isFailed, lostUpdateCount } from "../headline.ts";
import { type Palette, plainText, wrapLines } from "../text.ts";

interface Layout {
  readonly width: number;
  readonly palette: Palette;
  /** The conclusion of the command already says why this run passed. */
  readonly omitsPass: boolean;
}

const LOST_UPDATES_MAX = 3;

export const isServiceRun = ({ scenario, plan, outcome }: RunResult): boolean =>
  scenario === "chaos" && (plan?.strategy === "service" || outcome === "infrastructure");

/** Paragraphs. */
export function serviceReport(run: RunResult, layout: Layout): readonly (readonly string[])[] {
  const { width, palette } = layout;
  const failing = isFailed(run) ? failingCauses(run) : [];
  const followers = failing.filter((one, at) => onlyFollows(one, failing.slice(0, at)));
  const allowed = allCauses(run).filter(({ code }) => failing.every((one) => one.code !== code));
  return [
    ...failing
      .filter((cause) => !followers.includes(cause))
      .map((cause) =>
        findingLines({ harm: harmText(harmOf(run, cause), cause), causes: [cause], repeat: [] }, layout),
      ),
    [
      ...(failing.length > 0 || (layout.omitsPass && !isFailed(run))
        ? []
        : wrapLines(verdictText(run), width).map(isFailed(run) ? palette.bad : palette.good)),
      ...(isFailed(run) ? [palette.strong(plainText(`Repeat: ${run.replay}`))] : []),
      ...[
        ...(followers.length === 0 ? [] : [followersText(followers.map(({ code }) => code))]),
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

function verdictText(run: RunResult): string {
  const { text } = headlineOf(run);
  if (isFailed(run)) return `${text}. ${run.reason.replace(/^vacuity: /, "")}`;
  return text.startsWith("Passed") ? `${text}.` : `Passed. ${text}.`;
}

/** A pass lists its first lost updates. A failure has shown one already, and only counts them. */
function lostUpdates(run: RunResult): readonly string[] {
  const evidence = findingsOf(run).find(({ checker }) => checker === "stale")?.evidence;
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
