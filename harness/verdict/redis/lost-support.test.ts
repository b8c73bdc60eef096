import { describe, expect, test } from "vitest";
import { mentioning } from "../../../src/message-facts.fixture.ts";
import { historyOf, hold } from "../../model/history/history.fixture.ts";
import { holdsOf } from "../../evidence/leases/holds.ts";
import type { KeyLife, LifeEnd } from "../../evidence/keys/key-life.ts";
import { explainLostSupport } from "./lost-support.ts";

const holds = holdsOf(historyOf([...hold("W1/1", { at: 5 }), ...hold("W2/1", { at: 105 })]));

function sentenceFor(lives: readonly KeyLife[], atMs = 200, backMs = 120): string {
  const [subject] = holds;
  if (subject === undefined) throw new Error("no hold");
  const outages = [{ node: "C", kind: "killed", fromMs: 50, toMs: backMs, seqs: [] }] as const;
  return explainLostSupport({ node: "C", hold: subject, atMs }, { lives, outages, holds }).sentence;
}

const life = (end: LifeEnd, toMs = 100): KeyLife => ({
  node: "C",
  resource: "orders",
  value: "v-W1/1",
  fromMs: 2,
  toMs,
  end,
  seqs: [1],
});

describe("explainLostSupport", () => {
  test.each<readonly [LifeEnd, string]>([
    [{ kind: "expired" }, mentioning("C", "expired", 100)],
    [{ kind: "still-there" }, mentioning("C", "expired", 100)],
    [{ kind: "expired-by-jump", byMs: 2000 }, mentioning("C", 100, "clock jumped", "2000 ms")],
    [{ kind: "expired-by-rate", rate: 1.05 }, mentioning("C", 100, "clock", 1.05, "rate")],
    [{ kind: "flushed" }, mentioning("C", 100, "flushed")],
    [{ kind: "evicted" }, mentioning("C", 100, "evicted")],
    [{ kind: "deleted", claimedValue: undefined }, mentioning("C", "deleted", 100, "without a value check")],
    [{ kind: "deleted", claimedValue: "v-W1/1" }, mentioning("C", "deleted", 100, "its owner")],
    [{ kind: "deleted", claimedValue: "v-W2/1" }, mentioning("C", "deleted", 100, "W2/1")],
    [
      { kind: "overwritten", byValue: "other", remainingMs: 900 },
      mentioning("C", "overwritten", 100, "other"),
    ],
    [{ kind: "node-down", cause: "killed" }, mentioning("C", "killed", 100)],
  ])("%j", (end, sentence) => {
    expect(sentenceFor([life(end)])).toEqual(sentence);
  });

  test("a node that came back empty", () => {
    expect(sentenceFor([life({ kind: "node-down", cause: "power-loss" }, 50)])).toEqual(
      mentioning("C", "power", 50, "without", 120),
    );
  });

  test("a node that was replaced in the same instant", () => {
    expect(sentenceFor([life({ kind: "node-down", cause: "killed" }, 50)], 200, 50)).toEqual(
      mentioning("replaced C", 50, "without"),
    );
  });

  test("a node that never had the key, or only later", () => {
    expect(sentenceFor([])).toBe("C never had the key");
    expect(sentenceFor([{ ...life({ kind: "expired" }, 500), fromMs: 300 }])).toBe(
      "C got the key only at 300 ms",
    );
  });

  test("explains the key's last life on the node", () => {
    expect(
      sentenceFor([
        life({ kind: "flushed" }, 50),
        life({ kind: "evicted" }, 80),
        life({ kind: "expired" }, 900),
      ]),
    ).toEqual(mentioning("C", 80, "evicted"));
  });
});
