import { expect, test } from "vitest";
import type { Parameters } from "../evaluation.ts";
import { candidates, EXAMPLE, resultOf } from "../shipped-run.fixture.ts";
import { sideBySideOf } from "./side-by-side.ts";

const shown = (changes: Partial<Parameters> = {}) => sideBySideOf(candidates, { ...EXAMPLE, ...changes })!;
const risk = (label: string, changes?: Partial<Parameters>) =>
  shown(changes)
    .risks.find(([labels]) => labels.split(", ").includes(label))
    ?.slice(1)
    .join(" ");

test.each([
  [50, "more"],
  [50_000, "less"],
])("at %d a minute, five servers cost %s by the difference in the table", (costPerMinuteDown, word) => {
  const { figures, summary } = shown({ costPerMinuteDown });
  const [, , replica, , five] = figures[2]!.map((text) => Number(text.replaceAll(",", "")));

  expect(summary.replaceAll(",", "")).toContain(
    `cost ${Math.abs(five! - replica!)} ${word} a year in all save 2 min`,
  );
  expect(summary).toMatch(/they do not stop a clock jump or paused holder\.$/);
});

test("servers that the team runs keep their price", () => {
  expect(shown({ alreadyRuns: ["redlock-5"] })).toEqual(shown());
});

test("a fault has the label and the result of its column in the matrix", () => {
  expect(risk("partition")).toBeUndefined();
  expect(risk("isolated server")).toBe("no yes no no");
  expect(risk("empty restart")).toBe("yes yes yes no");
});

test("the team's failover and repair times decide whether a crash gives two holders", () => {
  expect([risk("server crash"), risk("planned failover")]).toEqual([undefined, "no yes no no"]);
  expect(risk("server crash", { failoverMs: 1000 })).toBe("no yes no no");
  expect(risk("server crash", { repairMs: 1000 })).toBe("yes yes yes no");
});

test("five servers get no credit for an undecided fault", () => {
  const five = resultOf("redlock-5");
  const cells = five.cells.map((cell) =>
    cell.fault === "power-loss" ? { ...cell, safety: "undecided" as const } : cell,
  );
  const { risks, summary } = sideBySideOf([resultOf("replicated"), { ...five, cells }], EXAMPLE)!;

  expect(risks).toContainEqual(["power loss", "yes", "?"]);
  expect(summary).not.toContain("power loss");
});
