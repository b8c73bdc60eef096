/**
 * Generates schedules with fast-check. A schedule depends only on its seed and index, not on the thread count.
 * Uses swarm testing: each schedule first picks a subset of fault kinds.
 *
 * `draftOf` draws a *draft*: settings, workers and faults. A pattern may rewrite it into a situation that chance rarely
 * produces. `planFrom` then adds the *probe*, a last worker that tests recovery, and drops each fault that breaks an
 * assumption of Redlock which `allow` has not lifted. A value that is repeated in a list is drawn more often.
 */
import * as fc from "fast-check";
import type { Arbitrary } from "fast-check";
import {
  COORDINATOR,
  isForeignLock,
  isWholeStack,
  textbookSettings,
} from "../../../model/locks/libraries.ts";
import { withPromises, promisesFor } from "../../../model/locks/lock-promises.ts";
import type { Renewal } from "../../../model/locks/renewal.ts";
import { type Fault, faultDurationMs, type PlannedFault } from "../../../model/faults/fault.ts";
import { keepsTokenOrder } from "../../../model/faults/quorum-tokens.ts";
import type { Trigger } from "../../../model/faults/trigger.ts";
import {
  DEFAULT_SETTINGS,
  type LabSettings,
  majorityOf,
  nodeNames,
  type Persistence,
} from "../../../model/plan/lab-settings.ts";
import { PROBE } from "../../../model/plan/promises.ts";
import { readsClocks, type RunPlan, usesFallback } from "../../../model/plan/run-plan.ts";
import { firstOutside } from "../../../model/plan/envelope.ts";
import { ERROR_REPLIES } from "../../../model/plan/plan-schema.ts";
import type { Severity } from "../../../model/severity.ts";
import { RandomStream } from "../../../model/random-stream.ts";
import { WORKER_DEFAULTS, type WorkerPlan } from "../../../model/workload/worker-plan.ts";
import { type Allowance, mayBeGuarded } from "../../../model/plan/allowance.ts";
import { draw } from "./draw.ts";
import { withVariedUsage } from "./client-usage.ts";
import { withForeignPattern, withSecondCaller } from "../patterns/foreign-patterns.ts";
import {
  durationMs,
  faultArbitrary,
  type FaultContext,
  GUARDED_SWARM_KINDS,
  interruptedCall,
  ms,
  REPLICA_KINDS,
  SWARM_KINDS,
  type SwarmKind,
} from "./generate-faults.ts";
import { after, type Draft } from "../patterns/pattern.ts";
import { withAnyPattern } from "../patterns/patterns.ts";
import { fittedToLock } from "./scale-schedule.ts";
import type { TtlRange } from "../../../model/locks/ttl-range.ts";
import { longRunDraft } from "./long-run-draft.ts";
import { withSpreadFault } from "../patterns/spread-fault.ts";
import { withoutAbsent } from "../../../model/without-absent.ts";

export interface GeneratorOptions {
  readonly seed: string;
  readonly allow: readonly Allowance[];
  /** Maximum number of faults in a schedule. */
  readonly faultsMax: number;
  readonly strategy: string;
  /** The number of nodes in every schedule. */
  readonly nodeCount?: number;
  /** Without `nodeCount`: the numbers of nodes that the lock accepts. Default: all. */
  readonly nodeCounts?: readonly number[];
  /** If a missing safeguard is a finding, the wall clock of a user's lock is stepped too. */
  readonly failOn?: Severity | undefined;
  /** The TTL that the user chose. */
  readonly ttlMs?: number;
  readonly lockKey?: readonly string[];
  /** If set, every schedule is scaled to this TTL. */
  readonly leaseMs?: number;
  /** Set for a lock that refuses other TTLs. */
  readonly ttlRange?: TtlRange;
  readonly keyOutlivesLease?: true;
  readonly renewal?: Renewal;
  /** Set if a user's lock has our restart guard. */
  readonly quarantineMs?: number;
}

export const NODES_MAX = 7;
/** Small clusters are the fastest to simulate. */
const NODE_COUNTS = [1, 2, 3, 3, 3, 4, 4, 5, 5, 6, NODES_MAX];

const RESOURCE = WORKER_DEFAULTS.resource;
/** Latest start of a time-triggered fault. */
const FAULT_WINDOW_MS = 1_500;
/** All faults have healed by this time, when the probe starts. */
const HEALED_MS = 6_000;
const CALM_MARGIN_MS = 300;
const RIVAL_START_MS = 50;
const LIMIT_MS = 20_000;
const KINDS_MAX = 5;
/** The limit in the schedule file format. */
const VARIANT_CHARACTERS_MAX = 60;

export { PROBE };

/** The same for the same seed and index, on every machine. */
export function generateSchedule(index: number, options: GeneratorOptions): RunPlan {
  const { seed, allow } = options;
  const stream = RandomStream.fromSeed(seed).fork(`schedule ${index}`);
  if (isLongRun(stream, options)) return longRunSchedule(stream, `${seed}/${index}`, options);
  const hasGuard = !isForeignLock(options.strategy) || options.quarantineMs !== undefined;
  const isGuarded = mayBeGuarded(allow) && hasGuard && stream.fork("restart guard").below(2) === 1;
  const draft = draw(draftOf(options, isGuarded), stream.uint32() | 0);
  const plan = planFrom(draft, `${seed}/${index}`, options);
  const varied = isForeignLock(options.strategy)
    ? withSecondCaller(plan, stream.fork("second caller"))
    : plan;
  const fitted = fittedToLock(varied, options);
  // The coordinator's options depend on the TTL, so they are chosen after the scaling.
  const needsUsage = options.strategy === COORDINATOR.name && options.leaseMs !== undefined;
  if (!needsUsage) return fitted;
  const used = withinEnvelope(withVariedUsage(fitted, allow), allow);
  return { ...used, promises: promisesFor(used) };
}

/** One in so many of the coordinator's schedules has clients that run for many TTLs. */
const LONG_RUN_ODDS = 5;

function isLongRun(stream: RandomStream, { strategy, allow, faultsMax, leaseMs }: GeneratorOptions): boolean {
  // These schedules depend on the coordinator's own intervals, so they cannot be scaled.
  if (leaseMs !== undefined) return false;
  const isPossible = strategy === COORDINATOR.name && allow.length === 0 && faultsMax > 0;
  return isPossible && stream.fork("is service").below(LONG_RUN_ODDS) === 0;
}

function longRunSchedule(stream: RandomStream, seed: string, options: GeneratorOptions): RunPlan {
  const draft = longRunDraft(stream.fork("service"), options);
  const plan = { ...frameOf(draft.settings, seed, options), ...draft };
  return withPromises(withTokenSource(withinEnvelope(plan, options.allow)));
}

/** The parts of a plan that are not generated. */
function frameOf(
  { nodeCount }: LabSettings,
  seed: string,
  { allow, strategy }: Pick<GeneratorOptions, "allow" | "strategy">,
): Omit<RunPlan, keyof Draft | "limitMs"> {
  return {
    version: 1,
    scenario: "explore",
    variant: variantFor(allow),
    seed,
    nodes: nodeNames(nodeCount),
    strategy,
    staging: [],
    demands: { contention: true, events: [] },
  };
}

/** @param seed the seed of the run itself. */
export function planFrom(
  draft: Draft,
  seed: string,
  {
    allow,
    strategy,
    failOn = "bug",
    leaseMs,
    quarantineMs,
    asProcedures,
  }: Pick<GeneratorOptions, "allow" | "strategy" | "failOn" | "leaseMs" | "quarantineMs"> &
    Pick<RunPlan, "asProcedures">,
): RunPlan {
  const stepsClocks = failOn !== "bug" || allow.includes("clock-jump");
  const measured = { ...draft, settings: { ...draft.settings, ...withoutAbsent({ quarantineMs }) } };
  const { settings, workers, faults } = isForeignLock(strategy)
    ? textbookDraft(measured, stepsClocks)
    : draft;
  const plan: RunPlan = {
    ...frameOf(settings, seed, { allow, strategy }),
    settings,
    workers: [
      ...workers,
      { ...probeOf(settings, isWholeStack(strategy) ? calmFromMs(draft) : HEALED_MS), ...draft.probe },
    ],
    ...(draft.deployment && { deployment: draft.deployment }),
    ...(asProcedures && { asProcedures }),
    faults,
    limitMs: LIMIT_MS,
  };
  const within = withinEnvelope(readsClocks(plan) ? withClockGains(plan) : plan, allow);
  const variesUsage = strategy === COORDINATOR.name && leaseMs === undefined && asProcedures !== true;
  return withPromises(
    withTokenSource(variesUsage ? withinEnvelope(withVariedUsage(within, allow), allow) : within),
  );
}

/** If the coordinator can draw its own tokens and they must grow, half of its schedules do so, besides those of a pattern. */
function withTokenSource(plan: RunPlan): RunPlan {
  const { settings, workers } = plan;
  const hasOtherNeeds = workers.some(({ client }) => (client?.tokenFault ?? client?.entry) !== undefined);
  const isPossible = readsClocks(plan) && !usesFallback(plan) && !hasOtherNeeds && keepsTokenOrder(plan);
  if (!isPossible) return { ...plan, settings: { ...settings, tokenSource: "counter" } };
  if (RandomStream.fromSeed(plan.seed).fork("token source").boolean()) return plan;
  return { ...plan, settings: { ...settings, fencing: true, tokenSource: "quorum" } };
}

/** The coordinator withstands most gains, so half of the steps back and slow clocks go the other way. */
function withClockGains(plan: RunPlan): RunPlan {
  const random = RandomStream.fromSeed(plan.seed).fork("clock gains");
  const reversed = (fault: Fault): Fault => {
    if (fault.kind === "jump-clock" && fault.byMs < 0)
      return { ...fault, byMs: -fault.byMs * (1 + random.below(20)) };
    return fault.kind === "skew-clock" && fault.rate < 1 ? { ...fault, rate: 2 - fault.rate } : fault;
  };
  if (random.boolean()) return plan;
  return { ...plan, faults: plan.faults.map((planned) => ({ ...planned, fault: reversed(planned.fault) })) };
}

/** Faults that are safe alone may break an assumption together. */
function withinEnvelope(plan: RunPlan, allow: readonly Allowance[]): RunPlan {
  const outside = firstOutside(plan, allow);
  if (outside === undefined) return plan;
  return withinEnvelope({ ...plan, faults: plan.faults.filter((planned) => planned !== outside) }, allow);
}

/**
 * Removes what the textbook algorithm does not cover: a raised quorum or drift allowance, automatic renewal, an extension that shortens
 * the lease, and steps of a client's wall clock.
 */
function textbookDraft({ settings, workers, faults }: Draft, stepsClocks: boolean): Draft {
  return {
    settings: { ...textbookSettings(settings), driftFactor: DEFAULT_SETTINGS.driftFactor },
    workers: workers.map(({ renews, maxHoldMs: _maxHoldMs, ...worker }) =>
      renews === true || worker.extendMs > 0 ? { ...worker, extendMs: worker.ttlMs } : worker,
    ),
    faults: faults.filter(({ fault }) => fault.kind !== "jump-worker-clock" || stepsClocks),
  };
}

/** Names the lifted assumptions, or counts them if the name would be too long. */
function variantFor(allow: readonly Allowance[]): string {
  const names = allow.join("-");
  if (names === "") return "envelope";
  return names.length > VARIANT_CHARACTERS_MAX ? `${allow.length}-assumptions-lifted` : names;
}

const USUAL_TTLS = fc.constantFrom(300, 500, 1_000);

const framesWith = (kinds: readonly SwarmKind[]) =>
  fc.record({
    ttlMs: fc.oneof(
      USUAL_TTLS,
      USUAL_TTLS,
      USUAL_TTLS,
      fc.integer({ min: 150, max: 1_000 }).map((half) => 2 * half),
    ),
    driftFactor: fc.constantFrom(0.01, 0.01, 0.01, 0.01, 0.01, 0.01, 0.1, 0.5),
    nodeTimeoutMs: fc.constantFrom(20, 50),
    persistence: fc.constantFrom<Persistence>("none", "aof-everysec", "aof-always"),
    workerCount: fc.constantFrom(2, 2, 2, 2, 2, 3, 3, 5),
    /** Votes required beyond the majority, as far as there are nodes. */
    extraVotes: fc.constantFrom(0, 0, 0, 0, 0, 0, 1, NODES_MAX),
    // One kind stands for five error replies, so it is chosen more often.
    kinds: fc.subarray<SwarmKind>([...kinds, "errors", "errors", "errors"], {
      minLength: 1,
      maxLength: KINDS_MAX,
    }),
  });

const PATTERN_SEEDS = fc.noBias(fc.nat());
const FRAMES = { guarded: framesWith(GUARDED_SWARM_KINDS), unguarded: framesWith(SWARM_KINDS) };

/** Half of the whole-stack drafts interrupt a call while a rival waits. A pattern may then rewrite the draft. */
export function draftOf(options: Omit<GeneratorOptions, "seed">, isGuarded: boolean): Arbitrary<Draft> {
  const drafts = randomDraftOf(options, isGuarded);
  if (options.faultsMax === 0) return drafts;
  const mixed = isWholeStack(options.strategy) ? fc.oneof(drafts, drafts.chain(withInterruptedCall)) : drafts;
  // The coordinator's patterns need several TTLs, or times that do not scale.
  if (options.strategy === COORDINATOR.name && options.leaseMs !== undefined) return mixed;
  return fc
    .tuple(mixed, PATTERN_SEEDS)
    .map(([draft, seed]) =>
      withAnyPattern(
        isForeignLock(options.strategy) ? withForeignPattern(draft, seed, options.faultsMax) : draft,
        seed,
        options,
      ),
    )
    .chain((draft) => PATTERN_SEEDS.map((seed) => withSpreadFault(draft, seed, options.faultsMax)));
}

/** Replaces the first fault. The rival waits for the lock and then holds it for most of a TTL. */
function withInterruptedCall(draft: Draft): Arbitrary<Draft> {
  const { settings, faults } = draft;
  const { ttlMs, nodeCount } = settings;
  const [first, rival, ...others] = draft.workers;
  if (first === undefined || rival === undefined) return fc.constant(draft);
  const workers: readonly WorkerPlan[] = [
    { ...first, startWhen: { kind: "at", atMs: 0 }, extendMs: first.renews === true ? 0 : ttlMs },
    { ...rival, startWhen: { kind: "at", atMs: RIVAL_START_MS }, waitMs: 2 * ttlMs, workMs: ttlMs },
    ...others,
  ];
  return interruptedCall(first.id, { nodes: nodeNames(nodeCount), ttlMs }).map((planned) => ({
    ...draft,
    workers,
    faults: [{ id: "f1", ...planned }, ...faults.slice(1)],
  }));
}

/**
 * Chaining is harmless here because fast-check's own shrinking is not used.
 */
export function randomDraftOf(
  { allow, faultsMax, nodeCount, nodeCounts }: Omit<GeneratorOptions, "seed">,
  isGuarded: boolean,
): Arbitrary<Draft> {
  const frames = isGuarded ? FRAMES.guarded : FRAMES.unguarded;
  const counts =
    nodeCount === undefined
      ? NODE_COUNTS.filter((count) => nodeCounts?.includes(count) ?? true)
      : [nodeCount];
  return fc.tuple(frames, fc.constantFrom(...counts)).chain(([frame, count]) => {
    const { kinds, workerCount } = frame;
    const isReplicated = allow.includes("fail-over") || kinds.some((kind) => REPLICA_KINDS.has(kind));
    const settings = {
      ...settingsOf({ ...frame, nodeCount: count }, allow),
      replicaCount: isReplicated ? 1 : 0,
      restartGuard: isGuarded,
    };
    const ids = Array.from({ length: workerCount }, (_, index) => `W${index + 1}`);
    const context: FaultContext = {
      workers: ids,
      nodes: nodeNames(settings.nodeCount),
      resource: RESOURCE,
      ttlMs: settings.ttlMs,
      nodeTimeoutMs: settings.nodeTimeoutMs,
      replies: ERROR_REPLIES,
      persistence: settings.persistence,
      isGuarded,
    };
    const planned = fc.record({ when: triggers(ids), fault: faultArbitrary(kinds, allow, context) });
    return fc
      .record({
        workers: fc.tuple(...ids.map((id) => workerOf(id, settings))),
        faults: fc.array(planned, { maxLength: faultsMax }),
      })
      .map(({ workers, faults }) => ({
        settings,
        workers,
        faults: faults
          .filter(isPossible)
          .map(({ when, fault }, index) => ({ id: `f${index + 1}`, when, fault })),
      }));
  });
}

/** A node has one replica, which takes over once. */
function isPossible<Planned extends Pick<PlannedFault, "fault">>(
  { fault }: Planned,
  index: number,
  all: readonly Planned[],
): boolean {
  if (fault.kind !== "fail-over") return true;
  return (
    all.findIndex((other) => other.fault.kind === fault.kind && other.fault.node === fault.node) === index
  );
}

function settingsOf(
  frame: Pick<LabSettings, "nodeCount" | "ttlMs" | "driftFactor" | "nodeTimeoutMs" | "persistence"> & {
    readonly extraVotes: number;
  },
  allow: readonly Allowance[],
): LabSettings {
  const { nodeCount, ttlMs, driftFactor, nodeTimeoutMs, persistence, extraVotes } = frame;
  return {
    ...DEFAULT_SETTINGS,
    nodeCount,
    ttlMs,
    nodeTimeoutMs,
    driftFactor,
    quorum: Math.min(nodeCount, majorityOf(nodeCount) + extraVotes),
    persistence: persistenceFor(allow) ?? persistence,
  };
}

/** The persistence mode that lets a lifted fault lose data. */
function persistenceFor(allow: readonly Allowance[]): Persistence | undefined {
  if (allow.includes("restart-empty")) return "none";
  return allow.includes("power-loss") ? "aof-everysec" : undefined;
}

const EVENTS = fc.constantFrom(
  "acquire-granted",
  "acquire-granted",
  "acquire-invoked",
  "extend-invoked",
  "release-invoked",
);

function triggers(workers: readonly string[]): Arbitrary<Trigger> {
  const atTimes = fc.integer({ min: 0, max: FAULT_WINDOW_MS }).map((atMs): Trigger => ({ kind: "at", atMs }));
  const atStart = fc.constant<Trigger>({ kind: "at", atMs: 0 });
  const afterEvents = fc
    .tuple(EVENTS, fc.constantFrom(...workers), ms(0, 60))
    .map(([kind, worker, delayMs]) => after(kind, delayMs, worker));
  return fc.oneof(atTimes, atStart, afterEvents, afterEvents);
}

function workerOf(id: string, settings: LabSettings): Arbitrary<WorkerPlan> {
  const { ttlMs } = settings;
  return fc
    .record({
      startMs: fc.oneof(fc.constant(0), fc.integer({ min: 0, max: 800 })),
      waitMs: fc.oneof(fc.constantFrom(0, 0, 200, 1_500), durationMs(settings, 1_500)),
      acquireCount: fc.integer({ min: 1, max: 3 }),
      idleMs: ms(0, 100),
      workMs: fc.oneof(ms(0, 100), durationMs(settings, Math.max(1_500, ttlMs))),
      extendMs: fc.constantFrom(0, 0, ttlMs, Math.round(ttlMs / 3)),
      renews: fc.constantFrom(false, false, false, true),
      maxHoldMs: durationMs(settings, FAULT_WINDOW_MS),
    })
    .map(({ startMs, waitMs, acquireCount, idleMs, workMs, extendMs, renews, maxHoldMs }): WorkerPlan => {
      const { resource, checkBeforeWrite, lingerMs } = WORKER_DEFAULTS;
      const plan = {
        resource,
        waitMs,
        acquireCount,
        idleMs,
        grantsMax: 0,
        workMs,
        checkBeforeWrite,
        lingerMs,
        extendMs,
        id,
        ttlMs,
        startWhen: { kind: "at", atMs: startMs },
      } as const;
      // A renewing worker does not also extend manually.
      return renews ? { ...plan, extendMs: 0, renews, maxHoldMs } : plan;
    });
}

/** Estimates when faults and work are over. Real clients poll their connections, so idle time is not free. */
function calmFromMs({ workers, faults }: Draft): number {
  const startOf = (when: Trigger): number => (when.kind === "at" ? when.atMs : FAULT_WINDOW_MS);
  const endsMs = [
    ...faults.map(({ when, fault }) => startOf(when) + (faultDurationMs(fault) ?? 0)),
    ...workers.map(
      ({ startWhen, acquireCount, workMs, lingerMs, idleMs }) =>
        startOf(startWhen) + acquireCount * (workMs + lingerMs + idleMs),
    ),
  ];
  return Math.min(HEALED_MS, Math.max(...endsMs) + CALM_MARGIN_MS);
}

function probeOf({ ttlMs }: LabSettings, atMs: number): WorkerPlan {
  return {
    ...WORKER_DEFAULTS,
    id: PROBE,
    ttlMs,
    workMs: 0,
    waitMs: HEALED_MS,
    startWhen: { kind: "at", atMs, calmWithinMs: HEALED_MS },
  };
}
