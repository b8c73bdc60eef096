/**
 * What every fault does in its turn. It aims at a lease, and tries again if that lease ends before the fault is in
 * force. The turns of a run share one *ledger*, in which each leaves what later turns and the report must know.
 */
import type { LiveCluster } from "../../../execution/backends/real/live/live-cluster.ts";
import { faultName } from "../../../model/faults/fault-names.ts";
import type { RandomStream } from "../../../model/random-stream.ts";
import { timeText } from "../../../model/time-text.ts";
import type { ChaosFault, ChaosSettings } from "../options.ts";
import type { Progress } from "../progress.ts";
import { IncompleteRunError } from "../watching/processes.ts";
import {
  isOfRenewedKind,
  leaseEndMs,
  type ServiceLease,
  type TimedEvent,
  ttlOf,
} from "../watching/leases.ts";
import type { ChaosRecord } from "../watching/record.ts";
import { aim, type AimParts, hasLeft, type Target } from "./aim.ts";
import type { RefusedHolder } from "./brief-errors.ts";
import type { EarlyExpiry } from "./early-expiry.ts";
import type { Injections } from "./injections.ts";
import { MARGIN_MS, type Pace, STEP_MS } from "./pace.ts";
import type { ReleasePauses } from "./release-pause.ts";
import { whyMissed } from "./why-missed.ts";

export interface FaultParts extends AimParts {
  readonly cluster: LiveCluster;
  readonly injections: Injections;
  readonly expiry: EarlyExpiry;
  readonly releasePauses: ReleasePauses;
  readonly pace: Pace;
  readonly settings: ChaosSettings;
  readonly progress: Progress;
  readonly record: (event: TimedEvent) => void;
  readonly ledger: Ledger;
}

export interface Turn extends FaultParts {
  readonly kind: ChaosFault;
  /** A choice that a miss repeats forks its own stream from this one, so the miss changes no later choice. */
  readonly random: RandomStream;
  /** The run cannot pass unless this fault hits. */
  readonly isFirst: boolean;
  /** The leases that it may be aimed at. Default: those that end by themselves. */
  readonly accepts?: (lease: ServiceLease) => boolean;
}

export interface Ledger {
  /** When `--duration` is over. The extra work of the first round postpones it. */
  endMs: number;
  /** The faults that hit a lock holder. */
  hitCount: number;
  /** The faults that were aimed at a holder, including those that missed or were cut short. */
  attemptCount: number;
  /** The holder that the latest fault hit. The next fault waits for it, at most until `untilMs`. */
  victim:
    | { readonly kind: "none" }
    | { readonly kind: "hit"; readonly target: Target; readonly untilMs: number };
  /** The first partition let a renewed lease run out, or the lab expired the lease early, or neither has happened. */
  firstPartition:
    | { readonly kind: "none" | "ran-out" }
    | { readonly kind: "cut-short"; readonly lease: ServiceLease };
  /** The holder that the first READONLY refused. `too-seldom`: the brief errors after it met no renewal. */
  firstErrors:
    | { readonly kind: "none" }
    | { readonly kind: "refused" | "too-seldom"; readonly holder: RefusedHolder };
  /** The kinds of key that each fault has been aimed at. */
  readonly aimedAt: Map<ChaosFault, Set<ServiceLease["kind"]>>;
  /** The cuts of bystanders for which no instance was without a lease. */
  readonly skippedCuts: ("lose" | "refuse")[];
  readonly pauses: ChaosRecord["pauses"][number][];
  /** Sentences for the report. */
  readonly notes: string[];
}

/** Resolves to whether the fault hit. */
type Attempt = (target: Target, untilMs: number) => Promise<boolean>;

const GAP_MS = { min: 200, spread: 600 };

export function newLedger(): Ledger {
  return {
    endMs: 0,
    hitCount: 0,
    attemptCount: 0,
    victim: { kind: "none" },
    firstPartition: { kind: "none" },
    firstErrors: { kind: "none" },
    aimedAt: new Map(),
    skippedCuts: [],
    pauses: [],
    notes: [],
  };
}

/** @throws IncompleteRunError if a fault of the first round never hits. A later one gives up when the run is over. */
export async function untilHit(turn: Turn, attempt: Attempt): Promise<void> {
  if (await tryUntilHit(turn, attempt)) turn.ledger.hitCount += 1;
}

/** Like `untilHit`, for a step that only prepares a fault and so does not count as one. */
export async function tryUntilHit(turn: Turn, attempt: Attempt): Promise<boolean> {
  const { ledger, settings, pace, progress, nowMs } = turn;
  const { kind, isFirst, accepts = (lease: ServiceLease) => !isEndless(lease) } = turn;
  const untilMs = isFirst ? nowMs() + settings.timeout + pace.ms : ledger.endMs;
  const hit = ledger.aimedAt.getOrInsertComputed(kind, () => new Set());
  const wish = { random: turn.random.fork("aim"), untilMs, hit, accepts, paceMs: pace.ms };
  const what = `the ${faultName(kind)} fault to hit a lock holder`;
  return await progress.during({ what, limitMs: isFirst ? untilMs - nowMs() : 0 }, async () => {
    for (let missCount = 0; ; missCount++) {
      const target = await aim(turn, { ...wish, missCount });
      if (target === undefined && !isFirst) return false;
      if (target === undefined) throw new IncompleteRunError(whyMissed(turn, missCount));
      expireEarlyIfTooLong(turn, target.lease);
      hit.add(target.lease.kind);
      ledger.attemptCount += 1;
      if (await attempt(target, untilMs)) return true;
    }
  });
}

export function expireEarlyIfTooLong({ expiry, progress }: FaultParts, lease: ServiceLease): void {
  if (expiry.turnOnFor(lease))
    progress.say(
      `${lease.key} has a TTL of ${timeText(ttlOf(lease))}, too long to outlast. The lab will expire it early, as with --expire-early.`,
    );
}

/** Later rounds repeat the first one, so only `--verbose` lists them. */
export function tell({ isFirst, settings, progress }: Turn, sentence: string): void {
  if (isFirst || settings.verbose === true) progress.say(sentence);
}

/** Runs an extra test, whose time does not count towards `--duration`. */
export async function outsideDuration(
  { ledger, nowMs }: FaultParts,
  test: () => Promise<void>,
): Promise<void> {
  const fromMs = nowMs();
  await test();
  ledger.endMs += nowMs() - fromMs;
}

export async function leaveGap(parts: FaultParts, random: RandomStream): Promise<void> {
  await parts.instances.until(GAP_MS.min + random.below(GAP_MS.spread));
  await letVictimFinish(parts);
}

/**
 * A holder that wakes up without its lock has one TTL to stop. A job that renews may first end its step, whichever
 * fault took its lease.
 */
export function noteVictim({ kind, ledger, leases, expiry, nowMs }: Turn, target: Target): void {
  const { lease } = target;
  const isLost = kind === "pause" || kind === "partition" || leaseEndMs(lease) <= nowMs();
  const wakingMs = kind === "pause" ? expiry.ttlOf(lease) + 2 * MARGIN_MS : 0;
  const stepMs = isLost && isOfRenewedKind(lease, leases) ? STEP_MS : 0;
  ledger.victim = { kind: "hit", target, untilMs: nowMs() + Math.max(wakingMs, stepMs) };
}

/**
 * If the next fault came before a late holder has left, the holder could be waiting for that fault's victim, or could
 * leave because of that fault. The run would not show whether it ignores its loss.
 */
export async function letVictimFinish(parts: FaultParts): Promise<void> {
  const { ledger, instances, settings, nowMs } = parts;
  if (ledger.victim.kind === "none" || settings.faultDuration !== undefined) return;
  const { target, untilMs } = ledger.victim;
  await instances.until(untilMs - nowMs(), () => hasLeft(parts, target) || undefined);
}

export const isEndless = ({ expiresMs }: ServiceLease): boolean => expiresMs === Infinity;

export function shuffled<Item>(items: readonly Item[], random: RandomStream): readonly Item[] {
  return items
    .map((item) => ({ item, rank: random.fraction() }))
    .sort((left, right) => left.rank - right.rank)
    .map(({ item }) => item);
}
