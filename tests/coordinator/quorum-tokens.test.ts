/** `fencing: true` on real servers. The search and src/core/fencing cover the races. */
import { describe, expect, onTestFinished, test } from "vitest";
import { createNodes, createRedisCounter, Redlock } from "../../src/index.ts";
import {
  askAll,
  catchUp,
  endQuarantines,
  LONG_MS,
  openClient,
  restart,
  startServer,
  startServers,
  urlsOf,
  WAIT,
} from "./deployment.fixture.ts";

const KEY = "redlock:tokens";
const TRUST = { firstUse: "trust" } as const;

async function draw(client: Redlock, resource = "orders", ttlMs = 10_000): Promise<bigint> {
  await using lock = await client.acquire(resource, ttlMs, { fencing: true, ...WAIT });
  return lock.fencingToken;
}

test.each([1, 2, 3, 5])("tokens grow from client to client on %i masters", async (count) => {
  const servers = await startServers(count);
  const clients = [openClient(urlsOf(servers), TRUST), openClient(urlsOf(servers), TRUST)];
  const tokens: bigint[] = [];

  for (const client of [...clients, ...clients]) tokens.push(await draw(client));

  expect(new Set(tokens).size).toBe(4);
  expect(tokens).toEqual(tokens.toSorted((left, right) => Number(left - right)));
  expect(tokens.at(-1)).toBeLessThan(2n ** 53n);
  await catchUp(clients[0]!);
  expect(await servers[0]!.ask("KEYS", "*tokens*")).toEqual([KEY]);
});

test("concurrent draws of two clients all differ", async () => {
  const servers = await startServers(3);
  const clients = [openClient(urlsOf(servers), TRUST), openClient(urlsOf(servers), TRUST)];
  await clients[0]!.ready();

  const drawing = Array.from({ length: 200 }, (_, index) => draw(clients[index % 2]!, `job ${index}`));

  expect(new Set(await Promise.all(drawing)).size).toBe(200);
});

test("a token exceeds those of createRedisCounter", async () => {
  const server = await startServer();
  const counter = createRedisCounter(server.url);
  onTestFinished(() => counter.close());

  const token = await draw(openClient([server.url], TRUST));

  expect(token).toBeGreaterThan(await counter.next("orders"));
});

test("tokens keep growing while two of five nodes are down, although one of those was ahead", async () => {
  const servers = await startServers(5);
  const client = openClient(urlsOf(servers), TRUST);
  const ahead = (await draw(client)) + 10n ** 12n;
  await catchUp(client);
  await askAll(servers.slice(0, 3), "SET", KEY, String(ahead));
  const before = await draw(client);

  await Promise.all(servers.slice(0, 2).map((server) => server.kill()));

  expect(before).toBeGreaterThan(ahead);
  expect(await draw(client)).toBeGreaterThan(before);
});

test.each([
  ["a flush", (servers: Parameters<typeof restart>[0]) => askAll(servers, "FLUSHALL")],
  ["a restart", restart],
])("tokens go on above the old ones after %s of all nodes", async (_, loseData) => {
  const servers = await startServers(3);
  const client = openClient(urlsOf(servers), { maxTtlMs: 1000, ...TRUST });
  const before = await draw(client, "orders", 1000);

  await loseData(servers);

  expect(await draw(client, "orders", 1000)).toBeGreaterThan(before);
});

test("a node in quarantine gives no count", async () => {
  const server = await startServer();
  const client = openClient([server.url], TRUST);
  await draw(client);
  await server.ask("FLUSHALL");

  await expect(client.acquire("orders", 10_000, { fencing: true })).rejects.toThrow("quarantined");

  expect(await server.ask("EXISTS", KEY)).toBe(0);
  await endQuarantines([server]);
  await expect(draw(client)).resolves.toBeTypeOf("bigint");
});

test("votes that are read after the deadline give expired, and start no further round", async () => {
  const server = await startServer();
  const client = openClient([server.url], TRUST);
  await client.acquire("warm", 10_000, WAIT);
  await server.ask("CLIENT", "PAUSE", "300", "ALL");

  const acquiring = client.acquire("late", 1000, { fencing: true });
  // A process that blocks in a timer reads its sockets before the next timer.
  setTimeout(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1500), 20);

  await expect(acquiring).rejects.toMatchObject({ code: "expired", votes: [{ kind: "granted" }] });
});

test("several resources share one token, and a resume gets a higher one", async () => {
  const client = openClient(urlsOf(await startServers(3)), TRUST);
  const lock = await client.acquire(["a", "b"], 10_000, { fencing: true });

  const resumed = await client.resume(lock.transfer(), 10_000, { fencing: true });

  expect([...lock.fencingTokens.values()]).toEqual([lock.fencingToken, lock.fencingToken]);
  expect(resumed.fencingTokens.get("b")).toBeGreaterThan(lock.fencingToken);
  expect(resumed.votes.find(({ kind }) => kind === "granted")).not.toHaveProperty("counted");
});

test("the documented ACL is enough, even without TIME", async () => {
  const server = await startServer();
  const commands =
    "+set +get +exists +pttl +pexpire +del +eval +info +mget +client|id +role +config|get +ping";
  await server.ask("ACL", "SETUSER", "app", "on", ">secret", "~app:*", ...commands.split(" "));
  const nodes = createNodes([server.url.replace("://", "://app:secret@")], { keyPrefix: "app:" });

  await expect(draw(openClient(nodes, TRUST))).resolves.toBeTypeOf("bigint");
});

describe("misuse, at once and with the reason:", () => {
  const refusalOf = (client: Redlock) => draw(client).catch((error: unknown) => error);
  const misuse = (reason: string) => ({ code: "misuse", message: expect.stringContaining(reason) });

  test("without the restart guard", async () => {
    await using client = new Redlock([(await startServer()).url], { restartGuard: "off" });

    expect(await refusalOf(client)).toMatchObject(misuse('Remove restartGuard: "off"'));
  });

  test("with scripts turned off", async () => {
    const nodes = createNodes([(await startServer()).url], { scripts: "never" });

    expect(await refusalOf(openClient(nodes, TRUST))).toMatchObject(misuse("without Lua scripts"));
  });

  test.each([
    ["scripts", ["~*", "-eval"], "without Lua scripts"],
    ["the counter's key", ["~orders", "~redlock:[^t]*"], `the key ${KEY}`],
  ])("if the ACL denies %s", async (_, rules, reason) => {
    const server = await startServer();
    await server.ask("ACL", "SETUSER", "app", "on", ">secret", "+@all", ...rules);
    const client = openClient([server.url.replace("://", "://app:secret@")], { maxTtlMs: LONG_MS, ...TRUST });

    expect(await refusalOf(client)).toMatchObject(misuse(reason));
    await expect.poll(() => server.ask("EXISTS", "orders")).toBe(0);
  });
});

test.each(["text", "9007199254740991", "nan"])("a counter that holds %s gives no token", async (value) => {
  const server = await startServer();
  await server.ask("SET", KEY, value);

  const acquiring = openClient([server.url], TRUST).acquire("orders", 10_000, { fencing: true });

  await expect(acquiring).rejects.toThrow(`${KEY} holds no number below 2^53`);
  expect(await server.ask("GET", KEY)).toBe(value);
});

test("a node that has lost its counter unnoticed does not make a token fall", async () => {
  const servers = await startServers(3);
  const client = openClient(urlsOf(servers), TRUST);
  const before = await draw(client);
  await catchUp(client);
  await servers[0]!.kill();
  await servers[1]!.ask("DEL", KEY);
  await servers[2]!.ask("SET", KEY, String(before - 100n));

  expect(await draw(client)).toBeGreaterThan(before);
});

test("draws go on while TIME is denied under load", async () => {
  const server = await startServer();
  const client = openClient([server.url], TRUST);
  await draw(client);
  const lane = async (name: string) => {
    for (let count = 0; count < 30; count++) await client.using(name, 10_000, { fencing: true }, () => {});
  };

  const lanes = Array.from({ length: 40 }, (_, index) => lane(`job ${index}`));

  await expect(
    Promise.all([...lanes, server.ask("ACL", "SETUSER", "default", "-time")]),
  ).resolves.toBeDefined();
});
