/**
 * Chooses the lease that a fault should hit, and the moment. The holder is the instance that set the lease's key, or
 * the last one that the lease was transferred to.
 */
import { median } from "../../../model/quantile.ts";
import type { RandomStream } from "../../../model/random-stream.ts";
import type { Instances } from "../watching/instances.ts";
import { leaseEndMs, type ServiceLease, type Leases, ttlOf } from "../watching/leases.ts";
import type { Processes } from "../watching/processes.ts";
import type { ReportedSection } from "../watching/service-log.ts";

export interface Target {
  readonly lease: ServiceLease;
  readonly worker: string;
  /** The holder's latest open section, if its lines show one. */
  readonly section: ReportedSection | undefined;
  /** The usual time from grant to release on this kind of key, or 0 before the first release. */
  readonly holdMs: number;
  /** How often this fault has come too late. */
  readonly missCount: number;
}

export interface AimParts<Followed extends Processes = Instances> {
  readonly instances: Followed;
  readonly leases: Leases;
  readonly nowMs: () => number;
}

interface Wish {
  readonly random: RandomStream;
  readonly untilMs: number;
  readonly paceMs: number;
  /** The kinds of key that this fault has hit. */
  readonly hit: ReadonlySet<ServiceLease["kind"]>;
  /** How often this fault has come too late. After a miss, it is aimed at the very start of a lease. */
  readonly missCount: number;
  readonly accepts: (lease: ServiceLease) => boolean;
}

/**
 * For this long, `aim` waits for an ideal target: a holder that is inside its section, on a kind of key that this fault
 * has not hit yet. Then it takes any holder, because a service that buffers its lines never shows an open section.
 */
const CHOOSY_MS = 3000;
/** The assumed time from grant to release, if no release has been seen. Some locks are always left to expire. */
const FIRST_SPAN_MS = 20;

/**
 * Waits for a lease, and resolves part of the way through the time for which such a lease is usually held. Resolves to
 * `undefined` if it finds none by `untilMs`.
 */
export async function aim(
  parts: AimParts<Processes>,
  { random, untilMs, paceMs, hit, missCount, accepts }: Wish,
): Promise<Target | undefined> {
  const { instances, leases, nowMs } = parts;
  const halfTimeMs = (nowMs() + untilMs) / 2;
  const choosyUntilMs = Math.min(nowMs() + Math.max(CHOOSY_MS, 1.5 * paceMs), halfTimeMs);
  let linesUntilMs: number | undefined;
  while (nowMs() < untilMs) {
    const sinceMs = nowMs();
    const lease = await instances.until(untilMs - sinceMs, () => {
      const all = leases.recent().filter(accepts);
      const unhit = all.filter(({ kind }) => !hit.has(kind));
      // A lease that has just begun is best. A leader may never begin a new one, so after twice the usual time of a
      // hold, a lease that has just been renewed will do.
      const isFresh = (one: ServiceLease): boolean =>
        one.activeMs >= sinceMs && (one.fromMs >= sinceMs || nowMs() >= sinceMs + 2 * holdOf(one, all));
      const isChoosy = nowMs() < choosyUntilMs;
      const live = (unhit.length > 0 && isChoosy ? unhit : all).filter((one) => leaseEndMs(one) > nowMs());
      if (isChoosy) return live.findLast(isFresh);
      // A holder may work under one lease for long, and never write its key again. A section that has just begun has
      // the most work left, so an older one must do only when half of the time is gone.
      const enteredMs = nowMs() < halfTimeMs ? sinceMs : -Infinity;
      return live.findLast(isFresh) ?? live.findLast((one) => isWorkedUnder(one, instances, enteredMs));
    });
    if (lease === undefined) break;
    // The last fault may have blocked the lock until now. That time gave no chance to see an open section.
    linesUntilMs ??= Math.max(choosyUntilMs, Math.min(nowMs() + CHOOSY_MS, (nowMs() + untilMs) / 2));
    const holdMs = holdOf(lease, leases.recent());
    // A hold that outlasts its TTL is hit within the first quarter of the TTL. The holder then still has work left when
    // it learns of its loss, so the run shows whether it stops.
    const spanMs = holdMs > ttlOf(lease) ? ttlOf(lease) / 4 : holdMs || FIRST_SPAN_MS;
    await instances.until(
      lease.fromMs + spanMs * (0.1 + (missCount > 0 ? 0 : 0.6 * random.fraction())) - nowMs(),
    );
    const worker = [...lease.receivers].at(-1) ?? lease.worker ?? instances.openSections()[0]?.worker ?? "W1";
    const openSection = (): ReportedSection | undefined =>
      instances.openSections().findLast((open) => open.worker === worker);
    // A leader may log each of its tasks, and be between two of them at every renewal. So wait for its next enter line.
    if (lease.isRenewed && instances.hasLines()) {
      const limitMs = Math.min(ttlOf(lease), (untilMs - nowMs()) / 2);
      await instances.until(limitMs, () => openSection() ?? (leaseEndMs(lease) <= nowMs() || undefined));
    }
    const section = openSection();
    const isEarly = section === undefined && instances.hasLines() && nowMs() < linesUntilMs;
    if (isEarly || leaseEndMs(lease) <= nowMs() || !accepts(lease) || instances.hasEnded(worker)) continue;
    return { lease, worker, section, holdMs, missCount };
  }
  return undefined;
}

/** Whether the holder is in a section that it entered during the lease, and not before `sinceMs`. */
function isWorkedUnder(lease: ServiceLease, instances: Processes, sinceMs: number): boolean {
  return instances
    .openSections()
    .some(
      ({ worker, enter }) => worker === lease.worker && enter.beforeMs >= Math.max(sinceMs, lease.firstMs),
    );
}

/** The usual time from grant to release on this kind of key. */
export function holdOf({ kind }: ServiceLease, leases: readonly ServiceLease[]): number {
  const released = leases.filter((lease) => lease.kind === kind && lease.releasedMs < Infinity);
  return median(released.map(({ fromMs, releasedMs }) => releasedMs - fromMs)) || 0;
}

/** Whether the holder has left the section in which a fault met it. */
export const hasLeft = ({ instances }: AimParts<Processes>, { section }: Pick<Target, "section">): boolean =>
  instances.openSections().every(({ enter }) => enter !== section?.enter);
