/** The lab's locks and the coordinator's token sources on real etcd and ZooKeeper clusters. */
import { Etcd3 } from "etcd3";
import zookeeper, { type Client, type Stat } from "node-zookeeper-client";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import type { Servers } from "../../../harness/execution/backends/real/environment.ts";
import type { LockUnderTest } from "../../../harness/execution/clients/lock-under-test.ts";
import { Closers } from "../../../harness/execution/infra/async.ts";
import { EtcdLock } from "../../../harness/execution/systems/etcd/client/etcd-lock.ts";
import { ZooKeeperLock } from "../../../harness/execution/systems/zookeeper/client/zookeeper-lock.ts";
import {
  createEtcdTokens,
  createMemoryNodes,
  createZooKeeperTokens,
  Redlock,
  type TokenSource,
} from "../../../src/index.ts";
import { PATIENCE_MS } from "../../../harness/model/patience.ts";
import { startCluster } from "./consensus.fixture.ts";

const LONG_MS = 120_000;
const eventually = <Value>(call: () => Promise<Value>): Promise<Value> => vi.waitFor(call, PATIENCE_MS);
const tryLock = (lock: LockUnderTest, resource: string, ttlMs = LONG_MS): Promise<unknown> =>
  lock.acquire(resource, ttlMs, { waitMs: 0 });
const take = (lock: LockUnderTest, resource: string, ttlMs = LONG_MS): Promise<unknown> =>
  eventually(async () => {
    const held = await tryLock(lock, resource, ttlMs);
    expect(held).not.toBeNull();
    return held;
  });

describe.each(["etcd", "zookeeper"])("%s", (system) => {
  const closers = new Closers();
  let servers: Servers;

  beforeAll(async () => {
    servers = await startCluster(system, closers);
  });
  afterAll(() => closers.closeAll());

  const urlsOf = (worker: string, only?: string): string[] =>
    servers.cluster
      .connectionOf(worker)
      .nodes.flatMap(({ name, url }) => (name === (only ?? name) ? [url] : []));

  function lockOf(
    workerId: string,
    { only, ttlMs = LONG_MS }: { only?: string; ttlMs?: number } = {},
  ): LockUnderTest {
    const worker = { workerId, urls: urlsOf(workerId, only), nodeTimeoutMs: 250, driftFactor: 0.01 };
    const lock: LockUnderTest = system === "etcd" ? new EtcdLock(worker) : new ZooKeeperLock(worker, ttlMs);
    closers.add(() => void lock.close?.());
    return lock;
  }

  function zooKeeperClient(): Client {
    const client = zookeeper.createClient(urlsOf("W1").join(","), {
      sessionTimeout: LONG_MS,
      spinDelay: 100,
    });
    client.connect();
    closers.add(() => {
      if (client.getState() === zookeeper.State.SYNC_CONNECTED) client.close();
    });
    return client;
  }

  function tokenSource(): TokenSource {
    if (system === "zookeeper") return createZooKeeperTokens(zooKeeperClient());
    const client = new Etcd3({ hosts: urlsOf("W1") });
    closers.add(() => client.close());
    return createEtcdTokens(client);
  }

  test("gives the coordinator distinct tokens from concurrent clients", async () => {
    const sources = [tokenSource(), tokenSource()] as const;
    const tokens = await Promise.all([...sources, ...sources].map((source) => source.next("orders")));
    const redlock = new Redlock(createMemoryNodes(), { restartGuard: "off" });
    closers.add(() => redlock.close());

    const lock = await redlock.acquire("orders", 20_000, { fencing: sources[0], waitMs: PATIENCE_MS });

    expect(new Set(tokens).size).toBe(4);
    for (const token of tokens) expect(lock.fencingToken).toBeGreaterThan(token);
  });

  test("an isolated leader grants nothing, while the majority keeps held locks", async () => {
    const leader = await servers.cluster.leader!();
    const [holder, rival, stranded] = [lockOf("W1"), lockOf("W2"), lockOf("W2", { only: leader })];
    const free = await take(stranded, "free");
    await eventually(() => stranded.release(free));
    const held = await take(holder, "orders");

    await servers.links.apply("cut", {
      kind: "cut-link",
      how: "lose",
      nodes: [leader],
      peers: "others",
      workers: [],
    });
    await eventually(async () => expect(await servers.cluster.leader!()).not.toBe(leader));

    await expect(tryLock(stranded, "free")).rejects.toThrow();
    expect(await eventually(() => tryLock(rival, "orders"))).toBeNull();
    expect(await eventually(() => holder.extend!(held, LONG_MS))).not.toBeNull();
    await eventually(() => holder.release(held));
    const next = await take(rival, "orders");
    expect(BigInt(rival.fencingToken!(next))).toBeGreaterThan(BigInt(holder.fencingToken!(held)));
    await servers.links.heal("cut");
    await take(stranded, "free");
  });

  test("a leader that lost its data rejoins with the locks, and tokens keep growing", async () => {
    const source = tokenSource();
    await take(lockOf("W1"), "stock");
    const before = await eventually(() => source.next("stock"));
    const leader = await servers.cluster.leader!();
    const node = servers.cluster.nodes.find(({ name }) => name === leader)!;

    await node.kill();
    expect(servers.cluster.serverPids!()).toHaveLength(2);
    node.forgetAll();
    await node.start();

    const rival = lockOf("W2", { only: leader });
    expect(await eventually(() => tryLock(rival, "stock"))).toBeNull();
    expect(await eventually(() => source.next("stock"))).toBeGreaterThan(before);
  });

  test("a holder that is cut off loses the lock after its deadline, and recovers", async () => {
    const [holder, patient] = [lockOf("W1", { ttlMs: 1000 }), lockOf("W1")];
    const unreleased = await take(patient, "report");
    const held = await take(holder, "job", 1000);

    await servers.links.apply("cut", {
      kind: "cut-link",
      how: "lose",
      nodes: ["A", "B", "C"],
      workers: ["W1"],
    });
    const releasing = expect(patient.release(unreleased)).rejects.toThrow();
    await take(lockOf("W2"), "job");
    expect(performance.now()).toBeGreaterThan(holder.validUntilMs!(held)!);
    await releasing;
    await servers.links.heal("cut");

    expect(await eventually(() => holder.extend!(held, 1000))).toBeNull();
    // Its lease outlasts the test, so this succeeds only if the client completes the failed release.
    await take(patient, "report");
  });

  if (system === "zookeeper") {
    test("a clock jump reaches the JVM and expires no session", async () => {
      const dayMs = 86_400_000;
      await take(lockOf("W1"), "clock");
      for (const { clockControl } of servers.cluster.nodes) clockControl!.jump(2 * dayMs);

      const client = zooKeeperClient();
      const stat = await new Promise<Stat>((resolve) => {
        client.setData("/", Buffer.alloc(0), (_error, written) => resolve(written));
      });

      expect(stat.mtime.readBigInt64BE()).toBeGreaterThan(Date.now() + dayMs);
      const rival = lockOf("W2");
      expect(await eventually(() => tryLock(rival, "clock"))).toBeNull();
    });
  }
});
