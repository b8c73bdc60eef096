/** Runs a small scenario on real servers. It needs the compiled workers: `npm run build`. */
import { createLocalBackend } from "../../../harness/execution/backends/local/local-backend.ts";
import type { Fault, PlannedFault } from "../../../harness/model/faults/fault.ts";
import type { EventKind, EventOf, HistoryEvent } from "../../../harness/model/history/event.ts";
import { after, at, planWorker } from "../../../harness/model/plan/builders.ts";
import type { LabSettings } from "../../../harness/model/plan/lab-settings.ts";
import { resolvePlan } from "../../../harness/model/plan/resolve-plan.ts";
import type { WorkerPlan } from "../../../harness/model/workload/worker-plan.ts";

/** No call is repeated, so each must survive a stall of the machine. */
const SETTINGS = { nodeTimeoutMs: 5000, ttlMs: 60_000 };

export interface SmallScenario {
  readonly system?: "sentinel";
  readonly limitMs?: number;
  readonly settings?: Partial<LabSettings>;
  readonly workers?: readonly (Partial<WorkerPlan> & Pick<WorkerPlan, "id">)[];
  readonly faults?: readonly PlannedFault[];
}

/** The fault, applied when W1 has been granted. */
export function onceGranted(fault: Fault, id: string = fault.kind): PlannedFault {
  return { id, when: after({ kind: "acquire-granted", worker: "W1" }), fault };
}

/** The fault, applied when the nodes have granted W1 the lock. W1's acquire returns only when the fault is in force. */
export function beforeGrantReturns(fault: Fault, id: string = fault.kind): PlannedFault {
  return { id, when: { kind: "before-effect", worker: "W1", effect: "return" }, fault };
}

/** One worker, W1, unless others are given; they start at once. */
export async function runOnServers({
  settings: given = {},
  workers = [{ id: "W1" }],
  faults = [],
  system,
  limitMs = 120_000,
}: SmallScenario) {
  const variant = { name: "plain", summary: "p", expect: {}, ...(system && { strategy: system }) };
  const plan = resolvePlan({
    scenario: {
      ...(system && { system }),
      id: "T01",
      title: "t",
      summary: "t",
      settings: { ...SETTINGS, ...given },
      variants: [variant],
      story: (settings) => ({
        workers: workers.map(({ id, ...rest }) =>
          planWorker(id, settings, { startWhen: at(0), workMs: 150, ...rest }),
        ),
        faults,
        staging: [],
        demands: { contention: false, events: [] },
        limitMs,
      }),
    },
    variant,
    overrides: {},
    seed: "1",
  });
  const backend = await createLocalBackend();
  const { header, events } = await backend.play(plan, { signal: new AbortController().signal });
  const all = <Kind extends EventKind>(kind: Kind): readonly EventOf<Kind>[] =>
    events.filter((event): event is HistoryEvent & EventOf<Kind> => event.kind === kind);
  return { header, events, all };
}
