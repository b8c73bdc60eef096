import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { beforeAll, describe, expect, test } from "vitest";
import { facts } from "../../../src/message-facts.fixture.ts";
import type { Persistence } from "../../../harness/model/plan/lab-settings.ts";
import type { RedisProcess } from "../../../harness/execution/systems/redis/server/redis-process.ts";
import { needsLinux } from "../../platform.ts";
import { shim, useRig } from "./lab-rig.fixture.ts";

const rig = useRig();

async function startNode(persistence: Persistence) {
  const node = await rig.startedNode({ persistence });
  return { node, redis: await rig.client(node.port) };
}

/** All keys after the node has gone down that way and come back. */
async function keysAfter(node: RedisProcess, goDown: () => Promise<unknown>): Promise<readonly string[]> {
  await goDown();
  await node.start();
  const redis = await rig.client(node.port);
  return (await redis.keys("*")).sort();
}

/** Waits until the synced part of the append-only file holds the key. The sync may be over before the SET returns. */
async function awaitSync(node: RedisProcess, key: string): Promise<void> {
  const [, folder] = await (await rig.client(node.port)).config("GET", "dir");
  const isSynced = (): boolean => {
    const synced = node.clockControl!.syncedLength();
    if (synced === undefined) return false;
    const file = `${folder!}/appendonlydir/appendonly.aof.${synced.fileSequence}.incr.aof`;
    return existsSync(file) && readFileSync(file).subarray(0, synced.bytes).includes(key);
  };
  await expect.poll(isSynced).toBe(true);
}

describe("SIGKILL", () => {
  test("without an append-only file loses all keys", async () => {
    const { node, redis } = await startNode("none");
    await redis.set("k", "v");
    expect(await keysAfter(node, () => node.kill())).toEqual([]);
  });

  test.each(["aof-everysec", "aof-always"] as const)("with %s loses no key", async (persistence) => {
    const { node, redis } = await startNode(persistence);
    await redis.set("k", "v");
    expect(await keysAfter(node, () => node.kill())).toEqual(["k"]);
  });
});

describe("a power loss", needsLinux("the clock shim"), () => {
  beforeAll(shim);

  test("under aof-always loses nothing that was acknowledged, also while syncs are held back", async () => {
    const { node, redis } = await startNode("aof-always");
    node.clockControl!.holdSync(true);
    await redis.set("k", "v");
    expect(await keysAfter(node, () => node.losePower())).toEqual(["k"]);
  });

  test("keeps synced data when syncs skip the host's disk", async () => {
    const { node, redis } = await startNode("aof-always");
    const env = node.clockControl!.environment(await shim());
    // The kernel refuses to sync /dev/null, which shows whether a call reached it.
    const sync = () => spawnSync(process.execPath, ["-e", "fs.fsyncSync(fs.openSync('/dev/null'))"], { env });
    expect(String(sync().stderr)).toContain("EINVAL");
    node.clockControl!.skipDisk();
    expect(sync().status).toBe(0);
    await redis.set("k", "v");
    expect(await keysAfter(node, () => node.losePower())).toEqual(["k"]);
  });

  test("under aof-everysec loses what was written while syncs are held back, and only that", async () => {
    const { node, redis } = await startNode("aof-everysec");
    await redis.set("before", "v");
    await awaitSync(node, "before");
    node.clockControl!.holdSync(true);
    await redis.set("after", "v");
    await delay(1_200);
    expect(await keysAfter(node, () => node.losePower())).toEqual(["before"]);
  });

  test("keeps data synced before an earlier restart", async () => {
    const { node, redis } = await startNode("aof-everysec");
    await redis.set("before", "v");
    await awaitSync(node, "before");
    node.clockControl!.holdSync(true);
    expect(await keysAfter(node, () => node.losePower())).toEqual(["before"]);
    const again = await rig.client(node.port);
    await again.set("after", "v");
    expect(await keysAfter(node, () => node.losePower())).toEqual(["before"]);
  });

  test("follows the new append-only file after a rewrite", async () => {
    const { node, redis } = await startNode("aof-everysec");
    await redis.set("before", "v");
    await redis.bgrewriteaof();
    await expect.poll(() => redis.info("persistence")).toContain("aof_rewrite_in_progress:0");
    await redis.set("between", "v");
    await awaitSync(node, "between");
    expect(node.clockControl!.syncedLength()?.fileSequence).toBeGreaterThan(1);
    node.clockControl!.holdSync(true);
    await redis.set("after", "v");
    expect(await keysAfter(node, () => node.losePower())).toEqual(["before", "between"]);
  });

  test("needs the shim if there is a file to truncate", async () => {
    const node = await rig.node({ persistence: "aof-everysec", shimPath: undefined as unknown as string });
    await node.start();
    await expect(node.losePower()).rejects.toThrow(facts("Node A", "power", "clock shim"));
  });
});
