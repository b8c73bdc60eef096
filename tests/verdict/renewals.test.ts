/** Each mistake of an acquire is also found in a renewal, whether the lock has a deadline or a signal. */
import { expect, test } from "vitest";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { planFrom } from "../../harness/modes/explore/schedules/generate-schedule.ts";
import { renewalDrafts } from "../../harness/modes/explore/schedules/renewal-drafts.ts";
import { safeguardProbes } from "../../harness/modes/explore/schedules/safeguard-probes.ts";
import { useRenewingLocks } from "./faulty-modules.fixture.ts";

const moduleOf = useRenewingLocks();
const DRAFTS = renewalDrafts(3);

const check = (lock: string, schedule: string) =>
  checkSchedule(planFrom(DRAFTS.get(schedule)!, "1", { allow: [], strategy: moduleOf(lock) }));
const codesOf = (lock: string, schedule: string) => check(lock, schedule).causes.map(({ code }) => code);

test.each([
  ["error-is-vote", "renewal-cut-off", "minority-extension"],
  ["any-vote", "renewal-bare-quorum", "minority-extension"],
  ["refusal-is-vote", "renewal-missing-keys", "minority-extension"],
  ["from-reply", "renewal-slow-replies", "validity-from-replies"],
  ["short-expiry", "renewal-slow-replies", "lease-outlives-keys"],
])("%s shows in %s", { tags: "extended" }, (bug, schedule, code) => {
  expect(codesOf(`${bug}+deadline`, schedule)).toEqual([code]);
  expect(codesOf(`${bug}+signal`, schedule)).toEqual(["unnoticed-expiry"]);
});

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
