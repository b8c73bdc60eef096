/** The playground's controls: their values, when they apply, and the plan that they produce. */
import { COORDINATOR_NAME, TEXTBOOK_NAME } from "../../model/locks/lock-names.ts";
import { flushesNode, replacesServer } from "../../model/faults/fault-catalogue.ts";
import { CHECKER_NAMES } from "../../model/checker-name.ts";
import { UsageError } from "../../model/errors.ts";
import type { Fault, PlannedFault } from "../../model/faults/fault.ts";
import { digestOf } from "../../model/history/digest.ts";
import type { LabSettings } from "../../model/plan/lab-settings.ts";
import { DEFAULT_STRATEGY, resolvePlan } from "../../model/plan/resolve-plan.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import type { Expectations, Scenario, Variant } from "../../model/plan/scenario.ts";
import { NODE_COUNT_MAX } from "../../model/plan/settings-schema.ts";

export const NUMBER_CONTROLS = ["ttl", "pause", "jump", "delay", "nodes", "quorum", "seed"] as const;
export const CONTROLS = [...NUMBER_CONTROLS, "restart", "fencing"] as const;
export const RESTART_POLICIES = ["unguarded", "delayed", "guarded"] as const;

export const LOCKS = ["redlock", "coordinator"] as const;

export type Lock = (typeof LOCKS)[number];
export type NumberControl = (typeof NUMBER_CONTROLS)[number];
export type Control = (typeof CONTROLS)[number];

export interface Values extends Readonly<Record<NumberControl, number>> {
  readonly restart: (typeof RESTART_POLICIES)[number];
  readonly fencing: boolean;
}

export const LOCK_NAMES: Readonly<Record<Lock, string>> = {
  redlock: TEXTBOOK_NAME,
  coordinator: COORDINATOR_NAME,
};

export const RANGES: Readonly<Record<NumberControl, readonly [min: number, max: number]>> = {
  ttl: [10, 60_000],
  pause: [0, 600_000],
  jump: [-3_600_000, 3_600_000],
  delay: [0, 600_000],
  nodes: [1, NODE_COUNT_MAX],
  quorum: [1, NODE_COUNT_MAX],
  seed: [1, 1_000_000],
};

export interface Selection {
  readonly scenario: Scenario;
  readonly variant: Variant;
  /** `redlock` leaves a variant the lock that it names, such as a mutant. */
  readonly lock: Lock;
  readonly changes: Partial<Values>;
}

export interface Experiment {
  readonly plan: RunPlan;
  readonly expect: Expectations;
  /** The catalogue's plan, if this one differs from it. */
  readonly original?: RunPlan;
}

export interface Problem {
  readonly control: Control;
  readonly message: string;
}

export interface Setup {
  readonly values: Values;
  /** The reason for each control that cannot affect this scenario. `delayed` is that restart policy alone. */
  readonly disabled: Readonly<Partial<Record<Control | "delayed", string>>>;
  /** Absent if the settings are impossible. */
  readonly experiment?: Experiment;
  readonly problem?: Problem;
}

/** A changed run has no expected verdicts, but must still exercise the lock. */
const OPEN_OUTCOME: Expectations = Object.fromEntries(
  CHECKER_NAMES.filter((name) => name !== "vacuity").map((name) => [name, "any"]),
);

export function setUp(selection: Selection): Setup {
  const { original, disabled } = baselineOf(selection);
  const plan = tryPlan(selection);
  if (typeof plan === "string") {
    const problem = { control: culpritOf(selection, plan), message: plan };
    const { values } = setUp({ ...selection, changes: without(selection.changes, problem.control) });
    return { values: { ...values, ...selection.changes }, disabled, problem };
  }
  const isChanged = digestOf(plan) !== digestOf(original);
  // A variant's expected verdicts are those of its own lock.
  const experiment =
    isChanged || selection.lock === "coordinator"
      ? { plan: withOpenOutcome(plan), expect: OPEN_OUTCOME, ...(isChanged && { original }) }
      : { plan, expect: selection.variant.expect };
  return { values: valuesOf(plan), disabled, experiment };
}

const OTHER_NODE_LIST = "Our coordinator refuses W1's shorter node list, so the two clients never compete.";

/** The variants in which the guard stops a step that the rest of the timeline waits for. */
const STOPPED_BY_GUARD: Readonly<Record<string, string>> = {
  "S46 restarted":
    "Our coordinator refuses W1's extension on the restarted nodes, and W2 starts only after that extension.",
  "S49 plain": OTHER_NODE_LIST,
  "S49 fenced": OTHER_NODE_LIST,
};

/** Why the coordinator cannot take the place of the variant's lock. `undefined` if it can. */
export function whyNoCoordinator({ scenario, variant }: Selection): string | undefined {
  return runsTextbook(variant)
    ? STOPPED_BY_GUARD[`${scenario.id} ${variant.name}`]
    : `This variant is about another lock: ${variant.strategy}.`;
}

export function runsTextbook({ strategy = DEFAULT_STRATEGY }: Variant): boolean {
  return strategy === DEFAULT_STRATEGY;
}

export function without(changes: Partial<Values>, control: Control): Partial<Values> {
  return Object.fromEntries(Object.entries(changes).filter(([name]) => name !== control));
}

/** The last control whose reset removes this problem. */
function culpritOf(selection: Selection, message: string): Control {
  const changed = CONTROLS.filter((control) => control in selection.changes);
  const culprit = changed.findLast(
    (control) => tryPlan({ ...selection, changes: without(selection.changes, control) }) !== message,
  );
  return culprit ?? changed[0] ?? "ttl";
}

/** Returns the plan, or the reason why there is none. */
function tryPlan(selection: Selection): RunPlan | string {
  for (const control of NUMBER_CONTROLS) {
    const [min, max] = RANGES[control];
    const value = selection.changes[control] ?? min;
    if (!Number.isInteger(value) || value < min || value > max) {
      return `Enter a whole number from ${min} to ${max}, not ${value}.`;
    }
  }
  try {
    return planOf(selection);
  } catch (error) {
    if (error instanceof UsageError) return error.message;
    throw error;
  }
}

/** Unlike `run`, this accepts settings that defeat the variant's purpose: finding those is the point. */
function planOf({ scenario, variant, lock, changes }: Selection): RunPlan {
  const { ttl, nodes, quorum, fencing, restart, seed = 1 } = changes;
  const overrides: Partial<LabSettings> = {
    ...(ttl !== undefined && { ttlMs: ttl }),
    ...(nodes !== undefined && { nodeCount: nodes }),
    ...(quorum !== undefined && { quorum }),
    ...(fencing !== undefined && { fencing }),
    ...(restart && { delayedRestart: restart === "delayed", restartGuard: restart === "guarded" }),
    ...(lock === "coordinator" && { restartGuard: true }),
  };
  const resolved = resolvePlan({ scenario, variant, overrides, seed: String(seed) });
  // The whole stack needs Node.js, so a browser runs the coordinator's procedures and guard.
  const plan: RunPlan =
    lock === "coordinator" ? { ...resolved, strategy: lock, asProcedures: true } : resolved;
  return FAULT_CONTROLS.reduce((sized, control) => resizeFaults(sized, control, changes[control]), plan);
}

/** Drops the conditions that pin the catalogue's course of events. Its faults must still occur. */
function withOpenOutcome(plan: RunPlan): RunPlan {
  const events = plan.demands.events.filter(({ worker }) => worker === undefined);
  return { ...plan, staging: [], demands: { ...plan.demands, events } };
}

function valuesOf(plan: RunPlan): Values {
  const { ttlMs, nodeCount, quorum, fencing, restartGuard, delayedRestart } = plan.settings;
  const unguarded = delayedRestart ? "delayed" : "unguarded";
  return {
    ttl: ttlMs,
    pause: largestFaultMs(plan, "pause") ?? 0,
    jump: largestFaultMs(plan, "jump") ?? 0,
    delay: largestFaultMs(plan, "delay") ?? 0,
    nodes: nodeCount,
    quorum,
    seed: Number(plan.seed),
    restart: restartGuard ? "guarded" : unguarded,
    fencing,
  };
}

interface Baseline extends Pick<Setup, "disabled"> {
  readonly original: RunPlan;
}

const baselines = new Map<string, Baseline>();

/** The variant without changes. It is cached because every move of a slider needs it. */
export function baselineOf(selection: Selection): Baseline {
  const key = `${selection.scenario.id} ${selection.variant.name} ${selection.lock}`;
  const cached = baselines.get(key);
  if (cached !== undefined) return cached;
  const original = planOf({ ...selection, changes: {} });
  const baseline = { original, disabled: disabledControls(selection, original) };
  baselines.set(key, baseline);
  return baseline;
}

const ONE_MASTER = "This variant locks on a single master.";

function disabledControls(selection: Selection, plan: RunPlan): Setup["disabled"] {
  const lacks = (control: FaultControl): boolean => largestFaultMs(plan, control) === undefined;
  const timelineWith = (changes: Partial<Values>): string => {
    const other = tryPlan({ ...selection, changes });
    return typeof other === "string" ? other : digestOf([other.workers, other.faults]);
  };
  return {
    ...(lacks("pause") && { pause: "No process pauses in this scenario." }),
    ...(lacks("jump") && { jump: "No clock jumps in this scenario." }),
    ...(plan.faults.some(jumpsWhileDown) && {
      jump: "The early restart is scripted, whatever the size of the jump.",
    }),
    ...(lacks("delay") && { delay: "No link is slow in this scenario." }),
    ...(!plan.faults.some(({ fault }) => resetsNode(fault)) && {
      restart: "No node restarts in this scenario.",
    }),
    ...(selection.lock === "coordinator" && { restart: "Our coordinator runs with its restart guard on." }),
    ...(selection.lock === "redlock" &&
      timelineWith({ restart: "delayed" }) === timelineWith({ restart: "unguarded" }) && {
        delayed: "This scenario fixes the downtime, so the restart cannot be delayed.",
      }),
    ...(plan.settings.nodeCount === 1 && { nodes: ONE_MASTER, quorum: ONE_MASTER }),
  };
}

function jumpsWhileDown({ fault, when }: PlannedFault): boolean {
  return fault.kind === "jump-clock" && when.kind === "after" && when.event.kind === "node-down";
}

function resetsNode(fault: Fault): boolean {
  return "downForMs" in fault || flushesNode(fault.kind) || replacesServer(fault.kind);
}

const FAULT_CONTROLS = ["pause", "jump", "delay"] as const;
type FaultControl = (typeof FAULT_CONTROLS)[number];

interface FaultSize {
  readonly control: FaultControl;
  readonly ms: number;
  readonly resize: (ms: number) => Fault;
}

function sizeOf(fault: Fault): FaultSize | undefined {
  switch (fault.kind) {
    case "pause-worker":
    case "suspend-worker":
    case "stall-node":
      return { control: "pause", ms: fault.forMs, resize: (forMs) => ({ ...fault, forMs }) };
    case "jump-clock":
    case "jump-worker-clock":
      return { control: "jump", ms: fault.byMs, resize: (byMs) => ({ ...fault, byMs }) };
    case "slow-link":
    case "slow-resource": {
      const resize = (latencyMs: number): Fault => ({
        ...fault,
        latencyMs,
        ...("jitterMs" in fault && { jitterMs: Math.min(fault.jitterMs, latencyMs) }),
      });
      return { control: "delay", ms: fault.latencyMs, resize };
    }
    default:
      return undefined;
  }
}

function largestFaultMs({ faults }: RunPlan, control: FaultControl): number | undefined {
  const sizes = faults.flatMap(({ fault }) => sizeOf(fault) ?? []).filter((size) => size.control === control);
  return sizes.toSorted((a, b) => Math.abs(b.ms) - Math.abs(a.ms))[0]?.ms;
}

/** A delay is paid once by each of a worker's calls. */
const DELAYED_CALLS = 3;

/** Sets the largest fault of the kind to `ms`, scales the others with it, and leaves the run time to finish. */
function resizeFaults(plan: RunPlan, control: FaultControl, ms: number | undefined): RunPlan {
  const largestMs = largestFaultMs(plan, control);
  if (ms === undefined || largestMs === undefined || ms === largestMs) return plan;
  const faults = plan.faults.map((planned) => {
    const size = sizeOf(planned.fault);
    if (size?.control !== control) return planned;
    const share = size.ms === largestMs ? 1 : size.ms / largestMs;
    return { ...planned, fault: size.resize(Math.round(ms * share)) };
  });
  const extraMs = Math.max(0, ms - largestMs) * { pause: 1, jump: 0, delay: DELAYED_CALLS }[control];
  return { ...plan, faults, limitMs: plan.limitMs + extraMs };
}
