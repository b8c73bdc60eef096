/** Literal plans, histories and answers for the runner's tests. */
import type { Backend, CompletedRun } from "../execution/backends/backend.ts";
import { type Checkers, VALID, type Verdict } from "../verdict/checker.ts";
import type { CheckerName } from "../model/checker-name.ts";
import type { EventBody, HistoryEvent } from "../model/history/event.ts";
import type { HistoryHeader } from "../model/history/history.ts";
import { at, planWorker } from "../model/plan/builders.ts";
import { DEFAULT_SETTINGS } from "../model/plan/lab-settings.ts";
import type { RunPlan, Precondition, Timeline } from "../model/plan/run-plan.ts";
import type { Scenario } from "../model/plan/scenario.ts";

export const HEADER: HistoryHeader = {
  version: 1,
  scenario: "S01",
  variant: "plain",
  backend: "fake",
  seed: "1",
  startedAt: "2026-01-01T00:00:00.000Z",
  nodes: ["A", "B", "C", "D", "E"],
  workers: ["W1"],
  quorum: 3,
  ttlMs: 1000,
  nodeTimeoutMs: 50,
  driftFactor: 0.01,
  retryCapMs: 200,
  fencing: false,
  nodeStampUncertaintyMs: 0,
  schedulingGraceMs: 0,
};

/** Events 10 ms apart. */
export const eventsOf = (...bodies: readonly EventBody[]): readonly HistoryEvent[] =>
  bodies.map((body, seq) => ({ ...body, seq, atMs: 10 * seq }));

export const grantedBy = (worker: string, ...nodes: readonly string[]): EventBody => ({
  kind: "acquire-granted",
  worker,
  call: `${worker}#1`,
  hold: `${worker}/1`,
  resource: "orders",
  value: "v",
  deadlineMs: 988,
  remainingMs: 980,
  votes: nodes.map((node) => ({ node, kind: "granted", roundTripMs: 1 })),
});

export function timelineWith(staging: readonly Precondition[] = []): Timeline {
  return {
    workers: [planWorker("W1", DEFAULT_SETTINGS, { startWhen: at(0) })],
    faults: [{ id: "jump", when: at(0), fault: { kind: "jump-clock", node: "C", byMs: 10 } }],
    staging,
    demands: { contention: false, events: [] },
    limitMs: 1000,
  };
}

export function scenarioWith(change: Partial<Scenario> = {}): Scenario {
  return {
    id: "S01",
    title: "A title",
    summary: "A summary.",
    story: () => timelineWith(),
    variants: [{ name: "plain", summary: "As it is told.", expect: {} }],
    ...change,
  };
}

export function planWith(staging: readonly Precondition[] = []): RunPlan {
  return {
    ...timelineWith(staging),
    version: 1,
    scenario: "S01",
    variant: "plain",
    seed: "1",
    nodes: HEADER.nodes,
    strategy: "redlock",
    settings: DEFAULT_SETTINGS,
  };
}

export const invalid = (sentence: string): Verdict => ({
  kind: "invalid",
  evidence: [{ sentence, fromMs: 1, toMs: 2, seqs: [0] }],
});

/** Checkers that pass unless overridden. */
export function checkersThatSay(verdicts: Partial<Record<CheckerName, Verdict>> = {}): Checkers {
  const saying = (name: CheckerName) => () => verdicts[name] ?? VALID;
  return {
    declared: saying("declared"),
    actual: saying("actual"),
    danger: saying("danger"),
    stale: saying("stale"),
    tokens: saying("tokens"),
    hygiene: saying("hygiene"),
    settling: saying("settling"),
    recovery: saying("recovery"),
    progress: saying("progress"),
    vacuity: saying("vacuity"),
  };
}

export interface FakeBackend extends Backend {
  /** The plans run so far. */
  readonly executed: readonly RunPlan[];
}

/** A backend that calls a function instead of servers. */
export function fakeBackend(
  play: (plan: RunPlan, count: number) => readonly HistoryEvent[] | Promise<readonly HistoryEvent[]>,
  whyNot: Backend["whyNot"] = () => undefined,
): FakeBackend {
  const executed: RunPlan[] = [];
  return {
    name: "fake",
    isDeterministic: false,
    executed,
    whyNot,
    play: async (plan): Promise<CompletedRun> => {
      executed.push(plan);
      return { header: HEADER, events: await play(plan, executed.length) };
    },
  };
}
