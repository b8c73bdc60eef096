/** A Redlock that renews itself, with one selectable bug. Its name also says what it tells the lab: `any-vote+signal+value`. */
import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import type { LockUnderTest, WorkerUnderTest } from "../../harness/execution/clients/lock-under-test.ts";

interface Held {
  readonly key: string;
  readonly value: string;
  readonly lost: AbortController;
  untilMs: number;
  isOver?: true;
  renewal?: NodeJS.Timeout;
  expiry?: NodeJS.Timeout;
}

const ifOwner = (call: string) =>
  `if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call(${call}) end return 0`;
const RELEASE = ifOwner(`"del", KEYS[1]`);
const RENEW = ifOwner(`"pexpire", KEYS[1], ARGV[2]`);
const CLIENT = {
  enableOfflineQueue: false,
  autoResendUnfulfilledCommands: false,
  maxRetriesPerRequest: 0,
  enableReadyCheck: false,
  disableClientInfo: true,
  retryStrategy: () => 50,
};
const leaseEnd = (ttlMs: number) => performance.now() + 0.99 * ttlMs - 2;

export async function renewingLock(
  name: string,
  { urls, nodeTimeoutMs }: WorkerUnderTest,
): Promise<LockUnderTest<Held>> {
  const [bug, ...members] = name.split("+");
  const commandTimeout = (bug === "long-timeout" ? 3 : 1) * nodeTimeoutMs;
  const nodes = urls.map((url) =>
    new Redis(url, { ...CLIENT, ...(bug !== "no-timeout" && { commandTimeout }) }).on(
      "error",
      () => undefined,
    ),
  );
  await Promise.all(nodes.map((node) => new Promise((done) => node.once("ready", done).once("error", done))));
  const askAll = (ask: (node: Redis) => Promise<unknown>) =>
    Promise.all(nodes.map((node) => ask(node).catch(() => "error")));
  const isMajority = (replies: unknown[], ...yes: unknown[]) =>
    2 * replies.filter((reply) => yes.includes(reply)).length > replies.length;

  function isRenewed(replies: unknown[]) {
    if (bug === "error-is-vote") return isMajority(replies, 1, "error");
    if (bug === "refusal-is-vote") return isMajority(replies, 1, 0);
    return bug === "any-vote" ? replies.includes(1) : isMajority(replies, 1);
  }
  function end(held: Held) {
    held.isOver = true;
    clearInterval(held.renewal);
    clearTimeout(held.expiry);
  }
  function trust(held: Held, untilMs: number) {
    held.untilMs = untilMs;
    clearTimeout(held.expiry);
    held.expiry = setTimeout(() => {
      end(held);
      held.untilMs = 0;
      held.lost.abort();
    }, untilMs - performance.now());
  }
  async function renew(held: Held, ttlMs: number) {
    const untilMs = leaseEnd(ttlMs);
    const { key, value } = held;
    const replies = await askAll((node) =>
      bug === "no-owner-check"
        ? node.pexpire(key, ttlMs)
        : node.eval(RENEW, 1, key, value, bug === "short-expiry" ? Math.ceil(0.8 * ttlMs) : ttlMs),
    );
    if (!held.isOver && performance.now() < held.untilMs && isRenewed(replies))
      trust(held, bug === "from-reply" ? leaseEnd(ttlMs) : untilMs);
  }
  const undo = ({ key, value }: Held) => askAll((node) => node.eval(RELEASE, 1, key, value));

  return {
    clock: "monotonic",
    async acquire(key, ttlMs) {
      const held: Held = { key, value: randomUUID(), untilMs: leaseEnd(ttlMs), lost: new AbortController() };
      const replies = await askAll((node) => node.set(key, held.value, "PX", ttlMs, "NX"));
      if (!isMajority(replies, "OK") || performance.now() >= held.untilMs) return undo(held).then(() => null);
      if (bug !== "no-renewal" && bug !== "blind-release")
        held.renewal = setInterval(() => void renew(held, ttlMs), ttlMs / 3);
      trust(held, held.untilMs);
      return held;
    },
    release(held) {
      end(held);
      return bug === "blind-release" ? askAll((node) => node.del(held.key)) : undo(held);
    },
    close: () => nodes.forEach((node) => node.disconnect()),
    ...(members.includes("deadline") && { validUntilMs: ({ untilMs }) => untilMs }),
    ...(members.includes("signal") && { signal: ({ lost }) => lost.signal }),
    ...(members.includes("value") && { value: ({ value }) => value }),
  };
}
