/** A simulated node under the restart guard's scripts: when it stops voting, and for how long. */
import { describe, expect, test } from "vitest";
import { membershipOf, recordText } from "../../../../src/core/guard/guard-record.ts";
import { isGuardKey } from "../../../evidence/keys/guard-silences.ts";
import type { Persistence } from "../../../model/plan/lab-settings.ts";
import { admit } from "./guard-scripts.ts";
import { SimulatedNode } from "./simulated-node.ts";

const GUARD = { membership: membershipOf(["A"]), longestLifetimeMs: 1000 };
const GRANTED = { kind: "granted" };
const quarantined = (leftMs: number) => ({ kind: "refused", reason: "quarantined", leftMs });

function inUse(persistence: Persistence = "none") {
  let nowMs = 0;
  const node = new SimulatedNode({
    name: "A",
    persistence,
    nowMs: () => nowMs,
    record: () => undefined,
    wallStartMs: 100_000,
    guard: GUARD,
  });
  const command = (resource: string) => ({ resource, value: "v1", ttlMs: 500, guard: GUARD }) as const;
  /** After a refused guard, writes the new one as a client would, and asks again. */
  const vote = (kind: "acquire" | "extend", resource: string) => {
    const reply = node.execute({ kind, ...command(resource) });
    if (!("guard" in reply)) return reply;
    const found = reply.guard;
    node.ask(({ keys, runId }) => {
      const guard = recordText({ runId, terms: GUARD, durability: "volatile" });
      return admit(keys, [guard, GUARD.longestLifetimeMs, found, "if-found"]);
    }, {});
    return node.execute({ kind, ...command(resource) });
  };
  return {
    node,
    pass: (durationMs: number) => void (nowMs += durationMs),
    acquire: (resource: string) => vote("acquire", resource),
    extend: (resource: string) => vote("extend", resource),
    restart: (cause: "killed" | "power-loss" = "killed") => {
      node.goDown(cause);
      node.comeUp();
    },
  };
}

describe("a node that has been in use", () => {
  test("votes at once, and again one maximum TTL after the first request", () => {
    const { acquire, pass, restart } = inUse();
    expect(acquire("orders")).toEqual(GRANTED);
    restart();
    pass(300);
    expect(acquire("orders")).toEqual(quarantined(1000));
    pass(1000);
    expect(acquire("orders")).toEqual(quarantined(0));
    pass(1);
    expect(acquire("orders")).toEqual(GRANTED);
  });

  test("starts no quarantine by itself, and refuses until a client has replaced its guard", () => {
    const { node, restart } = inUse();
    restart();
    const reply = node.execute({
      kind: "acquire",
      resource: "orders",
      value: "v1",
      ttlMs: 500,
      guard: GUARD,
    });
    expect(reply).toMatchObject({ reason: "mismatched", guard: "" });
    expect(node.findKeys()).toEqual([]);
  });

  test("refuses extensions as well", () => {
    const { acquire, extend, restart } = inUse("aof-always");
    acquire("orders");
    restart();
    expect(extend("orders")).toEqual(quarantined(1000));
  });

  test.each([
    ["flushed", (node: SimulatedNode) => node.flushAll()],
    ["exchanged", (node: SimulatedNode) => node.replaceServer(new Map())],
    ["replaced by a replica", (node: SimulatedNode) => node.replaceServer(new Map(node.storedKeys()))],
  ])("does not vote after it was %s", (_how, forget) => {
    const { node, acquire } = inUse();
    forget(node);
    expect(acquire("orders")).toEqual(quarantined(1000));
  });

  test.each(["aof-everysec", "aof-always"] as const)(
    "keeps its old guard through a power loss (%s)",
    (persistence) => {
      const { node, restart } = inUse(persistence);
      restart("power-loss");
      expect(node.findKeys().map(({ resource }) => resource)).toEqual(["redlock:guard"]);
    },
  );

  test("restarts its quarantine after another restart", () => {
    const { acquire, pass, restart } = inUse("aof-always");
    restart();
    acquire("orders");
    pass(900);
    restart();
    expect(acquire("orders")).toEqual(quarantined(1000));
  });

  test("leaves nothing but the guard when the quarantine is over", () => {
    const { node, acquire, pass, restart } = inUse();
    restart();
    acquire("orders");
    pass(1001);
    expect(node.findKeys().filter(({ resource }) => !isGuardKey(resource))).toEqual([]);
    expect(node.findKeys()).toHaveLength(1);
  });
});
