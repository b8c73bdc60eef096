import { fc, test as property } from "@fast-check/vitest";
import { describe, expect, test } from "vitest";
import { facts, mentioning } from "../../../src/message-facts.fixture.ts";
import {
  applied,
  appliedIn,
  type At,
  down,
  healed,
  historyOf,
  hold,
  keyDeleted,
  keySet,
  settled,
  up,
} from "../../model/history/history.fixture.ts";
import type { HistoryHeader } from "../../model/history/history.ts";
import { holdsOf } from "../../evidence/leases/holds.ts";
import { keyLives } from "../../evidence/keys/key-lives.ts";
import { nodeOutages } from "../../evidence/outages.ts";
import { checkDanger } from "./danger.ts";

const verdictOf = (events: readonly At[], header: Partial<HistoryHeader> = {}) =>
  checkDanger(historyOf([...events, ...settled(5000)], header));
const jumpC = (atMs: number, byMs: number): At => [atMs, { kind: "clock-jumped", node: "C", byMs }];
const W1 = hold("W1/1", { at: 5, deadline: 988 });

describe("checkDanger", () => {
  test("is unknown without a hold", () => {
    expect(verdictOf([])).toEqual({ kind: "unknown", reason: "no worker ever held a resource" });
  });

  test("is unknown if the nodes were not observed", () => {
    const unwatched = W1.filter(([, { kind }]) => kind !== "key-set");

    expect(verdictOf(unwatched)).toEqual({ kind: "unknown", reason: "no node events were recorded" });
  });

  test("a bare quorum is normal, even with another node down", () => {
    expect(verdictOf(W1)).toEqual({ kind: "valid" });
    expect(verdictOf([...W1, down(50, "D")])).toEqual({ kind: "valid" });
  });

  test("S01: there is no danger after the deadline", () => {
    expect(verdictOf([applied(10, "pause-w1", "", ["W1"]), ...W1])).toEqual({ kind: "valid" });
  });

  test("S07: a clock jump on the shared node is a danger", () => {
    expect(verdictOf([...W1, jumpC(100, 2000)])).toMatchObject({
      kind: "invalid",
      evidence: [
        {
          code: "unprotected-lease",
          sentence: mentioning(
            "W1/1",
            "orders",
            988,
            100,
            988,
            "C",
            100,
            "jumped",
            "2000 ms",
            "D never",
            "E never",
            "needed only 3 of the 5 nodes, so A and B could not stop it",
          ),
          fromMs: 100,
          toMs: 988,
        },
      ],
    });
  });

  test("S07: a quorum of 4 survives one node that loses the key", () => {
    const held = hold("W1/1", { at: 5, deadline: 988, nodes: "ABCD" });

    expect(verdictOf([...held, jumpC(100, 2000)], { quorum: 4 })).toEqual({ kind: "valid" });
  });

  test("S14: a crashed node blocks a rival, and is a danger once it restarts empty", () => {
    expect(verdictOf([...W1, down(50, "C"), up(120, "C")])).toMatchObject({
      kind: "invalid",
      evidence: [
        {
          sentence: expect.stringMatching(facts("C", 50, "crashed and restarted empty")) as string,
          fromMs: 120,
          toMs: 988,
        },
      ],
    });
  });

  test("S16: a node that stays down until the key would have expired is not a danger", () => {
    expect(verdictOf([...W1, down(50, "C"), up(1062, "C")])).toEqual({ kind: "valid" });
  });

  test("S15: with every write synced, the restored key blocks a rival", () => {
    const found = keySet(120, "C", "W1/1", { ttlMs: 882, cause: "recovered" });

    expect(verdictOf([...W1, down(50, "C", "power-loss"), up(120, "C"), found])).toEqual({ kind: "valid" });
  });

  test("a permanently stalled node blocks a rival, and one that resumes does not", () => {
    const stall: At = [50, { kind: "node-stalled", node: "D" }];
    const gone = [...W1, keyDeleted(100, "C", "W1/1", { claim: null }), stall];

    expect(verdictOf(gone)).toEqual({ kind: "valid" });
    expect(verdictOf([...gone, [200, { kind: "node-resumed", node: "D" }]])).toMatchObject({
      kind: "invalid",
    });
  });

  test("a danger ends when the key is back, and each is reported", () => {
    const back = keySet(300, "D", "W1/1");

    expect(verdictOf([...W1, jumpC(100, 2000), back, keyDeleted(400, "D", "W1/1")])).toMatchObject({
      evidence: [
        { fromMs: 100, toMs: 300 },
        { fromMs: 400, toMs: 988 },
      ],
    });
  });

  test("one danger can grow to more nodes, even with no key blocking a rival", () => {
    const events = [...W1, jumpC(100, 2000), ...["A", "B"].map((node) => keyDeleted(100, node, "W1/1"))];

    expect(verdictOf([...events, down(200, "E")])).toMatchObject({
      evidence: [
        {
          sentence: expect.not.stringContaining("could not stop it") as string,
          fromMs: 100,
          toMs: 988,
        },
      ],
    });
  });

  test("a danger within the timestamp uncertainty proves nothing", () => {
    const short = hold("W1/1", { at: 5, deadline: 988, release: 105 });

    expect(verdictOf([...short, jumpC(100, 2000)], { nodeStampUncertaintyMs: 5 })).toEqual({
      kind: "unknown",
      reason: mentioning("W1/1", 100, 105, "uncertainty"),
    });
    expect(verdictOf([...short, jumpC(100, 2000)])).toMatchObject({ kind: "invalid" });
  });
});

/** One fault at its own time, on a generated node. */
const fault = fc.record({
  what: fc.constantFrom("jump", "restart", "down", "stall", "delete"),
  node: fc.constantFrom("A", "B", "C", "D", "E"),
  atMs: fc.integer({ min: 10, max: 180 }),
  lengthMs: fc.integer({ min: 0, max: 60 }),
});

function eventsOf({
  what,
  node,
  atMs,
  lengthMs,
}: typeof fault extends fc.Arbitrary<infer V> ? V : never): readonly At[] {
  switch (what) {
    case "jump":
      return [[atMs, { kind: "clock-jumped", node, byMs: lengthMs * 3 }]];
    case "restart":
      return [down(atMs, node), up(atMs + lengthMs, node)];
    case "down":
      return [down(atMs, node)];
    case "stall":
      return [[atMs, { kind: "node-stalled", node }]];
    default:
      return [keyDeleted(atMs, node, "W1/1")];
  }
}

property.prop([fc.array(fault, { maxLength: 8 }), fc.integer({ min: 1, max: 2 })])(
  "checkDanger agrees with a check of every millisecond",
  (faults, quorumAboveHalf) => {
    const held = hold("W1/1", { at: 5, deadline: 190, nodes: "ABCD", ttlMs: 200 });
    const history = historyOf([...held, ...faults.flatMap(eventsOf), [400, { kind: "run-ended" }]], {
      quorum: 2 + quorumAboveHalf,
    });
    const lives = keyLives(history).filter(({ value }) => value === "v-W1/1");
    const outages = nodeOutages(history).filter(({ kind, toMs }) => kind !== "stalled" || toMs === Infinity);
    const blocks = (node: string, atMs: number) =>
      [...lives, ...outages].some((span) => span.node === node && span.fromMs <= atMs && atMs < span.toMs);
    const isDangerous = (atMs: number) =>
      history.header.nodes.filter((node) => blocks(node, atMs)).length <= 5 - history.header.quorum;
    const leased = holdsOf(history)[0]?.declared[0];
    const times = Array.from({ length: 400 }, (_, atMs) => atMs).filter(
      (atMs) => leased !== undefined && leased.from.atMs <= atMs && atMs < leased.to.atMs,
    );
    const verdict = checkDanger(history);
    const found = verdict.kind === "invalid" ? verdict.evidence : [];

    expect(times.filter((atMs) => found.some(({ fromMs, toMs }) => fromMs <= atMs && atMs < toMs))).toEqual(
      times.filter(isDangerous),
    );
  },
);

test.each([
  [980, "invalid"],
  [990, "valid"],
])(
  "a real node is up at 900 ms, and open to the workers at %i ms: a lease until 988 ms is %s",
  (atMs, kind) => {
    const crash = appliedIn(10, "crash-node", applied(110, "crash", "C"));
    expect(verdictOf([...W1, down(100, "C"), crash, up(900, "C"), healed(atMs, "crash")]).kind).toBe(kind);
  },
);

describe("a failover promotes an empty server at 200 ms, and the lab is done with it after the lease", () => {
  const failover = [
    ...W1,
    down(100, "C"),
    up(200, "C"),
    appliedIn(1900, "fail-over", applied(2000, "f", "C")),
  ];

  test("the node blocks the rivals while the lab keeps them away", () => {
    expect(verdictOf(failover).kind).toBe("valid");
  });

  test("a worker's write shows that the node is open", () => {
    expect(verdictOf([...failover, keySet(300, "C", "W2/1", { resource: "bills" })]).kind).toBe("invalid");
  });
});
