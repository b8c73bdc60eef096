/** Explains a refused acquire with the holder's label, or with application data that is stored under the lock's name. */
import { labelOf } from "../core/owner-value.ts";
import { replyTimeoutMs } from "../core/timeouts.ts";
import type { Rules } from "../core/rules.ts";
import type { Waiters } from "../core/queue/waiters.ts";
import { RedlockError } from "../errors.ts";
import { acquireFailureMessage, votesText } from "../failures.ts";
import { resourcesOf, type Target, type Vote } from "../ports/command.ts";
import type { MonotonicClock } from "../ports/effect.ts";
import type { LockNode, NodeLook } from "../ports/node.ts";
import { type Observers, reportFinding } from "./events.ts";
import { inspectionFrom, inspectNode, inspectNodes } from "./inspection.ts";

interface Context {
  readonly nodes: readonly LockNode[];
  readonly waiters: Waiters;
  readonly rules: Rules;
  readonly clock: MonotonicClock;
  readonly observers: Observers;
}

/** `tryAcquire` reads a refused name once in this time, and at most so many names. */
const READS = { periodMs: 60_000, namesMax: 1000, limitMs: 2000 };

/** Reads the keys on nodes that voted `held`, in at most two steps. The code and the votes stay the same. */
export async function explainContention(
  error: RedlockError,
  target: Target & { readonly ttlMs: number },
  { nodes, waiters, rules }: Context,
): Promise<RedlockError> {
  if (error.code !== "contended") return error;
  const names = resourcesOf(target);
  const holding = holdingNodes(nodes, error.votes);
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

/** `tryAcquire` has no error to explain, so data under a lock's name would skip its job for ever in silence. */
export class DataWarning {
  readonly #context: Context;
  readonly #read = new Set<string>();
  readonly #warned = new Set<string>();
  #periodEndsAtMs = -Infinity;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Reads the keys in the background, and warns once for each name. */
  check(target: Target, votes: readonly Vote[]): void {
    const { nodes, clock } = this.#context;
    const [node] = holdingNodes(nodes, votes);
    if (node === undefined || this.#warned.size >= READS.namesMax) return;
    if (clock.nowMs() >= this.#periodEndsAtMs) {
      this.#read.clear();
      this.#periodEndsAtMs = clock.nowMs() + READS.periodMs;
    }
    for (const name of resourcesOf(target)) {
      if (this.#read.has(name) || this.#read.size >= READS.namesMax) continue;
      this.#read.add(name);
      void this.#warnOfData(node, name);
    }
  }

  async #warnOfData(node: LockNode, name: string): Promise<void> {
    if (!showsData(await inspectNode(node, name, READS.limitMs)) || this.#warned.has(name)) return;
    this.#warned.add(name);
    const message = `tryAcquire cannot get "${name}": ${dataText({ name, node: node.name })}`;
    reportFinding(
      { code: "not-a-lock", severity: "warning", nodes: [node.name], message },
      this.#context.observers,
    );
  }
}

function holdingNodes(nodes: readonly LockNode[], votes: readonly Vote[]): readonly LockNode[] {
  const held = votes.filter((vote) => vote.kind === "refused" && vote.reason === "held");
  return nodes.filter(({ name }) => held.some(({ node }) => node === name));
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

interface DataKey {
  readonly name: string;
  readonly node: string;
}

function withData(error: RedlockError, key: DataKey): RedlockError {
  const { code, votes, resource = key.name, attemptCount = 1 } = error;
  const message = `"${resource}" was not acquired: ${dataText(key)} (${votesText(votes)})`;
  return new RedlockError(code, message, { votes, resource, attemptCount });
}

function dataText({ name, node }: DataKey): string {
  return (
    `the key "${name}" on node ${node} holds data, not a lock (it is not a string, or never expires). ` +
    `If the key is a leftover, delete it. Otherwise use another lock name, such as "lock:${name}", or set keyPrefix`
  );
}
