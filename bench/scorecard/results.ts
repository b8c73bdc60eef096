/** Reduces the results of a lab command to the findings that scorecard.json keeps. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { readStoredRun } from "../../harness/report/results/stored-results.ts";
import { RUN_FILES } from "../../harness/verdict/run-result.ts";
import { conditionOf } from "./condition.ts";

const FINDING_SCHEMA = z.object({
  code: z.string(),
  /** The lab's kind: bug, safeguard or limit. */
  severity: z.string(),
  cause: z.string(),
  /** The harm that the same run showed, if this was its only cause. */
  harm: z.string().optional(),
  /** The faults and usage of the run that showed it. */
  condition: z.string().optional(),
  /** The arguments of `redlock-lab` that reproduce it. */
  command: z.string(),
});
export type Finding = z.infer<typeof FINDING_SCHEMA>;

const SCORE_SCHEMA = z.object({
  findings: z.array(FINDING_SCHEMA),
  /** The commands and runs without a verdict, each with its reason. */
  gaps: z.array(z.string()),
});
export type Score = z.infer<typeof SCORE_SCHEMA>;

export const SCORES_SCHEMA = z.record(z.string(), SCORE_SCHEMA.extend({ machine: z.string() }));
export type Scores = z.infer<typeof SCORES_SCHEMA>;

const EVIDENCE_SCHEMA = z.object({ code: z.string(), severity: z.string(), sentence: z.string() });
const RUN_SCHEMA = z.object({
  scenario: z.string(),
  variant: z.string(),
  outcome: z.string(),
  reason: z.string(),
  diagnoses: z.array(FINDING_SCHEMA.pick({ code: true, severity: true, cause: true })),
  checkers: z.array(z.object({ verdict: z.object({ evidence: z.array(EVIDENCE_SCHEMA).default([]) }) })),
});
type Run = z.infer<typeof RUN_SCHEMA>;

/** Evidence that a user would suffer from: two holders, tokens out of order, a lock that stays taken, a hang or a crash. */
const HARMS = /^(lease-overlap|(repeated|falling)-token|unexpiring-key|no-recovery|hung-call|aborted-run)$/;

/** These commands are sent with or without a fault, so another bug in the same run is the likelier cause of its harm. */
const IN_EVERY_RUN = ["unchecked-extension", "set-then-expire"];
/** The other codes under which the lab reports a bug, which is counted once. */
const EFFECTS: Readonly<Record<string, readonly string[]>> = {
  "validity-from-replies": ["lease-outlives-keys", "unprotected-lease"],
  "set-then-expire": ["no-expiry"],
};

/** @param command the command that wrote `folder`. */
export function readScore(folder: string, command: string): Score {
  const runs = readdirSync(folder)
    .map((name) => join(folder, name))
    .filter((own) => existsSync(join(own, RUN_FILES.result)))
    .map((own) => ({
      ...RUN_SCHEMA.parse(JSON.parse(readFileSync(join(own, RUN_FILES.result), "utf8"))),
      condition: conditionIn(own),
    }));
  const commandOf = ({ scenario, variant }: Run): string =>
    command.replace(/^run \S+ --variant \S+/, `run ${scenario} --variant ${variant}`);
  return {
    findings: runs.flatMap((run) =>
      violationsOf(run).map((finding) => ({ ...finding, condition: run.condition, command: commandOf(run) })),
    ),
    gaps: runs
      .filter(
        ({ outcome, reason }) =>
          !["matched", "violated", "late"].includes(outcome) && !/extends (a|its) lock/.test(reason),
      )
      .map((run) => `${commandOf(run)}: ${run.reason}`),
  };
}

function conditionIn(folder: string): string | undefined {
  const run = existsSync(join(folder, RUN_FILES.schedule)) ? readStoredRun(folder) : undefined;
  return run?.plan && conditionOf(run.plan, run);
}

function violationsOf({ diagnoses, checkers }: Run): readonly Omit<Finding, "command">[] {
  const evidence = checkers.flatMap(({ verdict }) => verdict.evidence);
  const bugs = evidence.filter(({ severity }) => severity === "bug");
  // An expired grant has an empty lease, so its second holder shows only in the critical sections.
  const isLate = bugs.some(({ code }) => code === "late-grant");
  const harm =
    bugs.find(({ code }) => HARMS.test(code)) ??
    evidence.find(({ code }) => isLate && code === "section-overlap");
  const [first] = bugs;
  const causes =
    first === undefined || diagnoses.some(({ severity }) => severity === "bug")
      ? diagnoses
      : [...diagnoses, { code: first.code, severity: "bug", cause: first.sentence }];
  const suspects = causes.filter(({ severity }) => severity === "bug");
  const rare = suspects.filter(({ code }) => !IN_EVERY_RUN.includes(code));
  const [culprit, rival] = rare.length > 0 ? rare : suspects;
  return causes.map((cause) => ({
    ...cause,
    harm: cause === culprit && rival === undefined ? harm?.sentence : undefined,
  }));
}

/** One finding for each cause: the first with harm, or else the first bug, or else the first. */
export function distinct(findings: readonly Finding[]): Finding[] {
  const rank = ({ harm, severity }: Finding): number =>
    Number(harm !== undefined) + Number(severity === "bug");
  const rootOf = (code: string): string =>
    findings.find((other) => EFFECTS[other.code]?.includes(code))?.code ?? code;
  return findings
    .map((finding) => ({ ...finding, code: rootOf(finding.code) }))
    .toSorted((left, right) => rank(right) - rank(left))
    .filter(({ code }, at, all) => all.findIndex((other) => other.code === code) === at);
}
