import { describe, expect, test } from "vitest";
import {
  GUARD_KEY,
  QUARANTINE_KEY,
  recordText,
  REPLICATION_KEY,
} from "../../../src/core/guard/guard-record.ts";
import type { EventOf } from "../../model/history/event.ts";
import { guardSilences, quarantinesOf, votesDuring } from "./guard-silences.ts";
import {
  type At,
  down,
  extended,
  historyOf,
  hold,
  settled,
  up,
} from "../../model/history/history.fixture.ts";

const record = (runId: string, durability: "durable" | "volatile" = "volatile"): string =>
  recordText({ runId, terms: { membership: '["A"]', longestLifetimeMs: 1000 }, durability });

function set(
  atMs: number,
  resource: string,
  value: string,
  { expiresInMs = null, cause = "command" }: Partial<Pick<EventOf<"key-set">, "expiresInMs" | "cause">> = {},
): At {
  return [atMs, { kind: "key-set", node: "A", resource, value, expiresInMs, cause }];
}

const guarded = (atMs: number, runId: string): At => set(atMs, GUARD_KEY, record(runId));
const foundAgain = (atMs: number, value: string): At => set(atMs, GUARD_KEY, value, { cause: "recovered" });
const quarantined = (atMs: number): At => set(atMs, QUARANTINE_KEY, "r2", { expiresInMs: 1000 });

const silencesIn = (events: readonly At[], header = { longestLifetimeMs: 1000 }) =>
  guardSilences(historyOf([...events, ...settled(9_000)], header)).map(({ fromMs, toMs }) => [fromMs, toMs]);

describe("guardSilences", () => {
  test("a node that is always guarded is never silent", () => {
    expect(silencesIn([guarded(0, "r1")])).toEqual([]);
  });

  test("after a failback the node is silent until a client records the promotion or counts its vote", () => {
    const demoted: At = [100, { kind: "node-down", node: "A", cause: "demoted" }];
    const events = [guarded(0, "r1"), demoted, up(150, "A"), foundAgain(150, record("r1"))];
    const recorded = [set(200, "orders", "v2"), quarantined(205), set(205, REPLICATION_KEY, "id")];

    expect(silencesIn([...events, ...recorded])).toContainEqual([100, 205]);
    expect(silencesIn([...events, ...hold("W2/1", { at: 200, nodes: "ABC" })])).not.toContainEqual([
      100,
      Infinity,
    ]);
  });

  test("a quarantine ends when a client counts the node's vote", () => {
    const events = [guarded(0, "r1"), quarantined(100)];

    expect(silencesIn([...events, ...hold("W2/1", { at: 500, nodes: "BCD" })])).toEqual([[100, 1100]]);
    expect(silencesIn([...events, ...hold("W2/1", { at: 500, nodes: "ABC" })])[0]?.[1]).toBeLessThanOrEqual(
      500,
    );
  });

  test("a guard from an older snapshot belongs to an earlier process", () => {
    const replaced = [guarded(0, "r0"), guarded(50, "r1"), down(100, "A"), up(150, "A")];

    expect(silencesIn([...replaced, foundAgain(150, record("r0")), guarded(300, "r2")])).toEqual([
      [100, 300],
    ]);
  });

  test("is silent from a restart without a guard until the next request, and through the quarantine", () => {
    const events = [guarded(0, "r1"), down(100, "A"), up(150, "A"), quarantined(300), guarded(300, "r2")];
    expect(silencesIn(events)).toEqual([
      [300, 1300],
      [100, 300],
    ]);
  });

  test("a node that gets no more requests stays silent", () => {
    const value = record("r1");
    const emptied: At = [
      100,
      { kind: "key-deleted", node: "A", resource: GUARD_KEY, value, cause: "flushed" },
    ];
    expect(silencesIn([guarded(0, "r1"), emptied])).toEqual([[100, Infinity]]);
  });

  test("a restored guard belongs to an earlier process", () => {
    const events = [guarded(0, "r1"), down(100, "A"), up(150, "A"), foundAgain(150, record("r1"))];
    expect(silencesIn([...events, guarded(400, "r2")])).toEqual([[100, 400]]);
  });

  test("a durable node votes again once its guard is rewritten without a quarantine", () => {
    const kept = record("r1", "durable");
    const events = [set(0, GUARD_KEY, kept), down(100, "A"), up(150, "A"), foundAgain(150, kept)];
    expect(silencesIn([...events, set(170, GUARD_KEY, record("r2", "durable"))])).toEqual([[100, 170]]);
  });

  test("a node is never silent with the guard off", () => {
    expect(guardSilences(historyOf([down(100, "A"), up(150, "A"), ...settled(9_000)]))).toEqual([]);
  });
});

describe("votesDuring", () => {
  const keeping = { nodes: ["A"], quorum: 1, keepsHeldLocks: true } as const;
  const extension = extended("W1/1", { at: 200, granted: 210, deadline: 1100 });
  const promoted = set(100, QUARANTINE_KEY, "promoted", { expiresInMs: 1000 });

  test.each([
    ["an extension after an admission", [quarantined(100), ...extension], keeping, 0],
    ["an extension after a promotion", [promoted, ...extension], keeping, 0],
    ["an acquire", [promoted, ...hold("W2/1", { at: 200, nodes: "A" })], keeping, 1],
    ["no option", [promoted, ...extension], { nodes: ["A"], quorum: 1 }, 1],
    ["several nodes", [promoted, ...extension], { keepsHeldLocks: true }, 1],
    ["no expiry", [set(100, QUARANTINE_KEY, "promoted"), ...extension], keeping, 1],
    ...["reconfigured", "repaired", "r1"].map(
      (value) =>
        [value, [set(100, QUARANTINE_KEY, value, { expiresInMs: 1000 }), ...extension], keeping, 1] as const,
    ),
  ] as const)("leaves out only what heldLocks allows: %s", (...[, events, header, count]) => {
    const history = historyOf([guarded(0, "r2"), ...events, ...settled(9_000)], header);

    expect(quarantinesOf(history).flatMap((quarantine) => votesDuring(history, quarantine))).toHaveLength(
      count,
    );
  });
});
