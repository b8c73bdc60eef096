/** `changesNothing` decides what may reach a user's own server, so it is compared with a real server's own flags. */
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { changesNothing } from "../../../harness/execution/clients/module/sent-commands.ts";
import { startRedisServers } from "../../servers/redis-servers.fixture.ts";

type Row = [name: string, arity: number, flags: string[], ...rest: unknown[]];

/** Redis flags these neither as reads nor as writes. It treats EVAL and PUBLISH alike, so the lack of a flag proves nothing. */
const WITHOUT_DATA = [
  ..."auth hello select ping echo info time quit multi exec discard watch unwatch".split(" "),
  ..."subscribe unsubscribe psubscribe punsubscribe".split(" "),
  ..."setinfo setname getname id info tracking".split(" ").map((name) => `client|${name}`),
];

test("a command changes nothing only if Redis calls it read-only, or it touches no data", async () => {
  const servers = await startRedisServers(1);
  const redis = new Redis(servers.urls[0]!);
  onTestFinished(async () => {
    redis.disconnect();
    await servers.close();
  });
  const rows = ((await redis.call("COMMAND")) as Row[]).flatMap((row) => [row, ...(row[9] as Row[])]);
  const admitted = rows.filter(([name]) =>
    [name, name.toUpperCase()].some((one) => changesNothing(one.split("|"))),
  );
  const unsafe = admitted.filter(
    ([name, , flags]) =>
      flags.includes("write") ||
      flags.includes("admin") ||
      !(flags.includes("readonly") || WITHOUT_DATA.includes(name)),
  );

  expect(rows.map(([name]) => name)).toEqual(expect.arrayContaining(["eval", "getex", "client|kill"]));
  expect(admitted.map(([name]) => name)).toEqual(expect.arrayContaining(["get", "hgetall", "eval_ro"]));
  expect(unsafe.map(([name]) => name)).toEqual([]);
});
