import { describe, expect, test } from "vitest";
import { acquire } from "./acquire.ts";
import { extend, type ExtendOutcome } from "./extend.ts";
import { Lease } from "./lease.ts";
import { Round } from "./round.ts";
import { rulesOf } from "./rules.fixture.ts";
import { BROKEN, CUT, type FateOf, PROMPT, UNHEARD, VirtualWorld } from "./virtual-world.fixture.ts";

const REQUEST = { resource: "orders", ttlMs: 1000, waitMs: 0 };

/** W1 holds the resource since 0 with a deadline of 988; `fateOf` decides every later message. */
function holding(fateOf: FateOf, holdFateOf: FateOf = () => PROMPT): { world: VirtualWorld; lease: Lease } {
  const world = new VirtualWorld({
    nodeCount: 5,
    fateOf: (sent, count) => (count < 5 ? holdFateOf(sent, count) : fateOf(sent, count)),
  });
  let lease: Lease | undefined;
  world.start(1, acquire(REQUEST, rulesOf()), (outcome) => {
    if (outcome.kind === "granted") lease = outcome.lease;
  });
  world.runUntil(60);
  if (lease === undefined) throw new Error("the lock was not granted");
  return { world, lease };
}

function extendAt(
  world: VirtualWorld,
  atMs: number,
  lease: Lease,
  ttlMs = 1000,
  isRenewal = false,
): () => ExtendOutcome | undefined {
  let outcome: ExtendOutcome | undefined;
  world.runUntil(atMs);
  world.start(1, extend(lease, { ttlMs, isRenewal }, rulesOf()), (result) => {
    outcome = result;
  });
  return () => outcome;
}

describe("extend", () => {
  test("a fresh quorum moves the deadline to start + TTL - drift", () => {
    const { world, lease } = holding(() => PROMPT);
    const outcome = extendAt(world, 500, lease);
    world.runUntil(504);
    expect(outcome()?.kind).toBe("extended");
    expect(lease.deadlineMs).toBe(1488);
  });

  test("a shorter extension leaves the lease and the keys as they are (S60 a)", () => {
    const { world, lease } = holding(() => PROMPT);
    extendAt(world, 100, lease, 200);
    world.runUntil(950);
    expect(lease.deadlineMs).toBe(988);
    expect(world.isLive(0, "orders", lease.value)).toBe(true);
  });

  test("a late shorter extension cannot shorten a longer one (S60 b)", () => {
    const late: FateOf = ({ command }) =>
      command.kind === "extend" && command.ttlMs === 200 ? { requestMs: 600, replyMs: "lost" } : PROMPT;
    // Another connection: the link of client 2 carries the held-up command, that of client 1 the prompt one.
    const { world, lease } = holding(late);
    world.runUntil(100);
    world.start(2, extend(lease, { ttlMs: 200 }, rulesOf({ nodeTimeoutMs: 50 })), () => undefined);
    extendAt(world, 600, lease, 1000);
    world.runUntil(1550);
    expect(lease.deadlineMs).toBe(1588);
    expect(world.isLive(0, "orders", lease.value)).toBe(true);
  });

  test("a failed renewal is never rolled back (S58)", () => {
    const { world, lease } = holding(({ command }) => (command.kind === "extend" ? UNHEARD : PROMPT));
    extendAt(world, 300, lease);
    world.runUntil(980);
    expect(world.sent.some(({ command }) => command.kind === "delete")).toBe(false);
    expect(lease.isOver(world.nowMs)).toBe(false);
    expect(world.isLive(0, "orders", lease.value)).toBe(true);
  });

  test("retries silent nodes until the deadline, and then the lock expires", () => {
    const { world, lease } = holding(() => CUT);
    const outcome = extendAt(world, 300, lease);
    world.runUntil(987);
    expect(outcome()).toBeUndefined();
    world.runUntil(1000);
    expect(outcome()).toMatchObject({ kind: "over", ending: "expired" });
    expect(world.sent.filter(({ command }) => command.kind === "extend").length).toBeGreaterThan(15);
  });

  test("retries at once if all nodes have answered and too few granted", () => {
    const { world, lease } = holding(({ nodeIndex, atMs }) =>
      atMs < 320 && nodeIndex >= 2 ? BROKEN : PROMPT,
    );
    const outcome = extendAt(world, 300, lease);
    world.runUntil(345);
    expect(outcome()?.kind).toBe("extended");
  });

  test("survives an outage that ends before the deadline", () => {
    const { world, lease } = holding(({ atMs }) => (atMs < 600 ? CUT : PROMPT));
    const outcome = extendAt(world, 300, lease);
    world.runUntil(980);
    expect(outcome()?.kind).toBe("extended");
    expect(lease.deadlineMs).toBeGreaterThan(1588);
  });

  test("the lock is lost at once when no quorum can hold it any more (S31)", () => {
    const { world, lease } = holding(
      () => PROMPT,
      ({ nodeIndex }) => (nodeIndex >= 3 ? CUT : PROMPT),
    );
    world.runUntil(300);
    world.nodes[2]?.clear();
    for (const nodeIndex of [3, 4])
      world.nodes[nodeIndex]?.set("orders", { value: "other", expiresAtMs: 9999 });
    const outcome = extendAt(world, 310, lease);
    world.runUntil(314);
    expect(outcome()).toMatchObject({ kind: "over", ending: "lost" });
    expect(lease.remainingMs(world.nowMs)).toBe(0);
  });

  test("one slow reply does not delay the detection of a loss", () => {
    const { world, lease } = holding(({ nodeIndex }) => {
      if (nodeIndex >= 3) return CUT;
      return nodeIndex === 2 ? { requestMs: 2, replyMs: 30 } : PROMPT;
    });
    world.runUntil(300);
    for (const keys of world.nodes) keys.clear();
    const outcome = extendAt(world, 310, lease);
    world.runUntil(342);
    expect(outcome()).toMatchObject({ kind: "over", ending: "lost" });
  });

  test.each([
    [2, "extended"],
    [3, "over"],
  ])("%i of five nodes without the key: %s", (goneCount, kind) => {
    // The others answer late, so that the missing ones are counted alone first.
    const { world, lease } = holding(({ nodeIndex }) =>
      nodeIndex < goneCount ? PROMPT : { requestMs: 2, replyMs: 30 },
    );
    for (const keys of world.nodes.slice(0, goneCount)) keys.clear();
    const outcome = extendAt(world, 300, lease);
    world.runUntil(340);
    expect(outcome()?.kind).toBe(kind);
  });

  test("a failure carries the votes of the last round, or none without a round", () => {
    const { world, lease } = holding(({ nodeIndex }) => (nodeIndex < 2 ? PROMPT : CUT));
    const outcome = extendAt(world, 900, lease);
    world.runUntil(1100);
    expect(outcome()?.round?.votes.map(({ kind: vote }) => vote)).toEqual([
      ...["granted", "granted"],
      ...["unknown", "unknown", "unknown"],
    ]);
    const later = extendAt(world, 1100, lease);
    expect(later()).toEqual({ kind: "over", ending: "expired", round: undefined });
  });

  test("loss is final: keys that come back do not bring the lease back", () => {
    const { world, lease } = holding(() => PROMPT);
    lease.end("lost");
    const outcome = extendAt(world, 310, lease);
    expect(outcome()).toMatchObject({ kind: "over", ending: "lost" });
    expect(world.sent).toHaveLength(5);
  });

  test("a quorum at or after the deadline does not extend the lease (S30)", () => {
    const { world, lease } = holding(({ nodeIndex }) =>
      nodeIndex === 0 ? PROMPT : { requestMs: 2, replyMs: 40 },
    );
    const outcome = extendAt(world, 960, lease);
    world.runUntil(1100);
    expect(outcome()).toMatchObject({ kind: "over", ending: "expired" });
    expect(lease.deadlineMs).toBe(988);
  });

  test("a release during the round takes precedence over its quorum", () => {
    const { world, lease } = holding(() => PROMPT);
    const outcome = extendAt(world, 500, lease);
    world.runUntil(501);
    lease.end("released");
    world.runUntil(600);
    expect(outcome()).toMatchObject({ kind: "over", ending: "released" });
    expect(lease.deadlineMs).toBe(988);
  });

  test("an OK for a renewal that was given up is not counted for the next one (S65)", () => {
    // Round 1 at 300: C, D, E execute, their OKs come at 375. Round 2 at 360 hears A and B only.
    const { world, lease } = holding(({ nodeIndex, atMs }) => {
      if (atMs < 350) return nodeIndex >= 2 ? { requestMs: 2, replyMs: 73 } : CUT;
      return nodeIndex < 2 && atMs < 400 ? PROMPT : CUT;
    });
    const outcome = extendAt(world, 300, lease);
    world.runUntil(1000);
    expect(outcome()).toMatchObject({ kind: "over", ending: "expired" });
    expect(lease.deadlineMs).toBe(988);
  });
});

describe("extend, to a TTL that nodes without scripts do not support", () => {
  /** The resource is held; so many nodes have no scripts. */
  function holdingWithout(scriptlessCount: number, fateOf: FateOf = () => PROMPT) {
    const held = holding(fateOf);
    for (let nodeIndex = 0; nodeIndex < scriptlessCount; nodeIndex++) held.world.scriptless.add(nodeIndex);
    return held;
  }

  test("fails at once if no quorum supports it, and leaves the lock unchanged", () => {
    const { world, lease } = holdingWithout(3);
    const outcome = extendAt(world, 100, lease, 3000);
    world.runUntil(104);
    expect(outcome()).toMatchObject({ kind: "impossible", causes: Array(3).fill("no scripts") });
    expect([lease.deadlineMs, lease.ending]).toEqual([988, undefined]);
  });

  test("does not block later extensions to the original TTL", () => {
    const { world, lease } = holdingWithout(5);
    extendAt(world, 100, lease, 3000);
    const outcome = extendAt(world, 200, lease, 1000);
    world.runUntil(204);
    expect(outcome()?.kind).toBe("extended");
    expect(lease.deadlineMs).toBe(1188);
  });

  test("succeeds if a quorum supports it, and then skips the other nodes", () => {
    const { world, lease } = holdingWithout(2);
    const outcome = extendAt(world, 100, lease, 3000);
    extendAt(world, 200, lease, 1000);
    world.runUntil(210);
    expect(outcome()?.kind).toBe("extended");
    const asked = world.sent.flatMap(({ command }) => (command.kind === "extend" ? [command.hasOneTtl] : []));
    expect(asked).toEqual(Array(10).fill(false));
  });

  test("delays but does not fail a concurrent extension to the original TTL", () => {
    const { world, lease } = holdingWithout(5);
    const other = extendAt(world, 100, lease, 3000);
    const own = extendAt(world, 102, lease, 1000);
    world.runUntil(106);
    expect([other()?.kind, own()]).toEqual(["impossible", undefined]);
    world.runUntil(200);
    expect(own()?.kind).toBe("extended");
  });

  test("nodes that have lost the value do not count toward the quorum", () => {
    const { world, lease } = holdingWithout(2);
    world.nodes[4]?.clear();
    const outcome = extendAt(world, 100, lease, 3000);
    world.runUntil(104);
    expect(outcome()?.kind).toBe("impossible");
  });
});

describe("extend, when nodes deny an ACL permission", () => {
  test("fails at once if no quorum is left, and leaves the lock unchanged", () => {
    const { world, lease } = holding(() => PROMPT);
    for (const nodeIndex of [0, 1, 2]) world.denying.add(nodeIndex);
    const outcomes = [1000, 3000].map((ttlMs) => extendAt(world, 100, lease, ttlMs));
    world.runUntil(104);
    for (const outcome of outcomes) expect(outcome()).toMatchObject({ kind: "impossible" });
    expect([lease.deadlineMs, lease.ending]).toEqual([988, undefined]);
  });

  test("a renewal retries until the permission is restored", () => {
    const { world, lease } = holding(() => PROMPT);
    for (const nodeIndex of [0, 1, 2]) world.denying.add(nodeIndex);
    const outcome = extendAt(world, 100, lease, 1000, true);
    world.runUntil(500);
    expect(outcome()).toBeUndefined();
    world.denying.clear();
    world.runUntil(980);
    expect(outcome()?.kind).toBe("extended");
  });

  test("a renewal continues beside an extension to another TTL that one node denies", () => {
    const { world, lease } = holding(() => PROMPT);
    for (const nodeIndex of [0, 1, 2]) world.scriptless.add(nodeIndex);
    world.denying.add(3);
    extendAt(world, 100, lease, 3000);
    const renewal = extendAt(world, 102, lease, 1000, true);
    world.runUntil(200);
    expect(renewal()?.kind).toBe("extended");
  });
});

describe("unproven keys", () => {
  const MAY_HOLD = { kind: "refused", reason: "quarantined", leftMs: 1, mayHold: true } as const;

  /** For each extension, whether node E was told that its key is unproven. */
  function unprovenIn(world: VirtualWorld): readonly boolean[] {
    const toLast = world.sent.filter(({ nodeIndex }) => nodeIndex === 4).map(({ command }) => command);
    return toLast.flatMap((command) => (command.kind === "extend" ? [command.isUnproven === true] : []));
  }

  test("a rebuilt lease never proves a key, and sets none under the guard", () => {
    const { world, lease } = holding(() => PROMPT);
    const rebuilt = new Lease({ resource: lease.resource, value: lease.value, deadlineMs: lease.deadlineMs });
    const guard = { membership: "[]", longestLifetimeMs: 1000 };
    for (const atMs of [100, 200, 300]) {
      if (atMs === 300) world.nodes[4]?.clear();
      world.start(1, extend(rebuilt, { ttlMs: 1000 }, { ...rulesOf(), guard }), () => undefined);
      world.runUntil(atMs);
    }

    expect([unprovenIn(world), world.nodes[4]?.size]).toEqual([[true, true, true], 0]);
  });

  test("a key whose acquire got no vote is unproven until an extension gets one", () => {
    const { world, lease } = holding(
      () => PROMPT,
      ({ nodeIndex }) => (nodeIndex === 4 ? UNHEARD : PROMPT),
    );
    for (const atMs of [100, 200]) extendAt(world, atMs, lease);

    expect(unprovenIn(world)).toEqual([true, false]);
  });

  test.each([
    ["a grant", { kind: "granted" }, false],
    ["a withdrawn vote", MAY_HOLD, true],
    ["a broken connection", { kind: "unknown", cause: "closed", mayHaveRun: true }, true],
  ] as const)("a re-seed that ends with %s leaves the key unproven: %#", (_what, reply, isUnproven) => {
    const { lease } = holding(() => PROMPT);
    const answer = new Round(rulesOf().nodeNames, 100);
    lease.awaitProof(4, answer);
    expect([lease.isUnproven(3), lease.isUnproven(4)]).toEqual([false, true]);

    answer.settle(4, reply, 101);

    expect(lease.isUnproven(4)).toBe(isUnproven);
  });

  test("a re-seed without the guard proves nothing, although it is granted", () => {
    const { world, lease } = holding(() => PROMPT);
    world.nodes[4]?.clear();
    for (const atMs of [100, 200, 300]) extendAt(world, atMs, lease);

    expect(unprovenIn(world)).toEqual([false, true, false]);
  });
});
