import { describe, expect, test } from "vitest";
import { RandomStream } from "../../../model/random-stream.ts";
import { EventQueue } from "./event-queue.ts";
import { Replication } from "./replication.ts";

const KEY = { value: "v1", expiresAtMs: 1000 };

function replicated(replicaCount: number) {
  const queue = new EventQueue();
  const replication = new Replication({ name: "A", queue, random: RandomStream.fromSeed("1"), replicaCount });
  const runUntil = (toMs: number): void => {
    while (queue.nextAtMs <= toMs) queue.step();
    queue.passTo(toMs);
  };
  const acknowledged: number[] = [];
  const wait = (count: number): void =>
    replication.whenAcknowledged(count, () => acknowledged.push(queue.nowMs));
  return { replication, runUntil, wait, acknowledged };
}

describe("Replication", () => {
  test("writes and deletes reach every replica after a short delay", () => {
    const { replication, runUntil } = replicated(2);
    replication.noteWrite("orders", KEY);
    runUntil(1);
    expect(replication.find(1, "orders")).toBeUndefined();
    runUntil(3);
    expect([1, 2].map((number) => replication.find(number, "orders"))).toEqual([KEY, KEY]);

    replication.noteWrite("orders", undefined);
    runUntil(6);
    expect(replication.find(2, "orders")).toBeUndefined();
  });

  test("writes arrive in order, however many there are", () => {
    const { replication, runUntil } = replicated(1);
    for (let index = 0; index < 50; index += 1)
      replication.noteWrite("orders", { ...KEY, value: `v${index}` });
    runUntil(3);

    expect(replication.find(1, "orders")?.value).toBe("v49");
  });

  test("a held-back replica gets nothing, then catches up when released", () => {
    const { replication, runUntil } = replicated(2);
    replication.hold(1, true);
    replication.noteWrite("orders", KEY);
    runUntil(100);
    expect([1, 2].map((number) => replication.find(number, "orders")?.value)).toEqual([undefined, "v1"]);

    replication.hold(1, false);
    runUntil(110);
    expect(replication.find(1, "orders")?.value).toBe("v1");
  });

  test("WAIT returns once enough replicas have acknowledged the earlier writes", () => {
    const { replication, runUntil, wait, acknowledged } = replicated(2);
    replication.hold(2, true);
    replication.noteWrite("orders", KEY);
    wait(1);
    wait(2);
    runUntil(2.5);
    expect(acknowledged).toEqual([]);
    runUntil(50);
    expect(acknowledged).toHaveLength(1);
    expect(acknowledged[0]).toBeGreaterThanOrEqual(3);

    replication.hold(2, false);
    runUntil(60);
    expect(acknowledged).toHaveLength(2);
  });

  test("WAIT for too many replicas never returns, and WAIT for none returns at once", () => {
    const { runUntil, wait, acknowledged } = replicated(1);
    wait(2);
    wait(0);
    runUntil(100);

    expect(acknowledged).toEqual([0]);
  });

  test("a promoted replica keeps received writes, and writes in flight are lost for all replicas", () => {
    const { replication, runUntil } = replicated(2);
    replication.hold(1, true);
    replication.noteWrite("orders", KEY);
    runUntil(10);
    replication.noteWrite("invoices", KEY);

    expect(replication.promote()).toEqual(new Map());
    runUntil(50);
    expect(["orders", "invoices"].map((resource) => replication.find(2, resource))).toEqual([
      undefined,
      undefined,
    ]);
  });

  test("promotes the named replica", () => {
    const { replication, runUntil } = replicated(2);
    replication.hold(1, true);
    replication.noteWrite("orders", KEY);
    runUntil(10);

    expect(replication.promote(2)).toEqual(new Map([["orders", KEY]]));
    expect(replication.find(1, "orders")).toEqual(KEY);
  });

  test("a promoted replica acknowledges nothing any more, and cannot be promoted again", () => {
    const { replication, runUntil, wait, acknowledged } = replicated(2);
    replication.promote(1);
    replication.noteWrite("orders", KEY);
    wait(2);
    wait(1);
    runUntil(50);

    expect(acknowledged).toHaveLength(1);
    expect(() => replication.promote(1)).toThrow("replica 1 is the master already");
    expect(replication.promote()).toEqual(new Map([["orders", KEY]]));
    expect(() => replication.promote()).toThrow("there is no replica");
  });

  test("a master that restarts empty also empties its replicas", () => {
    const { replication, runUntil } = replicated(1);
    replication.noteWrite("orders", KEY);
    runUntil(10);
    replication.noteRestart(new Map([["invoices", KEY]]));
    runUntil(20);

    expect(replication.promote()).toEqual(new Map([["invoices", KEY]]));
  });
});
