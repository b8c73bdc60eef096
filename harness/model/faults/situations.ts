/**
 * Sorts faults into *situations*: what a reader would say that the lock went through. One kind of fault can be two
 * situations. A pause of 50 ms and a pause past the TTL are both `pause-worker`, but a lock survives only the first.
 */
import type { EventOf } from "../history/event.ts";
import type { HistoryHeader } from "../history/history.ts";
import { assumptionBrokenBy } from "../plan/envelope.ts";
import { longestLifetimeMs, type RunPlan } from "../plan/run-plan.ts";
import { isRedis } from "../system-name.ts";
import { keyLossOf } from "./fault-catalogue.ts";
import type { FaultKind, PlannedFault } from "./fault.ts";

interface SituationEntry {
  readonly words: string;
  /**
   * What it can defeat in a correct lock. `holder`: the holder goes on after its lease. `lease`: the servers forget a
   * lease that is still running.
   */
  readonly defeats?: "holder" | "lease";
  /** If it lasts for a TTL, it keeps a lock from renewing itself. */
  readonly stopsRenewal?: true;
  /** A summary says so if it was not tested. */
  readonly isMain?: true;
}

/** In the order in which a summary lists them. */
const TABLE = {
  "slow-link": { words: "slow links", stopsRenewal: true, isMain: true },
  "cut-link": { words: "cut links", stopsRenewal: true, isMain: true },
  errors: { words: "errors from Redis", stopsRenewal: true, isMain: true },
  "server-crash": { words: "server crashes", stopsRenewal: true, isMain: true },
  "worker-crash": { words: "killed holders", isMain: true },
  "short-pause": { words: "short pauses" },
  "long-pause": { words: "pauses past the TTL", defeats: "holder", isMain: true },
  "idle-pause": { words: "long pauses outside the critical section" },
  "failed-job": { words: "async jobs that throw" },
  "sudden-throw": { words: "jobs that throw synchronously" },
  "empty-restart": { words: "restarts that lose keys", defeats: "lease", isMain: true },
  failover: { words: "failovers", defeats: "lease", isMain: true },
  "clock-jump": { words: "server clocks that jump ahead", defeats: "lease", isMain: true },
  drift: { words: "small clock drift" },
  stall: { words: "stalled servers", stopsRenewal: true },
  "lost-key": { words: "deleted or evicted keys", defeats: "lease" },
  "spare-key": { words: "the loss of too few keys to free the lock" },
  "fast-clock": { words: "large clock drift", defeats: "lease" },
  "slow-write": { words: "delayed writes", defeats: "holder" },
  "lossy-link": { words: "lost packets", stopsRenewal: true },
  "reset-link": { words: "reset connections" },
  "clock-back": { words: "server clocks set back" },
  "client-clock": { words: "client clocks that jump", defeats: "lease" },
  suspension: { words: "suspended machines", defeats: "lease" },
  "replaced-server": { words: "replaced servers", defeats: "lease" },
  "lost-scripts": { words: "flushed scripts" },
  "lost-counter": { words: "a token counter that goes back", defeats: "holder" },
} as const satisfies Readonly<Record<string, SituationEntry>>;

export type Situation = keyof typeof TABLE;
export const SITUATIONS: Readonly<Record<Situation, SituationEntry>> = TABLE;
export const SITUATION_NAMES = Object.keys(TABLE).filter((name): name is Situation => name in TABLE);

/** `null`: the fault only prepares another one. */
const USUAL: Readonly<Record<FaultKind, Situation | null>> = {
  "pause-worker": "short-pause",
  "suspend-worker": "suspension",
  "crash-worker": "worker-crash",
  "jump-worker-clock": "client-clock",
  "skew-worker-clock": "drift",
  "cut-link": "cut-link",
  "slow-link": "slow-link",
  "lossy-link": "lossy-link",
  "reset-link": "reset-link",
  "slow-resource": "slow-write",
  "crash-node": "server-crash",
  "lose-power": "server-crash",
  "stall-node": "stall",
  errors: "errors",
  "hold-sync": null,
  "jump-clock": "clock-jump",
  "skew-clock": "drift",
  "flush-node": "lost-key",
  "flush-scripts": "lost-scripts",
  "evict-key": "lost-key",
  "delete-key": "lost-key",
  "exchange-node": "replaced-server",
  "fail-over": "failover",
  "fail-back": "failover",
  "back-up-node": null,
  "hold-replication": null,
  "hold-sentinels": null,
  "redirect-address": "replaced-server",
  "rewind-counter": "lost-counter",
};

const isFaultKind = (name: string | undefined): name is FaultKind => name !== undefined && name in USUAL;

/** The usual situation of a kind of fault. */
export const situationOfKind = (kind: string): Situation | undefined =>
  (isFaultKind(kind) ? USUAL[kind] : null) ?? undefined;

/** A history that is checked on its own has no plan. Its events still give each fault's kind and length. */
export function situationOf(
  applied: EventOf<"fault-applied">,
  { header, plan }: { readonly header: HistoryHeader; readonly plan: RunPlan | undefined },
): Situation | undefined {
  const planned = plan?.faults.find(({ id }) => id === applied.fault);
  const kind = applied.faultKind ?? planned?.fault.kind;
  if (!isFaultKind(kind)) return undefined;
  if (kind === "pause-worker") {
    const ttlMs = plan?.workers.find(({ id }) => applied.workers.includes(id))?.ttlMs ?? header.ttlMs;
    const forMs = planned?.fault.kind === kind ? planned.fault.forMs : undefined;
    return (applied.forMs ?? forMs ?? 0) >= ttlMs ? "long-pause" : "short-pause";
  }
  const strong = plan && planned && isRedis(header) ? strongForm(planned, plan) : undefined;
  return strong ?? USUAL[kind] ?? undefined;
}

/** The situation of a fault whose size or direction sets it apart from the usual one of its kind. */
function strongForm(planned: PlannedFault, plan: RunPlan): Situation | undefined {
  const { fault } = planned;
  if (fault.kind === "jump-clock") return fault.byMs < 0 ? "clock-back" : undefined;
  if (fault.kind === "skew-clock" || fault.kind === "skew-worker-clock")
    return assumptionBrokenBy(planned, plan) === undefined ? undefined : "fast-clock";
  if (fault.kind !== "crash-node" && fault.kind !== "lose-power") return undefined;
  const keepsKeys = keyLossOf(fault, plan) === "nothing";
  const longestMs = plan.workers.length === 0 ? plan.settings.ttlMs : longestLifetimeMs(plan);
  return keepsKeys || (fault.downForMs ?? Infinity) >= longestMs ? undefined : "empty-restart";
}
