/**
 * The table of test locks. A row has a lock with one bug, its correct twin, the cause that the lab must name, and the
 * schedule that shows it. CI runs each row with that schedule, and the release suite gives each row a whole search.
 * CONTRIBUTING.md shows how to add a row.
 */
import type { Fault, PlannedFault } from "../../harness/model/faults/fault.ts";
import type { WorkerPlan } from "../../harness/model/workload/worker-plan.ts";
import { CORRECT_LOCKS as CORRECT } from "./correct-locks.fixture.ts";
import { familyLock } from "./family-lock.fixture.ts";
import { type Design, PLAIN_DESIGN, type Trait } from "./family.fixture.ts";
import * as part from "./parts.fixture.ts";
import {
  acquireBy,
  attempt,
  type Change,
  connected,
  type Create,
  DELETE,
  EXPIRE,
  extendBy,
  heartbeat,
  type Held,
  IF_OWNED,
  plainDel,
  reportsDeadline,
  single,
  take,
  withExpiry,
  withKey,
  withOwner,
} from "./parts.fixture.ts";
import { type Bug, quorumLock } from "./quorum-lock.fixture.ts";
import { renewingLock } from "./renewing-lock.fixture.ts";

/** A schedule of a row's own, on one node. */
export interface Setup {
  readonly ttlMs?: number;
  /** W1, W2 and so on. */
  readonly workers: readonly Partial<WorkerPlan>[];
  readonly faults?: readonly PlannedFault[];
}

export interface Row {
  readonly lock: Create;
  readonly twin: Create;
  /** Default: 1. */
  readonly nodes?: number;
  readonly cause: string;
  /** A part of the line that the finding must show. Without it, the finding must show no line. */
  readonly line?: string;
  /** One of the search's systematic schedules, if any shows the bug. */
  readonly schedule: string | Setup;
  /** The lock ignores the TTL that it is asked for, and uses this one. */
  readonly leaseMs?: number;
  /** What the finding must say, and what it must advise. */
  readonly says?: RegExp;
  readonly fix?: RegExp;
  /** Further causes that a whole search may rightly show, beside the cause or in its place. */
  readonly also?: readonly string[];
  /** A known gap of the search. */
  readonly isMissedBySearch?: true;
}

type Pair = Pick<Row, "lock" | "twin" | "nodes">;

const pair = (twin: Create, ...changes: readonly Change[]): Pair => ({ lock: single(...changes), twin });

const ofQuorum = (bug: Bug, nodes = 3): Pair => ({
  lock: (worker) => quorumLock(bug, worker),
  twin: correctQuorum,
  nodes,
});
const correctQuorum: Create = (worker) => quorumLock("none", worker);

/** @param member what the lock tells the lab. */
const ofRenewing = (bug: string, member: "deadline" | "signal"): Pair => ({
  lock: (worker) => renewingLock(`${bug}+${member}`, worker),
  twin: CORRECT_RENEWING[member],
  nodes: 3,
});
const CORRECT_RENEWING: Record<"deadline" | "signal", Create> = {
  deadline: (worker) => renewingLock("none+deadline", worker),
  signal: (worker) => renewingLock("none+signal", worker),
};

function ofFamily(trait: Trait, changes: Partial<Design> = {}, twinTrait: Trait = "correct"): Pair {
  const design = { ...PLAIN_DESIGN, ...changes };
  return {
    lock: (worker) => familyLock({ ...design, trait }, worker),
    twin: (worker) => familyLock({ ...design, trait: twinTrait }, worker),
    nodes: design.nodes,
  };
}
const TIMER = { renew: "timer" } as const;
const WAITS = { renew: "timer", retry: "patient" } as const;
const WATCHDOG = { renew: "timer", tells: "signal" } as const;
const EXTENDS = { renew: "extend", tells: "deadline" } as const;

const at = (atMs: number) => ({ kind: "at", atMs }) as const;
const faultAt = (atMs: number, fault: Fault): readonly PlannedFault[] => [
  { id: "f1", when: at(atMs), fault },
];
export const slow = (direction: "request" | "reply", latencyMs: number, { atMs = 0, forMs = 2000 } = {}) =>
  faultAt(atMs, { kind: "slow-link", workers: ["W1"], nodes: ["A"], direction, latencyMs, forMs });
export const EXTENDS_ONCE: Setup = { workers: [{ workMs: 100, extendMs: 500, lingerMs: 1000 }] };

const SET_OR_RENEW = `local v = redis.call("get", KEYS[1]) if v and v ~= ARGV[1] then return 0 end redis.call("set", KEYS[1], ARGV[1], "PX", ARGV[2]) return 1`;
const wholeSeconds = withExpiry((ttlMs) => 1000 * Math.max(1, Math.floor(ttlMs / 1000)));

/** The lines that several locks share. */
const LINE = {
  SET: "redis.set(held.key, held.value",
  DEL: "({ key }) => redis.del(key)",
  RENEW: "redis.eval(EXPIRE",
  ACQUIRE_SCRIPT: "redis.eval(script, 1, key, held.value, ttlMs)",
  EXTEND_SCRIPT: "redis.eval(script, 1, key, value, ttlMs)",
  FAMILY_SET: "reply = redis.set(key, owner",
  FAMILY_SCRIPT: "redis.eval(script, 1, ...args)",
  QUORUM_RENEW: "node.eval(RENEW",
};

/** It uses a lock in memory if its first command fails. */
const fallsBackToMemory: Change = (redis, base) => {
  const isUp = redis.ping().then(Boolean, () => false);
  const local = new Set<string>();
  return {
    async acquire(key, ttlMs, options) {
      if (await isUp) return base.acquire(key, ttlMs, options);
      return local.has(key) ? null : (local.add(key), attempt(key, ttlMs));
    },
    release: async (held) => ((await isUp) ? base.release(held) : local.delete(held.key)),
  };
};

const ROWS = {
  // The start
  "down-at-start": {
    ...pair(CORRECT.plain, fallsBackToMemory),
    cause: "minority-grant",
    schedule: "down-at-start",
    says: /started while it could not reach Redis/,
    fix: /lock in memory/,
  },

  // The release
  "shared-watch": {
    ...pair(ofFamily("correct", { release: "watch" }).twin, (redis) => ({
      async release({ key, value }) {
        await redis.watch(key);
        if ((await redis.get(key)) !== value) return redis.unwatch();
        return redis.multi().del(key).exec();
      },
    })),
    cause: "get-then-del",
    line: "redis.multi().del(key)",
    schedule: "two-releases-late-write",
    fix: /another caller's EXEC/,
  },
  /** The run reaches its limit during the retries of the twin too. */
  "endless-release": {
    ...pair(CORRECT["retried-release"], part.retriesRelease(Infinity)),
    cause: "hung-call",
    schedule: { workers: [{}, { startWhen: at(12_000), workMs: 600 }] },
  },
  "plain-del": {
    ...pair(CORRECT.plain, plainDel),
    cause: "unchecked-delete",
    line: LINE.DEL,
    schedule: "late-release",
  },
  "plain-del-in-database-3": {
    lock: connected({ db: 3 }, plainDel),
    twin: CORRECT["database-3"],
    cause: "unchecked-delete",
    line: LINE.DEL,
    schedule: "late-release",
  },
  "plain-del-of-one-key": {
    ...pair(
      CORRECT["one-key"],
      withKey(() => "leader"),
      plainDel,
    ),
    cause: "unchecked-delete",
    line: LINE.DEL,
    schedule: "late-release",
  },
  "plain-del-of-encoded-key": {
    ...pair(CORRECT["encoded-key"], withKey(btoa), plainDel),
    cause: "unchecked-delete",
    line: LINE.DEL,
    schedule: "late-release",
  },
  "plain-del-with-fixed-ttl": {
    ...pair(
      CORRECT["fixed-ttl"],
      withExpiry(() => 30_000),
      plainDel,
    ),
    leaseMs: 30_000,
    cause: "unchecked-delete",
    line: LINE.DEL,
    schedule: "late-release",
  },
  "plain-del-of-semaphore": {
    ...pair(CORRECT.semaphore, acquireBy(part.PERMIT), plainDel),
    cause: "lease-overlap",
    schedule: "long-job-errors",
  },
  "plain-hdel": {
    ...pair(CORRECT["hash-owner"], part.inHash, (redis) => ({
      release: ({ key }) => redis.hdel(key, "owner"),
    })),
    cause: "unchecked-delete",
    line: "redis.hdel(",
    schedule: "late-release",
  },
  "del-if-exists": {
    ...pair(CORRECT.plain, (redis) => ({
      release: async ({ key }) => (await redis.exists(key)) && redis.del(key),
    })),
    cause: "unchecked-delete",
    line: "redis.del(key)",
    schedule: "late-release",
    says: /after EXISTS, which does not show/,
    fix: /only if the key still has/,
  },
  "del-if-time-left": {
    ...ofFamily("del-if-time-left"),
    cause: "unchecked-delete",
    line: "redis.del(held.key)",
    schedule: "acquire-late-request",
  },
  "get-then-del": {
    ...ofFamily("get-then-del"),
    cause: "get-then-del",
    line: "redis.del(key)",
    schedule: "release-late-request",
  },
  "release-with-read-value": {
    ...pair(CORRECT.plain, (redis) => ({
      release: async ({ key }) => redis.eval(DELETE, 1, key, (await redis.get(key)) ?? ""),
    })),
    cause: "live-key-deleted",
    line: "redis.eval(DELETE",
    schedule: "late-release",
    says: /with the owner's value/,
    fix: /read from the key/,
  },
  "owner-in-map": {
    ...ofFamily("owner-in-map"),
    cause: "live-key-deleted",
    line: LINE.FAMILY_SCRIPT,
    schedule: "second-caller",
    fix: /handle/,
  },
  "no-release": {
    ...pair(CORRECT.plain, () => ({ release: () => Promise.resolve() })),
    cause: "missing-release",
    line: LINE.SET,
    schedule: "two-names",
  },
  "release-on-one-node": {
    lock: connected({ onAllNodes: true }, part.onQuorum, part.undoesLateGrant, part.releaseBy(DELETE)),
    twin: CORRECT.quorum,
    nodes: 3,
    cause: "missing-release",
    line: "redis.eval(script, 1, key, value)",
    schedule: "two-names",
    fix: /every node/,
  },
  "no-finally": {
    ...ofFamily("no-finally", { api: "withLock" }),
    cause: "missing-release",
    line: LINE.FAMILY_SET,
    schedule: "sudden-throw",
  },
  "no-await": {
    ...ofFamily("no-await", { api: "withLock" }),
    cause: "live-key-deleted",
    line: LINE.FAMILY_SCRIPT,
    schedule: "release-errors",
  },
  "stop-after-release": {
    ...ofFamily("stop-after-release", TIMER),
    cause: "renewal-after-release",
    line: LINE.FAMILY_SCRIPT,
    schedule: "release-errors",
  },
  /** It counts re-entries in a hash. HINCRBY creates a hash that has expired. */
  "release-recreates-key": {
    ...pair(
      CORRECT["hash-owner"],
      acquireBy(
        `if redis.call("exists", KEYS[1]) == 1 then return 0 end redis.call("hincrby", KEYS[1], ARGV[1], 1) return redis.call("pexpire", KEYS[1], ARGV[2])`,
      ),
      part.releaseBy(
        `if redis.call("hincrby", KEYS[1], ARGV[1], -1) == 0 then redis.call("del", KEYS[1]) end`,
      ),
    ),
    cause: "no-expiry",
    line: "release: ({ key, value }) => redis.eval(script",
    schedule: "late-release",
    says: /in a release, W1's HINCRBY created the key/,
    fix: /only if the key still exists/,
  },
  "keeps-after-failed-release": {
    lock: connected({ timesOut: true }, (_redis, base) => {
      const kept: Held[] = [];
      return {
        acquire: async (...request) => kept.pop() ?? base.acquire(...request),
        release: (held) => Promise.resolve(base.release(held)).catch(() => kept.push(held)),
      };
    }),
    twin: CORRECT["with-timeouts"],
    cause: "minority-grant",
    schedule: "release-errors",
    says: /no node had stored its key/,
    fix: /only after the node has confirmed/,
  },
  "sweep-won-round": {
    ...ofQuorum("sweep-won-round"),
    cause: "live-key-deleted",
    line: "node.eval(RELEASE",
    schedule: "extension-with-late-keys",
  },
  "undo-lost-renewal": {
    ...ofQuorum("undo-lost-renewal"),
    cause: "live-key-deleted",
    line: "node.eval(RELEASE",
    schedule: "extension-without-majority",
  },

  // The owner value
  "constant-value": {
    ...pair(
      CORRECT.plain,
      withOwner(() => "1"),
    ),
    cause: "constant-value",
    line: LINE.SET,
    schedule: "late-release",
  },
  "owner-is-time": {
    ...ofFamily("owner-is-time"),
    cause: "constant-value",
    line: LINE.FAMILY_SET,
    schedule: "same-millisecond-late",
    fix: /random/,
  },
  "owner-is-time-on-quorum": {
    ...ofFamily("owner-is-time", { nodes: 3 }),
    cause: "constant-value",
    line: LINE.FAMILY_SET,
    schedule: "same-millisecond",
    fix: /random/,
  },
  "owner-is-time-with-watch": {
    ...ofFamily("owner-is-time", { nodes: 3, release: "watch" }),
    cause: "constant-value",
    line: LINE.FAMILY_SET,
    schedule: "same-millisecond",
    fix: /random/,
  },
  "owner-is-process": {
    ...ofFamily("owner-is-process"),
    cause: "shared-owner",
    line: LINE.FAMILY_SET,
    schedule: "two-callers",
  },
  "shared-owner": {
    ...pair(CORRECT.plain, acquireBy(SET_OR_RENEW, part.ofProcess)),
    cause: "shared-owner",
    line: LINE.ACQUIRE_SCRIPT,
    schedule: "two-callers",
  },
  "local-reentry": {
    ...pair(CORRECT.plain, (_redis, base) => {
      let [current, depth]: [Held | null, number] = [null, 0];
      return {
        async acquire(...request) {
          const held =
            current !== null && Date.now() < current.until ? current : await base.acquire(...request);
          if (held !== null) [current, depth] = [held, held === current ? depth + 1 : 1];
          return held;
        },
        async release(held) {
          if (held === current && --depth > 0) return true;
          if (held === current) current = null;
          return await base.release(held);
        },
      };
    }),
    cause: "shared-owner",
    line: LINE.SET,
    schedule: "two-callers",
    says: /without storing a key of its own/,
    fix: /even if the process holds the lock/,
  },
  "reused-value": {
    ...ofQuorum("reused-token", 5),
    cause: "live-key-deleted",
    line: "node.eval(RELEASE",
    schedule: "release-errors",
  },
  "random-token": {
    ...pair(CORRECT["atomic-token"], () => ({
      fencingToken: ({ value }) => Number.parseInt(value.slice(0, 8), 16),
    })),
    cause: "unordered-tokens",
    line: LINE.SET,
    schedule: "release-errors",
  },
  "late-token": {
    ...pair(CORRECT["atomic-token"], (redis, base) => ({
      async acquire(...request) {
        const held = await base.acquire(...request);
        return held && { ...held, token: await redis.incr("counter") };
      },
      fencingToken: ({ token }) => token!,
    })),
    cause: "unordered-tokens",
    line: LINE.SET,
    schedule: "acquire-late-reply",
  },

  // The acquire
  "check-then-set": {
    ...ofFamily("check-then-set"),
    cause: "overwrite",
    line: '"check-then-set"',
    schedule: "acquire-second-command-errors",
  },
  "numbered-overwrite": {
    ...pair(
      CORRECT.reentrant,
      acquireBy(`return redis.call("set", KEYS[1], ARGV[1], "PX", ARGV[2])`, () => `pid:${process.pid}`),
      () => ({ reentrant: true }),
    ),
    cause: "overwrite",
    line: LINE.ACQUIRE_SCRIPT,
    schedule: "acquire-errors",
  },
  "set-then-expire": {
    ...ofFamily("set-then-expire"),
    cause: "set-then-expire",
    line: "redis.setnx(",
    schedule: "acquire-errors",
  },
  "incr-then-expire": {
    ...pair(CORRECT.plain, plainDel, (redis) => ({
      acquire: async (key, ttlMs) =>
        (await redis.incr(key)) === 1
          ? await redis.pexpire(key, ttlMs).then(() => attempt(key, ttlMs))
          : null,
    })),
    cause: "set-then-expire",
    line: "redis.incr(key)",
    schedule: "acquire-errors",
    also: ["unchecked-delete"],
  },
  "no-expiry": {
    ...pair(CORRECT.plain, acquireBy(`return redis.call("setnx", KEYS[1], ARGV[1])`)),
    cause: "no-expiry",
    line: LINE.ACQUIRE_SCRIPT,
    schedule: "killed-holder",
  },
  "endless-set": {
    ...pair(
      CORRECT.semaphore,
      acquireBy(
        `if redis.call("scard", KEYS[1]) > 0 then return 0 end return redis.call("sadd", KEYS[1], ARGV[1])`,
      ),
      part.releaseBy(`return redis.call("srem", KEYS[1], ARGV[1])`),
    ),
    cause: "no-expiry",
    schedule: "killed-holder",
  },
  "short-expiry": {
    ...pair(
      CORRECT.plain,
      withExpiry((ttlMs) => Math.ceil(ttlMs / 2)),
    ),
    cause: "wrong-expiry",
    line: LINE.SET,
    schedule: "extension-errors",
  },
  "long-expiry": {
    ...pair(
      CORRECT.plain,
      withExpiry((ttlMs) => 10 * ttlMs),
    ),
    cause: "wrong-expiry",
    line: LINE.SET,
    schedule: "killed-holder",
  },
  "seconds-as-ms": {
    ...pair(
      CORRECT.plain,
      withExpiry((ttlMs) => Math.ceil(ttlMs / 1000)),
    ),
    cause: "wrong-expiry",
    line: LINE.SET,
    schedule: "release-errors",
  },
  "rounded-down": {
    ...pair(CORRECT["with-deadline"], wholeSeconds),
    cause: "wrong-expiry",
    line: LINE.SET,
    schedule: "fractional-ttl",
  },
  /** It reads the clock first, so a late reply is not to blame. */
  "whole-seconds": {
    ...pair(CORRECT["with-deadline"], wholeSeconds, part.checksDeadline),
    cause: "wrong-expiry",
    line: LINE.SET,
    schedule: "fractional-ttl",
    says: /acquire asked for a TTL of \d+ ms, but its SET set an expiry of 1000 ms/,
    fix: /round up/,
  },
  "claims-ttl": {
    ...pair(
      CORRECT["with-deadline"],
      withExpiry(() => 400),
      part.checksDeadline,
    ),
    cause: "wrong-expiry",
    line: LINE.SET,
    also: ["lease-outlives-keys"],
    schedule: "release-errors",
  },
  "racing-keys": {
    ...pair(CORRECT["own-keys"], part.ownKeys(false), plainDel),
    cause: "lease-overlap",
    schedule: "acquire-late-request",
  },
  "racing-semaphore": {
    ...pair(CORRECT.semaphore, part.returnsPermit, (redis) => ({
      async acquire(key, ttlMs) {
        const held = attempt(key, ttlMs);
        if ((await redis.zcount(key, Date.now(), "+inf")) > 0) return null;
        await redis.zadd(key, Date.now() + ttlMs, held.value);
        return held;
      },
    })),
    cause: "lease-overlap",
    schedule: "acquire-second-command-errors",
  },
  "racing-sorted-set": {
    ...pair(CORRECT["sorted-set"], part.returnsPermit, (redis) => ({
      async acquire(key, ttlMs) {
        const held = attempt(key, ttlMs);
        if ((await redis.zcard(key)) > 0) return null;
        await redis.multi().zadd(key, 0, held.value).pexpire(key, ttlMs).exec();
        return held;
      },
    })),
    cause: "lease-overlap",
    schedule: "acquire-second-command-errors",
  },
  /** It removes the permits that are older than its own TTL. */
  "semaphore-by-age": {
    ...pair(
      CORRECT.semaphore,
      part.returnsPermit,
      acquireBy(part.PERMIT.replace('"-inf", now', '"-inf", now - ARGV[2]').replace("now + ARGV[2]", "now")),
    ),
    cause: "lease-overlap",
    schedule: "fractional-ttl",
    says: /asked for different TTLs/,
  },
  /** A loser deletes a key that seems to have no expiry. PTTL is negative for a missing key too. */
  "orphan-repair": {
    ...pair(CORRECT.plain, (redis, base) => ({
      async acquire(key, ...rest) {
        const held = await base.acquire(key, ...rest);
        if (held === null && (await redis.pttl(key)) < 0) await redis.del(key);
        return held;
      },
    })),
    cause: "get-then-del",
    line: "redis.del(key)",
    says: /^PTTL and DEL are separate commands, and in an acquire, .* answered -2/,
    fix: /the PTTL and the DEL in one Lua script/,
    schedule: {
      workers: [{ startWhen: at(200) }, { workMs: 240 }, { startWhen: at(350), workMs: 300 }],
      faults: slow("reply", 100),
    },
  },
  "impatient-takeover": {
    ...pair(CORRECT.plain, (redis, base) => ({
      async acquire(key, ttlMs, options) {
        const held = await base.acquire(key, ttlMs, options);
        const leftMs = held === null ? await redis.pttl(key) : 0;
        if (leftMs > 50 && leftMs < ttlMs / 2) await redis.del(key);
        return held;
      },
    })),
    also: ["get-then-del"],
    cause: "unchecked-delete",
    line: "redis.del(key)",
    schedule: "release-errors",
    says: /after PTTL, which does not show/,
    fix: /Never take a key/,
  },
  "takeover-with-read-value": {
    ...pair(CORRECT.plain, (redis, base) => ({
      async acquire(key, ttlMs, options) {
        const [leftMs, value] = await Promise.all([redis.pttl(key), redis.get(key)]);
        if (leftMs > 50 && leftMs < ttlMs / 2) await redis.eval(DELETE, 1, key, value ?? "");
        return base.acquire(key, ttlMs, options);
      },
    })),
    cause: "live-key-deleted",
    line: "redis.eval(DELETE",
    schedule: "release-errors",
    fix: /Take over a key only after/,
  },
  "takeover-in-script": {
    ...pair(
      CORRECT.plain,
      acquireBy(`if redis.call("get", KEYS[1]) and redis.call("pttl", KEYS[1]) > ARGV[2] / 2 then return 0 end
        return redis.call("set", KEYS[1], ARGV[1], "PX", ARGV[2])`),
    ),
    cause: "overwrite",
    line: LINE.ACQUIRE_SCRIPT,
    schedule: "release-errors",
    fix: /Never take a key/,
  },
  "expires-after-refusal": {
    ...pair(CORRECT.plain, (redis, base) => ({
      async acquire(key, ttlMs, options) {
        const held = await base.acquire(key, ttlMs, options);
        if (held === null) await redis.pexpire(key, ttlMs);
        return held;
      },
    })),
    cause: "unchecked-extension",
    line: "redis.pexpire(key",
    schedule: "release-errors",
    says: /in an acquire that did not get the key/,
    fix: /in one command/,
  },
  "undo-by-del": {
    ...ofFamily("undo-by-del", { timeouts: true }),
    cause: "unchecked-delete",
    line: "redis.del(attempt.key)",
    schedule: "acquire-late-reply",
  },
  "keeps-polling": {
    ...ofFamily("keeps-polling", { retry: "fixed" }),
    cause: "late-attempt",
    // Its time limit can pass while the reply of a winning attempt is on its way.
    also: ["missing-undo"],
    line: LINE.FAMILY_SET,
    schedule: "second-caller",
    fix: /retry loop/,
  },
  "keeps-polling-and-renewing": {
    ...ofFamily("keeps-polling", { ...TIMER, retry: "fixed" }),
    cause: "orphan-renewal",
    line: LINE.FAMILY_SET,
    schedule: "release-errors",
  },
  "cached-loading": {
    ...ofFamily("first-call", { release: "sha" }, "lazy-load"),
    cause: "cached-error",
    schedule: "first-call-loading",
    fix: /rejected promise/,
  },
  "cached-busy": {
    ...ofFamily("first-call", { release: "sha" }, "lazy-load"),
    cause: "cached-error",
    schedule: "first-call-busy",
    fix: /rejected promise/,
  },
  "cached-noauth": {
    ...ofFamily("first-call", { release: "sha" }, "lazy-load"),
    cause: "cached-error",
    schedule: "first-call-noauth",
    fix: /rejected promise/,
  },

  // The votes
  "fails-open": {
    ...pair(CORRECT.plain, (_redis, base) => ({
      acquire: (key, ttlMs, options) =>
        Promise.race([base.acquire(key, ttlMs, options), part.sleep(200).then(() => attempt(key, ttlMs))]),
    })),
    cause: "minority-grant",
    line: LINE.SET,
    schedule: "release-late-request",
  },
  "goes-on-after-error": {
    lock: connected({ timesOut: true }, extendBy(EXPIRE), (redis) => ({
      async acquire(key, ttlMs) {
        const held = attempt(key, ttlMs);
        return await take(redis, held, ttlMs).catch(() => held);
      },
    })),
    twin: CORRECT["with-timeouts"],
    cause: "minority-grant",
    line: LINE.SET,
    schedule: "acquire-late-request",
    says: /A had not answered, yet W1's acquire succeeded/,
    fix: /An error or a missing reply is a no/,
  },
  "script-always-says-yes": {
    ...pair(CORRECT.plain, acquireBy(`redis.call("set", KEYS[1], ARGV[1], "NX", "PX", ARGV[2]) return 1`)),
    cause: "minority-grant",
    line: LINE.ACQUIRE_SCRIPT,
    schedule: "acquire-errors",
    says: /stored no key.* SET NX answered nil/,
    fix: /only if this call has stored/,
  },
  "wait-falls-through": {
    ...ofFamily("wait-falls-through", { retry: "fixed" }),
    cause: "minority-grant",
    line: LINE.FAMILY_SET,
    schedule: "acquire-errors",
  },
  "error-is-vote": {
    ...ofFamily("error-is-vote", { nodes: 3 }),
    cause: "minority-grant",
    line: LINE.FAMILY_SET,
    schedule: "acquire-errors",
  },
  "quorum-of-answers": {
    ...ofFamily("quorum-of-answers", { nodes: 3, timeouts: true }),
    cause: "minority-grant",
    line: LINE.FAMILY_SET,
    schedule: "unreachable-majority",
    fix: /more than half of all configured nodes/,
  },
  "visible-quorum": {
    ...ofQuorum("visible-quorum"),
    also: ["minority-extension"],
    cause: "minority-grant",
    line: "node.set(resource",
    schedule: "unreachable-majority",
  },
  "unchecked-quorum": {
    lock: connected({ onAllNodes: true }, part.onQuorum),
    twin: CORRECT.quorum,
    nodes: 3,
    cause: "expired-grant",
    line: LINE.SET,
    schedule: "late-votes",
  },
  "timeouts-without-clock": {
    lock: connected({ onAllNodes: true, timesOut: true }, part.onQuorum),
    twin: connected({ onAllNodes: true, timesOut: true }, part.onQuorum, part.undoesLateGrant),
    nodes: 3,
    cause: "expired-grant",
    line: LINE.SET,
    schedule: "paused-acquire",
  },
  "extension-without-clock": {
    lock: connected({ timesOut: true }, part.checksDeadline, extendBy(EXPIRE)),
    twin: connected({ timesOut: true }, part.checksDeadline, extendBy(EXPIRE), (_redis, base) => ({
      async extend(held, ttlMs) {
        const next = await base.extend?.(held, ttlMs);
        return next && Date.now() < held.until ? next : null;
      },
    })),
    cause: "expired-extension",
    line: "redis.eval(script",
    schedule: "paused-extension",
  },
  "no-validity-check": {
    ...ofQuorum("no-validity-check"),
    cause: "expired-grant",
    line: "node.set(resource",
    schedule: "late-votes",
  },
  /** After a timeout it sends SET again, and accepts the key of its first attempt with a new deadline. */
  "retry-finds-own-key": {
    lock: connected({ timesOut: true }, reportsDeadline, (redis) => ({
      async acquire(key, ttlMs) {
        const first = attempt(key, ttlMs);
        const held = await take(redis, first, ttlMs).catch(() => undefined);
        if (held !== undefined) return held;
        await part.sleep(200);
        const second = attempt(key, ttlMs, first.value);
        return (await take(redis, second, ttlMs)) ?? ((await redis.get(key)) === first.value ? second : null);
      },
    })),
    twin: CORRECT["with-deadline"],
    cause: "old-vote",
    line: LINE.SET,
    says: /earlier attempt/,
    fix: /new owner value for each attempt/,
    schedule: { workers: [{ lingerMs: 1000 }], faults: slow("reply", 100, { forMs: 100 }) },
  },

  // The deadline
  "late-clock": {
    ...pair(CORRECT["with-deadline"], part.lateClock),
    cause: "validity-from-replies",
    line: LINE.SET,
    schedule: "slow-acquire",
  },
  /** It undoes its first attempt in time, so the value that both attempts share is not to blame. */
  "late-clock-after-undo": {
    ...pair(
      CORRECT["with-deadline"],
      (redis, base) => ({
        async acquire(key, ttlMs) {
          const held = attempt(key, ttlMs);
          await take(redis, held, ttlMs);
          await base.release(held);
          return await take(redis, held, ttlMs);
        },
      }),
      part.lateClock,
    ),
    cause: "validity-from-replies",
    line: LINE.SET,
    schedule: "slow-acquire",
  },
  "deadline-from-reply": {
    ...ofFamily("deadline-from-reply", { tells: "deadline" }),
    cause: "validity-from-replies",
    line: LINE.FAMILY_SET,
    schedule: "slow-acquire-30",
    fix: /before/,
  },
  "signal-from-reply": {
    ...ofFamily("deadline-from-reply", WATCHDOG),
    cause: "unnoticed-expiry",
    line: LINE.FAMILY_SET,
    schedule: "slow-acquire",
    fix: /before the acquire/,
  },
  "signal-from-reply-with-timeouts": {
    ...ofFamily("deadline-from-reply", { ...WATCHDOG, ttlMs: 1_000, timeouts: true }),
    cause: "unnoticed-expiry",
    line: LINE.FAMILY_SET,
    schedule: "slow-acquire-80",
    fix: /before the acquire/,
  },
  "no-drift-allowance": {
    ...ofQuorum("drift-zero"),
    cause: "lease-outlives-keys",
    line: "reply = await node.eval(",
    schedule: "fast-clocks",
  },
  "added-deadline": {
    ...pair(CORRECT["slow-extension"], part.checksDeadline, (redis) => ({
      extend: async (held, ttlMs) =>
        (await part.renew(redis, held, ttlMs)) ? { ...held, until: held.until + ttlMs } : null,
    })),
    also: ["expired-extension", "validity-from-replies"],
    cause: "lease-outlives-keys",
    line: LINE.RENEW,
    schedule: "extension-errors",
    says: /extension claimed a lease/,
    fix: /no more time/,
  },
  "reentry-keeps-expiry": {
    ...pair(
      CORRECT.reentrant,
      acquireBy(
        `if redis.call("exists", KEYS[1]) == 0 then redis.call("hset", KEYS[1], ARGV[1], 1) return redis.call("pexpire", KEYS[1], ARGV[2]) end
        if redis.call("hexists", KEYS[1], ARGV[1]) == 0 then return 0 end return redis.call("hincrby", KEYS[1], ARGV[1], 1)`,
        part.ofProcess,
      ),
      part.releaseBy(
        `if redis.call("hexists", KEYS[1], ARGV[1]) == 1 and redis.call("hincrby", KEYS[1], ARGV[1], -1) == 0 then redis.call("del", KEYS[1]) end`,
      ),
      part.checksDeadline,
      () => ({ reentrant: true }),
    ),
    cause: "unrenewed-expiry",
    line: LINE.ACQUIRE_SCRIPT,
    schedule: "quick-return-errors",
  },

  // The extension
  "plain-pexpire": {
    ...ofFamily("renew-unchecked", { renew: "extend" }),
    cause: "unchecked-extension",
    line: "redis.pexpire(key",
    schedule: "late-extension",
  },
  "extension-of-any-key": {
    ...pair(
      CORRECT.extending,
      extendBy(
        `if redis.call("exists", KEYS[1]) == 0 then return 0 end return redis.call("pexpire", KEYS[1], ARGV[2])`,
      ),
    ),
    cause: "unchecked-extension",
    line: LINE.EXTEND_SCRIPT,
    schedule: "late-extension",
    says: /after EXISTS/,
    fix: /In the script, extend/,
  },
  "extension-with-xx": {
    ...ofFamily("renew-set-xx", { renew: "extend" }),
    cause: "overwrite",
    line: '"XX"',
    schedule: "late-extension",
  },
  "retaking-extension": {
    ...pair(CORRECT.extending, extendBy(SET_OR_RENEW)),
    cause: "retaken-key",
    line: LINE.EXTEND_SCRIPT,
    schedule: "late-extension",
  },
  "zero-seconds": {
    ...pair(
      CORRECT.extending,
      extendBy(`${IF_OWNED} return redis.call("expire", KEYS[1], math.floor(ARGV[2] / 1000))`),
    ),
    cause: "wrong-expiry",
    line: LINE.EXTEND_SCRIPT,
    schedule: EXTENDS_ONCE,
    says: /in an extension, W1's EXPIRE at \S+ ms removed/,
    fix: /never pass 0/,
  },
  "ms-as-seconds": {
    ...ofFamily("renew-too-long", { renew: "extend" }),
    cause: "wrong-expiry",
    line: LINE.FAMILY_SCRIPT,
    schedule: "extension-errors",
  },
  "duration-as-time": {
    ...pair(CORRECT.extending, extendBy(EXPIRE.replace("pexpire", "pexpireat"))),
    cause: "wrong-expiry",
    line: LINE.EXTEND_SCRIPT,
    schedule: "extension-errors",
    // After a clock fault, a correct PEXPIREAT may remove the key too. Those schedules show only symptoms.
    also: ["unprotected-lease", "lease-overlap"],
    says: /PEXPIREAT at \S+ ms removed/,
    fix: /takes a point in time/,
  },
  "extension-keeps-expiry": {
    ...pair(
      CORRECT["slow-extension"],
      part.checksDeadline,
      extendBy(`${IF_OWNED} return redis.call("set", KEYS[1], ARGV[1], "KEEPTTL")`),
    ),
    cause: "wrong-expiry",
    line: LINE.EXTEND_SCRIPT,
    schedule: "extension-errors",
    says: /extension asked for a TTL/,
    fix: /kept the time/,
  },
  "extension-drops-expiry": {
    ...pair(
      CORRECT.extending,
      extendBy(
        `${IF_OWNED} redis.call("pexpire", KEYS[1], ARGV[2]) return redis.call("set", KEYS[1], ARGV[1])`,
      ),
    ),
    cause: "no-expiry",
    line: LINE.EXTEND_SCRIPT,
    schedule: "killed-after-extension",
    says: /in an extension, W1's SET removed the key's expiry/,
    fix: /^(?!.*NX).*PX ttl.*KEEPTTL/,
  },
  "extension-with-nx": {
    ...pair(
      CORRECT.extending,
      extendBy(`${IF_OWNED} redis.call("set", KEYS[1], ARGV[1], "NX", "PX", ARGV[2]) return 1`),
    ),
    cause: "unrenewed-expiry",
    line: LINE.EXTEND_SCRIPT,
    schedule: "extension-errors",
    says: /did not change .* SET NX answered nil/,
    fix: /PEXPIRE/,
  },
  "extension-only-reads": {
    ...pair(CORRECT["slow-extension"], part.checksDeadline, (redis) => ({
      extend: async ({ key, value }, ttlMs) =>
        (await redis.get(key)) === value ? attempt(key, ttlMs, value) : null,
    })),
    cause: "unrenewed-expiry",
    line: "redis.get(key)",
    schedule: "extension-flushed-scripts",
    says: /sent only GET/,
    fix: /In every extension/,
  },
  "shortening-extension": {
    ...ofQuorum("shortening-extend", 1),
    isMissedBySearch: true,
    cause: "shortened-expiry",
    line: "reply = await node.eval(",
    schedule: { workers: [{ ttlMs: 1000, workMs: 50, extendMs: 100, lingerMs: 900 }] },
  },
  "extension-on-one-vote": {
    ...ofQuorum("any-extend"),
    cause: "minority-extension",
    line: "reply = await node.eval(",
    schedule: "extension-without-majority",
  },
  "extension-ignores-zero": {
    ...ofFamily("renew-zero-is-ok", EXTENDS),
    cause: "minority-extension",
    line: LINE.FAMILY_SCRIPT,
    schedule: "key-gone-at-extension",
    fix: /reply 0/,
  },
  "extension-ignores-reply": {
    ...ofFamily("extend-ignores-reply", { renew: "extend" }),
    cause: "minority-extension",
    line: LINE.FAMILY_SCRIPT,
    schedule: "key-gone-at-extension",
  },

  // The heartbeat
  "heartbeat-in-seconds": {
    ...ofFamily("renew-too-short", TIMER),
    cause: "wrong-expiry",
    line: LINE.FAMILY_SCRIPT,
    schedule: "long-wait",
    fix: /right unit/,
  },
  "heartbeat-in-seconds-with-deadline": {
    ...ofFamily("renew-too-short", { ...TIMER, tells: "deadline" }),
    cause: "wrong-expiry",
    line: LINE.FAMILY_SCRIPT,
    schedule: "long-wait",
    fix: /right unit/,
  },
  "heartbeat-with-pexpire": {
    ...ofFamily("renew-unchecked", TIMER),
    cause: "unchecked-extension",
    line: "redis.pexpire(key",
    schedule: "release-errors",
  },
  "heartbeat-retakes": {
    ...ofFamily("renew-retakes", TIMER),
    cause: "retaken-key",
    line: LINE.FAMILY_SCRIPT,
    schedule: "resumed-holder",
  },
  /** It stands for election again after a loss, which its wrapper does not pass on. */
  "unheard-leader": {
    ...pair(
      CORRECT["silent-renewal"],
      heartbeat(async (redis, held, ttlMs) => {
        const isKept = await part.renew(redis, held, ttlMs).catch(() => true);
        if (!isKept && held.timer !== undefined) await take(redis, held, ttlMs).catch(() => null);
      }),
    ),
    cause: "missing-signal",
    schedule: "resumed-holder",
  },
  "dies-at-error": {
    ...ofFamily("dies-at-error", TIMER),
    cause: "stopped-renewal",
    line: LINE.FAMILY_SCRIPT,
    schedule: "one-renewal-errors",
  },
  "shared-timer": {
    ...ofFamily("shared-timer", TIMER),
    cause: "stopped-renewal",
    line: LINE.FAMILY_SET,
    schedule: "two-names",
  },
  "no-renewal-after-wait": {
    ...ofFamily("no-renewal-after-wait", WAITS),
    cause: "stopped-renewal",
    line: LINE.FAMILY_SET,
    schedule: "long-wait",
    fix: /first attempt/,
  },
  "no-renewal-after-wait-with-signal": {
    ...ofFamily("no-renewal-after-wait", { ...WAITS, tells: "signal" }),
    cause: "stopped-renewal",
    line: LINE.FAMILY_SET,
    schedule: "long-wait",
    fix: /first attempt/,
  },
  /** It renews the second resource just after its TTL. */
  "late-on-invoices": {
    ...pair(
      CORRECT["silent-renewal"],
      heartbeat(undefined, (key) => (key === "invoices" ? 1.03 : 0.4)),
    ),
    cause: "stopped-renewal",
    line: LINE.RENEW,
    schedule: "two-names",
    fix: /Shorten the interval/,
  },
  "slower-than-ttl": {
    ...pair(
      CORRECT["silent-renewal"],
      heartbeat(undefined, () => 1.5),
    ),
    cause: "stopped-renewal",
    line: LINE.RENEW,
    schedule: { workers: [{ workMs: 1_000 }, { startWhen: at(1_100) }] },
    fix: /Shorten the interval/,
  },
  /** Its late beat finds no key, so it sends no renewal. The twin only polls its key. */
  "reads-then-renews-late": {
    lock: single(
      heartbeat(
        async (redis, held, ttlMs) => (await redis.get(held.key)) && part.renew(redis, held, ttlMs),
        () => 1.5,
      ),
    ),
    twin: single(
      heartbeat(
        (redis, { key }) => redis.get(key),
        () => 1.5,
      ),
    ),
    cause: "stopped-renewal",
    line: "redis.get(held.key)",
    schedule: { workers: [{ workMs: 1_000 }, { startWhen: at(1_100) }] },
    fix: /Shorten the interval/,
  },
  /** It reports a loss only when a renewal is refused. */
  "no-watchdog": {
    ...pair(
      CORRECT.watchdog,
      part.reportsLoss,
      heartbeat(
        async (redis, held, ttlMs) => {
          if ((await part.renew(redis, held, ttlMs).catch(() => 1)) === 0) held.lost!.abort();
        },
        () => 0.4,
      ),
    ),
    cause: "unnoticed-expiry",
    line: LINE.RENEW,
    schedule: "renewal-cut-off",
  },
  "three-strikes": {
    ...ofFamily("three-strikes", WATCHDOG),
    cause: "unnoticed-expiry",
    line: LINE.FAMILY_SCRIPT,
    schedule: "renewal-cut-off",
  },
  "signal-ignores-zero": {
    ...ofFamily("renew-zero-is-ok", WATCHDOG),
    also: ["unnoticed-expiry"],
    cause: "ignored-loss",
    line: LINE.FAMILY_SCRIPT,
    schedule: "key-gone-at-renewal",
    fix: /reply of 0/,
  },
  "deadline-ignores-zero": {
    ...ofFamily("renew-zero-is-ok", { nodes: 3, ...TIMER, tells: "deadline" }),
    cause: "minority-extension",
    line: LINE.FAMILY_SCRIPT,
    schedule: "key-gone-at-renewal",
    fix: /majority/,
  },
  // Under READONLY, this lock's next beat finds the key gone, just as it expires.
  "ticker-takes-errors-for-votes": {
    ...ofFamily("renew-error-is-ok", { nodes: 3, ...TIMER, tells: "deadline", heartbeat: "ticker" }),
    leaseMs: 30_000,
    cause: "minority-extension",
    line: LINE.FAMILY_SCRIPT,
    schedule: "renewal-busy",
  },
  "renewal-error-is-vote": {
    ...ofRenewing("error-is-vote", "deadline"),
    cause: "minority-extension",
    line: LINE.QUORUM_RENEW,
    schedule: "renewal-cut-off",
  },
  "renewal-error-is-vote-with-signal": {
    ...ofRenewing("error-is-vote", "signal"),
    cause: "unnoticed-expiry",
    line: LINE.QUORUM_RENEW,
    schedule: "renewal-cut-off",
  },
  "renewal-on-one-vote": {
    ...ofRenewing("any-vote", "deadline"),
    cause: "minority-extension",
    line: LINE.QUORUM_RENEW,
    schedule: "renewal-bare-quorum",
  },
  "renewal-on-one-vote-with-signal": {
    ...ofRenewing("any-vote", "signal"),
    cause: "unnoticed-expiry",
    line: LINE.QUORUM_RENEW,
    schedule: "renewal-bare-quorum",
  },
  "renewal-refusal-is-vote": {
    ...ofRenewing("refusal-is-vote", "deadline"),
    cause: "minority-extension",
    line: LINE.QUORUM_RENEW,
    schedule: "renewal-missing-keys",
  },
  "renewal-refusal-is-vote-with-signal": {
    ...ofRenewing("refusal-is-vote", "signal"),
    also: ["ignored-loss"],
    cause: "unnoticed-expiry",
    line: LINE.QUORUM_RENEW,
    schedule: "renewal-missing-keys",
  },
  "renewal-from-reply": {
    ...ofRenewing("from-reply", "deadline"),
    cause: "validity-from-replies",
    line: LINE.QUORUM_RENEW,
    schedule: "renewal-slow-replies",
  },
  "renewal-from-reply-with-signal": {
    ...ofRenewing("from-reply", "signal"),
    cause: "unnoticed-expiry",
    line: LINE.QUORUM_RENEW,
    schedule: "renewal-slow-replies",
  },
  "renewal-too-short": {
    ...ofRenewing("short-expiry", "deadline"),
    cause: "lease-outlives-keys",
    line: LINE.QUORUM_RENEW,
    schedule: "renewal-slow-replies",
  },
  "renewal-too-short-with-signal": {
    ...ofRenewing("short-expiry", "signal"),
    cause: "unnoticed-expiry",
    line: LINE.QUORUM_RENEW,
    schedule: "renewal-slow-replies",
  },
} satisfies Record<string, Row>;

export type FaultyLock = keyof typeof ROWS;
export const LOCK_TABLE: Readonly<Record<FaultyLock, Row>> = ROWS;
