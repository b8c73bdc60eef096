import { fc, test as property } from "@fast-check/vitest";
import { describe, expect, test } from "vitest";
import { type NodeReply, resourcesOf, type Target } from "../../ports/command.ts";
import type { TokenSource } from "../../ports/effect.ts";
import { Callers, TTL_MS } from "../callers.fixture.ts";
import { rulesOf } from "../rules.fixture.ts";
import { CUT, type Fate, type FateOf, PROMPT } from "../virtual-world.fixture.ts";

/** A token source that always fails. */
const BROKEN_SOURCE: TokenSource = {
  next: () => Promise.reject(new Error("not asked in the virtual world")),
};
const SLOW: Fate = { requestMs: 8, replyMs: 8 };
/** Enough for prompt nodes, and over before slow ones have answered. */
const SHORT_TTL_MS = 12;
const QUARANTINE_END_MS = 300;
const GUARD = { membership: "ABCDE", longestLifetimeMs: 3000 };

function callersWith(fateOf: FateOf = () => PROMPT): Callers {
  const callers = new Callers(fateOf, { guard: GUARD });
  callers.world.tokenReply = () => ({ afterMs: 1, resumption: { kind: "token-failed", cause: "no token" } });
  return callers;
}

function holdElsewhere({ world }: Callers, ...resources: readonly string[]): void {
  for (const keys of world.nodes) {
    for (const resource of resources) keys.set(resource, { value: "other", expiresAtMs: Infinity });
  }
}

const quarantinedFor = (leftMs: number): NodeReply => ({ kind: "refused", reason: "quarantined", leftMs });

const haveInCommon = (one: Target, other: Target): boolean =>
  resourcesOf(one).some((resource) => resourcesOf(other).includes(resource));

describe("failures that a queued caller shares with another attempt", () => {
  test("does not share a token failure, and makes its own attempt", () => {
    const callers = callersWith();
    callers.acquire(1, { tokenSource: BROKEN_SOURCE });
    callers.acquire(2);
    callers.world.runUntil(100);
    expect(callers.outcomes.get(1)).toMatchObject({ code: "unavailable", cause: "no token" });
    expect(callers.outcomeOf(2)).toBe("granted");
  });

  test("does not share a failure caused by a short TTL", () => {
    const callers = callersWith(() => SLOW);
    callers.acquire(1, { ttlMs: SHORT_TTL_MS });
    callers.acquire(2);
    callers.world.runUntil(100);
    expect(callers.outcomeOf(1)).toBe("unavailable");
    expect(callers.outcomeOf(2)).toBe("granted");
  });

  test("does not share a failure on other resources", () => {
    const callers = callersWith();
    holdElsewhere(callers, "b");
    callers.acquire(1, { resource: "a", others: ["b"] });
    callers.acquire(2, { resource: "a" });
    callers.acquire(3, { resource: "a", others: ["b"], atMs: 1000, waitMs: 5000 });
    callers.acquire(4, { resource: "a", atMs: 1200 });
    callers.world.runUntil(1300);
    expect(callers.outcomeOf(2)).toBe("granted");
    // Caller 3 keeps waiting: no client holds "a", and no error claims that one does.
    expect(callers.outcomes.get(4)).toMatchObject({ code: "contended", round: { votes: [] } });
  });

  test("a caller whose own attempt failed lets the others go first, and is still granted", () => {
    const callers = callersWith();
    callers.releaseAfter(50);
    callers.world.nodes.forEach((keys) => keys.set("b", { value: "other", expiresAtMs: 1000 }));
    callers.acquire(1, { resource: "a", others: ["b"], waitMs: 3000 });
    callers.acquire(2, { resource: "a", tokenSource: BROKEN_SOURCE, waitMs: 3000 });
    for (let caller = 3; caller <= 9; caller += 1) {
      callers.acquire(caller, { resource: "a", waitMs: 3000, atMs: caller });
    }
    callers.world.runUntil(5000);
    expect(callers.granted).toEqual([3, 4, 5, 6, 7, 8, 9, 1]);
    expect(callers.outcomes.get(9)?.atMs).toBeLessThan(600);
    expect(callers.outcomes.get(1)?.atMs).toBeLessThan(1250);
    expect(callers.outcomes.get(2)).toMatchObject({ code: "unavailable", cause: "no token" });
    expect(callers.waiters.size).toBe(0);
  });

  test("shares contention on a common resource", () => {
    const callers = callersWith();
    holdElsewhere(callers, "a");
    callers.acquire(1, { resource: "a" });
    callers.acquire(2, { resource: "a", others: ["b"] });
    callers.world.runUntil(100);
    expect(callers.outcomes.get(2)).toMatchObject({ code: "contended", atMs: 4 });
    expect(callers.outcomes.get(2)?.round.refusedCount("held")).toBe(5);
    expect(callers.acquiresSent()).toBe(1);
  });

  test("shares the remaining quarantine time", () => {
    const callers = callersWith();
    callers.world.guardReply = (_nodeIndex, nowMs) =>
      nowMs < 3000 ? quarantinedFor(3000 - nowMs) : undefined;
    callers.acquire(1, { waitMs: 9000 });
    callers.acquire(2, { atMs: 2500 });
    callers.acquire(3, { atMs: 3003 });
    callers.world.runUntil(4000);
    expect(callers.outcomes.get(2)).toMatchObject({ code: "unavailable", atMs: 2500 });
    expect(callers.outcomes.get(2)?.round.votes[0]).toMatchObject({ reason: "quarantined", leftMs: 502 });
    // By then it has ended, and caller 1 is about to ask again.
    expect(callers.outcomeOf(3)).toBe("contended");
  });

  test.each([
    [100, 202],
    [400, 0],
  ])("its own token failure after %i ms in the queue reports %i ms of quarantine", (waitMs, leftMs) => {
    const callers = callersWith();
    callers.world.guardReply = (nodeIndex, nowMs) =>
      nodeIndex === 0 ? quarantinedFor(QUARANTINE_END_MS - nowMs) : undefined;
    callers.acquire(1, { tokenSource: BROKEN_SOURCE, waitMs });
    callers.acquire(2);
    callers.world.runUntil(500);
    expect(callers.outcomes.get(1)).toMatchObject({ cause: "no token", atMs: waitMs });
    expect(callers.outcomes.get(1)?.round.votes[0]).toMatchObject({ reason: "quarantined", leftMs });
  });

  property.prop([
    fc.record({
      heldElsewhere: fc.subarray(["a", "b"]),
      cutCount: fc.constantFrom(0, 0, 2, 3),
      quarantinedCount: fc.constantFrom(0, 0, 2, 5),
      fate: fc.constantFrom(PROMPT, SLOW),
    }),
    fc.array(
      fc.record({
        target: fc.constantFrom<Target>(
          { resource: "a" },
          { resource: "b" },
          { resource: "a", others: ["b"] },
        ),
        atMs: fc.nat({ max: 400 }),
        waitMs: fc.constantFrom(0, 0, 100, 500),
        ttlMs: fc.constantFrom(SHORT_TTL_MS, TTL_MS),
        tokenSource: fc.constantFrom(undefined, undefined, BROKEN_SOURCE),
      }),
      { minLength: 2, maxLength: 8 },
    ),
  ])("every failure that a caller gets applies to its own request", (nodes, generatedCalls) => {
    const { heldElsewhere, cutCount, quarantinedCount, fate } = nodes;
    const calls = generatedCalls.toSorted((left, right) => left.atMs - right.atMs);
    const { quorum, nodeTimeoutMs } = rulesOf();
    const isCut = (nodeIndex: number): boolean => nodeIndex < cutCount;
    const isQuarantined = (nodeIndex: number, nowMs: number): boolean =>
      nodeIndex >= 5 - quarantinedCount && nowMs < QUARANTINE_END_MS;

    const callers = callersWith(({ nodeIndex }) => (isCut(nodeIndex) ? CUT : fate));
    holdElsewhere(callers, ...heldElsewhere);
    callers.world.guardReply = (nodeIndex, nowMs) =>
      isQuarantined(nodeIndex, nowMs) ? quarantinedFor(QUARANTINE_END_MS - nowMs) : undefined;
    callers.releaseAfter(1);
    for (const [caller, { target, ...how }] of calls.entries())
      callers.acquire(caller, { ...target, ...how });
    callers.world.runUntil(5000);

    const queuedUntilMs = (caller: number): number => {
      const { kind, atMs } = callers.outcomes.get(caller)!;
      return kind === "granted" ? atMs + 1 : atMs;
    };
    const isWaitedFor = (caller: number, nowMs: number): boolean =>
      calls.some(
        ({ target, atMs }, other) =>
          other !== caller &&
          atMs <= nowMs &&
          queuedUntilMs(other) >= nowMs &&
          haveInCommon(target, calls[caller]!.target),
      );
    const mayVote = (nowMs: number): boolean =>
      [0, 1, 2, 3, 4].filter((one) => !isCut(one) && !isQuarantined(one, nowMs)).length >= quorum;

    for (const [caller, outcome] of callers.outcomes) {
      if (outcome.kind === "granted") continue;
      const { code, cause, round, atMs } = outcome;
      const { target, ttlMs, tokenSource } = calls[caller]!;
      const ofItsOwn = cause === undefined ? ttlMs === SHORT_TTL_MS : tokenSource !== undefined;
      const isTrue = {
        contended:
          round.votes.length === 0
            ? isWaitedFor(caller, atMs)
            : resourcesOf(target).some((resource) => heldElsewhere.includes(resource)),
        unavailable: ofItsOwn || (cause === undefined && !mayVote(atMs - nodeTimeoutMs)),
        expired: ttlMs === SHORT_TTL_MS,
        misuse: false,
      };
      expect({ caller, code, isTrue: isTrue[code] }).toEqual({ caller, code, isTrue: true });
      for (const vote of round.votes) {
        if (vote.kind !== "refused" || vote.reason !== "quarantined") continue;
        // It was true when the last node answered, or was given up.
        expect(vote.leftMs).toBeGreaterThanOrEqual(Math.max(0, QUARANTINE_END_MS - atMs));
        expect(vote.leftMs).toBeLessThanOrEqual(Math.max(0, QUARANTINE_END_MS - atMs + nodeTimeoutMs));
      }
    }
  });
});
