/** Explains a `contended` error with the holder's label, or with application data that is stored under the lock's name. */
import { labelOf } from "../core/owner-value.ts";
import { replyTimeoutMs, type Rules } from "../core/rules.ts";
import type { Waiters } from "../core/waiters.ts";
import { RedlockError } from "../errors.ts";
import { acquireFailureMessage, votesText } from "../failures.ts";
import { resourcesOf, type Target } from "../ports/command.ts";
import type { LockNode, NodeLook } from "../ports/node.ts";
import { inspectionFrom, inspectNode, inspectNodes } from "./inspection.ts";

interface Context {
  readonly nodes: readonly LockNode[];
  readonly waiters: Waiters;
  readonly rules: Rules;
}

/** Reads the keys on nodes that voted `held`, in at most two steps. The code and the votes stay the same. */
export async function explainContention(
  error: RedlockError,
  target: Target & { readonly ttlMs: number },
  { nodes, waiters, rules }: Context,
): Promise<RedlockError> {
  if (error.code !== "contended") return error;
  const names = resourcesOf(target);
  const held = error.votes.filter((vote) => vote.kind === "refused" && vote.reason === "held");
  const holding = nodes.filter(({ name }) => held.some(({ node }) => node === name));
  const [node] = holding;
  if (node === undefined) {
    const localValue = names.map((name) => waiters.valueHeldOn(name)).find((value) => value !== undefined);
    return withHolder(error, labelOf(localValue));
  }
  const limitMs = replyTimeoutMs(rules, target.ttlMs);
  const keys = await Promise.all(names.map((name) => inspectNode(node, name, limitMs)));
  const dataName = names[keys.findIndex(showsData)];
  if (dataName !== undefined) return withData(error, { name: dataName, node: node.name });
  const name = names[keys.findIndex((key) => key.kind === "found" && labelOf(key.value) !== undefined)];
  if (name === undefined) return error;
  // One node may have the key of another waiter's failed attempt.
  const seen = await inspectNodes(holding, name, limitMs);
  return withHolder(error, inspectionFrom(name, seen, rules.quorum).label);
}

/** SET NX cannot tell data from a lock. */
function showsData(key: NodeLook): boolean {
  if (key.kind === "unknown") return key.cause.startsWith("WRONGTYPE");
  return key.kind === "found" && key.leftMs === undefined;
}

function withHolder(error: RedlockError, holderLabel: string | undefined): RedlockError {
  if (holderLabel === undefined) return error;
  const { votes, resource = "", attemptCount = 1 } = error;
  const facts = { votes, resource, attemptCount, holderLabel };
  return new RedlockError("contended", acquireFailureMessage("contended", facts), facts);
}

function withData(
  error: RedlockError,
  { name, node }: { readonly name: string; readonly node: string },
): RedlockError {
  const { code, votes, resource = name, attemptCount = 1 } = error;
  const message =
    `"${resource}" was not acquired: the key "${name}" on node ${node} holds data, not a lock (it is not a string, or never expires). ` +
    `Use another lock name, such as "lock:${name}", or set keyPrefix (${votesText(votes)})`;
  return new RedlockError(code, message, { votes, resource, attemptCount });
}
