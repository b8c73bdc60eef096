/** On a busy machine, a server can take many seconds to start or to answer. The lab waits for it. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { lockNodesAt } from "../../../harness/execution/clients/coordinator/lock-nodes.ts";
import { warmUpCoordinator } from "../../../harness/execution/clients/coordinator/warm-up.ts";
import { findToxiproxyServer, requireProgram } from "../../../harness/execution/infra/programs.ts";
import { urlOf } from "../../../harness/execution/infra/resp/server-address.ts";
import { NodeObserver } from "../../../harness/execution/systems/redis/observer/node-observer.ts";
import type { RedisProcess } from "../../../harness/execution/systems/redis/server/redis-process.ts";
import { awaitReplication } from "../../../harness/execution/systems/redis/server/replication.ts";
import { Redlock } from "../../../src/index.ts";
import { redisServer, useRig } from "./lab-rig.fixture.ts";

const rig = useRig();
const SLOW_SECONDS = 6;

async function slowed(program: string): Promise<string> {
  const path = join(await rig.folder(), "slow");
  await writeFile(path, `#!/bin/sh\nsleep ${SLOW_SECONDS}\nexec '${program}' "$@"\n`, { mode: 0o755 });
  return path;
}

function observerOf(node: RedisProcess): NodeObserver {
  const observer = new NodeObserver({
    node: node.name,
    server: node.address,
    clockOf: () => node.clock,
    originNs: process.hrtime.bigint(),
    keys: { prefix: "", resources: [], isObserved: (resource) => resource === "orders" },
    onEvent: () => undefined,
  });
  rig.onClose(() => observer.close());
  return observer;
}

// One test, so that the six seconds pass only once.
test("the lab waits for servers that need six seconds to start or to answer", {
  tags: "extended",
}, async () => {
  const slowNode = await rig.node({ program: await slowed(await redisServer()) });
  const slowToxiproxy = await slowed(requireProgram(await findToxiproxyServer()).path);
  const node = await rig.startedNode();
  const watching = observerOf(node);
  await watching.watch();
  const redlock = new Redlock(lockNodesAt([{ name: "A", url: urlOf(node.address) }], ""), {
    restartGuard: "off",
    nodeTimeoutMs: 500,
  });
  rig.onClose(() => redlock.close());

  node.stall();
  const waits = {
    redis: slowNode.start(),
    toxiproxy: rig.toxiproxy({ program: slowToxiproxy }).then(() => undefined),
    watch: observerOf(node).watch(),
    catchUp: watching.catchUp(),
    findKeys: watching.findKeys(),
    warmUp: warmUpCoordinator(redlock, { workerId: "W1" }, undefined),
  };
  const outcomes = Promise.all(
    Object.entries(waits).map(async ([name, wait]) => [name, await wait.catch(String)] as const),
  );
  await delay(SLOW_SECONDS * 1000);
  node.resume();

  expect(Object.fromEntries(await outcomes)).toEqual({ catchUp: true, findKeys: [] });
});

test("the wait for a replica ends when its master exits", async () => {
  const [master, replica] = await Promise.all([rig.startedNode(), rig.startedNode({ name: "A-1" })]);
  master.stall();
  await (await rig.client(replica.port)).replicaof("127.0.0.1", master.port);
  const failure = awaitReplication(replica, master).catch(String);
  await master.kill();
  expect(await failure).toContain("Replica A-1 did not synchronize: server A has exited");
});
