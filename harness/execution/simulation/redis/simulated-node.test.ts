import { describe, expect, test } from "vitest";
import type { NodeEvent } from "../../../model/history/event.ts";
import type { Persistence } from "../../../model/plan/lab-settings.ts";
import { SimulatedNode } from "./simulated-node.ts";

function started(persistence: Persistence = "none", wallStartMs = 100_000) {
  const events: NodeEvent[] = [];
  let nowMs = 0;
  const node = new SimulatedNode({
    name: "A",
    persistence,
    nowMs: () => nowMs,
    record: (event) => events.push(event),
    wallStartMs,
  });
  return {
    node,
    events,
    pass: (durationMs: number) => void (nowMs += durationMs),
    acquire: (resource: string, ttlMs = 60_000) =>
      node.execute({ kind: "acquire", resource, value: "v1", ttlMs }),
    resources: () => node.findKeys().map(({ resource }) => resource),
    info: (field: string) => {
      const text = node.answer({ kind: "info" });
      return typeof text === "string" ? new RegExp(`${field}:(.*)\r\n`).exec(text)?.[1] : undefined;
    },
  };
}

describe("state after a restart", () => {
  test.each([
    ["none", "killed", []],
    ["none", "power-loss", []],
    ["aof-everysec", "killed", ["synced", "late"]],
    ["aof-everysec", "power-loss", ["synced"]],
    ["aof-always", "power-loss", ["synced", "late"]],
  ] as const)("under %s when it was %s", (persistence, cause, kept) => {
    const { node, acquire, resources } = started(persistence);
    acquire("synced");
    acquire("late");
    node.goDown(cause);
    expect(resources()).toEqual([]);
    node.comeUp();
    expect(resources()).toEqual(kept);
  });

  test("surviving keys are announced again, except those that expired meanwhile", () => {
    const { node, events, acquire, pass } = started("aof-always");
    acquire("short", 10);
    acquire("long", 100);
    node.goDown("killed");
    pass(20);
    node.comeUp();
    const recovered = { kind: "key-set", node: "A", value: "v1", cause: "recovered" };
    expect(events.slice(2)).toEqual([
      { kind: "node-down", node: "A", cause: "killed" },
      { kind: "node-up", node: "A" },
      { ...recovered, resource: "long", expiresInMs: 80 },
    ]);
  });

  test("a power loss discards unsynced data even if the node is already down", () => {
    const { node, acquire, resources } = started("aof-everysec");
    acquire("synced");
    acquire("late");
    node.goDown("killed");
    node.goDown("power-loss");
    node.comeUp();
    expect(resources()).toEqual(["synced"]);
  });

  test("a key that expired before the crash does not return when the clock is set back", () => {
    const { node, acquire, pass, resources } = started("aof-always");
    acquire("orders", 10);
    pass(11);
    node.goDown("killed");
    node.jumpClock(-1_000);
    node.comeUp();
    expect(resources()).toEqual([]);
  });

  test("a key that expires during the downtime returns if the clock is set back before the start", () => {
    const { node, acquire, pass, resources } = started("aof-always");
    acquire("orders", 10);
    node.goDown("killed");
    pass(50);
    node.jumpClock(-50);
    node.comeUp();
    expect(resources()).toEqual(["orders"]);
  });

  test("under everysec the removal of an expired key is synced in the second of its expiry", () => {
    const { node, acquire, pass, resources } = started("aof-everysec");
    acquire("orders", 10);
    pass(2_000);
    acquire("stock");
    node.goDown("power-loss");
    node.jumpClock(-60_000);
    node.comeUp();
    expect(resources()).toEqual(["stock"]);
  });

  test("has an empty script cache, a new run_id and a reset uptime", () => {
    const { node, pass, info } = started("aof-always");
    const script = { kind: "delete", resource: "orders", value: "v1" } as const;
    node.execute(script);
    const runId = info("run_id");
    pass(3_500);
    expect(info("uptime_in_seconds")).toBe("3");
    node.goDown("killed");
    node.comeUp();
    expect(info("run_id")).not.toBe(runId);
    expect(info("uptime_in_seconds")).toBe("0");
    expect(node.answer({ kind: "call-cached", script })).toMatchObject({ kind: "failure" });
  });
});

describe("the wall clock", () => {
  test("runs at its rate, and is stepped; TIME and the uptime follow", () => {
    const { node, pass, info } = started();
    node.setClockRate(1.5);
    pass(1_001);
    expect(node.answer({ kind: "time" })).toEqual(["101", "501500"]);
    node.jumpClock(-10_000);
    expect(node.answer({ kind: "time" })).toEqual(["91", "501500"]);
    expect(info("uptime_in_seconds")).toBe("-9");
  });

  test("decides when a key has expired", () => {
    const { node, acquire, pass, resources } = started();
    node.setClockRate(2);
    acquire("orders", 10);
    pass(5);
    expect(resources()).toEqual(["orders"]);
    pass(0.5);
    expect(resources()).toEqual([]);
  });

  test("a step forward and back removes the keys that expired in between", () => {
    const { node, acquire, resources } = started();
    acquire("short", 10);
    acquire("long", 5_000);
    node.jumpClock(1_000);
    node.jumpClock(-1_000);
    expect(resources()).toEqual(["long"]);
  });

  test("a clock step syncs pending writes before expiring keys, as real Redis does", () => {
    const { node, acquire, resources } = started("aof-everysec");
    node.goDown("killed");
    node.comeUp();
    acquire("short", 5);
    node.jumpClock(1_000);
    node.jumpClock(-1_000);
    expect(resources()).toEqual([]);
    node.goDown("power-loss");
    node.comeUp();
    expect(resources()).toEqual(["short"]);
  });

  test("without pending writes, an expiry is synced at once", () => {
    const { node, acquire, pass, resources } = started("aof-everysec");
    acquire("short", 5);
    pass(1);
    node.jumpClock(1_000);
    node.jumpClock(-1_000);
    node.goDown("power-loss");
    node.comeUp();
    expect(resources()).toEqual([]);
  });

  test("may be moved while the node is down", () => {
    const { node, acquire, resources } = started("aof-always");
    acquire("orders", 10);
    node.goDown("killed");
    node.jumpClock(11);
    node.comeUp();
    expect(resources()).toEqual([]);
  });
});

describe("a replaced server", () => {
  test("has only the given keys, on a new disk", () => {
    const { node, acquire, resources } = started("aof-everysec");
    acquire("orders");
    node.replaceServer(new Map([["stock", { value: "v1", expiresAtMs: Infinity }]]));
    expect(resources()).toEqual(["stock"]);
    node.goDown("power-loss");
    node.comeUp();
    expect(resources()).toEqual([]);
  });
});

test("a node that is down accepts no commands, and starting a running node has no effect", () => {
  const { node, events, acquire } = started();
  node.comeUp();
  expect(events).toEqual([]);
  node.goDown("killed");
  expect(() => acquire("orders")).toThrow("node A is down");
});

test("reports every write with the stored state", () => {
  const reported: [string, unknown][] = [];
  const node = new SimulatedNode({
    name: "A",
    persistence: "none",
    nowMs: () => 0,
    record: () => undefined,
    onWrite: (resource, key) => reported.push([resource, key]),
  });
  node.answer({ kind: "write", resource: "orders", value: "v1", ttlMs: 10 });
  node.answer({ kind: "remove", resource: "orders" });
  node.evict("orders");
  expect(reported).toEqual([
    ["orders", { value: "v1", expiresAtMs: 10 }],
    ["orders", undefined],
  ]);
});
