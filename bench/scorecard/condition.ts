/** States the circumstances of a run in terms of its TTL, so that a reader can compare them with a deployment. */
import { faultText } from "../../harness/model/faults/fault-catalogue.ts";
import type { Fault } from "../../harness/model/faults/fault.ts";
import { eventsOf } from "../../harness/model/history/events-of.ts";
import type { RunPlan } from "../../harness/model/plan/run-plan.ts";
import type { RunResult } from "../../harness/verdict/run-result.ts";

/** Work that leaves less of the lease than this share is part of the condition. */
const SPARE_SHARE = 0.25;

/** The faults that were applied, and what is unusual about the callers. */
export function conditionOf(plan: RunPlan, { header, events }: Pick<RunResult, "header" | "events">): string {
  const { ttlMs, nodeTimeoutMs } = plan.settings;
  const share = (ms: number): string => `${Math.round((100 * ms) / ttlMs)}% of the TTL`;
  const applied = header === undefined ? [] : eventsOf({ header, events }, "fault-applied");
  const faults = plan.faults.filter(({ id }) => applied.some(({ fault }) => fault === id));
  const longest = Math.max(...plan.workers.map((worker) => worker.workMs / worker.ttlMs));
  const isPatient = faults.some(({ fault }) => fault.kind === "slow-link" && fault.latencyMs < nodeTimeoutMs);
  const parts = [
    ...(plan.nodes.length % 2 === 0 ? [`an even number of nodes (${plan.nodes.length})`] : []),
    ...new Set(faults.map(({ fault }) => faultInWords(fault, plan.nodes.length, share))),
    ...(isPatient ? ["a command timeout above that delay"] : []),
    ...(longest > 1 - SPARE_SHARE ? [`work that can last ${share(longest * ttlMs)}`] : []),
    ...(plan.workers.some(({ extendMs }) => extendMs > 0) ? ["a holder that extends"] : []),
    ...(plan.workers.some(({ client }) => client?.callers) ? ["two callers in one process"] : []),
  ];
  return [...(faults.length === 0 ? ["no fault"] : []), ...parts].join("; ");
}

function faultInWords(fault: Fault, nodeCount: number, share: (ms: number) => string): string {
  const lasting = "forMs" in fault ? ` for ${share(fault.forMs)}` : "";
  if (fault.kind !== "slow-link" && fault.kind !== "cut-link")
    return faultText(fault).replace(/(\d+) ms/g, (_, ms: string) => share(Number(ms)));
  const nodes = fault.nodes.length === nodeCount ? "" : ` on ${fault.nodes.length} of ${nodeCount} nodes`;
  const messages = { request: "requests", reply: "replies", both: "messages" }[fault.direction ?? "both"];
  const whose = `${fault.workers.join(" and ")}'s`;
  if (fault.kind === "slow-link") return `${whose} ${messages} delayed by ${share(fault.latencyMs)}${nodes}`;
  return `${whose} ${fault.how === "lose" ? `${messages} lost` : "connections refused"}${nodes}${lasting}`;
}
