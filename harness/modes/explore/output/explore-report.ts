/** The stored result of a search, its exit code, and the order of its findings. */
import { z } from "zod";
import { BACKEND_NAMES } from "../../../execution/backends/backend.ts";
import { type CallSite, PLACE } from "../../../model/call-site.ts";
import { UsageError } from "../../../model/errors.ts";
import { RENEWALS } from "../../../model/locks/renewal.ts";
import { allowanceOf } from "../../../model/plan/allowance.ts";
import { PLAIN_ERRORS } from "../../../model/schema-errors.ts";
import { type Finding } from "../../../verdict/findings.ts";
import { EXPOSURE } from "../../../verdict/exposure.ts";
import type { Counterexample } from "../shrinking/counterexample.ts";
import type { Tally } from "../explore-range.ts";
import type { DataOf } from "../../../model/plan/plan-schema.ts";
import { SEVERITIES } from "../../../model/severity.ts";
import { EXIT_CODES, mostSevere } from "../../../report/exit-code.ts";
import { diagnose, type Diagnosis } from "../../../verdict/causes/diagnosis.ts";
import { storyOf } from "../../../verdict/causes/story/story.ts";
import { SUBFOLDER } from "../../../report/results/stored-results.ts";
import {
  rankOf,
  type Consequences,
  consequencesAmong,
  markedIfConsequence,
} from "../../../verdict/consequences.ts";
import { withoutAbsent } from "../../../model/without-absent.ts";
import { OMISSIONS } from "../adapters/adapter-drafts.ts";
import { HARM_RESULTS, MINORITY, OUTCOME_KINDS } from "../../../verdict/outcome.ts";

export const EXPLORE_SCHEMA = "redlock-lab/explore/1";

const count = z.int().min(0);
const severity = z.enum(SEVERITIES).exactOptional();

/** Everything that decides what an exploration finds. */
const PARAMETERS = z.object({
  labVersion: z.string(),
  /** Absent: the simulation. */
  backend: z.enum(BACKEND_NAMES).exactOptional(),
  seed: z.string(),
  schedules: count,
  allow: z.array(z.string().transform(allowanceOf)),
  strategy: z.string(),
  faultsMax: count,
  /** For the coordinator: how many schedules of its guard run beside each of `schedules`. */
  guardSchedules: count.exactOptional(),
  nodeCount: count.exactOptional(),
  /** The measured numbers of nodes that the lock accepts. */
  nodeCounts: z.array(count).readonly().exactOptional(),
  /** The value of `--ttl-ms`. */
  ttlMs: count.exactOptional(),
  lockKey: z.array(z.string()).readonly().exactOptional(),
  /** The measurement found no key that names the lock's owner. */
  opaqueKeys: z.literal(true).exactOptional(),
  /** The TTL of every schedule: the lock's own lease, the user's choice, or one that suits `heartbeatMs`. */
  leaseMs: count.exactOptional(),
  /** The measured interval of a heartbeat that is too slow for short TTLs. */
  heartbeatMs: z.number().exactOptional(),
  /** The time between the renewals of any other lock, as measured in simulation. */
  renewalMs: z.number().exactOptional(),
  /** The measurement saw no renewal in this time, and did not wait for a slower heartbeat. */
  unrenewedForMs: count.exactOptional(),
  /** Set if an acquire was measured to retry an error without a pause. */
  errorRetriesPerSecond: count.exactOptional(),
  /** The TTLs of the schedules, if the lock was measured to refuse others. */
  ttlRange: z.object({ minMs: count, maxMs: count, stepMs: count }).exactOptional(),
  /** The lock was measured to let a rival in long before its key expires. */
  keyOutlivesLease: z.literal(true).exactOptional(),
  /** The lock was measured to have our restart guard, with a quarantine of this length. */
  quarantineMs: count.exactOptional(),
  /** The lock was measured to keep two resources apart. */
  severalResources: z.literal(true).exactOptional(),
  /** The lock is a leader election. */
  isElection: z.literal(true).exactOptional(),
  /** Whether the lock was measured to renew itself, and what it then tells its holder. */
  renewal: z.enum(RENEWALS).exactOptional(),
  failOn: severity,
  /** The codes that `--accept` named. */
  accept: z.array(z.string()).readonly().exactOptional(),
  first: z.literal(true).exactOptional(),
});

const CAUSE = z.object({
  code: z.string(),
  /** What the code does wrong. */
  mistake: z.string().exactOptional(),
  place: PLACE.exactOptional(),
  /** Set if the mistake lies in this package. */
  package: z.string().exactOptional(),
  cause: z.string(),
  fix: z.string(),
  fixCode: z.array(z.string()).readonly().exactOptional(),
  isProven: z.boolean().exactOptional(),
  /** The code of the finding that may have caused this one. `fix` is then empty. */
  mayFollowFrom: z.string().exactOptional(),
  adviceKind: z.enum(OUTCOME_KINDS).exactOptional(),
  commands: z.array(z.string()).exactOptional(),
});

/** Reports of earlier versions lack `code`, `severity` and `diagnoses`. */
export const FOUND = z.object({
  index: count,
  kind: z.enum(["unsafe", "late", "unchecked"]),
  checker: z.string(),
  code: z.string().exactOptional(),
  severity,
  /** The cause that this schedule was shrunk to, if the search looked for every cause. */
  cause: CAUSE.extend({
    severity: z.enum(SEVERITIES),
    seqs: z.array(z.int()).exactOptional(),
  }).exactOptional(),
  /** The harm in a few words. */
  headline: z.string().exactOptional(),
  digest: z.string(),
  /** `null` if it was shrunk on real servers. */
  isDeterministic: z.boolean().nullable(),
  faults: z.object({ before: count, after: count }),
  triesCount: count,
  story: z.array(z.string()),
  /** The calls, commands and faults behind the evidence, if the search did not look for every cause. */
  steps: z.array(z.string()).readonly().exactOptional(),
  diagnoses: z
    .array(CAUSE.extend({ kind: z.enum(["bug", "limit"]), severity, seqs: z.array(z.int()) }))
    .exactOptional(),
  /** The run's folder, relative to the results folder. */
  folder: SUBFOLDER,
  replay: z.string(),
  /** A whole-stack finding has one of these two: the command for real servers, or why they cannot run it. */
  replayOnServers: z.string().exactOptional(),
  whyNotOnServers: z.string().exactOptional(),
  /** The folder of the schedule for real servers, if that differs from the shrunk one. */
  folderForServers: z
    .string()
    .regex(/^[\w-]+$/)
    .exactOptional(),
});

export const EXPLORE_REPORT = z.object({
  schema: z.literal(EXPLORE_SCHEMA),
  command: z.string(),
  question: PARAMETERS,
  shards: z.array(z.object({ number: count.min(1), count: count.min(1) })).min(1),
  durationMs: z.number().min(0),
  interrupted: z.boolean(),
  /** Set if `--seconds` ended the search before its last schedule. */
  timedOut: z.literal(true).exactOptional(),
  /** Set if a search without `--schedules` ended early, because it had failed and found no further cause. */
  stoppedEarly: z.literal(true).exactOptional(),
  /** Set if the search left schedules out, because the lock had crashed or run without end in several others. */
  gaveUp: z.literal(true).exactOptional(),
  tally: z.object({
    scheduleCount: count,
    vacuousCount: count,
    faults: z.record(z.string(), z.object({ applied: count, relevant: count })),
    exposure: EXPOSURE.exactOptional(),
    suspects: z.record(z.string(), count).exactOptional(),
    allowed: z.record(z.string(), count).exactOptional(),
    accepted: z.record(z.string(), count).exactOptional(),
    failedIndex: count.optional(),
    causes: z
      .record(
        z.string(),
        z.object({
          index: count,
          severity: z.enum(SEVERITIES),
          count,
          isUndecided: z.literal(true).exactOptional(),
        }),
      )
      .exactOptional(),
  }),
  /** On real servers: the scenarios that run before the generated schedules, and those that tested nothing. */
  targeted: z
    .object({
      scenarios: z.array(z.string()),
      untried: z.array(z.string()),
      /** For an adapter: the kinds of step that it could not be given. */
      omitted: z.array(z.enum(OMISSIONS)).exactOptional(),
      /** How many of the schedules that ran were generated. */
      generatedCount: count.exactOptional(),
    })
    .exactOptional(),
  /** On real servers: the numbers of generated schedules that could not run, by the fault or feature that they need. */
  dropped: z.record(z.string(), count).exactOptional(),
  /** The worst finding. */
  found: FOUND.nullable(),
  /** For a foreign lock: one finding for each cause, worst first. */
  findings: z.array(FOUND).exactOptional(),
  /** One example of each accepted cause that occurred. These do not fail the search. */
  accepted: z.array(FOUND).exactOptional(),
  /** For a foreign lock: the missing safeguards that did not fail the search. */
  safeguards: z.array(FOUND).exactOptional(),
  /** What the probes for those safeguards put the lock through. */
  probed: EXPOSURE.exactOptional(),
  /** For a pass: how the lock fared while a minority was down, for each number of servers. */
  minorities: z.array(MINORITY).exactOptional(),
  /** For a pass: the runs behind the table of faults. Absent up to 0.14.0. */
  experiments: z
    .array(
      z.object({
        faults: z.array(z.string()),
        outcomes: z.array(
          z.object({
            result: z.enum(HARM_RESULTS),
            /** `kind` and `remedy` as text. Those two are absent up to 0.15.0. */
            advice: z.string(),
            kind: z.enum(OUTCOME_KINDS).exactOptional(),
            remedy: z.string().exactOptional(),
            tookMs: z.number().exactOptional(),
            minority: MINORITY.exactOptional(),
          }),
        ),
        folder: SUBFOLDER.exactOptional(),
        replay: z.string().exactOptional(),
      }),
    )
    .exactOptional(),
  exitCode: count,
});

export const EXHAUSTIVE_REPORT = z.object({
  schema: z.literal("redlock-lab/exhaustive/1"),
  command: z.string(),
  labVersion: z.string(),
  strategy: z.string(),
  allow: z.array(z.string()),
  failOn: severity,
  durationMs: z.number(),
  interrupted: z.boolean(),
  bounds: z.array(
    z.object({
      nodeCount: count,
      faultsMax: count,
      unpromptMax: count,
      everyOrder: z.boolean(),
      startsCovered: count,
      startsInAll: count,
      scheduleCount: count,
      vacuousCount: count,
      faults: z.record(z.string(), count),
    }),
  ),
  found: FOUND.nullable(),
  exitCode: count,
});

export type ExhaustiveReport = DataOf<typeof EXHAUSTIVE_REPORT>;
export type ExploreParameters = DataOf<typeof PARAMETERS>;
export type Found = DataOf<typeof FOUND>;
export type ExploreReport = Omit<DataOf<typeof EXPLORE_REPORT>, "tally"> & { readonly tally: Tally };

/** The counterexample's folder and replay command. */
export interface FoundPlace {
  readonly folder: string;
  readonly replay: string;
  readonly callSites?: readonly CallSite[] | undefined;
}

export function foundFrom(
  index: number,
  counterexample: Counterexample,
  { callSites, ...place }: FoundPlace,
): Found {
  const { finding, digest, isDeterministic, faultCountBefore, triesCount, causes, plan, cause } =
    counterexample;
  const {
    history,
    evaluation: { accept },
  } = counterexample.checked;
  const rating = finding.evidence.severity ?? "bug";
  // A late write or a paused holder in the same run does not explain a liveness bug.
  const isLivenessBug = finding.kind === "late" && rating === "bug";
  return {
    index,
    kind: finding.kind,
    checker: finding.checker,
    code: finding.evidence.code ?? finding.checker,
    severity: rating,
    ...(cause !== undefined && { cause }),
    digest,
    isDeterministic,
    faults: { before: faultCountBefore, after: plan.faults.length },
    triesCount,
    story: causes,
    diagnoses: diagnose(history, plan, { callSites, accept })
      .filter(({ code }) => accept?.includes(code) !== true)
      .filter((one) => !isLivenessBug || one.severity === "bug"),
    ...(cause === undefined && { steps: storyOf({ history, plan }, finding.evidence.seqs) }),
    ...place,
  };
}

export function exploreExitCode(
  report: Pick<ExploreReport, "tally" | "found" | "findings" | "interrupted" | "timedOut">,
): number {
  // A search without any contention proves nothing, and one that stopped short has not passed.
  const isShort = report.timedOut === true && findingsIn(report).length === 0;
  return searchExitCode(report, !isShort && report.tally.vacuousCount < report.tally.scheduleCount);
}

export const CODE_OF_KIND = {
  unsafe: EXIT_CODES.safety,
  late: EXIT_CODES.liveness,
  unchecked: EXIT_CODES.inconclusive,
};

export function searchExitCode(
  report: Pick<ExploreReport, "found" | "findings" | "interrupted">,
  isConclusive: boolean,
): number {
  return mostSevere([
    ...findingsIn(report).flatMap(({ kind, isDeterministic }) => [
      CODE_OF_KIND[kind],
      ...(isDeterministic === false ? [EXIT_CODES.nonDeterministic] : []),
    ]),
    ...(report.interrupted ? [EXIT_CODES.interrupted] : []),
    ...(isConclusive ? [] : [EXIT_CODES.inconclusive]),
  ]);
}

export function findingsIn({ found, findings }: Pick<ExploreReport, "found" | "findings">): readonly Found[] {
  return findings ?? (found === null ? [] : [found]);
}

/** The codes of the accepted causes that occurred. */
export const acceptedCodesIn = ({ accepted = [] }: Pick<ExploreReport, "accepted">): readonly string[] =>
  accepted.flatMap(({ cause }) => cause?.code ?? []);

const rank = ({ kind, cause }: Found): number =>
  kind === "unchecked"
    ? 2 * SEVERITIES.length
    : rankOf({ severity: cause?.severity ?? "bug", isLate: kind === "late" });

/** Reports of earlier versions have no `severity`, `isProven` or `commands`. */
export function findingFrom(
  stored: DataOf<typeof CAUSE> & Partial<Pick<Diagnosis, "kind" | "severity" | "seqs">>,
): Finding {
  const { kind = "bug", severity = kind, isProven = true, seqs = [], commands = [] } = stored;
  return { ...stored, severity, isProven, seqs, commands };
}

/** Keeps the worst finding of each cause. Bugs come first, and among them safety before liveness. Possible consequences come last. */
export function rankFindings(findings: readonly Found[]): readonly Found[] {
  const ranked = findings.toSorted((left, right) => rank(left) - rank(right) || left.index - right.index);
  const distinct = ranked.filter(
    ({ cause }, at) => ranked.findIndex((other) => other.cause?.code === cause?.code) === at,
  );
  const consequences = consequencesInSearch(distinct);
  const marked = distinct.map((found) => withMarkedCauses(found, consequences));
  return [...marked.filter((found) => !isConsequence(found)), ...marked.filter(isConsequence)];
}

export const isConsequence = ({ cause }: Found): boolean => cause?.mayFollowFrom !== undefined;

export function consequencesInSearch(findings: readonly Pick<Found, "kind" | "cause">[]): Consequences {
  return consequencesAmong(
    findings.flatMap(({ kind, cause }) => {
      if (cause === undefined) return [];
      // An undecided finding ranks below every proven finding.
      const severity = kind === "unchecked" ? "limit" : cause.severity;
      return { ...findingFrom(cause), severity, isLate: kind !== "unsafe" };
    }),
  );
}

function withMarkedCauses(found: Found, consequences: Consequences): Found {
  const cause = found.cause && markedIfConsequence(found.cause, consequences);
  const diagnoses = found.diagnoses?.map((one) => markedIfConsequence(one, consequences));
  return { ...found, ...withoutAbsent({ cause, diagnoses }) };
}

export function reportFromJson(json: unknown, source: string): ExploreReport {
  const { success, data, error } = EXPLORE_REPORT.safeParse(json, PLAIN_ERRORS);
  if (!success) {
    const [issue] = error.issues;
    throw new UsageError(
      `${source} is not an exploration report: ${issue?.path.join(".") ?? ""} ${issue?.message ?? ""}.`,
    );
  }
  const { tally, ...rest } = data;
  return { ...rest, tally: { ...tally, failedIndex: tally.failedIndex } };
}
