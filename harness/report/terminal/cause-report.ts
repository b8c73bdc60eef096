/** Groups the runs of a user's lock by cause, so that one bug that fails ten scenarios is shown once. */
import { countText } from "../../model/number-text.ts";
import { worstFirst } from "../../verdict/causes/cause.ts";
import { findingsOf, type RunFinding } from "../../verdict/findings.ts";
import { isFailed } from "../../verdict/headline.ts";
import {
  findingLines,
  kindName,
  consequenceText,
  placeText,
  sharingCode,
  titleText,
} from "../finding-text.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { type Layout, truncate, wrapLines } from "../text.ts";
import { runName } from "../../model/locks/lock-names.ts";

interface Seen extends RunFinding {
  readonly run: RunResult;
}

const UNDECIDED_SHOWN_MAX = 3;

/** Paragraphs: the causes that failed runs, the runs without a verdict, and the causes that were allowed. */
export function causeReport(runs: readonly RunResult[], layout: Layout): readonly (readonly string[])[] {
  const seen = runs.flatMap((run) => findingsOf(run).map((finding) => ({ ...finding, run })));
  const shown = worstFirst(seen.filter(({ fails, isProven }) => fails || isProven));
  const groups = [...Map.groupBy(shown, ({ code }) => code).values()];
  const failing = groups
    .map((group) => group.filter(({ fails }) => fails))
    .filter(({ length }) => length > 0);
  const allowed = groups.flatMap(([first, ...others]) =>
    first === undefined || first.fails || others.some(({ fails }) => fails) ? [] : first,
  );
  const undecided = runs.filter((run) => isFailed(run) && !seen.some((one) => one.run === run && one.fails));
  const firsts = failing.flatMap((group) => group.slice(0, 1));
  const followers = firsts.filter(({ mayFollowFrom }) => mayFollowFrom !== undefined);
  const own = failing.filter((group) => !group.some((one) => followers.includes(one)));
  const { shorten, codeLines } = sharingCode(own.flatMap((group) => group.slice(0, 1)));
  return [
    ...own.map((group) => failureLines(group.map(shorten), layout)),
    codeLines,
    followers.flatMap((one) => wrapLines(consequenceText(one), layout.width)),
    undecidedLines(undecided, layout),
    allowedLines(
      allowed.filter((one) => !isAccepted(one)),
      layout,
    ),
    ...groups.flatMap((group) => group.find(isAccepted) ?? []).map((one) => acceptedLines(one, layout)),
  ];
}

/** Ends a long report with each cause that failed a run, and its fix, so that they are on the last screen. */
export function causeRecap(runs: readonly RunResult[], layout: Layout): readonly (readonly string[])[] {
  const failing = runs
    .flatMap((run) => findingsOf(run))
    .filter(({ fails, mayFollowFrom }) => fails && mayFollowFrom === undefined);
  const byCause = Map.groupBy(worstFirst(failing), ({ code }) => code);
  return [...byCause.values()]
    .flatMap((group) => group.slice(0, 1))
    .map((one) =>
      findingLines(
        {
          findings: [
            { ...one, commands: [], fixCode: [], ...(one.place && { place: { ...one.place, excerpt: [] } }) },
          ],
          repeat: [],
        },
        layout,
      ),
    );
}

const isAccepted = ({ code, run }: Seen): boolean => run.accepted?.includes(code) === true;

/** The line shows whether the bug is in the user's own code. */
const acceptedLines = (seen: Seen, { width }: Layout): readonly string[] => [
  ...wrapLines(`Accepted: ${titleText(seen)}.`, width),
  ...placeText(seen.place),
  `Replay: ${seen.run.replay}`,
];

const indented = (text: string, width: number): readonly string[] =>
  wrapLines(text, width - 2).map((line) => `  ${line}`);

function failureLines(group: readonly Seen[], layout: Layout): readonly string[] {
  const [first] = group;
  if (first === undefined) return [];
  const { run } = first;
  const scenarios = [...new Set(group.map((one) => one.run.scenario))].join(" ");
  const where = group.length === 1 ? runName(run) : `${countText(group.length, "run")} of ${scenarios}`;
  // The schedule of a search is no scenario that a user could look up.
  const seen = run.scenario === "explore" ? [] : [truncate(`Seen in ${where}`, layout.width)];
  const repeat = [...seen, `Replay: ${run.replay}`];
  return findingLines({ findings: [first], repeat }, layout);
}

/** A server that cannot start fails every run with the same message, which is worth reading once. */
export function withoutRepeatedErrors(runs: readonly RunResult[]): readonly RunResult[] {
  return runs.filter(
    (run) => run.outcome !== "infrastructure" || runs.find(({ reason }) => reason === run.reason) === run,
  );
}

function undecidedLines(runs: readonly RunResult[], { width, palette }: Layout): readonly string[] {
  if (runs.length === 0) return [];
  const shown = withoutRepeatedErrors(runs).slice(0, UNDECIDED_SHOWN_MAX);
  const others = runs.filter((run) => !shown.includes(run)).map(runName);
  return [
    palette.bad(`No verdict, ${countText(runs.length, "run")}:`),
    ...shown.flatMap((run) => indented(`${runName(run)}: ${run.reason}`, width)),
    ...(others.length === 0 ? [] : indented(`Also ${others.join(", ")}.`, width)),
  ];
}

function allowedLines(allowed: readonly Seen[], { width }: Layout): readonly string[] {
  return [...Map.groupBy(allowed, kindName)].flatMap(([kind, causes]) => {
    const names = causes.map(({ code, run }) => `${code} (${run.scenario})`).join(", ");
    return wrapLines(`Allowed, each ${kind}: ${names}.`, width);
  });
}
