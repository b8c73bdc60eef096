/** The diagnosis over the whole catalogue, where the true cause of each run is known. */
import { beforeAll, expect, test } from "vitest";
import { createSimulatedBackend } from "../../harness/execution/simulation/engine/simulated-run.ts";
import { foundFrom } from "../../harness/modes/explore/output/explore-report.ts";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { foundLines } from "../../harness/modes/explore/output/explore-text.ts";
import { counterexampleFrom, describeFailure } from "../../harness/modes/explore/shrinking/counterexample.ts";
import type { HistoryEvent } from "../../harness/model/history/event.ts";
import { diagnoseRun } from "../../harness/verdict/findings.ts";
import type { RunResult } from "../../harness/verdict/run-result.ts";
import { runLab } from "../../harness/runner/run-lab.ts";
import { diagnose } from "../../harness/verdict/causes/diagnosis.ts";
import { CAUSES } from "../../harness/verdict/causes/cause-table.ts";
import { SCENARIOS } from "../../scenarios/index.ts";
import { unrecordedClaims } from "./recorded-claims.fixture.ts";

let runs: readonly RunResult[] = [];

beforeAll(async () => {
  const all = await runLab({
    scenarios: SCENARIOS,
    named: false,
    variants: [],
    backend: createSimulatedBackend(),
    overrides: {},
    repeat: 1,
    concurrency: 1,
    seed: "1",
    signal: new AbortController().signal,
    onProgress: () => undefined,
  });
  runs = all.filter(({ header }) => header !== undefined);
});

const runOf = (name: string) => runs.find(({ scenario, variant }) => `${scenario} ${variant}` === name)!;

/** @param hidden a field that the workers do not report. */
function codesOf({ header, events }: RunResult, ...hidden: readonly string[]) {
  const reported = events.map((event) =>
    "worker" in event
      ? (Object.fromEntries(Object.entries(event).filter(([name]) => !hidden.includes(name))) as HistoryEvent)
      : event,
  );
  return diagnose({ header: header!, events: reported }).map(({ code }) => code);
}

test.each([
  ["S01 plain", ["holder-paused"]],
  ["S01 fenced", []],
  ["S05 plain", ["late-write"]],
  ["S07 plain", ["clock-jump"]],
  ["S07 quorum-4", []],
  ["S10 plain", ["clock-drift"]],
  ["S14 plain", ["restarted-empty"]],
  ["S14 guarded", []],
  ["S37 plain", ["failover"]],
  ["S44 plain", ["key-removed"]],
  ["S45 deleted", []],
])("%s: %j", (name, codes) => {
  expect(codesOf(runOf(name))).toEqual(codes);
});

test.each([[[]], [["votes"]]])(
  "a correct client that hides %j is blamed only for a wrong node list",
  (hidden) => {
    const blamed = runs
      .filter(({ plan }) => !plan!.strategy.startsWith("mutant:"))
      .flatMap((run) =>
        codesOf(run, ...hidden)
          .filter((code) => CAUSES[code].kind !== "limit")
          .map((code) => `${run.scenario} ${code}`),
      );

    expect(new Set(blamed)).toEqual(new Set(["S49 minority-grant", "S67 minority-grant"]));
  },
);

test("every command, reply and call that a cause names is in the history", () => {
  const diagnosed = runs.map((run) => ({ run, causes: diagnoseRun(run) }));

  expect(diagnosed.flatMap(({ causes }) => causes).length).toBeGreaterThan(50);
  expect(diagnosed.flatMap(({ run, causes }) => unrecordedClaims(run, causes))).toEqual([]);
});

test("a hidden owner value is inferred from the keys", () => {
  expect(codesOf(runOf("S48 visible-quorum"), "votes", "value")).toEqual(["minority-grant"]);
});

test("no cause is named without the facts that show it", () => {
  expect(codesOf(runOf("S29 start-after-quorum"), "deadlineMs")).toEqual([]);
});

test("a counterexample carries its diagnosis", () => {
  const counterexample = counterexampleFrom(runOf("S25 plain-del").plan!, { allow: [] })!;
  const found = foundFrom(0, counterexample, { folder: "found", replay: "replay" });

  expect(found.diagnoses).toMatchObject([{ code: "unchecked-delete" }]);
  expect(foundLines(found, { subject: "It", isVerbose: false }).join(" ")).toContain(
    CAUSES["unchecked-delete"].fix,
  );
});

test("a missing safeguard is not given as the cause of a liveness bug", () => {
  const run = runs.find((one) => codesOf(one).join() === "late-write")!;
  const checked = checkSchedule(run.plan!);
  const evidence = { code: "no-recovery", sentence: "", fromMs: 0, toMs: 0, seqs: [] };
  const codesFor = (kind: "late" | "unsafe") => {
    const failure = describeFailure(
      { plan: run.plan!, checked, triesCount: 0 },
      { kind, checker: "recovery", evidence },
      { allow: [] },
    );
    return foundFrom(0, failure, { folder: "found", replay: "replay" }).diagnoses?.map(({ code }) => code);
  };

  expect(codesFor("unsafe")).toContain("late-write");
  expect(codesFor("late")).toEqual([]);
});
