/** Replies that Toxiproxy cuts in the middle, or delivers byte by byte. No key expires here, so a key that is gone was deleted. */
import { expect, onTestFinished, test } from "vitest";
import { askRedis } from "../../harness/execution/infra/resp/ask-redis.ts";
import { PATIENCE_MS } from "../../harness/model/patience.ts";
import { HOUR_MS } from "../../harness/model/time-units.ts";
import { type Cluster, toxic, useCluster } from "../../harness/testkit/vitest.ts";
import { Redlock } from "../../src/index.ts";
import { catchUp, expectAllVotes, LONG_MS, WAIT } from "./deployment.fixture.ts";

const NODES = ["A", "B", "C"];
const KEY = "orders";

function askAll(cluster: Cluster, ...command: string[]): Promise<unknown[]> {
  const ports = cluster.urls().map((url) => Number(new URL(url).port));
  return Promise.all(ports.map((port) => askRedis(port, command, { limitMs: PATIENCE_MS })));
}

async function expectOnAll(cluster: Cluster, key: string, count: 0 | 1): Promise<void> {
  await expect.poll(() => askAll(cluster, "EXISTS", key)).toMatchObject(NODES.map(() => ({ value: count })));
}

function openClient(cluster: Cluster, worker: string): Redlock {
  const options = { nodeTimeoutMs: PATIENCE_MS, restartGuard: { maxTtlMs: LONG_MS } };
  const client = new Redlock(cluster.urls(worker), options);
  client.observe(() => undefined);
  onTestFinished(() => client.close());
  return client;
}

async function openClients() {
  const cluster = await useCluster({ nodes: NODES.length, instances: 2 });
  const client = openClient(cluster, "W1");
  // A longer wait would sleep to the end of the quarantine, which the test deletes.
  await expect(client.ready({ waitMs: 0 })).rejects.toThrow("quarantined");
  await expectOnAll(cluster, "redlock:guard", 1);
  await askAll(cluster, "DEL", "redlock:quarantine");
  await client.ready();
  const rival = openClient(cluster, "W2");
  for (const one of [client, rival]) await expectAllVotes(one, LONG_MS);
  return { cluster, client, rival };
}

/** Holds W1's replies up, so that a test can first see its command arrive. @returns the function that lets `bytes` pass. */
async function holdReplies(cluster: Cluster, nodes: readonly string[], bytes: number) {
  const hold = await cluster.inject(
    toxic("W1", nodes, { type: "latency", attributes: { latency: HOUR_MS } }),
  );
  await cluster.inject(toxic("W1", nodes, { type: "limit_data", attributes: { bytes } }));
  return () => cluster.heal(hold);
}

async function expectNoKeyAfterHeal(cluster: Cluster, rival: Redlock): Promise<void> {
  await cluster.heal();
  await expectOnAll(cluster, KEY, 0);
  await (await rival.acquire(KEY, LONG_MS, WAIT)).release();
}

// The reply is +OK and a line end. The readings of the restart guard follow it.
test.for([3, 5, 40])("a grant that is cut after %d bytes is no vote, and is rolled back", async (bytes) => {
  const { cluster, client, rival } = await openClients();
  const cutReplies = await holdReplies(cluster, ["A", "B"], bytes);
  const acquiring = client.acquire(KEY, LONG_MS).catch((error: unknown) => error);
  await expectOnAll(cluster, KEY, 1);

  await cutReplies();

  expect(await acquiring).toMatchObject({ code: "unavailable" });
  await expectNoKeyAfterHeal(cluster, rival);
});

test("a lock with one cut grant excludes a rival, and its release reaches that node too", async () => {
  const { cluster, client, rival } = await openClients();
  const cutReplies = await holdReplies(cluster, ["A"], 3);
  const lock = await client.acquire(KEY, LONG_MS);
  await expectOnAll(cluster, KEY, 1);

  await cutReplies();

  await expect(rival.acquire(KEY, LONG_MS)).rejects.toMatchObject({ code: "contended" });
  await lock.release();
  await expectNoKeyAfterHeal(cluster, rival);
});

test("a refusal that is cut is no vote, and the rollback spares the holder's keys", async () => {
  const { cluster, client, rival } = await openClients();
  const lock = await rival.acquire(KEY, LONG_MS);
  await expectOnAll(cluster, KEY, 1);
  const keys = await askAll(cluster, "GET", KEY);
  await cluster.inject(toxic("W1", NODES, { type: "limit_data", attributes: { bytes: 1 } }));

  await expect(client.acquire(KEY, LONG_MS)).rejects.toMatchObject({ code: "unavailable" });

  await cluster.heal();
  await catchUp(client);
  expect(await askAll(cluster, "GET", KEY)).toEqual(keys);
  await lock.release();
  await expectOnAll(cluster, KEY, 0);
});

test("replies that arrive byte by byte give one holder at a time", async () => {
  const { cluster, client, rival } = await openClients();
  const attributes = { average_size: 1, size_variation: 0, delay: 1 };
  await cluster.inject(toxic(["W1", "W2"], NODES, { type: "slicer", attributes }));

  const first = await client.acquire(KEY, LONG_MS);
  await expect(rival.acquire(KEY, LONG_MS)).rejects.toMatchObject({ code: "contended" });
  await first.extend(LONG_MS);
  await first.release();
  const second = await rival.acquire(KEY, LONG_MS, WAIT);
  await expect(client.acquire(KEY, LONG_MS)).rejects.toMatchObject({ code: "contended" });
  await second.release();

  await expectOnAll(cluster, KEY, 0);
});
