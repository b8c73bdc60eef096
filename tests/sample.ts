/**
 * CI must stay quick on two cores, so the extended suite runs only some of the slow cases of each kind.
 * `npm run test:release` runs them all, and so does a plain `vitest run FILE`.
 */
import { TestRunner, test } from "vitest";
import { selectedSuite } from "./suites.ts";

declare module "vitest" {
  interface TaskMeta {
    /** How many cases of this file only the release suite runs. tests/skip-reporter.ts prints their sum. */
    leftForRelease?: number;
  }
}

export const IS_SAMPLED = selectedSuite() === "extended";

/**
 * In the extended suite, the named rows. Otherwise all rows. A row is named by its first words: `"stops lines"` names
 * `["stops", "lines", 2]`. A name must fit exactly one row, so that renaming a row cannot drop it from CI.
 */
export function sample<const Rows extends readonly unknown[]>(
  names: readonly string[],
  rows: Rows,
): readonly Rows[number][] {
  const named = names.map((name) => {
    const exact = rows.filter((row) => textOf(row) === name);
    const fitting = exact.length > 0 ? exact : rows.filter((row) => textOf(row).startsWith(`${name} `));
    if (fitting.length === 1) return fitting[0];
    throw new Error(`"${name}" must name one of these rows:\n${rows.map(textOf).join("\n")}`);
  });
  if (!IS_SAMPLED) return rows;
  leaveForRelease(rows.length - named.length);
  return named;
}

function leaveForRelease(count: number): void {
  const { meta } = TestRunner.getCurrentSuite().file;
  meta.leftForRelease = (meta.leftForRelease ?? 0) + count;
}

function textOf(row: unknown): string {
  const cells: unknown[] = typeof row === "object" && row !== null ? Object.values(row) : [row];
  return cells.filter((cell) => typeof cell === "string" && cell !== "").join(" ");
}

/** A test that the extended suite leaves out. */
export const releaseTest = (IS_SAMPLED ? () => leaveForRelease(1) : test) as typeof test;
