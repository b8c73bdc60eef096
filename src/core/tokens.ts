/** Fencing tokens for a lock that has won its round. */
import { resourcesOf, type Target } from "../ports/command.ts";
import type { Procedure } from "../ports/effect.ts";
import type { AcquireRequest } from "./acquisition.ts";
import { type IssuedToken, issueToken } from "./effects.ts";

/** The tokens of all resources, or the first failure. */
export type IssuedTokens =
  | { readonly kind: "drawn"; readonly tokens: readonly bigint[] }
  | Exclude<IssuedToken, { readonly kind: "drawn" }>;

/** Gets one token per resource. Validity is checked afterwards, so a slow source cannot yield an expired lock. */
export function* issueTokensFor(
  request: Target & Pick<AcquireRequest, "tokenSource">,
  untilMs: number,
): Procedure<IssuedTokens> {
  const tokens: bigint[] = [];
  if (request.tokenSource === undefined) return { kind: "drawn", tokens };
  for (const resource of resourcesOf(request)) {
    const issued = yield* issueToken(request.tokenSource, resource, untilMs);
    if (issued.kind === "failed") return issued;
    tokens.push(issued.token);
  }
  return { kind: "drawn", tokens };
}
