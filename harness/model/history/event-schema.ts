/** The history file format, from which the event and header types are derived. Unknown fields are rejected. */
import { z } from "zod";
import { strictObject } from "../strict-object.ts";
import { isRedis } from "../system-name.ts";

const text = z.string();
const name = z.string().min(1);
const names = z.array(name).readonly();
const ms = z.number();
const duration = z.number().min(0);
const token = z.string().regex(/^\d+$/, "not decimal digits");
const code = z.enum(["contended", "unavailable", "expired", "lost", "aborted", "misuse", "unexplained"]);

const votes = z
  .array(
    z.union([
      strictObject({
        kind: z.literal("granted"),
        node: name,
        /** The client guards this node from its own memory, and not with a guard on the server. */
        guardedBy: z.literal("process").exactOptional(),
        /** The client counted this vote only after a wait, because the server's clock had gained this much. */
        clockGainMs: duration.exactOptional(),
        roundTripMs: ms,
      }),
      strictObject({
        kind: z.literal("refused"),
        node: name,
        reason: z.enum(["held", "missing", "foreign"]),
        roundTripMs: ms,
      }),
      strictObject({
        kind: z.literal("refused"),
        node: name,
        reason: z.literal("quarantined"),
        /** The time until the quarantine ends. */
        leftMs: duration,
        /** The client keeps this quarantine because the server has evicted keys. */
        hasEvicted: z.literal(true).exactOptional(),
        /** The client keeps this quarantine because the server's clock has gained this much. */
        clockGainMs: duration.exactOptional(),
        roundTripMs: ms,
      }),
      strictObject({
        kind: z.literal("refused"),
        node: name,
        reason: z.literal("mismatched"),
        /** What the node's guard has in place of this client's configuration. */
        found: text,
        roundTripMs: ms,
      }),
      strictObject({
        kind: z.literal("unknown"),
        node: name,
        cause: text,
        /** The server's error code, such as `READONLY`. */
        code: name.exactOptional(),
        roundTripMs: ms.exactOptional(),
      }),
    ]),
  )
  .readonly()
  .exactOptional();

const stamp = { seq: z.int().min(0), atMs: duration };
const inCall = { worker: name, call: name };
const inHold = { worker: name, hold: name };
const write = { ...inHold, write: name };
/** Present if the node is a primary with a replica, as behind Sentinel. Each of its servers has keys of its own. */
const server = name.exactOptional();
/** `database` is absent for database 0. */
const place = { node: name, server, resource: text, database: z.int().min(1).exactOptional() };
const key = { ...place, value: text };
const fault = {
  /** The id of the planned fault. */
  fault: name,
  /** If both `nodes` and `workers` have entries, the fault is on the links between them. */
  nodes: names,
  workers: names,
};

/** An event of this kind with these fields, beside those that every event has. */
function event<Kind extends string, Fields extends z.ZodRawShape>(kind: Kind, fields: Fields) {
  return strictObject({ kind: z.literal(kind), ...fields, ...stamp });
}

/** No client reported this call. `chaos` derived it from the commands on the nodes. Older histories lack the mark. */
const inferred = z.literal(true).exactOptional();

/** Events that a worker records and timestamps in its own process. */
export const WORKER_EVENTS = [
  event("worker-started", { worker: name }),
  event("worker-finished", { worker: name }),
  event("acquire-invoked", {
    ...inCall,
    resource: text,
    ttlMs: duration,
    waitMs: duration,
    /** The call together with which this one succeeds or fails, if several resources are locked at once. */
    partOf: name.exactOptional(),
    /** The lock is a leader election. The call lasts until the worker is elected, whatever `waitMs` says. */
    isCampaign: z.literal(true).exactOptional(),
  }),
  event("acquire-granted", {
    ...inCall,
    hold: name,
    resource: text,
    /** The owner value. Absent if the lock does not report it; likewise the other optional fields. */
    value: text.exactOptional(),
    /** `null`: the lease lasts until it is released or reported lost. */
    deadlineMs: ms.nullable().exactOptional(),
    /** The lock's own estimate, read right after the call returned. */
    remainingMs: ms.exactOptional(),
    fencingToken: token.exactOptional(),
    /**
     * For locks without vote times: a time at which the worker was running and the call was still open. It exposes a
     * grant that was decided after its own deadline.
     */
    undecidedAtMs: ms.exactOptional(),
    /** When the successful attempt began, if the lab retried the lock. */
    attemptedAtMs: ms.exactOptional(),
    votes,
    inferred,
  }),
  event("acquire-failed", {
    ...inCall,
    resource: text,
    code,
    votes,
    /** The start of the message that a user's lock threw. */
    error: text.exactOptional(),
    /** When the last attempt began, if the lab retried the lock. */
    attemptedAtMs: ms.exactOptional(),
  }),
  event("extend-invoked", { ...inCall, hold: name, ttlMs: duration }),
  event("extend-granted", {
    ...inCall,
    hold: name,
    deadlineMs: ms.nullable().exactOptional(),
    /** As in `acquire-granted`. */
    undecidedAtMs: ms.exactOptional(),
    votes,
  }),
  event("extend-failed", { ...inCall, hold: name, code, votes, inferred }),
  event("belief-ended", {
    ...inHold,
    reason: z.enum(["expired", "lost", "released"]),
    /** When a leader's flag was last seen to be true. The lease ends there, so that polling adds no overlap. */
    lastHeldAtMs: z.number().exactOptional(),
  }),
  // The lock gave no fencing token, so the worker drew this one from the lab's counter. It says nothing about the lock.
  event("token-drawn", { ...inHold, fencingToken: token }),
  event("section-entered", inHold),
  event("section-left", inHold),
  event("write-invoked", write),
  event("write-returned", {
    ...write,
    accepted: z.boolean(),
    /** The version that the write created, as a service reported it in `wrote`. */
    version: token.exactOptional(),
  }),
  event("write-skipped", inHold),
  event("release-invoked", { ...inCall, hold: name }),
  event("release-returned", {
    ...inCall,
    hold: name,
    outcome: z.enum(["released", "expired", "unconfirmed"]),
    /** The release has found the lock lost, so `using` would reject. */
    wasLost: z.literal(true).exactOptional(),
    votes,
  }),
  // One step in passing a lock to another process. Each `received` ends in `resumed`, `released` or `failed`.
  event("transfer", {
    worker: name,
    /** The sender's owner value. */
    value: text,
    step: z.enum(["sent", "received", "resumed", "released", "failed"]),
    /** The receiver's owner value, for `resumed`. */
    resumedAs: text.exactOptional(),
  }),
  // A user's lock threw. The lab may have retried the acquire afterwards, so the call's own outcome can hide this.
  event("lock-threw", {
    worker: name,
    /** `W1`, or `W1.2` for the second caller in W1's process. */
    caller: name,
    /** The method that threw. */
    method: z.enum(["acquire", "extend", "release"]),
    /** The start of the message. */
    error: text,
  }),
  // What became of the function that the lab passed to a `withLock`, unless it simply ran once and returned.
  event("job", {
    ...inHold,
    /** `ran-again`: a further run of it has ended. `abandoned`: `withLock` ended while the job was still running. */
    step: z.enum(["threw", "ran-again", "abandoned"]),
  }),
  // That function threw before it returned a promise. It did no work, so the attempt counts as failed, and has no hold.
  event("job-threw-at-once", { worker: name, caller: name, resource: text }),
  // The lock's wrapper computes its deadline anew at each call. The lab keeps the first deadline of this lease.
  event("deadline-slides", inHold),
  // The holder's clock was disturbed, it shortened its own lease, or its lock renewed itself and reported a later deadline.
  event("deadline-moved", {
    ...inHold,
    deadlineMs: ms,
    /** A lock that renews itself reported this later deadline. */
    isRenewal: z.literal(true).exactOptional(),
  }),
] as const;

const count = z.int().min(0);

/** The totals of one copy of the shop's tables. A workload that the client cannot serve is absent. */
export const SHOP_TOTALS_SCHEMA = strictObject({
  stock: strictObject({ sales: count, lostUpdates: count, oversold: count }).exactOptional(),
  jobs: strictObject({ runs: count, duplicates: count }).exactOptional(),
});

const RESOURCE_EVENTS = [
  // The final rows in PostgreSQL. `fenced` is absent for clients that take no separate lock.
  event("rows-counted", {
    /** The copy of the tables that checks no fencing token. */
    unfenced: SHOP_TOTALS_SCHEMA,
    fenced: SHOP_TOTALS_SCHEMA.exactOptional(),
    /** A third copy, fenced with tokens that the database itself issues. */
    databaseFenced: SHOP_TOTALS_SCHEMA.exactOptional(),
  }),
  event("write-judged", {
    ...write,
    resource: text,
    fencingToken: token.exactOptional(),
    accepted: z.boolean(),
    /** Whether a resource that checks fencing tokens would have accepted it. */
    acceptedIfFenced: z.boolean(),
    /** The write that the writer last read; `null` if it read an empty resource. */
    basedOn: text.nullable().exactOptional(),
  }),
  event("read-judged", {
    ...inHold,
    resource: text,
    fencingToken: token.exactOptional(),
    accepted: z.boolean(),
    /** The latest accepted write, or `null`. */
    saw: text.nullable(),
  }),
] as const;

/** The command that changed a key. Absent for evicted and recovered keys, and in the histories of older releases. */
const by = strictObject({
  /** `lab`: a fault. `unknown`: a TLS link, or a connection that bypasses the lab's proxies. */
  sender: z.enum(["worker", "lab", "unknown"]),
  /** Present exactly if the sender is a worker or a service's instance. */
  worker: name.exactOptional(),
  /** Equal for the commands of one connection to this node. */
  connection: name.exactOptional(),
  /** The database that the connection or script had selected. */
  database: count,
  /** In upper case, such as `DEL`. In a script, it is the script's own call. */
  command: name,
  /** What the command itself required of the key, such as `NX`, `IFEQ` or `GT`. SETNX has `NX`. */
  condition: name.exactOptional(),
  /** Equal for the changes of one command, script or transaction on this node. */
  step: count,
  /** Present if the command was part of a script or a transaction. */
  within: z.enum(["script", "transaction"]).exactOptional(),
  /**
   * How the sender read this key before changing it: in the same script, under WATCH, or with a separate command,
   * after which the key may have changed. Absent if it did not.
   */
  read: z.enum(["in-script", "watched", "separately"]).exactOptional(),
  /** The command of that read, if it is not known to show the owner, such as `EXISTS` before a delete. */
  readWith: name.exactOptional(),
})
  .readonly()
  .exactOptional();

/** `expiresInMs` counts on the node's wall clock. Keys not reported again after `node-up` are lost. */
export const NODE_EVENTS = [
  event("key-set", {
    ...key,
    /** `null` if the key has no expiry. */
    expiresInMs: ms.nullable(),
    cause: z.enum(["command", "recovered"]),
    /** The worker that first sent the value. It may be absent if `by` names that worker. */
    owner: name.exactOptional(),
    by,
  }),
  event("key-raised", {
    ...key,
    /** The value that the command compared with; absent if it compared nothing. */
    claimedValue: text.exactOptional(),
    /** The command compared nothing, but its connection had read the key with a separate GET. */
    afterGet: z.literal(true).exactOptional(),
    expiresInMs: ms,
    by,
  }),
  event("key-deleted", {
    ...key,
    claimedValue: text.exactOptional(),
    afterGet: z.literal(true).exactOptional(),
    cause: z.enum(["command", "flushed", "evicted"]),
    by,
  }),
  // A write after which the key has no single known owner, until it is set again.
  event("key-changed", {
    ...place,
    /** `members`: it is a set, sorted set or list. `unknown`: the lab cannot tell what the write did. */
    to: z.enum(["members", "unknown"]),
    /** With `members`: those that the write `added` and `removed`. */
    added: z.array(text).readonly().exactOptional(),
    removed: z.array(text).readonly().exactOptional(),
    expiresInMs: ms.nullable().exactOptional(),
    by,
  }),
  // `deposed`: a planned failover has ended, and the old primary, `server`, has stepped down. Only its keys are lost.
  event("node-down", { node: name, server, cause: z.enum(["killed", "power-loss", "demoted", "deposed"]) }),
  event("node-up", { node: name }),
  event("node-stalled", { node: name }),
  event("node-resumed", { node: name }),
  event("clock-jumped", {
    node: name,
    /** Negative for a jump backward. */
    byMs: ms,
  }),
  event("clock-rate-set", {
    node: name,
    /** At 1.05, the clock runs 5% fast. */
    rate: ms,
  }),
  // A key was left at the end of the run. The restart guard's keys may remain too; they show when a node could not vote.
  event("key-found", {
    ...key,
    expiresInMs: ms.nullable(),
    /** The key is a set, sorted set or list. */
    isCollection: z.literal(true).exactOptional(),
  }),
] as const;

/** A command and its reply. Its arguments are not stored. */
const answered = {
  /** In upper case. A script is one command, such as `EVAL`. */
  command: name,
  condition: name.exactOptional(),
  /** The command only reads, as GET does. */
  isRead: z.literal(true).exactOptional(),
  /** The kind of reply. This field and those below are observed only in simulation: MONITOR does not show them. */
  reply: z.enum(["OK", "nil", "0", "1", "number", "text", "list", "error"]).exactOptional(),
  /** A `number` of up to six digits, such as the -2 of PTTL. */
  number: z.int().exactOptional(),
  /** The first word of an error, such as `NOSCRIPT`. */
  error: name.exactOptional(),
  /** A SET was refused, and the key already had the very value that it offered. */
  hasSameValue: z.literal(true).exactOptional(),
  /** Its first key, unless that is the lock's key. */
  key: text.exactOptional(),
};

/** `ran` has the first 24 commands that a script ran. */
const withScript = { ...answered, ran: z.array(strictObject(answered)).readonly().exactOptional() };

const sent = {
  node: name,
  worker: name,
  ...withScript,
  within: z.literal("transaction").exactOptional(),
  /** As in the `by` of the key events that it caused. Absent if the node rejected the command. */
  step: count.exactOptional(),
  /** As in `by`. Absent if the node rejected the command, and up to 0.12.0. */
  connection: name.exactOptional(),
  /** When the worker sent the command. This field and those below are observed only in simulation. */
  sentAtMs: duration.exactOptional(),
  /** For a command outside any call: when the node had given the last reply that the worker had read by then. */
  heardUntilMs: ms.exactOptional(),
  /** The call that sent it, or each that may have. Empty if the code that sent it had outlived its call. */
  calls: names.exactOptional(),
};

/** A command of a user's lock on its key, whether or not it changed the key. */
const COMMAND_RUN = event("command-run", {
  ...sent,
  /** Absent if no single key is the lock. */
  resource: text.exactOptional(),
});

/**
 * Any other command of that lock, such as one on a queue of waiters, or PUBLISH. It is recorded only in simulation, and
 * only stories use it. It has no `reply` if it blocked; it is then recorded again if a push serves it.
 */
const SIDE_COMMAND_RUN = event("side-command-run", sent);

const healthyCall = z.array(strictObject(withScript)).readonly().exactOptional();

export const EVENT_SCHEMA = z.discriminatedUnion("kind", [
  ...WORKER_EVENTS,
  ...RESOURCE_EVENTS,
  ...NODE_EVENTS,
  COMMAND_RUN,
  SIDE_COMMAND_RUN,
  event("fault-applied", {
    ...fault,
    /** The `kind` of the planned fault, and its duration if it has one. Both are absent in older histories. */
    faultKind: name.exactOptional(),
    forMs: duration.exactOptional(),
    /** How long real servers needed to apply the fault. Its first effects can precede this event by that much. */
    tookMs: duration.exactOptional(),
  }),
  event("fault-healed", fault),
  event("worker-paused", {
    worker: name,
    /** The lab stopped a real process where it reads its sockets before it runs its overdue timers. */
    readsRepliesFirst: z.literal(true).exactOptional(),
  }),
  event("worker-resumed", { worker: name }),
  event("worker-suspended", { worker: name }),
  event("worker-killed", {
    worker: name,
    /** No fault killed it: the process started during an outage, and its own code gave up. */
    failedToStart: z.literal(true).exactOptional(),
  }),
  // The machine kept a process from running. The lab did not inject this, as it does `worker-paused` and `node-stalled`.
  event("process-stalled", {
    /** A worker or a service's instance, a server or proxy, or the lab's main thread. */
    role: z.enum(["worker", "server", "lab"]),
    /** The id of a worker, or else a name for people. */
    process: name,
    /** `run-queue`: one `thread` waited for a CPU. `stopped`: the whole process was stopped or frozen. */
    cause: z.enum(["run-queue", "stopped", "event-loop"]),
    thread: count.exactOptional(),
    /** Of the `forMs` from `atMs` on, it lost `lostMs` in all, and at most `longestMs` at once. */
    forMs: duration,
    lostMs: duration,
    longestMs: duration,
  }),
  event("servers-measured", {
    /** The number of server processes, which together use `memoryBytes`. */
    processes: count,
    memoryBytes: count,
  }),
  // The timeline of the scenario was done, or reached its `limitMs`.
  event("story-ended", { cause: z.enum(["done", "limit"]) }),
  event("run-ended", {
    /** Present if the simulation was aborted. */
    error: z.string().exactOptional(),
    /** How a simulated process failed. Absent up to 0.7.0. */
    failure: z.enum(["rejection", "exception", "leak", "other"]).exactOptional(),
    /** The coordinator broke a promise of safety that no other event shows. */
    isUnsafeCall: z.literal(true).exactOptional(),
    /** The package in whose timer an unhandled rejection began. */
    timerOf: z.string().exactOptional(),
    /** The `lossy-link` faults that dropped no message. Absent if there are none, and up to 0.16.0. */
    losslessFaults: names.exactOptional(),
  }),
]);

/** Every kind that a file may hold. */
export const EVENT_KINDS: ReadonlySet<string> = new Set(
  EVENT_SCHEMA.options.map((option) => option.shape.kind.value),
);

export const HEADER_SCHEMA = strictObject({
  version: z.literal(1),
  scenario: text,
  variant: text,
  backend: text,
  seed: text,
  /** ISO timestamp, for display only. */
  startedAt: text,
  nodes: names,
  workers: names,
  /** The system that stores the lock. Default: `redis`. */
  system: name.exactOptional(),
  /** Always present for Redis, as is `driftFactor`. For other systems, the defaults are a majority and 0. */
  quorum: z.int().min(1).exactOptional(),
  ttlMs: duration,
  nodeTimeoutMs: duration,
  driftFactor: z.number().min(0).exactOptional(),
  /** The longest pause between two attempts. */
  retryCapMs: duration,
  /** Whether the protected resource rejects old fencing tokens. */
  fencing: z.boolean(),
  /** The length of a quarantine. Present if the restart guard is on. */
  longestLifetimeMs: duration.exactOptional(),
  /** The clients have `heldLocks: "keep"`. */
  keepsHeldLocks: z.literal(true).exactOptional(),
  /** The plan evicts a key, and the clients take no new lock from such a node for `longestLifetimeMs`. */
  waitsAfterEviction: z.literal(true).exactOptional(),
  /** The plan makes a node's clock gain time, and the clients count no vote there until its keys would have expired. */
  waitsAfterClockGain: z.literal(true).exactOptional(),
  /** The tokens of all resources come from one sequence, so no two locks have the same one. */
  hasOneTokenSequence: z.literal(true).exactOptional(),
  /** The lock under test claims a restart guard of its own. */
  claimsRestartGuard: z.literal(true).exactOptional(),
  /** A user's lock sent a command such as INCR, on any key. Only real servers record this. */
  usesCounter: z.literal(true).exactOptional(),
  /** The lock has no key that names one owner, as with a sorted set. Only what its callers saw can be checked. */
  opaqueKeys: z.literal(true).exactOptional(),
  /** The lock was measured to let a rival in long before its key expires, so the expiry is not its lease. */
  keyOutlivesLease: z.literal(true).exactOptional(),
  /** What one node ran for each call of a user's lock before the run began, with no fault and no rival. Simulation only. */
  healthyCalls: strictObject({
    acquire: healthyCall,
    extend: healthyCall,
    release: healthyCall,
  }).exactOptional(),
  /** The error bound of node timestamps; 0 in simulation. */
  nodeStampUncertaintyMs: duration,
  /**
   * The error bound of worker timestamps; absent if all workers share a clock. Overlaps, and tokens or writes in the
   * wrong order, count only beyond twice this bound. A note reports a smaller overlap.
   */
  workerStampUncertaintyMs: duration.exactOptional(),
  /** How late a healthy process may be scheduled; 0 in simulation. */
  schedulingGraceMs: duration,
  /** The processes whose stalls could not be measured. */
  unwatched: names.exactOptional(),
  /** When the calm period of a chaos run began, or the run's end if it needed none. Absent up to 0.5.0. */
  calmFromMs: duration.exactOptional(),
  /**
   * `sections`: only enter and leave lines were observed, and the acquire events are derived from them. The `token` of a
   * line becomes `fencingToken`, and `fencing` says that every overlap was fenced. In a `chaos` run:
   * - `value` names the lease behind a section.
   * - `votes` is present if the section had no lease, or an invalid lease.
   * - `worker-finished` means that an instance exited, or that the lab stopped it.
   */
  evidence: z.literal("sections").exactOptional(),
})
  .superRefine((header, context) => {
    for (const field of ["quorum", "driftFactor"] as const) {
      if (isRedis(header) && header[field] === undefined) {
        context.addIssue({
          code: "custom",
          path: [field],
          message: 'is required unless "system" names a system other than redis',
        });
      }
    }
  })
  .refine(({ nodes, quorum = 0 }) => quorum <= nodes.length, {
    path: ["quorum"],
    error: "must be at most the number of nodes",
  });
