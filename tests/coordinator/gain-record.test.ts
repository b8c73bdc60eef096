/** The key `redlock:clock`, through which one witness of a clock's gain protects every client. */
import { expect, test } from "vitest";
import { LONG_MS, openClient, startServer, warningsOf } from "./deployment.fixture.ts";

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
