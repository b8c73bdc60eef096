/**
 * One row for each field of each fault, and for each option of `useLab`. The rows come from the schemas, so a new field
 * fails until it has two values here. A row is two tests that differ only in that field. A backend must refuse one of
 * them, or run them differently.
 */
import { z } from "zod";
import type { Backend } from "../../harness/execution/backends/backend.ts";
import { UnsupportedError, UsageError } from "../../harness/model/errors.ts";
import type { Fault } from "../../harness/model/faults/fault.ts";
import type { Trigger } from "../../harness/model/faults/trigger.ts";
import type { HistoryEvent } from "../../harness/model/history/event.ts";
import { after, at, granted } from "../../harness/model/plan/builders.ts";
import { FAULT_SCHEMA, WORKER_SCHEMA } from "../../harness/model/plan/plan-schema.ts";
import type { RunPlan } from "../../harness/model/plan/run-plan.ts";
import { validateClientUsage, validateTimeline } from "../../harness/model/plan/validate-plan.ts";
import { planInjections } from "../../harness/testkit/lab/fault-functions.ts";
import { ignoredSentences } from "../../harness/testkit/lab/ignored-options.ts";
import { type LabOptions, OPTIONS_SCHEMA, planLab } from "../../harness/testkit/lab/plan-lab.ts";

type Fields = Readonly<Record<string, unknown>>;

/** What a test needs so that a field matters. */
interface Situation {
  readonly options?: LabOptions;
  /** The workload of W1. */
  readonly holder?: Fields;
  readonly rival?: Fields;
  /** A strategy that notices the field, in place of `redlock`. */
  readonly procedures?: string;
  /** Other fields of the fault under test. */
  readonly fields?: Fields;
  readonly when?: Trigger;
  readonly faults?: readonly (readonly [Trigger, Fields])[];
  readonly deployment?: RunPlan["deployment"];
  /** Replaces the field's usual values. */
  readonly values?: readonly unknown[];
}

export interface Row {
  readonly name: string;
  readonly field: string;
  readonly sides: readonly [Situation, Situation];
}

/** W1 holds the lock from 300 to 1,200 ms. W2 waits for it from 700 ms on. */
const HOLDER = { workMs: 900, waitMs: 3000, acquireCount: 1 };
const RIVAL = { workMs: 50, waitMs: 3000, acquireCount: 1 };
const LAB = { nodes: 2, ttlMs: 2000, nodeTimeoutMs: 300, restartGuard: false, limitMs: 8000 };
const START = at(0);
const HELD = after(granted("W1"), 100);

/** Two values for each field. A required field has the first, unless it is under test. */
const VALUES: Readonly<Record<string, readonly unknown[]>> = {
  worker: ["W1", "W2"],
  workers: [["W1"], ["W2"]],
  node: ["A", "B"],
  nodes: [["A"], ["B"]],
  forMs: [1400, 600],
  downForMs: [100, 1200],
  latencyMs: [700, 0],
  jitterMs: [0, 700],
  byMs: [5000, 0],
  rate: [10, 1],
  share: [1, 0.01],
  resource: ["orders", "other"],
  replica: [1, 2],
  snapshotAgeMs: [0, 1000],
  lostCount: [1, 2],
  sentinels: [[1], [1, 2, 3]],
  sentinel: [1, 2],
  spreadMs: [0, 1000],
  revertsAfterMs: [100, 5000],
  ttlMs: [2000, 500],
  nodeTimeoutMs: [300, 1000],
  driftFactor: [0.01, 0.5],
  quorum: [2, 3],
  replicaCount: [0, 1],
  retryJitter: [1, 0],
  restartAfterMs: [100, 1200],
  seed: [1, 2],
  limitMs: [8000, 600],
  startWhen: [at(300), at(1500)],
  waitMs: [3000, 0],
  acquireCount: [1, 2],
  idleMs: [0, 1000],
  grantsMax: [1, 2],
  workMs: [900, 100],
  lingerMs: [0, 700],
  spareMs: [0, 1800],
  keepsLease: [undefined, { assumedMs: 2000, replyMs: 0 }],
  extendMs: [0, 2000],
  extendsEveryMs: [100, 800],
  maxHoldMs: [100, 5000],
  tokenAfterMs: [0, 700],
  probesAfterMs: [undefined, 1500],
  membership: [["A"], ["B"]],
  client: [undefined, { callers: [{ delayMs: 1500, resources: ["orders"] }] }],
};

const LAG = [START, { kind: "hold-replication", node: "A", replica: 1 }] as const;
const CRASH = [HELD, { kind: "crash-node", node: "A", downForMs: 100 }] as const;
const CRASH_BOTH = [CRASH, [HELD, { ...CRASH[1], node: "B" }]] as const;
const FAIL_OVER = [HELD, { kind: "fail-over", node: "A" }] as const;
const SLOW = [
  START,
  { kind: "slow-link", workers: ["W1"], nodes: ["A"], direction: "reply", latencyMs: 600 },
] as const;
const REPLICATED = { options: { replicaCount: 2 } };
const FENCED = { options: { fencing: true } };
const OVERRUN = { holder: { workMs: 2800 } };
const BUSY = { holder: { acquireCount: 9, workMs: 200, idleMs: 0 } };
const FOURTH_GRANT = { ...after(granted("W1"), 20), nth: 4 };
const POWER_LOSS = [FOURTH_GRANT, { kind: "lose-power", node: "A", downForMs: 10 }] as const;
const TWICE = { holder: { acquireCount: 2, workMs: 200 } };
const BEHIND_SENTINEL = {
  options: { replicaCount: 2, restartGuard: true },
  deployment: { behind: "sentinel" },
  holder: { acquireCount: 12, workMs: 200 },
} as const;
const PLANNED = { ...BEHIND_SENTINEL, fields: { forMs: 1400 } };
const REPLACED = {
  ...BEHIND_SENTINEL,
  deployment: { behind: "sentinel", sentinelList: "one-name" },
} as const;
const SENTINEL_LINK = { ...BEHIND_SENTINEL, faults: [FAIL_OVER] };
const ASKED = { kind: "acquire-invoked", worker: "W1" } as const;

/** By the kind of a fault, by its field, by one value of that field, or by an option. A field's situation adds to that of its kind. */
const SITUATIONS: Readonly<Record<string, Situation>> = {
  "pause-worker.resumeWith": {
    when: after(ASKED, 100),
    faults: [SLOW],
    options: { nodeTimeoutMs: 1000 },
  },
  "pause-worker.delaysWrites": { when: after(ASKED) },
  "cut-link": { when: START },
  // A single attempt fails at once or at its timeout. Retries would hold up W2 for a random time.
  "cut-link.how": { holder: { waitMs: 0 }, options: { nodeTimeoutMs: 1500 } },
  "cut-link.direction": { fields: { how: "lose" } },
  "cut-link.sentinels": SENTINEL_LINK,
  "slow-link": { when: START, options: { nodeTimeoutMs: 1000 } },
  "slow-link.keepsLate": { fields: { forMs: 350 } },
  "slow-link.sentinels": SENTINEL_LINK,
  "lossy-link": { when: START },
  "reset-link": {
    when: after(ASKED, 200),
    holder: { waitMs: 0 },
    options: { nodeTimeoutMs: 1500 },
    faults: [[START, { kind: "stall-node", node: "A", forMs: 1200 }]],
  },
  "reset-link.sentinels": { ...SENTINEL_LINK, when: after(ASKED, 100) },
  "slow-resource": { when: START },
  "crash-node.snapshotAgeMs": { fields: { downForMs: 100 } },
  "crash-node.persistence": {
    ...BUSY,
    when: at(100),
    fields: { downForMs: 100 },
    options: { persistence: "aof-everysec" },
    faults: [POWER_LOSS, [HELD, { ...CRASH[1], node: "A" }]],
  },
  errors: { when: START },
  // A refused delete waits for the end of the errors, and then for a retry. The first wait must be much the longer one.
  "errors.reply": { when: HELD, fields: { forMs: 2800 }, options: { ttlMs: 5000 } },
  "hold-sync": {
    when: START,
    options: { persistence: "aof-everysec", ttlMs: 5000 },
    holder: { workMs: 2500 },
    faults: [[at(2400), { kind: "lose-power", node: "A", downForMs: 10 }]],
  },
  "hold-sync.forMs": { values: [3000, 100] },
  "jump-worker-clock": {
    when: after(ASKED, 100),
    faults: [SLOW],
    options: { nodeTimeoutMs: 1000 },
    procedures: "mutant:wall-clock",
  },
  "fail-over": REPLICATED,
  "fail-over.replica": { faults: [LAG] },
  "fail-over.forMs": BEHIND_SENTINEL,
  "fail-over.sentinel": { ...PLANNED, fields: { forMs: 1400, spreadMs: 1000 } },
  "fail-over.spreadMs": PLANNED,
  "fail-over.keepsConnections": PLANNED,
  "fail-over.skipsDemotion": {
    ...PLANNED,
    when: at(1000),
    faults: [[HELD, { ...FAIL_OVER[1], forMs: 3000 }]],
  },
  "fail-over.strandsReplicas": PLANNED,
  "fail-over.isChained": PLANNED,
  "fail-over.revertsAfterMs": PLANNED,
  "fail-back": REPLICATED,
  "fail-back.replica": { faults: [LAG] },
  "fail-back.snapshotAgeMs": { options: { replicaCount: 0 } },
  "back-up-node": { options: { restartGuard: true } },
  "configure-node": {
    when: START,
    fields: { to: "deny-time" },
    options: { restartGuard: true },
    faults: [[HELD, { kind: "jump-clock", node: "A", byMs: 5000 }]],
  },
  "hold-replication": {
    when: START,
    // W1 must keep its key until the failover is over.
    holder: { workMs: 3000 },
    options: { replicaCount: 2, ttlMs: 4000 },
    faults: [[after(granted("W1"), 600), FAIL_OVER[1]]],
  },
  "hold-replication.forMs": { values: [3000, 100] },
  "hold-sentinels": { ...SENTINEL_LINK, when: START, fields: { sentinels: [2, 3] } },
  "hold-sentinels.areReplaced": REPLACED,
  "hold-sentinels.overlaps": { ...REPLACED, fields: { sentinels: [2, 3], areReplaced: true } },
  "redirect-address": { ...BEHIND_SENTINEL, deployment: { behind: "proxy" } },
  "rewind-counter": { ...FENCED, ...BUSY, when: FOURTH_GRANT },
  "pause-worker.resumeWith caller": { when: HELD, faults: [], fields: { forMs: 100 } },
  "skew-worker-clock.forMs": { fields: { rate: 0.5 } },
  fencing: OVERRUN,
  ttlMs: OVERRUN,
  nodes: { values: [2, 3] },
  workers: { values: [1, 2] },
  quorum: { options: { nodes: 3 }, faults: [[START, { kind: "stall-node", node: "C", forMs: 1400 }]] },
  nodeTimeoutMs: { faults: [SLOW] },
  driftFactor: { holder: { workMs: 1400, checkBeforeWrite: true } },
  persistence: { options: { ttlMs: 4000 }, holder: { workMs: 3000 }, faults: CRASH_BOTH },
  "persistence aof-always": {
    faults: ["A", "B"].flatMap((node) => [
      [START, { kind: "hold-sync", node }] as const,
      [HELD, { kind: "lose-power", node, downForMs: 10 }] as const,
    ]),
  },
  fenceReads: {
    ...FENCED,
    holder: { readsFirst: true, workMs: 2800 },
    rival: { readsFirst: true, workMs: 1500 },
  },
  tokenSource: { ...FENCED, faults: CRASH_BOTH },
  replicaCount: {
    faults: [[HELD, { kind: "fail-over", node: "A", replica: 1 }]],
    values: [1, 2],
    procedures: "replicated-wait",
  },
  checkBeforeWrite: OVERRUN,
  restartAfterMs: { faults: [[HELD, { kind: "crash-node", node: "A" }]] },
  delayedRestart: { faults: [CRASH] },
  noticesSuspension: {
    ...FENCED,
    ...TWICE,
    faults: [[HELD, { kind: "suspend-worker", worker: "W1", forMs: 2500 }]],
  },
  endsConnections: {
    rival: { startWhen: at(1200) },
    holder: { waitMs: 0 },
    faults: [
      [START, { ...SLOW[1], direction: "request", forMs: 450 }],
      [at(400), { kind: "reset-link", workers: ["W1"], nodes: ["A"] }],
    ],
  },
  restartGuard: { faults: CRASH_BOTH },
  "workload.waitMs": { faults: [[START, { kind: "stall-node", node: "A", forMs: 1000 }]] },
  "workload.ttlMs": OVERRUN,
  "workload.tokenAfterMs": FENCED,
  "workload.timesAcquire": {
    holder: { waitMs: 4000 },
    faults: ["A", "B"].map((node) => [START, { kind: "crash-node", node, downForMs: 2500 }] as const),
  },
  "workload.idleMs": TWICE,
  "workload.grantsMax": TWICE,
  "workload.handsOver": TWICE,
  "workload.checkBeforeWrite": OVERRUN,
  "workload.extendsEveryMs": { holder: { extendMs: 2000 } },
  "workload.failsOpen": { holder: { waitMs: 0 }, faults: [[START, { kind: "crash-node", node: "A" }]] },
  "workload.stampsFirst": { ...OVERRUN, rival: { stampsFirst: true } },
  "workload.renews": OVERRUN,
  "workload.maxHoldMs": { holder: { renews: true, workMs: 2900 } },
  "workload.checksReplica": { options: { replicaCount: 1 }, faults: [LAG] },
};

/** These choose the engine and its servers, or hold the rows of the workload. `keyOutlivesLease` and `lockKey` are for the checkers only. */
const NOT_ROWS = ["backend", "strategy", "allowServers", "workload", "keyOutlivesLease", "lockKey"];

export const ROWS: readonly Row[] = [
  ...FAULT_SCHEMA.options.flatMap(({ shape: { kind, ...shape } }) => faultRows(kind.value, shape)),
  ...Object.entries(OPTIONS_SCHEMA.shape)
    .filter(([field]) => !NOT_ROWS.includes(field))
    .flatMap(([field, schema]) =>
      rowsOf(field, schema, SITUATIONS[field], (value, own) => ({
        ...own,
        options: { ...own.options, [field]: value },
      })),
    ),
  ...Object.entries(WORKER_SCHEMA.omit({ id: true }).shape).flatMap(([field, schema]) =>
    rowsOf(`workload.${field}`, schema, SITUATIONS[`workload.${field}`], (value, own) => ({
      ...own,
      holder: { ...own.holder, [field]: value },
    })),
  ),
];

function faultRows(kind: string, shape: Readonly<Record<string, z.ZodType>>): Row[] {
  const required = Object.entries(shape).filter(([, schema]) => !(schema instanceof z.ZodOptional));
  const usual = Object.fromEntries(required.map(([field, schema]) => [field, valuesOf(field, schema)[0]]));
  // A power loss has the fields of a crash.
  const like = kind === "lose-power" ? "crash-node" : kind;
  return Object.entries(shape).flatMap(([field, schema]) =>
    rowsOf(
      `${kind}.${field}`,
      schema,
      { ...SITUATIONS[like], ...SITUATIONS[`${like}.${field}`] },
      (value, own) => ({
        ...own,
        faults: [
          [own.when ?? HELD, { kind, ...usual, ...own.fields, [field]: value }],
          ...(own.faults ?? []),
        ],
      }),
    ),
  );
}

/** One row for each value and the next. */
function rowsOf(
  path: string,
  schema: z.ZodType,
  situation: Situation | undefined,
  sideOf: (value: unknown, situation: Situation) => Situation,
): Row[] {
  const field = path.replace(/.*\./, "");
  const values = situation?.values ?? valuesOf(field, schema);
  return values.slice(1).map((value, index) => {
    const pair = values.length === 2 ? "" : ` ${String(values[index])} or ${String(value)}`;
    const own = { ...situation, ...(typeof value === "string" && SITUATIONS[`${path} ${value}`]) };
    return { name: path + pair, field, sides: [sideOf(values[index], own), sideOf(value, own)] };
  });
}

function valuesOf(field: string, schema: unknown): readonly unknown[] {
  if (schema instanceof z.ZodOptional) return valuesOf(field, schema.unwrap());
  if (schema instanceof z.ZodBoolean) return [false, true];
  if (schema instanceof z.ZodEnum) return schema.options;
  const values = VALUES[field];
  if (values === undefined) throw new Error(`Add two values for the field ${field} to VALUES.`);
  return values;
}

export interface Engine {
  readonly backend: Backend;
  readonly strategy: string;
}

const defined = (fields: Fields): Fields =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));

/** On real servers, a fault at 0 ms can take effect after 300 ms. So the workers and the events count their time from it. */
const startsWithFault = ({ deployment, faults = [] }: Situation): boolean =>
  deployment === undefined && faults.some(([when]) => when === START);

function planOf(field: string, side: Situation, { backend, strategy }: Engine): RunPlan {
  const start = (ms: number): Trigger =>
    startsWithFault(side) ? after({ kind: "fault-applied" }, ms) : at(ms);
  const workers = {
    W1: defined({ ...HOLDER, startWhen: start(300), ...side.holder }),
    W2: { ...RIVAL, startWhen: start(700), ...side.rival },
  };
  const options = {
    ...LAB,
    strategy: strategy === "redlock" ? (side.procedures ?? strategy) : strategy,
    workers,
    ...side.options,
  };
  const injections = (side.faults ?? []).map(([when, fault]) => ({ when, fault: fault as Fault }));
  const faults = planInjections([], injections);
  const plan = side.deployment === undefined ? planLab({ options, faults }) : deployed(options, faults, side);
  const refusal = backend.whyNot(plan);
  if (refusal !== undefined) throw new UsageError(refusal);
  // The kit would also refuse the situation's other options. They must not hide the field under test.
  const ignored = ignoredSentences(options, plan, backend);
  if (ignored.some((sentence) => sentence.split("has no effect")[0]?.includes(field)))
    throw new UsageError(ignored.join(" "));
  return plan;
}

/** The kit has no option for a deployment, but a scenario has. */
function deployed(options: LabOptions, faults: RunPlan["faults"], { deployment }: Situation): RunPlan {
  const plan = planLab({ options, faults: [] });
  const { workers, staging, demands, limitMs } = plan;
  const timeline = { workers, staging, demands, limitMs, faults, deployment };
  return validateClientUsage({ ...plan, ...validateTimeline(timeline, "lab", plan.settings) });
}

export type Events = readonly HistoryEvent[];

/** @returns the two histories, without the events that only repeat the plan's faults. */
export async function runRow(
  { field, sides }: Row,
  engine: Engine,
): Promise<"refused" | readonly [Events, Events]> {
  const play = async (plan: RunPlan): Promise<Events> => {
    const { events } = await engine.backend.play(plan, { signal: new AbortController().signal });
    const zeroMs = startsWithFault(sides[0])
      ? (events.find(({ kind }) => kind === "fault-applied")?.atMs ?? 0)
      : 0;
    return events
      .filter(({ kind }) => !kind.startsWith("fault-"))
      .map((event) => ({ ...event, atMs: event.atMs - zeroMs }));
  };
  try {
    const [first, second] = [planOf(field, sides[0], engine), planOf(field, sides[1], engine)];
    return [await play(first), await play(second)];
  } catch (error) {
    if (error instanceof UsageError || error instanceof UnsupportedError) return "refused";
    throw error;
  }
}

/** @returns the names of the rows that the simulator accepts, and runs in the same way. */
export async function ignoredRows(engine: Engine): Promise<readonly string[]> {
  const ignored: string[] = [];
  let runCount = 0;
  for (const row of ROWS) {
    const result = await runRow(row, engine);
    if (typeof result === "string") continue;
    runCount += 1;
    if (JSON.stringify(result[0]) === JSON.stringify(result[1])) ignored.push(row.name);
  }
  // A mistake in the table would make the lab refuse its rows.
  if (runCount < 0.6 * ROWS.length) throw new Error(`Only ${runCount} of ${ROWS.length} rows ran.`);
  return ignored;
}
