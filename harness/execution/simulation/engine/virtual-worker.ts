/**
 * A simulated worker: its process, node links and side channels. Uses methods because closures would be
 * allocated again in every run.
 */
import type { Rules } from "../../../../src/internal.ts";
import { COORDINATOR } from "../../../model/locks/libraries.ts";
import type { EventBody, HoldId } from "../../../model/history/event.ts";
import type { LabSettings } from "../../../model/plan/lab-settings.ts";
import type { RandomStream } from "../../../model/random-stream.ts";
import type {
  ProtectedResource,
  ReadRequest,
  WriteRequest,
} from "../../../model/workload/protected-resource.ts";
import type { WorkerPlan } from "../../../model/workload/worker-plan.ts";
import { worker } from "../../../model/workload/worker-procedure.ts";
import type { LabEffect } from "../../clients/strategies/lab-effect.ts";
import { callsOf, type Strategy, type StrategyCalls } from "../../clients/strategies/strategy.ts";
import type { EventQueue } from "./event-queue.ts";
import { guardLinks } from "./guard/worker-guard.ts";
import { Link } from "./network/link.ts";
import { SideChannel } from "./network/side-channel.ts";
import type { MessageScript } from "./network/wire.ts";
import { type ProcessClock, VirtualProcess } from "./process/virtual-process.ts";
import { startWorker, type WorkerContext } from "./process/worker-run.ts";
import { type IssueToken, type TokenCounter, tokenSourceOf } from "./token-source.ts";
import type { VirtualNode } from "./virtual-node.ts";

/** Context shared by all workers of a run. */
export interface SimulationContext {
  readonly settings: LabSettings;
  readonly queue: EventQueue;
  readonly record: (body: EventBody) => void;
  readonly script: MessageScript | undefined;
  /** Called before each effect, if a fault is triggered by effects. */
  readonly beforeEffect: ((worker: string, effect: LabEffect["kind"] | "return") => void) | undefined;
  /** Applies the faults triggered by the last event. */
  readonly runDueActions: () => void;
  readonly nodes: readonly VirtualNode[];
  readonly strategy: Strategy;
  readonly resource: ProtectedResource;
  readonly counter: TokenCounter;
  /** The first reading of a wall clock that is right. */
  readonly wallStartMs: number;
}

interface Own {
  readonly plan: WorkerPlan;
  readonly rules: Rules;
  readonly random: RandomStream;
}

export class VirtualWorker implements WorkerContext {
  readonly process: VirtualProcess;
  readonly clock: ProcessClock;
  /** In the order of the nodes. */
  readonly links: readonly Link[];
  readonly resourceChannel: SideChannel;
  readonly calls: StrategyCalls;
  readonly beforeEffect: WorkerContext["beforeEffect"];
  readonly runDueActions: () => void;
  readonly record: (body: EventBody) => void;
  readonly #context: SimulationContext;
  readonly #random: RandomStream;
  readonly #backoff: RandomStream;
  readonly #quorum: number;
  /** The process's wall clock less that of the nodes, at the start. */
  readonly #wallOriginMs: number;
  #issueToken: IssueToken | undefined;
  #replicaChannel: SideChannel | undefined;
  #valueCount = 0;

  constructor({ plan, rules, random }: Own, context: SimulationContext) {
    const { queue, nodes, script, strategy, settings, beforeEffect } = context;
    const { id, membership } = plan;
    const process = new VirtualProcess({ id, queue, random });
    const links: Link[] = [];
    for (const node of nodes) {
      if (membership !== undefined && !membership.includes(node.name)) continue;
      const place = links.length;
      links.push(new Link({ queue, process, node, place, script, random: random.fork(`link ${node.name}`) }));
    }
    this.process = process;
    this.clock = clockOf(process, strategy, settings);
    this.links = links;
    this.calls = callsOf(strategy, rules, () => links.filter(({ isConnected }) => isConnected).length);
    this.beforeEffect = beforeEffect === undefined ? undefined : (effect) => beforeEffect(id, effect);
    this.runDueActions = context.runDueActions;
    this.record = context.record;
    this.#context = context;
    this.#random = random;
    this.#backoff = random.fork("backoff");
    this.#quorum = rules.quorum;
    this.resourceChannel = this.#channelTo("resource");
    this.#wallOriginMs = process.wallMs() - context.wallStartMs;
    if (plan.client?.startUp !== "late") this.#startGuard({ isWarm: true });
  }

  /** A late client's guard starts with its worker, and so knows nothing of the time before. */
  #startGuard({ isWarm }: { readonly isWarm: boolean }): void {
    const { guard: terms, nodeTimeoutMs } = this.calls.rules;
    if (terms === undefined) return;
    const { strategy } = this.#context;
    guardLinks(this.links, {
      terms,
      nodeTimeoutMs,
      isWarm,
      isIdle: () => !this.calls.isHolding(this.clock.nowMs()),
      isCoordinator: strategy.name === COORDINATOR.name,
      clock: strategy.clock === "wall" ? this.process : this.clock,
      wallMs: () => this.process.wallMs() - this.#wallOriginMs,
    });
  }

  start(plan: WorkerPlan): void {
    const { fencing } = this.#context.settings;
    if (plan.client?.startUp === "late") this.#startGuard({ isWarm: false });
    startWorker(worker(plan, { fencing, needsToken: fencing }), this);
  }

  get hasQuorumTokens(): boolean {
    return this.#context.settings.tokenSource === "quorum";
  }

  /** Simulated owner values need to be unique and readable, not unguessable. */
  generateValue(): string {
    this.#valueCount += 1;
    return `${this.process.id}~${this.#valueCount}`;
  }

  /** The share of the backoff to wait; always 1 without jitter. */
  drawFraction(): number {
    return 1 - this.#context.settings.retryJitter * (1 - this.#backoff.fraction());
  }

  issueToken(resource: string, settle: (token: bigint) => void): void {
    const { settings, counter } = this.#context;
    this.#issueToken ??= tokenSourceOf(settings.tokenSource, {
      counter,
      line: this.#channelTo("counter"),
      links: this.links,
      quorum: this.#quorum,
    });
    this.#issueToken(resource, settle);
  }

  write(request: WriteRequest, settle: (accepted: boolean) => void): void {
    const { resource, record } = this.#context;
    this.resourceChannel.ask(() => {
      const result = resource.checkWrite(request);
      record(result);
      return result.accepted;
    }, settle);
  }

  read(
    request: ReadRequest,
    settle: (answer: { readonly accepted: boolean; readonly saw: string | null }) => void,
  ): void {
    const { resource, record } = this.#context;
    this.resourceChannel.ask(() => {
      const result = resource.read(request);
      record(result);
      return result;
    }, settle);
  }

  stamp(request: { readonly resource: string; readonly hold: HoldId }, settle: () => void): void {
    const { resource } = this.#context;
    this.resourceChannel.ask(() => resource.stamp(request.resource, request.hold), settle);
  }

  /** Asks a replica of the first node for the key. */
  askReplica(name: string, settle: (value: string | undefined) => void): void {
    const [first] = this.#context.nodes;
    this.#replicaChannel ??= this.#channelTo("replica");
    this.#replicaChannel.ask(() => first?.findOnReplica(name), settle);
  }

  #channelTo(server: string): SideChannel {
    const { queue } = this.#context;
    return new SideChannel({ queue, process: this.process, random: this.#random.fork(`line ${server}`) });
  }
}

function clockOf(
  process: VirtualProcess,
  { clock }: Strategy,
  { noticesSuspension }: Pick<LabSettings, "noticesSuspension">,
): ProcessClock {
  if (clock === "wall") return process.wallClock;
  return noticesSuspension ? process.noticingClock : process;
}
