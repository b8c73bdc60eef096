/**
 * The story and the observations of a finding, for locks whose bugs have no row in the table of causes. Each lock runs
 * one small plan, as a search would have shrunk it.
 */
import { afterAll, describe, expect, test } from "vitest";
import { checkHistory } from "../../../harness/modes/explore/check-schedule.ts";
import type { Fault, PlannedFault } from "../../../harness/model/faults/fault.ts";
import type { History } from "../../../harness/model/history/history.ts";
import { formatHistory, parseHistory } from "../../../harness/model/history/jsonl.ts";
import { after, at, granted, planWorker } from "../../../harness/model/plan/builders.ts";
import { DEFAULT_SETTINGS } from "../../../harness/model/plan/lab-settings.ts";
import type { RunPlan } from "../../../harness/model/plan/run-plan.ts";
import type { WorkerPlan } from "../../../harness/model/workload/worker-plan.ts";
import { fromEvidence } from "../../../harness/verdict/findings.ts";
import { findingText } from "../../../harness/report/finding-text.ts";
import { measureLock } from "../../../harness/runner/measure-lock.ts";
import { createSimulatedBackend } from "../../../harness/execution/simulation/engine/simulated-run.ts";
import { WholeStack } from "../../../harness/execution/simulation/whole-stack/whole-stack.ts";
import { useLockFolder } from "./locks.fixture.ts";

const { write } = useLockFolder();
const stack = new WholeStack();
afterAll(() => stack.close());

let lockCount = 0;

/** A correct lock on one server, with some of its members replaced. */
const lock = (members: string, state = ""): string =>
  write(
    `lock-${++lockCount}.mjs`,
    `import { Redis } from "ioredis";
    const ifOwner = (then) => "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end " + then;
    export const create = ({ urls, nodeTimeoutMs }) => {
      const redis = new Redis(urls[0], { commandTimeout: nodeTimeoutMs }).on("error", () => {});
      const take = async (key, ttlMs, id = crypto.randomUUID()) =>
        (await redis.set(key, id, "PX", ttlMs, "NX")) ? { key, id } : null;
      const free = ({ key, id }) => redis.eval(ifOwner("return redis.call('del', KEYS[1])"), 1, key, id);
      ${state}
      return { acquire: (key, ttlMs) => take(key, ttlMs), release: free, ${members} };
    };`,
  );

const SETTINGS = { ...DEFAULT_SETTINGS, nodeCount: 1, quorum: 1, ttlMs: 300, nodeTimeoutMs: 50 };
const PROBE = { probe: { startWhen: at(2000), waitMs: 1500 } };

function planOf(
  strategy: string,
  workers: Readonly<Record<string, Partial<WorkerPlan>>>,
  faults: readonly (readonly [PlannedFault["when"], Fault])[] = [],
): RunPlan {
  return {
    version: 1,
    scenario: "explore",
    variant: "envelope",
    seed: "1",
    nodes: ["A"],
    strategy,
    settings: SETTINGS,
    workers: Object.entries(workers).map(([id, own]) =>
      planWorker(id, SETTINGS, { startWhen: at(0), ...own }),
    ),
    faults: faults.map(([when, fault], index) => ({ id: `f${index}`, when, fault })),
    staging: [],
    demands: { contention: false, events: [] },
    limitMs: 8000,
    promises: ["availability"],
  };
}

function findingOf(plan: RunPlan, history: History = stack.simulate(plan)): string {
  const [cause] = checkHistory(history, plan).causes;
  if (cause === undefined) return "no finding";
  expect(cause.commands.filter((line) => / ms {2}/.test(line)).length).toBeLessThanOrEqual(12);
  return findingText(cause).join("\n");
}

/** What a finding about the last acquire would say, if no row of the table matched it. */
function lastAcquireOf(plan: RunPlan): string {
  const history = stack.simulate(plan);
  const seqs = history.events.filter(({ kind }) => kind.startsWith("acquire")).map(({ seq }) => seq);
  const evidence = { sentence: "it failed", fromMs: 0, toMs: 0, seqs: seqs.slice(-2) };
  return fromEvidence(evidence, { history, plan }).commands.join("\n");
}

const BUSY_FLAG = lock(
  `async acquire(key, ttlMs) {
    if (isBusy) return null;
    isBusy = true;
    const held = await take(key, ttlMs);
    isBusy = held !== null;
    return held;
  },
  async release(held) { await free(held); isBusy = false; }`,
  "let isBusy = false;",
);

const SORTED_SET = lock(
  `async acquire(key, ttlMs, _, id = crypto.randomUUID()) {
    const script = "redis.call('zremrangebyscore', KEYS[1], 0, ARGV[2]) if redis.call('zcard', KEYS[1]) > 0 then return 0 end return redis.call('zadd', KEYS[1], ARGV[3], ARGV[1])";
    return (await redis.eval(script, 1, key, id, Date.now(), Date.now() + ttlMs)) ? { key, id } : null;
  },
  extend: ({ key, id }, ttlMs) => redis.zadd(key, Date.now() + ttlMs, id).then(() => true),
  release: ({ key, id }) => redis.zrem(key, id)`,
);

describe("a lock that stays blocked", { tags: "extended", timeout: 120_000 }, () => {
  test("after a restart shows the restart, however long ago, and that no script was loaded again", {
    tags: "extended",
  }, () => {
    const strategy = lock(
      `async acquire(key, ttlMs, _, id = crypto.randomUUID()) {
        sha ??= await redis.script("LOAD", "return redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])");
        return (await redis.evalsha(sha, 1, key, id, ttlMs)) ? { key, id } : null;
      }`,
      "let sha;",
    );
    const text = findingOf(
      planOf(strategy, PROBE, [[at(0), { kind: "crash-node", node: "A", downForMs: 100 }]]),
    );

    expect(text).toContain("takes the server down, and restarts it 100 ms later");
    expect(text).toMatch(
      /the script answers OK\. .* the error NOSCRIPT\. .* EVALSHA \d+ times .* no other command/,
    );
  });

  test("shows an error that a retry hid, and the silence after it", () => {
    const stall = { kind: "stall-node", node: "A", forMs: 90 } as const;
    const workers = { W1: { startWhen: at(10), waitMs: 3000 } };
    const text = lastAcquireOf(planOf(BUSY_FLAG, workers, [[at(0), stall]]));

    expect(text).toContain('acquire threw "Command timed out"');
    expect(text).toMatch(
      /A healthy acquire sends SET NX\. .* no node got a command from W1, although the key was free/,
    );
  });

  test("behind a dead waiter shows who joined the queue", () => {
    const strategy = lock(
      `async acquire(key, ttlMs) {
        const script = "local first = redis.call('lindex', KEYS[2], 0) if (not first or first == ARGV[3]) and redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then redis.call('lpop', KEYS[2]) return 1 end if not redis.call('lpos', KEYS[2], ARGV[3]) then redis.call('rpush', KEYS[2], ARGV[3]) end return 0";
        const id = crypto.randomUUID();
        return (await redis.eval(script, 2, key, key + ":queue", id, ttlMs, process.pid)) ? { key, id } : null;
      }`,
    );
    const text = findingOf(planOf(strategy, { W1: { workMs: 100 }, W2: { startWhen: at(20) }, ...PROBE }));

    expect(text).toMatch(/W2 +in acquire, the script answered 0 .*RPUSH orders:queue -> 1/);
    expect(text).toMatch(
      /LINDEX in the script answers nil\. .* answered a string for the key orders:queue, and LPOS followed in place of SET NX/,
    );
  });

  test("because it waits for a message shows that the key was free", () => {
    const strategy = lock(
      `async acquire(key, ttlMs) {
        for (;;) {
          const held = await take(key, ttlMs);
          if (held) return held;
          await listener.subscribe("freed");
          await new Promise((wake) => listener.once("message", wake));
        }
      },
      release: (held) => free(held).then(() => redis.publish("freed", "")),`,
      'const listener = new Redis(urls[0]).on("error", () => {});',
    );
    const workers = { W1: { workMs: 200 }, W2: { startWhen: at(20), waitMs: 1000 } };
    const text = findingOf(planOf(strategy, workers, [[at(50), { kind: "crash-worker", worker: "W1" }]]));

    expect(text).toContain("in acquire, SUBSCRIBE ran");
    expect(text).toMatch(/no node got a command from W2, although the key was free from 30\d/);
  });

  test("because a release left a set's member shows that release", () => {
    const strategy = lock(
      `acquire: async (key) => (await redis.eval("if redis.call('scard', KEYS[1]) > 0 then return 0 end return redis.call('sadd', KEYS[1], 'me')", 1, key)) ? { key, at: Date.now() } : null,
      release: async ({ key, at }) => Date.now() - at < 100 && redis.srem(key, "me")`,
    );
    const text = lastAcquireOf(planOf(strategy, { W1: { workMs: 200 }, ...PROBE }));

    expect(text).toMatch(
      /A healthy release sends SREM\. During W1's release at [\d.]+ ms, no node got a command from W1/,
    );
    expect(text).toMatch(/SCARD in the script answers 0\. .* it answered 1, and SADD did not follow/);
  });
});

describe("two holders", { timeout: 120_000 }, () => {
  const revived = planOf(SORTED_SET, {
    W1: { workMs: 1000, extendMs: 300 },
    W2: { startWhen: after(granted("W1"), 400), workMs: 900, ttlMs: 2000 },
  });

  test("of a sorted set are shown with the extension that added an entry again", () => {
    const text = findingOf(revived);

    expect(text).toMatch(/W2 +in acquire, .*removed W1's entry and added its entry/);
    expect(text).toMatch(/W1 +in extend, ZADD answered 1: added its entry again/);
    expect(text).toMatch(
      /In a healthy extend, ZADD answers 0\. In W1's extend at [\d.]+ ms, it answered 1\./,
    );
  });

  test("have a story, and no comparison of replies, in a stored history without replies", () => {
    const newer = ["reply", "number", "ran", "calls", "sentAtMs", "healthyCalls"];
    const lines = formatHistory(stack.simulate(revived)).trim().split("\n");
    const older = lines.map((line) =>
      JSON.stringify(JSON.parse(line), (key, value: unknown) => (newer.includes(key) ? undefined : value)),
    );
    const parsed = parseHistory(older.join("\n"));
    const text = parsed.kind === "parsed" ? findingOf(revived, parsed.history) : parsed.problem;

    expect(text).toContain("in extend, ZADD ran: added its entry again");
    expect(text).not.toMatch(/answer|blocked/);
  });

  test("are shown with what an extension's script ran", () => {
    const strategy = lock(
      `extend: ({ key, id }, ttlMs) => redis.eval(ifOwner("redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) return 1"), 1, key, id, ttlMs)`,
    );
    const workers = { W1: { workMs: 200, extendMs: 300, lingerMs: 250 }, W2: { startWhen: at(310) } };

    expect(findingOf(planOf(strategy, workers))).toContain("(inside: GET -> W1's value, SET NX -> nil)");
  });

  test("are shown with the small number that misled a caller", () => {
    const strategy = lock(
      `async acquire(key, ttlMs) {
        const held = await take(key, ttlMs);
        if (held) return held;
        await new Promise((wake) => setTimeout(wake, 100));
        const leftMs = await redis.pttl(key);
        await new Promise((wake) => setTimeout(wake, 100));
        if (leftMs < 0) await redis.del(key);
        return take(key, ttlMs);
      }`,
    );
    const workers = {
      W1: { workMs: 50 },
      W2: { startWhen: at(10) },
      W3: { startWhen: at(150), workMs: 200 },
    };

    expect(findingOf(planOf(strategy, workers))).toContain("PTTL answered -2\n");
  });
});

test.each([
  [true, ""],
  [false, "signal: () => new AbortController().signal"],
])(
  "a lock that renews itself gets a note (%s) with the member: %s",
  { tags: "extended", timeout: 120_000 },
  async (hasNote, member) => {
    const strategy = lock(
      `async acquire(key, ttlMs) {
      const held = await take(key, ttlMs);
      const renew = () => redis.eval(ifOwner("return redis.call('pexpire', KEYS[1], ARGV[2])"), 1, key, held.id, ttlMs);
      return held && { ...held, timer: setInterval(renew, ttlMs / 3) };
    },
    release: (held) => (clearInterval(held.timer), free(held)), ${member}`,
    );
    const backend = createSimulatedBackend((plan) => stack.simulate(plan));
    const { sentence } = await measureLock({
      backend,
      strategy,
      nodeCount: 1,
      signal: new AbortController().signal,
    });

    expect(sentence).toContain("A live holder renews the lock");
    expect(sentence.includes("has no signal")).toBe(hasNote);
  },
);

describe("a finding agrees with its record", { tags: "extended", timeout: 120_000 }, () => {
  test("if an extension set the key again that the release then removes", () => {
    const strategy = lock(`extend: ({ key, id }, ttlMs) => take(key, ttlMs, id).then(() => true)`);
    const text = findingOf(planOf(strategy, { W1: { workMs: 400, extendMs: 300 } }));

    expect(text).toMatch(/in release, .*removed the key that it had set/);
  });

  test("if a release returns a permit that it no longer has", () => {
    const strategy = lock(
      `async acquire(key, ttlMs, _, id = crypto.randomUUID()) {
        const keys = [key, key + ":permits", key + ":exists"];
        return (await redis.eval(TAKE, 3, ...keys, id, Date.now(), Date.now() + ttlMs)) ? { key, id } : null;
      },
      release: ({ key, id }) => redis.multi().hdel(key, id).lpush(key + ":permits", "permit").exec()`,
      `const TAKE = \`if redis.call('setnx', KEYS[3], 1) == 1 then redis.call('rpush', KEYS[2], 'permit') end
        for _, id in ipairs(redis.call('hkeys', KEYS[1])) do
          if tonumber(redis.call('hget', KEYS[1], id)) < tonumber(ARGV[2]) then
            redis.call('hdel', KEYS[1], id)
            redis.call('rpush', KEYS[2], 'permit')
          end
        end
        if not redis.call('lpop', KEYS[2]) then return 0 end
        return redis.call('hset', KEYS[1], ARGV[1], ARGV[3])\`;`,
    );
    const workers = {
      W0: { workMs: 10 },
      W1: { startWhen: at(50), workMs: 400 },
      W2: { startWhen: at(400), workMs: 200 },
      W3: { startWhen: at(500), workMs: 50 },
    };
    const text = findingOf(planOf(strategy, workers));

    expect(text).not.toMatch(/stored no key|healthy acquire/);
    expect(text).toMatch(/W1 +in release, LPUSH orders:permits answered 1/);
    expect(text).toMatch(
      /In W1's release at [\d.]+ ms, it answered 0, and LPUSH orders:permits still followed/,
    );
  });

  test("if a repair of the expiry takes a missing key for one without expiry", () => {
    const strategy = lock(
      `async acquire(key, ttlMs) {
        const held = await take(key, ttlMs);
        if (held) return held;
        await new Promise((wake) => setTimeout(wake, 100));
        const leftMs = await redis.pttl(key);
        await new Promise((wake) => setTimeout(wake, 100));
        if (leftMs < 0) await redis.psetex(key, ttlMs, "repaired");
        return null;
      }`,
    );
    const workers = {
      W1: { workMs: 50 },
      W2: { startWhen: at(10), waitMs: 2000 },
      W3: { startWhen: at(150), workMs: 200 },
    };
    const text = findingOf(planOf(strategy, workers));

    expect(text).toContain("PTTL had answered -2, which means that the key did not exist");
    expect(text).toContain("Take a free key only with SET NX");
    expect(text).not.toMatch(/W2 +acquire succeeded/);
  });

  test("if a sorted set expires before its entry", () => {
    const strategy = lock(
      `async acquire(key, ttlMs, _, id = crypto.randomUUID()) {
        const script = "redis.call('zremrangebyscore', KEYS[1], 0, ARGV[2]) if redis.call('zcard', KEYS[1]) > 0 then return 0 end redis.call('zadd', KEYS[1], ARGV[2] + ARGV[3], ARGV[1]) return redis.call('pexpire', KEYS[1], ARGV[3])";
        const untilMs = Date.now() + ttlMs - 5;
        return (await redis.eval(script, 1, key, id, Date.now(), ttlMs)) ? { key, id, untilMs } : null;
      },
      async extend(held, ttlMs) {
        const endMs = Date.now() + ttlMs;
        await redis.eval("redis.call('zadd', KEYS[1], 'XX', ARGV[2], ARGV[1]) return redis.call('pexpire', KEYS[1], 120)", 1, held.key, held.id, endMs);
        return Object.assign(held, { untilMs: endMs - 5 });
      },
      validUntilMs: (held) => held.untilMs,
      release: ({ key, id }) => redis.zrem(key, id)`,
    );
    const workers = { W1: { workMs: 200, extendMs: 300, lingerMs: 250 }, W2: { startWhen: at(380) } };
    const text = findingOf(planOf(strategy, workers));

    expect(text).toContain(
      "W1's extension asked for 300 ms, but left the whole key with an expiry of 120 ms",
    );
    expect(text).toMatch(/in extend, .*set orders to expire in 120 ms/);
  });

  test("if a repeated acquire raised a re-entry count", () => {
    const strategy = lock(
      `async acquire(key, ttlMs, _, id = crypto.randomUUID()) {
        const send = () => redis.eval(TAKE, 1, key, id, ttlMs);
        if (!(await send().catch(send))) return null;
        return { key, id, timer: setInterval(() => redis.eval(RENEW, 1, key, id, ttlMs).catch(() => {}), ttlMs / 3) };
      },
      async release({ key, id, timer }) {
        if ((await redis.eval(LEAVE, 1, key, id)) === 0) clearInterval(timer);
      }`,
      `const TAKE = "if redis.call('exists', KEYS[1]) > redis.call('hexists', KEYS[1], ARGV[1]) then return 0 end redis.call('hincrby', KEYS[1], ARGV[1], 1) return redis.call('pexpire', KEYS[1], ARGV[2])";
      const RENEW = "if redis.call('hexists', KEYS[1], ARGV[1]) == 0 then return 0 end return redis.call('pexpire', KEYS[1], ARGV[2])";
      const LEAVE = "local left = redis.call('hincrby', KEYS[1], ARGV[1], -1) if left == 0 then redis.call('del', KEYS[1]) end return left";`,
    );
    const stall = { kind: "stall-node", node: "A", forMs: 90 } as const;
    const text = findingOf(planOf(strategy, { W1: { startWhen: at(10) }, ...PROBE }, [[at(0), stall]]));

    expect(text).toContain("ran HINCRBY 2 times, and the release lowered that count only to 1");
    expect(text).toContain("Fix: Do not send an acquire again");
  });

  test("if an error ended the renewals of later leases too", () => {
    const strategy = lock(
      `async acquire(key, ttlMs) {
        const held = await take(key, ttlMs);
        if (!held) return null;
        const loss = new AbortController();
        const renew = () => redis.eval(ifOwner("return redis.call('pexpire', KEYS[1], ARGV[2])"), 1, key, held.id, ttlMs);
        const stop = () => { clearInterval(timer); loss.abort(); };
        timer ??= setInterval(() => renew().catch(stop), ttlMs / 3);
        return { ...held, signal: loss.signal };
      },
      async release(held) {
        if (!held.signal.aborted) timer = clearInterval(timer);
        await free(held);
      },
      signal: (held) => held.signal`,
      "let timer;",
    );
    const errors = { kind: "errors", node: "A", reply: "READONLY", forMs: 100 } as const;
    const text = findingOf(
      planOf(strategy, { W1: { workMs: 500, acquireCount: 2, grantsMax: 2 } }, [[at(50), errors]]),
    );

    expect(text).toContain("did not report the loss in time");
    expect(text).toMatch(/W1 +outside any call, the script answered the error READONLY/);
  });
});

describe("a write beside the lock", { timeout: 120_000 }, () => {
  const workers = { W1: {}, W2: { waitMs: 500 } };

  test("to an audit stream does not stop the run", () => {
    const audit = "redis.call('xadd', KEYS[1] .. ':audit', 'MAXLEN', '~', 9, '*', 'freed', 1)";
    const strategy = lock(
      `release: ({ key, id }) => redis.eval(ifOwner("${audit} return redis.call('del', KEYS[1])"), 1, key, id)`,
    );

    expect(findingOf(planOf(strategy, workers))).toBe("no finding");
  });

  test("that is read back stops the run, because the model could mislead the lock", () => {
    const strategy = lock(
      `release: (held) => redis.xadd("audit", "*", "a", 1).then(() => redis.xrange("audit", "-", "+")).then(() => free(held))`,
    );

    expect(() => stack.simulate(planOf(strategy, workers))).toThrow(/does not support the command XRANGE/);
  });

  test("is judged by its true reply if the lock depends on it", () => {
    const strategy = lock(
      `acquire: (key) => redis.xadd(key, "*", "owner", 1).then(() => ({ key })), release: ({ key }) => redis.del(key)`,
    );

    expect(findingOf(planOf(strategy, workers))).toContain("both held a lease");
  });
});
