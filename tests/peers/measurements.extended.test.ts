/**
 * Situations in which other lock libraries were measured on real servers, run with this one. The time limits
 * are wide: they distinguish a reply from a hang, not a fast reply from a slow one.
 */
import { setTimeout as delay } from "node:timers/promises";
import { afterEach, describe, expect, onTestFinished, test } from "vitest";
import { createNodes, Redlock } from "../../src/index.ts";
import { type Cluster, codeOf, openCluster, timeOf } from "./cluster.fixture.ts";
import { TcpProxy } from "../servers/tcp-proxy.fixture.ts";
import { paceClock, pacedDelay } from "../paced-clock.fixture.ts";
import { catchUp, NODE_TIMEOUT_MS, WAIT } from "../coordinator/deployment.fixture.ts";

/** Peers took seconds, or never came back. */
const PROMPT_MS = 1000;

let cluster: Cluster;

afterEach(async () => {
  await cluster.close();
});

/** A client with the default timeouts, on a clock that waits for the nodes which the test leaves running. */
async function openPaced(count: number, ...running: readonly string[]): Promise<Redlock> {
  cluster = await openCluster(count);
  paceClock(running.map(cluster.server));
  const redlock = new Redlock(cluster.urls, { restartGuard: { maxTtlMs: 60_000 } });
  onTestFinished(() => redlock.close());
  await catchUp(redlock);
  await redlock.ready();
  return redlock;
}

const granted = (lock: { readonly votes: readonly { readonly kind: string; readonly node: string }[] }) =>
  lock.votes.filter(({ kind }) => kind === "granted").map(({ node }) => node);

describe("an unreachable quorum", () => {
  test("two nodes, one vote each way: the split settles as contention", async () => {
    const redlock = await openPaced(2, "A", "B");
    await cluster.ask("B", "SET", "orders", "other", "PX", "60000");
    const acquiring = codeOf(redlock.acquire("orders", 60_000));
    expect(await timeOf(acquiring)).toBeLessThan(PROMPT_MS);
    expect(await acquiring).toBe("contended");
    await catchUp(redlock);
    expect(await cluster.keysOf("orders")).toEqual(["B orders"]);
  });

  test("a waiting acquire is not blocked by its own keys", async () => {
    cluster = await openCluster(3);
    await cluster.ask("B", "SET", "orders", "other", "PX", "150");
    await cluster.ask("C", "SET", "orders", "other", "PX", "60000");
    const lock = await cluster.redlock.acquire("orders", 60_000, { waitMs: 30_000 });
    expect(granted(lock)).toEqual(["A", "B"]);
    await lock.release();
  });

  test("with the majority frozen an acquire fails instead of hanging", async () => {
    const redlock = await openPaced(3, "A");
    for (const name of ["B", "C"]) cluster.server(name).stall();
    const acquiring = codeOf(redlock.acquire("orders", 5000));
    expect(await timeOf(acquiring)).toBeLessThan(PROMPT_MS);
    expect(await acquiring).toBe("unavailable");
    for (const name of ["B", "C"]) cluster.server(name).resume();
    await catchUp(redlock);
    expect(await cluster.keysOf("orders")).toEqual([]);
  });
});

describe("a node that is frozen, slow, down or restarted", () => {
  test("acquire, extend and release succeed with one of three nodes frozen", async () => {
    const redlock = await openPaced(3, "A", "B");
    cluster.server("C").stall();
    const cycle = redlock
      .acquire("orders", 60_000)
      .then(async (lock) => (await lock.extend(60_000)).release());
    expect(await timeOf(cycle)).toBeLessThan(PROMPT_MS);
    expect((await cycle).kind).toBe("released");
    cluster.server("C").resume();
    await catchUp(redlock);
    expect(await cluster.keysOf("orders")).toEqual([]);
  });

  test("a server that dies during a request does not fail the call", async () => {
    cluster = await openCluster(3);
    cluster.server("C").stall();
    const lock = await cluster.redlock.acquire("orders", 60_000);
    const extending = lock.extend(60_000);
    await cluster.server("C").kill();
    await extending;
    await lock.extend(60_000);
    expect((await lock.release()).kind).toBe("released");
    await cluster.server("C").start();
    await (await cluster.redlock.acquire("orders", 60_000)).release();
    await catchUp(cluster.redlock);
    expect(await cluster.keysOf("orders")).toEqual([]);
  });

  test("no lock is granted if replies are slower than the TTL", async () => {
    cluster = await openCluster(1);
    const proxy = await TcpProxy.start(cluster.server("A").port);
    const redlock = new Redlock(createNodes([proxy.url]), {
      nodeTimeoutMs: NODE_TIMEOUT_MS,
      restartGuard: "off",
    });
    await (await redlock.acquire("warm-up", 1000, WAIT)).release();
    proxy.delayMs = 100;
    expect(await codeOf(redlock.acquire("orders", 100))).toBe("unavailable");
    await catchUp(redlock);
    expect(await cluster.keysOf("orders")).toEqual([]);
    await redlock.close();
    await proxy.close();
  });

  test("the remaining validity never exceeds the key's remaining TTL", async () => {
    cluster = await openCluster(1);
    const proxy = await TcpProxy.start(cluster.server("A").port);
    const redlock = new Redlock(createNodes([proxy.url]), {
      nodeTimeoutMs: NODE_TIMEOUT_MS,
      restartGuard: "off",
    });
    await (await redlock.acquire("warm-up", 1000, WAIT)).release();
    proxy.delayMs = 100;
    const lock = await redlock.acquire("orders", 10_000);
    // The drift allowance is 102 ms, and the round trip has taken 200 ms.
    expect(lock.remainingMs()).toBeLessThan(9710);
    // The key is asked first, so a stall between the two readings favours the key.
    expect(Number(await cluster.ask("A", "PTTL", "orders"))).toBeGreaterThan(lock.remainingMs());
    await lock.extend(10_000);
    expect(Number(await cluster.ask("A", "PTTL", "orders"))).toBeGreaterThan(lock.remainingMs());
    await lock.release();
    await redlock.close();
    await proxy.close();
  });

  test("a failed acquire is rolled back on a frozen node when it resumes", async () => {
    cluster = await openCluster(3);
    await cluster.ask("A", "SET", "orders", "other", "PX", "60000");
    await cluster.ask("B", "SET", "orders", "other", "PX", "60000");
    cluster.server("C").stall();
    expect(await codeOf(cluster.redlock.acquire("orders", 20_000))).toBe("contended");
    cluster.server("C").resume();
    // C now runs its buffered commands: the acquire, then its rollback.
    await catchUp(cluster.redlock);
    expect(await cluster.ask("C", "EXISTS", "orders")).toBe(0);
    expect(cluster.redlock.orphanCount).toBe(0);
  });

  test("a node that was down during acquire and release has no key when it returns", async () => {
    cluster = await openCluster(3);
    await cluster.server("C").kill();
    const lock = await cluster.redlock.acquire("orders", 20_000);
    expect((await lock.release()).kind).toBe("released");
    await cluster.server("C").start();
    await catchUp(cluster.redlock);
    await delay(1000);
    expect(await cluster.keysOf("orders")).toEqual([]);
  });
});

describe("ended locks", () => {
  test("releasing an expired lock returns at once and says so", async () => {
    const redlock = await openPaced(3, "A", "B", "C");
    const lock = await redlock.acquire("orders", 100, WAIT);
    await pacedDelay(150);
    const releasing = lock.release();
    expect(await timeOf(releasing)).toBeLessThan(PROMPT_MS);
    expect((await releasing).kind).toBe("expired");
  });

  test("with the majority frozen the signal still fires at the deadline", async () => {
    const redlock = await openPaced(3, "A");
    const lock = await redlock.acquire("orders", 400, WAIT);
    for (const { name } of cluster.servers.slice(1)) cluster.server(name).stall();
    const extending = codeOf(lock.extend(400));
    await new Promise((resolve) => {
      lock.signal.addEventListener("abort", resolve);
    });
    expect(lock.signal.reason).toMatchObject({ code: "expired" });
    expect(lock.remainingMs()).toBe(0);
    expect(await extending).toBe("expired");
    for (const { name } of cluster.servers.slice(1)) cluster.server(name).resume();
  });
});

test("a quorum below the majority is refused", async () => {
  cluster = await openCluster(3);
  await expect(cluster.client({ quorum: 1 })).rejects.toMatchObject({ code: "misuse" });
});
