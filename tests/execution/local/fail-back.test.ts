/**
 * A fail-back under traffic, with its two races made certain. The lab's steps are slowed, so that workers write between
 * any two of them. And the promoted replica deletes a key at the last moment, as it does when a key expires.
 */
import { setTimeout as delay } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import type * as AskRedis from "../../../harness/execution/infra/resp/ask-redis.ts";
import type { ServerAddress } from "../../../harness/execution/infra/resp/server-address.ts";
import { checkHygiene } from "../../../harness/verdict/redis/hygiene.ts";
import { onceGranted, runOnServers } from "./run-on-servers.fixture.ts";

const STEP_MS = 30;

vi.mock("../../../harness/execution/infra/resp/ask-redis.ts", async (load) => {
  const original = await load<typeof AskRedis>();
  let replica: ServerAddress | undefined;
  const commandRedis: typeof original.commandRedis = async (address, command) => {
    if (command.join(" ") === "REPLICAOF NO ONE") {
      if (replica !== undefined) await original.commandRedis(replica, ["DEL", "orders"]);
      replica = replica === undefined ? address : undefined;
      await delay(STEP_MS);
    }
    const reply = await original.commandRedis(address, command);
    if (command[0] === "REPLICAOF") await delay(STEP_MS);
    return reply;
  };
  return { ...original, commandRedis };
});

const FAIL_BACK = { kind: "fail-back", node: "C" } as const;

test("a fail-back hides no write, and its resync is no worker's change", async () => {
  const { header, events, all } = await runOnServers({
    settings: { nodeCount: 3, quorum: 2, replicaCount: 1 },
    workers: [
      { id: "W1", workMs: 1000 },
      { id: "W2", resource: "stock", acquireCount: 40, grantsMax: 0, idleMs: 0, workMs: 10 },
    ],
    // The second waits for the first.
    faults: [onceGranted(FAIL_BACK, "first"), onceGranted(FAIL_BACK, "second")],
  });
  const kinds = events.flatMap((event) => ("node" in event && event.node === "C" ? event.kind : []));

  expect(kinds.join(" ").match(/node-down \S+/g)).toEqual(["node-down node-up", "node-down node-up"]);
  expect(all("key-deleted").filter(({ by }) => by?.worker === undefined)).toEqual([]);
  expect(checkHygiene({ header, events })).toEqual({ kind: "valid" });
});
