/** Parses and names a list of nodes. It must not load ioredis, which `/drop-in` needs only for the restart guard. */
import { describeGiven, propertyOf } from "../../arguments.ts";
import { misuse } from "../../errors.ts";
import { withCallbacksInThisContext } from "./callback-context.ts";
import { type Endpoint, identityOf, type NodeOptions } from "./endpoint.ts";
import { endpointFromEntry } from "./parse-endpoint.ts";

/** Default names are the letters A to Z. */
const NODES_MAX = 26;
const CODE_OF_A = 65;

/** `A`, `B`, … Guards store these names, so every entry point must use the same. */
export function defaultNodeName(index: number): string {
  return String.fromCharCode(CODE_OF_A + index);
}

/** Parses a node list. @throws RedlockError `misuse` for an invalid or repeated address. */
export function endpointsFrom(addresses: unknown, options: NodeOptions): readonly Endpoint[] {
  const endpoints = listFrom(addresses).map((entry, index) =>
    withCallbacksInThisContext(endpointFromEntry(entry, options, index)),
  );
  const seen = new Set<string>();
  for (const { place } of endpoints) {
    const identity = identityOf(place);
    if (seen.has(identity)) throw misuse(`the node ${identity} is listed twice: it would be counted twice`);
    seen.add(identity);
  }
  return endpoints;
}

function listFrom(addresses: unknown): readonly unknown[] {
  const entries = isList(addresses) ? [...addresses] : undefined;
  if (entries !== undefined && entries.length > 0 && entries.length <= NODES_MAX) return entries;
  const given = entries === undefined ? describeGiven(addresses) : `a list of ${String(entries.length)}`;
  throw misuse(
    `createNodes takes a list of 1 to ${String(NODES_MAX)} nodes, as in createNodes(["redis://host:port"]), not ${given}`,
  );
}

/** Whether the value is an iterable other than a string. */
export function isList(value: unknown): value is Iterable<unknown> {
  return typeof value === "object" && typeof propertyOf(value, Symbol.iterator) === "function";
}
