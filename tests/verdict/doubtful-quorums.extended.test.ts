/** Random schedules rarely show these bugs of a lock on several nodes, so each has a systematic schedule. */
import { expect, test } from "vitest";
import { checkIndex } from "../../harness/modes/explore/schedules/search-schedule.ts";
import type { Bug } from "./faulty-lock.fixture.ts";
import { useFaultyModules } from "./faulty-modules.fixture.ts";

const SEARCH = { seed: "1", allow: [], faultsMax: 6, schedules: 1000, severalResources: true } as const;
const moduleWith = useFaultyModules();

test.each<[Bug, string, number]>([
  ["no-validity-check", "expired-grant", 38],
  ["visible-quorum", "minority-grant", 39],
  ["any-extend", "minority-extension", 40],
  ["sweep-won-round", "live-key-deleted", 41],
  ["drift-zero", "lease-outlives-keys", 42],
])("%s is found as %s, and the correct lock passes", (bug, code, index) => {
  const check = (name: Bug) => checkIndex(index, { ...SEARCH, strategy: moduleWith(name) });

  expect(check(bug).causes).toContainEqual(expect.objectContaining({ code }));
  expect(check("none").finding).toBeUndefined();
});
