/** A fault in a few words, for the timeline and for sentences. */
import {
  type Fault,
  type FaultOf,
  isLinkFault,
  isWorkerFault,
  type LinkFault,
  type NodeFault,
  sentinelLinksOf,
  type WorkerFault,
} from "../../model/faults/fault.ts";
import { signedText } from "../text.ts";

const PERCENT = 100;

export function faultText(fault: Fault): string {
  if (fault.kind === "rewind-counter") return `counter loses ${fault.lostCount}`;
  if (isWorkerFault(fault)) return workerFaultText(fault);
  return isLinkFault(fault) ? linkFaultText(fault) : nodeFaultText(fault);
}

function workerFaultText(fault: WorkerFault): string {
  switch (fault.kind) {
    case "pause-worker":
      return `${fault.worker} ${fault.resumeWith === "caller" ? "blocked" : "paused"} ${fault.forMs} ms`;
    case "suspend-worker":
      return `${fault.worker}'s machine suspended ${fault.forMs} ms`;
    case "crash-worker":
      return `${fault.worker} killed`;
    case "jump-worker-clock":
      return `${fault.worker} wall clock ${signedText(fault.byMs)} ms`;
    case "skew-worker-clock":
      return `${fault.worker} clocks x${fault.rate}`;
    case "slow-resource":
      return `${fault.worker} to the resource +${fault.latencyMs} ms`;
  }
}

function linkFaultText(fault: LinkFault): string {
  const sentinels = sentinelLinksOf(fault);
  const nodes = `${sentinels === undefined ? "" : `Sentinel ${sentinels.join(",")} of `}${fault.nodes.join(",")}`;
  switch (fault.kind) {
    case "cut-link":
      return `${fault.workers.join(",")} cut off from ${nodes}${waysText(fault)}`;
    case "slow-link":
      return `${fault.workers.join(",")} ${fault.direction === "request" ? "to" : "from"} ${nodes} +${fault.latencyMs} ms`;
    case "lossy-link":
      return `${fault.workers.join(",")} ${fault.direction === "request" ? "to" : "from"} ${nodes} loses ${Math.round(fault.share * PERCENT)} %`;
    case "reset-link":
      return `${fault.workers.join(",")} to ${nodes} reset`;
  }
}

function nodeFaultText(fault: NodeFault): string {
  switch (fault.kind) {
    case "crash-node":
      return `${fault.node} killed${restartText(fault)}`;
    case "lose-power":
      return `${fault.node} loses power${restartText(fault)}`;
    case "stall-node":
      return `${fault.node} stalled ${fault.forMs} ms`;
    case "errors":
      return `${fault.node} answers ${fault.reply}`;
    case "hold-sync":
      return `${fault.node} fsync blocked`;
    case "jump-clock":
      return `${fault.node} clock ${signedText(fault.byMs)} ms`;
    case "skew-clock":
      return `${fault.node} clock x${fault.rate}`;
    case "flush-node":
      return `${fault.node} flushed`;
    case "flush-scripts":
      return `${fault.node} script cache flushed`;
    case "evict-key":
      return `${fault.node} evicts ${fault.resource}`;
    case "delete-key":
      return `${fault.node}: ${fault.resource} deleted by hand`;
    case "exchange-node":
      return `${fault.node} replaced by an empty server`;
    case "fail-over":
      if (fault.forMs !== undefined) return `${fault.node} has two primaries`;
      return `${fault.node} fails over${fault.replica === undefined ? "" : ` to replica ${fault.replica}`}`;
    case "fail-back":
      return `${fault.node} fails over to replica ${fault.replica ?? 1} and back`;
    case "back-up-node":
      return `${fault.node} backed up`;
    case "hold-replication":
      return `${fault.node} stops replicating to ${fault.replica}`;
    case "hold-sentinels":
      return `Sentinel ${fault.sentinels.join(",")} of ${fault.node} ${fault.areReplaced === true ? "replaced" : "out of date"}`;
    case "redirect-address":
      return `${fault.node} leads to ${fault.to === "replica" ? "its replica" : "another master"}`;
  }
}

function restartText({ snapshotAgeMs, persistence }: FaultOf<"crash-node" | "lose-power">): string {
  const snapshot = snapshotAgeMs === undefined ? "" : `, loads data ${snapshotAgeMs} ms old`;
  return persistence === undefined ? snapshot : `${snapshot}, persistence now ${persistence}`;
}

function waysText({ how, direction = "both" }: Extract<Fault, { readonly kind: "cut-link" }>): string {
  return how === "lose" && direction !== "both"
    ? ` (${direction === "request" ? "requests" : "replies"})`
    : "";
}
