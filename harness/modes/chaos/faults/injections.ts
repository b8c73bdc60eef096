/**
 * Applies and heals the faults of a chaos run, and decides from the record whether each one hit. There is one rule: the
 * lease that a fault was aimed at must still be held when the fault comes into force.
 */
import type { LiveCluster } from "../../../execution/backends/real/live/live-cluster.ts";
import { allEnded } from "../../../execution/infra/async.ts";
import { FAULT_CATALOGUE } from "../../../model/faults/fault-catalogue.ts";
import {
  type Fault,
  faultTargets,
  type PlannedFault,
  refusesConnections,
} from "../../../model/faults/fault.ts";
import type { Target } from "./aim.ts";
import type { FaultPeriod } from "../watching/fault-period.ts";
import type { Processes } from "../watching/processes.ts";
import { leaseEndMs, type ServiceLease, ttlOf } from "../watching/leases.ts";
import type { ChaosFault } from "../options.ts";
import { MARGIN_MS, type Pace } from "./pace.ts";

interface InjectionParts {
  readonly cluster: Pick<LiveCluster, "inject" | "heal">;
  readonly instances: Pick<Processes, "until" | "openSections">;
  readonly pace: Pace;
  readonly nowMs: () => number;
}

export interface Strike {
  readonly lease: ServiceLease;
  readonly forMs: number;
  /**
   * A holder to pause until the fault is in force, so that it cannot release first. A pause is a signal, which takes
   * effect sooner than a change to a proxy or a server.
   */
  readonly pinned?: string | undefined;
  /** Injects nothing if the pinned holder turns out to have released already. */
  readonly checksPin?: boolean;
  /** Called as soon as the hit is certain. */
  readonly onHit: () => void;
  /** Called just before a long fault that hit is healed. */
  readonly onEnd?: () => void;
  /** Ends a long fault before `forMs`. */
  readonly isOver?: () => true | undefined;
}

interface InForce {
  readonly inForceMs: number;
  readonly heal: () => Promise<void>;
}

/** `lag` holds back a replica before a failover. */
type Purpose = FaultPeriod["kind"] | "lag";

export const pauseOf = (worker: string): Fault => ({ kind: "pause-worker", worker, forMs: 0 });

/**
 * How long to wait for a release to show in the record, before a fault counts as a hit. For a short lease the wait is
 * at most a tenth of the TTL.
 */
export const noticeMsOf = (lease: ServiceLease): number => Math.min(MARGIN_MS / 2, ttlOf(lease) / 10);

export class Injections {
  /** As they were injected, including those that missed. */
  readonly faults: PlannedFault[] = [];
  readonly periods: FaultPeriod[] = [];
  /**
   * When a node was last killed. A restart or a failover counts as in force from then, because the keys are lost at the
   * kill. The new server is ready only much later.
   */
  nodeDownMs = -Infinity;
  /** When an instance was last stopped. The search for its other processes ends later. */
  pausedMs = -Infinity;
  readonly #parts: InjectionParts;
  /** By the id of each fault: the step of the run that injected it. */
  readonly #purposes = new Map<string, Purpose>();

  constructor(parts: InjectionParts) {
    this.#parts = parts;
  }

  purposeOf(faultId: string): Purpose | undefined {
    return this.#purposes.get(faultId);
  }

  #inject(purpose: Purpose, fault: Fault): Promise<PlannedFault> {
    const id = `${purpose}-${this.#purposes.size + 1}`;
    this.#purposes.set(id, purpose);
    return this.#parts.cluster.inject(id, fault);
  }

  /** Injects a fault, and does not heal it. */
  async apply(purpose: Purpose, fault: Fault): Promise<PlannedFault> {
    const applied = await this.#inject(purpose, fault);
    this.faults.push(applied);
    return applied;
  }

  /** Keeps the faults in force while `body` runs. `body` gets the time at which they came into force. */
  async during<Value>(
    kind: ChaosFault,
    faults: readonly Fault[],
    body: (inForceMs: number) => Promise<Value>,
  ): Promise<Value> {
    const { inForceMs, heal } = await this.begin(kind, faults);
    try {
      return await body(inForceMs);
    } finally {
      await heal();
    }
  }

  /** The caller must heal the faults. */
  async begin(kind: FaultPeriod["kind"], faults: readonly Fault[]): Promise<InForce> {
    const { cluster, pace, nowMs } = this.#parts;
    const sentMs = nowMs();
    const periods = faults.map((fault) => ({
      kind,
      ...faultTargets(fault),
      isRefusal: refusesConnections(fault),
      fromMs: sentMs,
      toMs: Infinity,
    }));
    this.periods.push(...periods);
    pace.healedMs = Infinity;
    const applied = await allEnded(faults.map((fault) => this.#inject(kind, fault))).catch(
      (refusal: unknown) => {
        this.#end(periods, sentMs);
        throw refusal;
      },
    );
    const fromMs = nowMs();
    const heal = async (): Promise<void> => {
      const forMs = Math.round(nowMs() - fromMs);
      for (const one of applied)
        this.faults.push("forMs" in one.fault ? { ...one, fault: { ...one.fault, forMs } } : one);
      await allEnded(
        applied
          .filter(({ fault }) => "forMs" in fault || FAULT_CATALOGUE[fault.kind].isInstant !== true)
          .map((one) => cluster.heal(one)),
      );
      this.#end(periods, nowMs());
    };
    return { inForceMs: this.nodeDownMs >= sentMs ? this.nodeDownMs : fromMs, heal };
  }

  #end(periods: readonly FaultPeriod[], atMs: number): void {
    for (const period of periods) period.toMs = atMs;
    if (this.periods.every(({ toMs }) => toMs < Infinity)) this.#parts.pace.healedMs = atMs;
  }

  /** Injects faults for `forMs`. Heals them early, and resolves to false, if they missed the lease. */
  async strike(kind: ChaosFault, faults: readonly Fault[], strike: Strike): Promise<boolean> {
    const { instances } = this.#parts;
    const { lease, forMs, pinned, checksPin = false, onHit, onEnd, isOver } = strike;
    const begin = (): Promise<InForce> => this.begin(kind, faults);
    const noticeMs = noticeMsOf(lease);
    const beginIfHeld = async (): Promise<InForce | undefined> =>
      checksPin && (await instances.until(noticeMs, () => lease.releasedMs < Infinity || undefined))
        ? undefined
        : begin();
    const inForce = await (pinned === undefined
      ? begin()
      : this.during("pause", [pauseOf(pinned)], beginIfHeld));
    if (inForce === undefined) return false;
    const { inForceMs, heal } = inForce;
    const missed = (): true | undefined => leaseEndMs(lease) <= inForceMs || undefined;
    try {
      if (await instances.until(Math.min(forMs, noticeMs), missed)) return false;
      if (forMs > noticeMs) {
        onHit();
        await instances.until(forMs - noticeMs, isOver);
        onEnd?.();
        return true;
      }
    } finally {
      await heal();
    }
    // The fault was so short that a release just before it may not be in the record yet. Wait for that before counting
    // a hit.
    if (await instances.until(noticeMs - forMs, missed)) return false;
    onHit();
    return true;
  }

  /**
   * Pauses the holder while `body` runs. `body` can call `missed` to ask whether the pause came too late. A paused
   * holder does nothing, so a release, a renewal or a leave line in the record shows that the pause missed the lease.
   */
  paused<Value>(
    { lease, worker, section }: Target,
    body: (missed: () => true | undefined, fromMs: number) => Promise<Value>,
  ): Promise<Value> {
    const { instances } = this.#parts;
    return this.during("pause", [pauseOf(worker)], (fromMs) => {
      const missed = (): true | undefined =>
        lease.releasedMs < Infinity ||
        lease.activeMs > fromMs + MARGIN_MS ||
        (section !== undefined && !instances.openSections().some((open) => open.worker === worker)) ||
        undefined;
      return body(missed, fromMs);
    });
  }
}
