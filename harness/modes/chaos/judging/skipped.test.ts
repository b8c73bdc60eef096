import { expect, test } from "vitest";
import { concludeRuns } from "../../../report/conclusion.ts";
import { runResult } from "../../../verdict/run-result.fixture.ts";
import { Service } from "../observations.fixture.ts";
import type { ChaosSettings } from "../options.ts";
import { type Omissions, skippedExperiments } from "./skipped.ts";
import { evaluateChaos } from "./verdict.ts";

function skippedFor(omitted: Partial<Omissions>, instances = 3) {
  return skippedExperiments(
    {
      cuts: [],
      notRunOut: undefined,
      untestedHeartbeat: undefined,
      renewsTooSeldom: false,
      hasMissedRelease: false,
      ...omitted,
    },
    { settings: { instances } as ChaosSettings, commandWith: (changes) => JSON.stringify(changes) },
  );
}

function leaseOf(ttlMs: number) {
  const service = new Service();
  service.ttlMs = ttlMs;
  return service.set("one", 100).renew("one", 400).observe().leases[0];
}

function verdictLine(omitted: Partial<Omissions>): string {
  const run = { ...runResult(), ...evaluateChaos(new Service().record("field")) };
  const runs = [{ ...run, skippedExperiments: skippedFor(omitted) }];
  return concludeRuns({ runs, thresholds: [], exitCode: 0 }).reason;
}

test("the line of a pass names each experiment that did not run", () => {
  expect(verdictLine({ notRunOut: leaseOf(61_000), cuts: ["refuse"] })).toContain(
    "The lab did not test stepping down when a lease runs out, or work without the lock after a disconnect.",
  );
  expect(verdictLine({})).not.toContain("did not test");
});

test.each([
  [61_000, '{"faults":["partition"],"expireEarly":false}'],
  // Early expiry is automatic for this TTL, so no command would help.
  [301_000, undefined],
])("the command that tests stepping down at a TTL of %d ms is %s", (ttlMs, command) => {
  expect(skippedFor({ notRunOut: leaseOf(ttlMs) }).map((one) => one.command)).toEqual([command]);
});

test.each([
  [3, '{"faults":["partition"],"instances":4}'],
  [9, undefined],
])("the command that adds a bystander to %d instances is %s", (instances, command) => {
  expect(skippedFor({ cuts: ["lose"] }, instances).map((one) => one.command)).toEqual([command]);
});
