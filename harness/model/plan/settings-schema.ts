/** The schema of the settings. Their type is derived from it, and the manual prints its doc comments. */
import { z } from "zod";
import { strictObject } from "../strict-object.ts";

export const NODE_COUNT_MAX = 9;
export const DURATION_MAX_MS = 600_000;
/** Below this, the drift allowance and Redis' expiry precision leave no validity time. */
const TTL_MIN_MS = 10;
/** The longest fixed lease that schedules are scaled to. */
export const TTL_MAX_MS = 3_600_000;

const wholeMs = (minMs: number): z.ZodInt => z.int().min(minMs).max(DURATION_MAX_MS);

export const LOCK_KEY = z.union([z.string().min(1), z.array(z.string().min(1)).min(1).readonly()], {
  error: 'expected a pattern such as "lock:*", or a list of patterns',
});

/** Unknown names are refused: a misspelt setting would go unnoticed. */
export const SETTINGS_SCHEMA = strictObject({
  /** The number of nodes, 1 to 9, named A, B, C and so on. */
  nodeCount: z.int().min(1).max(NODE_COUNT_MAX),
  /** The votes that a lock needs; at least a majority. */
  quorum: z.int().min(1).max(NODE_COUNT_MAX),
  /** The TTL that the workers ask for. */
  ttlMs: z.int().min(TTL_MIN_MS).max(TTL_MAX_MS),
  /** How long a worker waits for one node's reply. */
  nodeTimeoutMs: wholeMs(1),
  /** The share of the TTL reserved for clock drift, 0 to 0.5. */
  driftFactor: z.number().min(0).max(0.5),
  /**
   * With `none`, a node restarts empty. Otherwise it has an append-only file, which it syncs every second
   * (`aof-everysec`) or after every command (`aof-always`).
   */
  persistence: z.enum(["none", "aof-everysec", "aof-always"]),
  /** Workers get fencing tokens, and the resource rejects older ones. If the lock has no tokens, the lab adds them. */
  fencing: z.boolean(),
  /** Reads carry a token too. Once a holder has read, the resource rejects the writes of earlier holders. */
  fenceReads: z.boolean(),
  /**
   * Where fencing tokens come from. `counter` is a separate server, and `replicated-counter` is such a server with a
   * lagging replica. With `node-counters`, each node counts, and a worker takes the highest number. With
   * `raised-counters`, the worker also writes that number back to the nodes. `quorum` is `fencing: true` of our
   * coordinator, and needs its restart guard.
   */
  tokenSource: z.enum(["counter", "replicated-counter", "node-counters", "raised-counters", "quorum"]),
  /** Asynchronous replicas per node, 0 to 5. */
  replicaCount: z.int().min(0).max(5),
  /** How much of the pause between two attempts is random, from 0 (none) to 1 (all of it). */
  retryJitter: z.number().min(0).max(1),
  /** Workers check their deadline just before they write. */
  checkBeforeWrite: z.boolean(),
  /** How long a killed node stays down. */
  restartAfterMs: wholeMs(0),
  /** A killed node also stays down until every key that it may have lost has expired. */
  delayedRestart: z.boolean(),
  /** How nodes become unreachable: they `refuse` connections, their links `lose` all traffic, or we `kill` them. */
  outage: z.enum(["refuse", "lose", "kill"]),
  /** Workers detect a suspended machine, as the coordinator does on Linux. */
  noticesSuspension: z.boolean(),
  /** Nodes allow CLIENT KILL, so a worker can end its broken connection before a late command arrives on it. */
  endsConnections: z.boolean(),
  /** A node that may have lost keys does not vote for the maximum TTL. */
  restartGuard: z.boolean(),
  /** The key of your own lock, such as `lock:*`, if several keys could be it. */
  lockKey: LOCK_KEY.exactOptional(),
  /** Measured: the lock's key lives far longer than its lease, as when the value holds the deadline. */
  keyOutlivesLease: z.literal(true).exactOptional(),
  /** Measured: a user's lock renews itself. */
  renewsItself: z.literal(true).exactOptional(),
  /** Measured: a user's lock has our restart guard, and its quarantine lasts this long. */
  quarantineMs: z.int().min(1).exactOptional(),
});

/** Some of the settings, as a scenario, a variant or the command line gives them. */
export const PARTIAL_SETTINGS_SCHEMA = SETTINGS_SCHEMA.partial();
