import { describe, expect, test } from "vitest";
import type { SentCommand } from "../ports/command.ts";
import type { TokenSource } from "../ports/effect.ts";
import { acquire } from "./acquire.ts";
import type { AcquireOutcome, AcquireRequest } from "./acquisition.ts";
import { rulesOf } from "./rules.fixture.ts";
import { BROKEN, CUT, type FateOf, PROMPT, UNHEARD, VirtualWorld } from "./virtual-world.fixture.ts";

const REQUEST: AcquireRequest = { resource: "orders", ttlMs: 1000, waitMs: 0 };
const SOURCE: TokenSource = { next: () => Promise.resolve(1n) };

function acquireIn(
  world: VirtualWorld,
  request: AcquireRequest = REQUEST,
  rules = rulesOf(),
): () => AcquireOutcome | undefined {
  let outcome: AcquireOutcome | undefined;
  world.start(1, acquire(request, rules), (result) => {
    outcome = result;
  });
  return () => outcome;
}

function worldOf(fateOf: FateOf): VirtualWorld {
  return new VirtualWorld({ nodeCount: 5, fateOf });
}

const sentKinds = (world: VirtualWorld): SentCommand["kind"][] =>
  world.sent.map(({ command }) => command.kind);

describe("acquire", () => {
  test("a healthy round is won at the third vote, and its deadline counts from before the first send", () => {
    const world = worldOf(() => PROMPT);
    world.nowMs = 100;
    const outcome = acquireIn(world);
    world.runUntil(104);
    expect(outcome()).toMatchObject({ kind: "granted", lease: { deadlineMs: 1088 }, attemptCount: 1 });
  });

  test("does not wait for stragglers, so two unreachable nodes add no delay", () => {
    const world = worldOf(({ nodeIndex }) => (nodeIndex >= 3 ? CUT : PROMPT));
    const outcome = acquireIn(world);
    world.runUntil(4);
    expect(outcome()?.kind).toBe("granted");
  });

  test("does not retry a command that a quorum does not support", () => {
    const world = worldOf(() => PROMPT);
    const cause = "several resources need a script";
    world.guardReply = (nodeIndex) =>
      nodeIndex >= 2 ? { kind: "unknown", cause, mayHaveRun: false, isFinal: true } : undefined;
    const guard = { membership: "ABCDE", longestLifetimeMs: 3000 };
    const outcome = acquireIn(world, { ...REQUEST, waitMs: 5000 }, rulesOf({ guard }));
    world.runUntil(10);
    expect(outcome()).toMatchObject({ kind: "failed", code: "misuse", attemptCount: 1, isOwn: true });
  });

  test.each([
    ["CROSSSLOT CROSSSLOT CROSSSLOT", { code: "unavailable", attemptCount: 1, isOwn: true }],
    ["LOADING LOADING CROSSSLOT CROSSSLOT CROSSSLOT", { code: "unavailable", attemptCount: 1 }],
    ["CROSSSLOT CROSSSLOT LOADING", { kind: "granted" }],
    ["WRONGPASS WRONGPASS WRONGPASS", { kind: "granted" }],
    ["MOVED MOVED MOVED", { kind: "granted" }],
  ])("retries only while the nodes that accept its keys are a quorum: %s", (codes, expected) => {
    const world = worldOf(({ nodeIndex }) => ({ requestMs: 1, replyMs: 1 + nodeIndex / 10 }));
    world.guardReply = (nodeIndex, nowMs) => {
      const code = codes.split(" ")[nodeIndex];
      if (code === undefined || (code !== "CROSSSLOT" && nowMs > 500)) return undefined;
      return { kind: "unknown", cause: code, code, mayHaveRun: false };
    };
    const guard = { membership: "ABCDE", longestLifetimeMs: 3000 };
    const outcome = acquireIn(world, { ...REQUEST, others: ["stock"], waitMs: 60_000 }, rulesOf({ guard }));
    world.runUntil(3000);
    expect(outcome()).toMatchObject(expected);
  });

  test("a vote after the decision is recorded but does not change the result", () => {
    const world = worldOf(({ nodeIndex }) => (nodeIndex === 4 ? { requestMs: 2, replyMs: 30 } : PROMPT));
    const outcome = acquireIn(world);
    world.runUntil(10);
    const cause = "not waited for, as the others had decided";
    expect(outcome()?.round.votes[4]).toEqual({ node: "E", kind: "unknown", cause });
    world.runUntil(40);
    expect(outcome()?.round.votes[4]).toEqual({ node: "E", kind: "granted", roundTripMs: 32 });
  });

  test("silent nodes are unknown: the round fails at the node timeout and is rolled back at once", () => {
    const world = worldOf(({ nodeIndex }) => (nodeIndex >= 2 ? UNHEARD : PROMPT));
    const outcome = acquireIn(world);
    world.runUntil(49);
    expect(outcome()).toBeUndefined();
    world.runUntil(50);
    expect(outcome()).toMatchObject({ kind: "failed", code: "unavailable" });
    expect(outcome()?.round.votes[4]).toEqual({ node: "E", kind: "unknown", cause: "no answer yet" });
    expect(world.sent.filter(({ command, atMs }) => command.kind === "delete" && atMs === 50)).toHaveLength(
      5,
    );
    world.runUntil(60);
    expect(world.nodes.map((keys) => keys.size)).toEqual([0, 0, 0, 0, 0]);
  });

  test("a quorum reached after the validity has ended grants no lock (S02, S06)", () => {
    const world = worldOf(() => ({ requestMs: 2, replyMs: 2 }));
    const outcome = acquireIn(world, REQUEST, rulesOf({ nodeTimeoutMs: 1600 }));
    world.pause(1, 1500);
    world.runUntil(1500);
    expect(outcome()).toMatchObject({ kind: "failed", code: "expired" });
    expect(sentKinds(world).slice(5)).toEqual(Array(5).fill("delete"));
  });

  test("replies slower than the TTL end in a failure at the deadline, not at the node timeout", () => {
    const world = worldOf(() => ({ requestMs: 2, replyMs: 1200 }));
    const outcome = acquireIn(world, REQUEST, rulesOf({ nodeTimeoutMs: 5000 }));
    world.runUntil(988);
    expect(outcome()).toMatchObject({ kind: "failed", code: "unavailable" });
  });

  test("a resource held by another client is contended", () => {
    const world = worldOf(() => PROMPT);
    for (const keys of world.nodes.slice(0, 3)) keys.set("orders", { value: "other", expiresAtMs: 9999 });
    const outcome = acquireIn(world);
    world.runUntil(4);
    expect(outcome()).toMatchObject({ kind: "failed", code: "contended" });
  });

  test("two unreachable nodes and a split vote are contention, since a quorum answered", () => {
    const world = worldOf(({ nodeIndex }) => (nodeIndex >= 3 ? CUT : PROMPT));
    world.nodes[0]?.set("orders", { value: "other", expiresAtMs: 9999 });
    const outcome = acquireIn(world);
    world.runUntil(60);
    expect(outcome()).toMatchObject({ kind: "failed", code: "contended" });
  });

  test("each attempt uses a fresh value and is rolled back before the next (S23, S27)", () => {
    const world = worldOf(() => PROMPT);
    for (const keys of world.nodes.slice(0, 3)) keys.set("orders", { value: "other", expiresAtMs: 30 });
    const outcome = acquireIn(world, { ...REQUEST, waitMs: 500 });
    world.runUntil(200);
    expect(outcome()).toMatchObject({ kind: "granted" });
    const values = world.sent
      .filter(({ command }) => command.kind === "acquire")
      .map(({ command }) => command.value);
    expect(new Set(values).size).toBe(values.length / 5);
    const first = world.sent.slice(0, 10);
    expect(first.map(({ command }) => command.kind)).toEqual([
      ...Array(5).fill("acquire"),
      ...Array(5).fill("delete"),
    ]);
    expect(new Set(first.map(({ command }) => command.value)).size).toBe(1);
  });

  test("an OK for the first attempt is not counted for the second (S65)", () => {
    // Attempt 1: D and E say yes too late. Attempt 2 gets A and B; with the late two it would have four.
    const world = worldOf(({ nodeIndex, command }, count) => {
      if (command.kind !== "acquire") return PROMPT;
      if (count < 5) return nodeIndex >= 3 ? { requestMs: 2, replyMs: 62 } : CUT;
      return nodeIndex < 2 ? PROMPT : CUT;
    });
    const outcome = acquireIn(world, { ...REQUEST, waitMs: 80 }, rulesOf({ nodeTimeoutMs: 50 }));
    world.runUntil(1000);
    const second = world.sent.filter(({ command }) => command.kind === "acquire").slice(5, 10);
    expect(second.map(({ atMs }) => atMs)).toEqual(Array(5).fill(60));
    expect(outcome()).toMatchObject({ kind: "failed", code: "unavailable" });
  });

  test("the last attempt starts at the wait limit and ends the waiting", () => {
    const world = worldOf(() => CUT);
    const outcome = acquireIn(world, { ...REQUEST, waitMs: 300 });
    world.runUntil(349);
    expect(outcome()).toBeUndefined();
    world.runUntil(350);
    expect(outcome()).toMatchObject({ kind: "failed", code: "unavailable" });
    expect(world.sent.filter(({ command }) => command.kind === "acquire").at(-1)?.atMs).toBe(300);
  });
});

describe("the rollback of a failed attempt", () => {
  test("is repeated after `missing` if the connection broke, because the acquire may still run (S24)", () => {
    const world = worldOf(({ nodeIndex, command }) => {
      if (command.kind === "acquire" && nodeIndex === 0) return { ...BROKEN, runsAfterMs: 500 };
      return command.kind === "acquire" && nodeIndex < 4 ? CUT : PROMPT;
    });
    acquireIn(world, { ...REQUEST, ttlMs: 60_000 });
    world.runUntil(500);
    expect(world.sent.some(({ command, nodeIndex }) => command.kind === "delete" && nodeIndex === 0)).toBe(
      true,
    );
    expect(world.nodes[0]?.size).toBe(1);
    world.runUntil(4000);
    expect(world.nodes[0]?.size).toBe(0);
  });

  test("is retried for the TTL plus the maximum delay, and no longer", () => {
    const world = worldOf(({ command, nodeIndex }) => {
      if (command.kind === "acquire") return nodeIndex === 0 ? BROKEN : CUT;
      return PROMPT;
    });
    acquireIn(world, { ...REQUEST, ttlMs: 1000 }, rulesOf({ longestDelayMs: 5000 }));
    world.runUntil(50_000);
    const lastMs = Math.max(...world.sent.map(({ atMs }) => atMs));
    expect(lastMs).toBeGreaterThan(3900);
    expect(lastMs).toBeLessThan(6050);
    expect(world.orphanCount).toBe(0);
  });

  test("deletes once on a node that refused, and retries where the value may remain", () => {
    const world = worldOf(({ command, nodeIndex }) => {
      if (command.kind === "acquire") return PROMPT;
      return nodeIndex === 0 || nodeIndex === 4 ? BROKEN : PROMPT;
    });
    for (const keys of world.nodes.slice(0, 3)) keys.set("orders", { value: "other", expiresAtMs: 99_999 });
    acquireIn(world);
    world.runUntil(50_000);
    const deletes = (nodeIndex: number) =>
      world.sent.filter((sent) => sent.command.kind === "delete" && sent.nodeIndex === nodeIndex).length;
    expect(deletes(0)).toBe(1);
    expect(deletes(4)).toBeGreaterThan(5);
    expect(world.orphanCount).toBe(1);
  });
});

describe("acquire with a token source", () => {
  test("the token is issued after the quorum and belongs to the grant", () => {
    const world = worldOf(() => PROMPT);
    world.tokenReply = () => {
      expect(world.nowMs).toBe(4);
      return { afterMs: 3, resumption: { kind: "token", token: 34n } };
    };
    const outcome = acquireIn(world, { ...REQUEST, tokenSource: SOURCE });
    world.runUntil(7);
    expect(outcome()).toMatchObject({ kind: "granted", fencingTokens: [34n] });
  });

  test("no token is issued for a lost round", () => {
    const world = worldOf(() => CUT);
    let issued = false;
    world.tokenReply = () => {
      issued = true;
      return undefined;
    };
    acquireIn(world, { ...REQUEST, tokenSource: SOURCE });
    world.runUntil(100);
    expect(issued).toBe(false);
  });

  test.each([
    ["fails", { afterMs: 1, resumption: { kind: "token-failed", cause: "down" } } as const, 5, "down"],
    [
      "is silent until the deadline",
      undefined,
      988,
      "the token source did not answer before the lock's deadline",
    ],
  ])("the round is rolled back if the source %s", (_name, issue, atMs, cause) => {
    const world = worldOf(() => PROMPT);
    world.tokenReply = () => issue;
    const outcome = acquireIn(world, { ...REQUEST, tokenSource: SOURCE });
    world.runUntil(atMs);
    expect(outcome()).toMatchObject({ kind: "failed", code: "unavailable", cause });
    expect(sentKinds(world).slice(5)).toEqual(Array(5).fill("delete"));
  });

  test("reads the clock after the token request, so a pause past the deadline is detected", () => {
    const world = worldOf(() => PROMPT);
    world.tokenReply = () => {
      world.pause(1, 1200);
      return { afterMs: 3, resumption: { kind: "token", token: 36n } };
    };
    const outcome = acquireIn(world, { ...REQUEST, tokenSource: SOURCE });
    world.runUntil(1300);
    expect(outcome()).toMatchObject({ kind: "failed", code: "expired" });
  });

  test("a token that comes exactly at the deadline is too late", () => {
    const world = worldOf(() => PROMPT);
    world.tokenReply = () => ({ afterMs: 984, resumption: { kind: "token", token: 37n } });
    const outcome = acquireIn(world, { ...REQUEST, tokenSource: SOURCE });
    world.runUntil(988);
    expect(outcome()).toMatchObject({ kind: "failed", code: "expired" });
  });

  test("a late token fails the validity check and rolls the round back", () => {
    const world = worldOf(() => PROMPT);
    world.tokenReply = () => ({ afterMs: 990, resumption: { kind: "token", token: 35n } });
    world.pause(1, 0);
    const outcome = acquireIn(world, { ...REQUEST, tokenSource: SOURCE });
    world.at(10, () => {
      world.pause(1, 1100);
    });
    world.runUntil(1200);
    expect(outcome()).toMatchObject({ kind: "failed" });
    expect(sentKinds(world).slice(5)).toEqual(Array(5).fill("delete"));
  });
});

describe("acquire under the default timeout", () => {
  const endOf = (world: VirtualWorld, ttlMs: number, rules = rulesOf({ scalesTimeout: true })) => {
    let end: readonly [string, number] | undefined;
    world.start(1, acquire({ ...REQUEST, ttlMs }, rules), (outcome) => {
      end = [outcome.kind === "failed" ? outcome.code : outcome.kind, world.nowMs];
    });
    world.runUntil(2000);
    return end;
  };

  test.each([
    [200, 50],
    [3000, 300],
    [30_000, 1000],
  ])("waits for a quorum's replies to a TTL of %i ms for %i ms", (ttlMs, limitMs) => {
    const world = worldOf(({ nodeIndex }) => (nodeIndex >= 2 ? UNHEARD : PROMPT));
    expect(endOf(world, ttlMs)).toEqual(["unavailable", limitMs]);
  });

  test("gives the other nodes 50 ms after a split quorum", () => {
    const world = worldOf(({ nodeIndex }) => (nodeIndex >= 3 ? UNHEARD : { requestMs: 100, replyMs: 100 }));
    world.nodes[0]?.set("orders", { value: "other", expiresAtMs: 5000 });
    expect(endOf(world, 30_000)).toEqual(["contended", 250]);
  });

  test("gives them longer if they are known to be distant", () => {
    const world = worldOf(({ nodeIndex }) => (nodeIndex >= 3 ? { requestMs: 40, replyMs: 40 } : PROMPT));
    world.nodes[0]?.set("orders", { value: "other", expiresAtMs: 5000 });
    const rules = rulesOf({ scalesTimeout: true, roundTripMs: () => 80 });
    expect(endOf(world, 30_000, rules)).toEqual(["granted", 80]);
  });

  test("does not take a quarantine for a vote", () => {
    const world = worldOf(({ nodeIndex }) => (nodeIndex >= 3 ? { requestMs: 100, replyMs: 100 } : PROMPT));
    world.guardReply = (nodeIndex) =>
      nodeIndex === 0 ? { kind: "refused", reason: "quarantined", leftMs: 9000 } : undefined;
    const guard = { membership: "[]", longestLifetimeMs: 30_000 };
    expect(endOf(world, 30_000, rulesOf({ scalesTimeout: true, guard }))).toEqual(["granted", 200]);
  });

  test("does not take a broken connection for a reply", () => {
    const fates = [BROKEN, BROKEN, PROMPT, PROMPT, { requestMs: 100, replyMs: 100 }];
    const world = worldOf(({ nodeIndex }) => fates[nodeIndex] ?? PROMPT);
    expect(endOf(world, 30_000)).toEqual(["granted", 200]);
  });
});
