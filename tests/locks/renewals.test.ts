/** A correct lock that renews itself gets no finding and no needless advice. */
import { expect, test } from "vitest";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { planFrom } from "../../harness/modes/explore/schedules/generate-schedule.ts";
import { renewalDrafts } from "../../harness/modes/explore/schedules/renewal-drafts.ts";
import { safeguardProbes } from "../../harness/modes/explore/schedules/safeguard-probes.ts";
import { useRenewingLocks } from "./modules.fixture.ts";

const moduleOf = useRenewingLocks();
const DRAFTS = renewalDrafts(3);

const check = (lock: string, schedule: string) =>
  checkSchedule(planFrom(DRAFTS.get(schedule)!, "1", { allow: [], strategy: moduleOf(lock) }));

test.each(["none", "none+signal", "none+deadline"])(
  "the correct lock %s passes every schedule",
  { tags: "extended" },
  (lock) => {
    expect([...DRAFTS.keys()].filter((schedule) => check(lock, schedule).finding !== undefined)).toEqual([]);
  },
);

test.each([
  ["long-timeout", []],
  ["no-timeout", ["unbounded-wait"]],
])("only a lock without a timeout is told to add one (%s)", (lock, codes) => {
  const { plan } = safeguardProbes({ strategy: moduleOf(lock), seed: "1" }).find((probe) =>
    probe.codes.includes("unbounded-wait"),
  )!;
  const { causes } = checkSchedule(plan, "safeguard");

  expect(causes.filter(({ isProven }) => isProven).map(({ code }) => code)).toEqual(codes);
});
