/**
 * Lists the trials of an evaluation and builds an ordinary run plan for each.
 *
 * A trial runs one candidate under one fault. Its `timing` says what it measures, and picks its timeline:
 *
 *     worst        safety, with the fault at the worst moment     worstTimeline
 *     control      that the fault harms a weak set-up             worstTimeline
 *     random       downtime, with the fault at a random moment    randomTimeline
 *     follower     the same, if a follower fails                  randomTimeline
 *     contention   many workers, without a fault                  randomTimeline
 *     latency      one worker, without a fault                    latencyTimeline
 */
import { rulesFrom } from "../../../../src/internal.ts";
import type { Fault, PlannedFault } from "../../../model/faults/fault.ts";
import type { EventPattern, Trigger } from "../../../model/faults/trigger.ts";
import {
  after,
  applied,
  granted,
  healed,
  inOrder,
  planSequence,
  planWorker,
  whenAllHold,
} from "../../../model/plan/builders.ts";
import {
  DEFAULT_SETTINGS,
  type LabSettings,
  majorityOf,
  nodeNames,
} from "../../../model/plan/lab-settings.ts";
import type { RunPlan, Precondition, Timeline } from "../../../model/plan/run-plan.ts";
import { validateTimeline } from "../../../model/plan/validate-plan.ts";
import { RandomStream } from "../../../model/random-stream.ts";
import { systemField } from "../../../model/system-name.ts";
import type { WorkerPlan } from "../../../model/workload/worker-plan.ts";
import {
  type Candidate,
  candidatesOf,
  controlOf,
  hasFollowers,
  isReplicated,
  needsRestartedServer,
  nodeCountOf,
  OWN_LOCK,
  QUICK_RESTARTS,
  restartedCount,
} from "../candidates.ts";
import type { Parameters, Trial } from "../evaluation.ts";
import { type FaultName, hitsHolder, needsControl, REPAIRED } from "../fault-list.ts";
import {
  attackOf,
  beyondLeaseMs,
  delaysOf,
  HOLDER,
  type Injection,
  injectionsOf,
  PAUSE_MARGIN_MS,
  RIVAL,
} from "./faults.ts";
import { renewalMs } from "./renewal.ts";

export interface TrialSpec extends Pick<Trial, "fault" | "timing" | "number"> {
  readonly candidate: Candidate;
  readonly parameters: Parameters;
}

/** The id prefix of the injections under test, as opposed to those that set up or end a trial. */
export const TESTED = "fault";
/** Commits to a database just before the fault, so that there is something to lose. */
const EARLIER = "W3";

const SHIPPED = rulesFrom([{ name: "A" }], {});
/** For the clients that have no default of their own. */
const NODE_TIMEOUT_MS = 250;
/** A worst-case lease outlasts a restart or failover. Otherwise a slow server would look safe. */
const LONG_LEASE_MS = 16_000;
/** The last quarter of this lease is longer than a scheduling delay, and long enough to count as a stop. */
const SHORT_LEASE_MS = 4000;
/** The time that servers need to start, and also to elect a leader. Leases and quarantines count from then. */
const START_UP_MS = 4000;
const ELECTED_START_UP_MS = 10_000;
/** A majority of ZooKeeper members must start their JVMs and then elect a leader. Beside other trials that took 12 s. */
const JVM_MAJORITY_START_UP_MS = 25_000;
/** Sentinels need this long if their first election is split. */
const FAILOVER_MS = 6000;
const WORST_HOLD_SHARE = 0.75;
const RECOVERY_MARGIN_MS = 2000;
const LIMIT_MARGIN_MS = 15_000;
const LEAD_IN_MS = 500;
const CONTENTION_MS = 6000;
const ATTEMPTS_MAX = { random: 1000, contention: 6000 };
const PACE_MIN_MS = 200;
/** Every worker keeps reconnecting to a server that is down, which must fit into the simulator's steps. */
const WORKER_OUTAGE_MAX_MS = 2_500_000;
const LATENCY = { cycles: 550, limitMs: 3000 };
const LOOP = { acquireCount: 10_000, grantsMax: 0, readsFirst: true };
const SHOP = { workload: "shop", demands: { contention: false, events: [] } } as const;

/** Candidates alternate, so that all see the same machine load and heavy ones rarely run together. */
export function listTrials(parameters: Parameters): readonly TrialSpec[] {
  const candidates = candidatesOf(parameters);
  const forAll = (fault: FaultName, timing: Trial["timing"], number = 1): TrialSpec[] =>
    candidates.map((candidate) => ({
      candidate,
      fault,
      timing,
      number,
      parameters: fitted(parameters, candidate),
    }));
  const sampled = (fault: FaultName, timing: Trial["timing"]): TrialSpec[] =>
    Array.from({ length: parameters.trials }, (_, index) => forAll(fault, timing, index + 1)).flat();
  const controls = (fault: FaultName): readonly TrialSpec[] => {
    const all = forAll(fault, "control").map((spec) => ({
      ...spec,
      candidate: controlOf(spec.candidate, fault),
    }));
    return [...new Map(all.map((spec) => [trialId(spec), spec])).values()];
  };
  const hasControls = parameters.method > 1;
  return [
    ...forAll("none", "latency"),
    ...parameters.faults.flatMap((fault) => [
      ...(hasControls && needsControl(fault) ? controls(fault) : []),
      ...forAll(fault, "worst"),
      ...sampled(fault, "random"),
      ...(fault === "server-killed" && parameters.method > 2
        ? sampled(fault, "follower").filter(({ candidate }) => hasFollowers(candidate))
        : []),
    ]),
    ...(hasControls ? forAll("none", "contention") : []),
  ];
}

/** A transaction cannot be renewed, so its timeout must cover the whole job. */
function fitted(parameters: Parameters, { design }: Candidate): Parameters {
  if (design !== "database" || renewalMs(parameters) === 0) return parameters;
  return { ...parameters, ttlMs: Math.ceil((parameters.holdMs + 4 * parameters.rttMs) / WORST_HOLD_SHARE) };
}

export function trialId({ candidate, fault, timing, number }: Trial | TrialSpec): string {
  return [typeof candidate === "string" ? candidate : candidate.name, fault, timing, number].join(" ");
}

/** The time until the repair in a random trial. It outlasts a failover and a lease that the failover restarts. */
export function outageMs(ttlMs: number): number {
  return 2 * ttlMs + FAILOVER_MS;
}

/** How long a trial is observed after its fault starts: the fault, any quarantine, one more lease, and a margin. */
export function windowMs(spec: TrialSpec): number {
  const { candidate, fault, timing, parameters } = spec;
  const { ttlMs, holdMs } = parameters;
  if (timing === "contention") return Math.max(CONTENTION_MS, 10 * holdMs);
  const spans: Partial<Record<FaultName, number>> = {
    "slow-network": ttlMs,
    "holder-paused": PAUSE_MARGIN_MS,
    "empty-restart": candidate.delaysEmptyRestart === true ? beyondLeaseMs(ttlMs) : 0,
  };
  const faultMs = REPAIRED.includes(fault) ? outageMs(ttlMs) : (spans[fault] ?? 0);
  const isStopped = needsRestartedServer(candidate, fault);
  const startUpMs = restartedCount(candidate, fault) > 0 ? restartMs(candidate, isStopped) : 0;
  const marginMs = Math.max(RECOVERY_MARGIN_MS, 3 * holdMs, Math.round(ttlMs / 4));
  return faultMs + startUpMs + (isStopped ? quarantineMs(candidate, ttlMs) : 0) + ttlMs + marginMs;
}

function restartMs({ design, system }: Candidate, isStopped: boolean): number {
  if (design !== "consensus") return START_UP_MS;
  return system === "zookeeper" && isStopped ? JVM_MAJORITY_START_UP_MS : ELECTED_START_UP_MS;
}

function quarantineMs({ settings }: Candidate, ttlMs: number): number {
  return settings.restartGuard === true ? Math.max(ttlMs, SHIPPED.guard?.longestLifetimeMs ?? 0) : 0;
}

/**
 * The longest pause between a worker's attempts, or 0 if it retries as its client does. It bounds the size of a trial
 * with many workers or a long TTL, and is the same for all candidates.
 */
export function paceMs(spec: TrialSpec): number {
  const { ttlMs, holdMs } = spec.parameters;
  const perWorkerMs =
    spec.timing === "contention"
      ? (10 * holdMs) / ATTEMPTS_MAX.contention
      : (outageMs(ttlMs) + 2 * ttlMs) / ATTEMPTS_MAX.random;
  const pace = workerCount(spec) * perWorkerMs;
  return pace < PACE_MIN_MS ? 0 : Math.round(pace);
}

function workerCount({ timing, parameters: { ttlMs, workers, contenders } }: TrialSpec): number {
  if (timing === "contention") return contenders;
  return Math.min(workers, Math.floor(WORKER_OUTAGE_MAX_MS / outageMs(ttlMs)));
}

export function planTrial(spec: TrialSpec): RunPlan {
  const { candidate, fault, timing, parameters } = spec;
  const { name, system, strategy } = candidate;
  const nodeCount = nodeCountOf(candidate);
  const isShipped = strategy === "coordinator";
  const ttlMs = Math.max(parameters.ttlMs, isTimed(spec) ? shortestLeaseMs(spec) : 0);
  const settings: LabSettings = {
    ...DEFAULT_SETTINGS,
    nodeCount,
    quorum: majorityOf(nodeCount),
    ttlMs,
    nodeTimeoutMs: (isShipped ? SHIPPED.nodeTimeoutMs : NODE_TIMEOUT_MS) + 4 * parameters.rttMs,
    ...candidate.settings,
  };
  const build = timing === "latency" ? latencyTimeline : isTimed(spec) ? worstTimeline : randomTimeline;
  const deployment = { maxTtlMs: quarantineMs(candidate, ttlMs), retryCapMs: SHIPPED.backoff.capMs };
  const timeline = { ...build(spec, settings), ...(isShipped && { deployment }) };
  return {
    ...validateTimeline(timeline, name, { ...settings, system }),
    version: 1,
    scenario: name,
    variant: timing === "latency" || timing === "contention" ? timing : `${fault}-${timing}`,
    seed: seedOf(spec),
    nodes: nodeNames(nodeCount),
    strategy,
    settings,
    ...systemField(system),
  };
}

/** One acquire of the user's lock and, if `canExtend` is set, one extension. */
export function planProbe(parameters: Parameters): RunPlan {
  const [candidate] = candidatesOf(parameters);
  if (candidate === undefined) throw new Error("there is no candidate to probe");
  const plan = planTrial({ candidate, fault: "none", timing: "latency", number: 1, parameters });
  const extendMs = parameters.own?.canExtend === true ? parameters.ttlMs : 0;
  const worker = planWorker(HOLDER, plan.settings, {
    startWhen: { kind: "at", atMs: 0 },
    waitMs: parameters.ttlMs,
    workMs: 0,
    extendMs,
  });
  return { ...plan, workers: [worker], faults: [], measuresServers: false };
}

/** Whether the trial has the worst-case timeline. */
export function isTimed({ timing }: Pick<Trial, "timing">): boolean {
  return timing === "worst" || timing === "control";
}

/** Whether the trial measures availability. */
export function isSampled({ timing }: Pick<Trial, "timing">): boolean {
  return timing === "random" || timing === "follower";
}

function shortestLeaseMs({ candidate, fault }: TrialSpec): number {
  return restartedCount(candidate, fault) > 0 || fault === "isolated-leader" ? LONG_LEASE_MS : SHORT_LEASE_MS;
}

/** The seed leaves out the candidate, so that all candidates get the same timing. */
function seedOf({ parameters, fault, number }: TrialSpec): string {
  return `${parameters.seed}-${fault}-${number}`;
}

/** One worker, without contention or work. */
function latencyTimeline(spec: TrialSpec, settings: LabSettings): Timeline {
  const faults = setUp(spec, [HOLDER]);
  const readsFirst = spec.candidate.design === "database";
  const loop = {
    ...LOOP,
    acquireCount: LATENCY.cycles,
    readsFirst,
    idleMs: 0,
    workMs: 0,
    waitMs: settings.ttlMs,
  };
  const forMs = LATENCY.limitMs + 200 * spec.parameters.rttMs;
  return {
    ...(readsFirst ? SHOP : { demands: SHOP.demands }),
    workers: [planWorker(HOLDER, settings, { startWhen: whenAllHold(faults), ...loop })],
    faults: [...faults, ...stop([HOLDER], after(granted(HOLDER), forMs))],
    staging: [],
    measuresServers: true,
    limitMs: forMs + LIMIT_MARGIN_MS,
  };
}

/** The holder uses most of its lease, the fault hits just after its read, and a rival tries until it is granted. */
function worstTimeline(spec: TrialSpec, settings: LabSettings): Timeline {
  const { candidate, fault, parameters } = spec;
  const { ttlMs } = settings;
  const isDatabase = candidate.design === "database";
  const workers = [HOLDER, RIVAL, ...(isDatabase ? [EARLIER] : [])];
  const targets = {
    candidate,
    nodes: nodeNames(nodeCountOf(candidate)),
    workers,
    ttlMs,
    ...({ outageMs: beyondLeaseMs(ttlMs), how: "refuse", restartsAtOnce: true } as const),
  };
  const attack = attackOf(fault, targets);
  const before = setUp(spec, workers, attack.before);
  const hasRead = after({ kind: isDatabase ? "section-entered" : "read-judged", worker: HOLDER });
  const injections = injectionsOf(fault, targets);
  const tested = together(injections, hasRead);
  const cuts = attack.during.map((own) => ({ id: "cut-witnesses", when: hasRead, fault: own }));
  const once = {
    ...LOOP,
    ...patience(spec, ttlMs),
    grantsMax: 1,
    workMs: 10,
    startWhen: whenAllHold(before),
  };
  const workMs = Math.max(1, Math.round(WORST_HOLD_SHARE * ttlMs) - 3 * parameters.rttMs);
  // An empty restart counts as applied only when the server is back.
  const afterFault = fault === "empty-restart" ? after({ kind: "node-down" }) : whenAllHold(tested);
  return {
    ...SHOP,
    workers: [
      planWorker(HOLDER, settings, {
        ...once,
        workMs,
        ...(isDatabase && { startWhen: after({ kind: "worker-finished", worker: EARLIER }) }),
      }),
      planWorker(RIVAL, settings, {
        ...once,
        startWhen: tested.length === 0 ? hasRead : afterFault,
        // Its first transaction may have begun on a server that was about to fail.
        grantsMax: isDatabase ? 2 : 1,
      }),
      ...(isDatabase ? [planWorker(EARLIER, settings, once)] : []),
    ],
    faults: [...before, ...cuts, ...tested],
    staging: preconditions(spec, before, tested.slice(0, injections.filter(isImmediate).length)),
    limitMs: 3 * ttlMs + quarantineMs(candidate, ttlMs) + LIMIT_MARGIN_MS,
  };
}

/** A client that fails open makes one attempt, so that it learns at once that the server is down. */
function patience({ candidate }: TrialSpec, waitMs: number): Pick<WorkerPlan, "waitMs" | "failsOpen"> {
  return candidate.failsOpen === true ? { waitMs: 0, failsOpen: true } : { waitMs };
}

/** A user's lock without `extend` must renew itself. */
function renewals({ candidate, parameters }: TrialSpec): Partial<WorkerPlan> {
  const extendsEveryMs = renewalMs(parameters);
  const canExtend = candidate.name !== OWN_LOCK || parameters.own?.canExtend === true;
  return extendsEveryMs > 0 && canExtend ? { extendsEveryMs, extendMs: parameters.ttlMs } : {};
}

function isImmediate({ delayMs }: Injection): boolean {
  return delayMs === undefined;
}

/** The holder is granted during the replication gap, and the fault takes full effect while it works. */
function preconditions(
  { candidate, fault }: TrialSpec,
  before: readonly PlannedFault[],
  tested: readonly PlannedFault[],
): readonly Precondition[] {
  const end: EventPattern =
    fault === "holder-killed" ? granted(RIVAL) : { kind: "write-invoked", worker: HOLDER };
  const tookEffect = (id: string): EventPattern => {
    if (fault !== "empty-restart") return QUICK_RESTARTS.includes(fault) ? healed(id) : applied(id);
    // An empty etcd member cannot start until both others agree to replace it.
    return candidate.system === "etcd" ? { kind: "node-down" } : applied(id);
  };
  // A candidate that writes to all its servers waits for the end of the gap.
  const gaps = candidate.copies === candidate.servers ? [] : before.filter((own) => "forMs" in own.fault);
  return [
    ...tested.map(({ id }) => inOrder(tookEffect(id), end)),
    ...gaps.map(({ id }) => inOrder(granted(HOLDER), healed(id))),
  ];
}

/** Workers compete continuously. The fault's time and targets come from the seed. */
function randomTimeline(spec: TrialSpec, settings: LabSettings): Timeline {
  const { candidate, fault, parameters } = spec;
  const { ttlMs, holdMs, rttMs } = parameters;
  const random = RandomStream.fromSeed(seedOf(spec));
  const workers = Array.from({ length: workerCount(spec) }, (_, index) => `W${index + 1}`);
  const before = setUp(spec, workers);
  const pace = paceMs(spec);
  const plans = workers.map((id) =>
    planWorker(id, settings, {
      ...LOOP,
      startWhen: id === HOLDER ? whenAllHold(before) : after(granted(HOLDER)),
      ...patience(spec, pace === 0 || candidate.system !== "redis" ? ttlMs : 0),
      ...renewals(spec),
      workMs: holdMs,
      idleMs: pace === 0 ? 20 + random.below(Math.min(holdMs, 100)) : pace - random.below(pace >> 1),
    }),
  );
  const leadInMs = LEAD_IN_MS + random.below(LEAD_IN_MS + holdMs + rttMs);
  const intoSectionMs = hitsHolder(fault) ? random.below(Math.ceil(0.7 * holdMs)) : 0;
  const when = hitsHolder(fault)
    ? after({ kind: "section-entered", worker: HOLDER }, intoSectionMs)
    : after(granted(HOLDER), leadInMs);
  const how = random.boolean() ? "lose" : "refuse";
  const shuffled = nodeNames(nodeCountOf(candidate))
    .map((node) => ({ node, rank: random.fraction() }))
    .toSorted((left, right) => left.rank - right.rank)
    .map(({ node }) => node);
  // The first node starts as the leader. Server faults must include it; a partition may go either way.
  const nodes = isReplicated(candidate) && fault !== "minority-partition" ? shuffled.toSorted() : shuffled;
  const targets = { candidate, nodes, workers, ttlMs, outageMs: outageMs(ttlMs), how } as const;
  const tested = together(
    injectionsOf(fault, { ...targets, hitsFollower: spec.timing === "follower" }),
    when,
  );
  const start = tested[0] === undefined ? granted(HOLDER) : applied(tested[0].id);
  return {
    ...SHOP,
    workers: plans,
    faults: [...before, ...tested, ...stop(workers, after(start, windowMs(spec)))],
    staging: [],
    limitMs: Math.max(leadInMs, intoSectionMs) + windowMs(spec) + LIMIT_MARGIN_MS,
  };
}

/** The faults that precede the first acquire: the added round-trip time, then `more`. */
function setUp(
  { candidate, parameters: { rttMs } }: TrialSpec,
  workers: readonly string[],
  more: readonly Fault[] = [],
): readonly PlannedFault[] {
  const delays = delaysOf({ candidate, workers, nodes: nodeNames(nodeCountOf(candidate)) }, rttMs);
  return planSequence([...delays, ...more].map((fault, index) => [`set-up-${index + 1}`, fault]));
}

function together(injections: readonly Injection[], when: Trigger): readonly PlannedFault[] {
  return injections.map(({ fault, delayMs }, index) => ({
    id: `${TESTED}-${index + 1}`,
    when: delayMs === undefined ? when : after(applied(`${TESTED}-1`), delayMs),
    fault,
  }));
}

function stop(workers: readonly string[], when: Trigger): readonly PlannedFault[] {
  return workers.map((worker) => ({
    id: `stop-${worker.toLowerCase()}`,
    when,
    fault: { kind: "crash-worker", worker },
  }));
}
