import { describe, expect, test } from "vitest";
import { mentioning } from "../../../src/message-facts.fixture.ts";
import type { NodeName } from "../../model/history/event.ts";
import {
  applied,
  appliedIn,
  type At,
  down,
  failedAcquire,
  healed,
  historyOf,
  hold,
  keyDeleted,
  keySet,
  settled,
  up,
} from "../../model/history/history.fixture.ts";
import type { HistoryHeader } from "../../model/history/history.ts";
import { checkProgress } from "./progress.ts";

const VALID = { kind: "valid" };
const INVALID = { kind: "invalid" };

const verdictOf = (events: readonly At[], header: Partial<HistoryHeader> = {}) =>
  checkProgress(historyOf([...events, ...settled(8000)], header));

/** The nodes were observed, and hold no relevant key. */
const WATCHED = keySet(0, "A", "W9/1", { resource: "bills" });
const waits = (at: number, returned: number | null, code: "contended" | "unavailable" = "contended") =>
  failedAcquire("W2#1", { at, returned, waitMs: 500, code });

describe("checkProgress", () => {
  test("is valid if no acquire failed", () => {
    expect(verdictOf([])).toEqual(VALID);
    expect(verdictOf(hold("W1/1", { at: 5, release: 100 }))).toEqual(VALID);
  });

  test("a single attempt must succeed without rivals or keys", () => {
    expect(verdictOf([WATCHED, ...failedAcquire("W2#1", { at: 100, returned: 104 })])).toMatchObject({
      kind: "invalid",
      evidence: [
        {
          code: "no-progress",
          sentence: mentioning("W2#1", 100, "contended", 100, 104),
          fromMs: 100,
          toMs: 104,
        },
      ],
    });
  });

  test("a waiter is allowed one backoff and one round once the lock is free", () => {
    const first = hold("W1/1", { at: 5, release: 200 });

    expect(verdictOf([...first, ...waits(100, 350)])).toEqual(VALID);
    expect(verdictOf([...first, ...waits(100, 353)])).toMatchObject({
      evidence: [{ fromMs: 202, toMs: 353 }],
    });
    expect(verdictOf([...first, ...waits(100, 353)], { schedulingGraceMs: 5 })).toEqual(VALID);
    expect(verdictOf([...first, ...waits(100, 353, "unavailable")])).toMatchObject(INVALID);
    expect(verdictOf([...first, ...waits(100, 353)], { nodeStampUncertaintyMs: 5 })).toEqual(VALID);
  });

  test("a call that never returns is checked until the scenario ends", () => {
    expect(verdictOf([WATCHED, ...waits(100, null)])).toMatchObject({ evidence: [{ toMs: 8000 }] });
    expect(verdictOf([WATCHED, ...waits(7900, null)])).toEqual(VALID);
  });

  test("allows a wait for leftover keys, but no longer than a TTL", () => {
    const left = (ttlMs: number | null) => keySet(50, "A", "W3/1", { ttlMs });

    expect(verdictOf([left(1000), ...waits(100, 1150)])).toEqual(VALID);
    expect(verdictOf([left(1000), ...waits(100, 1250)])).toMatchObject(INVALID);
    expect(verdictOf([left(null), ...waits(100, 1250)])).toEqual(VALID);
    expect(verdictOf([left(null), ...waits(100, 1251)])).toMatchObject(INVALID);
  });

  test("unobserved nodes may have held keys for a whole TTL", () => {
    expect(verdictOf(waits(100, 1250))).toEqual(VALID);
    expect(verdictOf(waits(100, 1251))).toMatchObject(INVALID);
  });

  test("a rival's attempts may split the vote", () => {
    const rival = (at: number, returned: number) => failedAcquire("W1#1", { at, returned, waitMs: 100 });

    expect(verdictOf([WATCHED, ...waits(100, 400), ...rival(120, 390)])).toEqual(VALID);
    expect(verdictOf([WATCHED, ...waits(100, 600), ...rival(120, 390)])).toMatchObject({
      evidence: [{ fromMs: 390, toMs: 600 }],
    });
    expect(verdictOf([WATCHED, ...waits(100, 600), ...rival(300, 390)])).toMatchObject({
      evidence: [{ fromMs: 100, toMs: 300 }],
    });
  });

  test.each<readonly [string, readonly At[]]>([
    ["stopped", [[101, { kind: "worker-paused", worker: "W2" }]]],
    ["killed", [[101, { kind: "worker-killed", worker: "W2" }]]],
    ["cut off from a quorum", [applied(101, "cut-w2", "ABC", ["W2"])]],
    ["without a quorum of nodes", [down(90, "A"), down(90, "B"), down(90, "C")]],
    ["under a fault of its own", [applied(90, "slow-resource", "", ["W2"])]],
  ])("a worker that is %s is not checked", (_why, disruption) => {
    expect(verdictOf([WATCHED, ...waits(100, 600), ...disruption])).toEqual(VALID);
  });

  test("another worker's fault is not an excuse", () => {
    const other = [applied(90, "cut-w1", "ABC", ["W1"]), healed(500, "cut-w1")];

    expect(verdictOf([WATCHED, ...waits(100, 400), ...other])).toMatchObject(INVALID);
  });

  test("a worker is not its own rival", () => {
    const own = failedAcquire("W2#2", { at: 90, returned: 300, waitMs: 200, code: "aborted" });

    expect(verdictOf([WATCHED, ...waits(100, 400), ...own])).toMatchObject(INVALID);
  });

  test("much earlier or later leases and keys block no call", () => {
    const far = [
      ...hold("W1/1", { at: 10, release: 20 }),
      ...hold("W1/2", { at: 30, release: 40 }),
      ...hold("W1/3", { at: 2000, release: 2010 }),
      ...hold("W1/4", { at: 2020, release: 2030 }),
    ];

    expect(verdictOf([...far, ...waits(100, 400)])).toMatchObject({ evidence: [{ fromMs: 100, toMs: 400 }] });
  });

  test("a history without story-ended is checked up to its last event", () => {
    expect(checkProgress(historyOf([WATCHED, ...waits(100, 400)]))).toMatchObject(INVALID);
  });

  test("allows time to reconnect after a fault", () => {
    const cut = [applied(50, "cut-w2", "ABC", ["W2"]), healed(150, "cut-w2")];
    const outage = [down(50, "A"), down(50, "B"), down(50, "C"), up(150, "C")];

    for (const disruption of [cut, outage]) {
      expect(verdictOf([WATCHED, ...waits(100, 500), ...disruption])).toEqual(VALID);
      expect(verdictOf([WATCHED, ...waits(100, 501), ...disruption])).toMatchObject({
        evidence: [{ fromMs: 350 }],
      });
    }
  });

  test("an event in the same instant as a failure may be its cause", () => {
    const alone = failedAcquire("W2#1", { at: 100, returned: 104, code: "unavailable" });
    const reset = [applied(104, "reset-w2", "ABC", ["W2"]), healed(104, "reset-w2")];

    expect(verdictOf([WATCHED, ...alone])).toMatchObject(INVALID);
    expect(verdictOf([WATCHED, ...alone, ...reset])).toEqual(VALID);
  });

  test("nodes that were down in sequence may all need to reconnect at once", () => {
    const alone = failedAcquire("W2#1", { at: 100, returned: 104, code: "unavailable" });
    const restarted = (node: NodeName, at: number) => [down(at, node), up(at, node)];

    expect(verdictOf([WATCHED, ...alone, ...restarted("A", 80), ...restarted("B", 90)])).toMatchObject(
      INVALID,
    );
    expect(
      verdictOf([WATCHED, ...alone, ...restarted("A", 80), ...restarted("B", 90), ...restarted("C", 95)]),
    ).toEqual(VALID);
  });

  test("a rival's faulty link excuses nothing by itself", () => {
    const alone = failedAcquire("W2#1", { at: 100, returned: 104, code: "contended" });
    const slow = [applied(10, "slow", "A", ["W1"]), healed(500, "slow")];

    expect(verdictOf([WATCHED, ...alone, ...slow])).toMatchObject(INVALID);
  });

  test("a rival's commands may arrive during a later call, after the rival gave up", () => {
    const gaveUp = failedAcquire("W1#1", { at: 100, returned: 100, code: "unavailable" });
    const alone = (votes: string) => failedAcquire("W2#1", { at: 100, returned: 104, votes });
    const late = (at: number) => [keySet(at, "D", "W1/1"), keyDeleted(at + 0.1, "D", "W1/1")];

    expect(verdictOf([...gaveUp, ...alone("ABd"), ...late(101)])).toEqual(VALID);
    expect(verdictOf([...gaveUp, ...alone("AbD"), ...late(101)])).toMatchObject(INVALID);
    expect(verdictOf([...gaveUp, ...alone("ABd"), ...late(98)])).toMatchObject(INVALID);
  });

  test("a late key blocks the call if it is a rival's, but not if it is the call's own", () => {
    const vain = failedAcquire("W2#1", { at: 1000, returned: 1400, waitMs: 400, votes: "abC" });
    const late = (owner: string) => keySet(1010, "A", "late", { owner });

    expect(verdictOf([...vain, late("W1")])).toEqual(VALID);
    expect(verdictOf([...vain, late("W2")])).toMatchObject(INVALID);
  });

  test("a key without a recorded owner may be from a rival whose link to that node was slow", () => {
    const gaveUp = failedAcquire("W1#1", { at: 20, returned: 70, code: "unavailable" });
    const vain = failedAcquire("W2#1", { at: 1000, returned: 1400, waitMs: 400, votes: "abC" });
    const slow = (node: string) => [applied(10, "slow", node, ["W1"]), healed(500, "slow")];
    const events = [...gaveUp, ...vain, keySet(1010, "A", "late")];

    expect(verdictOf([...events, ...slow("A")])).toEqual(VALID);
    expect(verdictOf([...events, ...slow("B")])).toMatchObject(INVALID);
  });

  test("a call that the caller aborted is not a violation", () => {
    const aborted = failedAcquire("W2#1", { at: 100, returned: 400, code: "aborted" });

    expect(verdictOf([WATCHED, ...aborted])).toEqual(VALID);
  });
});

describe("on real servers, the lab needs time to apply or to heal a fault", () => {
  const failsAt = (at: number) => failedAcquire("W2#1", { at, returned: at + 10, code: "unavailable" });

  test.each([
    [1185, "invalid"],
    [1195, "valid"],
  ])("a link is cut between 1,200 and 1,320 ms: an acquire that fails from %i ms on is %s", (at, kind) => {
    const cut = [appliedIn(120, "cut-link", applied(1320, "cut", "ABC", ["W2"])), healed(1450, "cut")];
    expect(verdictOf([WATCHED, ...cut, ...failsAt(at)]).kind).toBe(kind);
  });

  describe.each(["crash-node", "exchange-node", "fail-back"])("after %s", (faultKind) => {
    // The nodes are up at 500 ms, and the lab lets the workers through at 800 ms.
    const restarts = ["A", "B", "C"].flatMap((node) => [
      down(100, node),
      up(500, node),
      ...(faultKind === "crash-node"
        ? [appliedIn(10, faultKind, applied(110, node, node)), healed(800, node)]
        : [appliedIn(700, faultKind, applied(800, node, node))]),
    ]);

    test.each([
      [990, "valid"],
      [1010, "invalid"],
    ])("an acquire that fails at %i ms is %s", (at, kind) => {
      expect(verdictOf([WATCHED, ...restarts, ...failsAt(at)]).kind).toBe(kind);
    });
  });
});
