/** One function per fault kind in docs/reference/faults.md, for example `pause("W1", { forMs: 3000 })`. */
import { z } from "zod";
import { UsageError } from "../../model/errors.ts";
import {
  type Fault,
  type FaultKind,
  type FaultOf,
  faultTargets,
  type PlannedFault,
} from "../../model/faults/fault.ts";
import type { Trigger } from "../../model/faults/trigger.ts";
import type { NodeName, WorkerId } from "../../model/history/event.ts";
import { after, granted } from "../../model/plan/builders.ts";
import { FAULT_SCHEMA, slug, TRIGGER_SCHEMA } from "../../model/plan/plan-schema.ts";
import { parseInput } from "../../model/schema-errors.ts";
import type { GROUP_FIELDS } from "../../model/plan/group-mistakes.ts";

type Options<Kind extends FaultKind, Named extends string = never> = Omit<FaultOf<Kind>, "kind" | Named> &
  Moment;

/** These fields need `deployment.behind`, which the kit does not offer. */
type GroupField = (typeof GROUP_FIELDS)[number];

/** One name or a list of names. */
export type Some<Name extends string> = Name | readonly Name[];

/** Pauses the worker's process, then resumes it. */
export function pause(worker: WorkerId, options: Options<"pause-worker", "worker">): Injection {
  return injection({ ...options, kind: "pause-worker", worker });
}

/** Suspends the worker's machine, including its monotonic clock. */
export function suspend(worker: WorkerId, options: Options<"suspend-worker", "worker">): Injection {
  return injection({ ...options, kind: "suspend-worker", worker });
}

/** Kills the worker's process. It is not restarted. */
export function crashWorker(worker: WorkerId, options: Options<"crash-worker", "worker"> = {}): Injection {
  return injection({ ...options, kind: "crash-worker", worker });
}

/** Steps the worker's wall clock by `byMs`. */
export function jumpWorkerClock(
  worker: WorkerId,
  options: Options<"jump-worker-clock", "worker">,
): Injection {
  return injection({ ...options, kind: "jump-worker-clock", worker });
}

/** Makes all of the worker's clocks run at `rate`. */
export function skewWorkerClock(
  worker: WorkerId,
  options: Options<"skew-worker-clock", "worker">,
): Injection {
  return injection({ ...options, kind: "skew-worker-clock", worker });
}

/** Delays the worker's requests to the protected resource. */
export function slowResource(worker: WorkerId, options: Options<"slow-resource", "worker">): Injection {
  return injection({ ...options, kind: "slow-resource", worker });
}

/** Refuses connections or, with `how: "lose"`, drops traffic silently. */
export function cutLink(
  workers: Some<WorkerId>,
  nodes: Some<NodeName>,
  { how = "refuse", ...options }: Partial<Options<"cut-link", "workers" | "nodes">> = {},
): Injection {
  return injection({ ...options, how, kind: "cut-link", workers: all(workers), nodes: all(nodes) });
}

/** Adds latency in one direction. */
export function slowLink(
  workers: Some<WorkerId>,
  nodes: Some<NodeName>,
  options: Options<"slow-link", "workers" | "nodes">,
): Injection {
  return injection({ ...options, kind: "slow-link", workers: all(workers), nodes: all(nodes) });
}

/** Drops each message in one direction with probability `share`. */
export function lossyLink(
  workers: Some<WorkerId>,
  nodes: Some<NodeName>,
  options: Options<"lossy-link", "workers" | "nodes">,
): Injection {
  return injection({ ...options, kind: "lossy-link", workers: all(workers), nodes: all(nodes) });
}

/** Resets the open connections once. The client can reconnect immediately. */
export function resetLink(workers: Some<WorkerId>, nodes: Some<NodeName>, options: Moment = {}): Injection {
  return injection({ ...options, kind: "reset-link", workers: all(workers), nodes: all(nodes) });
}

/** Kills the node and restarts it after `downForMs`. Without that option it stays down. */
export function crashNode(node: NodeName, options: Options<"crash-node", "node"> = {}): Injection {
  return injection({ ...options, kind: "crash-node", node });
}

/** Like `crashNode`, but also discards unsynced writes. */
export function losePower(node: NodeName, options: Options<"lose-power", "node"> = {}): Injection {
  return injection({ ...options, kind: "lose-power", node });
}

/** Stalls the node's process, then resumes it. */
export function stallNode(node: NodeName, options: Options<"stall-node", "node">): Injection {
  return injection({ ...options, kind: "stall-node", node });
}

/** Makes the node answer writes with the error `reply`. */
export function errors(node: NodeName, options: Options<"errors", "node">): Injection {
  return injection({ ...options, kind: "errors", node });
}

/** Makes the node's background fsyncs succeed without persisting anything. */
export function holdSync(node: NodeName, options: Options<"hold-sync", "node"> = {}): Injection {
  return injection({ ...options, kind: "hold-sync", node });
}

/** Steps the node's wall clock by `byMs`, backward if negative. */
export function jumpClock(node: NodeName, options: Options<"jump-clock", "node">): Injection {
  return injection({ ...options, kind: "jump-clock", node });
}

/** Makes the node's wall clock run at `rate`: 1.05 is 5% fast. */
export function skewClock(node: NodeName, options: Options<"skew-clock", "node">): Injection {
  return injection({ ...options, kind: "skew-clock", node });
}

/** Empties the node (`FLUSHALL`). */
export function flushNode(node: NodeName, options: Moment = {}): Injection {
  return injection({ ...options, kind: "flush-node", node });
}

/** Empties the node's script cache (`SCRIPT FLUSH`). */
export function flushScripts(node: NodeName, options: Moment = {}): Injection {
  return injection({ ...options, kind: "flush-scripts", node });
}

/** Evicts the lock key, as under `maxmemory`. */
export function evictKey(node: NodeName, options: Options<"evict-key", "node">): Injection {
  return injection({ ...options, kind: "evict-key", node });
}

/** Deletes the lock key (`DEL`). */
export function deleteKey(node: NodeName, options: Options<"delete-key", "node">): Injection {
  return injection({ ...options, kind: "delete-key", node });
}

/** Points the node's address at another, empty server. */
export function exchangeNode(node: NodeName, options: Moment = {}): Injection {
  return injection({ ...options, kind: "exchange-node", node });
}

/** Kills the node's master and promotes a replica. */
export function failOver(node: NodeName, options: Options<"fail-over", "node" | GroupField> = {}): Injection {
  return injection({ ...options, kind: "fail-over", node });
}

/** Fails the node over to a replica and back. It keeps its process and loses unreplicated writes. */
export function failBack(node: NodeName, options: Options<"fail-back", "node"> = {}): Injection {
  return injection({ ...options, kind: "fail-back", node });
}

/** Backs the node up through replication, as `redis-cli --rdb` does. */
export function backUpNode(node: NodeName, options: Moment = {}): Injection {
  return injection({ ...options, kind: "back-up-node", node });
}

/** Denies `TIME` in the node's ACL, or turns its eviction on. */
export function configureNode(node: NodeName, options: Options<"configure-node", "node">): Injection {
  return injection({ ...options, kind: "configure-node", node });
}

/** Stops replication to one of the node's replicas. */
export function holdReplication(node: NodeName, options: Options<"hold-replication", "node">): Injection {
  return injection({ ...options, kind: "hold-replication", node });
}

/** Makes the fencing counter lose its latest increments. */
export function rewindCounter(options: Options<"rewind-counter">): Injection {
  return injection({ ...options, kind: "rewind-counter" });
}

/** Validates immediately, so that an error points to the line that created the fault. */
function injection({ when, id, ...fault }: Fault & Moment): Injection {
  // The characters of a string were spread as options.
  if ("0" in fault)
    throw new UsageError(
      `A fault takes its options as an object, as in deleteKey("A", { resource: "orders" }).`,
    );
  const asked = { fault, when, id };
  checkInjection(asked);
  return asked;
}

function all<Name extends string>(some: Some<Name>): readonly Name[] {
  if (typeof some === "string") return [some];
  if (z.array(z.unknown()).safeParse(some).success) return some;
  throw new UsageError(
    'A link fault takes the workers, the nodes and then its options, as in cutLink("W1", ["A", "B"], { forMs: 500 }).',
  );
}

/** Options that every fault accepts. */
export interface Moment {
  /**
   * The trigger, such as `at(500)` or `after(granted("W2"), 20)`. Default: the target worker's first grant,
   * or the first grant of the run if the fault does not target exactly one worker.
   */
  readonly when?: Trigger | undefined;
  /** The id for `applied` and `healed`. Default: the kind, such as `pause-worker`, then `pause-worker-2`. */
  readonly id?: string | undefined;
}

export interface Injection extends Moment {
  readonly fault: Fault;
}

const MOMENT_SCHEMA = z.object({ when: TRIGGER_SCHEMA.optional(), id: slug.optional() });

/** @throws UsageError for the first invalid field. */
export function checkInjection({ fault, when, id }: Partial<Injection>): void {
  if (String(fault?.kind) === "toxic")
    throw new UsageError(
      "Only useCluster can apply a toxic. With useLab, use a fault such as slowLink or cutLink.",
    );
  const subject = fault?.kind === undefined ? "The fault" : `The fault ${fault.kind}`;
  parseInput(FAULT_SCHEMA, fault, subject);
  parseInput(MOMENT_SCHEMA, { when, id }, subject);
}

/** Appends new faults to the planned ones and fills in default triggers and ids. */
export function planInjections(
  planned: readonly PlannedFault[],
  injections: readonly Injection[],
): readonly PlannedFault[] {
  const all = [...planned];
  for (const { fault, when = whenHeld(fault), id } of injections) {
    all.push({ id: id ?? freeName(fault.kind, all), when, fault });
  }
  return all;
}

/** Most faults have an effect only while a lock is held. */
function whenHeld(fault: Fault): Trigger {
  const [worker, ...others] = faultTargets(fault).workers;
  return after(worker === undefined || others.length > 0 ? { kind: "acquire-granted" } : granted(worker));
}

function freeName(kind: string, taken: readonly PlannedFault[]): string {
  const count = taken.filter(({ fault }) => fault.kind === kind).length;
  return count === 0 ? kind : `${kind}-${count + 1}`;
}
