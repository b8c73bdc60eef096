/** Maps each fault onto a candidate's servers. */
import { type Fault, type FaultOf, LEADER } from "../../../model/faults/fault.ts";
import { majorityOf } from "../../../model/plan/lab-settings.ts";
import { type Candidate, isReplicated, restartedCount } from "../candidates.ts";
import { causesFailover, type FaultName } from "../fault-list.ts";

/** The worker that holder faults and the minority partition hit. */
export const HOLDER = "W1";
export const RIVAL = "W2";

export interface Targets {
  readonly candidate: Candidate;
  /** All nodes. Server faults hit the first ones; a minority is taken from the end. */
  readonly nodes: readonly string[];
  readonly workers: readonly string[];
  readonly ttlMs: number;
  /** How long servers stay down or cut off. */
  readonly outageMs: number;
  /** Whether a partition resets connections or silently drops their data. */
  readonly how: FaultOf<"cut-link">["how"];
  /** Whether a lost majority restarts at once, while the holder's lease is still valid. */
  readonly restartsAtOnce?: boolean;
  /** Whether a server crash hits a follower instead of the leader. */
  readonly hitsFollower?: boolean;
}

export interface Injection {
  readonly fault: Fault;
  readonly delayMs?: number;
}

const RESTART_MS = 200;
/** Servers round leases up, to as much as two seconds, and expire them late. */
export const PAUSE_MARGIN_MS = 2500;
const SLOW = { direction: "reply", latencyMs: 40, jitterMs: 20 } as const;

/** A time after which every lease has ended, whatever its drift. */
export function beyondLeaseMs(ttlMs: number): number {
  return Math.round(1.02 * ttlMs) + 1000;
}

function peersOf(candidate: Candidate, peers: "others" | "all"): Pick<FaultOf<"cut-link">, "peers"> {
  return isReplicated(candidate) ? { peers } : {};
}

export function whyNotApplicable({ design, servers }: Candidate, fault: FaultName): string | undefined {
  if (design !== "database" || servers > 1 || fault !== "empty-restart") return undefined;
  return "It would erase the only copy of the protected rows.";
}

/** The injections that make up a fault. They start together, unless they have a delay. */
export function injectionsOf(fault: FaultName, targets: Targets): readonly Injection[] {
  const { candidate, nodes, ttlMs } = targets;
  const [node = "A"] = nodes;
  if (targets.hitsFollower === true) return [{ fault: followerCrash(targets) }];
  if (candidate.isManaged === true && causesFailover(fault)) return [{ fault: { kind: "fail-over", node } }];
  if (fault !== "empty-restart" || candidate.delaysEmptyRestart !== true)
    return faultsOf(fault, targets).map((own) => ({ fault: own }));
  return [
    { fault: { kind: "crash-node", node } },
    { fault: { kind: "exchange-node", node }, delayMs: beyondLeaseMs(ttlMs) },
  ];
}

/** The first node starts as the leader. A replica without an address of its own is cut off from its primary instead. */
function followerCrash({ candidate, nodes, outageMs }: Targets): Fault {
  const node = nodes.at(-1) ?? "A";
  return candidate.isManaged === true
    ? { kind: "hold-replication", node, replica: 1, forMs: outageMs }
    : { kind: "crash-node", node, downForMs: outageMs };
}

function faultsOf(fault: FaultName, targets: Targets): readonly Fault[] {
  const { candidate, nodes, workers, ttlMs, outageMs: forMs, how, restartsAtOnce = false } = targets;
  const first = isReplicated(candidate) ? LEADER : (nodes[0] ?? "A");
  const majority = nodes.slice(0, majorityOf(nodes.length));
  const minority = nodes.slice(majority.length);
  const cut = { kind: "cut-link", how, forMs } as const;
  const isolate = { ...cut, ...peersOf(candidate, "others") };
  const crash = (some: readonly string[], downForMs = forMs): readonly Fault[] =>
    some.map((node) => ({ kind: "crash-node", node, downForMs }));
  switch (fault) {
    case "none":
      return [];
    case "server-killed":
      return crash([first]);
    case "two-servers-lost":
      return crash(nodes.slice(0, 2));
    case "empty-restart":
      return [{ kind: "exchange-node", node: first }];
    case "power-loss":
      return nodes.map((node) => ({ kind: "lose-power", node, downForMs: RESTART_MS }));
    case "minority-partition":
      return [
        { ...cut, workers: [HOLDER], nodes: majority },
        ...(minority.length === 0 ? [] : [{ ...isolate, workers: workers.slice(1), nodes: minority }]),
      ];
    case "isolated-leader":
      return [{ ...isolate, how: "lose", workers, nodes: [first] }];
    case "majority-lost":
      return crash(majority, restartsAtOnce ? RESTART_MS : forMs);
    case "slow-network":
      return [{ kind: "slow-link", workers, nodes, forMs: ttlMs, ...SLOW, ...peersOf(candidate, "all") }];
    case "clock-jump":
      return [{ kind: "jump-clock", node: first, byMs: 2 * ttlMs }];
    case "holder-paused":
      return [{ kind: "pause-worker", worker: HOLDER, forMs: ttlMs + PAUSE_MARGIN_MS }];
    case "holder-killed":
      return [{ kind: "crash-worker", worker: HOLDER }];
  }
}

/** Adds a round-trip time to every link. */
export function delaysOf(
  { candidate, nodes, workers }: Pick<Targets, "candidate" | "nodes" | "workers">,
  rttMs: number,
): readonly Fault[] {
  const slow = { kind: "slow-link", workers, nodes, ...peersOf(candidate, "all") } as const;
  return [
    { ...slow, direction: "request", latencyMs: Math.floor(rttMs / 2) } as const,
    { ...slow, direction: "reply", latencyMs: Math.ceil(rttMs / 2) } as const,
  ].filter(({ latencyMs }) => latencyMs > 0);
}

/** The link faults of the worst case: those before the holder's acquire, and those that come with the fault. */
interface Attack {
  readonly before: readonly Fault[];
  readonly during: readonly Fault[];
}

/** Shorter than a PostgreSQL client's timeout, so that a synchronous commit is delayed but acknowledged. */
const REPLICATION_GAP_MS = 1500;

/**
 * The same attack for every design: the lock reaches only as many servers as the candidate insists on. If one server
 * then forgets it, the rival can reach none of the others that have it.
 */
export function attackOf(fault: FaultName, { candidate, nodes, ttlMs }: Targets): Attack {
  const { copies, design } = candidate;
  // A database that insists on all its servers has no spare one. The gap then tests that its commit really waits.
  const spare = nodes.slice(design === "database" && copies === nodes.length ? 1 : copies);
  const witnesses = nodes.slice(1, design === "database" ? 1 : copies);
  const removesOne = fault === "server-killed" || fault === "isolated-leader";
  const erasesOne = fault === "empty-restart" || fault === "clock-jump";
  const none = { before: [], during: [] };
  if (candidate.isManaged === true && causesFailover(fault))
    return { before: [{ kind: "hold-replication", node: nodes[0] ?? "A", replica: 1 }], during: [] };
  if (spare.length === 0 || !(removesOne || erasesOne || restartedCount(candidate, fault) > 0)) return none;
  if (!isReplicated(candidate)) {
    const cut = { kind: "cut-link", how: "refuse" } as const;
    // After the loss of a majority, a surviving master could supply the token that the others lost.
    const workers = fault === "majority-lost" ? [HOLDER, RIVAL] : [HOLDER];
    const split = erasesOne ? [{ ...cut, workers: [RIVAL], nodes: witnesses }] : [];
    return { before: [{ ...cut, workers, nodes: spare }, ...split], during: [] };
  }
  // A running leader expires leases alone. Cutting off both replicas would make the Sentinels fail over by itself.
  if (fault === "clock-jump" || (design === "primary-replica" && copies === 1 && !removesOne)) return none;
  const cut = { kind: "cut-link", how: "lose", peers: "others" } as const;
  return {
    before: [{ ...cut, workers: [], nodes: spare, forMs: REPLICATION_GAP_MS }],
    during:
      erasesOne && witnesses.length > 0 ? [{ ...cut, workers: [RIVAL], nodes: witnesses, forMs: ttlMs }] : [],
  };
}
