/** Derives the fields in docs/reference/faults.md from the fault schema. */
import { z } from "zod";
import { FAULT_SCHEMA } from "../../harness/model/plan/plan-schema.ts";

const MEANINGS: Readonly<Record<string, string>> = {
  peers:
    "The servers whose links to `nodes` are affected too. Only a system whose servers talk to each other has such links.",
  forMs: "How long the fault lasts. If you omit it where it is optional, the fault lasts until the run ends.",
  downForMs: "How long the node stays down. If you omit it, the node never restarts.",
  byMs: "The size of the clock step. A negative number steps the clock backward.",
  rate: "The speed of the clock. At 1.05, the clock runs 5% fast.",
  how: "`refuse` closes the connections and refuses new ones. `lose` drops the traffic silently.",
  direction:
    "`request` is from the worker to the node, and `reply` is from the node to the worker. `cut-link` accepts a direction only with `lose`, and its default is `both`.",
  jitterMs: "How much that delay varies at random, up or down.",
  share: "The fraction of the messages that is dropped. At 0.1, one message in ten is dropped.",
  resumeWith:
    "What the process handles first after the pause: its `timers` or the nodes' `replies`. If you omit it, the choice is random. Real servers offer only `replies`, for a module. `caller` models a caller whose own work blocks the event loop.",
  snapshotAgeMs: "The node comes back with the data that it had this long before the fault.",
  persistence: "The node's persistence from this restart on.",
  replica: "The number of the replica, counted from 1. `fail-over` and `fail-back` use the first by default.",
  outrunsReplication: "The master dies before its last write reaches the replica.",
  reply:
    "With `OOM`, the node is full, but it usually still deletes and extends keys. With `READONLY`, the node has become a replica. With `LOADING`, `BUSY` and `NOAUTH`, it rejects reads too.",
  sentinels:
    "Sentinels of the node, counted from 1. A link fault then hits the links to them, and not the links to the servers. This needs [`deployment.behind`](../internals/simulation.md#sentinel-and-proxies).",
};

/** The name of such a field and the effect of its fault explain it. */
const OBVIOUS: ReadonlySet<string> = new Set([
  "worker",
  "workers",
  "node",
  "nodes",
  "resource",
  "latencyMs",
  "to",
  "lostCount",
]);

/** Only the lab's own search sets these fields. plan-schema.ts explains them. */
const INTERNAL: ReadonlySet<string> = new Set([
  "misroutes",
  "keepsLate",
  "delaysWrites",
  "sentinel",
  "spreadMs",
  "keepsConnections",
  "skipsDemotion",
  "strandsReplicas",
  "isChained",
  "revertsAfterMs",
  "areReplaced",
  "overlaps",
  "forgetsEpoch",
]);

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
    fields: Object.entries(others).flatMap(([name, { enum: values }]) => {
      if (INTERNAL.has(name)) return [];
      const choices = values === undefined ? "" : ` (${values.map((value) => `\`${value}\``).join(", ")})`;
      return `\`${name}${required.includes(name) ? "" : "?"}\`${choices}`;
    }),
  }));
}

/** @throws if a field has no entry in `MEANINGS`. */
export function meaningsOfFields(): readonly (readonly [name: string, meaning: string])[] {
  const names = fieldsOfFaults().flatMap(({ fields }) => fields.map((field) => /\w+/.exec(field)?.[0] ?? ""));
  return [...new Set(names)]
    .filter((name) => !OBVIOUS.has(name))
    .map((name) => {
      const meaning = MEANINGS[name];
      if (meaning === undefined) throw new Error(`tests/repository/fault-fields.ts does not explain ${name}`);
      return [name, meaning];
    });
}
