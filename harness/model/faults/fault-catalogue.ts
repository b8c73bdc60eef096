/** One row for each fault: its wording, the keys that it loses, and its support on real backends. The simulator supports all of them. */
import { signedText } from "../number-text.ts";
import type { RunPlan } from "../plan/run-plan.ts";
import { type FaultKind, type FaultOf, type LinkFault, sentinelLinksOf } from "./fault.ts";

/**
 * What a fault can take from a node. `newest-writes` are those on their way to a healthy replica, so only bad luck loses a
 * key. A clock fault loses nothing: it makes a key expire early.
 */
export type KeyLoss = "nothing" | "named-key" | "newest-writes" | "any-key";

type Setting = Pick<RunPlan, "settings" | "faults">;

export interface FaultEntry<Own = never> {
  /** For the manual. */
  readonly summary: string;
  /** What the lab does, as a line of a story. `WORKERS` and `NODES` stand for the fault's targets. */
  readonly story: string;
  readonly loses: KeyLoss | ((fault: Own, plan: Setting) => KeyLoss);
  /** A few words for the timeline. */
  readonly label: (fault: Own) => string;
  /** It has no duration. A `fail-over` has one only if it is planned. */
  readonly isInstant?: true;
  /** Why the local backend does not support it, as a clause that follows "but". */
  readonly whyNotLocal?: string;
  /** Why the external backend does not support it although the local one does. */
  readonly whyNotExternal?: string;
  /** Real servers need the clock shim for it. */
  readonly needsShim?: true;
}

const SHARED_CLOCK = "real workers must share one monotonic clock, which orders the history";
export const LOCAL_SHIM_ONLY = "only the local backend gives workers the clock shim";
export const MASTERS_ONLY = "the lab does not attach replicas to external servers";
export const SIMULATED_GROUPS = "only the simulator puts the coordinator's nodes behind Sentinels or a proxy";
const NOT_TO_END = "the lab does not stop or start external servers";
const NO_SHIM = "external servers run without the clock shim";
const NOT_ALONE = "external servers may hold other users' data";

export const FAULT_CATALOGUE: { readonly [Kind in FaultKind]: FaultEntry<FaultOf<Kind>> } = {
  "pause-worker": {
    summary: "pauses a worker process, then resumes it",
    story: "pauses WORKERS",
    loses: "nothing",
    label: ({ worker, resumeWith, forMs }) =>
      `${worker} ${resumeWith === "caller" ? "blocked" : "paused"} ${forMs} ms`,
  },
  "suspend-worker": {
    summary: "suspends a worker's machine, including its monotonic clock",
    story: "suspends the machine of WORKERS",
    loses: "nothing",
    label: ({ worker, forMs }) => `${worker}'s machine suspended ${forMs} ms`,
    whyNotLocal: SHARED_CLOCK,
  },
  "crash-worker": {
    summary: "kills a worker process",
    story: "kills WORKERS",
    loses: "nothing",
    label: ({ worker }) => `${worker} killed`,
    isInstant: true,
  },
  "jump-worker-clock": {
    summary: "steps a worker's wall clock",
    story: "steps the wall clock of WORKERS",
    loses: "nothing",
    label: ({ worker, byMs }) => `${worker} wall clock ${signedText(byMs)} ms`,
    isInstant: true,
    needsShim: true,
    whyNotExternal: LOCAL_SHIM_ONLY,
  },
  "skew-worker-clock": {
    summary: "makes a worker's clocks run fast or slow",
    story: "changes the clock rate of WORKERS",
    loses: "nothing",
    label: ({ worker, rate }) => `${worker} clocks x${rate}`,
    whyNotLocal: SHARED_CLOCK,
  },
  "cut-link": {
    summary: "refuses connections, or drops traffic in one or both directions",
    story: "cuts WORKERS off from NODES",
    loses: "nothing",
    label: (fault) => `${linkText(fault, "cut off from")}${waysText(fault)}`,
  },
  "slow-link": {
    summary: "adds latency in one direction, with optional jitter",
    story: "delays the MESSAGES between WORKERS and NODES",
    loses: "nothing",
    label: (fault) => `${messagesText(fault)} delayed ${fault.latencyMs} ms`,
  },
  "lossy-link": {
    summary: "drops a fraction of the messages in one direction",
    story: "drops packets between WORKERS and NODES",
    loses: "nothing",
    label: (fault) => `${Math.round(fault.share * 100)}% of ${messagesText(fault)} lost`,
    whyNotLocal: "TCP retransmits, so a proxy can only drop all traffic in a direction or none",
  },
  "reset-link": {
    summary: "resets open connections once; clients can reconnect immediately",
    story: "resets the connections of WORKERS to NODES",
    loses: "nothing",
    label: (fault) => `${linkText(fault, "to")} reset`,
  },
  "slow-resource": {
    summary: "delays a worker's requests to the protected resource",
    story: "delays the writes of WORKERS",
    loses: "nothing",
    label: ({ worker, latencyMs }) => `${worker}'s writes delayed ${latencyMs} ms`,
  },
  "crash-node": {
    summary: "kills a node and optionally restarts it",
    story: "takes NODES down",
    loses: lostInRestart,
    label: (fault) => `${fault.node} killed${restartText(fault)}`,
    whyNotExternal: NOT_TO_END,
  },
  "lose-power": {
    summary: "kills a node and discards its unsynced writes",
    story: "cuts the power of NODES",
    loses: lostInRestart,
    label: (fault) => `${fault.node} loses power${restartText(fault)}`,
    needsShim: true,
    whyNotExternal: NOT_TO_END,
  },
  "stall-node": {
    summary: "stalls a node, then resumes it",
    story: "stalls NODES",
    loses: "nothing",
    label: ({ node, forMs }) => `${node} stalled ${forMs} ms`,
  },
  errors: {
    summary: "makes a node answer with an error",
    story: "makes NODES answer with errors",
    loses: "nothing",
    label: ({ node, reply }) => `${node} answers ${reply}`,
    whyNotExternal: "the lab does not reconfigure external servers",
  },
  "hold-sync": {
    summary: "makes a node's background fsyncs succeed without persisting anything",
    story: "blocks fsync on NODES",
    loses: "nothing",
    label: ({ node }) => `${node} fsync blocked`,
    needsShim: true,
    whyNotExternal: NO_SHIM,
  },
  "jump-clock": {
    summary: "steps a node's wall clock",
    story: "steps the clock of NODES",
    loses: "nothing",
    label: ({ node, byMs }) => `${node} clock ${signedText(byMs)} ms`,
    isInstant: true,
    needsShim: true,
    whyNotExternal: NO_SHIM,
  },
  "skew-clock": {
    summary: "makes a node's wall clock run fast or slow",
    story: "changes the clock rate of NODES",
    loses: "nothing",
    label: ({ node, rate }) => `${node} clock x${rate}`,
    needsShim: true,
    whyNotExternal: NO_SHIM,
  },
  "flush-node": {
    summary: "empties a node (`FLUSHALL`)",
    story: "flushes NODES",
    loses: "any-key",
    label: ({ node }) => `${node} flushed`,
    isInstant: true,
    whyNotExternal: NOT_ALONE,
  },
  "flush-scripts": {
    summary: "empties a node's script cache (`SCRIPT FLUSH`)",
    story: "flushes the script cache of NODES",
    loses: "nothing",
    label: ({ node }) => `${node} script cache flushed`,
    isInstant: true,
    whyNotExternal: NOT_ALONE,
  },
  "evict-key": {
    summary: "evicts the lock key, as under `maxmemory`",
    story: "makes NODES evict the key",
    loses: "named-key",
    label: ({ node, resource }) => `${node} evicts ${resource}`,
    isInstant: true,
    whyNotExternal: NOT_ALONE,
  },
  "delete-key": {
    summary: "deletes the lock key (`DEL`)",
    story: "deletes the key on NODES",
    loses: "named-key",
    label: ({ node, resource }) => `${node}: ${resource} deleted by hand`,
    isInstant: true,
  },
  "exchange-node": {
    summary: "points a node's address at another, empty server",
    story: "replaces NODES with an empty server",
    loses: "any-key",
    label: ({ node }) => `${node} replaced by an empty server`,
    isInstant: true,
    whyNotExternal: NOT_TO_END,
  },
  "fail-over": {
    summary: "kills a node's master and promotes a replica",
    story: "fails NODES over to a replica",
    loses: (fault, plan) => lostInFailover(fault.outrunsReplication === true, fault.node, plan),
    label: ({ node, forMs, replica }) =>
      forMs === undefined
        ? `${node} fails over${replica === undefined ? "" : ` to replica ${replica}`}`
        : `${node} has two primaries`,
    isInstant: true,
    whyNotExternal: MASTERS_ONLY,
  },
  "fail-back": {
    summary: "fails a node over and back: the same process continues with its replica's data",
    story: "fails NODES over to a replica and back",
    loses: (fault, plan) => lostInFailover(fault.snapshotAgeMs !== undefined, fault.node, plan),
    label: ({ node, replica = 1 }) => `${node} fails over to replica ${replica} and back`,
    isInstant: true,
    whyNotExternal: MASTERS_ONLY,
  },
  "back-up-node": {
    summary: "backs a node up through replication, which changes its replication ID twice and loses nothing",
    story: "backs up NODES",
    loses: "nothing",
    label: ({ node }) => `${node} backed up`,
    isInstant: true,
    whyNotLocal: "the lab attaches replicas to real servers only before a run",
  },
  "hold-replication": {
    summary: "stops replication to one replica",
    story: "stops the replication of NODES",
    loses: "nothing",
    label: ({ node, replica }) => `${node} stops replicating to ${replica}`,
    whyNotExternal: MASTERS_ONLY,
  },
  "hold-sentinels": {
    summary: "keeps some Sentinels from learning of a failover",
    story: "keeps Sentinels of NODES out of date",
    loses: "nothing",
    label: ({ node, sentinels, areReplaced }) =>
      `Sentinel ${sentinels.join(",")} of ${node} ${areReplaced === true ? "replaced" : "out of date"}`,
    whyNotLocal: SIMULATED_GROUPS,
  },
  "redirect-address": {
    summary: "makes a proxy lead to the replica or to another master, and then back",
    story: "redirects the address of NODES",
    loses: ({ to }) => (to === "master" ? "any-key" : "nothing"),
    label: ({ node, to }) => `${node} leads to ${to === "replica" ? "its replica" : "another master"}`,
    whyNotLocal: SIMULATED_GROUPS,
  },
  "rewind-counter": {
    summary: "makes the fencing counter lose its latest increments",
    story: "rewinds the token counter",
    loses: "nothing",
    label: ({ lostCount }) => `counter loses ${lostCount}`,
    isInstant: true,
  },
};

export function faultText<Kind extends FaultKind>(fault: FaultOf<Kind> & { readonly kind: Kind }): string {
  return FAULT_CATALOGUE[fault.kind].label(fault);
}

export function keyLossOf<Kind extends FaultKind>(
  fault: FaultOf<Kind> & { readonly kind: Kind },
  plan: Setting,
): KeyLoss {
  const { loses } = FAULT_CATALOGUE[fault.kind];
  return typeof loses === "function" ? loses(fault, plan) : loses;
}

/** Any restart of the node can change its persistence, and a plan need not fix their order. So the weakest setting counts. */
function lostInRestart(
  { kind, node, snapshotAgeMs }: FaultOf<"crash-node" | "lose-power">,
  { settings, faults }: Setting,
): KeyLoss {
  const changes = faults.flatMap(({ fault }) =>
    "persistence" in fault && fault.node === node ? (fault.persistence ?? []) : [],
  );
  const isOnDisk = [settings.persistence, ...changes].every((mode) =>
    kind === "crash-node" ? mode !== "none" : mode === "aof-always",
  );
  return isOnDisk && snapshotAgeMs === undefined ? "nothing" : "any-key";
}

function lostInFailover(isBehind: boolean, node: string, { faults }: Setting): KeyLoss {
  const isHeld = faults.some(({ fault }) => fault.kind === "hold-replication" && fault.node === node);
  return isBehind || isHeld ? "any-key" : "newest-writes";
}

function serversText(fault: LinkFault): string {
  const sentinels = sentinelLinksOf(fault);
  const owner = sentinels === undefined ? "" : `Sentinel ${sentinels.join(",")} of `;
  return `${owner}${fault.nodes.join(",")}`;
}

function linkText(fault: LinkFault, relation: string): string {
  return `${fault.workers.join(",")} ${relation} ${serversText(fault)}`;
}

function messagesText(fault: FaultOf<"slow-link" | "lossy-link">): string {
  const [workers, servers] = [fault.workers.join(","), serversText(fault)];
  return fault.direction === "request"
    ? `requests from ${workers} to ${servers}`
    : `replies from ${servers} to ${workers}`;
}

function restartText({ snapshotAgeMs, persistence }: FaultOf<"crash-node" | "lose-power">): string {
  const snapshot = snapshotAgeMs === undefined ? "" : `, loads data ${snapshotAgeMs} ms old`;
  return persistence === undefined ? snapshot : `${snapshot}, persistence now ${persistence}`;
}

function waysText({ how, direction = "both" }: FaultOf<"cut-link">): string {
  return how === "lose" && direction !== "both"
    ? ` (${direction === "request" ? "requests" : "replies"})`
    : "";
}
