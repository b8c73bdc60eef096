/** One worker's part of a history, and what the rules of `redis:api` share. */
import { RECONNECT_ALLOWANCE_MS, touches } from "../../../evidence/reachability.ts";
import { type Call, callsOf } from "../../../evidence/leases/calls.ts";
import type { FaultKind, FaultOf } from "../../../model/faults/fault.ts";
import type { NodeName } from "../../../model/history/event.ts";
import type { History } from "../../../model/history/history.ts";
import { type Hold, holdsOf } from "../../../evidence/leases/holds.ts";
import { keyLives } from "../../../evidence/keys/key-lives.ts";
import { endOfRun, type RunMoment, type SpanMs } from "../../../evidence/moment.ts";
import { linkOutages, nodeOutages, workerDeaths, workerPauses } from "../../../evidence/outages.ts";
import { type Transfer, transfersOf } from "../../../evidence/leases/transfers.ts";
import { majorityOf } from "../../../model/plan/lab-settings.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { excusesOf } from "./excuses.ts";
import type { WorkerPlan } from "../../../model/workload/worker-plan.ts";

/**
 * A call counts as prompt within this time. It allows several round trips on healthy links, but is less than any node
 * timeout that a generated schedule uses.
 */
export const PROMPT_MS = 15;
/** Timers notice a suspension within this time. */
const WAKE_UP_MS = 100;
/** Enough for a delete to time out and be repeated. */
export const CLEAN_UP_MS = 250;
/** The longest pause after a failed login. */
const LOGIN_PAUSE_MS = 4000;
/** No generated schedule makes a worker's clock run faster or slower than by this factor. */
export const SKEW_MAX = 1.06;
/** The coordinator rounds each suspension up by this much. */
const SUSPENSION_GRAIN_MS = 21;
export const ROUNDING_MS = 0.01;

/** The event that breaks a rule, and the sentence that says how. */
export type Breach = readonly [at: RunMoment, sentence: string];

export const isTargeted = (node: NodeName, { faults }: RunPlan): boolean =>
  faults.some(({ fault }) => "node" in fault && fault.node === node && fault.kind !== "back-up-node");
/**
 * Whether the plan has no faults other than these kinds, and uses the default deployment, in which all clients use
 * scripts. It is also true for a plan without faults.
 */
export const hasOnly = ({ faults, deployment }: RunPlan, ...kinds: readonly FaultKind[]): boolean =>
  deployment === undefined && faults.every(({ fault }) => kinds.includes(fault.kind));
export const returnMsOf = ({ returned }: Call): number => returned?.moment.atMs ?? Infinity;
export const covers = ({ granted, believedUntil }: Hold, { fromMs, toMs }: SpanMs): boolean =>
  granted.atMs < fromMs && toMs < believedUntil.atMs;
export const spanFrom = (fromMs: number, forMs: number): SpanMs => ({ fromMs, toMs: fromMs + forMs });

/** One worker's part of a history, and the faults that excuse it. */
export class Client {
  readonly worker: WorkerPlan;
  readonly history: History;
  readonly plan: RunPlan;
  readonly holds: readonly Hold[];
  readonly calls: readonly Call[];
  readonly isDropIn: boolean;
  readonly #endMs: number;

  constructor(worker: WorkerPlan, history: History, plan: RunPlan) {
    const isOwn = (item: { readonly worker: string }): boolean => item.worker === worker.id;
    this.worker = worker;
    this.history = history;
    this.plan = plan;
    this.holds = holdsOf(history).filter(isOwn);
    this.calls = callsOf(history).filter(isOwn);
    this.isDropIn = worker.client?.entry === "drop-in";
    const startMs = worker.startWhen.kind === "at" ? worker.startWhen.atMs : 0;
    this.#endMs = Math.min(
      workerDeaths(history).get(worker.id) ?? endOfRun(history.events).atMs,
      startMs + (worker.client?.closeAfterMs ?? Infinity) / SKEW_MAX,
    );
  }

  /** The quorum that this worker needs. If it has its own node list, that is a majority of the list. */
  get quorum(): number {
    const { membership } = this.worker;
    return membership ? majorityOf(membership.length) : this.history.header.quorum;
  }

  /** The locks that this worker transferred to others. */
  get transfers(): readonly Transfer[] {
    return [...transfersOf(this.history).values()].filter(({ sent }) => sent.worker === this.worker.id);
  }

  /** Neither paused, killed nor closed. */
  isRunning(span: SpanMs): boolean {
    return span.toMs < this.#endMs && !this.pauses.some((pause) => touches(pause, span));
  }

  /** How far the client's clock may skip ahead. */
  get skipMs(): number {
    const suspensions = this.plan.faults.filter(({ fault }) => fault.kind === "suspend-worker");
    return suspensions.length * SUSPENSION_GRAIN_MS + ROUNDING_MS;
  }

  get pauses(): readonly SpanMs[] {
    return workerPauses(this.history)
      .filter(({ worker }) => worker === this.worker.id)
      .map(({ fromMs, toMs }) => ({ fromMs, toMs: toMs + WAKE_UP_MS }));
  }

  /** When this worker could not use the node. Each span includes the time to drain a slow link and to reconnect. */
  outages(node: NodeName): readonly SpanMs[] {
    const drainMs = this.plan.faults.reduce(
      (sum, { fault }) => sum + (fault.kind === "slow-link" ? fault.latencyMs : 0),
      0,
    );
    return [
      ...(this.plan.deployment?.behind === undefined ? [] : excusesOf(node, this)),
      ...nodeOutages(this.history).filter((outage) => outage.node === node),
      ...linkOutages(this.history).filter(
        (cut) => cut.workers.includes(this.worker.id) && cut.nodes.includes(node),
      ),
      ...this.errors
        .filter(
          (one) => one.node === node && one.reply === "NOAUTH" && this.worker.client?.entry !== undefined,
        )
        .map(({ fromMs, toMs }) => ({ fromMs, toMs: toMs + LOGIN_PAUSE_MS * SKEW_MAX })),
    ].map(({ fromMs, toMs }) => ({ fromMs, toMs: toMs + drainMs + RECONNECT_ALLOWANCE_MS }));
  }

  /** When nodes answered with errors. */
  get errors(): readonly (SpanMs & FaultOf<"errors">)[] {
    return linkOutages(this.history).flatMap(({ fault: id, fromMs, toMs }) => {
      const fault = this.plan.faults.find((planned) => planned.id === id)?.fault;
      return fault?.kind === "errors" ? [{ ...fault, fromMs, toMs }] : [];
    });
  }

  /** Whether the history may lack key events of the node in this span, because two of its servers accepted writes. */
  isHidden(node: NodeName, span: SpanMs): boolean {
    return (
      this.plan.deployment?.behind !== undefined &&
      nodeOutages(this.history).some((outage) => outage.node === node && touches(outage, span))
    );
  }

  reaches(node: NodeName, span: SpanMs): boolean {
    return this.isRunning(span) && !this.outages(node).some((outage) => touches(outage, span));
  }

  /** Whether a quorum of nodes that no fault has touched holds the lock's keys at this time. */
  isSupported(hold: Hold, atMs: number): boolean {
    const { workers, settings } = this.plan;
    const supporters = keyLives(this.history).filter(
      ({ node, resource, value, fromMs }) =>
        value === hold.value &&
        resource === hold.resource &&
        fromMs <= hold.granted.atMs &&
        this.isRunning({ fromMs, toMs: atMs + PROMPT_MS }) &&
        this.outages(node).every((outage) => outage.fromMs > atMs + PROMPT_MS) &&
        !isTargeted(node, this.plan),
    );
    return (
      supporters.length >= settings.quorum && workers.every(({ membership }) => membership === undefined)
    );
  }
}
