import { describe, expect, test } from "vitest";
import { mentioning } from "../../src/message-facts.fixture.ts";
import { explainRun } from "./explain.ts";
import { checkerResults, invalid, runResult, s01Result, s14Result } from "../verdict/run-result.fixture.ts";

describe("explainRun", () => {
  test("overlapping leases: names the clients, the interval and the node", () => {
    expect(explainRun(s14Result())).toEqual(
      mentioning("W2", "W1", "orders", "135 ms", "988 ms", "C restarted", "W1"),
    );
  });

  test("a stale write: names the writer, the newer holder and the cause of the delay", () => {
    expect(explainRun(s01Result({ fenced: false }))).toEqual(
      mentioning(
        "orders accepted",
        "W1's stale write",
        "1612 ms",
        "W2",
        "1150 ms",
        "W1",
        "paused",
        "10 ms",
        "1610 ms",
        "lease",
        "988 ms",
      ),
    );
  });

  test("a stale write within a valid lease", () => {
    const run = s01Result({ fenced: false });
    const events = run.events.map((event) =>
      event.kind === "acquire-granted" && event.worker === "W1" ? { ...event, deadlineMs: 1700 } : event,
    );

    expect(explainRun({ ...run, events })).toMatch(
      / at 1612 ms, after W2 had written at 1150 ms: W1 believed it held the lock until 1700 ms$/,
    );
  });

  test.each([
    [900, "sent the write in time, at 900 ms"],
    [1000, "was still active"],
  ])("without a pause, the cause depends on when the write was sent: %i ms", (atMs, cause) => {
    const run = s01Result({ fenced: false });
    const sent = { kind: "write-invoked", worker: "W1", hold: "W1/1", write: "W1/1-1", atMs } as const;
    const events = [...run.events.filter(({ kind }) => !/^(worker-|fault-|write-invoked)/.test(kind)), sent]
      .toSorted((left, right) => left.atMs - right.atMs)
      .map((event, seq) => ({ ...event, seq }));
    const seqs = events
      .filter((event) => event.kind === "write-judged" && event.worker === "W1")
      .map(({ seq }) => seq);
    const checkers = checkerResults({ stale: invalid("stale", { fromMs: 1612, toMs: 1612, seqs }) });

    expect(explainRun({ ...run, events, checkers })).toContain(cause);
  });

  test("a rejected write shows both tokens", () => {
    expect(explainRun(s01Result({ fenced: true }))).toMatch(
      /^W1 was still in its critical section of orders when W2 entered at 1106 ms .*, but orders rejected W1's write at 1612 ms because its fencing token 33 is older than 34, with which W2 had written at 1150 ms$/,
    );
  });

  test("a client paused before its critical section enters second", () => {
    const run = s01Result({ fenced: true });
    const events = run.events
      .filter((event) => event.kind !== "write-judged" || event.worker === "W2")
      .map((event) =>
        event.kind === "section-entered" && event.worker === "W1" ? { ...event, atMs: 1611 } : event,
      )
      .toSorted((left, right) => left.atMs - right.atMs)
      .map((event, seq) => ({ ...event, seq }));
    const checkers = checkerResults({ actual: invalid("both inside", { fromMs: 1611, toMs: 1613 }) });

    expect(explainRun({ ...run, events, checkers })).toEqual(
      mentioning(
        "W1 entered",
        "orders",
        "1611 ms",
        "W2",
        "W1",
        "paused",
        "10 ms",
        "1610 ms",
        "lease",
        "988 ms",
      ),
    );
  });

  test("explains a rejected write even without a violation", () => {
    const run = { ...s01Result({ fenced: true }), checkers: checkerResults() };

    expect(explainRun(run)).toMatch(/^orders rejected W1's write/);
  });

  test("an unexpected violation comes before an expected one", () => {
    const run = s14Result();
    const hygiene = checkerResults({ hygiene: invalid("W2 deleted W1's key on A at 700 ms") });
    const checkers = run.checkers.map((result) =>
      result.checker === "hygiene" ? hygiene.find(({ checker }) => checker === "hygiene")! : result,
    );

    expect(explainRun({ ...run, checkers })).toBe("W2 deleted W1's key on A at 700 ms");
  });

  test("falls back to the checker's evidence", () => {
    const checkers = checkerResults({ declared: invalid("W3/1 and W4/1 overlap") });

    expect(explainRun(runResult({ checkers }))).toBe("W3/1 and W4/1 overlap");
    expect(explainRun(runResult({ checkers, header: undefined }))).toBe("W3/1 and W4/1 overlap");
  });

  test("an invalid grant is not described as an overlap", () => {
    const late = invalid("W1 was granted too late", { fromMs: 200, toMs: 200, seqs: [20] });

    expect(explainRun({ ...s14Result(), checkers: checkerResults({ declared: late }) })).toBe(
      "W1 was granted too late",
    );
  });

  test("an uneventful run has no explanation", () => {
    expect(explainRun(runResult())).toBeUndefined();
  });
});
