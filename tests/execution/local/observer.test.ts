import { describe, expect, test } from "vitest";
import type { KeyEvent } from "../../../harness/evidence/commands/database.ts";
import { NodeObserver } from "../../../harness/execution/systems/redis/observer/node-observer.ts";
import type { RedisProcessOptions } from "../../../harness/execution/systems/redis/server/redis-process.ts";
import { DELETE_SCRIPT, EXTEND_SCRIPT } from "../../../src/redis/commands/scripts.ts";
import { needsLinux } from "../../platform.ts";
import { afterPatience, shim, useRig } from "./lab-rig.fixture.ts";

const rig = useRig();

type Stamped = KeyEvent & { readonly atMs: number };

async function watchNode(options: Partial<RedisProcessOptions> = {}) {
  const node = await rig.startedNode(options);
  const originNs = process.hrtime.bigint();
  const events: Stamped[] = [];
  const observer = new NodeObserver({
    node: "A",
    server: node.address,
    clockOf: () => node.clock,
    originNs,
    keys: { prefix: "", resources: [], isObserved: (resource) => !resource.startsWith("lab:") },
    onEvent: (event, atMs) => events.push({ ...event, atMs }),
  });
  rig.onClose(() => observer.close());
  await observer.watch();
  const nowMs = () => Number(process.hrtime.bigint() - originNs) / 1e6;
  return { node, observer, events, nowMs, redis: await rig.client(node.port) };
}

const onA = { node: "A", resource: "orders" };

describe("NodeObserver", () => {
  test("reports exactly the effects of the coordinator's commands", async () => {
    const { observer, events, redis } = await watchNode();
    await redis.set("orders", "v1", "PX", 600_000, "NX");
    await redis.set("orders", "v2", "PX", 600_000, "NX");
    await redis.set("lab:warm-up", "v3", "PX", 600_000, "NX");
    await redis.eval(EXTEND_SCRIPT, 1, "orders", "v1", 900_000);
    await redis.eval(EXTEND_SCRIPT, 1, "orders", "v1", 500);
    await redis.eval(DELETE_SCRIPT, 1, "orders", "v2");
    await redis.eval(DELETE_SCRIPT, 1, "orders", "v1");
    expect(await observer.catchUp()).toBe(true);
    expect(events.map(({ atMs: _atMs, by: _by, ...event }) => event)).toEqual([
      { kind: "key-set", ...onA, value: "v1", expiresInMs: 600_000, cause: "command" },
      { kind: "key-raised", ...onA, value: "v1", claimedValue: "v1", expiresInMs: 900_000 },
      { kind: "key-deleted", ...onA, value: "v1", claimedValue: "v1", cause: "command" },
    ]);
  });

  test("reads the owner of a hash from its field or its value", async () => {
    const { observer, events, redis } = await watchNode();
    const enter = "redis.call('hincrby', KEYS[1], ARGV[2], 1) redis.call('pexpire', KEYS[1], ARGV[1])";
    await redis.eval(enter, 1, "orders", 60_000, "id:7");
    await redis.eval(enter, 1, "orders", 90_000, "id:7");
    await redis.hincrby("orders", "id:7", -1);
    await redis.hset("profile", "name", "Ada");
    const found = (await observer.findKeys()).map(({ resource, value }) => `${resource}=${value}`);
    expect(found.toSorted()).toEqual(["orders=id:7", "profile=Ada"]);
    await redis.hdel("orders", "id:8");
    await redis.hdel("orders", "id:7");
    await redis.eval("redis.call('hset', KEYS[1], ARGV[1], 1)", 1, "orders", "id:9");
    await redis.del("orders");
    await observer.catchUp();
    expect(events).toMatchObject([
      { kind: "key-set", ...onA, value: "id:7", expiresInMs: 60_000 },
      { kind: "key-raised", value: "id:7", claimedValue: "id:7", expiresInMs: 90_000 },
      { kind: "key-set", resource: "profile", value: "Ada" },
      { kind: "key-deleted", value: "id:7", claimedValue: "id:7" },
      { kind: "key-set", value: "id:9", expiresInMs: null },
      { kind: "key-deleted", value: "id:9" },
    ]);
  });

  test("sees a grant on the very millisecond at which the old key expires", async () => {
    const { observer, events, redis } = await watchNode();
    let grants = 0;
    for (let round = 0; round < 400; round++) {
      grants += (await redis.set("orders", `v${round}`, "PX", 1, "NX")) === "OK" ? 1 : 0;
    }
    await observer.catchUp();
    expect(events.filter(({ kind }) => kind === "key-set")).toHaveLength(grants);
  });

  test("distinguishes a flush, a plain delete and an eviction", async () => {
    const { observer, events, redis } = await watchNode();
    await redis.set("orders", "v1");
    await redis.flushall();
    await redis.set("orders", "v2");
    await redis.del("orders");
    await redis.set("orders", "v3", "PX", 60_000);
    await redis.config("SET", "maxmemory-policy", "allkeys-lru");
    await redis.config("SET", "maxmemory", "1");
    await redis.set("lab:pressure", "1").catch(() => undefined);
    await observer.catchUp();
    expect(events.filter(({ kind }) => kind === "key-deleted")).toMatchObject([
      { value: "v1", cause: "flushed" },
      { value: "v2", cause: "command" },
      { value: "v3", cause: "evicted" },
    ]);
  });

  test("finds the keys that survived a restart", async () => {
    const { node, observer, events, redis } = await watchNode({ persistence: "aof-always" });
    const setAtMs = performance.now();
    await redis.set("orders", "v1", "PX", 60_000, "NX");
    await observer.catchUp();
    await node.kill();
    await node.start();
    await observer.watch();
    expect(events.map(({ kind }) => kind)).toEqual(["key-set", "key-set"]);
    expect(events[1]).toMatchObject({ value: "v1", cause: "recovered" });
    expect((events[1] as { expiresInMs: number }).expiresInMs).toBeGreaterThanOrEqual(
      60_000 - Math.ceil(performance.now() - setAtMs) - 1,
    );
    expect(await observer.findKeys()).toMatchObject([{ resource: "orders", value: "v1" }]);
  });

  test("reports that it is not watching when the node is down or stalled", async () => {
    const { node, observer } = await watchNode();
    node.stall();
    expect(await afterPatience(() => observer.catchUp())).toBe(false);
    await expect(afterPatience(() => observer.findKeys())).rejects.toThrow("Node A (127.0.0.1:");
    await node.kill();
    await expect.poll(() => observer.isWatching).toBe(false);
    expect(await observer.catchUp()).toBe(false);
  });

  test.each([
    ["that was not moved", undefined],
    ["that was stepped back", -3_000],
    ["that was stepped forward", 7_000],
  ])(
    "timestamps lie within the command's round trip, on a clock %s",
    needsLinux("the clock shim"),
    async (_name, byMs) => {
      const { node, observer, events, redis, nowMs } = await watchNode({ shimPath: await shim() });
      if (byMs !== undefined) node.clockControl!.jump(byMs);
      node.clockControl!.setRate(1.1);
      const spans: [number, number][] = [];
      for (let round = 0; round < 200; round++) {
        const fromMs = nowMs();
        await redis.set("orders", `v${round}`, "PX", 600_000);
        spans.push([fromMs, nowMs()]);
      }
      await observer.catchUp();
      const errors = events.map(({ atMs }, round) => {
        const [fromMs, toMs] = spans[round]!;
        return Math.max(0, fromMs - atMs, atMs - toMs);
      });
      expect(errors).toHaveLength(200);
      // The server reports whole microseconds.
      expect(Math.max(...errors)).toBeLessThan(0.002);
    },
  );

  test(
    "keeps the order of lines that it reads late, after the clock stepped back",
    needsLinux("the clock shim"),
    async () => {
      const { node, events, redis } = await watchNode({ shimPath: await shim() });
      const block = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
      void redis.set("orders", "v1", "PX", 600_000);
      block(500);
      void redis.del("orders");
      block(100);
      // The timestamp of the SET now also fits a time after the DEL.
      node.clockControl!.jump(-700);
      block(200);

      await expect.poll(() => events.length).toBe(2);
      expect(events.toSorted((one, other) => one.atMs - other.atMs).map(({ kind }) => kind)).toEqual([
        "key-set",
        "key-deleted",
      ]);
    },
  );
});
