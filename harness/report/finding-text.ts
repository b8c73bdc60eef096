/**
 * The short form of a finding, which `explore`, `run` and `chaos` share: the harm, the cause, the story, the fix, and
 * how to repeat it.
 */
import { SEVERITY_NOUNS } from "../model/severity.ts";
import { type Finding, OBSERVED, type RunFinding } from "../verdict/findings.ts";
import { isLateHolder, LEASE_LIMIT } from "./summary/dangers.ts";
import { type Palette, PLAIN_PALETTE, plainText, storyColumnsOf, wrapLines } from "./text.ts";

export interface FindingLayout {
  readonly width: number;
  readonly palette?: Palette;
}

/**
 * @param shown.heading such as `Two clients held the lock`.
 * @param shown.repeat lines such as `Replay: …`. They are never wrapped, so that they can be pasted.
 */
export function findingLines(
  shown: {
    readonly heading: string;
    readonly findings: readonly Finding[];
    readonly repeat: readonly string[];
  },
  { width, palette = PLAIN_PALETTE }: FindingLayout,
): readonly string[] {
  return [
    ...wrapLines(shown.heading, width).map(palette.bad),
    ...shown.findings.flatMap(causeAndFix).flatMap((line) => wrapProse(line, width)),
    ...shown.repeat.map((line) => palette.strong(plainText(line))),
  ];
}

/** `Two clients held the lock (minority-grant, a bug)`. */
export const harmText = ({
  harm,
  code,
  ...kind
}: Pick<RunFinding, "harm" | "code" | "severity" | "mayFollowFrom">): string =>
  // A failed `--verify` fails a run like a bug, but it does not show whether a bug or a limit did the damage.
  code === "service:verify" ? `${harm} (${code})` : `${harm} (${code}, ${kindText({ code, ...kind })})`;

/** A late holder has one name, whatever it did to the data. */
export function kindName({ code, severity }: Pick<Finding, "code" | "severity">): string {
  return severity !== "bug" && isLateHolder({ code }) ? LEASE_LIMIT : SEVERITY_NOUNS[severity];
}

/** Also says why `--fail-on safeguard` fails on a late holder: the resource took its write without a token. */
export function kindText(finding: Pick<Finding, "code" | "severity" | "mayFollowFrom">): string {
  if (finding.mayFollowFrom !== undefined) return `a possible consequence of ${finding.mayFollowFrom}`;
  const isUnfenced = finding.severity === "safeguard" && isLateHolder(finding);
  return `${kindName(finding)}${isUnfenced ? "; fencing is the missing safeguard" : ""}`;
}

/** The cause, its story and its fix. The lines of the story are indented. */
export function causeAndFix({
  code,
  severity,
  cause,
  fix,
  isProven,
  commands,
  mayFollowFrom,
}: Finding): readonly string[] {
  const noun = severity === "bug" ? "" : ` (${kindName({ code, severity })})`;
  const own = `${isProven ? "Cause" : "Seen"}${noun}`;
  const label = mayFollowFrom === undefined ? own : `Possible consequence of ${mayFollowFrom}`;
  return [
    `${label}: ${cause}.`,
    ...commands.map((line) => (line.startsWith(OBSERVED) ? line : `  ${line}`)),
    ...(fix === "" ? [] : [`${isProven ? "Fix" : "Try"}: ${fix}.`]),
  ];
}

/** Wraps a sentence. A line of a story wraps within its last column. */
export function wrapProse(line: string, width: number): readonly string[] {
  if (!line.startsWith("  ")) return wrapLines(line, width);
  const columns = storyColumnsOf(plainText(line));
  if (columns === "") return [plainText(line)];
  return wrapLines(line.slice(columns.length), width - columns.length).map(
    (part, at) => `${at === 0 ? columns : " ".repeat(columns.length)}${part}`,
  );
}

/** One line for a finding that may only follow from another. */
export const consequenceText = ({
  code,
  mayFollowFrom = "",
}: Pick<Finding, "code" | "mayFollowFrom">): string =>
  `Also seen: ${code}, a possible consequence of ${mayFollowFrom}. Fix ${mayFollowFrom} first, and test again.`;
