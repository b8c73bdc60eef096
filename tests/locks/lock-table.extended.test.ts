/** Each row of the table of test locks, with its one schedule. */
import { describe, expect, test } from "vitest";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { unrecordedClaims } from "../verdict/recorded-claims.fixture.ts";
import { type FaultyLock, LOCK_TABLE } from "./lock-table.fixture.ts";
import { useLocks } from "./modules.fixture.ts";
import { checkWithLines, lineOf, planOf } from "./search.fixture.ts";

const moduleOf = useLocks();
const NAMES = Object.keys(LOCK_TABLE) as FaultyLock[];

describe.each(NAMES)("%s", (name) => {
  const row = LOCK_TABLE[name];
  const { cause: code, says = /./, fix = /^/ } = row;

  test(`is blamed for ${code} and nothing else, at its line`, () => {
    const { causes, history } = checkWithLines(planOf(moduleOf(name), row));

    expect(causes).toMatchObject([
      { code, severity: "bug", cause: expect.stringMatching(says), fix: expect.stringMatching(fix) },
    ]);
    expect(unrecordedClaims(history, causes)).toEqual([]);
    expect(lineOf(causes[0])).toEqual(row.line && expect.stringContaining(row.line));
  });

  test("has a twin that passes the same schedule", () => {
    // Rows with one twin share its module, which then loads only once.
    const first = NAMES.find((other) => LOCK_TABLE[other].twin === row.twin)!;

    expect(checkSchedule(planOf(moduleOf(first, "twin"), row)).finding).toBeUndefined();
  });
});

// With READONLY in place of BUSY, the lock is found under most seeds too. So the row's one seed does not guard the reply.
test("renewal-busy finds a ticker that takes errors for votes, whatever the seed", () => {
  const name = "ticker-takes-errors-for-votes";
  const plan = planOf(moduleOf(name), LOCK_TABLE[name]);
  const isMissed = (seed: string): boolean => checkSchedule({ ...plan, seed }).causes.length === 0;

  expect(Array.from("12345678").filter(isMissed)).toEqual([]);
});
