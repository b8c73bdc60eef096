import { expect, test } from "vitest";
import { SCENARIOS } from "../../../scenarios/index.ts";
import { createSimulatedBackend, simulate } from "../../execution/simulation/engine/simulated-run.ts";
import { type At, historyOf, hold } from "../../model/history/history.fixture.ts";
import type { History } from "../../model/history/history.ts";
import { at } from "../../model/plan/builders.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import type { RunResult } from "../run-result.ts";
import { checkRun } from "../check-run.ts";
import { runLab } from "../../runner/run-lab.ts";
import { diagnose } from "./diagnosis.ts";

const runs = await runLab({
  scenarios: SCENARIOS,
  named: false,
  variants: [],
  overrides: {},
  repeat: 1,
  concurrency: 1,
  seed: "1",
  backend: createSimulatedBackend(),
  signal: new AbortController().signal,
  onProgress: () => undefined,
});
const nameOf = ({ scenario, variant }: RunResult) => `${scenario} ${variant}`;
const runOf = (name: string) => runs.find((run) => nameOf(run) === name)!;
const allEvidence = ({ checkers }: Pick<RunResult, "checkers">) =>
  checkers.flatMap(({ verdict }) => (verdict.kind === "invalid" ? verdict.evidence : []));
const kindsOf = (run: Pick<RunResult, "checkers">) =>
  Object.fromEntries(allEvidence(run).map(({ code, severity }) => [code!, severity] as const));
const hasBug = (run: RunResult) => allEvidence(run).some(({ severity }) => severity === "bug");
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

test("a correct client shows no bug, except a node list mismatch that no guard can detect", () => {
  expect(runs.filter((run) => !isMutant(run) && hasBug(run)).map(nameOf)).toEqual(["S67 unseen"]);
});

test("a mutant shows a bug, unless the fault exceeds what any client survives", () => {
  const others = runs.filter((run) => isMutant(run) && !hasBug(run) && allEvidence(run).length > 0);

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

test("a fault that cannot explain the loss does not excuse a restart guard", () => {
  const plan = runOf("S14 plain").plan!;
  const { header, events } = simulate(plan);
  const jump = { id: "late", when: at(9_000), fault: { kind: "jump-clock", node: "C", byMs: 1 } } as const;
  const history: History = { header: { ...header, claimsRestartGuard: true }, events };

  expect(kindsOf(checkRun({ history, plan: { ...plan, faults: [...plan.faults, jump] } }))).toMatchObject({
    "lease-overlap": "bug",
  });
});

test.each([
  ["none", "safeguard"],
  ["aof-always", "bug"],
] as const)(
  "a foreign lock's token that repeats across a restart with persistence %s is a %s",
  (persistence, kind) => {
    const stored = runOf("S14 plain").plan!;
    const { header, events } = simulate(stored);
    const tokens = events.map((event) =>
      event.kind === "acquire-granted" ? { ...event, fencingToken: "1" } : event,
    );
    const plan = { ...stored, strategy: "./lock.mjs", settings: { ...stored.settings, persistence } };

    expect(kindsOf(checkRun({ history: { header, events: tokens }, plan }))).toMatchObject({
      "repeated-token": kind,
    });
  },
);

test.each([
  ["outlives its lease", "limit", { deadline: 100 }],
  ["releases before it leaves", "bug", { release: 100 }],
])("without node events, a holder that %s shows a %s", (_name, kind, ending) => {
  const section = (id: string, from: number, to: number): At[] => [
    [from, { kind: "section-entered", worker: id.slice(0, 2), hold: id }],
    [to, { kind: "section-left", worker: id.slice(0, 2), hold: id }],
  ];
  const events = [
    ...hold("W1/1", { at: 10, ...ending }),
    ...section("W1/1", 20, 400),
    ...hold("W2/1", { at: 200, release: 310 }),
    ...section("W2/1", 210, 300),
  ].filter(([, event]) => !("node" in event));

  expect(kindsOf(checkRun({ history: historyOf(events) }))).toEqual({ "section-overlap": kind });
});
