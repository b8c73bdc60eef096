import { describe, expect, test } from "vitest";
import { FOREIGN, GRANTED, HELD, MISSING } from "../../../../src/ports/command.ts";
import { KeyCommands } from "./key-commands.ts";
import { otherLockReply } from "./other-locks.ts";
import { KeySpace } from "../../../evidence/commands/key-space.ts";

/** The lock `orders` is v1's from 100 on, for 10 ms. */
function heldByV1() {
  const keys = new KeyCommands("A", new KeySpace(() => undefined), {
    record: () => undefined,
    runId: () => "r1",
  });
  keys.lock({ kind: "acquire", resource: "orders", value: "v1", ttlMs: 10 }, 100);
  return {
    keys,
    reply: (command: Parameters<typeof otherLockReply>[1], wallMs = 100) =>
      otherLockReply(keys, command, wallMs),
  };
}

const v1 = { resource: "orders", value: "v1" } as const;
const v2 = { resource: "orders", value: "v2" } as const;

describe("otherLockReply", () => {
  test("a comparison identifies the owner", () => {
    const { reply } = heldByV1();
    expect(reply({ kind: "compare", ...v1 })).toEqual(GRANTED);
    expect(reply({ kind: "compare", ...v2 })).toEqual(FOREIGN);
    expect(reply({ kind: "compare", ...v1 }, 111)).toEqual(MISSING);
  });

  test("a removal does not check the owner", () => {
    const { reply } = heldByV1();
    expect(reply({ kind: "remove", resource: "orders" })).toEqual(GRANTED);
    expect(reply({ kind: "remove", resource: "orders" })).toEqual(MISSING);
  });

  test("an overwrite does not check the owner", () => {
    const { keys, reply } = heldByV1();
    expect(reply({ kind: "overwrite", ...v2, ttlMs: 5 })).toEqual(GRANTED);
    expect([keys.read("orders", 100), keys.lifetime("orders", 100)]).toEqual(["v2", 5]);
  });

  test.each([
    [true, 50],
    [false, 10],
  ])("the holder can acquire it again (with a new TTL: %s)", (refreshes, leftMs) => {
    const { keys, reply } = heldByV1();
    expect(reply({ kind: "acquire-again", ...v2, ttlMs: 50, refreshes })).toEqual(HELD);
    expect(reply({ kind: "acquire-again", ...v1, ttlMs: 50, refreshes })).toEqual(GRANTED);
    expect(keys.lifetime("orders", 100)).toBe(leftMs);
    expect(reply({ kind: "acquire-again", ...v2, ttlMs: 50, refreshes }, 151)).toEqual(GRANTED);
  });

  test("a non-monotonic extension may shorten the TTL", () => {
    const { keys, reply } = heldByV1();
    expect(reply({ kind: "extend-to", ...v1, ttlMs: 3 })).toEqual(GRANTED);
    expect(keys.lifetime("orders", 100)).toBe(3);
    expect(reply({ kind: "extend-to", ...v2, ttlMs: 3 })).toEqual(FOREIGN);
    expect(reply({ kind: "extend-to", ...v1, ttlMs: 3 }, 104)).toEqual(MISSING);
  });

  test("an acquire with WAIT behaves like a plain acquire", () => {
    const { reply } = heldByV1();
    expect(reply({ kind: "acquire-replicated", ...v2, ttlMs: 5, replicaCount: 1 })).toEqual(HELD);
    expect(reply({ kind: "acquire-replicated", ...v2, ttlMs: 5, replicaCount: 1 }, 111)).toEqual(GRANTED);
  });
});
