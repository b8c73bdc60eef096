/** Picks the lease that a fault hits. Its sender is the holder. */
import type { RandomStream } from "../model/random-stream.ts";
import type { Instances } from "./instances.ts";
import { endOf, type Lease, type Leases, median, ttlOf } from "./leases.ts";
import type { ReportedSection } from "./service-log.ts";
import type { Targets } from "./targets.ts";

export interface Target {
  readonly lease: Lease;
  readonly worker: string;
  /** The holder's latest open section, if its lines show one. */
  readonly section: ReportedSection | undefined;
  /** The usual time from grant to release on this kind of key, or 0 before the first release. */
  readonly holdMs: number;
  /** How often this fault has come too late. */
  readonly missCount: number;
}

export interface AimParts {
  readonly instances: Instances;
  readonly leases: Leases;
  readonly targets: Targets;
  readonly nowMs: () => number;
}

interface Wish {
  readonly random: RandomStream;
  readonly untilMs: number;
  readonly paceMs: number;
  /** The kinds of key that this fault has hit. */
  readonly hit: ReadonlySet<Lease["kind"]>;
  /** A fault that has come too late is aimed at the start of a hold. */
  readonly missCount: number;
  readonly accepts: (lease: Lease) => boolean;
}

/** How long to prefer a holder that is inside its section, and a kind of key that is new. Buffered lines never show one. */
const CHOOSY_MS = 3000;
/** Stands in for the hold of a lock that is left to expire. */
const FIRST_SPAN_MS = 20;

/** Resolves when a lease is part of the way through its usual hold, or to undefined at `untilMs`. */
export async function aim(
  parts: AimParts,
  { random, untilMs, paceMs, hit, missCount, accepts }: Wish,
): Promise<Target | undefined> {
  const { instances, leases, targets, nowMs } = parts;
  const choosyUntilMs = Math.min(nowMs() + Math.max(CHOOSY_MS, 1.5 * paceMs), (nowMs() + untilMs) / 2);
  while (nowMs() < untilMs) {
    const sinceMs = nowMs();
    const lease = await instances.until(untilMs - sinceMs, () => {
      const all = targets.recent().filter(accepts);
      const unhit = all.filter(({ kind }) => kind.isLock && !hit.has(kind));
      // A renewal in the middle of a hold will do if no hold begins.
      const isFresh = (one: Lease): boolean =>
        one.activeMs >= sinceMs && (one.fromMs >= sinceMs || nowMs() >= sinceMs + 2 * holdOf(one, all));
      return (unhit.length > 0 && nowMs() < choosyUntilMs ? unhit : all).findLast(
        (one) => isFresh(one) && endOf(one) > nowMs(),
      );
    });
    if (lease === undefined) break;
    const holdMs = holdOf(lease, leases.recent());
    // A long hold is hit early, so that the holder has work left when it learns of its loss.
    const spanMs = holdMs > ttlOf(lease) ? ttlOf(lease) / 4 : holdMs || FIRST_SPAN_MS;
    await instances.until(
      lease.fromMs + spanMs * (0.1 + (missCount > 0 ? 0 : 0.6 * random.fraction())) - nowMs(),
    );
    const worker = [...lease.receivers].at(-1) ?? lease.worker ?? instances.openSections()[0]?.worker ?? "W1";
    const section = instances.openSections().findLast((open) => open.worker === worker);
    const isEarly = section === undefined && instances.hasLines() && nowMs() < choosyUntilMs;
    if (isEarly || endOf(lease) <= nowMs() || !accepts(lease) || !instances.isRunning(worker)) continue;
    const locks = targets
      .recent()
      .filter((one) => accepts(one) && one.worker === worker && one.kind.isLock && endOf(one) > nowMs());
    return { lease: lease.kind.isLock ? lease : (locks.at(-1) ?? lease), worker, section, holdMs, missCount };
  }
  return undefined;
}

function holdOf({ kind }: Lease, leases: readonly Lease[]): number {
  const released = leases.filter((lease) => lease.kind === kind && lease.releasedMs < Infinity);
  return median(released.map(({ fromMs, releasedMs }) => releasedMs - fromMs));
}
