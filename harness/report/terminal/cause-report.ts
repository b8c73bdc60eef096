/** Groups the runs of a user's lock by cause, so that one bug that fails ten scenarios is shown once. */
import { groupBy } from "../../model/group-by.ts";
import { isAtLeast, SEVERITY_NOUNS } from "../../model/severity.ts";
import { worstFirst } from "../../verdict/causes/cause.ts";
import { allCauses, failingCauses, type RunCause } from "../../verdict/findings.ts";
import { findingLines, followersText, harmText, onlyFollows } from "../finding-text.ts";
import { harmOf, isFailed } from "../headline.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { countText, type Palette, truncate, wrapLines } from "../text.ts";

interface Seen extends RunCause {
  readonly run: RunResult;
  readonly fails: boolean;
}

interface Layout {
  readonly width: number;
  readonly palette: Palette;
}

const UNDECIDED_SHOWN_MAX = 3;

/** Paragraphs: the causes that failed runs, the runs without a verdict, and the causes that were allowed. */
export function causeReport(runs: readonly RunResult[], layout: Layout): readonly (readonly string[])[] {
  const groups = [...groupBy(worstFirst(runs.flatMap(causesOf)), ({ code }) => code).values()];
  const failing = groups
    .map((group) => group.filter(({ fails }) => fails))
    .filter(({ length }) => length > 0);
  const allowed = groups.flatMap(([first, ...others]) =>
    first === undefined || first.fails || others.some(({ fails }) => fails) ? [] : first,
  );
  const undecided = runs.filter((run) => isFailed(run) && failingCauses(run).length === 0);
  const firsts = failing.flatMap((group) => group.slice(0, 1));
  const isAsSevere = (other: Seen, one: Seen): boolean =>
    isAtLeast(other.severity, one.severity) &&
    (other.run.outcome === "violated" || one.run.outcome !== "violated");
  const followers = firsts.filter((one) =>
    onlyFollows(
      one,
      firsts.filter((other) => isAsSevere(other, one)),
    ),
  );
  return [
    ...failing
      .filter((group) => !group.some((one) => followers.includes(one)))
      .map((group) => failureLines(group, layout)),
    followers.length === 0 ? [] : wrapLines(followersText(followers.map(({ code }) => code)), layout.width),
    undecidedLines(undecided, layout),
    allowedLines(allowed, layout),
  ];
}

function causesOf(run: RunResult): readonly Seen[] {
  const failing = isFailed(run) ? failingCauses(run) : [];
  const others = allCauses(run).filter(
    ({ code, isProven }) => isProven && failing.every((cause) => cause.code !== code),
  );
  return [
    ...failing.map((cause) => ({ ...cause, run, fails: true })),
    ...others.map((cause) => ({ ...cause, run, fails: false })),
  ];
}

const nameOf = ({ scenario, variant }: RunResult): string => `${scenario} ${variant}`;

const indented = (text: string, width: number): readonly string[] =>
  wrapLines(text, width - 2).map((line) => `  ${line}`);

function failureLines(group: readonly Seen[], layout: Layout): readonly string[] {
  const [first] = group;
  if (first === undefined) return [];
  const { run } = first;
  const scenarios = [...new Set(group.map((seen) => seen.run.scenario))].join(" ");
  const where = group.length === 1 ? nameOf(run) : `${countText(group.length, "run")} of ${scenarios}`;
  const harm = harmText(harmOf(run, first), first);
  const repeat = [truncate(`Seen in ${where}`, layout.width), `Replay: ${run.replay}`];
  return findingLines({ harm, causes: [first], repeat }, layout);
}

function undecidedLines(runs: readonly RunResult[], { width, palette }: Layout): readonly string[] {
  if (runs.length === 0) return [];
  const shown = runs.slice(0, UNDECIDED_SHOWN_MAX);
  const others = runs.slice(UNDECIDED_SHOWN_MAX).map(nameOf);
  return [
    palette.bad(`No verdict, ${countText(runs.length, "run")}:`),
    ...shown.flatMap((run) => indented(`${nameOf(run)}: ${run.reason}`, width)),
    ...(others.length === 0 ? [] : indented(`Also ${others.join(", ")}.`, width)),
  ];
}

function allowedLines(allowed: readonly Seen[], { width }: Layout): readonly string[] {
  return [...groupBy(allowed, ({ severity }) => severity)].flatMap(([severity, causes]) => {
    const names = causes.map(({ code, run }) => `${code} (${run.scenario})`).join(", ");
    return wrapLines(`Allowed, each ${SEVERITY_NOUNS[severity]}: ${names}.`, width);
  });
}
