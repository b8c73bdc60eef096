/** Fault generators by kind, limited to the envelope plus the lifted assumptions. */
import * as fc from "fast-check";
import type { Arbitrary } from "fast-check";
import type { Fault, FaultKind, FaultOf, PlannedFault } from "../../../model/faults/fault.ts";
import type { NodeName, WorkerId } from "../../../model/history/event.ts";
import type { Persistence } from "../../../model/plan/lab-settings.ts";
import type { Allowance } from "../../../model/plan/allowance.ts";

export interface FaultContext {
  readonly workers: readonly WorkerId[];
  readonly nodes: readonly NodeName[];
  readonly resource: string;
  readonly ttlMs: number;
  readonly nodeTimeoutMs?: number;
  /** A further limit for each duration and latency. */
  readonly longestMs?: number;
  /** Default: those that real servers can give too. */
  readonly replies?: readonly FaultOf<"errors">["reply"][];
  readonly persistence: Persistence;
  /** The restart guard is on. */
  readonly isGuarded: boolean;
}

type FaultGenerator = (context: FaultContext) => Arbitrary<Fault>;

/** Comes this close to a boundary. */
const NEAR = [-20, -2, -1, 0, 0, 1, 2, 20];

/** A whole number: in half of the cases any, and otherwise at or near an end of the range or one of the marks. */
export function ms(min: number, max: number, ...marks: readonly number[]): Arbitrary<number> {
  const edges = [min, max, ...marks].flatMap((mark) => NEAR.map((step) => Math.round(mark) + step));
  return fc.oneof(fc.integer({ min, max }), oneOf(edges.filter((edge) => edge >= min && edge <= max)));
}

/** A duration, whose marks are the times at which a round and a lease end. */
export const durationMs = (
  {
    ttlMs,
    nodeTimeoutMs = 0,
    longestMs = Infinity,
  }: Pick<FaultContext, "ttlMs" | "nodeTimeoutMs" | "longestMs">,
  max = LINK_MAX_MS,
): Arbitrary<number> => ms(1, Math.min(max, longestMs), nodeTimeoutMs, ttlMs / 3, ttlMs);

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
const lasting = (context: FaultContext) => ({ forMs: durationMs(context) });

const cutLink = (on: FaultContext): Arbitrary<FaultOf<"cut-link">> =>
  faultOf("cut-link", { ...links(on), how: oneOf(["refuse", "lose"] as const), ...lasting(on) });

/** Faults within the envelope. */
const WITHIN = {
  "pause-worker": (on) => faultOf("pause-worker", { ...aWorker(on), ...lasting(on) }),
  "crash-worker": ({ workers }) => oneOf(workers).map((worker) => ({ kind: "crash-worker", worker })),
  "cut-link": (on) =>
    fc.oneof(
      cutLink(on),
      cutLink(on).chain((fault) =>
        direction.map((way): Fault => ({ ...fault, how: "lose", direction: way })),
      ),
    ),
  "slow-link": (on) =>
    faultOf("slow-link", { ...links(on), direction, latencyMs: durationMs(on, 1_500), ...lasting(on) }),
  "lossy-link": (on) =>
    faultOf("lossy-link", {
      ...links(on),
      direction,
      share: ms(1, 9).map((tenths) => tenths / 10),
      ...lasting(on),
    }),
  "reset-link": (on) => faultOf("reset-link", links(on)),
  "stall-node": (on) => faultOf("stall-node", { ...aNode(on), forMs: durationMs(on, 2_000) }),
  errors: (on) =>
    faultOf("errors", {
      ...aNode(on),
      reply: oneOf(on.replies ?? (["OOM", "READONLY"] as const)),
      ...lasting(on),
    }),
  "slow-resource": (on) =>
    faultOf("slow-resource", { ...aWorker(on), latencyMs: durationMs(on, 1_500), ...lasting(on) }),
  "hold-sync": (on) => faultOf("hold-sync", { ...aNode(on), ...lasting(on) }),
  "crash-node": (on) =>
    faultOf("crash-node", { ...aNode(on), downForMs: safelyDown(on, ["aof-everysec", "aof-always"]) }),
  "lose-power": (on) => faultOf("lose-power", { ...aNode(on), downForMs: safelyDown(on, ["aof-always"]) }),
  "flush-scripts": ({ nodes }) => oneOf(nodes).map((node) => ({ kind: "flush-scripts", node })),
  "skew-clock": (on) => faultOf("skew-clock", { ...aNode(on), rate: rate(900, 1_002), ...lasting(on) }),
  "skew-worker-clock": (on) =>
    faultOf("skew-worker-clock", { ...aWorker(on), rate: rate(990, 1_050), ...lasting(on) }),
  "jump-clock": (on) => faultOf("jump-clock", { ...aNode(on), byMs: ms(-300, -1) }),
  "jump-worker-clock": (on) => faultOf("jump-worker-clock", { ...aWorker(on), byMs: ms(-5_000, 5_000) }),
} as const satisfies Readonly<Record<string, FaultGenerator>>;

/** Faults that are safe only with the restart guard. */
const GUARDED = {
  "hold-replication": (on) =>
    faultOf("hold-replication", { ...aNode(on), replica: fc.constant(1), ...lasting(on) }),
  "fail-over": ({ nodes }) => oneOf(nodes).map((node) => ({ kind: "fail-over", node })),
  "fail-back": ({ nodes }) => oneOf(nodes).map((node) => ({ kind: "fail-back", node })),
  "exchange-node": ({ nodes }) => oneOf(nodes).map((node) => ({ kind: "exchange-node", node })),
  "flush-node": ({ nodes }) => oneOf(nodes).map((node) => ({ kind: "flush-node", node })),
} as const satisfies Readonly<Record<string, FaultGenerator>>;

/** Faults enabled by each lifted assumption. */
export const BEYOND: Readonly<Record<Allowance, FaultGenerator>> = {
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

/** Only a lifted assumption, a pattern or a scenario has these. */
type NotInSwarm =
  | "suspend-worker"
  | "evict-key"
  | "delete-key"
  | "back-up-node"
  | "configure-node"
  | "hold-sentinels"
  | "redirect-address"
  | "rewind-counter";

const GENERATED = { ...WITHIN, ...GUARDED } satisfies Record<Exclude<FaultKind, NotInSwarm>, FaultGenerator>;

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
 * Holds up a worker in the middle of a call until its keys may have expired. A call lasts a few milliseconds, so
 * faults at random times almost never fall between its commands.
 */
export function interruptedCall(
  worker: WorkerId,
  { nodes, ttlMs }: Pick<FaultContext, "nodes" | "ttlMs">,
): Arbitrary<Omit<PlannedFault, "id">> {
  const calls = oneOf(["acquire-invoked", "extend-invoked", "release-invoked"] as const);
  const faults = ms(Math.round(ttlMs / 2), 2 * ttlMs, ttlMs).chain((forMs) =>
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
