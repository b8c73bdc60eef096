/** Derives findings from the nodes' probe results, without I/O. */
import { SAFE_EVICTION_POLICY } from "../core/guard/server.ts";
import { EVICTION_CHOICES } from "../failures.ts";
import type { NodeFacts, NodeReport } from "../ports/node.ts";

interface Reported {
  readonly node: string;
  readonly facts: NodeFacts;
}

/** Slewing alone is not enough: by default chrony changes a clock's rate by up to 8.3%. */
const CLOCK_REMEDY =
  "correct clocks by slewing them slowly, with maxslewrate 500 in chrony.conf on nodes and clients";
/** Clocks under NTP differ by milliseconds. One this far off is likely to be stepped later. */
const CLOCK_DIFFERENCE_MAX_MS = 1000;

/**
 * Returns all findings, refusals first.
 * @param reports one per node, in configured order.
 * @param quorumInUse if at least this many masters remain, a wrong role is only a warning.
 * @param areDuplicatesMuted the nodes let only one connection to a server vote, so a duplicate is treated likewise.
 */
export function checkNodes(
  reports: readonly NodeReport[],
  quorumInUse = Infinity,
  areDuplicatesMuted = false,
): readonly Finding[] {
  const reported = reports.filter((report) => report.kind === "told");
  const duplicates = sameServerFindings(reported);
  const noMasters = reported.flatMap(roleFindings);
  const lostCount = duplicates.reduce((count, { nodes }) => count + nodes.length - 1, noMasters.length);
  const areSpared = reports.length - lostCount >= quorumInUse && !reported.some(isWritableReplica);
  return [
    ...(areSpared && areDuplicatesMuted ? duplicates.map(warningFrom) : duplicates),
    ...(areSpared ? noMasters.map(warningFrom) : noMasters),
    ...countFindings(reports.length),
    ...reported.flatMap(evictionFindings),
    ...differenceFindings(reported),
    ...clockFindings(reported),
    ...deniedFindings(reported),
    ...reports.flatMap(unreachedFindings),
  ];
}

/** A problem that a node has found with its Sentinels. */
export function sentinelListFinding(node: string, problem: string): Finding {
  return { code: "sentinel-list", severity: "warning", nodes: [node], message: `node ${node} ${problem}` };
}

function roleFindings({ node, facts }: Reported): readonly Finding[] {
  const { givenAs, mode, role } = facts;
  if (mode === "sentinel") {
    const message = `Node ${node} is a Redis Sentinel: name the master that it watches as {sentinels: [address], name}`;
    return [{ code: "sentinel", severity: "refusal", nodes: [node], message }];
  }
  if (mode === "cluster" && givenAs !== "cluster") {
    const message = `Node ${node} is one server of a Redis Cluster and takes only some keys: name the cluster as one node, {cluster: [address]}`;
    return [{ code: "cluster-server", severity: "refusal", nodes: [node], message }];
  }
  // A discovered master may be failing over, and will be looked up again.
  const isFixed = givenAs === "server" || givenAs === "socket";
  if (role !== "replica" || !isFixed) return [];
  const message = `Node ${node} is a replica: it is not an independent node; use the address of its master`;
  return [{ code: "replica", severity: "refusal", nodes: [node], message }];
}

/** It would vote, but replication can overwrite its keys. */
function isWritableReplica({ facts: { role, isReadOnly } }: Reported): boolean {
  return role === "replica" && isReadOnly === false;
}

function warningFrom(refusal: Finding): Finding {
  return { ...refusal, severity: "warning" };
}

function sameServerFindings(reported: readonly Reported[]): readonly Finding[] {
  return groupsOf(reported, ({ runId }) => runId)
    .filter(({ nodes }) => nodes.length > 1)
    .map(({ value, nodes }) => ({
      code: "same-server",
      severity: "refusal",
      nodes,
      message: `Nodes ${nodes.join(" and ")} are one server (run_id ${value}) under several addresses: its vote would count ${String(nodes.length)} times`,
    }));
}

function countFindings(nodeCount: number): readonly Finding[] {
  if (nodeCount % 2 === 1) return [];
  const tolerated = String(nodeCount / 2 - 1);
  const message = `${String(nodeCount)} nodes survive the failure of ${tolerated}, and so do ${String(nodeCount - 1)}: use an odd number`;
  return [{ code: "even-count", severity: "warning", nodes: [], message }];
}

function evictionFindings({ node, facts: { evictionPolicy } }: Reported): readonly Finding[] {
  if (evictionPolicy === undefined || evictionPolicy === SAFE_EVICTION_POLICY) return [];
  const message = `Node ${node} evicts keys when its memory is full (maxmemory-policy ${evictionPolicy}), including locks. It then grants no new lock for one maximum TTL, or allows two holders if restartGuard is "off": ${EVICTION_CHOICES}. A hosted service has that policy in the database's settings`;
  return [{ code: "eviction", severity: "warning", nodes: [node], message }];
}

function differenceFindings(reported: readonly Reported[]): readonly Finding[] {
  return [
    ...differenceIn(reported, "persistence", ({ persistence }) => persistence),
    ...differenceIn(reported, "maxmemory-policy", ({ evictionPolicy }) => evictionPolicy),
    ...differenceIn(reported, "version", ({ version }) => version),
  ];
}

function differenceIn(
  reported: readonly Reported[],
  what: string,
  valueOf: (facts: NodeFacts) => string | undefined,
): readonly Finding[] {
  const groups = groupsOf(reported, valueOf);
  if (groups.length < 2) return [];
  const texts = groups.map(({ value, nodes }) => `${nodes.join(", ")}: ${value}`);
  const nodes = groups.flatMap((group) => group.nodes);
  const message = `the nodes differ in ${what} (${texts.join("; ")}): configure them alike, so that they survive the same failures`;
  return [{ code: "different-settings", severity: "warning", nodes, message }];
}

/** Compares with the median, so that one wrong clock does not implicate the others. */
function clockFindings(reported: readonly Reported[]): readonly Finding[] {
  const offsets = reported.flatMap(({ facts }) => (facts.clock === undefined ? [] : [facts.clock.offsetMs]));
  const middleMs = offsets.sort((a, b) => a - b)[Math.floor(offsets.length / 2)] ?? 0;
  return reported.flatMap(({ node, facts: { clock } }): readonly Finding[] => {
    if (clock === undefined || offsets.length < 2) return [];
    const aheadMs = clock.offsetMs - middleMs;
    if (Math.abs(aheadMs) - clock.uncertaintyMs <= CLOCK_DIFFERENCE_MAX_MS) return [];
    const direction = aheadMs > 0 ? "ahead of" : "behind";
    const message = `the wall clock of node ${node} is about ${String(Math.round(Math.abs(aheadMs) / 1000))} s ${direction} the median of the nodes, so either its clock or most others are wrong. A step would expire keys at the wrong time; ${CLOCK_REMEDY}`;
    return [{ code: "clock-difference", severity: "warning", nodes: [node], message }];
  });
}

const NEEDS_INFO =
  ". Grant +info: without it, the restart guard cannot see evictions, and grants no lock unless you have set neverEvicts";

function deniedFindings(reported: readonly Reported[]): readonly Finding[] {
  return groupsOf(reported, ({ denied }) => (denied.length === 0 ? undefined : denied.join(", "))).map(
    ({ value, nodes }) => ({
      code: "denied",
      severity: "warning",
      nodes,
      message: `${nodes.length === 1 ? "Node" : "Nodes"} ${nodes.join(", ")} ${nodes.length === 1 ? "does" : "do"} not answer ${value} for this user, so some checks were skipped${value.includes("INFO") ? NEEDS_INFO : ""}`,
    }),
  );
}

function unreachedFindings(report: NodeReport): readonly Finding[] {
  if (report.kind === "told") return [];
  const message = `Node ${report.node} could not be probed: ${report.cause}`;
  return [{ code: "unreached", severity: "warning", nodes: [report.node], message }];
}

/** Groups nodes by a reported value, omitting those that report none. */
function groupsOf(
  reported: readonly Reported[],
  valueOf: (facts: NodeFacts) => string | undefined,
): readonly { readonly value: string; readonly nodes: readonly string[] }[] {
  const groups = new Map<string, string[]>();
  for (const { node, facts } of reported) {
    const value = valueOf(facts);
    if (value === undefined) continue;
    const nodes = groups.get(value) ?? [];
    nodes.push(node);
    groups.set(value, nodes);
  }
  return [...groups].map(([value, nodes]) => ({ value, nodes }));
}

/**
 * - `replica`, `same-server`, `cluster-server`, `sentinel`: the node is not an independent master. These are only
 *   warnings if the coordinator is in use and has a quorum without the node.
 * - `even-count`: the last node adds no fault tolerance.
 * - `eviction`: lock keys may be evicted. Under the restart guard, an eviction stops new locks for one maximum TTL.
 * - `different-settings`: the nodes differ in persistence, eviction policy or version.
 * - `clock-difference`: a wall clock is far from the others.
 * - `denied`: a probe command was denied, so checks were skipped.
 * - `unreached`: the node did not answer in time.
 * - `mismatched`, `quarantined`: the restart guard keeps the node from voting. Only `redlock.probe()` returns these.
 * - `downgraded`: a durable node has a volatile guard. Only `redlock.probe()` returns it.
 * - `still-durable`: a guard is durable, but this client has no `durable` option. Only `redlock.probe()` returns it.
 * - `sentinel-list`: a listed or known Sentinel does not answer, or the list is too short. Only `redlock.probe()` returns it.
 * - `not-a-lock`: `tryAcquire` was refused by a key that never expires, or that is not a string.
 */
export type FindingCode =
  | "replica"
  | "same-server"
  | "cluster-server"
  | "sentinel"
  | "even-count"
  | "eviction"
  | "different-settings"
  | "clock-difference"
  | "denied"
  | "unreached"
  | "mismatched"
  | "quarantined"
  | "downgraded"
  | "still-durable"
  | "sentinel-list"
  | "not-a-lock"
  | "waiting";

/** A problem with the nodes or their configuration. */
export interface Finding {
  readonly code: FindingCode;
  /** A `refusal` blocks all acquires. */
  readonly severity: "refusal" | "warning";
  /** The affected nodes; empty if the finding concerns the whole list. */
  readonly nodes: readonly string[];
  /** The problem and its remedy. */
  readonly message: string;
}
