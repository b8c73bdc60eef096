/** Fault generators by kind, limited to the envelope plus the lifted assumptions. */
import fc, { type Arbitrary } from "fast-check";
import type { Fault, FaultKind, FaultOf, PlannedFault } from "../model/faults/fault.ts";
import type { NodeName, WorkerId } from "../model/history/event.ts";
import type { Persistence } from "../model/plan/lab-settings.ts";
import type { Allowance } from "../model/plan/allowance.ts";

export interface FaultContext {
  readonly workers: readonly WorkerId[];
  readonly nodes: readonly NodeName[];
  readonly resource: string;
  readonly ttlMs: number;
  readonly persistence: Persistence;
  /** The restart guard is on. */
  readonly isGuarded: boolean;
}

type FaultGenerator = (context: FaultContext) => Arbitrary<Fault>;

const ms = (min: number, max: number): Arbitrary<number> => fc.integer({ min, max });
const oneOf = <Item>(items: readonly Item[]): Arbitrary<Item> => fc.constantFrom(...items);
const someOf = <Item>(items: readonly Item[]): Arbitrary<Item[]> => fc.subarray([...items], { minLength: 1 });
const LINK_MAX_MS = 2_500;
const direction = fc.constantFrom("request" as const, "reply" as const);
/** Rates in thousandths, so that they stay round. */
const rate = (min: number, max: number): Arbitrary<number> =>
  ms(min, max).map((thousandths) => thousandths / 1000);

/** Targets of a link fault, biased towards one worker. */
const someWorkers = ({ workers }: FaultContext): Arbitrary<WorkerId[]> =>
  fc.oneof(
    oneOf(workers).map((worker) => [worker]),
    someOf(workers),
  );

/** Downtime within the envelope: at least one TTL if the node can lose keys undetected. */
const safelyDown = (
  { ttlMs, persistence, isGuarded }: FaultContext,
  safe: readonly Persistence[],
): Arbitrary<number> => (isGuarded || safe.includes(persistence) ? ms(1, 400) : ms(ttlMs, ttlMs + 500));

/** A fault with random fields. They are copied, because V8 reads a generated record without a prototype slowly. */
function faultOf<const Kind extends FaultKind, Fields>(
  kind: Kind,
  fields: { [Name in keyof Fields]: Arbitrary<Fields[Name]> },
): Arbitrary<{ kind: Kind } & Fields> {
  return fc.record<Fields>(fields).map((values) => ({ kind, ...values }));
}

const aNode = ({ nodes }: FaultContext) => ({ node: oneOf(nodes) });
const aWorker = ({ workers }: FaultContext) => ({ worker: oneOf(workers) });
const links = (context: FaultContext) => ({ workers: someWorkers(context), nodes: someOf(context.nodes) });
const forMs = ms(10, LINK_MAX_MS);

const cutLink = (on: FaultContext): Arbitrary<FaultOf<"cut-link">> =>
  faultOf("cut-link", { ...links(on), how: oneOf(["refuse", "lose"] as const), forMs: ms(20, LINK_MAX_MS) });

/** Faults within the envelope. */
const WITHIN = {
  "pause-worker": (on) => faultOf("pause-worker", { ...aWorker(on), forMs: ms(1, LINK_MAX_MS) }),
  "crash-worker": ({ workers }) => oneOf(workers).map((worker) => ({ kind: "crash-worker", worker })),
  "cut-link": (on) =>
    fc.oneof(
      cutLink(on),
      cutLink(on).chain((fault) =>
        direction.map((way): Fault => ({ ...fault, how: "lose", direction: way })),
      ),
    ),
  "slow-link": (on) => faultOf("slow-link", { ...links(on), direction, latencyMs: ms(1, 1_500), forMs }),
  "lossy-link": (on) =>
    faultOf("lossy-link", { ...links(on), direction, share: ms(1, 9).map((tenths) => tenths / 10), forMs }),
  "reset-link": (on) => faultOf("reset-link", links(on)),
  "stall-node": (on) => faultOf("stall-node", { ...aNode(on), forMs: ms(1, 2_000) }),
  "slow-resource": (on) => faultOf("slow-resource", { ...aWorker(on), latencyMs: ms(1, 1_500), forMs }),
  "hold-sync": (on) => faultOf("hold-sync", { ...aNode(on), forMs }),
  "crash-node": (on) =>
    faultOf("crash-node", { ...aNode(on), downForMs: safelyDown(on, ["aof-everysec", "aof-always"]) }),
  "lose-power": (on) => faultOf("lose-power", { ...aNode(on), downForMs: safelyDown(on, ["aof-always"]) }),
  "flush-scripts": ({ nodes }) => oneOf(nodes).map((node) => ({ kind: "flush-scripts", node })),
  "skew-clock": (on) => faultOf("skew-clock", { ...aNode(on), rate: rate(900, 1_002), forMs }),
  "skew-worker-clock": (on) =>
    faultOf("skew-worker-clock", { ...aWorker(on), rate: rate(990, 1_050), forMs }),
  "jump-clock": (on) => faultOf("jump-clock", { ...aNode(on), byMs: ms(-300, -1) }),
  "jump-worker-clock": (on) => faultOf("jump-worker-clock", { ...aWorker(on), byMs: ms(-5_000, 5_000) }),
} as const satisfies Readonly<Record<string, FaultGenerator>>;

/** Faults that are safe only with the restart guard. */
const GUARDED = {
  "hold-replication": (on) => faultOf("hold-replication", { ...aNode(on), replica: fc.constant(1), forMs }),
  "fail-over": ({ nodes }) => oneOf(nodes).map((node) => ({ kind: "fail-over", node })),
  "fail-back": ({ nodes }) => oneOf(nodes).map((node) => ({ kind: "fail-back", node })),
  "exchange-node": ({ nodes }) => oneOf(nodes).map((node) => ({ kind: "exchange-node", node })),
  "flush-node": ({ nodes }) => oneOf(nodes).map((node) => ({ kind: "flush-node", node })),
} as const satisfies Readonly<Record<string, FaultGenerator>>;

/** Faults enabled by each lifted assumption. */
const BEYOND: Readonly<Record<Allowance, FaultGenerator>> = {
  "clock-jump": (on) => faultOf("jump-clock", { ...aNode(on), byMs: ms(100, 5_000) }),
  drift: (on) =>
    faultOf("skew-clock", { ...aNode(on), rate: rate(1_050, 2_000), forMs: ms(200, LINK_MAX_MS) }),
  suspend: (on) => faultOf("suspend-worker", { ...aWorker(on), forMs: ms(100, 3_000) }),
  "restart-empty": (on) => faultOf("crash-node", { ...aNode(on), downForMs: ms(1, 150) }),
  "power-loss": (on) => faultOf("lose-power", { ...aNode(on), downForMs: ms(1, 150) }),
  "fail-over": (on) =>
    fc.oneof(GUARDED["fail-over"](on), GUARDED["fail-back"](on), GUARDED["hold-replication"](on)),
  "stale-disk": (on) =>
    faultOf("crash-node", { ...aNode(on), downForMs: ms(1, 150), snapshotAgeMs: ms(100, 1_000) }),
  exchange: GUARDED["exchange-node"],
  eviction: ({ nodes, resource }) => oneOf(nodes).map((node) => ({ kind: "evict-key", node, resource })),
  flush: ({ nodes, resource }) =>
    oneOf(nodes).chain((node) =>
      fc.constantFrom<Fault>({ kind: "flush-node", node }, { kind: "delete-key", node, resource }),
    ),
};

const GENERATED = { ...WITHIN, ...GUARDED };

/** Fault kinds that need replicas. */
export const REPLICA_KINDS: ReadonlySet<SwarmKind> = new Set(["fail-over", "fail-back", "hold-replication"]);

export type SwarmKind = keyof typeof GENERATED;

/** Kinds of faults that a swarm chooses from. */
export const SWARM_KINDS: readonly SwarmKind[] = Object.keys(WITHIN).filter(isSwarmKind);

/** The kinds available with the restart guard. */
export const GUARDED_SWARM_KINDS: readonly SwarmKind[] = Object.keys(GENERATED).filter(isSwarmKind);

function isSwarmKind(name: string): name is SwarmKind {
  return Object.hasOwn(GENERATED, name);
}

/** Generates one fault. If assumptions are lifted, half of the faults break one. */
export function faultArbitrary(
  kinds: readonly SwarmKind[],
  allow: readonly Allowance[],
  context: FaultContext,
): Arbitrary<Fault> {
  const within = kinds.map((kind): Arbitrary<Fault> => GENERATED[kind](context));
  const beyond = allow.map((allowance) => BEYOND[allowance](context));
  if (beyond.length === 0) return fc.oneof(...within);
  return fc.oneof(fc.oneof(...within), fc.oneof(...beyond));
}

/**
 * A failback that loses a key which the holder needs: the worker reaches a bare quorum, and one of those nodes has a
 * lagging replica. Independently generated faults almost never line up like this.
 */
export function lossyFailback(
  { workers, nodes }: FaultContext,
  quorum: number,
): Arbitrary<readonly Omit<PlannedFault, "id">[]> {
  const atStart = { kind: "at", atMs: 0 } as const;
  return fc
    .tuple(oneOf(workers), oneOf(nodes), ms(0, 60), ms(100, LINK_MAX_MS))
    .map(([worker, node, delayMs, forMs]) => {
      const spare = nodes.filter((other) => other !== node).slice(quorum - 1);
      const cut: Fault = { kind: "cut-link", workers: [worker], nodes: spare, how: "refuse", forMs };
      return [
        {
          when: { kind: "after", event: { kind: "acquire-granted", worker }, delayMs },
          fault: { kind: "fail-back", node },
        },
        { when: atStart, fault: { kind: "hold-replication", node, replica: 1, forMs } },
        ...(spare.length === 0 ? [] : [{ when: atStart, fault: cut }]),
      ];
    });
}

/**
 * Holds up a worker in the middle of a call until its keys may have expired. A call lasts a few milliseconds, so
 * faults at random times almost never fall between its commands.
 */
export function interruptedCall(
  worker: WorkerId,
  { nodes, ttlMs }: Pick<FaultContext, "nodes" | "ttlMs">,
): Arbitrary<Omit<PlannedFault, "id">> {
  const calls = oneOf(["acquire-invoked", "extend-invoked", "release-invoked"] as const);
  const faults = ms(Math.round(ttlMs / 2), 2 * ttlMs).chain((forMs) =>
    oneOf<Fault>([
      { kind: "pause-worker", worker, forMs },
      { kind: "slow-link", workers: [worker], nodes, direction: "request", latencyMs: forMs, forMs },
      { kind: "slow-link", workers: [worker], nodes, direction: "reply", latencyMs: forMs, forMs },
      { kind: "crash-worker", worker },
    ]),
  );
  return fc
    .tuple(calls, oneOf([0, 0, 1, 5]), faults)
    .map(([kind, delayMs, fault]) => ({ when: { kind: "after", event: { kind, worker }, delayMs }, fault }));
}
