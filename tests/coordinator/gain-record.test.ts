/** The key `redlock:clock`, through which one witness of a clock's gain protects every client. */
import { expect, test } from "vitest";
import { LONG_MS, openClient, startServer, WAIT, warningsOf } from "./deployment.fixture.ts";

const OTHER_KEYS = ["guard", "quarantine", "replication", "evictions", "raise", "reconfiguring", "ready"];

test("a client warns if the key is denied, and reads it again once it is granted", async () => {
  const server = await startServer();
  const allowed = OTHER_KEYS.map((key) => `~redlock:${key}`);
  await server.ask("ACL", "SETUSER", "app", "on", ">secret", "+@all", "~job", ...allowed);
  const client = openClient([server.url.replace("://", "://app:secret@")], { firstUse: "trust" });
  const warnings = warningsOf(client);
  const outcome = () => client.using("job", 10_000, () => "granted").catch(String);

  expect(await outcome()).toBe("granted");
  expect(warnings).toEqual([expect.stringContaining("denies the key redlock:clock")]);

  await server.ask("ACL", "SETUSER", "app", "~redlock:*");
  await server.ask("SET", "redlock:clock", [60_000, Date.now() - 1000, LONG_MS].join(" "));

  await expect.poll(outcome).toContain("its clock may have gained 60000 ms");
});

test("a record still counts after the clock is set back, and is dated anew", async () => {
  const server = await startServer();
  const client = openClient([server.url], { firstUse: "trust" });
  await client.ready();
  await server.ask("SET", "redlock:clock", [60_000, Date.now() + 100 * LONG_MS, LONG_MS].join(" "));

  await expect(client.acquire("job", 10_000)).rejects.toThrow("its clock may have gained 60000 ms");

  await expect.poll(() => server.ask("PTTL", "redlock:clock")).toBeGreaterThan(0);
  const [, writtenAtMs] = String(await server.ask("GET", "redlock:clock")).split(" ");
  expect(Number(writtenAtMs)).toBeLessThanOrEqual(Date.now());
});

test("a short gain costs no lock on a server that cannot extend a key", async () => {
  const server = await startServer();
  await server.ask("ACL", "SETUSER", "app", "on", ">secret", "+@all", "-eval", "~*");
  const client = openClient([server.url.replace("://", "://app:secret@")], { maxTtlMs: 2000 });
  await client.ready(WAIT);
  await server.ask("SET", "redlock:clock", [100, Date.now(), 2000].join(" "));

  const lock = await client.acquire("job", 2000);

  expect(lock.votes).toMatchObject([{ kind: "granted", clockGainMs: 100 }]);
});

test("a client that may not call TIME reads the clock in INFO", async () => {
  const server = await startServer();
  await server.ask("ACL", "SETUSER", "app", "on", ">secret", "+@all", "-time", "~*");
  const client = openClient([server.url.replace("://", "://app:secret@")], { firstUse: "trust" });
  const warnings = warningsOf(client);
  await client.ready();
  await server.ask("SET", "redlock:clock", [60_000, Date.now() - 1000, LONG_MS].join(" "));

  await expect(client.acquire("job", 10_000)).rejects.toThrow("its clock may have gained 60000 ms");
  expect(warnings.filter((message) => message.includes("denies TIME"))).toEqual([]);
});
