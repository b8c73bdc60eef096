/** Everything that the lab sees of a service, and its record so far. `chaos` and the test kit's cluster both watch with this. */
import type { LiveCluster } from "../../../execution/backends/real/live/live-cluster.ts";
import type { MeasuredStalls } from "../../../execution/infra/stalls/stall-watch.ts";
import { FAULTS_MAX } from "../../../model/plan/plan-schema.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { SETTINGS_SCHEMA } from "../../../model/plan/settings-schema.ts";
import { median } from "../../../model/quantile.ts";
import { Injections } from "../faults/injections.ts";
import { Commands } from "./commands.ts";
import { EventLog } from "./event-log.ts";
import { type TimedEvent, ttlOf } from "./leases.ts";
import { LockChoice } from "./lock-choice.ts";
import { NotificationWatch } from "./notifications.ts";
import type { Processes } from "./processes.ts";
import type { ChaosRecord } from "./record.ts";

interface WatchParts {
  readonly cluster: LiveCluster;
  /** Applies and heals the faults. Default: the cluster itself. */
  readonly injector?: Pick<LiveCluster, "inject" | "heal">;
  readonly instances: Processes;
  readonly lockKey: readonly string[] | undefined;
  /** The name of the backend. */
  readonly backend: string;
  readonly seed: string;
}

/** The part of a record that does not depend on who chose the faults. */
export type Watched = Omit<ChaosRecord, "verified" | "pauses">;

/** If the wall clock was stepped by this much during the run, the times in the service's lines are not used. */
const CLOCK_STEP_MS = 1.5;

export class ServiceWatch {
  readonly commands: Commands;
  readonly choice: LockChoice;
  readonly notifications: NotificationWatch;
  readonly injections: Injections;
  readonly #log: EventLog;
  readonly #parts: WatchParts;
  readonly #epochMs: number;

  constructor(parts: WatchParts) {
    const { cluster, injector = cluster, instances, lockKey } = parts;
    const commands = new Commands(lockKey);
    const nowMs = (): number => cluster.clock.nowMs();
    this.#parts = parts;
    this.commands = commands;
    this.choice = new LockChoice(lockKey, commands.leases);
    this.notifications = new NotificationWatch(cluster);
    this.injections = new Injections({ cluster: injector, instances, pace: commands.pace, nowMs });
    this.#log = new EventLog({ workers: cluster.instances, commands, injections: this.injections });
    this.#epochMs = this.#readEpoch();
  }

  /** Faults and their effects on processes and nodes. */
  get events(): readonly TimedEvent[] {
    return this.#log.events;
  }

  /** The usual TTL of the service's leases, or 0 before the first one. */
  get ttlMs(): number {
    return median(this.commands.leases.recent().map(ttlOf)) || 0;
  }

  record(event: TimedEvent): void {
    this.commands.pace.noteEvent(event);
    this.choice.note(event);
    this.#log.record(event);
  }

  close(): void {
    this.notifications.close();
  }

  /** The record up to `endMs`. A section that is still open counts as if its instance had been stopped then. */
  recordUntil(endMs: number, measured: MeasuredStalls): Watched {
    const { cluster, instances, backend } = this.#parts;
    const { events: stalls, ...unwatchedProcesses } = measured;
    const { scenario, variant, seed, nodes, settings } = this.plan();
    const unread = this.choice.whyUnread();
    const open = instances.openSections().map((section) => ({ ...section, stoppedMs: endMs }));
    const sections = [...instances.logs.flatMap((log) => log.sections), ...open];
    return {
      ...this.commands.finish(this.injections.periods),
      // If the lab cannot see a named lock, its sections would seem to have none.
      sections: unread === undefined ? sections.filter(({ enter }) => enter.beforeMs <= endMs) : [],
      stalls,
      endMs,
      header: {
        scenario,
        variant,
        seed,
        nodes,
        quorum: settings.quorum,
        ttlMs: settings.ttlMs,
        backend,
        workers: cluster.instances,
        startedAt: new Date(this.#epochMs).toISOString(),
        ...unwatchedProcesses,
      },
      epochMs: Math.abs(this.#readEpoch() - this.#epochMs) < CLOCK_STEP_MS ? this.#epochMs : undefined,
      events: this.#log.events,
      faults: this.injections.periods,
      gaps: [unread, ...instances.logs.map(({ problem }) => problem)].filter((gap) => gap !== undefined),
    };
  }

  plan(): RunPlan {
    const { cluster, seed } = this.#parts;
    const { plan } = cluster;
    const ttlMs = SETTINGS_SCHEMA.shape.ttlMs.catch(plan.settings.ttlMs).parse(this.ttlMs);
    return {
      ...plan,
      seed,
      settings: { ...plan.settings, ttlMs },
      faults: this.injections.faults.slice(0, FAULTS_MAX),
      // Only a run without a gap gets a `story-ended` event. The plan demands that event, so that a later `check` of an
      // incomplete run's folder is inconclusive too.
      demands: { contention: false, events: [{ kind: "story-ended" }] },
    };
  }

  /**
   * The wall-clock time at which the run's clock showed 0. If the lab is preempted between reading the two clocks, the
   * result is too low. So this takes the highest of three readings.
   */
  #readEpoch(): number {
    return Math.max(...[1, 2, 3].map(() => Date.now() - this.#parts.cluster.clock.nowMs()));
  }
}
