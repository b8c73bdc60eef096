/** The schemas of a timeline, from which its types are derived. validate-plan.ts checks that the parts fit together. */
import { z } from "zod";
import type { EventKind } from "../history/event.ts";
import { strictObject } from "../strict-object.ts";
import { PROMISES } from "./promises.ts";
import { SETTINGS_SCHEMA } from "./settings-schema.ts";

/** The data that a schema accepts: deeply read-only, with optional fields absent rather than `undefined`. */
export type DataOf<Schema> = Immutable<z.infer<Schema>>;
type Immutable<Value> = Value extends object
  ? { readonly [Key in keyof Value]: Immutable<Exclude<Value[Key], undefined>> }
  : Value;

// The names that each event carries. A pattern that asks for another never matches.

export type CarriedName = "worker" | "node" | "fault";

const OF_WORKER: readonly CarriedName[] = ["worker"];
const OF_NODE: readonly CarriedName[] = ["node"];
const OF_FAULT: readonly CarriedName[] = ["fault"];
const NO_NAMES: readonly CarriedName[] = [];

export const CARRIED_NAMES: Readonly<Record<EventKind, readonly CarriedName[]>> = {
  "worker-started": OF_WORKER,
  "worker-finished": OF_WORKER,
  "acquire-invoked": OF_WORKER,
  "acquire-granted": OF_WORKER,
  "acquire-failed": OF_WORKER,
  "extend-invoked": OF_WORKER,
  "extend-granted": OF_WORKER,
  "extend-failed": OF_WORKER,
  "belief-ended": OF_WORKER,
  "token-drawn": OF_WORKER,
  "section-entered": OF_WORKER,
  "section-left": OF_WORKER,
  "write-invoked": OF_WORKER,
  "write-returned": OF_WORKER,
  "write-skipped": OF_WORKER,
  "release-invoked": OF_WORKER,
  "release-returned": OF_WORKER,
  transfer: OF_WORKER,
  "write-judged": OF_WORKER,
  "read-judged": OF_WORKER,
  "worker-suspended": OF_WORKER,
  "deadline-moved": OF_WORKER,
  "deadline-slides": OF_WORKER,
  "key-set": OF_NODE,
  "key-raised": OF_NODE,
  "key-deleted": OF_NODE,
  "key-changed": OF_NODE,
  "node-down": OF_NODE,
  "node-up": OF_NODE,
  "node-stalled": OF_NODE,
  "node-resumed": OF_NODE,
  "clock-jumped": OF_NODE,
  "clock-rate-set": OF_NODE,
  "key-found": OF_NODE,
  "command-run": ["worker", "node"],
  "side-command-run": ["worker", "node"],
  "lock-threw": OF_WORKER,
  job: OF_WORKER,
  "job-threw-at-once": OF_WORKER,
  "fault-applied": OF_FAULT,
  "fault-healed": OF_FAULT,
  "worker-paused": OF_WORKER,
  "worker-resumed": OF_WORKER,
  "worker-killed": OF_WORKER,
  "rows-counted": NO_NAMES,
  "process-stalled": NO_NAMES,
  "servers-measured": NO_NAMES,
  "story-ended": NO_NAMES,
  "run-ended": NO_NAMES,
};

/** Fits a schedule that is scaled to the longest TTL. */
const TIME_MAX_MS = 1_000_000_000;
const COUNT_MAX = 10_000;
const WORKERS_MAX = 50;
export const FAULTS_MAX = 100;
/** A node's clock may run ten times too fast or too slow. */
export const RATE_MIN = 0.1;
const RATE_MAX = 10;
const REPLICAS_MAX = 5;
const SENTINELS_MAX = 7;

const ms = z.number().min(0).max(TIME_MAX_MS);
const CLOCK_PHASE_MAX_MS = 999;
const wholeMs = z.int().min(0).max(TIME_MAX_MS);
export const ERROR_REPLIES = ["OOM", "READONLY", "LOADING", "BUSY", "NOAUTH"] as const;

const ttl = wholeMs.min(1);
const count = z.int().min(0).max(COUNT_MAX);
const name = z.string().min(1).max(60);
const names = z.array(name).min(1);

/** For names that end up in file names, shell commands and XML. */
export const slug = z
  .string()
  .max(60)
  .regex(/^[A-Za-z0-9]+(-[A-Za-z0-9]+)*$/, { error: "expected letters, digits and single dashes" });

const STEPS = [
  "now",
  "draw-value",
  "draw-fraction",
  "send",
  "receive",
  "sleep",
  "draw-token",
  "detach",
  "notify",
  "return",
] as const;

const pattern = strictObject({
  kind: z.enum(Object.keys(CARRIED_NAMES).filter((kind): kind is EventKind => kind in CARRIED_NAMES)),
  worker: name.optional(),
  node: name.optional(),
  fault: name.optional(),
  /** For `command-run`: whether the command only reads. */
  isRead: z.boolean().optional(),
});

export const TRIGGER_SCHEMA = z.discriminatedUnion("kind", [
  strictObject({
    kind: z.literal("at"),
    atMs: ms,
    /** Waits up to this much longer for calm: no other worker is at work, and every planned fault has come and ended. */
    calmWithinMs: ms.optional(),
  }),
  strictObject({
    /** `delayMs` (default 0) after the `nth` (default 1) matching event. */
    kind: z.literal("after"),
    event: pattern,
    /** Events count only after this one. */
    since: pattern.optional(),
    nth: z.int().min(1).max(COUNT_MAX).optional(),
    delayMs: ms.optional(),
  }),
  strictObject({
    /** Just before the worker's `nth` (default 1) step of that kind. Not available for foreign locks. */
    kind: z.literal("before-effect"),
    worker: name,
    effect: z.enum(STEPS),
    nth: z.int().min(1).max(COUNT_MAX).optional(),
  }),
]);

const direction = z.enum(["request", "reply", "both"]);
const forMs = ms.optional();
const stepMs = z.number().min(-TIME_MAX_MS).max(TIME_MAX_MS);
const rate = z.number().min(RATE_MIN).max(RATE_MAX);
const replica = z.int().min(1).max(REPLICAS_MAX);

const restart = {
  node: name,
  downForMs: ms.optional(),
  /** Restarts from the data that it had this long before it went down. */
  snapshotAgeMs: ms.optional(),
  /** Restarts with this persistence. An append-only file that is switched off stays on the disk, and is loaded once it is on again. */
  persistence: SETTINGS_SCHEMA.shape.persistence.optional(),
};

const peers = z.enum(["others", "all"]).optional();
const sentinel = z.int().min(1).max(SENTINELS_MAX);
/** Behind Sentinel: the fault hits the links to these Sentinels of the nodes, counted from 1, and not those to the servers. */
const sentinels = z.array(sentinel).min(1).optional();

const NO_LINK = { path: ["workers"], error: "must name at least one worker" };
const affectsSomeLink = (fault: { workers: readonly string[]; peers?: string | undefined }): boolean =>
  fault.workers.length > 0 || fault.peers !== undefined;

export const FAULT_SCHEMA = z.discriminatedUnion("kind", [
  strictObject({
    /**
     * Pauses the process (SIGSTOP). `resumeWith` picks what it handles first afterwards; default: random. `caller` is a
     * blocked event loop: the pause was the caller's work, so the caller goes on before any timer or reply. For a
     * built-in strategy, `caller` acts like `replies`.
     */
    kind: z.literal("pause-worker"),
    worker: name,
    forMs: ms,
    resumeWith: z.enum(["timers", "replies", "caller"]).optional(),
    /** The pause begins before the process has written the commands of its last callback. Whole-stack simulation only. */
    delaysWrites: z.boolean().optional(),
  }),
  strictObject({
    /** Kills the process (SIGKILL). It does not come back. */
    kind: z.literal("crash-worker"),
    worker: name,
  }),
  strictObject({
    /** `refuse` closes connections and refuses new ones. `lose` silently drops data in `direction` (default: both). */
    kind: z.literal("cut-link"),
    workers: z.array(name),
    nodes: names,
    /** Also affects server-to-server links: between `nodes` and the `others`, or `all` links of `nodes`. */
    peers,
    sentinels,
    how: z.enum(["refuse", "lose"]),
    /** With `refuse`: the address leads to the first node that the worker still reaches, as after a DNS mistake. Whole-stack simulation only. */
    misroutes: z.boolean().optional(),
    direction: direction.optional(),
    forMs,
  })
    .refine(affectsSomeLink, NO_LINK)
    .refine((fault) => fault.how === "lose" || fault.direction === undefined, {
      error: "a link that refuses has no direction",
    }),
  strictObject({
    /** Delays each message in one direction by `latencyMs` +- `jitterMs`. */
    kind: z.literal("slow-link"),
    workers: z.array(name),
    nodes: names,
    /** Also affects server-to-server links: between `nodes` and the `others`, or `all` links of `nodes`. */
    peers,
    sentinels,
    direction: direction.exclude(["both"]),
    latencyMs: ms,
    jitterMs: ms.optional(),
    /** A message that is on its way when the fault ends stays late, so another connection can overtake it. Simulation only. */
    keepsLate: z.boolean().optional(),
    forMs,
  })
    .refine(affectsSomeLink, NO_LINK)
    .refine((fault) => (fault.jitterMs ?? 0) <= fault.latencyMs, {
      error: "the jitter is more than the latency",
    }),
  strictObject({
    /** Kills the server and, if `downForMs` is set, restarts it. */
    kind: z.literal("crash-node"),
    ...restart,
  }),
  strictObject({
    /** Like `crash-node`, but unsynced data is lost. */
    kind: z.literal("lose-power"),
    ...restart,
  }),
  strictObject({
    /** Pauses the server process. */
    kind: z.literal("stall-node"),
    node: name,
    forMs: ms,
  }),
  strictObject({
    /** Makes the node answer with an error. It keeps its data. With `OOM` and `READONLY`, it still answers reads. */
    kind: z.literal("errors"),
    node: name,
    /** With `OOM`, the node still deletes and extends keys, except in a script with `#!lua` or, on Redis 7.0, in a transaction. */
    reply: z.enum(ERROR_REPLIES),
    forMs,
  }),
  strictObject({
    /** Background syncs (`appendfsync everysec`) succeed without being durable. `always` is not affected. */
    kind: z.literal("hold-sync"),
    node: name,
    forMs,
  }),
  strictObject({
    /** Steps the node's wall clock, backwards if `byMs` is negative. */
    kind: z.literal("jump-clock"),
    node: name,
    byMs: stepMs,
  }),
  strictObject({
    /** Runs the node's wall clock at `rate`; 1.05 is 5% fast. */
    kind: z.literal("skew-clock"),
    node: name,
    rate,
    forMs,
  }),
  strictObject({
    /** Suspends the worker's machine: its monotonic clock stops, its wall clock does not. */
    kind: z.literal("suspend-worker"),
    worker: name,
    forMs: ms,
  }),
  strictObject({
    /** Steps the worker's wall clock, but not its monotonic clock. */
    kind: z.literal("jump-worker-clock"),
    worker: name,
    byMs: stepMs,
  }),
  strictObject({
    /** Runs both of the worker's clocks at `rate`. */
    kind: z.literal("skew-worker-clock"),
    worker: name,
    rate,
    forMs,
  }),
  strictObject({
    /** Drops each message in one direction with probability `share`. */
    kind: z.literal("lossy-link"),
    workers: names,
    nodes: names,
    direction: direction.exclude(["both"]),
    share: z.number().gt(0).max(1),
    forMs,
  }),
  strictObject({
    /** Resets connections once. Commands already sent still run, possibly after those on the new connection. */
    kind: z.literal("reset-link"),
    workers: names,
    nodes: names,
    sentinels,
  }),
  strictObject({
    /** Delays the worker's requests to the protected resource. */
    kind: z.literal("slow-resource"),
    worker: name,
    latencyMs: ms,
    forMs,
  }),
  strictObject({
    /** Runs FLUSHALL, without a restart. */
    kind: z.literal("flush-node"),
    node: name,
  }),
  strictObject({
    /** Runs SCRIPT FLUSH. */
    kind: z.literal("flush-scripts"),
    node: name,
  }),
  strictObject({
    /** Evicts the key, as under memory pressure. */
    kind: z.literal("evict-key"),
    node: name,
    resource: name,
  }),
  strictObject({
    /** Deletes the key, as an operator would. */
    kind: z.literal("delete-key"),
    node: name,
    resource: name,
  }),
  strictObject({
    /** Replaces the server with an empty one at the same address. */
    kind: z.literal("exchange-node"),
    node: name,
  }),
  strictObject({
    /** Replaces the master with a replica (counted from 1; default: the first). Unreplicated writes are lost. */
    kind: z.literal("fail-over"),
    node: name,
    replica: replica.optional(),
    /**
     * The trigger is meant to fire before a write reaches the replica. That takes microseconds on one machine, so real
     * backends hold replication to `replica` (default: 1) from the start. In simulation, a built-in strategy that sends
     * WAIT still gets its write to the replica.
     */
    outrunsReplication: z.boolean().optional(),
    /**
     * Makes it a planned failover, in which the old primary accepts writes for this long. Needs a live Sentinel cluster,
     * or `deployment.behind`. The fields below need `deployment.behind`.
     */
    forMs,
    /** The Sentinel that leads the failover (default: 1). The others learn of it `spreadMs` later (default: 0). */
    sentinel: sentinel.optional(),
    spreadMs: ms.optional(),
    /** The servers do not close their clients' connections when their roles change. */
    keepsConnections: z.boolean().optional(),
    /**
     * For a second failover that undoes the first: from server 1 to server 2, and now back. If server 1 has not been
     * demoted yet, it takes over as it is, without the data of server 2 and without a promotion.
     */
    skipsDemotion: z.boolean().optional(),
    /** Until the old master is demoted, its other replicas stay with it. */
    strandsReplicas: z.boolean().optional(),
    /** Until the old master is demoted, the promoted replica has as many replicas of its own as the old master had. */
    isChained: z.boolean().optional(),
    /** After this time, the promoted server restarts as a replica of the old master. It is promoted again when the fault ends. */
    revertsAfterMs: ms.optional(),
  }),
  strictObject({
    /** Demotes the master, resyncs it from a replica and promotes it again, without a restart. */
    kind: z.literal("fail-back"),
    node: name,
    replica: replica.optional(),
    /** On a node without replicas: its first replica attaches, and takes over with the data of this long ago. */
    snapshotAgeMs: ms.optional(),
  }),
  strictObject({
    /** Copies the data as `redis-cli --rdb` does: a replica attaches and leaves, and later the backlog expires. */
    kind: z.literal("back-up-node"),
    node: name,
  }),
  strictObject({
    /** An operator denies `TIME` in the ACL, or sets a `maxmemory-policy` that evicts. Simulation only. */
    kind: z.literal("configure-node"),
    node: name,
    to: z.enum(["deny-time", "evict"]),
    forMs,
  }),
  strictObject({
    /** Stops replication to one replica, counted from 1. */
    kind: z.literal("hold-replication"),
    node: name,
    replica,
    forMs,
  }),
  strictObject({
    /** Behind Sentinel: these Sentinels, counted from 1, do not learn of failovers that others lead. */
    kind: z.literal("hold-sentinels"),
    node: name,
    sentinels: sentinels.unwrap(),
    forMs: ms,
    /** They have restarted with an old file, and name the master with epoch 0. */
    forgetsEpoch: z.boolean().optional(),
    /** New Sentinels take their places, with new ids and addresses. Until the fault ends, these know no epoch and no peer. */
    areReplaced: z.boolean().optional(),
    /**
     * With `areReplaced`: the old Sentinels run beside the new ones until the fault ends, and none is out of date. If all
     * are replaced, the new ones are then reset.
     */
    overlaps: z.boolean().optional(),
  }),
  strictObject({
    /**
     * Behind a proxy: closes the open connections, and leads new ones to the replica or to an unrelated master. At the
     * end, connections to the replica stay open, and those to the other master are closed.
     */
    kind: z.literal("redirect-address"),
    node: name,
    to: z.enum(["replica", "master"]),
    forMs: ms,
    /** Only new connections are redirected. */
    keepsConnections: z.boolean().optional(),
  }),
  strictObject({
    /** Makes the fencing counter forget its last `lostCount` tokens. */
    kind: z.literal("rewind-counter"),
    lostCount: count.min(1),
  }),
]);

const plannedFault = strictObject({
  /** Unique in the run; `fault-applied` and `fault-healed` carry it. */
  id: slug,
  when: TRIGGER_SCHEMA,
  fault: FAULT_SCHEMA,
  /** The kit added this delay to split a vote. Reports do not show it among the faults of the test. */
  splitsVote: z.literal(true).optional(),
  /**
   * Why the search added this fault for a user's lock. Each purpose changes how the run is played or judged.
   * - `call`: to hit one call. On real servers, the worker announces the call, which triggers the fault. The worker
   *   makes the call only when the fault is in force.
   * - `first-call`: to hit the first call of a process. The simulated worker that triggers the fault has no warm-up.
   * - `lost-key`: to take a holder's key away. That breaks an assumption on purpose, so only a bug fails the run.
   * - `undo`: to make an acquire fail, by delaying replies or pausing the caller. Commands still reach the nodes, so
   *   the lab checks that the failed acquire deletes its key.
   * - `start-up`: to keep a new process from connecting. It must outlast a client's retries, so it is not scaled to the TTL.
   * - `minority`: to take a minority of the nodes down. The lock must still acquire, renew and release.
   */
  tests: z.enum(["call", "first-call", "lost-key", "undo", "start-up", "minority"]).optional(),
});

const CALLERS_MAX = 120;
const LABEL_MAX = 200;

/** A worker's use of the public API. Only for the `coordinator` strategy, except for `callers`, `inStep` and `startUp: "late"`. */
const clientUsage = strictObject({
  /** Default: the main entry point. `drop-in` takes only `call: "using"`, `alsoLocks`, `callers` and `checksApi`. */
  entry: z.enum(["drop-in"]).optional(),
  /** Default: `acquire`. */
  call: z.enum(["try-acquire", "using", "nested-using"]).optional(),
  /** Locked atomically with the worker's resource. */
  alsoLocks: z.array(name).optional(),
  /** Further callers in the same process. Each runs the worker's workload on its own resources, perhaps with a shorter TTL. */
  callers: z
    .array(strictObject({ delayMs: wholeMs, resources: z.array(name).min(1), ttlMs: ttl.optional() }))
    .max(CALLERS_MAX)
    .optional(),
  /** Callers that finish their work at about the same time go on in one tick, as under `Promise.all`. */
  inStep: z.boolean().optional(),
  /** Abort each acquire this long after the call. */
  abortAfterMs: wholeMs.optional(),
  /** With `abortAfterMs`: acquires share one signal until it aborts. */
  sharesSignal: z.boolean().optional(),
  /** With fencing: every other token request fails, is slow, or aborts its own acquire. */
  tokenFault: z.enum(["reject", "delay", "abort"]).optional(),
  /** With the restart guard: call `reconfigure` and then `ready`, before the worker counts as started. */
  reconfigures: z.boolean().optional(),
  /** With the restart guard: its options, if they differ from the deployment's. */
  restartGuard: strictObject({
    maxTtlMs: ttl,
    raisingToMs: ttl.optional(),
    raisedFromMs: ttl.optional(),
  }).optional(),
  /** The coordinator's option of this name. */
  longestDelayMs: wholeMs.optional(),
  /** The coordinator's options of these names. Default: no label, and no turn-taking. */
  label: z.string().min(1).max(LABEL_MAX).optional(),
  turnTaking: z.boolean().optional(),
  /**
   * Leave the coordinator's `nodeTimeoutMs` unset. The checkers still read the plan's `nodeTimeoutMs`, so set that to
   * the longest time for which the coordinator waits for the nodes' replies by default.
   */
  defaultTimeout: z.boolean().optional(),
  /** Transfer each lock before releasing it. */
  transfers: z.boolean().optional(),
  /**
   * Before each acquire, receive the latest transferred lock. A caller receives the same lock at most twice.
   * - `resume`: resume that lock instead of acquiring.
   * - `release`: release that lock in the background, and acquire as usual.
   */
  receives: z.enum(["resume", "release"]).optional(),
  /** Close the coordinator this long after the worker starts. */
  closeAfterMs: wholeMs.optional(),
  /**
   * When the coordinator runs its start-up probe. Default: before the run.
   * - `cold`: when the worker starts. Faults may be in force by then.
   * - `no-probe`: never.
   * - `late`: like `cold`, and the worker also connects only then. For a user's lock, its module loads only then.
   */
  startUp: z.enum(["cold", "no-probe", "late"]).optional(),
  /** Listen to events and check them. */
  observes: z.boolean().optional(),
  /** Call `inspect` and `probe` while holding the lock. */
  inspects: z.boolean().optional(),
  /** Also make calls that must be refused, and check results that no history shows. */
  checksApi: z.boolean().optional(),
  /** List the nodes in reverse order. */
  reversesNodes: z.boolean().optional(),
  /** Options of `createNodes`. */
  wakeUps: z.boolean().optional(),
  durable: z.boolean().optional(),
});

export const WORKER_SCHEMA = strictObject({
  id: slug,
  startWhen: TRIGGER_SCHEMA,
  resource: name,
  ttlMs: ttl,
  /** How long one acquire may retry; 0 means one attempt. */
  waitMs: wholeMs,
  /** The number of acquires in a row, successful or not. */
  acquireCount: count.min(1),
  /** The pause before the next acquire. */
  idleMs: wholeMs,
  /** Stop after this many grants; 0 means no limit. */
  grantsMax: count,
  /** Time in the critical section before the write. */
  workMs: wholeMs,
  /** Skip the write if `remainingMs()` is 0. */
  checkBeforeWrite: z.boolean(),
  /** Time in the critical section after the write. */
  lingerMs: wholeMs,
  /** Shorten `workMs` and `lingerMs`, so that this much is left of the lease that the lock reports. */
  spareMs: wholeMs.optional(),
  /** After the critical section, keep the lock until the deadline that it reports. */
  keepsLease: strictObject({
    /** If the lock reports no deadline, keep it until this long after its key was set. */
    assumedMs: wholeMs,
    /** The worker assumes that the key was set at most this long before the grant. */
    replyMs: wholeMs,
    /** For a lock that renews itself: keep it until it reports a loss, or until this long after its key was set. */
    renewedMs: wholeMs.optional(),
  }).optional(),
  /** Extend to this TTL before the write; 0 means no extension. */
  extendMs: wholeMs,
  /** Extend at this interval during the work instead, and give the job up after two failures in a row. */
  extendsEveryMs: wholeMs.min(1).optional(),
  /** Work without the lock if an acquire fails as `unavailable`. The history shows a grant without votes. */
  failsOpen: z.boolean().optional(),
  /** Renew automatically, after each third of the TTL. */
  renews: z.boolean().optional(),
  /**
   * Start the worker's next acquire before the release, so that the release hands the lock over. With `waitMs: 0`, a
   * coordinator cannot queue that acquire. The worker then releases first, and acquires in the same tick.
   */
  handsOver: z.boolean().optional(),
  /** Stop renewing this long after the grant. */
  maxHoldMs: wholeMs.optional(),
  /** Skip the work if the acquire took a whole TTL, including any wait for the lock. */
  timesAcquire: z.boolean().optional(),
  /** With `fencing` and a lock without tokens: the time between a grant and the draw of the lab's token. */
  tokenAfterMs: wholeMs.optional(),
  /** Read the resource on entry, and base the write on that read. */
  readsFirst: z.boolean().optional(),
  /** Mark the resource on entry, and write only if the mark is still there. */
  stampsFirst: z.boolean().optional(),
  /** Before the write, check the key on a replica instead of the deadline. */
  checksReplica: z.boolean().optional(),
  /** For a user's lock: acquire once more, this long after the worker's start, to show that its process has recovered. */
  probesAfterMs: wholeMs.optional(),
  /** The job that the worker passes to a `withLock` ends with an error. Other locks never see a job. */
  jobThrows: z.boolean().optional(),
  /** The worker's first job throws before it returns a promise. The worker then asks again, within its `waitMs`. */
  jobThrowsAtOnce: z.boolean().optional(),
  /** The nodes that this worker is configured with, if not all. It needs a majority of them. */
  membership: names.optional(),
  client: clientUsage.optional(),
});

const staging = z.discriminatedUnion("kind", [
  strictObject({
    /** Exactly these nodes granted the worker's first lease. */
    kind: z.literal("granted-by"),
    worker: name,
    nodes: names,
  }),
  strictObject({
    /** The first match of `earlier` precedes the first match of `later`. */
    kind: z.literal("order"),
    earlier: pattern,
    later: pattern,
  }),
  strictObject({
    /**
     * For a fault that only some locks trigger. The run must meet `ifSo` if the fault was applied, and `otherwise` if it
     * was not. To meet one, any match of its `later` must follow the first match of its `earlier`.
     */
    kind: z.literal("if-applied"),
    fault: name,
    ifSo: strictObject({ earlier: pattern, later: pattern }),
    otherwise: strictObject({ earlier: pattern, later: pattern }),
  }),
]);

const messages = strictObject({
  promptMs: ms,
  lateMs: ms,
  /**
   * The message faults. The field keeps this name because stored schedules use it.
   * Messages are counted from 0 in send order. `overtaken`: delayed until others' messages to that node arrive.
   */
  unprompt: z.array(strictObject({ message: z.int().min(0), fate: z.enum(["overtaken", "late", "lost"]) })),
});

export const TIMELINE_SCHEMA = strictObject({
  workers: z.array(WORKER_SCHEMA).min(1).max(WORKERS_MAX),
  faults: z.array(plannedFault).max(FAULTS_MAX),
  /** Preconditions. A run that does not meet them is retried. */
  staging: z.array(staging),
  /** Coverage requirements. A run that does not meet them is inconclusive. */
  demands: strictObject({
    /** Two workers must have competed for a resource, or held it one after the other. */
    contention: z.boolean(),
    /** A worker must have asked for a resource that another had taken, and had not released. */
    overlap: z.boolean().optional(),
    /** Events that must occur. */
    events: z.array(pattern),
    /** Every acquire must succeed, with a median latency below this. Checked by `settling`. */
    promptAcquires: strictObject({ medianBelowMs: z.number().positive() }).optional(),
  }),
  /** The lock is held to these and to mutual exclusion, instead of to a scenario's expectations. */
  promises: z.array(z.enum(PROMISES)).optional(),
  /** The run ends at this time at the latest. */
  limitMs: z.number().min(1).max(TIME_MAX_MS),
  /** Each read and write also sells an item and runs a job: see workload/shop.ts. Workers need `readsFirst`. */
  workload: z.literal("shop").optional(),
  /** Conditions that all clients share. Only for the `coordinator` strategy. */
  deployment: strictObject({
    /** The nodes start without a restart guard, and clients have this `firstUse` option. */
    firstUse: z.enum(["wait", "trust"]).optional(),
    /** The clients' option `restartGuard.heldLocks`. */
    heldLocks: z.enum(["end", "keep"]).optional(),
    /** The maximum TTL of the nodes' guards at the start, and of the clients. Default: the longest TTL in the plan. */
    maxTtlMs: ttl.optional(),
    /** The clients' option of this name. Default: the lab's short pauses. */
    retryCapMs: wholeMs.min(20).optional(),
    /** Clients turn scripts off, or the nodes' ACL denies them. */
    scripts: z.enum(["never", "denied"]).optional(),
    /** The nodes' ACL denies `INFO`, so clients see no `run_id`. Simulation only. */
    hidesRunId: z.boolean().optional(),
    /** Each node is a master with `replicaCount` replicas, which clients find in this way. Simulation only. */
    behind: z.enum(["sentinel", "proxy"]).optional(),
    /** The Sentinels of each node. Default: 3. */
    sentinelCount: sentinel.optional(),
    /** Clients list one name that leads to any Sentinel, or the first Sentinel and two dead addresses. Default: they list all. */
    sentinelList: z.enum(["one-name", "outdated"]).optional(),
  }).optional(),
  /** Record the servers' process count and memory at the end. Local backend on Linux only. */
  measuresServers: z.boolean().optional(),
  /** The fate of individual messages; the others arrive promptly. Simulation only. */
  messages: messages.optional(),
  /** The millisecond within the second at which node clocks start. Default: random. Simulation only. */
  clockPhaseMs: z.int().min(0).max(CLOCK_PHASE_MAX_MS).optional(),
});
