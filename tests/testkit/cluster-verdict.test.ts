/** `cluster.verdict()` judges a service, and the clients of the test's own process, with the engine of `chaos`. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import * as fc from "fast-check";
import { Redis } from "ioredis";
import { describe, expect, onTestFinished, test } from "vitest";
import { packageFile } from "../../harness/execution/infra/paths.ts";
import { faults } from "../../harness/testkit/fast-check.ts";
import {
  after,
  type Cluster,
  crashNode,
  crashWorker,
  cutLink,
  flushNode,
  granted,
  pause,
  useCluster,
} from "../../harness/testkit/vitest.ts";

const TTL_MS = 500;
const WHILE_HELD = { when: after(granted("holder")) };
const PAYMENTS = readFileSync(packageFile("examples/resilience-suite/src/payments.mjs"), "utf8");

/** The example's service, with some of its text replaced. It lies in the repository, so that it finds its packages. */
async function paymentsCluster(...edits: (readonly [string, string])[]): Promise<Cluster> {
  for (const [from] of edits) expect(PAYMENTS).toContain(from);
  const file = join(import.meta.dirname, `.payments-${crypto.randomUUID()}.mjs`);
  writeFileSync(
    file,
    edits.reduce((text, [from, to]) => text.replace(from, to), PAYMENTS),
  );
  onTestFinished(() => rmSync(file));
  const cluster = await useCluster({ nodes: 3, instances: 2, lockKey: "lock:*" });
  for (const id of ["W1", "W2"]) cluster.spawn(id, ["node", file]);
  return cluster;
}

function failureOf(assertion: () => void): string {
  try {
    assertion();
  } catch (error) {
    const { message } = error as Error;
    const folder = /Report: (.*)\/index.html/.exec(message)?.[1];
    if (folder !== undefined) rmSync(folder, { recursive: true });
    return message;
  }
  return "it passed";
}

describe("a spawned service", () => {
  test("passes if its store rejects the paused holder, although two instances worked at once", async () => {
    const cluster = await paymentsCluster();

    await cluster.inject(pause("holder", { forMs: 4 * TTL_MS }));
    const verdict = await cluster.verdict();

    expect(verdict).toHaveNoBug();
    expect(verdict).not.toHoldMutualExclusion();
    expect(verdict).not.toViolate("stale");
    expect(verdict).toRecover({ withinMs: 10_000 });
    expect(() => expect(verdict).toAcquireWithin({ p99Ms: 1 })).toThrow("Time that in your test");
  });

  test("fails with the cause, the story and a page if its store ignores the fence", async () => {
    const cluster = await paymentsCluster(["then return false end", "then end"]);

    await cluster.inject(pause("holder", { forMs: 4 * TTL_MS }));
    const verdict = await cluster.verdict();

    const failure = failureOf(() => expect(verdict).toHaveNoBug());
    expect(failure).toMatch(
      /an update was lost[^]*pauses W\d[^]*Fix: The store ignores fencing tokens[^]*Report: /,
    );
    expect(failure).not.toContain("Replay");
  });

  test("goes on after its holder is killed", async () => {
    const cluster = await paymentsCluster();

    await cluster.inject(crashWorker("holder"));

    expect(await cluster.verdict()).toHaveNoBug();
  });

  test("that cannot start fails the fault at once, with its output", async () => {
    const cluster = await paymentsCluster(["const TTL_MS", 'throw "no config"; const TTL_MS']);

    await expect(cluster.inject(pause("holder", { forMs: 100 }))).rejects.toThrow("no config");
  });
});

describe("the test's own clients", () => {
  async function ownCluster(options: { lockKey?: string } = { lockKey: "lock:*" }) {
    const cluster = await useCluster({ nodes: 2, ...options });
    const clients = new Map(
      ["W1", "W2"].map((id) => [id, new Redis(cluster.urls(id)[0]!).on("error", () => {})]),
    );
    onTestFinished(() => clients.forEach((client) => client.disconnect()));
    const release = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end";
    const take = (id: string) => clients.get(id)!.set("lock:a", `token-of-${id}`, "PX", 60_000, "NX");
    const section = async (id: string, work = async () => {}) => {
      cluster.report(id, { lock: "enter", resource: "a" });
      await delay(10);
      await work();
      cluster.report(id, { lock: "leave", resource: "a" });
      await delay(5);
    };
    const job = async (id: string, work?: () => Promise<void>) => {
      await take(id);
      await section(id, work);
      await clients.get(id)!.eval(release, 1, "lock:a", `token-of-${id}`);
    };
    return { cluster, clients, take, section, job };
  }

  test("pass if they take turns under a fault that hits the holder", async () => {
    const { cluster, take, job } = await ownCluster();

    await job("W1", async () => {
      await take("W2");
      await cluster.heal(await cluster.inject(cutLink("holder", "A", { how: "lose", direction: "reply" })));
      await expect.poll(() => take("W1")).toBeNull();
    });
    await job("W2");

    const verdict = await cluster.verdict();
    expect(verdict).toHaveNoBug();
    expect(verdict).toHoldMutualExclusion();
    expect(verdict.plan?.faults).toMatchObject([{ fault: { workers: ["W1"] } }]);
  });

  test("fail if one works although its acquire was refused", async () => {
    const { cluster, take, section, job } = await ownCluster();

    await job("W1", async () => {
      await take("W2");
      await section("W2");
    });

    const verdict = await cluster.verdict();
    expect(failureOf(() => expect(verdict).toHaveNoBug())).toContain("unlocked-section");
  });

  test("show a missing safeguard if a node loses the holder's key, which is no bug", async () => {
    const { cluster, job } = await ownCluster();

    await job("W1", async () => {
      await cluster.inject(flushNode("A", WHILE_HELD));
      await job("W2");
    });

    const verdict = await cluster.verdict();
    expect(verdict).toViolate("actual");
    expect(verdict).toHaveNoBug();
  });

  test.each([
    [flushNode("A"), 'nobody held the lock then. To wait for a holder, add when: after(granted("holder"))'],
    [
      cutLink("W3", "A", { forMs: 300 }),
      'W3 did not hold the lock then. To hit whoever holds it, name the worker "holder"',
    ],
    [crashNode("B", { downForMs: 1 }), "the lock does not use B. It uses A"],
  ])("are inconclusive if the fault $fault.kind misses", async (fault, reason) => {
    const { cluster, job } = await ownCluster();
    await job("W1");
    await delay(20);
    await cluster.inject(fault);
    await cluster.verdict();
    await job("W2");

    const verdict = await cluster.verdict();

    expect(failureOf(() => expect(verdict).toHaveNoBug())).toContain(reason);
    expect(failureOf(() => expect(verdict).not.toHaveNoBug())).toContain("inconclusive");
  });

  test.each([
    [cutLink("holder", "B", { forMs: 50 }), "the lock does not use B"],
    [cutLink("W3", "A", { forMs: 50, ...WHILE_HELD }), "W3 did not hold the lock then"],
  ])("are inconclusive if a fault waits for the holder, and then misses it (%#)", async (fault, reason) => {
    const { cluster, job } = await ownCluster();
    await job("W1", async () => {
      await cluster.inject(fault);
    });
    await delay(100);
    await job("W2");

    const verdict = await cluster.verdict();

    expect(failureOf(() => expect(verdict).toHaveNoBug())).toContain(reason);
  });

  test("are inconclusive without sections, and asked for the lock's key if they write another", async () => {
    const { cluster, clients, take } = await ownCluster({});
    await take("W1");
    const verdict = await cluster.verdict();
    await clients.get("W1")!.set("cache:price", "1");

    expect(failureOf(() => expect(verdict).toHaveNoBug())).toContain("cluster.report()");
    await expect(cluster.verdict()).rejects.toThrow('lockKey: "lock:a"');
  });
});

test("faults() generates only what a cluster can aim at the holder", async () => {
  const sample = await fc.sample(faults({ cluster: true, nodes: 3 }) as fc.Arbitrary<object>, {
    numRuns: 500,
    seed: 1,
  });
  const kinds = new Set(sample.map((fault) => (fault as { kind: string }).kind));

  expect([...kinds].sort()).toMatchInlineSnapshot(`
    [
      "crash-node",
      "cut-link",
      "errors",
      "exchange-node",
      "flush-node",
      "flush-scripts",
      "hold-sync",
      "jump-clock",
      "lose-power",
      "pause-worker",
      "skew-clock",
      "slow-link",
      "stall-node",
    ]
  `);
  expect(JSON.stringify(sample)).not.toMatch(/"W\d"/);
  expect(() => faults({ cluster: true, backend: "simulated" })).toThrow("local or docker");
});
