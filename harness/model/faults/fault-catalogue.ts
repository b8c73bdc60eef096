/** One row for each fault, with its traits. Other files ask for a trait, and do not keep a list of kinds for it. */
import type { EventKind } from "../history/event.ts";
import { signedText } from "../number-text.ts";
import type { RunPlan } from "../plan/run-plan.ts";
import * as broken from "./broken-assumptions.ts";
import { type FaultKind, type FaultOf, type LinkFault, type NodeFault, sentinelLinksOf } from "./fault.ts";
import { type KeyLoss, lostInFailover, lostInRestart, type Setting } from "./key-loss.ts";
import type { Situation } from "./situations.ts";
import type { Trigger } from "./trigger.ts";

export interface FaultEntry<Own = never> {
  /** For the manual. */
  readonly summary: string;
  /** What the lab does, as a line of a story. `WORKERS` and `NODES` stand for the fault's targets. */
  readonly story: string;
  readonly loses: KeyLoss | ((fault: Own, plan: Setting) => KeyLoss);
  /** The assumption of Redlock that it breaks. Every lock must survive a fault that breaks `nothing`. */
  readonly breaks: broken.Assumption | ((fault: Own, plan: RunPlan, when: Trigger) => broken.Assumption);
  /** What a summary calls it. `null` if it only prepares another fault. */
  readonly situation: Situation | null;
  /** The events that it causes, and that no run without a fault has. A trigger can wait for them. */
  readonly events: readonly EventKind[];
  /** Whether it knows which server to hit if a node is a group behind Sentinels or a proxy. */
  readonly worksInGroups?: boolean;
  /** A few words for the timeline. */
  readonly label: (fault: Own) => string;
  /** It has no duration. A `fail-over` has one only if it is planned. */
  readonly isInstant?: true;
  /** The lab causes it with a command to the node's server, so that server must be running. */
  readonly isCommand?: true;
  /** Two such faults on one target are independent, as link faults always are. */
  readonly stacks?: true;
  /** Why the local backend does not support it, as a clause that follows "but". */
  readonly whyNotLocal?: string;
  /** Why the external backend does not support it although the local one does. */
  readonly whyNotExternal?: string | undefined;
  /** Real servers need the clock shim for it. */
  readonly needsShim?: true;
}

type Row<Kind extends FaultKind> = FaultEntry<FaultOf<Kind>> &
  (Kind extends NodeFault["kind"] ? NodeTraits : unknown) &
  (Kind extends LinkFault["kind"] ? unknown : InstantUnlessTimed<FaultOf<Kind>>);

/** A fault on a node must say whether it works in groups, and whether it may touch a user's own servers. */
type NodeTraits = { readonly worksInGroups: boolean } & (
  | { readonly whyNotLocal: string }
  | { readonly whyNotExternal: string | undefined }
);

type InstantUnlessTimed<Own> = keyof Own & ("forMs" | "downForMs") extends never
  ? { readonly isInstant: true }
  : unknown;

const SHARED_CLOCK = "real workers must share one monotonic clock, which orders the history";
export const LOCAL_SHIM_ONLY = "only the local backend gives workers the clock shim";
export const MASTERS_ONLY = "the lab does not attach replicas to external servers";
export const SIMULATED_GROUPS = "only the simulator puts our coordinator's nodes behind Sentinels or a proxy";
const NOT_TO_END = "the lab does not stop or start external servers";
const NO_SHIM = "external servers run without the clock shim";
const NOT_ALONE = "external servers may hold other users' data";

/** The traits of a fault that only hinders: it takes no key, breaks no assumption and has no events of its own. */
const ONLY_HINDERS = { loses: "nothing", breaks: "nothing", events: [] } as const;

export const FAULT_CATALOGUE: { readonly [Kind in FaultKind]: Row<Kind> } = {
  "pause-worker": {
    summary: "pauses a worker process, then resumes it",
    story: "pauses WORKERS",
    loses: "nothing",
    breaks: "nothing",
    situation: "short-pause",
    events: ["worker-paused", "worker-resumed"],
    label: ({ worker, resumeWith, forMs }) =>
      `${worker} ${resumeWith === "caller" ? "blocked" : "paused"} ${forMs} ms`,
  },
  "suspend-worker": {
    summary: "suspends a worker's machine, including its monotonic clock",
    story: "suspends the machine of WORKERS",
    loses: "nothing",
    breaks: broken.bySuspension,
    situation: "suspension",
    events: ["worker-suspended", "worker-resumed", "deadline-moved"],
    label: ({ worker, forMs }) => `${worker}'s machine suspended ${forMs} ms`,
    whyNotLocal: SHARED_CLOCK,
  },
  "crash-worker": {
    summary: "kills a worker process",
    story: "kills WORKERS",
    loses: "nothing",
    breaks: "nothing",
    situation: "worker-crash",
    events: ["worker-killed"],
    label: ({ worker }) => `${worker} killed`,
    isInstant: true,
  },
  "jump-worker-clock": {
    summary: "steps a worker's wall clock",
    story: "steps the wall clock of WORKERS",
    loses: "nothing",
    breaks: "nothing",
    situation: "client-clock",
    events: ["deadline-moved"],
    label: ({ worker, byMs }) => `${worker} wall clock ${signedText(byMs)} ms`,
    isInstant: true,
    needsShim: true,
    whyNotExternal: LOCAL_SHIM_ONLY,
  },
  "skew-worker-clock": {
    summary: "makes a worker's clocks run fast or slow",
    story: "changes the clock rate of WORKERS",
    loses: "nothing",
    breaks: broken.byWorkerRate,
    situation: "drift",
    events: ["deadline-moved"],
    label: ({ worker, rate }) => `${worker} clocks x${rate}`,
    whyNotLocal: SHARED_CLOCK,
  },
  "cut-link": {
    summary: "refuses connections, or drops traffic in one or both directions",
    story: "cuts WORKERS off from NODES",
    ...ONLY_HINDERS,
    situation: "cut-link",
    label: (fault) => `${linkText(fault, "cut off from")}${waysText(fault)}`,
  },
  "slow-link": {
    summary: "adds latency in one direction, with optional jitter",
    story: "delays the MESSAGES between WORKERS and NODES",
    ...ONLY_HINDERS,
    situation: "slow-link",
    label: (fault) => `${messagesText(fault)} delayed ${fault.latencyMs} ms`,
  },
  "lossy-link": {
    summary: "drops a fraction of the messages in one direction",
    story: "drops packets between WORKERS and NODES",
    ...ONLY_HINDERS,
    situation: "lossy-link",
    label: (fault) => `${Math.round(fault.share * 100)}% of ${messagesText(fault)} lost`,
    whyNotLocal: "TCP retransmits, so a proxy can only drop all traffic in a direction or none",
  },
  "reset-link": {
    summary: "resets open connections once; clients can reconnect immediately",
    story: "resets the connections of WORKERS to NODES",
    ...ONLY_HINDERS,
    situation: "reset-link",
    label: (fault) => `${linkText(fault, "to")} reset`,
  },
  "slow-resource": {
    summary: "delays a worker's requests to the protected resource",
    story: "delays the writes of WORKERS",
    ...ONLY_HINDERS,
    situation: "slow-write",
    label: ({ worker, latencyMs }) => `${worker}'s writes delayed ${latencyMs} ms`,
    stacks: true,
  },
  "crash-node": {
    summary: "kills a node and optionally restarts it",
    story: "takes NODES down",
    loses: lostInRestart,
    breaks: broken.byRestart,
    situation: "server-crash",
    events: ["node-down", "node-up"],
    worksInGroups: true,
    label: (fault) => `${fault.node} killed${restartText(fault)}`,
    whyNotExternal: NOT_TO_END,
  },
  "lose-power": {
    summary: "kills a node and discards its unsynced writes",
    story: "cuts the power of NODES",
    loses: lostInRestart,
    breaks: broken.byRestart,
    situation: "server-crash",
    events: ["node-down", "node-up"],
    worksInGroups: false,
    label: (fault) => `${fault.node} loses power${restartText(fault)}`,
    needsShim: true,
    whyNotExternal: NOT_TO_END,
  },
  "stall-node": {
    summary: "stalls a node, then resumes it",
    story: "stalls NODES",
    loses: "nothing",
    breaks: "nothing",
    situation: "stall",
    events: ["node-stalled", "node-resumed"],
    worksInGroups: true,
    label: ({ node, forMs }) => `${node} stalled ${forMs} ms`,
    whyNotExternal: undefined,
  },
  errors: {
    summary: "makes a node answer with an error",
    story: "makes NODES answer with errors",
    ...ONLY_HINDERS,
    situation: "errors",
    worksInGroups: false,
    label: ({ node, reply }) => `${node} answers ${reply}`,
    isCommand: true,
    whyNotExternal: "the lab does not reconfigure external servers",
  },
  "hold-sync": {
    summary: "makes a node's background fsyncs succeed without persisting anything",
    story: "blocks fsync on NODES",
    ...ONLY_HINDERS,
    situation: null,
    worksInGroups: false,
    label: ({ node }) => `${node} fsync blocked`,
    needsShim: true,
    whyNotExternal: NO_SHIM,
  },
  "jump-clock": {
    summary: "steps a node's wall clock",
    story: "steps the clock of NODES",
    loses: "nothing",
    breaks: broken.byJump,
    situation: "clock-jump",
    events: ["clock-jumped"],
    worksInGroups: false,
    label: ({ node, byMs }) => `${node} clock ${signedText(byMs)} ms`,
    isInstant: true,
    needsShim: true,
    whyNotExternal: NO_SHIM,
  },
  "skew-clock": {
    summary: "makes a node's wall clock run fast or slow",
    story: "changes the clock rate of NODES",
    loses: "nothing",
    breaks: broken.byNodeRate,
    situation: "drift",
    events: ["clock-rate-set"],
    worksInGroups: false,
    label: ({ node, rate }) => `${node} clock x${rate}`,
    needsShim: true,
    whyNotExternal: NO_SHIM,
  },
  "flush-node": {
    summary: "empties a node (`FLUSHALL`)",
    story: "flushes NODES",
    loses: "any-key",
    breaks: broken.byFlush,
    situation: "flush",
    events: [],
    worksInGroups: true,
    label: ({ node }) => `${node} flushed`,
    isInstant: true,
    isCommand: true,
    whyNotExternal: NOT_ALONE,
  },
  "flush-scripts": {
    summary: "empties a node's script cache (`SCRIPT FLUSH`)",
    story: "flushes the script cache of NODES",
    ...ONLY_HINDERS,
    situation: "lost-scripts",
    worksInGroups: false,
    label: ({ node }) => `${node} script cache flushed`,
    isInstant: true,
    isCommand: true,
    whyNotExternal: NOT_ALONE,
  },
  "evict-key": {
    summary: "evicts the lock key, as under `maxmemory`",
    story: "makes NODES evict the key",
    loses: "named-key",
    breaks: broken.byEviction,
    situation: "lost-key",
    events: [],
    worksInGroups: false,
    label: ({ node, resource }) => `${node} evicts ${resource}`,
    isInstant: true,
    isCommand: true,
    whyNotExternal: NOT_ALONE,
  },
  "delete-key": {
    summary: "deletes the lock key (`DEL`)",
    story: "deletes the key on NODES",
    loses: "named-key",
    breaks: "flush",
    situation: "lost-key",
    events: [],
    worksInGroups: false,
    label: ({ node, resource }) => `${node}: ${resource} deleted by hand`,
    isInstant: true,
    isCommand: true,
    whyNotExternal: undefined,
  },
  "exchange-node": {
    summary: "points a node's address at another, empty server",
    story: "replaces NODES with an empty server",
    loses: "any-key",
    breaks: broken.byExchange,
    situation: "replaced-server",
    events: ["node-down", "node-up"],
    worksInGroups: false,
    label: ({ node }) => `${node} replaced by an empty server`,
    isInstant: true,
    whyNotExternal: NOT_TO_END,
  },
  "fail-over": {
    summary: "kills a node's master and promotes a replica",
    story: "fails NODES over to a replica",
    loses: (fault, plan) => lostInFailover(fault.outrunsReplication === true, fault.node, plan),
    breaks: broken.byFailover,
    situation: "failover",
    events: ["node-down", "node-up"],
    worksInGroups: true,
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
    breaks: broken.byFailback,
    situation: "failover",
    events: ["node-down", "node-up"],
    worksInGroups: false,
    label: ({ node, replica = 1 }) => `${node} fails over to replica ${replica} and back`,
    isInstant: true,
    isCommand: true,
    whyNotExternal: MASTERS_ONLY,
  },
  "back-up-node": {
    summary: "backs a node up through replication, which changes its replication ID twice and loses nothing",
    story: "backs up NODES",
    ...ONLY_HINDERS,
    situation: null,
    worksInGroups: false,
    label: ({ node }) => `${node} backed up`,
    isInstant: true,
    isCommand: true,
    whyNotLocal: "the lab attaches replicas to real servers only before a run",
  },
  "configure-node": {
    summary: "hides a node's clock from its clients, or turns its eviction on",
    story: "changes the configuration of NODES",
    ...ONLY_HINDERS,
    situation: null,
    worksInGroups: false,
    label: ({ node, to }) => (to === "evict" ? `${node} may evict` : `${node} denies TIME`),
    whyNotLocal: "the lab does not change the configuration of a real server during a run",
  },
  "hold-replication": {
    summary: "stops replication to one replica",
    story: "stops the replication of NODES",
    ...ONLY_HINDERS,
    situation: null,
    worksInGroups: true,
    label: ({ node, replica }) => `${node} stops replicating to ${replica}`,
    whyNotExternal: MASTERS_ONLY,
  },
  "hold-sentinels": {
    summary: "keeps some Sentinels from learning of a failover",
    story: "keeps Sentinels of NODES out of date",
    ...ONLY_HINDERS,
    situation: null,
    worksInGroups: true,
    label: ({ node, sentinels, areReplaced }) =>
      `Sentinel ${sentinels.join(",")} of ${node} ${areReplaced === true ? "replaced" : "out of date"}`,
    whyNotLocal: SIMULATED_GROUPS,
    stacks: true,
  },
  "redirect-address": {
    summary: "makes a proxy lead to the replica or to another master, and then back",
    story: "redirects the address of NODES",
    loses: ({ to }) => (to === "master" ? "any-key" : "nothing"),
    breaks: broken.byRedirect,
    situation: "replaced-server",
    events: [],
    worksInGroups: true,
    label: ({ node, to }) => `${node} leads to ${to === "replica" ? "its replica" : "another master"}`,
    whyNotLocal: SIMULATED_GROUPS,
    stacks: true,
  },
  "rewind-counter": {
    summary: "makes the fencing counter lose its latest increments",
    story: "rewinds the token counter",
    ...ONLY_HINDERS,
    situation: "lost-counter",
    label: ({ lostCount }) => `counter loses ${lostCount}`,
    isInstant: true,
  },
};

/** A stored history can name other kinds, such as the `expire-early` of `chaos`. */
export const isFaultKind = (name: string | undefined): name is FaultKind =>
  name !== undefined && Object.hasOwn(FAULT_CATALOGUE, name);

export const FAULT_KINDS: readonly FaultKind[] = Object.keys(FAULT_CATALOGUE).filter(isFaultKind);

/** Whether the fault ends the node's server process, or gives its address to another one. */
export const takesNodeDown = (kind: FaultKind): boolean => FAULT_CATALOGUE[kind].events.includes("node-down");

/** Whether another server is there at once, so that nothing has to heal before the node is up. */
export const replacesServer = (kind: FaultKind): boolean =>
  takesNodeDown(kind) && FAULT_CATALOGUE[kind].isInstant === true;

/** Whether the node loses all its keys while its server keeps running. */
export const flushesNode = (kind: FaultKind): boolean =>
  FAULT_CATALOGUE[kind].loses === "any-key" && !takesNodeDown(kind);

/** Whether the node runs the commands that it has received only when the fault ends. */
export const stallsNode = (kind: FaultKind): boolean => FAULT_CATALOGUE[kind].events.includes("node-stalled");

/** Whether the node answers nobody while the fault lasts. */
export const silencesNode = (kind: FaultKind): boolean =>
  stallsNode(kind) || (takesNodeDown(kind) && !replacesServer(kind));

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
