import { describe, expect, test } from "vitest";
import { mentioning } from "../../src/message-facts.fixture.ts";
import type { CheckerName } from "../model/checker-name.ts";
import type { EventOf } from "../model/history/event.ts";
import { type At, historyOf, hold, settled } from "../model/history/history.fixture.ts";
import { ALL_CHECKERS } from "./all-checkers.ts";

type AcquireGranted = EventOf<"acquire-granted">;

const NO_REQUIREMENTS = { contention: false, events: [] };

/** The same events from a lock that keeps these fields to itself. */
function unreported(events: readonly At[], ...fields: readonly (keyof AcquireGranted)[]): readonly At[] {
  return events.map(([atMs, body]): At => {
    if (body.kind !== "acquire-granted") return [atMs, body];
    const reported = Object.entries(body).filter(([name]) => !fields.includes(name as keyof AcquireGranted));
    return [atMs, Object.fromEntries(reported) as unknown as At[1]];
  });
}

const checkWith = (checker: CheckerName, ...events: readonly At[]) =>
  ALL_CHECKERS[checker](historyOf([...events, ...settled(5000)], { ttlMs: 1000 }), NO_REQUIREMENTS);

describe("a lock that does not report its deadline", () => {
  const first = unreported(hold("W1/1", { at: 5, release: 1500 }), "deadlineMs", "remainingMs");

  test("is valid if no other worker held before the release", () => {
    expect(checkWith("declared", ...first, ...hold("W2/1", { at: 1510, release: 1600 })).kind).toBe("valid");
  });

  test("is unknown if the answer depends on the deadline, and says so", () => {
    expect(checkWith("declared", ...first, ...hold("W2/1", { at: 1100, release: 1200 }))).toEqual({
      kind: "unknown",
      reason: expect.stringContaining("W1 (W1/1) does not report its deadline"),
    });
  });

  test("is invalid if other holds violate the property anyway", () => {
    const rivals = [...hold("W2/1", { at: 1600, nodes: "ABC" }), ...hold("W3/1", { at: 1650, nodes: "CDE" })];
    expect(checkWith("declared", ...first, ...rivals).kind).toBe("invalid");
  });
});

describe("a lock without a deadline", () => {
  test("holds until it is released or reports its end", () => {
    const endless = hold("W1/1", { at: 5, release: 1500 }).map(
      ([atMs, body]): At => [atMs, body.kind === "acquire-granted" ? { ...body, deadlineMs: null } : body],
    );
    const rival = hold("W2/1", { at: 1100, release: 1200 });
    const lost: At = [1050, { kind: "belief-ended", worker: "W1", hold: "W1/1", reason: "lost" }];

    expect(checkWith("declared", ...endless, ...rival)).toMatchObject({
      evidence: [{ code: "lease-overlap", sentence: mentioning("W1/1", "W2/1", "orders", 1100, 1200) }],
    });
    expect(checkWith("declared", ...endless, lost, ...rival).kind).toBe("valid");
  });
});

describe("a lock that does not report its value", () => {
  const silent = unreported(hold("W1/1", { at: 5, release: 100 }), "value");

  test.each(["danger", "hygiene"] as const)("leaves %s unknown", (checker) => {
    expect(checkWith(checker, ...silent)).toEqual({
      kind: "unknown",
      reason: expect.stringContaining("W1 (W1/1) does not report its value"),
    });
  });

  test("is still checked on its observed behaviour", () => {
    expect(checkWith("declared", ...silent, ...hold("W2/1", { at: 50, release: 90 })).kind).toBe("invalid");
  });
});

test("a lock that was undecided past its own deadline should not have been granted", () => {
  const late = (undecidedAtMs: number) =>
    unreported(hold("W1/1", { at: 1200, deadline: 988, release: 1250 }), "votes").map(
      ([atMs, body]): At => [atMs, body.kind === "acquire-granted" ? { ...body, undecidedAtMs } : body],
    );

  expect(checkWith("declared", ...late(1196))).toMatchObject({
    evidence: [{ sentence: "W1 (W1/1) was granted after 1196 ms, although its lease ended at 988 ms" }],
  });
  expect(checkWith("declared", ...late(900)).kind).toBe("valid");
});

test("a lock that does not report its votes is checked by its keys on the nodes", () => {
  const granted = unreported(hold("W1/1", { at: 5, nodes: "AB", release: 100 }), "votes");

  expect(checkWith("declared", ...granted).kind).toBe("valid");
  expect(checkWith("danger", ...granted).kind).toBe("invalid");
});

test("a grant is not late merely because its unknown lease might have had no length", () => {
  const grant = (worker: string, atMs: number): readonly At[] => {
    const call = { worker, call: `${worker}#1`, resource: "orders" };
    return [
      [atMs - 5, { kind: "acquire-invoked", ...call, ttlMs: 1000, waitMs: 0 }],
      [atMs, { kind: "acquire-granted", ...call, hold: `${worker}/1`, undecidedAtMs: atMs }],
    ];
  };
  const history = historyOf([...grant("W1", 10), ...grant("W2", 2000), [3000, { kind: "run-ended" }]]);

  expect(ALL_CHECKERS.declared(history, { contention: true, events: [] }).kind).toBe("unknown");
});
