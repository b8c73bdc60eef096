import { expect, test } from "vitest";
import { SCENARIOS } from "../../scenarios/index.ts";
import { createSimulatedBackend, simulate } from "../backends/simulated/simulated-run.ts";
import type { History } from "../model/history/history.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";
import type { RunResult } from "../report/run-result.ts";
import { checkRun } from "../runner/check-run.ts";
import { runLab } from "../runner/run-lab.ts";
import { diagnose } from "./redis/checkers/diagnosis.ts";

const runs = await runLab({
  ...{
    scenarios: SCENARIOS,
    named: false,
    variants: [],
    overrides: {},
    repeat: 1,
    concurrency: 1,
    seed: "1",
  },
  backend: createSimulatedBackend(),
  signal: new AbortController().signal,
  onProgress: () => undefined,
});
const nameOf = ({ scenario, variant }: RunResult) => `${scenario} ${variant}`;
const runOf = (name: string) => runs.find((run) => nameOf(run) === name)!;
const evidenceOf = ({ checkers }: Pick<RunResult, "checkers">) =>
  checkers.flatMap(({ verdict }) => (verdict.kind === "invalid" ? verdict.evidence : []));
const kindsOf = (run: Pick<RunResult, "checkers">) =>
  Object.fromEntries(evidenceOf(run).map(({ code, severity }) => [code, severity]));
const hasBug = (run: RunResult) => evidenceOf(run).some(({ severity }) => severity === "bug");
const isMutant = ({ plan }: RunResult) => plan!.strategy.startsWith("mutant:");

test.each([
  ["S01 plain", { "section-overlap": "limit", "stale-write": "safeguard" }],
  ["S07 fenced", { "lease-overlap": "limit", "unprotected-lease": "limit" }],
  ["S09 majority", { "late-recovery": "limit" }],
  ["S14 plain", { "lease-overlap": "safeguard" }],
  ["S25 plain-del", { "foreign-change": "bug", "lease-overlap": "bug", "stale-write": "bug" }],
  ["S38 plain", { "repeated-token": "safeguard" }],
  ["S41 plain", { "lost-update": "safeguard" }],
  ["S45 guarded-deleted", { "foreign-change": "limit", "lease-overlap": "limit" }],
  ["S62 uptime", { "lease-overlap": "bug" }],
])("%s gives %j", (name, kinds) => {
  expect(kindsOf(runOf(name))).toMatchObject(kinds);
});

test("a correct client shows no bug, except with a node list that no guard can see", () => {
  expect(runs.filter((run) => !isMutant(run) && hasBug(run)).map(nameOf)).toEqual(["S67 unseen"]);
});

test("a mutant shows a bug, unless the fault exceeds what any client survives", () => {
  const others = runs.filter((run) => isMutant(run) && !hasBug(run) && evidenceOf(run).length > 0);

  expect(others.map(nameOf)).toEqual(["S04 running-clock", "S11 drift-zero"]);
});

test("an empty restart is a bug of a lock that claims a restart guard, with or without a plan", () => {
  const plan = runOf("S14 plain").plan!;
  const { header, events } = simulate(plan);
  const history: History = { header: { ...header, claimsRestartGuard: true }, events };

  for (const known of [plan, undefined] satisfies (RunPlan | undefined)[]) {
    expect(kindsOf(checkRun({ history, plan: known }))).toMatchObject({ "lease-overlap": "bug" });
    expect(diagnose(history, known)[0]).toMatchObject({
      code: "restarted-empty",
      kind: "limit",
      severity: "bug",
    });
  }
});
