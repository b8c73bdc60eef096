import { expect, test } from "vitest";
import type { Parameters } from "../evaluation.ts";
import type { Cell } from "../pricing/cell.ts";
import { proportion } from "../pricing/statistics.ts";
import { candidates, EXAMPLE, resultOf } from "../shipped-run.fixture.ts";
import { sideBySideOf } from "./side-by-side.ts";

const shown = (changes: Partial<Parameters> = {}) => sideBySideOf(candidates, { ...EXAMPLE, ...changes })!;
const rows = ({ risks }: ReturnType<typeof shown>) =>
  Object.fromEntries(risks.map(([label, ...cells]) => [label, cells.map(({ short }) => short)]));
const withFive = (fault: string, changes: Partial<Cell>) => {
  const five = resultOf("redlock-5");
  const cells = five.cells.map((cell) => (cell.fault === fault ? { ...cell, ...changes } : cell));
  return sideBySideOf([resultOf("replicated"), { ...five, cells }], EXAMPLE)!;
};

test.each([
  [50, "more"],
  [50_000, "less"],
])("at %d a minute, five servers cost %s by the difference in the table", (costPerMinuteDown, word) => {
  const { figures, summary } = shown({ costPerMinuteDown });
  const [, , replica, , five] = figures[1]!.map((text) => Number(text.replaceAll(",", "")));

  expect(summary.replaceAll(",", "")).toContain(
    `cost ${Math.abs(five! - replica!)} a year ${word} and save 2 min`,
  );
  expect(summary).toMatch(/A clock jump or a paused holder can still break them\.$/);
});

test("servers that the team runs keep their price", () => {
  expect(shown({ alreadyRuns: ["redlock-5"] })).toEqual(shown());
});

test("Redlock has restart protection on three and five servers, and each mechanism has one row", () => {
  const count = (name: string) =>
    `${resultOf(name).cells.find(({ fault }) => fault === "clock-jump")!.doubleHolders.count} of 10`;

  expect(shown().setUps.slice(2)).toEqual([resultOf("redlock-3").title, resultOf("redlock-5").title]);
  expect(rows(shown())).toEqual({
    "a server loses its data": ["timed", "timed", "no", "no"],
    "a failover": ["no", "timed", "no", "no"],
    "a clock jump": [count("single"), count("replicated"), "timed", "timed"],
    "a paused holder": ["10 of 10", "10 of 10", "10 of 10", "10 of 10"],
  });
});

test("five servers get no credit for an undecided fault", () => {
  const table = withFive("power-loss", { safety: "undecided" });

  expect(rows(table)["a server loses its data"]).toEqual(["timed", "?"]);
  expect(table.summary).not.toContain("lost data");
});

test("any other fault that gives two holders gets a row", () => {
  const table = withFive("slow-network", { safety: "two-holders", doubleHolders: proportion(2, 10) });

  expect(rows(table)["a slow network"]).toEqual(["no", "2 of 10"]);
});

test("without a random trial, a cell does not say that only timing breaks it", () => {
  expect(rows(withFive("clock-jump", { doubleHolders: proportion(0, 0) }))["a clock jump"]![1]).toBe("yes");
});

test("the stop after a joint restart follows the team's TTL", () => {
  expect(shown().caveat).toMatch(/independent crashes\. .* 30 s \(our default\)\.$/);
  expect(shown({ pricedFor: { ttlMs: 600_000, holdMs: 100 } }).caveat).toMatch(/10 min\.$/);
});
