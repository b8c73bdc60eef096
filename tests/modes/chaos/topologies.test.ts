/** `useCluster` with Sentinel, cluster mode, TLS and a password, as real clients see them. */
import { readFileSync } from "node:fs";
import { Cluster as ClusterClient, Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { askRedis } from "../../../harness/execution/infra/resp/ask-redis.ts";
import { UsageError } from "../../../harness/model/errors.ts";
import {
  crashNode,
  cutLink,
  errors,
  failOver,
  holdReplication,
  useCluster,
} from "../../../harness/testkit/vitest.ts";

type Variables = Record<string, string>;

const place = (text: string) => ({ host: "127.0.0.1", port: Number(text.split(":").at(-1)) });
const tlsOf = ({ CHAOS_REDIS_CA: file }: Variables) => (file ? { tls: { ca: readFileSync(file) } } : {});
const PATIENT = { maxRetriesPerRequest: null, connectTimeout: 60_000, retryStrategy: () => 20 };

function kept<Client extends Redis | ClusterClient>(client: Client): Client {
  client.on("error", () => undefined);
  onTestFinished(() => client.disconnect());
  return client;
}

const plainClient = (env: Variables): Redis =>
  kept(new Redis(env["REDIS_URL"]!, { ...PATIENT, ...tlsOf(env) }));

function sentinelClient(env: Variables, sentinelPassword?: string): Redis {
  const { tls } = tlsOf(env);
  return kept(
    new Redis({
      ...PATIENT,
      ...(tls && { tls, sentinelTLS: tls, enableTLSForSentinelMode: true }),
      ...(sentinelPassword !== undefined && { sentinelPassword }),
      name: env["CHAOS_SENTINEL_NAME"]!,
      sentinels: env["CHAOS_SENTINELS"]!.split(",").map(place),
      password: env["CHAOS_REDIS_PASSWORD"]!,
    }),
  );
}

test("a Sentinel client stays on its own links, and follows both kinds of failover", async () => {
  const cluster = await useCluster({ topology: "sentinel", tls: true, password: true, instances: 2 });
  const portOf = (instance: string): number => Number(cluster.env(instance)["CHAOS_REDIS_PORT"]);
  const first = sentinelClient(cluster.env("W1"));
  await first.set("replicated", "1");
  await first.wait(1, 0);
  expect(first.stream.remotePort).toBe(portOf("W1"));

  await cluster.inject(holdReplication("A", { replica: 1 }));
  await first.set("lost", "1");
  await cluster.inject(failOver("A"));
  expect(await first.mget("replicated", "lost")).toEqual(["1", null]);
  expect(first.stream.remotePort).toBe(portOf("W1"));

  await cluster.heal();
  await cluster.inject(failOver("A", { forMs: 600_000 }));
  const second = sentinelClient(cluster.env("W2"), cluster.env("W2")["CHAOS_REDIS_PASSWORD"]);
  expect([await first.set("lock", "W1", "NX"), await second.set("lock", "W2", "NX")]).toEqual(["OK", "OK"]);
  expect(second.stream.remotePort).toBe(portOf("W2"));
  await cluster.heal();
  expect(await first.get("lock")).toBe("W2");
}, 300_000);

test("a cluster client stays on its own links, and follows a failover and a restart", async () => {
  const cluster = await useCluster({ topology: "cluster", instances: 2 });
  const portOf = (instance: string): number => Number(cluster.env(instance)["CHAOS_REDIS_PORT"]);
  const oldPort = portOf("W1");
  const client = kept(
    new ClusterClient([place(`${oldPort}`)], { maxRedirections: 1000, slotsRefreshTimeout: 60_000 }),
  );
  await cluster.inject(holdReplication("A", { replica: 1 }));
  await client.set("lost", "1");
  await cluster.inject(failOver("A"));

  expect(await client.get("lost")).toBeNull();
  expect(await askRedis(oldPort, ["SET", "k", "v"], { limitMs: 60_000 })).toMatchObject({
    message: `MOVED 7629 127.0.0.1:${portOf("W1")}`,
  });
  await cluster.heal(await cluster.inject(crashNode("A")));
  expect(await client.set("k", "v")).toBe("OK");
  await cluster.inject(cutLink("W1", "A"));
  for (const port of [oldPort, portOf("W1")])
    await expect(askRedis(port, ["PING"], { limitMs: 60_000 })).rejects.toThrow("ECONNREFUSED");
  await expect(cluster.inject(errors("A", { reply: "READONLY" }))).rejects.toThrow(UsageError);
  await expect(cluster.inject(failOver("A", { forMs: 1000 }))).rejects.toThrow(UsageError);
}, 300_000);

test("masters demand TLS and the password, also after a failover, but the data server does not", async () => {
  const cluster = await useCluster({ nodes: 1, replicaCount: 1, instances: 1, tls: true, password: true });
  const env = cluster.env("W1");
  const { tls } = tlsOf(env);
  await cluster.inject(failOver("A"));

  expect(env["REDIS_URL"]).toMatch(/^rediss:/);
  for (const url of [...cluster.urls("W1"), ...cluster.urls()])
    expect(await plainClient({ ...env, REDIS_URL: url }).set("k", "v")).toBe("OK");
  const stranger = kept(
    new Redis({ ...place(env["REDIS_URL"]!), tls: tls!, enableReadyCheck: false, protocol: 2 }),
  );
  await expect(stranger.get("k")).rejects.toThrow("NOAUTH");
  expect(await plainClient({ REDIS_URL: cluster.dataUrl }).ping()).toBe("PONG");
}, 300_000);

test.for([
  { topology: "sentinel", nodes: 3 },
  { topology: "cluster", replicaCount: 2 },
] as const)("refuses %o", async (options) => {
  await expect(useCluster(options)).rejects.toThrow(UsageError);
});
