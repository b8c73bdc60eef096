import { describe, expect, test } from "vitest";
import type { Backend } from "../execution/backends/backend.ts";
import { type Checkers, unknown } from "../verdict/checker.ts";
import { InterruptedError } from "../model/errors.ts";
import type { Precondition } from "../model/plan/run-plan.ts";
import type { Expectations } from "../model/plan/scenario.ts";
import {
  applied,
  type At,
  failedAcquire,
  healed,
  historyOf,
  hold,
  stalled,
} from "../model/history/history.fixture.ts";
import { ATTEMPTS_MAX } from "./attempts.ts";
import { runOne } from "./run-one.ts";
import { checkersThatSay, eventsOf, fakeBackend, grantedBy, invalid, planWith } from "./runner.fixture.ts";

const BY_ABC: Precondition = { kind: "granted-by", worker: "W1", nodes: ["A", "B", "C"] };
const PRECONDITION_MET = eventsOf(grantedBy("W1", "A", "B", "C"), { kind: "run-ended" });
const PRECONDITION_UNMET = eventsOf(grantedBy("W1", "A", "B"), { kind: "run-ended" });
const WHY = "W1 should have been granted by A, B, C, but was granted by A, B.";

interface Reported {
  readonly backend: Backend;
  readonly checkers?: Checkers;
  readonly expect?: Expectations;
  readonly signal?: AbortSignal;
}

async function run({ backend, checkers, expect: expected, signal }: Reported) {
  const retried: string[] = [];
  const result = await runOne({
    plan: planWith([BY_ABC]),
    expect: expected ?? {},
    backend,
    checkers: checkers ?? checkersThatSay(),
    signal: signal ?? new AbortController().signal,
    onRetry: (why) => retried.push(why),
  });
  return { result, retried };
}

describe("runOne with unmet preconditions", () => {
  test("retries and records each attempt", async () => {
    const backend = fakeBackend((_, count) => (count < ATTEMPTS_MAX ? PRECONDITION_UNMET : PRECONDITION_MET));

    const { result, retried } = await run({ backend });

    expect(result).toMatchObject({
      outcome: "matched",
      stagings: [WHY, WHY, "Preconditions met."],
      durationMs: 30,
      events: PRECONDITION_MET,
      earlierAttempts: [1, 2].map(() => ({ why: WHY, history: { events: PRECONDITION_UNMET } })),
      notes: [expect.stringContaining(WHY), expect.stringContaining(WHY)],
    });
    expect(retried).toEqual([WHY, WHY]);
  });

  test("gives up after three attempts", async () => {
    const backend = fakeBackend(() => PRECONDITION_UNMET);

    const { result, retried } = await run({ backend });

    expect(backend.executed).toHaveLength(3);
    expect(retried).toHaveLength(2);
    expect(result).toMatchObject({
      outcome: "inconclusive",
      reason: `Preconditions not met in 3 attempts: ${WHY}`,
      stagings: [WHY, WHY, WHY],
      events: PRECONDITION_UNMET,
    });
  });

  test("does not retry on a deterministic backend", async () => {
    const backend = { ...fakeBackend(() => PRECONDITION_UNMET), isDeterministic: true };

    const { result, retried } = await run({ backend });

    expect(retried).toEqual([]);
    expect(result).toMatchObject({
      outcome: "inconclusive",
      reason: `Preconditions not met: ${WHY}`,
      digest: expect.stringMatching(/^[0-9a-f]{16}$/),
    });
  });

  test("does not retry if a call hangs", async () => {
    const asked = { kind: "acquire-invoked", worker: "W1", call: "W1#1", resource: "orders" } as const;
    const open = eventsOf({ ...asked, ttlMs: 1000, waitMs: 500 }, { kind: "run-ended" });
    const endsAt = (atMs: number) =>
      fakeBackend(() => open.map((event, at) => ({ ...event, atMs: at * atMs })));
    const checkers = checkersThatSay({ settling: invalid("acquire W1#1 was still open.") });

    expect((await run({ backend: endsAt(4000), checkers })).result).toMatchObject({
      outcome: "late",
      reason: "settling: acquire W1#1 was still open.",
      stagings: [expect.stringMatching(/^W1 .*by A, B, C, but never acquired/)],
    });
    expect((await run({ backend: endsAt(3000), checkers })).result.outcome).toBe("inconclusive");
  });

  test("does not retry a late call that no stall explains", async () => {
    const backend = fakeBackend(() => PRECONDITION_UNMET);

    const { result } = await run({ backend, checkers: checkersThatSay({ settling: invalid("Late.") }) });

    expect(backend.executed).toHaveLength(1);
    expect(result.outcome).toBe("inconclusive");
  });

  test("does not retry a safety violation", async () => {
    const backend = fakeBackend(() => PRECONDITION_UNMET);

    const { result } = await run({
      backend,
      checkers: checkersThatSay({ declared: invalid("Both believed.") }),
    });

    expect(backend.executed).toHaveLength(1);
    expect(result).toMatchObject({
      outcome: "violated",
      reason: "declared: Both believed.",
      stagings: [WHY],
    });
  });
});

describe("runOne with met preconditions", () => {
  test.each([
    ["matched", checkersThatSay(), {}],
    ["violated", checkersThatSay({ declared: invalid("Both.") }), {}],
    ["late", checkersThatSay({ settling: invalid("Late.") }), {}],
    ["inconclusive", checkersThatSay({ vacuity: unknown("nothing happened") }), {}],
    ["not-reproduced", checkersThatSay(), { stale: "invalid" }],
  ] as const)("never retries a verdict: %s", async (outcome, checkers, expected) => {
    const backend = fakeBackend(() => PRECONDITION_MET);

    const { result } = await run({ backend, checkers, expect: expected });

    expect(backend.executed).toHaveLength(1);
    expect(result.outcome).toBe(outcome);
  });

  test("an interrupted run has no result", async () => {
    const controller = new AbortController();
    const backend = fakeBackend(() => {
      controller.abort();
      return PRECONDITION_UNMET;
    });

    await expect(run({ backend, signal: controller.signal })).rejects.toThrow(InterruptedError);
    expect(backend.executed).toHaveLength(1);
  });
});

describe("runOne on a machine that stalls", () => {
  const STALL = expect.stringContaining("redis-server was stalled for 120 ms");
  const VACUOUS = checkersThatSay({ vacuity: unknown("nothing happened") });

  /** Each attempt has the next of these stalls. */
  const stalling = (...stallsMs: readonly number[]): Backend =>
    fakeBackend(
      (_, count) =>
        historyOf([
          ...hold("W1/1", { at: 5 }),
          stalled("redis-server", [10, 10 + (stallsMs[count - 1] ?? 0)]),
        ]).events,
    );

  test.each([
    ["inconclusive", VACUOUS, {}],
    ["not-reproduced", checkersThatSay(), { stale: "invalid" }],
  ] as const)("retries until an attempt has no stall: %s", async (outcome, checkers, expected) => {
    const { result, retried } = await run({ backend: stalling(120, 19), checkers, expect: expected });

    expect(retried).toEqual([STALL]);
    expect(result).toMatchObject({ outcome, stagings: [STALL, "Preconditions met."], notes: [STALL] });
  });

  test("keeps the verdict of the last attempt, and names its stall", async () => {
    const { result } = await run({ backend: stalling(120, 120, 120), checkers: VACUOUS });

    expect(result).toMatchObject({ outcome: "inconclusive", notes: [STALL, STALL, STALL] });
  });

  test("does not call a violation missing if every attempt was stalled", async () => {
    const { result } = await run({ backend: stalling(120, 120, 120), expect: { stale: "invalid" } });

    expect(result).toMatchObject({ outcome: "inconclusive", reason: STALL });
  });

  test("does not count a stalled attempt as one that missed its preconditions", async () => {
    const first = historyOf([...hold("W1/1", { at: 5 }), stalled("W1", [10, 130])]).events;
    const backend = fakeBackend((_, count) => (count === 1 ? first : PRECONDITION_UNMET));

    const { result } = await run({ backend, checkers: VACUOUS });

    expect(result.reason).toBe(`Preconditions not met in 2 attempts: ${WHY}`);
  });

  test.each([
    ["a run that matched", checkersThatSay()],
    ["a safety violation", { ...VACUOUS, declared: () => invalid("Both.") }],
    ["a late call", { ...VACUOUS, settling: () => invalid("Late.") }],
    ["a leftover key", { ...VACUOUS, hygiene: () => invalid("Left.") }],
  ])("does not retry %s", async (_, checkers) => {
    const { result, retried } = await run({ backend: stalling(120), checkers });

    expect(retried).toEqual([]);
    expect(result.notes).toBeUndefined();
  });
});

describe("runOne after an acquire that threw", () => {
  const THROWS = failedAcquire("W1#1", { at: 100, returned: 160, code: "unexplained" }).map(
    ([atMs, body]): At => [
      atMs,
      body.kind === "acquire-failed" ? { ...body, error: "pool exhausted" } : body,
    ],
  );
  const SENT: At = [101, { kind: "command-run", node: "A", worker: "W1", command: "SET" }];
  const STALL = stalled("redis-server", [100, 160]);
  const RIVAL = hold("W2/1", { at: 50 });

  const thrownOnce = (others: readonly At[]) =>
    run({
      backend: fakeBackend((_, count) =>
        count === 1 ? historyOf([...THROWS, ...others]).events : PRECONDITION_MET,
      ),
    });

  test.each([
    ["nothing else happened", [SENT]],
    ["it sent nothing that a stall could have delayed", [STALL]],
    ["a fault had healed long before", [applied(-900, "cut", "A", ["W1"]), healed(-800, "cut")]],
    ["it sent nothing that a rival's key could have refused", RIVAL],
  ])("names the error and does not retry if %s", async (_, others) => {
    const { result, retried } = await thrownOnce(others);

    expect(retried).toEqual([]);
    expect(result).toMatchObject({
      outcome: "inconclusive",
      reason: expect.stringContaining("pool exhausted"),
    });
  });

  test.each([
    ["a stall timed its command out", [SENT, STALL]],
    ["its link was cut", [applied(50, "cut", "A", ["W1"])]],
    ["a rival had the lock", [SENT, ...RIVAL]],
  ])("retries if %s", async (_, others) => {
    expect((await thrownOnce(others)).result.outcome).toBe("matched");
  });
});
