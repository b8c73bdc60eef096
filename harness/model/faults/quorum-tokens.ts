/** Under which faults the coordinator's own fencing tokens keep their promises. docs/reference/guarantees.md states the bounds. */
import type { RunPlan } from "../plan/run-plan.ts";
import { keyLossOf } from "./fault-catalogue.ts";
import type { Fault } from "./fault.ts";

/** Whether the tokens must grow: no node loses data, or at most one clock is wrong. */
export function keepsTokenOrder(plan: RunPlan): boolean {
  return (
    wrongClocksOf(plan).size <= 1 || plan.faults.every(({ fault }) => keyLossOf(fault, plan) === "nothing")
  );
}

/** Whether a draw may find too few clocks that agree, and so must fail. */
export function mayLackClocks(plan: RunPlan): boolean {
  const { tokenSource, quorum } = plan.settings;
  if (tokenSource !== "quorum") return false;
  const hiddenCount = plan.faults.filter(
    ({ fault }) => fault.kind === "configure-node" && fault.to === "deny-time",
  ).length;
  const neededCount = wrongClocksOf(plan).size > 0 ? 2 : 1;
  return quorum - hiddenCount < neededCount;
}

/** The nodes and workers whose clocks a fault changes. */
function wrongClocksOf({ faults }: RunPlan): ReadonlySet<string> {
  return new Set(faults.flatMap(({ fault }) => ownerOfClock(fault) ?? []));
}

function ownerOfClock(fault: Fault): string | undefined {
  if (fault.kind === "jump-clock" || fault.kind === "skew-clock") return fault.node;
  return fault.kind === "jump-worker-clock" || fault.kind === "skew-worker-clock" ? fault.worker : undefined;
}
