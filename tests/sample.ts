/**
 * CI must end within 30 minutes on two cores, so the extended suite runs only some of the slow cases of each kind.
 * `npm run test:release` runs them all, and so does a plain `vitest run FILE`.
 */
import { test } from "vitest";
import { selectedSuite } from "./suites.ts";

export const IS_SAMPLED = selectedSuite() === "extended";

/** In the extended suite, `count` evenly spaced rows, beginning with the first. Otherwise all rows. */
export function sample<const Rows extends readonly unknown[]>(
  count: number,
  rows: Rows,
): readonly Rows[number][] {
  if (!IS_SAMPLED || rows.length <= count) return rows;
  return Array.from({ length: count }, (_, at) => rows[Math.floor((at * rows.length) / count)]);
}

/** A test that the extended suite leaves out. */
export const releaseTest = (IS_SAMPLED ? () => undefined : test) as typeof test;
