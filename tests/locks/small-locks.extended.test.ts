/** Probes, scenarios and stored schedules on locks that report neither their deadline nor their owner value. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { createSimulatedBackend } from "../../harness/execution/simulation/whole-stack/whole-stack.ts";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { generateSchedule } from "../../harness/modes/explore/schedules/generate-schedule.ts";
import { safeguardProbes } from "../../harness/modes/explore/schedules/safeguard-probes.ts";
import type { History } from "../../harness/model/history/history.ts";
import { planFromJson } from "../../harness/model/plan/plan-from-json.ts";
import { holdsOf } from "../../harness/evidence/leases/holds.ts";
import { withoutSymptoms } from "../../harness/verdict/causes/cause.ts";
import { diagnoseRun } from "../../harness/verdict/findings.ts";
import { checkRun } from "../../harness/verdict/check-run.ts";
import { runLab } from "../../harness/runner/run-lab.ts";
import { SCENARIOS } from "../../scenarios/index.ts";
import { type LockName, useLocks } from "./modules.fixture.ts";
import { sample } from "../sample.ts";

const SCHEDULE_COUNT = 60;
const moduleOf = useLocks();

const optionsFor = (name: LockName) => ({
  seed: "1",
  allow: [],
  faultsMax: 6,
  strategy: moduleOf(name),
  ...(!name.endsWith("quorum") && { nodeCount: 1 as const }),
});

/** Schedules of an earlier generator, which once gave a wrong verdict. */
const STORED: Record<string, object> = JSON.parse(
  readFileSync(new URL("stored-schedules.json", import.meta.url), "utf8"),
);

const storedSchedule = (name: LockName, seed: string, index: number) =>
  planFromJson({ ...STORED[`${seed}/${index}`], strategy: moduleOf(name) }, "stored-schedules.json");

async function runScenario(name: LockName, id: string, variant: string) {
  const [result] = await runLab({
    scenarios: SCENARIOS.filter((scenario) => scenario.id === id),
    named: true,
    variants: [variant],
    backend: createSimulatedBackend(),
    overrides: {},
    strategy: moduleOf(name),
    failOn: "bug",
    repeat: 1,
    concurrency: 1,
    seed: "1",
    signal: new AbortController().signal,
    onProgress: () => undefined,
  });
  return result;
}

test.each<[LockName, string[]]>([
  ["plain", ["restarted-empty", "holder-paused", "expired-grant", "unbounded-wait"]],
  ["sorted-set", ["restarted-empty", "holder-paused", "unbounded-wait"]],
  ["slow-extension", ["restarted-empty", "holder-paused", "unbounded-wait"]],
])("the probes find that %s lacks %j", (name, codes) => {
  const missing = safeguardProbes(optionsFor(name)).flatMap((probe) =>
    checkSchedule(probe.plan, "safeguard").causes.filter(({ code }) =>
      probe.codes.some((sought) => sought === code),
    ),
  );

  expect(missing).toMatchObject(codes.map((code) => ({ code, severity: "safeguard" })));
});

test.each<[LockName, string, string]>([
  ["patient-quorum", "S13", "plain"],
  ["three-round-patient-quorum", "S29", "plain"],
  ["three-round-patient-quorum", "S35", "redlock"],
  ["patient-quorum", "S61", "plain"],
  ["counted-owner", "S37", "plain"],
])("the correct lock %s gets a verdict in %s %s, and it is no bug", async (name, id, variant) => {
  const result = await runScenario(name, id, variant);

  expect(result?.outcome, result?.reason).toBe("matched");
});

test.each<[LockName, string, string, number]>([
  ["atomic-token", "loses its counter while a reply is in flight", "s11", 829],
  ["rounded-up", "loses a key that outlives a delayed restart", "s18", 187],
  ["counted-owner", "repeats an owner value after a delayed restart", "z9", 700],
  ["absolute-expiry", "grants two callers keys that have already expired", "d26", 0],
])("the correct lock %s has no finding when it %s", (name, _situation, seed, index) => {
  expect(checkSchedule(storedSchedule(name, seed, index)).causes).toEqual([]);
});

test.each([
  ["a delayed restart", 721],
  ["a restart that keeps the key", 248],
])("a constant owner value does not make %s a second bug", (_fault, index) => {
  const plan = storedSchedule("constant-value", "f1", index);

  expect(checkSchedule(plan).causes.map(({ code }) => code)).not.toContain("restarted-empty");
});

test.each(["shared-owner", "constant-value"])("%s is listed without its consequences", (root) => {
  const causes = [root, "unprotected-lease", "live-key-deleted"].map((code) => ({
    code,
    severity: "bug" as const,
  }));

  expect(withoutSymptoms(causes)).toEqual([{ code: root, severity: "bug" }]);
});

test.each<LockName>(["seconds-as-ms", "no-release"])("%s is detected as a single-server lock", (name) => {
  const options = { seed: "1", allow: [], faultsMax: 6, strategy: moduleOf(name) };

  expect(() => checkSchedule(generateSchedule(0, options))).toThrow("--nodes 1");
});

test("S29 delays the renewals of a lock that does not notice its expiry", async () => {
  const result = await runScenario("trusting-watchdog", "S29", "plain");

  expect(diagnoseRun(result!).map(({ code }) => code)).toContain("unnoticed-expiry");
});

test.each([
  ["bug", true],
  ["safeguard", false],
] as const)("with --fail-on %s, an unknown speed of recovery is acceptable: %s", (failOn, met) => {
  const plan = generateSchedule(0, optionsFor("quorum"));
  const { history } = checkSchedule(plan);
  const observed = { recovery: { kind: "unknown", reason: "no worker tried" } } as const;

  expect(
    checkRun({ history, plan, failOn, observed, expect: { recovery: "valid" } }).checkers,
  ).toContainEqual(expect.objectContaining({ checker: "recovery", met }));
});

describe.each<LockName>(sample(["quorum"], ["quorum", "endless-retry", "plain-del"]))(
  "without the senders of %s's commands",
  (name) => {
    /** As real servers record it. */
    const anonymous = ({ header, events }: History): History => ({
      header: { ...header, nodeStampUncertaintyMs: 2 },
      events: events.map((event) =>
        "by" in event ? { ...event, owner: undefined as never, by: undefined as never } : event,
      ),
    });

    test("an inferred owner is never wrong, and rarely unknown", () => {
      const options = optionsFor(name);
      const pairs = Array.from(
        { length: SCHEDULE_COUNT },
        (_, index) => checkSchedule(generateSchedule(index, options)).history,
      ).flatMap((history) => {
        const truth = holdsOf(history).map(({ value }) => value);
        return holdsOf(anonymous(history)).map(({ value }, at) => ({
          seed: history.header.seed,
          value,
          truth: truth[at],
        }));
      });
      const known = pairs.filter(({ value }) => value !== undefined);

      expect(known.filter(({ value, truth }) => value !== truth)).toEqual([]);
      expect(known.length / pairs.length).toBeGreaterThan(0.97);
    });
  },
);
