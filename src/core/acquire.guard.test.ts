/** The procedures on nodes that may have lost data. */
import { describe, expect, test } from "vitest";
import type { GuardTerms, NodeReply } from "../ports/command.ts";
import { acquire } from "./acquire.ts";
import type { AcquireOutcome } from "./acquisition.ts";
import { extend, type ExtendOutcome } from "./extend.ts";
import { membershipOf } from "./guard/guard-record.ts";
import { Lease } from "./lease.ts";
import { trustFirstUse } from "./readiness.ts";
import { rulesOf } from "./rules.fixture.ts";
import { CUT, type Fate, PROMPT, VirtualWorld } from "./virtual-world.fixture.ts";

const GUARD: GuardTerms = { membership: membershipOf(["A", "B", "C", "D", "E"]), longestLifetimeMs: 1000 };
const RULES = rulesOf({ guard: GUARD });
const MISMATCHED: NodeReply = { kind: "refused", reason: "mismatched", found: "other nodes" };

/** Nodes refuse by their index: as quarantined until a time, or as guarded for others. */
function worldWith(
  refusals: Readonly<Record<number, number | "mismatched">>,
  fateOf: (nodeIndex: number) => Fate = () => PROMPT,
): VirtualWorld {
  const world = new VirtualWorld({ nodeCount: 5, fateOf: ({ nodeIndex }) => fateOf(nodeIndex) });
  world.guardReply = (nodeIndex, nowMs) => {
    const refusal = refusals[nodeIndex];
    if (refusal === "mismatched") return MISMATCHED;
    if (refusal === undefined || nowMs > refusal) return undefined;
    return { kind: "refused", reason: "quarantined", leftMs: refusal - nowMs };
  };
  return world;
}

function acquireIn(world: VirtualWorld, waitMs = 0): () => AcquireOutcome | undefined {
  let outcome: AcquireOutcome | undefined;
  world.start(1, acquire({ resource: "orders", ttlMs: 500, waitMs }, RULES), (result) => {
    outcome = result;
  });
  return () => outcome;
}

const acquiresSentAt = (world: VirtualWorld): number[] => [
  ...new Set(world.sent.filter(({ command }) => command.kind === "acquire").map(({ atMs }) => atMs)),
];

describe("acquire", () => {
  test("a minority in quarantine does not delay the grant", () => {
    const world = worldWith({ 0: 900, 1: 900 });
    const outcome = acquireIn(world);
    world.runUntil(4);
    expect(outcome()?.kind).toBe("granted");
  });

  test("fails and leaves no key if the other nodes cannot form a quorum", () => {
    const world = worldWith({ 0: 900, 1: 900, 2: 900 });
    const outcome = acquireIn(world);
    world.runUntil(20);
    expect(outcome()).toMatchObject({ kind: "failed", code: "unavailable" });
    expect(outcome()?.round.votes[0]).toEqual({
      node: "A",
      kind: "refused",
      reason: "quarantined",
      leftMs: 898,
      roundTripMs: 4,
    });
    expect(world.nodes.map((keys) => keys.size)).toEqual([0, 0, 0, 0, 0]);
  });

  test("a waiter sends nothing until enough quarantines have ended", () => {
    const world = worldWith({ 0: 300, 1: 700, 2: 900, 3: 5_000 });
    const outcome = acquireIn(world, 3_000);
    world.runUntil(3_000);
    expect(outcome()).toMatchObject({ kind: "granted", attemptCount: 2 });
    const [first, second = 0, ...others] = acquiresSentAt(world);
    expect([first, others]).toEqual([0, []]);
    // A and B have to vote beside E.
    expect(second).toBeGreaterThanOrEqual(700);
    expect(second).toBeLessThan(750);
  });

  test("makes a last attempt at the wait limit if the quarantine lasts longer", () => {
    const world = worldWith({ 0: 9_000, 1: 9_000, 2: 9_000 });
    const outcome = acquireIn(world, 400);
    world.runUntil(1_000);
    expect(acquiresSentAt(world)).toEqual([0, 400]);
    expect(outcome()).toMatchObject({ code: "unavailable", attemptCount: 2 });
  });

  test("retries as usual if quarantines do not decide the result", () => {
    const world = worldWith({ 0: 9_000 }, (nodeIndex) => (nodeIndex >= 2 ? CUT : PROMPT));
    acquireIn(world, 1_000);
    world.runUntil(1_000);
    expect(acquiresSentAt(world).length).toBeGreaterThan(4);
  });

  test("a mismatched guard is misuse and is not retried", () => {
    const world = worldWith({ 0: "mismatched", 1: "mismatched", 2: "mismatched" });
    const outcome = acquireIn(world, 10_000);
    world.runUntil(50);
    expect(outcome()).toMatchObject({ kind: "failed", code: "misuse", attemptCount: 1 });
  });

  test("reports the outage if a quorum of other nodes is unreachable", () => {
    const world = worldWith({ 0: "mismatched" }, (nodeIndex) => (nodeIndex >= 2 ? CUT : PROMPT));
    const outcome = acquireIn(world);
    world.runUntil(100);
    expect(outcome()).toMatchObject({ code: "unavailable" });
  });
});

describe("extend", () => {
  function extendIn(world: VirtualWorld): { lease: Lease; outcome: () => ExtendOutcome | undefined } {
    const granted = acquireIn(world);
    world.runUntil(20);
    const first = granted();
    if (first?.kind !== "granted") throw new Error("the lock was not granted");
    let outcome: ExtendOutcome | undefined;
    return {
      lease: first.lease,
      outcome: () => {
        if (outcome === undefined) {
          world.start(1, extend(first.lease, { ttlMs: 500 }, RULES), (result) => (outcome = result));
          world.runUntil(40);
        }
        return outcome;
      },
    };
  }

  test.each([
    ["in quarantine", 9_000],
    ["guarded for another node list", "mismatched"],
  ] as const)("the lock is lost if a quorum is %s", (_how, refusal) => {
    const world = worldWith({});
    const { lease, outcome } = extendIn(world);
    world.guardReply = worldWith({ 0: refusal, 1: refusal, 2: refusal }).guardReply;
    expect(outcome()).toMatchObject({ kind: "over", ending: "lost" });
    expect(lease.isOver(world.nowMs)).toBe(true);
  });

  test("a minority in quarantine does not vote, and does not lose the lock", () => {
    const world = worldWith({});
    const { outcome } = extendIn(world);
    world.guardReply = worldWith({ 0: 9_000, 1: 9_000 }).guardReply;
    expect(outcome()?.kind).toBe("extended");
  });
});

describe("trustFirstUse", () => {
  function trustIn(world: VirtualWorld): boolean | undefined {
    let trusted: boolean | undefined;
    world.start(1, trustFirstUse(GUARD, RULES), (result) => (trusted = result));
    world.runUntil(5_000);
    return trusted;
  }
  test("writes a guard to all nodes if all answer and none has one", () => {
    const world = worldWith({});
    expect(trustIn(world)).toBe(true);
    expect(world.guarded.size).toBe(5);
  });

  test("trusts no node if any has a guard", () => {
    const world = worldWith({});
    world.guarded.add(4);
    expect(trustIn(world)).toBe(false);
    expect(world.guardCommands).not.toContain("trust");
  });

  test("trusts no node if one is silent", () => {
    const world = worldWith({});
    world.guardFate = (nodeIndex) => (nodeIndex === 2 ? CUT : PROMPT);
    expect(trustIn(world)).toBe(false);
    expect(world.guardCommands).not.toContain("trust");
  });
});
