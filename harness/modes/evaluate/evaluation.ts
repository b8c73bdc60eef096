/** The stored form of an evaluation, and the user's profile. Every report is derived from these. */
import { resolveProducts, whyUnclear, withoutStandIns } from "./products.ts";
import { z } from "zod";
import { UsageError } from "../../model/errors.ts";
import { faultName } from "../../model/faults/fault-names.ts";
import { SHOP_TOTALS_SCHEMA } from "../../model/history/event-schema.ts";
import { messageFromIssues, parseInput, PLAIN_ERRORS } from "../../model/schema-errors.ts";
import { CANDIDATE_NAMES, OWN_LOCK } from "./candidates.ts";
import { FAULT_NAMES } from "./fault-list.ts";
import { impossibleRates, NUMBER_FIELDS, whyRefused } from "./number-rules.ts";
import { renewalMs } from "./trials/renewal.ts";

export const EVALUATION_FORMAT = "redlock-lab/evaluation/1";
export const EVALUATION_BACKENDS = ["simulated", "local", "docker"] as const;
export const PURPOSES = ["correctness", "efficiency"] as const;
export const RESOURCES = ["transactional", "fenceable", "neither"] as const;
export const LEASE_FIELDS = ["ttlMs", "holdMs"] as const;
/** The first method had no controls and a fixed repair time. The second crashed only leaders, and repeated no trial. */
export const METHOD = 3;

export const RANGES = {
  ttlMs: { min: 200, max: 600_000 },
  holdMs: { min: 10, max: 120_000 },
  workers: { min: 2, max: 32 },
  rttMs: { min: 0, max: 200 },
  trials: { min: 1, max: 1000 },
} as const;

/** A real trial lasts several TTLs. */
const REAL_TTL_MAX_MS = 60_000;

function within({ min, max }: { min: number; max: number }): z.ZodInt {
  const error = `new trials need a whole number from ${min} to ${max}; --from has no such limit`;
  return z.int({ error }).min(min, { error }).max(max, { error });
}
const amount = z.number().min(0);
const time = z.number({
  error: ({ input }) =>
    typeof input === "string"
      ? `expected milliseconds, or a time such as "30s" or "30 minutes", not ${JSON.stringify(input)}`
      : undefined,
});
const count = z.int().min(0);
const candidate = z.enum(CANDIDATE_NAMES);
const fault = z.enum(FAULT_NAMES);

/** Lists the valid fields when it rejects an unknown one. */
function knownFields<Shape extends z.ZodRawShape>(shape: Shape): z.ZodObject<Shape, z.core.$strict> {
  return z.strictObject(shape, {
    error: (issue) =>
      issue.code === "unrecognized_keys"
        ? `there is no field called ${issue.keys.join(" or ")}; choose from ${Object.keys(shape).map(faultName).join(", ")}`
        : undefined,
  });
}

function faultRates(rate: z.ZodType<number>): z.ZodOptional<z.ZodType<Record<string, number | undefined>>> {
  return knownFields(
    Object.fromEntries(FAULT_NAMES.slice(1).map((name) => [name, rate.optional()])),
  ).optional();
}

const CHOICES = {
  candidates: z.array(candidate).min(1),
  faults: z
    .array(
      z.enum(FAULT_NAMES, {
        error: ({ input }) =>
          `expected one of ${FAULT_NAMES.map(faultName).join(", ")}, not ${JSON.stringify(input)}`,
      }),
    )
    .min(1),
  ttlMs: within(RANGES.ttlMs),
  holdMs: within(RANGES.holdMs),
  workers: within(RANGES.workers),
  rttMs: within(RANGES.rttMs),
  /** Random trials per candidate and fault. */
  trials: z.int().min(RANGES.trials.min).max(RANGES.trials.max),
};

/** Refuses a value for which `why` has a reason. */
function checked<Value>(
  schema: z.ZodType<Value>,
  why: (value: Value) => string | undefined,
): z.ZodType<Value> {
  return schema.superRefine((value, context) => {
    const message = why(value);
    if (message !== undefined) context.addIssue({ code: "custom", message });
  });
}

/** These change the answer, but not the trials. */
const ASSUMPTIONS = {
  purpose: z.enum(PURPOSES),
  resource: z.enum(RESOURCES).optional(),
  /** The time until a failed server or link works again. */
  repairMs: amount.optional(),
  faultsPerServerPerYear: amount.optional(),
  costPerMinuteDown: amount.optional(),
  /** The cost of one second holder: a duplicate, or a write that the resource rejects. */
  costPerIncident: amount.optional(),
  /** The time from a primary's crash until its replica takes over. */
  failoverMs: amount.optional(),
  /** The longest acceptable interruption when one server is killed. */
  maxRecoveryMs: amount.optional(),
  locksPerDay: amount.optional(),
  faultsPerYear: faultRates(amount),
  costPerServerPerYear: amount.optional(),
  /** The work of operating a system that is not in `alreadyRuns`. */
  costPerNewSystemPerYear: amount.optional(),
  /** The products or candidates whose servers the team has. */
  alreadyRuns: z.array(z.string().min(1).max(60)).optional(),
  /** Without it, `redlock-3` and `redlock-5` in `alreadyRuns` name only servers, and the team has an ordinary client. */
  usesCoordinator: z.boolean().optional(),
  cannotUseNode: z.boolean().optional(),
  /** The team would keep its Redlock servers without the lock, so they cost nothing extra. */
  serversHaveOtherJob: z.boolean().optional(),
  /** A label for the costs. Every report prints it, so it may hold no markup. */
  currency: z
    .string()
    .regex(/^[\p{L}\p{Sc}][\p{L}\p{Sc}.]{0,7}$/u, {
      error: 'expected a code or a sign of up to 8 characters, such as "EUR" or "$"',
    })
    .optional(),
};

/** `RANGES` limit only new trials. Stored ones can be priced for any workload. */
const WORKLOAD = { ttlMs: time.positive(), holdMs: time.positive(), workers: count.min(1) };

/** A number of a profile. The page checks its fields by the same rules. */
function typed(field: string): z.ZodType<number> {
  return checked(field.endsWith("Ms") ? time : z.number(), (value) => whyRefused(field, value));
}

const NODE_IN_USE = "usesCoordinator says that you use our Node.js client; remove one of the two";

const PROFILE_SCHEMA = knownFields({
  ...CHOICES,
  ...WORKLOAD,
  rttMs: amount,
  ...ASSUMPTIONS,
  ...Object.fromEntries(NUMBER_FIELDS.map((field) => [field, typed(field)])),
  faultsPerYear: faultRates(typed("faultsPerYear")),
  alreadyRuns: z.array(checked(z.string().min(1).max(60), whyUnclear)),
})
  .partial()
  .superRefine((profile, context) => {
    for (const [field, message] of impossibleRates(profile))
      context.addIssue({ code: "custom", path: [field], message });
    if (profile.usesCoordinator === true && profile.cannotUseNode === true)
      context.addIssue({ code: "custom", path: ["cannotUseNode"], message: NODE_IN_USE });
  });

export const PROFILE_FIELDS: readonly string[] = PROFILE_SCHEMA.keyof().options;

const SET_UP_SCHEMA = z.object({
  labVersion: z.string(),
  method: count.default(1),
  backend: z.enum(EVALUATION_BACKENDS),
  seed: z.string(),
  ...CHOICES,
  /** The workers of the contention trial. */
  contenders: within(RANGES.workers).default(8),
  own: z
    .object({
      strategy: z.string(),
      servers: count.min(1),
      canExtend: z.boolean(),
      lockKey: z.array(z.string()).readonly().exactOptional(),
    })
    .optional(),
});

const PARAMETERS_SCHEMA = SET_UP_SCHEMA.extend({
  ...ASSUMPTIONS,
  /** The team's workload, if `--from` prices trials that ran with another. */
  pricedFor: z.object(WORKLOAD).partial({ workers: true }).optional(),
  /** Whether the user chose the candidates, so that all of them are columns. Absent before 0.8.0. */
  hasNamedCandidates: z.boolean().optional(),
  /** Whether the user gave `purpose`, which has a default. Absent before 0.9.0. */
  hasNamedPurpose: z.boolean().optional(),
  /** The names that the profile gave in `alreadyRuns`, which now has their candidates. Absent before 0.14.0. */
  products: z.array(z.string()).optional(),
  /** The numbers that the team did not give, so that the lab's own are in their place. */
  defaulted: z.array(z.enum(LEASE_FIELDS)).optional(),
});

/** The work of a client that fails open, from its first section without the lock to its last. */
const UNLOCKED_SCHEMA = z.object({
  forMs: amount,
  sections: count,
  /** The sections that were not duplicates, and those that the database's own tokens accepted. */
  commits: count,
  fencedCommits: count,
  /** The rate in the rest of the trial. */
  lockedCommitsPerSecond: amount,
});

const MEASUREMENT_SCHEMA = z.object({
  /** Critical sections that began inside another. Absent without a separate lock, as are the next three. */
  doubleHolders: count.optional(),
  /** Grants whose token was not above those of all grants that preceded the call. */
  tokenRegressions: count.optional(),
  /** Our coordinator drew its tokens from its own nodes. Without this, it had a counter that no fault touched. */
  hasQuorumTokens: z.literal(true).optional(),
  /** Fenced with the token that came with the grant. */
  fenced: SHOP_TOTALS_SCHEMA.optional(),
  /** Fenced with tokens that the protected database issues. */
  databaseFenced: SHOP_TOTALS_SCHEMA.optional(),
  unfenced: SHOP_TOTALS_SCHEMA,
  /** Random trials only. Times count from the start of the fault. */
  availability: z
    .object({
      windowMs: z.number().positive(),
      /** Absent if the fault needs no repair. */
      repairAtMs: amount.optional(),
      outages: z.array(z.object({ fromMs: amount, toMs: amount })),
      unlocked: UNLOCKED_SCHEMA.optional(),
    })
    .optional(),
});

const CONTENTION_SCHEMA = z.object({
  /** Critical sections that did their work, and those among them whose write was rejected. */
  sections: count,
  wasted: count,
  commitsPerSecond: amount,
  /** From a worker's first attempt to the start of the section that commits. */
  medianWaitMs: amount,
  longestWaitMs: amount,
});

const PERFORMANCE_SCHEMA = z.object({
  samples: count,
  p50Ms: amount,
  p99Ms: amount,
  cyclesPerSecond: amount,
  processes: count.optional(),
  memoryBytes: count.optional(),
});

const TRIAL_SCHEMA = z.object({
  candidate: z.enum([...CANDIDATE_NAMES, OWN_LOCK]),
  fault,
  /** `follower` is a random trial in which the crash hits a follower. */
  timing: z.enum(["latency", "contention", "control", "worst", "random", "follower"]),
  /** A number above `parameters.trials` is a repeat. */
  number: count.min(1),
  /** Only `counted` is evidence. `discarded` ran but missed its preconditions; `failed` did not run to its end. */
  status: z.enum(["counted", "discarded", "failed", "unsupported", "not-applicable"]),
  reason: z.string().optional(),
  /** Why a first attempt did not count. */
  retriedBecause: z.string().optional(),
  /** The run's folder, relative to evaluation.json. */
  folder: z
    .string()
    .regex(/^[a-z0-9-]+$/)
    .optional(),
  measurement: MEASUREMENT_SCHEMA.optional(),
  /** The same plan in the simulator, if the trial ran on real Redis masters. */
  simulated: MEASUREMENT_SCHEMA.optional(),
  performance: PERFORMANCE_SCHEMA.optional(),
  contention: CONTENTION_SCHEMA.optional(),
});

/** The short `explore` of the user's lock. */
const OWN_SEARCH_SCHEMA = z.object({
  schedules: count,
  /** Worst first. */
  bugs: z.array(z.object({ code: z.string(), cause: z.string(), fix: z.string(), replay: z.string() })),
  /** Why a search without bugs is no pass. */
  whyUndecided: z.string().optional(),
});

const EVALUATION_SCHEMA = z.object({
  schema: z.literal(EVALUATION_FORMAT),
  parameters: PARAMETERS_SCHEMA,
  /** One entry per shard or resumption. */
  executions: z
    .array(
      z.object({
        command: z.string(),
        /** A later version may resume an evaluation. Absent before 0.5.0. */
        labVersion: z.string().optional(),
        hardware: z.string(),
        startedAt: z.string(),
        durationMs: amount,
        concurrency: count,
      }),
    )
    .min(1),
  shard: z.object({ number: count.min(1), count: count.min(1).max(1000) }),
  interrupted: z.boolean(),
  ownSearch: OWN_SEARCH_SCHEMA.optional(),
  trials: z.array(TRIAL_SCHEMA),
});

export type Parameters = Readonly<z.infer<typeof PARAMETERS_SCHEMA>> & WhatIf;

/** What an answer may suppose when it compares again. None of it is stored. */
interface WhatIf {
  /** The plan has another TTL than the team, so every lock needs a change of the client. */
  readonly changesTtl?: true;
  /** Replaces the default for a Sentinel that the team does not have yet. */
  readonly sentinelFailoverMs?: number;
}
export type Measurement = z.infer<typeof MEASUREMENT_SCHEMA>;
export type Unlocked = z.infer<typeof UNLOCKED_SCHEMA>;
export type Performance = z.infer<typeof PERFORMANCE_SCHEMA>;
export type Contention = z.infer<typeof CONTENTION_SCHEMA>;
export type OwnSearch = z.infer<typeof OWN_SEARCH_SCHEMA>;
export type Trial = Readonly<z.infer<typeof TRIAL_SCHEMA>>;
export type Evaluation = Readonly<z.infer<typeof EVALUATION_SCHEMA>>;

/** @throws UsageError naming every invalid field. */
export function profileFromJson(json: unknown, file: string): z.infer<typeof PROFILE_SCHEMA> {
  const { success, data, error } = PROFILE_SCHEMA.safeParse(json, PLAIN_ERRORS);
  if (success) return data;
  const mistakes = error.issues.map((issue, index) =>
    messageFromIssues(index === 0 ? `The profile ${file}` : "Also", [issue]),
  );
  throw new UsageError(mistakes.join(" "));
}

/** Ignores other fields. @throws UsageError if the values do not fit together. */
export function parametersFrom(values: unknown): Parameters {
  const parameters = parseInput(PARAMETERS_SCHEMA, values, "The evaluation");
  const { backend, ttlMs, rttMs, faults, candidates, faultsPerYear = {} } = parameters;
  if (backend !== "simulated" && ttlMs > REAL_TTL_MAX_MS) {
    throw new UsageError(
      `Real servers wait out every lease, so ttlMs is at most ${REAL_TTL_MAX_MS}. Use --backend simulated for ${ttlMs}.`,
    );
  }
  if (renewalMs(parameters) > 0 && 12 * rttMs > ttlMs) {
    throw new UsageError(
      `Workers renew after each third of ttlMs (${ttlMs}), which must cover four times rttMs (${rttMs}). Raise --ttl-ms.`,
    );
  }
  const omitted = FAULT_NAMES.find((name) => (faultsPerYear[name] ?? 0) > 0 && !faults.includes(name));
  if (omitted !== undefined)
    throw new UsageError(`faultsPerYear.${faultName(omitted)} needs ${faultName(omitted)} in --faults.`);
  for (const name of ["maxRecoveryMs", "faultsPerServerPerYear"] as const) {
    if (parameters[name] !== undefined && !faults.includes("server-killed"))
      throw new UsageError(`${name} needs ${faultName("server-killed")} in --faults.`);
  }
  return {
    ...parameters,
    ...resolveProducts(parameters),
    candidates: CANDIDATE_NAMES.filter((name) => candidates.includes(name)),
    faults: FAULT_NAMES.filter((name) => faults.includes(name)),
  };
}

/** Drops the derived fields of the file. @throws UsageError */
export function evaluationFromJson(json: unknown, file: string): Evaluation {
  const evaluation = parseInput(EVALUATION_SCHEMA, json, `The evaluation ${file}`);
  return { ...evaluation, parameters: withoutStandIns(evaluation.parameters) };
}

/** The fields that decide the trials. The others only price them. */
export const SET_UP_FIELDS = SET_UP_SCHEMA.keyof().options;

/** A value of the set-up for a message, with the faults named as in --help. */
export function settingText(value: unknown): string {
  return JSON.stringify(Array.isArray(value) ? value.map(String).map(faultName) : value);
}

/** @throws UsageError if the evaluation in `source` had other trials. */
export function assertSameParameters(wanted: Parameters, found: Parameters, source: string): void {
  for (const name of SET_UP_FIELDS) {
    const [own, other] = [settingText(wanted[name]), settingText(found[name])];
    if (own === other) continue;
    throw new UsageError(`${source} is from a different evaluation: its ${name} is ${other}, not ${own}.`);
  }
}
