/** A fencing counter goes on above its old tokens when it loses data. If it gives no token, it says why. */
import { setTimeout as delay } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { createRedisCounter, type RedisCounter } from "../../src/index.ts";
import {
  type ConfiguredServer,
  openServerRoom,
  type ServerRoom,
} from "../servers/configured-servers.fixture.ts";

let room: ServerRoom;
let server: ConfiguredServer;
let counter: RedisCounter | undefined;

beforeEach(async () => {
  room = await openServerRoom();
  server = await room.start(["--requirepass", "secret"]);
});

afterEach(async () => {
  await counter?.close();
  await room.close();
});

const KEY = "redlock:fencing:orders";

async function serverMicroseconds(of: ConfiguredServer): Promise<bigint> {
  const [seconds, microseconds] = (await of.ask("TIME")) as [string, string];
  return BigInt(seconds) * 1_000_000n + BigInt(microseconds);
}

describe("a fencing counter", () => {
  let open: ConfiguredServer;
  let next: () => Promise<bigint>;

  beforeEach(async () => {
    open = await room.start();
    const opened = (counter = createRedisCounter(open.url));
    next = () => opened.next("orders");
  });

  test.each<[string, (older: bigint) => Promise<unknown>]>([
    ["an eviction", () => open.ask("DEL", KEY)],
    ["a failover to a lagging replica", (older) => open.ask("SET", KEY, String(older))],
    ["a restart without data", () => open.kill().then(() => open.start())],
  ])("goes on above its last token after %s", async (_, loseData) => {
    const [older, last] = [await next(), await next()];
    await loseData(older);
    // Only the first token counts: a counter that starts again would soon pass the last one too.
    let first = 0n;
    await expect.poll(async () => (first = await next())).toBeTypeOf("bigint");
    expect(first).toBeGreaterThan(last);
  });

  test("issues the server's time in microseconds, to the last digit, throughout a second", async () => {
    // In the first tenth of a second, the microseconds have leading zeros.
    const start = await serverMicroseconds(open);
    for (let before = start; before < start + 1_000_000n;) {
      await delay(30);
      await open.ask("DEL", KEY);
      const token = await next();
      const after = await serverMicroseconds(open);
      expect([before < token, token <= after]).toEqual([true, true]);
      before = after;
    }
  });

  test("issues increasing tokens to concurrent callers", async () => {
    const tokens = await Promise.all(Array.from({ length: 2000 }, next));
    expect(tokens.filter((token, at) => token <= (tokens[at - 1] ?? 0n))).toEqual([]);
  });

  test("shares its key with clients of 0.16.0, which use INCR", async () => {
    await open.ask("SET", KEY, "41");
    const first = await next();
    expect(first).toBeGreaterThan(41n);
    expect(BigInt(String(await open.ask("INCR", KEY)))).toBe(first + 1n);
    expect(await next()).toBeGreaterThan(first + 1n);
  });

  test("leaves other data under its key alone", async () => {
    await open.ask("SET", KEY, "text");
    await expect(next()).rejects.toThrow("not an integer");
    expect(await open.ask("GET", KEY)).toBe("text");
  });

  test("takes the client's time if a script may not call TIME, and still grows after a loss", async () => {
    await open.ask("ACL", "SETUSER", "default", "-time");
    const first = await next();
    await open.ask("DEL", KEY);
    await delay(2);
    const second = await next();
    await open.ask("ACL", "SETUSER", "default", "+time");

    expect(second).toBeGreaterThan(first);
  });

  test.each(["eval", "incr", "get", "set"])("without +%s asks for what it needs", async (command) => {
    await open.ask("ACL", "SETUSER", "default", `-${command}`);
    const message = await next().then(String, String);
    const rules = /\+eval.*\*/.exec(message)?.[0].split(" ") ?? [];
    await open.ask("ACL", "SETUSER", "default", "resetkeys", "-@all", ...rules);
    expect(await next()).toBeGreaterThan(0n);
  });
});

describe("a fencing counter names the reason", () => {
  test.each([
    ["no password", undefined, "NOAUTH: it requires a password"],
    ["a wrong password", "wrong", "WRONGPASS: the user name or password is wrong"],
  ])("%s", async (_, password, reason) => {
    counter = createRedisCounter(server.url, password === undefined ? {} : { password });
    await expect(counter.next("orders")).rejects.toThrow(`the fencing counter failed: ${reason}`);
  });

  test("a server that dies during the request, and one that is unreachable", async () => {
    counter = createRedisCounter(server.url, { password: "secret" });
    expect(await counter.next("orders")).toBeGreaterThan(0n);
    server.stall();
    const [issuing] = await Promise.allSettled([counter.next("orders"), server.kill()]);
    expect(String(issuing.status === "rejected" && issuing.reason)).toMatch(
      /: (the connection was closed|read ECONNRESET)$/,
    );
    await expect(counter.next("orders")).rejects.toThrow(": connect ECONNREFUSED");
  });
});
