import { describe, expect, test } from "vitest";
import { FOREIGN, GRANTED, HELD, type NodeReply } from "../ports/command.ts";
import { Reseeds } from "./reseeds.ts";
import { Round } from "./round.ts";
import { rulesOf } from "./rules.fixture.ts";
import { undo } from "./undo.ts";
import { BROKEN, type FateOf, PROMPT, VirtualWorld } from "./virtual-world.fixture.ts";

const TTL_MS = 1000;
const ACQUIRE = { kind: "acquire", resource: "orders", value: "v", ttlMs: TTL_MS } as const;
const NAMES = ["A", "B", "C"];
const SENT_NEVER: NodeReply = { kind: "unknown", cause: "away", mayHaveRun: false };
const LOST: NodeReply = { kind: "unknown", cause: "broken", mayHaveRun: true };

/** A lost attempt of three nodes is undone from 0 on. */
function undone(
  replies: readonly NodeReply[],
  {
    endsConnections = true,
    fateOf = () => PROMPT,
    reseeds,
  }: { endsConnections?: boolean; fateOf?: FateOf; reseeds?: Reseeds } = {},
) {
  const world = new VirtualWorld({ nodeCount: NAMES.length, fateOf });
  world.endsConnections = endsConnections;
  const acquired = new Round(NAMES, 0);
  replies.forEach((reply, nodeIndex) => acquired.settle(nodeIndex, reply, 0));
  let orphanCount: number | undefined;
  world.start(1, undo({ ...ACQUIRE, acquired, reseeds }, rulesOf({ nodeNames: NAMES })), (result) => {
    ({ orphanCount } = result);
  });
  const sentTo = (index: number) =>
    world.sent.filter(({ nodeIndex }) => nodeIndex === index).map(({ command }) => command.kind);
  return { world, acquired, sentTo, orphanCount: () => orphanCount };
}

describe("undo", () => {
  test("repeats a lost delete on a node whose vote was withdrawn after the write", () => {
    const refusal = { kind: "refused", reason: "quarantined", leftMs: 1 } as const;
    const { world, sentTo } = undone([{ ...refusal, mayHold: true }, refusal, HELD], {
      fateOf: () => BROKEN,
    });
    world.runUntil(1000);
    expect(sentTo(0).length).toBeGreaterThan(1);
    expect(sentTo(1)).toEqual(["delete"]);
  });

  test("kills a connection that broke during the acquire, and then deletes the value (S63)", () => {
    const { world, sentTo } = undone([LOST, GRANTED, GRANTED]);
    world.runUntil(20_000);
    expect(sentTo(0)).toEqual(["delete", "end-connection", "delete"]);
    expect(sentTo(1)).toEqual(["delete"]);
    expect(world.orphanCount).toBe(0);
  });

  test("kills a connection whose acquire fails only after the first delete has failed", () => {
    let deleteCount = 0;
    const { world, acquired, sentTo } = undone([GRANTED, GRANTED], {
      fateOf: ({ nodeIndex }) => (nodeIndex === 2 && ++deleteCount === 1 ? BROKEN : PROMPT),
    });
    world.at(30, () => acquired.settle(2, LOST, 30));
    world.runUntil(20_000);
    expect(sentTo(2)).toEqual(["delete", "end-connection", "delete"]);
  });

  test("stops repeating a failed delete once the acquire is known not to have run", () => {
    const { world, acquired, sentTo } = undone([GRANTED, GRANTED], {
      fateOf: ({ nodeIndex }) => (nodeIndex === 2 ? BROKEN : PROMPT),
    });
    world.at(30, () => acquired.settle(2, SENT_NEVER, 30));
    world.runUntil(100_000);
    expect(sentTo(2)).toEqual(["delete"]);
    expect(world.orphanCount).toBe(0);
  });

  test("the delete after the kill removes a value that the connection had already set", () => {
    const { world } = undone([LOST, GRANTED, GRANTED]);
    world.onSend = ({ command }) => {
      if (command.kind !== "end-connection") return;
      world.nodes[0]?.set("orders", { value: "v", expiresAtMs: 5000 });
    };
    world.runUntil(20_000);
    expect(world.nodes[0]?.size).toBe(0);
  });

  test("a delete that finds the value proves that its acquire has run, unless it was sent again later", () => {
    const reseeds = new Reseeds();
    const answer = new Round(NAMES, 0);
    reseeds.note(0, answer);
    answer.settle(0, GRANTED, 0);
    const sentWhere = (options: { reseeds?: Reseeds }): readonly string[] => {
      const { world, sentTo } = undone([LOST, GRANTED, GRANTED], options);
      world.nodes[0]?.set("orders", { value: "v", expiresAtMs: 5000 });
      world.runUntil(20_000);
      return sentTo(0);
    };
    expect(sentWhere({})).toEqual(["delete"]);
    expect(sentWhere({ reseeds })).toEqual(["delete", "end-connection", "delete"]);
  });

  test("if the connection cannot be killed, repeats the delete until the key can no longer arrive", () => {
    const { world, sentTo } = undone([LOST, GRANTED, GRANTED], { endsConnections: false });
    world.runUntil(50_000);
    const deletes = world.sent.filter(
      ({ nodeIndex, command }) => nodeIndex === 0 && command.kind === "delete",
    );
    expect(deletes.length).toBeGreaterThan(5);
    expect(sentTo(0).slice(1, 5)).toEqual(["end-connection", "delete", "end-connection", "delete"]);
    const giveUpAtMs = TTL_MS + rulesOf().longestDelayMs;
    const [lastAtMs = 0] = deletes.slice(-1).map(({ atMs }) => atMs);
    expect(lastAtMs).toBeLessThan(giveUpAtMs);
    expect(lastAtMs).toBeGreaterThan(giveUpAtMs - 2100);
  });

  test("retries an unconfirmed connection kill, and counts the delete only after it", () => {
    let ends = 0;
    const { world, sentTo } = undone([LOST, GRANTED, GRANTED], {
      fateOf: ({ command }) => (command.kind === "end-connection" && ++ends === 1 ? BROKEN : PROMPT),
    });
    world.runUntil(20_000);
    expect(sentTo(0)).toEqual(["delete", "end-connection", "delete", "end-connection", "delete"]);
  });

  test.each([
    ["never sent", SENT_NEVER],
    ["refused", HELD],
    ["refused", FOREIGN],
  ])("does not wait for a node that was %s the acquire", (_what, reply) => {
    const { world } = undone([reply, LOST, GRANTED]);
    world.runUntil(0);
    expect(world.sent.map(({ untilMs }) => untilMs)).toEqual([0, 11_000, 11_000]);
  });
});
