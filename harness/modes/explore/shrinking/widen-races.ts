/**
 * Adapts a simulated counterexample to real servers. There, a call on loopback is over before a fault can be injected
 * into it, so the interrupted worker gets slow replies and the fault is aimed into the longer round trip.
 */
import type { PlannedFault } from "../../../model/faults/fault.ts";
import type { WorkerId } from "../../../model/history/event.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";

const SIMULATED_ROUND_TRIP_MS = 4;
const LATENCY_MS = 60;
const NODE_TIMEOUT_MS = 100;
/** Lets the request leave before the fault starts. */
const SEND_MS = 10;
/** Lets the latency take effect before the worker starts, and lets that worker start before the others. */
const HEAD_START_MS = 100;

/** Candidates, most robust first; none if no fault is aimed into a call. Each must be checked in simulation. */
export function withWiderRaces(plan: RunPlan): readonly RunPlan[] {
  const interrupted = [...new Set(plan.faults.flatMap((planned) => interruptedBy(planned) ?? []))];
  if (interrupted.length === 0) return [];
  const latency: PlannedFault = {
    id: "latency",
    when: { kind: "at", atMs: 0 },
    fault: {
      kind: "slow-link",
      workers: interrupted,
      nodes: plan.nodes,
      direction: "reply",
      latencyMs: LATENCY_MS,
    },
  };
  const workers = plan.workers.map((worker) => {
    const { id, startWhen } = worker;
    if (startWhen.kind !== "at") return worker;
    const atMs = startWhen.atMs + (interrupted.includes(id) ? 1 : 2) * HEAD_START_MS;
    return { ...worker, startWhen: { ...startWhen, atMs } };
  });
  return [0.75, 1, 1.5].map((scale) => ({
    ...plan,
    variant: "for-servers",
    settings: { ...plan.settings, nodeTimeoutMs: NODE_TIMEOUT_MS },
    workers,
    faults: [latency, ...plan.faults.map((planned) => retimed(planned, scale))],
  }));
}

function interruptedBy({ when }: PlannedFault): WorkerId | undefined {
  return when.kind === "after" && when.event.kind.endsWith("-invoked") ? when.event.worker : undefined;
}

/** @param scale changes the duration, because the other workers' leases have moved. */
function retimed(planned: PlannedFault, scale: number): PlannedFault {
  const { id, when, fault } = planned;
  if (when.kind !== "after" || interruptedBy(planned) === undefined) return planned;
  const delayMs = SEND_MS + Math.floor((when.delayMs ?? 0) / SIMULATED_ROUND_TRIP_MS) * LATENCY_MS;
  const isScaled = fault.kind === "pause-worker" || fault.kind === "slow-link";
  const scaled =
    isScaled && fault.forMs !== undefined ? { ...fault, forMs: Math.ceil(fault.forMs * scale) } : fault;
  return { id, when: { ...when, delayMs }, fault: scaled };
}
