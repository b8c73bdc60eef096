/** Fencing tokens for a lock that has won its round. */
import { type Draw, resourcesOf } from "../../ports/command.ts";
import type { Procedure } from "../../ports/effect.ts";
import type { AcquireRequest } from "../acquisition.ts";
import { type IssuedToken, issueToken, now } from "../effects.ts";
import type { Rules } from "../rules.ts";
import { drawQuorumToken, NEXT_COUNT, type WonLock } from "./quorum-token.ts";

type Source = AcquireRequest["tokenSource"];

/** The tokens of all resources, or the first failure. */
export type IssuedTokens =
  | { readonly kind: "drawn"; readonly tokens: readonly bigint[] }
  | Exclude<IssuedToken, { readonly kind: "drawn" }>;

/** What the round that wins a lock asks of the nodes' counters. */
export function firstDrawFor(source: Source): Draw | undefined {
  return source === true ? NEXT_COUNT : undefined;
}

/**
 * Gets one token per resource. Validity is checked afterwards, so a slow source cannot yield an expired lock.
 * Returns `undefined` if the lock has expired already, and its nodes are not worth asking again.
 */
export function* issueTokens(
  source: Source,
  won: WonLock,
  rules: Rules,
): Procedure<IssuedTokens | undefined> {
  const tokens: bigint[] = [];
  if (source === undefined) return { kind: "drawn", tokens };
  const resources = resourcesOf(won.command);
  if (source === true) {
    if ((yield* now()) >= won.deadlineMs) return undefined;
    const issued = yield* drawQuorumToken(won, rules);
    return issued.kind === "failed" ? issued : { kind: "drawn", tokens: resources.map(() => issued.token) };
  }
  for (const resource of resources) {
    const issued = yield* issueToken(source, resource, won.deadlineMs);
    if (issued.kind === "failed") return issued;
    tokens.push(issued.token);
  }
  return { kind: "drawn", tokens };
}
