import { describe, expect, test } from "vitest";
import { captureScope } from "../../runtime/system.ts";
import { type HeldCommand, HeldCommands } from "./held-commands.ts";

function heldUntil(untilMs: number): HeldCommand {
  return {
    command: { kind: "delete", resource: "orders", value: "v1" },
    untilMs,
    scope: captureScope(),
    settle: () => undefined,
  };
}

function heldCommands(...untilMs: readonly number[]): HeldCommands {
  const held = new HeldCommands();
  for (const one of untilMs) held.push(heldUntil(one));
  return held;
}

describe("HeldCommands", () => {
  test("take returns the selected commands in order, and keeps the others in order", () => {
    const held = heldCommands(1, 9, 2, 8);
    expect(held.take(({ untilMs }) => untilMs <= 2).map(({ untilMs }) => untilMs)).toEqual([1, 2]);
    expect(held.take(() => true).map(({ untilMs }) => untilMs)).toEqual([9, 8]);
  });

  test("a command that expires while others are taken is not lost", () => {
    const held = heldCommands(1, 3, 9);
    let nowMs = 0;
    const taken = held.take(({ untilMs }) => untilMs <= ++nowMs);
    expect([...taken, ...held.take(() => true)]).toHaveLength(3);
  });
});
