import { describe, expect, test } from "vitest";
import { acquire } from "./acquire.ts";
import type { Grant } from "./acquisition.ts";
import { extend, type ExtendOutcome } from "./extend.ts";
import { release } from "./release.ts";
import { rulesOf } from "./rules.fixture.ts";
import { BROKEN, CUT, type Fate, PROMPT, type Sent, VirtualWorld } from "./virtual-world.fixture.ts";

const REQUEST = { resource: "orders", ttlMs: 1000, waitMs: 0 };
const HELD_AT_MS = 60;

/** W1 holds A, B and C since 0; the acquire never came to D and E. `fateOf` decides every later message. */
function holding(fateOf: (sent: Sent) => Fate = () => PROMPT, others?: readonly string[]) {
  const world = new VirtualWorld({
    nodeCount: 5,
    fateOf: (sent) => {
      if (sent.atMs < HELD_AT_MS) return sent.nodeIndex < 3 ? PROMPT : CUT;
      return fateOf(sent);
    },
  });
  let grant: Grant | undefined;
  world.start(1, acquire({ ...REQUEST, others }, rulesOf()), (outcome) => {
    if (outcome.kind === "granted") grant = outcome;
  });
  world.runUntil(HELD_AT_MS);
  if (grant === undefined) throw new Error("the lock was not granted");
  const { lease, round: acquired } = grant;
  let extended: ExtendOutcome | undefined;
  const extendAt = (atMs: number, ttlMs = 1000): void => {
    world.runUntil(atMs);
    world.start(1, extend(lease, { ttlMs }, rulesOf()), (outcome) => {
      extended = outcome;
    });
  };
  const releaseAt = (atMs: number): void => {
    world.runUntil(atMs);
    world.start(1, release({ lease, acquired, longestTtlMs: 1000 }, rulesOf()), () => undefined);
  };
  const liveOn = (): readonly number[] =>
    world.nodes.map((_keys, index) => (world.isLive(index, "orders", lease.value) ? 1 : 0));
  const reseeds = (): readonly Sent[] =>
    world.sent.filter(({ command, atMs }) => command.kind === "acquire" && atMs >= HELD_AT_MS);
  return { world, lease, extendAt, releaseAt, liveOn, reseeds, extended: () => extended };
}

describe("re-seeding", () => {
  test("a confirmed extension restores the value on nodes that lost it, until the deadline", () => {
    const { world, lease, extendAt, liveOn } = holding();
    extendAt(500);
    world.runUntil(600);
    expect(liveOn()).toEqual([1, 1, 1, 1, 1]);
    expect(lease.deadlineMs).toBe(1488);
    world.runUntil(lease.deadlineMs);
    expect(liveOn()).toEqual([1, 1, 1, 1, 1]);
    world.runUntil(1520);
    expect(liveOn()).toEqual([0, 0, 0, 0, 0]);
  });

  test("a restored key lasts until the deadline on a server whose clock is 1% fast", () => {
    const { world, lease, extendAt, reseeds } = holding();
    extendAt(500);
    world.runUntil(600);

    const [{ command, atMs }] = reseeds() as [Sent & { command: { ttlMs: number } }];
    expect(atMs + command.ttlMs / 1.01).toBeGreaterThanOrEqual(lease.deadlineMs);
  });

  test("a restored key is not a vote", () => {
    const { world, extendAt, extended, reseeds } = holding();
    world.nodes[2]?.delete("orders");
    extendAt(500);
    world.runUntil(600);
    expect(extended()).toMatchObject({ kind: "over", ending: "lost" });
    expect(reseeds()).toEqual([]);
  });

  test("an unconfirmed extension restores nothing", () => {
    const { world, extendAt, reseeds } = holding(({ nodeIndex }) => (nodeIndex < 2 ? CUT : PROMPT));
    extendAt(500);
    world.runUntil(900);
    expect(reseeds()).toEqual([]);
  });

  test("a node that says `missing` after the quorum is re-seeded too", () => {
    const { world, extendAt, liveOn, extended } = holding(({ nodeIndex }) =>
      nodeIndex === 4 ? { requestMs: 20, replyMs: 2 } : PROMPT,
    );
    extendAt(500);
    world.runUntil(510);
    expect(extended()?.kind).toBe("extended");
    expect(liveOn()).toEqual([1, 1, 1, 1, 0]);
    world.runUntil(560);
    expect(liveOn()).toEqual([1, 1, 1, 1, 1]);
  });

  test("leaves a key that another client has taken (S61)", () => {
    const { world, extendAt } = holding(({ command }) =>
      command.kind === "acquire" ? { requestMs: 30, replyMs: 2 } : PROMPT,
    );
    extendAt(500);
    world.runUntil(510);
    world.nodes[4]?.set("orders", { value: "other", expiresAtMs: 9000 });
    world.runUntil(900);
    expect(world.nodes[4]?.get("orders")).toEqual({ value: "other", expiresAtMs: 9000 });
  });

  describe("of several resources", () => {
    /** D and E have them too after the first extension; then A loses one, and the lock is extended again. */
    function losingOne(fateOf?: (sent: Sent) => Fate) {
      const held = holding(fateOf, ["stock"]);
      held.extendAt(200);
      held.world.runUntil(300);
      held.world.nodes[0]?.delete("stock");
      return held;
    }

    test("restores a lost key and gives the node's other keys the same TTL", () => {
      const { world, lease, extendAt } = losingOne();
      extendAt(500);
      world.runUntil(lease.deadlineMs - 1);
      expect(lease.deadlineMs).toBe(1488);
      for (const resource of ["orders", "stock"]) expect(world.isLive(0, resource, lease.value)).toBe(true);
    });

    test("leaves a resource that another client has taken", () => {
      const { world, extendAt } = losingOne(({ command, atMs }) =>
        command.kind === "acquire" && atMs > 500 ? { requestMs: 30, replyMs: 2 } : PROMPT,
      );
      extendAt(500);
      world.runUntil(510);
      world.nodes[0]?.set("stock", { value: "other", expiresAtMs: 9000 });
      world.runUntil(900);
      expect(world.nodes[0]?.get("stock")).toEqual({ value: "other", expiresAtMs: 9000 });
    });

    test("a late re-seed shortens no TTL", () => {
      const { world, lease, extendAt } = losingOne(({ command, atMs }) =>
        command.kind === "acquire" && atMs > 500 ? { ...BROKEN, runsAfterMs: 300 } : PROMPT,
      );
      extendAt(500);
      world.runUntil(600);
      world.nodes[0]?.set("stock", { value: lease.value, expiresAtMs: 2000 });
      extendAt(650, 5000);
      world.runUntil(1000);
      for (const resource of ["orders", "stock"])
        expect(world.nodes[0]?.get(resource)?.expiresAtMs).toBe(5652);
    });
  });

  test.each([
    ["release", (held: ReturnType<typeof holding>) => held.releaseAt(510)],
    ["loss", ({ lease }: ReturnType<typeof holding>) => lease.end("lost")],
    ["deadline", ({ world }: ReturnType<typeof holding>) => world.pause(1, 1600)],
  ])("does not happen after the %s", (_ending, end) => {
    const held = holding(({ nodeIndex }) => (nodeIndex >= 3 ? { requestMs: 20, replyMs: 2 } : PROMPT));
    held.extendAt(500);
    held.world.runUntil(510);
    end(held);
    held.world.runUntil(2000);
    expect(held.reseeds()).toEqual([]);
  });

  test("a release deletes after the re-seed on each node that got it", () => {
    const { world, extendAt, releaseAt } = holding(({ command }) =>
      command.kind === "acquire" ? { requestMs: 200, replyMs: 2 } : PROMPT,
    );
    extendAt(500);
    releaseAt(510);
    world.runUntil(900);
    expect(world.nodes.map((keys) => keys.size)).toEqual([0, 0, 0, 0, 0]);
    expect(world.orphanCount).toBe(0);
  });

  test("a release kills the connection that broke during a re-seed before it deletes", () => {
    const { world, extendAt, releaseAt } = holding(({ command }) =>
      command.kind === "acquire" ? { ...BROKEN, runsAfterMs: 1000 } : PROMPT,
    );
    world.endsConnections = true;
    extendAt(500);
    releaseAt(600);
    world.runUntil(3000);
    const sentToE = world.sent.filter(({ nodeIndex, atMs }) => nodeIndex === 4 && atMs >= 600);
    expect(sentToE.map(({ command }) => command.kind)).toEqual(["delete", "end-connection", "delete"]);
    expect(world.nodes.map((keys) => keys.size)).toEqual([0, 0, 0, 0, 0]);
  });

  test("an unanswered re-seed is not sent again", () => {
    const { extendAt, world, reseeds } = holding(({ command }) =>
      command.kind === "acquire" ? CUT : PROMPT,
    );
    extendAt(500);
    extendAt(700);
    extendAt(900);
    world.runUntil(1000);
    expect(reseeds().map(({ nodeIndex }) => nodeIndex)).toEqual([3, 4]);
  });
});

describe("re-seeding a quarantined node", () => {
  const QUARANTINED = { kind: "refused", reason: "quarantined", leftMs: 1000 } as const;
  const rules = rulesOf({ guard: { membership: "", longestLifetimeMs: 1000 } });

  /** W1 takes the lock at 0. The nodes in `quarantined`, which the test may change, cast no vote. */
  function holdingBeside(quarantined: Set<number>) {
    const world = new VirtualWorld({ nodeCount: 5, fateOf: () => PROMPT });
    world.guardReply = (nodeIndex) => (quarantined.has(nodeIndex) ? QUARANTINED : undefined);
    let grant: Grant | undefined;
    world.start(1, acquire(REQUEST, rules), (outcome) => (grant = outcome as Grant));
    world.runUntil(HELD_AT_MS);
    if (grant === undefined) throw new Error("the lock was not granted");
    const { lease } = grant;
    const extendAt = (atMs: number): void => {
      world.runUntil(atMs);
      world.start(1, extend(lease, { ttlMs: 1000 }, rules), () => undefined);
      world.runUntil(atMs + HELD_AT_MS);
    };
    return { world, lease, extendAt };
  }

  test("keeps its key alive until each new deadline", () => {
    const { world, lease, extendAt } = holdingBeside(new Set([4]));
    for (const atMs of [300, 600, 900]) extendAt(atMs);
    world.runUntil(lease.deadlineMs);
    expect([lease.deadlineMs, world.isLive(4, "orders", lease.value)]).toEqual([1888, true]);
    expect(lease.reseeds?.canHold(4)).toBe(true);
  });

  test("gives no vote while the quarantine lasts", () => {
    const quarantined = new Set([4]);
    const { lease, extendAt } = holdingBeside(quarantined);
    extendAt(300);
    quarantined.add(0).add(1);
    extendAt(600);
    expect(lease.ending).toBe("lost");
  });

  test("precedes the first extension of a lock that was taken during the quarantine", () => {
    const quarantined = new Set([4]);
    const { lease, extendAt } = holdingBeside(quarantined);
    quarantined.add(0).add(1).delete(4);
    extendAt(300);
    expect([lease.ending, lease.deadlineMs]).toEqual([undefined, 1288]);
  });
});
