import { expect, test } from "vitest";
import { infoFieldsFrom } from "../../../../src/redis/server-info.ts";
import { respText } from "../../infra/resp/resp-reader.ts";
import { openRespRig } from "./resp/resp-rig.fixture.ts";
import type { Restart, SimulatedNodeOptions } from "./simulated-node.ts";

async function openNode(options: Partial<SimulatedNodeOptions>) {
  const { node, connect, advance } = await openRespRig({ keepsSnapshots: true, ...options });
  return {
    node,
    advance,
    set: (key: string) => connect().ask("SET", key, "v"),
    keys: () => node.findKeys().map(({ resource }) => resource),
    info: (field: string) => infoFieldsFrom(respText(connect().ask("INFO")[0])).get(field),
    restart: (changes: Restart, cause: "killed" | "power-loss" = "killed") => {
      node.goDown(cause);
      node.comeUp(changes);
    },
  };
}

test.each(["none", "aof-always"] as const)(
  "a node with persistence %s loads an older snapshot",
  async (persistence) => {
    const { set, advance, restart, keys } = await openNode({ persistence });
    set("old");
    advance(100);
    set("new");
    advance(10);
    restart({ snapshotAgeMs: 50 });
    expect(keys()).toEqual(["old"]);
  },
);

test("an append-only file that was switched off is loaded when it is switched on again", async () => {
  const { set, restart, keys, info } = await openNode({ persistence: "aof-always" });
  set("old");
  restart({ persistence: "none" });
  expect([keys(), info("aof_enabled")]).toEqual([[], "0"]);
  set("new");
  restart({ persistence: "aof-always" });
  expect([keys(), info("aof_enabled")]).toEqual([["old"], "1"]);
});

test("a node that now syncs every second keeps its file, and can lose later writes", async () => {
  const { node, set, restart, keys } = await openNode({ persistence: "aof-always" });
  set("old");
  node.holdSync(true);
  restart({ persistence: "aof-everysec" });
  set("new");
  restart({}, "power-loss");
  expect(keys()).toEqual(["old"]);
});

test("a backup changes the replication ID, and so does the end of its backlog", async () => {
  const { node, advance, info } = await openNode({ backlogTtlS: 1 });
  const read = () => [info("master_replid"), info("repl_backlog_active")];
  const before = read();
  node.backUp();
  advance(999);
  const during = read();
  advance(1);
  const after = read();
  expect(new Set([before[0], during[0], after[0]]).size).toBe(3);
  expect([before[1], during[1], after[1]]).toEqual(["0", "1", "0"]);
});

test("a failback to a first replica loses recent keys, and is detectable until the backlog expires", async () => {
  const { node, set, advance, keys, info } = await openNode({ backlogTtlS: 1 });
  set("old");
  advance(100);
  set("new");
  node.failBackToFirstReplica(50);
  expect(keys()).toEqual(["old"]);
  expect(info("master_replid2")).toMatch(/[^0]/);
  advance(1_000);
  expect(info("master_replid2")).toMatch(/^0+$/);
});
