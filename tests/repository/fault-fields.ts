/** Derives the fields in docs/reference/faults.md from the fault schema. */
import { z } from "zod";
import { FAULT_SCHEMA } from "../../harness/model/plan/plan-schema.ts";

const MEANINGS: Readonly<Record<string, string>> = {
  worker: "The id of a worker: `W1`, `W2` and so on.",
  workers: 'A list of workers, such as `["W1", "W2"]`.',
  node: "The name of a node: `A`, `B` and so on. In a system that has a leader, it can be `leader`.",
  nodes: 'A list of nodes, such as `["A", "B"]`.',
  peers:
    "The servers whose links to `nodes` are affected too. Only a system whose servers talk to each other has such links.",
  resource: "The name of the locked resource.",
  forMs: "How long the fault lasts. If you omit it where it is optional, the fault lasts until the run ends.",
  downForMs: "How long the node stays down. If you omit it, the node never restarts.",
  byMs: "The size of the clock step. A negative number steps the clock backward.",
  rate: "The speed of the clock. At 1.05, the clock runs 5% fast.",
  how: "`refuse` closes the connections and refuses new ones. `lose` drops the traffic silently.",
  misroutes: "The refused address leads to another node instead. This works only in whole-stack simulation.",
  direction:
    "`request` is from the worker to the node, and `reply` is from the node to the worker. `cut-link` accepts a direction only with `lose`, and its default is `both`.",
  latencyMs: "The delay that is added to each message.",
  jitterMs: "How much that delay varies at random, up or down.",
  share: "The fraction of the messages that is dropped. At 0.1, one message in ten is dropped.",
  resumeWith:
    "What the process handles first after the pause: its `timers` or the nodes' `replies`. If you omit it, the choice is random. Only the simulator can choose. `caller` models a caller whose own work blocks the event loop. That work ends with the pause, and the caller's next step comes before any timer or reply. For a built-in strategy, `caller` acts like `replies`.",
  snapshotAgeMs:
    "The node comes back with the data that it had this long before the fault. With `fail-back`, this old data comes from the node's first replica, which has just attached.",
  persistence:
    "The node's persistence from this restart on. If you switch the append-only file off, the file stays on the disk. The node loads that old file when you switch it on again.",
  replica: "The number of the replica, counted from 1. `fail-over` and `fail-back` use the first by default.",
  outrunsReplication:
    "The master dies before its last write reaches the replica. No real kill is that fast, so the lab stops the replication from the start of the run. In simulation, a built-in strategy that sends `WAIT` still gets its write to the replica.",
  reply:
    "With `OOM`, the node is full, but it still deletes and extends keys, except in a script with `#!lua` or, on Redis 7.0, in a transaction. With `READONLY`, the node has become a replica. With `LOADING`, `BUSY` and `NOAUTH`, it rejects reads too.",
  delaysWrites:
    "The pause begins before the worker has written the commands of its last step, as when a caller computes right after a call. This works only in whole-stack simulation.",
  sentinels:
    "Sentinels of the node, counted from 1. A link fault then hits the links to them, and not the links to the servers. This needs [`deployment.behind`](../internals/simulation.md#sentinel-and-proxies).",
  sentinel:
    "The Sentinel that leads the failover. The default is the first. This field and the next six need `deployment.behind`.",
  spreadMs: "How much later the other Sentinels learn of the failover.",
  keepsConnections: "Connections that are open when the fault begins stay with their server.",
  skipsDemotion:
    "If the former master has not been demoted yet, it takes over as it is. It then has no new data, and shows no promotion.",
  strandsReplicas: "Until the old master is demoted, its other replicas stay with it.",
  isChained:
    "Until the old master is demoted, the promoted replica has as many replicas of its own as the old master had.",
  revertsAfterMs:
    "After this time, the promoted server restarts as a replica of the old master. It is promoted again when the fault ends.",
  areReplaced:
    "New Sentinels take their places, with new ids and addresses. Until the fault ends, the new ones know no epoch and no peer.",
  overlaps:
    "With `areReplaced`: the old Sentinels run beside the new ones until the fault ends. All of them meet at once, and none is out of date.",
  forgetsEpoch: "The Sentinels have restarted with an old file, and name the master with epoch 0.",
  to: "Where the address leads. Connections to the replica stay open after the fault, and connections to the other master are closed.",
  lostCount: "The number of increments that the counter loses.",
};

const OBJECT = z.object({
  properties: z.record(
    z.string(),
    z.object({ const: z.string().optional(), enum: z.array(z.string()).optional() }),
  ),
  required: z.array(z.string()),
});

interface Fields {
  readonly kind: string;
  /** In backquotes, with a question mark if optional. */
  readonly fields: readonly string[];
}

export function fieldsOfFaults(): readonly Fields[] {
  const { oneOf } = z.object({ oneOf: z.array(OBJECT) }).parse(z.toJSONSchema(FAULT_SCHEMA));
  return oneOf.map(({ properties: { kind, ...others }, required }) => ({
    kind: kind?.const ?? "",
    fields: Object.entries(others).map(([name, { enum: values }]) => {
      const choices = values === undefined ? "" : ` (${values.map((value) => `\`${value}\``).join(", ")})`;
      return `\`${name}${required.includes(name) ? "" : "?"}\`${choices}`;
    }),
  }));
}

/** @throws if a field has no entry in `MEANINGS`. */
export function meaningsOfFields(): readonly (readonly [name: string, meaning: string])[] {
  const names = fieldsOfFaults().flatMap(({ fields }) => fields.map((field) => /\w+/.exec(field)?.[0] ?? ""));
  return [...new Set(names)].map((name) => {
    const meaning = MEANINGS[name];
    if (meaning === undefined) throw new Error(`tests/repository/fault-fields.ts does not explain ${name}`);
    return [name, meaning];
  });
}
