/** The dangers that one run showed, although it passed. */
import type { Renewal } from "../../model/locks/renewal.ts";
import { isInjected } from "../../verdict/causes/facts.ts";
import { type Exposure, exposureOf } from "../../verdict/exposure.ts";
import { findingsOf } from "../../verdict/findings.ts";
import { lowerFirst } from "../../model/letter-case.ts";
import { violationText } from "../../verdict/headline.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { type Violation, violationsOf } from "../../verdict/violations.ts";
import { type Danger, givesTwoHolders, KEY_DELETED, lateHolder } from "./dangers.ts";

/** What can explain a violation. */
interface Causes {
  readonly findings: readonly Danger[];
  readonly deletedKeys: readonly Danger[];
  /** Looked for only if no finding explains two holders. */
  readonly lateHolders: readonly Danger[];
}

/** The causes of the run's violations, and then each violation that no cause explains. */
export function dangersOf(run: RunResult, renewal: Renewal | undefined): readonly Danger[] {
  const causes = causesOf(run, renewal);
  const unexplained = violationsOf(run).filter((violation) => !isExplained(violation, causes));
  return [...listOf(causes), ...unexplained.map((violation) => asDanger(violation, run))];
}

function causesOf(run: RunResult, renewal: Renewal | undefined): Causes {
  const findings = findingsOf(run);
  return {
    findings,
    deletedKeys: hasDeletedKey(run) ? [KEY_DELETED] : [],
    lateHolders: findings.some(givesTwoHolders) ? [] : lateHoldersIn(run, renewal),
  };
}

function listOf({ findings, deletedKeys, lateHolders }: Causes): readonly Danger[] {
  return [...findings, ...deletedKeys, ...lateHolders];
}

function isExplained({ checker, evidence }: Violation, causes: Causes): boolean {
  const hasFinding = causes.findings.length > 0;
  // `--fail-on` can let a bug pass. Deleted keys and late holders also hit a correct lock, so they explain no bug.
  if (evidence[0].severity === "bug") return hasFinding;
  const isAboutWorkOrData = checker === "actual" || checker === "stale";
  if (isAboutWorkOrData) return listOf(causes).some(givesTwoHolders);
  // The other checkers judge the lock itself, which a late holder does not break.
  return hasFinding || causes.deletedKeys.length > 0;
}

function asDanger(violation: Violation, run: RunResult): Danger {
  const [{ code = violation.checker, severity = "bug" }] = violation.evidence;
  return { code, severity, cause: lowerFirst(violationText(violation, run)) };
}

function lateHoldersIn(run: RunResult, renewal: Renewal | undefined): readonly Danger[] {
  const reasons = Object.keys(runExposure(run)?.lateHolders ?? {});
  return reasons.map((why) => lateHolder(why, renewal));
}

/** Whether a violation cites a key that the lab deleted. */
function hasDeletedKey(run: RunResult): boolean {
  const { header, events, plan } = run;
  const cited = violationsOf(run).flatMap(({ evidence }) => evidence.flatMap(({ seqs }) => seqs));
  return (
    header !== undefined &&
    cited.some((seq) => isInjected(events[seq], { history: { header, events }, plan }))
  );
}

export function runExposure({ header, events, plan, checkers }: RunResult): Exposure | undefined {
  return header && exposureOf({ history: { header, events }, plan, checkers });
}
