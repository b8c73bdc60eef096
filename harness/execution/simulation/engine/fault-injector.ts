/** Applies and heals faults in the simulator, with no delay. */
import type { KeyLayout } from "../../clients/worker-lock.ts";
import { unreachable } from "../../../model/errors.ts";
import type { Action } from "../../../model/faults/fault-scheduler.ts";
import {
  faultEvent,
  isLinkFault,
  isWorkerFault,
  type LinkFault,
  type NodeFault,
  type PlannedFault,
  sentinelLinksOf,
  type WorkerFault,
} from "../../../model/faults/fault.ts";
import { FaultsInForce, type FaultStep } from "../../../model/faults/faults-in-force.ts";
import type { EventBody, NodeName, WorkerId } from "../../../model/history/event.ts";
import type { HistoryHeader } from "../../../model/history/history.ts";
import type { WorkerPlan } from "../../../model/workload/worker-plan.ts";
import type { FaultyLink } from "./network/link.ts";
import type { SideChannel } from "./network/side-channel.ts";
import type { VirtualProcess } from "./process/virtual-process.ts";
import type { TokenCounter } from "./token-source.ts";
import type { VirtualNode } from "./virtual-node.ts";

export interface SimulatedWorker extends WorkerTarget {
  readonly links: readonly FaultyLink[];
  start(plan: WorkerPlan): void;
}

/** A node that consists of several servers, and so applies its faults itself. */
export interface FaultTarget {
  apply(fault: NodeFault): void;
  heal(fault: NodeFault): void;
}

/** The optional members belong to whole-stack runs. */
export interface Environment {
  readonly nodes: readonly VirtualNode[];
  readonly workers: readonly SimulatedWorker[];
  readonly counter: Pick<TokenCounter, "rewind">;
  readonly groups?: ReadonlyMap<NodeName, FaultTarget>;
  /** How late a call may return because Node.js timers count whole milliseconds. */
  readonly timerGraceMs?: number;
  /** Known for a foreign lock after `setUp`. */
  readonly keyLayout?: KeyLayout | undefined;
  readonly healthyCalls?: HistoryHeader["healthyCalls"];
  /** The key in which the lock stores a resource. Default: the resource's name. */
  keyOf?(resource: string): string;
  /** Whether a key is not a lock, such as a foreign lock's token counter. */
  isHelperKey?(key: string): boolean;
  /** Filters and records an event about a key. */
  readonly recordNodeEvent?: (body: EventBody) => void;
  /** Connects the workers. The timeline starts when it returns. */
  setUp?(): void;
  /** Closes the locks. @throws ProcessFailure if one leaks. */
  tearDown?(): void;
}

export class FaultInjector {
  readonly #environment: Environment;
  readonly #inForce = new FaultsInForce();
  readonly #record: (body: EventBody) => void;
  readonly #lossyLinks = new Map<string, readonly FaultyLink[]>();

  constructor(environment: Environment, record: (body: EventBody) => void) {
    this.#environment = environment;
    this.#record = record;
  }

  perform(action: Action): void {
    switch (action.kind) {
      case "start-worker": {
        const worker = this.#worker(action.worker.id);
        worker.process.receive(() => worker.start(action.worker));
        return;
      }
      case "apply-fault":
        this.#take(this.#inForce.begin(action.fault));
        this.#announce("fault-applied", action.fault);
        return;
      case "heal-fault":
        this.#take(this.#inForce.end(action.fault));
        this.#announce("fault-healed", action.fault);
        return;
    }
  }

  /** The IDs of the `lossy-link` faults that were applied, and have dropped no message so far. */
  losslessFaults(): string[] {
    return [...this.#lossyLinks]
      .filter(
        ([id, links]) => !links.some(({ request, reply }) => request.hasDropped(id) || reply.hasDropped(id)),
      )
      .map(([id]) => id);
  }

  #announce(kind: "fault-applied" | "fault-healed", planned: PlannedFault): void {
    const workers = this.#environment.workers.map(({ process }) => process.id);
    this.#record(faultEvent(kind, planned, workers));
  }

  #take(steps: Iterable<FaultStep>): void {
    for (const { kind, planned } of steps) {
      if (kind === "inject") this.#inject(planned);
      else this.#undo(planned);
    }
  }

  #inject({ id, fault }: PlannedFault): void {
    if (fault.kind === "lossy-link") this.#lossyLinks.set(id, this.#linksOf(fault));
    if (fault.kind === "rewind-counter") this.#environment.counter.rewind(fault.lostCount);
    else if (isLinkFault(fault)) for (const link of this.#linksOf(fault)) link.apply(id, fault);
    else if (isWorkerFault(fault)) applyToWorker(id, fault, this.#worker(fault.worker));
    else this.#target(fault.node).apply(this.#withKey(fault));
  }

  #withKey(fault: NodeFault): NodeFault {
    if (!("resource" in fault)) return fault;
    return { ...fault, resource: this.#environment.keyOf?.(fault.resource) ?? fault.resource };
  }

  /** Not called for permanent faults such as worker crashes and clock steps. */
  #undo({ id, fault }: PlannedFault): void {
    if (fault.kind === "rewind-counter") return;
    if (isLinkFault(fault)) for (const link of this.#linksOf(fault)) link.heal(id, fault);
    else if (isWorkerFault(fault)) healWorker(id, fault, this.#worker(fault.worker));
    else this.#target(fault.node).heal(fault);
  }

  #linksOf(fault: LinkFault): readonly FaultyLink[] {
    const ends: readonly (number | undefined)[] = sentinelLinksOf(fault) ?? [undefined];
    return fault.workers
      .flatMap((worker) => this.#worker(worker).links)
      .filter(({ nodeName, sentinel }) => fault.nodes.includes(nodeName) && ends.includes(sentinel));
  }

  #target(name: NodeName): FaultTarget {
    const group = this.#environment.groups?.get(name);
    if (group !== undefined) return group;
    const node = this.#environment.nodes.find((one) => one.name === name);
    if (node === undefined) throw new Error(`the plan has no node ${name}`);
    return { apply: (fault) => applyToNode(fault, node), heal: (fault) => healNode(fault, node) };
  }

  #worker(id: WorkerId): SimulatedWorker {
    const worker = this.#environment.workers.find(({ process }) => process.id === id);
    if (worker === undefined) throw new Error(`the plan has no worker ${id}`);
    return worker;
  }
}

export function applyToNode(fault: NodeFault, node: VirtualNode): void {
  switch (fault.kind) {
    case "crash-node":
      node.goDown("killed");
      return;
    case "lose-power":
      node.goDown("power-loss");
      return;
    case "stall-node":
      node.stall();
      return;
    case "errors":
      node.server.beginErrors(fault.reply);
      return;
    case "hold-sync":
      node.server.holdSync(true);
      return;
    case "configure-node":
      node.server.configure(fault.to, true);
      return;
    case "jump-clock":
      node.server.jumpClock(fault.byMs);
      return;
    case "skew-clock":
      node.server.setClockRate(fault.rate);
      return;
    case "flush-node":
    case "flush-scripts":
    case "evict-key":
    case "delete-key":
    case "fail-back":
    case "back-up-node":
      node.applyDataFault(fault);
      return;
    case "exchange-node":
      node.exchange();
      return;
    case "fail-over":
      node.failOver(fault.replica);
      return;
    case "hold-replication":
      node.holdReplication(fault.replica, true);
      return;
    case "hold-sentinels":
    case "redirect-address":
      throw new Error(`${fault.kind} needs deployment.behind`);
    default:
      unreachable(fault);
  }
}

export function healNode(fault: NodeFault, node: VirtualNode): void {
  switch (fault.kind) {
    case "crash-node":
    case "lose-power":
      node.comeUp(fault);
      return;
    case "stall-node":
      node.resume();
      return;
    case "errors":
      node.server.endErrors(fault.reply);
      return;
    case "hold-sync":
      node.server.holdSync(false);
      return;
    case "configure-node":
      node.server.configure(fault.to, false);
      return;
    case "skew-clock":
      node.server.setClockRate(1);
      return;
    case "hold-replication":
      node.holdReplication(fault.replica, false);
      return;
    case "jump-clock":
    case "flush-node":
    case "flush-scripts":
    case "evict-key":
    case "delete-key":
    case "fail-back":
    case "back-up-node":
    case "exchange-node":
    case "fail-over":
    case "hold-sentinels":
    case "redirect-address":
      return;
    default:
      unreachable(fault);
  }
}

export interface WorkerTarget {
  readonly process: VirtualProcess;
  /** Channel to the protected resource. */
  readonly resourceChannel: SideChannel;
  readonly record: (body: EventBody) => void;
  /** Ends the callers' present work. Without it, a blocked event loop is a pause that ends with replies. */
  readonly finishWork?: () => void;
  /** Keeps what the process has just written from leaving before it resumes. */
  readonly delayWrites?: () => void;
}

export function applyToWorker(
  id: string,
  fault: WorkerFault,
  { process, resourceChannel, record, finishWork, delayWrites }: WorkerTarget,
): void {
  const { worker } = fault;
  switch (fault.kind) {
    case "pause-worker":
      record({ kind: "worker-paused", worker });
      process.pause(fault.resumeWith);
      if (fault.delaysWrites === true) delayWrites?.();
      if (fault.resumeWith === "caller" && finishWork !== undefined) process.hold(finishWork);
      return;
    case "suspend-worker":
      record({ kind: "worker-suspended", worker });
      process.suspend();
      return;
    case "crash-worker":
      record({ kind: "worker-killed", worker });
      process.kill();
      return;
    case "jump-worker-clock":
      process.jumpWall(fault.byMs);
      return;
    case "skew-worker-clock":
      process.setClockRate(fault.rate);
      return;
    case "slow-resource":
      resourceChannel.slow(id, fault.latencyMs);
      return;
    default:
      unreachable(fault);
  }
}

function healWorker(
  id: string,
  fault: WorkerFault,
  { process, resourceChannel, record }: WorkerTarget,
): void {
  const { worker } = fault;
  switch (fault.kind) {
    case "pause-worker":
      if (!process.isSuspended) record({ kind: "worker-resumed", worker });
      process.resume();
      return;
    case "suspend-worker":
      if (!process.isPaused) record({ kind: "worker-resumed", worker });
      process.wake();
      return;
    case "skew-worker-clock":
      process.setClockRate(1);
      return;
    case "slow-resource":
      resourceChannel.heal(id);
      return;
    case "crash-worker":
    case "jump-worker-clock":
      return;
    default:
      unreachable(fault);
  }
}
