import { describe, expect, test } from "vitest";
import { mentioning } from "../../src/message-facts.fixture.ts";
import type { HistoryEvent } from "../model/history/event.ts";
import { HEADER, historyOf, hold, settled } from "../model/history/history.fixture.ts";
import type { Precondition } from "../model/plan/run-plan.ts";
import { unmetConditions } from "./preconditions.ts";
import { eventsOf, grantedBy } from "./runner.fixture.ts";

const BY_ABC: Precondition = { kind: "granted-by", worker: "W1", nodes: ["A", "B", "C"] };
const PAUSED_FIRST: Precondition = {
  kind: "order",
  earlier: { kind: "worker-paused", worker: "W1" },
  later: { kind: "section-left" },
};
const paused = { kind: "worker-paused", worker: "W1" } as const;
const left = { kind: "section-left", worker: "W1", hold: "W1/1" } as const;
const unmetIn = (events: readonly HistoryEvent[], conditions: readonly Precondition[]) =>
  unmetConditions({ header: HEADER, events }, conditions);

describe("unmetConditions", () => {
  test("a grant by exactly the listed nodes passes, in any order", () => {
    expect(unmetIn(eventsOf(grantedBy("W1", "C", "A", "B")), [BY_ABC])).toEqual([]);
  });

  test("nodes that did not grant do not count", () => {
    const grant = grantedBy("W1", "A", "B");
    const votes = [{ node: "C", kind: "refused", reason: "held", roundTripMs: 1 } as const];
    const event = {
      ...grant,
      ...(grant.kind === "acquire-granted" ? { votes: [...(grant.votes ?? []), ...votes] } : {}),
    };

    expect(unmetIn(eventsOf(event), [BY_ABC])).toEqual([
      expect.stringMatching(/^W1 .*by A, B, C, but .*by A, B\.$/),
    ]);
  });

  test("an extra voter fails", () => {
    expect(unmetIn(eventsOf(grantedBy("W1", "D", "A", "B", "C")), [BY_ABC])).toEqual([
      expect.stringMatching(/^W1 .*by A, B, C, but .*by A, B, C, D\.$/),
    ]);
  });

  test("without reported votes, the nodes that held the key count as voters", () => {
    const events = [...hold("W1/1", { at: 5, nodes: "ABD" }), ...hold("W2/1", { at: 9, nodes: "CE" })];
    const silent = historyOf([...events, ...settled(900)]).events.map((event): HistoryEvent => {
      if (event.kind !== "acquire-granted") return event;
      const { votes: _votes, ...grant } = event;
      return grant;
    });

    expect(unmetIn(silent, [BY_ABC])).toEqual([
      expect.stringMatching(/^W1 .*by A, B, C, but .*by A, B, D\.$/),
    ]);
  });

  test("only the first hold counts, and only the worker's own", () => {
    const second = { ...grantedBy("W1", "E"), hold: "W1/2" };
    const events = eventsOf(grantedBy("W2", "D"), grantedBy("W1", "A", "B", "C"), second);

    expect(unmetIn(events, [BY_ABC])).toEqual([]);
  });

  test("a missing grant fails", () => {
    expect(unmetIn(eventsOf(grantedBy("W2", "A", "B", "C")), [BY_ABC])).toEqual([
      expect.stringMatching(/^W1 .*by A, B, C, but never acquired/),
    ]);
  });

  test("order compares the first occurrence of each event", () => {
    expect(unmetIn(eventsOf(paused, left, paused), [PAUSED_FIRST])).toEqual([]);
  });

  test.each([
    [[left, paused], mentioning("worker-paused W1", "section-left", "followed")],
    [[left], mentioning("worker-paused W1", "section-left", "but never")],
    [[paused], mentioning("worker-paused W1", "section-left", "latter never")],
  ])("a wrong order gives the reason", (bodies, sentence) => {
    expect(unmetIn(eventsOf(...bodies), [PAUSED_FIRST])).toEqual([sentence]);
  });

  test("reports every unmet precondition", () => {
    expect(unmetIn([], [BY_ABC, PAUSED_FIRST])).toHaveLength(2);
  });
});
