/** The observer on servers that have compare commands. */
import { expect, test } from "vitest";
import type { KeyEvent } from "../../../harness/evidence/commands/database.ts";
import { NodeObserver } from "../../../harness/execution/systems/redis/observer/node-observer.ts";
import { optionalProgram } from "../../servers/other-servers.ts";
import { useRig } from "./lab-rig.fixture.ts";

const rig = useRig();

test.each([
  ["redis-8.8", "DELEX", ["IFEQ"]],
  ["valkey-9.1", "DELIFEQ", []],
] as const)("%s: an extension, a swap and a release without scripts", async (name, release, condition) => {
  const node = await rig.startedNode({ program: optionalProgram(name) });
  const events: KeyEvent[] = [];
  const observer = new NodeObserver({
    node: "A",
    server: node.address,
    clockOf: () => node.clock,
    originNs: process.hrtime.bigint(),
    keys: { prefix: "", resources: [], isObserved: (resource) => resource === "orders" },
    onEvent: (event) => events.push(event),
  });
  rig.onClose(() => observer.close());
  await observer.watch();
  const redis = await rig.client(node.port);

  await redis.call("SET", "orders", "v1", "PX", 50_000, "NX");
  await redis.call("SET", "orders", "v1", "PX", 60_000, "IFEQ", "v1");
  await redis.call("SET", "orders", "v3", "PX", 60_000, "IFEQ", "v3");
  await redis.call("SET", "orders", "v2", "PX", 70_000, "IFEQ", "v1");
  await redis.call(release, "orders", ...condition, "v2");

  expect(await observer.catchUp()).toBe(true);
  expect(events).toMatchObject([
    { kind: "key-set", value: "v1" },
    { kind: "key-raised", claimedValue: "v1", expiresInMs: 60_000 },
    { kind: "key-deleted", claimedValue: "v1" },
    { kind: "key-set", value: "v2", expiresInMs: 70_000 },
    { kind: "key-deleted", claimedValue: "v2" },
  ]);
});
