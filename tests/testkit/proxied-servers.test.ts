/** `cluster.proxy`: faults on the link to a user's own server. */
import { renameSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { TcpAddress } from "../../harness/execution/backends/real/live/proxied-servers.ts";
import { addressOfNode, addressText } from "../../harness/execution/infra/resp/server-address.ts";
import { UsageError } from "../../harness/model/errors.ts";
import { HOUR_MS } from "../../harness/model/time-units.ts";
import {
  cutLink,
  resetLink,
  slowLink,
  slowResource,
  toxic,
  useCluster,
} from "../../harness/testkit/vitest.ts";
import { startServer } from "../coordinator/deployment.fixture.ts";
import { needsLinux } from "../platform.ts";
import { type Connection, connectTo, freeAddress, startTcpServer } from "./links.fixture.ts";

const SMALL = { nodes: 1, instances: 2 };

async function expectEcho(address: TcpAddress, text = "hello"): Promise<Connection> {
  const client = connectTo(address);
  client.send(text);
  await expect.poll(client.received).toBe(text);
  return client;
}

test("slowResource holds up one instance's requests, and heal delivers them", async () => {
  const [cluster, server] = await Promise.all([useCluster(SMALL), startTcpServer()]);
  const ofRival = await cluster.proxy("W2", server.address);
  const late = await expectEcho(await cluster.proxy("W1", server.address), "read ");

  await cluster.inject(slowResource("W1", { latencyMs: HOUR_MS }));
  late.send("first ");
  await expectEcho(ofRival, "second ");
  await cluster.heal();

  await expect.poll(server.received).toContain("read second first ");
});

test("further faults on that link deliver nothing early", async () => {
  const [cluster, server] = await Promise.all([useCluster(SMALL), startTcpServer()]);
  const ofRival = await cluster.proxy("W2", server.address);
  const late = await expectEcho(await cluster.proxy("W1", server.address), "read ");
  await cluster.inject(slowResource("W1", { latencyMs: HOUR_MS }));
  late.send("first ");
  await expectEcho(ofRival, "second ");

  await cluster.heal(
    await cluster.inject(slowLink("W1", "resource", { direction: "request", latencyMs: 1 })),
  );
  await cluster.inject(
    toxic("W1", "resource", { type: "bandwidth", stream: "upstream", attributes: { rate: 9 } }),
  );
  await cluster.inject(cutLink("W1", "resource"));
  await expectEcho(ofRival, "third ");

  expect(server.received()).toContain("read second third ");
  await expect(cluster.proxy("W1", { ...server.address, name: "queue" })).rejects.toThrow(
    "would miss this link",
  );
});

test("a link is slowed, reset, cut and healed by its server's name", async () => {
  const [cluster, db, queue] = await Promise.all([useCluster(SMALL), startTcpServer(), startTcpServer()]);
  const toDb = await cluster.proxy("W1", db.address);
  const toQueue = await cluster.proxy("W1", { ...queue.address, name: "queue" });
  expect(await cluster.proxy("W1", db.address)).toEqual(toDb);

  await cluster.inject(slowLink("W1", "resource", { direction: "reply", latencyMs: 100 }));
  const startMs = performance.now();
  const open = await expectEcho(toDb);
  expect(performance.now() - startMs).toBeGreaterThanOrEqual(99);
  await cluster.heal();

  await cluster.inject(resetLink("W1", "resource"));
  await open.closed;
  await expectEcho(toDb);

  await cluster.inject(cutLink("W1", ["A", "resource"]));
  const toNode = addressOfNode({ url: cluster.urls("W1")[0]! });
  for (const address of [toDb, toNode]) expect(await connectTo(address).closed).toBe("ECONNREFUSED");
  await expectEcho(toQueue);
  await cluster.heal();
  await expectEcho(toDb);

  await cluster.inject(toxic("W1", "queue", { type: "limit_data", attributes: { bytes: 2 } }));
  const limited = connectTo(toQueue);
  limited.send("hello");
  await limited.closed;
  expect(limited.received()).toBe("he");
  await cluster.heal();
  await expectEcho(toQueue);
});

test("a spawned service reaches a slow proxy at once", needsLinux("the connection guard"), async () => {
  const [cluster, server] = await Promise.all([useCluster(SMALL), startTcpServer()]);
  const { host, port } = await cluster.proxy("W1", server.address);
  await cluster.inject(slowResource("W1", { latencyMs: HOUR_MS }));

  const script = `require("net").connect(${port}, "${host}", () => process.exit(0))`;

  expect(await cluster.spawn("W1", [process.execPath, "-e", script]).exited).toBe(0);
});

test("a server that proxy() names gets only what the test sends, and need not run yet", async () => {
  const [cluster, server, down] = await Promise.all([useCluster(SMALL), startTcpServer(), freeAddress()]);
  await expectEcho(await cluster.proxy("W1", server.address));

  expect(server.received()).toBe("hello");
  expect(await cluster.proxy("W2", down)).toHaveProperty("port");
});

test(
  "a service may reach a server that proxy() names after its start",
  needsLinux("the connection guard"),
  async () => {
    const [cluster, redis] = await Promise.all([useCluster(SMALL), startServer()]);
    const file = `${cluster.env("W1")["CHAOS_DATA_DIR"]}/port`;
    const script = `const wait = setInterval(() => {
    if (!fs.existsSync("${file}")) return;
    clearInterval(wait);
    for (const port of [${redis.port}, Number(fs.readFileSync("${file}"))]) net.connect(port, "127.0.0.1").resume().end();
  }, 10)`;
    const service = cluster.spawn("W1", [process.execPath, "-e", script]);
    const { port } = await cluster.proxy("W1", { host: "127.0.0.1", port: redis.port });
    writeFileSync(`${file}.new`, String(port));
    renameSync(`${file}.new`, file);

    expect(await service.exited, service.output()).toBe(0);
  },
);

test("rejects a link that it cannot open, and a fault on a link that is not there", async () => {
  const [cluster, { address }, down] = await Promise.all([
    useCluster(SMALL),
    startTcpServer(),
    freeAddress(),
  ]);
  const url = `postgres://app:secret@${addressText(address)}/shop`;
  await cluster.proxy("W1", address);

  for (const [call, words] of [
    [() => cluster.proxy("W1", down), "already has a link called resource"],
    [() => cluster.proxy("W3", address), "no instance W3"],
    [() => cluster.proxy("W2", { ...address, name: "A" }), "name is wrong"],
    [() => cluster.proxy("W2", { ...address, name: "leader" }), "name is wrong"],
    [() => cluster.proxy("W2", { ...address, port: 0 }), "port is wrong"],
    [() => cluster.proxy("W2", { ...address, host: url }), "host is wrong"],
    [() => cluster.proxy("W2", url as never), "{ host:"],
    [() => cluster.inject(slowResource("W2", { latencyMs: 1 })), 'proxy("W2"'],
    [() => cluster.inject(cutLink(["W1", "W2"], "resource")), "W2 has no link to resource"],
  ] as const) {
    const error: unknown = await call().catch((failure: unknown) => failure);
    expect(error, words).toBeInstanceOf(UsageError);
    expect(String(error)).toContain(words);
    expect(String(error)).not.toContain("secret");
  }
});
