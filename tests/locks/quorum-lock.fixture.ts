/** A Redlock client on ioredis, as a user would write it, with one selectable bug. */
import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import type { LockUnderTest, WorkerUnderTest } from "../../harness/execution/clients/lock-under-test.ts";

/** Names shared with a mutant mean the same bug. */
export const BUGS = [
  "none",
  "no-validity-check",
  "start-after-quorum",
  "wall-clock",
  "drift-zero",
  "no-undo",
  "undo-only-yes-votes",
  "undo-without-kill",
  "plain-del",
  "get-then-del",
  "reused-token",
  "idempotent-without-refresh",
  "visible-quorum",
  "no-per-node-timeout",
  "vote-deadlock-on-even-n",
  "resend-on-reconnect",
  "any-extend",
  "extend-without-compare",
  "shortening-extend",
  "undo-lost-renewal",
  "sweep-won-round",
  "re-seed-by-plain-set",
  "uptime-quarantine",
  "no-quarantine",
  "bare-pexpire",
  "setnx-then-pexpire",
  "constant-value",
  "evalsha-only",
] as const;

export type Bug = (typeof BUGS)[number];

interface Held {
  readonly resource: string;
  readonly value: string;
  readonly untilMs: number;
}

const ifOwner = (body: string) =>
  `if redis.call("get", KEYS[1]) == ARGV[1] then ${body} return 1 end return 0`;
const EXPIRE = `redis.call("pexpire", KEYS[1], ARGV[2])`;
const RELEASE = ifOwner(`redis.call("del", KEYS[1])`);
const RAISE = ifOwner(`if redis.call("pttl", KEYS[1]) < tonumber(ARGV[2]) then ${EXPIRE} end`);
/** An undo is repeated after these delays, because a SET on a broken connection may still arrive. */
const REPEATS_MS = [100, 300, 1200];

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
const field = (info: string, name: string) => new RegExp(`${name}:(\\w+)`).exec(info)?.[1];

export async function quorumLock(
  bug: Bug,
  { urls, nodeTimeoutMs, driftFactor }: WorkerUnderTest,
): Promise<LockUnderTest<Held>> {
  const resends = bug === "resend-on-reconnect";
  const nodes = urls.map((url) =>
    new Redis(url, {
      ...(bug === "no-per-node-timeout" ? {} : { commandTimeout: nodeTimeoutMs }),
      enableOfflineQueue: false,
      autoResendUnfulfilledCommands: resends,
      maxRetriesPerRequest: resends ? null : 0,
      retryStrategy: () => 50,
    }).on("error", () => undefined),
  );
  await Promise.all(nodes.map((node) => new Promise((ready) => node.once("ready", ready))));
  const [releaseSha] =
    bug === "evalsha-only" ? await Promise.all(nodes.map((node) => node.script("LOAD", RELEASE))) : [];
  const servers = new Map<Redis, { runId: string | undefined; sinceMs: number }>();
  const timers: NodeJS.Timeout[] = [];
  const later = (ms: number, act: () => Promise<unknown>) =>
    timers.push(setTimeout(() => void act().catch(() => 0), ms));
  const now = () => (bug === "wall-clock" ? Date.now() : performance.now());
  const deadline = (ttlMs: number) => now() + ttlMs * (bug === "drift-zero" ? 1 : 1 - driftFactor) - 2;
  const majority = () =>
    Math.floor(nodes.filter(({ status }) => bug !== "visible-quorum" || status === "ready").length / 2) + 1;

  /** Resolves as soon as the round is decided. `yes` keeps growing afterwards. */
  function round(ask: (node: Redis) => Promise<unknown>, quorum = majority()) {
    const yes = new Set<Redis>();
    const losesAt = bug === "vote-deadlock-on-even-n" ? quorum : nodes.length - quorum + 1;
    let noCount = 0;
    return new Promise<{ isWon: boolean; yes: Set<Redis> }>((resolve) => {
      for (const node of nodes) {
        void ask(node)
          .catch(() => 0)
          .then((reply) => {
            if (reply === "OK" || reply === 1) yes.add(node);
            else noCount += 1;
            if (yes.size >= quorum || noCount >= losesAt) resolve({ isWon: yes.size >= quorum, yes });
          });
      }
    });
  }

  async function remove(node: Redis, { resource, value }: Held) {
    if (bug === "plain-del") return node.del(resource);
    if (bug === "get-then-del") return (await node.get(resource)) === value && node.del(resource);
    if (bug === "evalsha-only") return node.evalsha(String(releaseSha), 1, resource, value);
    return node.eval(RELEASE, 1, resource, value);
  }

  function undo(held: Held, yes: Set<Redis>) {
    if (bug === "no-undo" || bug === "idempotent-without-refresh") return;
    for (const node of bug === "undo-only-yes-votes" ? yes : nodes) {
      void remove(node, held).catch(() => 0);
      if (yes.has(node) || resends || bug === "undo-without-kill") continue;
      for (const ms of REPEATS_MS) later(ms, () => remove(node, held));
    }
  }

  async function set(node: Redis, { resource, value }: Held, ttlMs: number) {
    if (bug === "setnx-then-pexpire")
      return (await node.setnx(resource, value)) && node.pexpire(resource, ttlMs);
    const reply = await node.set(resource, value, "PX", ttlMs, "NX");
    return reply ?? (bug === "idempotent-without-refresh" && node.eval(ifOwner(""), 1, resource, value));
  }

  /** A restarted server may not vote for one TTL. */
  async function mayVote(node: Redis, ttlMs: number) {
    if (bug === "no-quarantine") return true;
    const info = await node.info("server");
    const runId = field(info, "run_id");
    const known = servers.get(node) ?? { runId, sinceMs: -Infinity };
    const sinceMs = known.runId === runId ? known.sinceMs : now();
    servers.set(node, { runId, sinceMs });
    return (
      now() - sinceMs >= ttlMs ||
      (bug === "uptime-quarantine" && Number(field(info, "uptime_in_seconds")) * 1000 >= ttlMs)
    );
  }

  async function attempt(resource: string, value: string, ttlMs: number) {
    const held = { resource, value, untilMs: deadline(ttlMs) };
    const { isWon, yes } = await round(async (node) => {
      const [reply, counts] = await Promise.all([set(node, held, ttlMs), mayVote(node, ttlMs)]);
      return counts && reply;
    });
    if (bug === "start-after-quorum") held.untilMs = deadline(ttlMs);
    if (bug === "sweep-won-round")
      later(600, () => round(async (node) => yes.has(node) || remove(node, held)));
    if (isWon && (bug === "no-validity-check" || now() < held.untilMs)) return held;
    undo(held, yes);
    return null;
  }

  async function raise(node: Redis, { resource, value }: Held, ttlMs: number) {
    if (bug === "bare-pexpire") return node.pexpire(resource, ttlMs);
    if (bug === "extend-without-compare") return node.set(resource, value, "PX", ttlMs);
    const reply = await node.eval(
      bug === "shortening-extend" ? ifOwner(EXPIRE) : RAISE,
      1,
      resource,
      value,
      ttlMs,
    );
    if (reply === 0 && bug === "re-seed-by-plain-set") await node.set(resource, value, "PX", ttlMs);
    return reply;
  }

  const release = async (held: Held) => (await round((node) => remove(node, held))).isWon;

  return {
    clock: bug === "wall-clock" ? "wall" : "monotonic",
    async acquire(resource, ttlMs, { waitMs }) {
      const value = bug === "constant-value" ? "locked" : randomUUID();
      // Otherwise the lab retries, with a new value.
      const retryUntilMs =
        bug === "reused-token" || bug === "idempotent-without-refresh" ? now() + waitMs : -Infinity;
      for (;;) {
        const held = await attempt(resource, value, ttlMs);
        if (held !== null || now() >= retryUntilMs) return held;
        await sleep(40);
      }
    },
    async extend(held, ttlMs) {
      const untilMs = Math.max(held.untilMs, deadline(ttlMs));
      const { isWon } = await round(
        (node) => raise(node, held, ttlMs),
        bug === "any-extend" ? 1 : majority(),
      );
      if (isWon && now() < held.untilMs) return { ...held, untilMs };
      if (bug === "undo-lost-renewal") await release(held);
      return null;
    },
    release,
    validUntilMs: ({ untilMs }) => untilMs,
    value: ({ value }) => value,
    close() {
      for (const timer of timers) clearTimeout(timer);
      for (const node of nodes) node.disconnect();
    },
  };
}
