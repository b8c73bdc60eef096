/** Toxiproxy's own toxics, for `useCluster`. The simulator has none of them, so they are no part of a plan. */
import { z } from "zod";
import type { ToxicFault } from "../../execution/infra/proxy/link-faults.ts";
import type { NodeName, WorkerId } from "../../model/history/event.ts";
import { slug } from "../../model/plan/plan-schema.ts";
import { parseInput } from "../../model/schema-errors.ts";
import { strictObject } from "../../model/strict-object.ts";
import type { Some } from "../lab/fault-functions.ts";

export interface ToxicOptions {
  /** Toxiproxy's name for the toxic, such as `bandwidth`, `slicer`, `limit_data` or `slow_close`. */
  readonly type: string;
  /** Under Toxiproxy's names and in its units, such as `{ rate: 10 }`. */
  readonly attributes: Readonly<Record<string, number>>;
  /** `downstream`, the default, acts on replies. `upstream` acts on requests. */
  readonly stream?: "upstream" | "downstream" | undefined;
  /** The probability that it acts on a connection. Default: 1. */
  readonly toxicity?: number | undefined;
  /** Default: until `heal`. */
  readonly forMs?: number | undefined;
  /** The id for `heal`. */
  readonly id?: string | undefined;
}

export interface ToxicInjection {
  readonly fault: ToxicFault;
  readonly id?: string | undefined;
}

const DAY_MS = 86_400_000;
const NAMES = z.array(z.string()).min(1);
const LINKS_SCHEMA = z.object({ workers: NAMES, nodes: NAMES });
const OPTIONS_SCHEMA = strictObject({
  type: z.string(),
  attributes: z.record(z.string(), z.number().min(0)),
  stream: z.enum(["upstream", "downstream"]).default("downstream"),
  toxicity: z.number().min(0).max(1).default(1),
  forMs: z.number().positive().max(DAY_MS).optional(),
  id: slug.optional(),
});

/**
 * Puts one of Toxiproxy's toxics on the links from these workers to these nodes or proxied servers.
 * `cluster.inject` rejects a type or an attribute that the running Toxiproxy does not know.
 * @example
 * await cluster.inject(toxic("W1", "A", { type: "limit_data", attributes: { bytes: 3 } }));
 */
export function toxic(workers: Some<WorkerId>, nodes: Some<NodeName>, options: ToxicOptions): ToxicInjection {
  const links = parseInput(LINKS_SCHEMA, { workers: [workers].flat(), nodes: [nodes].flat() }, "The toxic");
  const { id, forMs, ...spec } = parseInput(OPTIONS_SCHEMA, options, "The toxic");
  return { id, fault: { kind: "toxic", ...links, spec, forMs } };
}
