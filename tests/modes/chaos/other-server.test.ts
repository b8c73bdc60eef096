/** What `chaos` concludes from another Redis server's statistics. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { infoOf } from "../../../harness/execution/infra/resp/is-redis.ts";
import { mayLockThere } from "../../../harness/modes/chaos/watching/lock-counts.ts";
import { type RedisServers, startRedisServers } from "../../servers/redis-servers.fixture.ts";

let servers: RedisServers;
beforeAll(async () => {
  servers = await startRedisServers(1);
});
afterAll(() => servers.close());

test.each([
  ["SET page x EX 60", false],
  ["SETEX page 60 x; DEL page", false],
  ["INCR hits; EXPIRE hits 60", false],
  ["HSET user name x; PEXPIRE user 60000", false],
  ["SET job x NX PX 60000; DEL job", true],
  ["SETNX job x; EVAL return(redis.call('del',KEYS[1])) 1 job", true],
  ["SET never-released x NX PX 60000", true],
])("a service whose sections each send %s may lock there: %s", async (commands, expected) => {
  const { host } = new URL(servers.urls[0]!);
  const before = await infoOf(host);
  for (let section = 0; section < 4; section++)
    for (const command of commands.split("; ")) await servers.ask("A", ...command.split(" "));
  await servers.ask("A", "DEL", "page");

  expect(mayLockThere({ before, after: await infoOf(host), sectionCount: 4 })).toBe(expected);
});

test("a server that hides its statistics may have the lock", () => {
  const refusal = "-NOAUTH Authentication required.\r\n";

  expect(mayLockThere({ before: refusal, after: refusal, sectionCount: 4 })).toBe(true);
});
