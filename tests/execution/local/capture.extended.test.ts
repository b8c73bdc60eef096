/** Audits what real servers write to MONITOR, because each version may show scripts and transactions in its own way. */
import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { audit, summary } from "../../../harness/modes/capture/capture.fixture.ts";
import { eventually } from "../../cli/redlock-lab.fixture.ts";
import { OTHER_SERVERS } from "../../servers/other-servers.ts";
import { startRedisServers } from "../../servers/redis-servers.fixture.ts";

const KEY = 'café "lock"\\';
const RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then\n  return redis.call('del', KEYS[1])\nend";
const tokenOf = (byte: number): Buffer => Buffer.alloc(16, byte);

test.each([{ name: "the lab's Redis", path: undefined }, ...OTHER_SERVERS])(
  "a late holder with a binary value is found on $name",
  async ({ path }) => {
    const { urls, close } = await startRedisServers(1, path);
    onTestFinished(close);
    const monitor = connect(Number(new URL(urls[0]!).port), "127.0.0.1").setEncoding("utf8");
    const [first, second] = [new Redis(`${urls[0]}/2`), new Redis(`${urls[0]}/2`)];
    onTestFinished(() => {
      monitor.destroy();
      first.disconnect();
      second.disconnect();
    });
    let text = "";
    monitor.on("data", (chunk: string) => (text += chunk)).write("MONITOR\r\n");
    await once(monitor, "data");

    await first.multi().setnx(KEY, tokenOf(0xfe)).pexpire(KEY, 50).exec();
    // The key's expiry was set before this reply, so the key is gone after the wait, however busy the machine is.
    await delay(100);
    await second.set(KEY, tokenOf(0xff), "PX", 600_000, "NX");
    // A release that follows at once may only have waited for a paused server.
    await delay(50);
    await first.eval(RELEASE, 1, KEY, tokenOf(0xfe));
    await second.multi().eval(RELEASE, 1, KEY, tokenOf(0xff)).echo("end").exec();
    expect(await eventually(() => text.includes(`"end"`))).toBe(true);

    const result = audit([text]);
    expect(summary(result)).toEqual(["violated", "harm late-holder"]);
    expect(result.locks).toMatchObject([{ name: `${KEY} (database 2)`, holdCount: 2 }]);
  },
);
