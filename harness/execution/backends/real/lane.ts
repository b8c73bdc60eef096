/**
 * A *lane* keeps servers, links and workers from one run to the next. A start costs more CPU than a whole run: about a
 * second for each JVM, for example.
 *
 * No run may inherit the trouble of an earlier one. So the lane keeps its servers only if all faults could be undone,
 * and keeps a worker only if it can still lock. The next run then locks new names.
 */
import { allEnded, Closers } from "../../infra/async.ts";
import { type Environment, type KeptProcesses, WORKER_GRACE_MS } from "./environment.ts";
import type { FaultKind } from "../../../model/faults/fault.ts";
import { NO_KEY } from "../../clients/module/key-layout.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { type ServerHost, openRunContext } from "./run-context.ts";
import { StallWatch, type WatchedProcess } from "../../infra/stalls/stall-watch.ts";
import type { SystemContext } from "../../systems/system.ts";
import type { WorkerId } from "../../../model/history/event.ts";
import { at, planWorker } from "../../../model/plan/builders.ts";
import { isRedis } from "../../../model/system-name.ts";
import { probeWaitMs } from "../../../model/workload/callers.ts";

/** Healing undoes these faults. It does not undo a flush of the scripts, because a lock may load them only at its start. */
const UNDONE: readonly FaultKind[] = [
  "errors",
  "cut-link",
  "slow-link",
  "reset-link",
  "pause-worker",
  "crash-worker",
  "delete-key",
  "stall-node",
  "slow-resource",
];

export const canBeUndone = ({ faults }: RunPlan): boolean =>
  faults.every(({ fault }) => UNDONE.includes(fault.kind));

/** Plans with the same key can run on the same servers. */
export function serversKeyOf({ nodes, settings, deployment }: RunPlan): string {
  const { persistence, replicaCount, endsConnections } = settings;
  return JSON.stringify([nodes, persistence, replicaCount, endsConnections, deployment]);
}

/** A restart guard, a replica and a worker's own clock are set up for one plan. */
export const canUseLane = (plan: RunPlan): boolean =>
  isRedis(plan) &&
  !plan.settings.restartGuard &&
  plan.settings.replicaCount === 0 &&
  plan.faults.every(({ fault }) => fault.kind !== "jump-worker-clock");

/** A client may need this long to reconnect. A worker that needs longer has some state left, and is replaced. */
const PROMPT_MS = 3_000;

export class Lane {
  /** How long a worker may need to lock again after a run. */
  recoveryMs = 0;
  /** The workers that did not manage that. The lane's user reads and clears this. */
  readonly stuckWorkers = new Set<WorkerId>();
  /** Whether the last run used processes of an earlier one. */
  hasReused = false;
  readonly #closers = new Closers();
  /** An adapter gets its URLs once, so each of these workers keeps its links. */
  readonly #workerIds: Set<WorkerId>;
  #kept: KeptProcesses | undefined;
  #serverProcesses: readonly WatchedProcess[] = [];
  #isClean = false;

  constructor(workerIds: readonly WorkerId[]) {
    this.#workerIds = new Set(workerIds);
  }

  /** The servers and the workers that are kept now. */
  get pids(): readonly number[] {
    const workers = [...(this.#kept?.workers.values() ?? [])].map(({ worker }) => worker.pid);
    return [...this.#serverProcesses.flatMap(({ pid }) => pid ?? []), ...workers];
  }

  /** Like `openRunContext`. What belongs to this run alone goes into `closers`. */
  async enter(
    options: ServerHost & Pick<SystemContext, "plan">,
    closers: Closers,
  ): Promise<SystemContext & { readonly stalls: StallWatch; readonly kept: KeptProcesses }> {
    const { plan } = options;
    if (!this.#fits(plan)) await this.close();
    this.hasReused = this.#kept !== undefined;
    this.#isClean = false;
    this.#kept ??= await this.#reserve(options);

    const stalls = new StallWatch(this.#kept.context.runLabel);
    for (const server of this.#serverProcesses) stalls.add(server);
    closers.add(async () => {
      this.#serverProcesses = stalls.servers;
      await stalls.close();
    });
    return { ...this.#kept.context, plan, closers, stalls, kept: this.#kept };
  }

  /** Call this when a run has ended and its faults are healed. Otherwise the next run starts anew. */
  async keep(
    plan: RunPlan,
    { workers, keyLayout }: Environment,
    areNodesIdle: () => Promise<boolean>,
  ): Promise<void> {
    // If the key does not contain the lock's name, a new name does not avoid it.
    const needsIdleNodes = keyLayout.keys !== undefined || keyLayout.keyPrefix === NO_KEY.keyPrefix;
    const hasKeysLeft = !(await areNodesIdle());
    if (hasKeysLeft && needsIdleNodes) return;
    for (const worker of workers.filter(({ isAtRest }) => isAtRest)) {
      const startedMs = performance.now();
      const waitMs = this.recoveryMs + probeWaitMs(plan.settings.ttlMs);
      const canLock = await worker.canLock({ waitMs, triesOwnName: !hasKeysLeft });
      if (!canLock) {
        this.stuckWorkers.add(worker.id);
        return;
      }
      if (performance.now() - startedMs > PROMPT_MS) await worker.kill();
    }
    this.#isClean = canBeUndone(plan) && (!needsIdleNodes || (await areNodesIdle()));
  }

  /** A key that an earlier run has left may be why a worker failed to start. A repeat on new servers would hide that. */
  async keepServersAfterFailedStart(): Promise<void> {
    if (this.#kept === undefined || !this.hasReused) return;
    const { workers } = this.#kept;
    await allEnded([...workers.values()].map(({ worker }) => worker.end(WORKER_GRACE_MS)));
    workers.clear();
    this.#isClean = true;
  }

  /** Stops all processes. The lane can be used again. */
  async close(): Promise<void> {
    this.#kept = undefined;
    this.#serverProcesses = [];
    await this.#closers.closeAll();
  }

  #fits(plan: RunPlan): boolean {
    if (this.#kept === undefined || !this.#isClean) return false;
    const hasLinks = plan.workers.every(({ id }) => this.#workerIds.has(id));
    return hasLinks && serversKeyOf(plan) === serversKeyOf(this.#kept.context.plan);
  }

  async #reserve({ plan, ...host }: ServerHost & Pick<SystemContext, "plan">): Promise<KeptProcesses> {
    for (const { id } of plan.workers) this.#workerIds.add(id);
    const workers = [...this.#workerIds].map((id) => planWorker(id, plan.settings, { startWhen: at(0) }));
    const context = await openRunContext({ ...host, plan: { ...plan, workers } }, this.#closers);
    return { context, workers: new Map() };
  }
}
