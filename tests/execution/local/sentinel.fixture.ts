/** A Sentinel failover that runs on every real backend. */
import { expect } from "vitest";
import type { Backend } from "../../../harness/execution/backends/backend.ts";
import type { Fault, PlannedFault } from "../../../harness/model/faults/fault.ts";
import type { HistoryEvent } from "../../../harness/model/history/event.ts";
import { after, applied, at, granted, planWorker } from "../../../harness/model/plan/builders.ts";
import { defineScenario } from "../../../harness/model/plan/define-scenario.ts";
import { resolvePlan } from "../../../harness/model/plan/resolve-plan.ts";

export const ISOLATE_LEADER: Fault = {
  kind: "cut-link",
  how: "lose",
  nodes: ["leader"],
  peers: "others",
  workers: ["W2"],
};

/** After `fault`, W1 tries once and W2 tries until it holds the lock. The fault `probe` then names the leader. */
export async function runFailover(
  backend: Backend,
  strategy: string,
  fault: Fault,
): Promise<readonly HistoryEvent[]> {
  const faults: readonly PlannedFault[] = [
    { id: "fault", when: at(0), fault },
    {
      id: "probe",
      when: after(granted("W2")),
      fault: { kind: "reset-link", workers: ["W1"], nodes: ["leader"] },
    },
  ];
  const startWhen = after(applied("fault"));
  const scenario = defineScenario({
    id: "T01",
    title: "t",
    summary: "t",
    system: "sentinel",
    settings: { nodeCount: 3, nodeTimeoutMs: 500, ttlMs: 5000 },
    variants: [{ name: "plain", summary: "p", strategy, expect: {} }],
    story: (settings) => ({
      workers: [
        planWorker("W1", settings, { startWhen, waitMs: 0, workMs: 1 }),
        planWorker("W2", settings, { startWhen, waitMs: 45_000, workMs: 100 }),
      ],
      faults,
      staging: [],
      demands: { contention: false, events: [] },
      limitMs: 60_000,
    }),
  });
  const plan = resolvePlan({ scenario, variant: scenario.variants[0], overrides: {}, seed: "1" });
  expect(backend.whyNot(plan)).toBeUndefined();
  const { events } = await backend.play(plan, { signal: new AbortController().signal });
  const leaders = events.flatMap((event) => (event.kind === "fault-applied" ? event.nodes : []));
  const ends = events.filter(({ kind }) => kind === "acquire-granted" || kind === "acquire-failed");
  expect(new Set(leaders).size, `Leaders: ${leaders.join()}. Acquires: ${JSON.stringify(ends)}`).toBe(2);
  return events;
}

/** The token need not be 1: an attempt whose WAIT times out, or loses its connection, has used a token too. */
export const ONLY_W2 = { W2: expect.stringMatching(/^[1-9]\d*$/) as unknown };

export function tokensOf(events: readonly HistoryEvent[]): Readonly<Record<string, string | undefined>> {
  return Object.fromEntries(
    events.flatMap((event) =>
      event.kind === "acquire-granted" ? [[event.worker, event.fencingToken] as const] : [],
    ),
  );
}
