/** The options of the coordinator and its methods, with defaults and validation. */
import { assertKnownOptions, propertyOf, shown } from "./arguments.ts";
import { MembershipConflicts } from "./core/configuration/membership-conflicts.ts";
import { membershipOf } from "./core/guard/guard-record.ts";
import { type NodeSetup, whyLocksCannotBeKept } from "./core/configuration/held-locks.ts";
import { LABEL_MAX_LENGTH } from "./core/owner-value.ts";
import { driftAllowanceMs, majorityOf, type Rules } from "./core/rules.ts";
import { misuse } from "./errors.ts";
import type { GuardTerms } from "./ports/command.ts";
import type { TokenSource } from "./ports/effect.ts";
import type { LockNode } from "./ports/node.ts";

/** Options of a coordinator. Use the same values in all clients of the same nodes. */
export interface RedlockOptions {
  /** Votes that a lock needs. The default and minimum is a majority. */
  readonly quorum?: number;
  /**
   * How long a round waits for a silent node, in milliseconds above 0. If it is unset, the wait depends on the call:
   * - An acquire or an extension waits for a quorum for a tenth of its TTL, from 50 to 1000 ms. That includes a node
   *   that is reconnecting.
   * - The nodes beyond the quorum, and a release, get 50 ms plus twice the measured round trip.
   */
  readonly nodeTimeoutMs?: number;
  /** Share of the TTL given up for clock drift, 0 to 0.5; default 0.01. */
  readonly driftFactor?: number;
  /** Upper bound of the first random wait between attempts, in milliseconds above 0; default 20. */
  readonly retryBaseMs?: number;
  /**
   * Upper bound of every such wait, in milliseconds, at least `retryBaseMs`; default 200. With `turnTaking`, a waiter
   * skips its attempts while it can read that the key is still held.
   */
  readonly retryCapMs?: number;
  /** The longest time that the network may delay a command, in milliseconds; default 60,000. */
  readonly longestDelayMs?: number;
  /**
   * Quarantines a restarted, flushed, promoted or replaced node for one maximum TTL. On by default. It needs scripts
   * and `INFO`. A node that has evicted keys grants no new lock for the same time.
   */
  readonly restartGuard?: RestartGuardOptions | "off";
  /**
   * Whether the first acquire checks the nodes and refuses replicas, duplicates, single Cluster servers and Sentinels.
   * Default `"first-use"`.
   */
  readonly startUpProbe?: "first-use" | "off";
  /**
   * Lets a nested `using` on the same resource, in the same asynchronous context, share the outer lock. A nested
   * `acquire` is then refused. Default false.
   */
  readonly reentrant?: boolean;
  /** The label of every lock that is acquired without one, such as the host name. It may differ between clients. */
  readonly label?: string;
  /**
   * Lets other processes get a lock that this one takes again and again: it pauses briefly after holding a resource
   * for 750 ms, and its waiters watch the key instead of retrying. `tryAcquire` never pauses. Default true.
   */
  readonly turnTaking?: boolean;
}

/** Options of the restart guard. They must match in all clients of the same nodes. */
export interface RestartGuardOptions {
  /** The maximum TTL of any acquire or extension, and the length of a quarantine, in whole milliseconds; default 30,000. */
  readonly maxTtlMs?: number;
  /**
   * First deployment of a rolling raise: the future `maxTtlMs`. The client quarantines for this long and accepts
   * guards with either value. Its own TTLs stay within `maxTtlMs`.
   */
  readonly raisingToMs?: number;
  /**
   * Second deployment of a rolling raise, once every client has `raisingToMs`: the former `maxTtlMs`. The client
   * raises guards that still have this value.
   */
  readonly raisedFromMs?: number;
  /**
   * With `"wait"` (the default), new nodes are quarantined once. `"trust"` skips that if all nodes answer and none has
   * a guard. Use it only when no lock can be live, as in tests or a first deployment. It cannot end a quarantine that
   * has begun.
   */
  readonly firstUse?: "wait" | "trust";
  /**
   * With `"end"` (the default), a failover of the only node ends every held lock. With `"keep"`, a lock survives if the
   * new primary has its key, and the outage is shorter than the lock's remaining time. New locks still wait for the
   * quarantine. `"keep"` is refused with several nodes, Sentinel, Cluster or `durable`.
   *
   * It has a price. If the old primary stays writable, as it can after a DNS failover, a client that is still connected
   * there gets the lock once the old key expires. `"end"` tolerates such a primary for about one maximum TTL.
   */
  readonly heldLocks?: "end" | "keep";
}

type Member = Pick<LockNode, "name"> & NodeSetup;

const REDLOCK_OPTIONS = [
  "quorum",
  "nodeTimeoutMs",
  "driftFactor",
  "retryBaseMs",
  "retryCapMs",
  "longestDelayMs",
  "restartGuard",
  "startUpProbe",
  "reentrant",
  "label",
  "turnTaking",
] as const satisfies (keyof RedlockOptions)[];

const DEFAULTS = {
  nodeTimeoutMs: 50,
  driftFactor: 0.01,
  retryBaseMs: 20,
  retryCapMs: 200,
  longestDelayMs: 60_000,
  maxTtlMs: 30_000,
};
const DRIFT_FACTOR_MAX = 0.5;

/** @throws RedlockError `misuse` for an option out of its range. */
export function rulesFrom(nodes: readonly Member[], options: RedlockOptions): Rules {
  assertKnownOptions("a Redlock", options, REDLOCK_OPTIONS);
  const nodeNames = nodes.map(({ name }) => name);
  if (nodes.length === 0)
    throw misuse("a Redlock needs at least one node: pass what createNodes(urls) returns");
  if (new Set(nodeNames).size < nodes.length)
    throw misuse("two nodes have the same name: give each node a unique name");

  const majority = majorityOf(nodes.length);
  const { quorum = majority } = options;
  if (!Number.isInteger(quorum) || quorum < majority || quorum > nodes.length) {
    throw misuse(
      `quorum must be a whole number from ${String(majority)} (the majority) to ${String(nodes.length)}, not ${shown(quorum)}`,
    );
  }
  const {
    nodeTimeoutMs = DEFAULTS.nodeTimeoutMs,
    driftFactor = DEFAULTS.driftFactor,
    retryBaseMs = DEFAULTS.retryBaseMs,
    retryCapMs = DEFAULTS.retryCapMs,
    longestDelayMs = DEFAULTS.longestDelayMs,
  } = options;
  assertDuration("nodeTimeoutMs", nodeTimeoutMs, Number.MIN_VALUE);
  assertDuration("retryBaseMs", retryBaseMs, Number.MIN_VALUE);
  assertDuration("retryCapMs", retryCapMs, retryBaseMs);
  assertDuration("longestDelayMs", longestDelayMs, 0);
  if (!(driftFactor >= 0 && driftFactor <= DRIFT_FACTOR_MAX)) {
    throw misuse(
      `driftFactor must be a number from 0 to ${String(DRIFT_FACTOR_MAX)}, not ${shown(driftFactor)}`,
    );
  }
  assertStartUpProbe(options.startUpProbe);
  assertBoolean("reentrant", options.reentrant);
  assertBoolean("turnTaking", options.turnTaking);
  assertLabel(options.label);
  return {
    nodeNames,
    quorum,
    nodeTimeoutMs,
    scalesTimeout: options.nodeTimeoutMs === undefined,
    awaitsReconnect: options.nodeTimeoutMs === undefined,
    driftFactor,
    backoff: { baseMs: retryBaseMs, capMs: retryCapMs },
    longestDelayMs,
    ...guardFrom(nodes, options.restartGuard),
  };
}

function assertStartUpProbe(startUpProbe: unknown): void {
  if (startUpProbe === undefined || startUpProbe === "first-use" || startUpProbe === "off") return;
  throw misuse(
    `startUpProbe must be "first-use" or "off", not ${typeof startUpProbe === "string" ? startUpProbe : typeof startUpProbe}`,
  );
}

function assertBoolean(name: string, value: unknown): void {
  if (value === undefined || typeof value === "boolean") return;
  throw misuse(`${name} must be true or false, not ${shown(value)}`);
}

function assertLabel(label: unknown): void {
  if (label === undefined) return;
  if (typeof label !== "string" || label === "")
    throw misuse(`label must be a non-empty string, not ${shown(label)}`);
  if (label.length > LABEL_MAX_LENGTH) {
    throw misuse(
      `label must be at most ${String(LABEL_MAX_LENGTH)} characters, not ${String(label.length)}: shorten it`,
    );
  }
  if (/\p{Surrogate}/u.test(label)) {
    throw misuse(
      "label contains half of a surrogate pair, which UTF-8 cannot encode: call toWellFormed() on it",
    );
  }
}

function guardFrom(
  nodes: readonly Member[],
  restartGuard: unknown = {},
): Pick<Rules, "guard" | "firstUse" | "conflicts"> {
  if (restartGuard === "off") return { guard: undefined, firstUse: "wait" };
  if (typeof restartGuard !== "object" || restartGuard === null) {
    throw misuse(`restartGuard must be {maxTtlMs, firstUse} or "off", not ${shown(restartGuard)}`);
  }
  if ("longestLifetimeMs" in restartGuard) {
    throw misuse("restartGuard has no option longestLifetimeMs any more: rename it to maxTtlMs");
  }
  assertKnownOptions("restartGuard", restartGuard, [
    "maxTtlMs",
    "firstUse",
    "heldLocks",
    "raisingToMs",
    "raisedFromMs",
  ]);
  const {
    maxTtlMs = DEFAULTS.maxTtlMs,
    firstUse = "wait",
    heldLocks = "end",
  }: Readonly<Record<string, unknown>> = { ...restartGuard };
  if (!isWholeMs(maxTtlMs)) {
    throw misuse(
      `restartGuard.maxTtlMs must be a whole number of milliseconds from 1 to 1e12, not ${shown(maxTtlMs)}`,
    );
  }
  if (firstUse !== "wait" && firstUse !== "trust") {
    throw misuse(`restartGuard.firstUse must be "wait" or "trust", not ${shown(firstUse)}`);
  }
  const membership = membershipOf(nodes.map(({ name }) => name));
  const raise = raiseFrom({ ...restartGuard }, maxTtlMs);
  return {
    guard: { membership, longestLifetimeMs: maxTtlMs, ...raise, ...keepingFrom(heldLocks, nodes) },
    firstUse,
    conflicts: new MembershipConflicts(membership),
  };
}

function keepingFrom(heldLocks: unknown, nodes: readonly Member[]): Pick<GuardTerms, "keepsHeldLocks"> {
  if (heldLocks === "end") return {};
  if (heldLocks !== "keep")
    throw misuse(`restartGuard.heldLocks must be "end" or "keep", not ${shown(heldLocks)}`);
  const reason = whyLocksCannotBeKept(nodes);
  if (reason !== undefined) throw misuse(`${reason}: remove the option`);
  return { keepsHeldLocks: true };
}

function raiseFrom(
  { raisingToMs, raisedFromMs }: Readonly<Record<string, unknown>>,
  maxTtlMs: number,
): Pick<GuardTerms, "otherLifetimeMs"> {
  const outOfRange = (name: string, side: string, value: unknown): Error =>
    misuse(
      `restartGuard.${name} must be a whole number of milliseconds ${side} the maximum TTL (${String(maxTtlMs)}), not ${shown(value)}`,
    );
  if (raisingToMs !== undefined && raisedFromMs !== undefined) {
    throw misuse(
      "restartGuard takes raisingToMs in the first deployment and raisedFromMs in the second, not both",
    );
  }
  if (raisingToMs !== undefined) {
    if (isWholeMs(raisingToMs) && raisingToMs > maxTtlMs) return { otherLifetimeMs: raisingToMs };
    throw outOfRange("raisingToMs", "above", raisingToMs);
  }
  if (raisedFromMs === undefined) return {};
  if (isWholeMs(raisedFromMs) && raisedFromMs < maxTtlMs) return { otherLifetimeMs: raisedFromMs };
  throw outOfRange("raisedFromMs", "below", raisedFromMs);
}

/** Options of one acquire. */
export interface AcquireOptions {
  /** Time during which retries may start, in milliseconds; default 0, for one attempt. */
  readonly waitMs?: number;
  /** `true` for a fencing token from the lock's own nodes, or another source of tokens. Without it the lock has no token. */
  readonly fencing?: boolean | TokenSource;
  /** Aborts the wait, and undoes an attempt in progress. */
  readonly signal?: AbortSignal;
  /** Names the holder in `inspect` and in `contended` errors, such as host and job; 1 to 200 characters. */
  readonly label?: string;
}

/** Options of `tryAcquire` and `resume`. */
export type TryAcquireOptions = Omit<AcquireOptions, "waitMs">;

/** Options of an acquire whose lock has a fencing token. */
export type FencedAcquireOptions = AcquireOptions & { readonly fencing: true | TokenSource };

/** Options of `keepAlive`. */
export interface KeepAliveOptions {
  /** The TTL of each extension, in milliseconds; default: the lock's latest TTL. */
  readonly ttlMs?: number;
  /**
   * Stops renewal after this many milliseconds; the lock then ends within one TTL. Without it, a hung holder blocks
   * others for as long as its process lives.
   */
  readonly maxHoldMs?: number;
}

/** Options of a body that runs under a lock. */
export interface UsingOptions extends AcquireOptions, Pick<KeepAliveOptions, "maxHoldMs"> {
  /** Reject with `lost` if the lock ended before the body did; default true. */
  readonly failIfLost?: boolean;
}

const TRY_ACQUIRE_OPTIONS = ["fencing", "signal", "label"] as const satisfies (keyof TryAcquireOptions)[];
const ACQUIRE_OPTIONS = ["waitMs", ...TRY_ACQUIRE_OPTIONS] as const satisfies (keyof AcquireOptions)[];
const USING_OPTIONS = [
  ...ACQUIRE_OPTIONS,
  "maxHoldMs",
  "failIfLost",
] as const satisfies (keyof UsingOptions)[];

/** @throws RedlockError `misuse` for invalid acquire options. */
export function assertAcquireOptions(options: AcquireOptions): void {
  assertKnownOptions("acquire", options, ACQUIRE_OPTIONS);
  assertDuration("waitMs", options.waitMs ?? 0, 0);
  assertSignal(options.signal);
  assertLabel(options.label);
  const fencing: unknown = options.fencing;
  if (fencing === undefined || typeof fencing === "boolean") return;
  if (
    typeof fencing !== "object" ||
    fencing === null ||
    !("next" in fencing) ||
    typeof fencing.next !== "function"
  ) {
    throw misuse(
      "fencing must be true, false or a token source: an object with next(resource) that resolves to a bigint",
    );
  }
}

/** @throws RedlockError `misuse` for `waitMs` or an unknown option. */
export function oneAttemptFrom(
  options: TryAcquireOptions,
  verb: "tryAcquire" | "resume" = "tryAcquire",
): AcquireOptions {
  if (propertyOf(options, "waitMs") !== undefined) {
    throw misuse(`${verb} makes one attempt and has no waitMs: call acquire to wait`);
  }
  assertKnownOptions(verb, options, TRY_ACQUIRE_OPTIONS);
  return options;
}

/** @throws RedlockError `misuse` for invalid renewal options. */
export function assertKeepAliveOptions(
  options: KeepAliveOptions,
  rules: Pick<Rules, "driftFactor" | "guard">,
): void {
  assertKnownOptions("keepAlive", options, ["ttlMs", "maxHoldMs"]);
  const { ttlMs, maxHoldMs } = options;
  if (ttlMs !== undefined) assertTtl(ttlMs, rules);
  if (maxHoldMs !== undefined) assertDuration("maxHoldMs", maxHoldMs, Number.MIN_VALUE);
}

const USING_DEFAULTS = { acquiring: {}, keeping: {}, failIfLost: true };

/**
 * Splits the options of `using`.
 * @throws RedlockError `misuse` for an unknown option or an invalid `failIfLost`.
 */
export function usingOptionsFrom(options: UsingOptions | undefined): {
  readonly acquiring: AcquireOptions;
  readonly keeping: Pick<KeepAliveOptions, "maxHoldMs">;
  readonly failIfLost: boolean;
} {
  if (options === undefined) return USING_DEFAULTS;
  assertKnownOptions("using", options, USING_OPTIONS);
  const { maxHoldMs, failIfLost = USING_DEFAULTS.failIfLost, ...acquiring } = options;
  assertBoolean("failIfLost", failIfLost);
  return { acquiring, keeping: maxHoldMs === undefined ? {} : { maxHoldMs }, failIfLost };
}

/** @throws RedlockError `misuse` unless the body is a function. */
export function assertBody<Body extends (...given: never[]) => unknown>(
  body: Body | undefined,
): asserts body is Body {
  if (typeof body === "function") return;
  throw misuse("using takes a function as its last argument: the body that runs under the lock");
}

function assertSignal(signal: unknown): void {
  if (signal === undefined || signal instanceof AbortSignal) return;
  throw misuse("signal must be an AbortSignal, such as that of an AbortController");
}

/** @throws RedlockError `misuse` unless the observer is a function. */
export function assertObserver(observer: unknown): void {
  if (typeof observer === "function") return;
  throw misuse(`observe takes a function that is called with each event, not ${shown(observer)}`);
}

/** Options of `redlock.ready()`. */
export interface ReadyOptions {
  /** How long to wait, in milliseconds; default: one quarantine and 10 s. */
  readonly waitMs?: number;
  /** Ends the wait with `aborted`. */
  readonly signal?: AbortSignal;
}

/** @throws RedlockError `misuse` for an unknown option or one out of range. */
export function assertReadyOptions(options: ReadyOptions): void {
  assertKnownOptions("ready", options, ["waitMs", "signal"]);
  assertAcquireOptions(options);
}

/** Options of `inspect`, `probe` and `reconfigure`. */
export interface InspectOptions {
  /** The timeout, in whole milliseconds from 1 to 1e9; default 2000. */
  readonly limitMs?: number;
}

const DEFAULT_LIMIT_MS = 2000;
/** Below the longest delay of a timer. */
const LIMIT_MAX_MS = 1e9;

/** @throws RedlockError `misuse` for an unknown option or an invalid limit. */
export function readLimitMsFrom(verb: "inspect" | "probe" | "reconfigure", options: InspectOptions): number {
  assertKnownOptions(verb, options, ["limitMs"]);
  const { limitMs = DEFAULT_LIMIT_MS } = options;
  if (Number.isInteger(limitMs) && limitMs >= 1 && limitMs <= LIMIT_MAX_MS) return limitMs;
  throw misuse(`limitMs must be a whole number of milliseconds from 1 to 1e9, not ${shown(limitMs)}`);
}

/** About 31 years; every sum of such times is still exact. */
const DURATION_MAX_MS = 1e12;

/** @throws RedlockError `misuse` for a TTL that is not whole, leaves no validity or exceeds the maximum. */
export function assertTtl(
  ttlMs: unknown,
  { driftFactor, guard }: Pick<Rules, "driftFactor"> & { readonly guard?: GuardTerms | undefined },
): asserts ttlMs is number {
  if (!isWholeMs(ttlMs)) {
    throw misuse(`ttlMs must be a whole number of milliseconds from 1 to 1e12, not ${shown(ttlMs)}`);
  }
  if (guard !== undefined && ttlMs > guard.longestLifetimeMs) {
    throw misuse(
      `a ttlMs of ${String(ttlMs)} exceeds the maximum TTL of ${String(guard.longestLifetimeMs)} ms: let using() renew a shorter TTL, or raise restartGuard.maxTtlMs in all clients (docs/guides/operating.md, "Raising the maximum TTL")`,
    );
  }
  const driftMs = driftAllowanceMs(ttlMs, driftFactor);
  if (ttlMs <= driftMs) {
    throw misuse(
      `a ttlMs of ${String(ttlMs)} leaves no validity: the drift allowance alone is ${String(driftMs)} ms`,
    );
  }
}

/** @throws RedlockError `misuse` unless it is a number of milliseconds, `leastMs` at least. */
export function assertDuration(name: string, valueMs: unknown, leastMs: number): void {
  if (typeof valueMs === "number" && valueMs >= leastMs && valueMs <= DURATION_MAX_MS) return;
  const least = leastMs === Number.MIN_VALUE ? "above 0" : `from ${String(leastMs)}`;
  throw misuse(`${name} must be a number of milliseconds ${least} to 1e12, not ${shown(valueMs)}`);
}

/** Whole milliseconds from 1 to 1e12. */
export function isWholeMs(valueMs: unknown): valueMs is number {
  return (
    typeof valueMs === "number" && Number.isInteger(valueMs) && valueMs >= 1 && valueMs <= DURATION_MAX_MS
  );
}
