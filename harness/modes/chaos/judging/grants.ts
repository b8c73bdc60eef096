/**
 * Matches each critical section to the lease under which it ran. guards.ts has learnt which keys guard the section's
 * resource. This file picks the best lease on those keys, among the leases that the section's instance created or
 * received. A section for which there is none may have run without the lock.
 */
import { type StallEvent, Stalls } from "../../../evidence/stalls.ts";
import { firstIndex } from "../../../model/binary-search.ts";
import { groupBy } from "../../../model/group-by.ts";
import type { NodeName } from "../../../model/history/event.ts";
import { majorityOf } from "../../../model/plan/lab-settings.ts";
import { affects, type FaultPeriod, IN_FLIGHT_MS } from "../watching/fault-period.ts";
import { type Candidates, type Group, learnGuards, misfitMs, type Pair, relationOf } from "./guards.ts";
import { leaseEndMs, isGranted, type ServiceLease, ttlOf } from "../watching/leases.ts";
import { kindOfResource } from "../../../evidence/traffic/names.ts";
import type { ReportedSection } from "../watching/service-log.ts";

export interface NodeObservations {
  /** Oldest first, including the attempts that lacked a majority. */
  readonly leases: readonly ServiceLease[];
  readonly faults?: readonly FaultPeriod[];
  readonly stalls?: readonly StallEvent[];
  /** The lab expired keys early, so a lease may have lost its keys long before its `expiresMs`. */
  readonly expiresEarly?: boolean;
}

export interface Ungranted {
  readonly section: ReportedSection;
  /**
   * What the instance mistook for a valid lock, if anything: an attempt without a majority, or a lease that had long
   * expired.
   */
  readonly mistaken: ServiceLease | undefined;
  /**
   * The section may have had a lease after all. Its line may have been late, or the lab may not know who sent a
   * command.
   */
  readonly isUncertain: boolean;
}

export const KEY_STAMP_ERROR_MS = 2;
/** Bounds the search among attempts, and among keys that are left to expire. */
const NEAR_MAX = 100;

export class Grants {
  readonly groups: readonly Group[];
  readonly #observed: NodeObservations;
  readonly #stalls: Stalls;
  readonly #leases = new Map<ReportedSection, ServiceLease>();
  readonly #uses = new Map<ServiceLease, number>();
  /** The kinds of lock of which a lease was released after several sections. */
  readonly #reusedKinds = new Set<ServiceLease["kind"]>();
  /** The lease of the instance's previous section in the same group, for each section without one. */
  readonly #previous = new Map<ReportedSection, ServiceLease | undefined>();
  #successors: ReadonlyMap<ServiceLease, ServiceLease | undefined> | undefined;

  constructor(sections: readonly ReportedSection[], observed: NodeObservations) {
    this.#observed = observed;
    this.#stalls = new Stalls(observed.stalls ?? [], { viaLab: false });
    const granted = observed.leases.filter(isGranted);
    const candidates = candidatesOf(sections, { ...observed, leases: granted }, this.#stalls);
    this.groups = learnGuards(candidates, granted);
    for (const group of this.groups) this.#assign(group, candidates);
  }

  leaseOf(section: ReportedSection): ServiceLease | undefined {
    return this.#leases.get(section);
  }

  /** The sections that have a lease, group by group. */
  get guarded(): readonly (readonly Pair[])[] {
    const pairsOf = (section: ReportedSection): readonly Pair[] => {
      const lease = this.#leases.get(section);
      return lease === undefined ? [] : [{ section, lease }];
    };
    return this.groups.map(({ sections }) => sections.flatMap(pairsOf)).filter(({ length }) => length > 0);
  }

  /** The groups whose sections never had a lock. A group is left out if a resource with a similar name did have one. */
  get neverLocked(): readonly Group[] {
    const kindOf = ({ name }: Group): string => kindOfResource(name);
    const locked = new Set(this.groups.filter(({ guards }) => guards.length > 0).map(kindOf));
    return this.groups.filter((group) => !locked.has(kindOf(group)));
  }

  /**
   * The sections that began without a lease, although their resource is locked at other times.
   * @param isExact whether the lines have their own times. If they do not, a line may have arrived late, so an earlier
   * lease that no section took can excuse it.
   */
  ungranted(isExact: boolean): readonly Ungranted[] {
    const neverLocked = new Set(this.neverLocked);
    const unused = this.#observed.leases.filter((lease) => !this.#uses.has(lease));
    return this.groups.flatMap((group) =>
      neverLocked.has(group) ? [] : this.#ungrantedIn(group, unused, isExact),
    );
  }

  #ungrantedIn(
    { sections, guards }: Group,
    unused: readonly ServiceLease[],
    isExact: boolean,
  ): readonly Ungranted[] {
    const missing = sections.filter(
      (section) => !this.#leases.has(section) && !this.#isAtCrash(section, sections),
    );
    if (missing.length === 0) return [];
    const kinds = new Set(sections.map((section) => this.#leases.get(section)?.kind));
    const own = unused.filter(({ kind }) => kinds.has(kind));
    const spares = new Set(own.filter(isGranted));
    const isTransferred = sections.some(
      (one) => (this.#leases.get(one)?.worker ?? one.worker) !== one.worker,
    );
    // A *spare* is a lease that no section took. It may belong to a section whose line arrived late. But if the service
    // often locks without printing a section, there is always a spare nearby, and it excuses nothing.
    const excusesLateLine = !isExact && spares.size <= missing.length + sections.length / 10;
    return missing.flatMap((section) => {
      const at = firstIndex(own, (lease) => !hasBegun(lease, section));
      const near = own
        .slice(Math.max(0, at - NEAR_MAX), at + NEAR_MAX)
        .filter((lease) => guards.includes(relationOf({ lease, section })));
      const spare = near.findLast(
        (lease) =>
          spares.has(lease) &&
          hasBegun(lease, section) &&
          mayExplain({ lease, section }, { isExact, isTransferred }),
      );
      if (spare !== undefined) spares.delete(spare);
      if (spare?.worker !== undefined && (excusesLateLine || covers({ lease: spare, section }))) return [];
      return { section, mistaken: this.#mistaken(section, near), isUncertain: spare !== undefined };
    });
  }

  /**
   * Whether the section may have had a lease that the lab missed, because the node was killed before it reported the
   * command. That is ruled out if another instance was still working under its own lease on the resource, since the
   * node would then have refused.
   */
  #isAtCrash({ enter, resource }: ReportedSection, sections: readonly ReportedSection[]): boolean {
    const crash = this.#observed.faults?.find(
      ({ kind, fromMs }) =>
        (kind === "restart" || kind === "failover") && Math.abs(fromMs - enter.afterMs) < IN_FLIGHT_MS,
    );
    if (crash === undefined) return false;
    return !sections.some((other) => {
      const lease = this.#leases.get(other);
      if (lease === undefined || other.resource !== resource || other.leave?.stamp === undefined)
        return false;
      const untilMs = Math.min(leaseEndMs(lease), other.leave.afterMs);
      return lease.fromMs < crash.fromMs && other.enter.beforeMs < enter.afterMs && enter.beforeMs < untilMs;
    });
  }

  #assign({ sections, guards }: Group, candidates: Candidates): void {
    const latest = new Map<string, ServiceLease>();
    for (const section of sections) {
      const [best] = (candidates.get(section) ?? [])
        .map((lease) => ({ lease, section }))
        .filter((pair) => guards.includes(relationOf(pair)) && this.#isUsable(pair) && !this.#isGivenUp(pair))
        .map((pair) => ({ lease: pair.lease, ranks: this.#ranksOf(pair, guards) }))
        .sort(
          (left, right) => left.ranks.map((rank, at) => rank - (right.ranks[at] ?? 0)).find(Boolean) ?? 0,
        );
      if (best === undefined) {
        this.#previous.set(section, latest.get(section.worker));
        continue;
      }
      latest.set(section.worker, best.lease);
      if (this.#uses.has(best.lease) && best.lease.releasedMs < Infinity)
        this.#reusedKinds.add(best.lease.kind);
      this.#leases.set(section, best.lease);
      this.#uses.set(best.lease, (this.#uses.get(best.lease) ?? 0) + 1);
    }
  }

  /**
   * Ranks a lease as the match for a section. Ranks are compared in order, and lower is better: the best guard first,
   * then a lease that has not expired, is not released too early and is not yet taken, and last the closest fit in
   * time.
   */
  #ranksOf(pair: Pair, guards: readonly string[]): readonly number[] {
    const { lease, section } = pair;
    const flaws = [lease.expiresMs < section.enter.afterMs, !covers(pair), this.#uses.has(lease)];
    return [guards.indexOf(relationOf(pair)), ...flaws.map(Number), misfitMs(pair)];
  }

  /**
   * Whether the section may count as running under this lease. The first section of a lease always may, however late it
   * began. A further section must begin before the lease expires, not counting pauses, delays and stalls. A holder that renews
   * gets one more TTL, because it may need that long to learn of its loss.
   */
  #isUsable({ lease, section: { worker, enter } }: Pair): boolean {
    const pausedMs = (this.#observed.faults ?? [])
      .filter((one) => (one.kind === "pause" || one.kind === "latency") && affects(one, worker))
      .filter(({ fromMs, toMs }) => toMs >= lease.activeMs && fromMs <= enter.beforeMs)
      .reduce((ms, { fromMs, toMs }) => ms + toMs - fromMs + IN_FLIGHT_MS, KEY_STAMP_ERROR_MS);
    const lateMs = enter.afterMs - lease.expiresMs - pausedMs - (lease.isRenewed ? ttlOf(lease) : 0);
    return (
      !this.#uses.has(lease) ||
      lateMs <= 0 ||
      lateMs <= this.#stalls.delayMs(worker, { fromMs: lease.activeMs, toMs: enter.beforeMs })
    );
  }

  /**
   * Whether the instance had finished with this lease, although the nodes saw no release. For example, W1's key is
   * expired early, so its release finds nothing. By its TTL, the lease would cover all of W1's sections for ten more
   * minutes, even those that ran without the lock. But W1 has since acquired the key again, and never presented the old
   * value afterwards. The same holds if W1's key was lost in a failover.
   *
   * A lease without any section may come from a SET that arrived after its timeout. It may also be that of a slow task
   * in the same process. So it is given up only when the instance has released its next lease too.
   */
  #isGivenUp({ lease, section: { enter } }: Pair): boolean {
    const { expiresEarly, faults = [] } = this.#observed;
    const isFailedOver = faults.some(
      ({ kind, fromMs, toMs }) => kind === "failover" && fromMs <= leaseEndMs(lease) && lease.fromMs <= toMs,
    );
    if (expiresEarly !== true && !isFailedOver) return false;
    // If one lease usually covers several sections, the new lease may be that of another task in the same process.
    if (this.#reusedKinds.has(lease.kind)) return false;
    this.#successors ??= successorsAmong(this.#observed.leases.filter(isGranted));
    const next = this.#successors.get(lease);
    const replacedMs = this.#uses.has(lease) ? next?.fromMs : next?.releasedMs;
    return Math.max(replacedMs ?? Infinity, lease.presentedMs) < enter.afterMs;
  }

  #mistaken(section: ReportedSection, near: readonly ServiceLease[]): ServiceLease | undefined {
    const attempt = near.findLast(
      (lease) => lease.worker === section.worker && votersOf({ lease, section }).length > 0,
    );
    if (
      attempt !== undefined &&
      !this.#isGivenUp({ lease: attempt, section }) &&
      section.enter.afterMs <= attempt.expiresMs &&
      covers({ lease: attempt, section })
    ) {
      // The attempt is to blame if it never got a majority, or if it had its votes before the section began and some
      // had expired. If its majority came only after the section began, the service simply did not await its acquire.
      const hadMajority = votersOf({ lease: attempt, section }).length >= majorityOf(attempt.kind.width);
      if (hadMajority || !isGranted(attempt)) return attempt;
    }
    // A leader runs many sections under one lease. If it goes on after that lease has expired, that lease is what it
    // relied on.
    const lease = this.#previous.get(section);
    const isLeader = lease?.isRenewed === true && (this.#uses.get(lease) ?? 0) > 1;
    return isLeader && covers({ lease, section }) ? lease : undefined;
  }
}

/** The next lease of the same instance on the same key, for each lease. */
function successorsAmong(
  leases: readonly ServiceLease[],
): ReadonlyMap<ServiceLease, ServiceLease | undefined> {
  const groups = groupBy(leases, ({ worker, key }) => `${worker} ${key}`).values();
  return new Map([...groups].flatMap((own) => own.map((lease, at) => [lease, own[at + 1]] as const)));
}

/** Whether a lease that no section took may have been this one's. */
function mayExplain(
  pair: Pair,
  { isExact, isTransferred }: Record<"isExact" | "isTransferred", boolean>,
): boolean {
  const { lease, section } = pair;
  // Another instance's lease may have been transferred to this one. The lab sees a transfer only when the receiver
  // presents the value, and a receiver that is cut off or killed never does.
  if (lease.worker !== section.worker) return (isTransferred || lease.worker === undefined) && covers(pair);
  return (
    lease.releasedMs < Infinity &&
    section.enter.afterMs <= lease.releasedMs + (isExact ? IN_FLIGHT_MS : ttlOf(lease))
  );
}

/** The nodes that had stored the lease at some time before the section began. */
export const votersOf = ({ lease, section }: Pair): readonly NodeName[] =>
  [...lease.votes].flatMap(([node, atMs]) => (atMs <= section.enter.beforeMs ? node : []));

const hasBegun = ({ fromMs }: ServiceLease, { enter }: ReportedSection): boolean =>
  fromMs <= enter.beforeMs + KEY_STAMP_ERROR_MS;

const covers = ({ lease, section: { enter, leave = enter } }: Pair): boolean =>
  leave.afterMs <= lease.releasedMs + KEY_STAMP_ERROR_MS;

/**
 * For each section, the leases that its instance may have had when it entered. The sections are in each instance's
 * order of entry. A released lease is no candidate. An expired lease still is one if it is the instance's latest, or if
 * a fault or a stall may have delayed the instance since.
 */
function candidatesOf(
  sections: readonly ReportedSection[],
  { leases, faults = [] }: NodeObservations,
  stalls: Stalls,
): Candidates {
  const candidates = new Map<ReportedSection, readonly ServiceLease[]>();
  for (const [worker, ofWorker] of groupBy(sections, (section) => section.worker)) {
    const own = leases.filter((lease) => lease.worker === worker || lease.receivers.has(worker));
    const hits = faults.filter((fault) => affects(fault, worker));
    let recent: readonly ServiceLease[] = [];
    let next = 0;
    for (const section of ofWorker.toSorted((left, right) => left.enter.afterMs - right.enter.afterMs)) {
      const begun = Math.max(
        next,
        firstIndex(own, (lease) => !hasBegun(lease, section)),
      );
      const enterMs = section.enter.afterMs - KEY_STAMP_ERROR_MS;
      const lastsUntilMs = (lease: ServiceLease): number =>
        hits.reduce(
          (ms, { fromMs, toMs }) =>
            toMs >= lease.activeMs && fromMs <= ms ? Math.max(ms, toMs + ttlOf(lease)) : ms,
          lease.expiresMs + stalls.delayMs(worker, { fromMs: lease.activeMs, toMs: enterMs }),
        );
      const open = [...recent, ...own.slice(next, begun)].filter(
        (lease) =>
          enterMs <= lease.releasedMs &&
          (enterMs <= lease.expiresMs || lease === own[begun - 1] || enterMs <= lastsUntilMs(lease)),
      );
      recent = open.filter(
        ({ kind, isRenewed }, at) => kind.isLock || isRenewed || at >= open.length - NEAR_MAX,
      );
      next = begun;
      candidates.set(section, recent);
    }
  }
  return candidates;
}
