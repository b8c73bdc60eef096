/** Moves the nodes' guards to this client's node list and maximum TTL. */
import { SAFE_EVICTION_POLICY } from "../core/guard/server.ts";
import { GUARD_KEY, quarantineMsOf } from "../core/guard/guard-record.ts";
import { isStillDurable, repairOf } from "../core/configuration/guard-repair.ts";
import { holds } from "../core/configuration/guard-survey.ts";
import { misuse, RedlockError } from "../errors.ts";
import type { GuardTerms } from "../ports/command.ts";
import type { GuardReset, GuardState, LockNode } from "../ports/node.ts";

/** The result of `redlock.reconfigure()`. */
export interface Reconfiguration {
  /** How long the changed nodes were quarantined for, in milliseconds; 0 if no guard had to change. */
  readonly quarantineMs: number;
}

interface Request {
  readonly terms: GuardTerms;
  readonly limitMs: number;
  /** Stops this client from locking for so long. */
  readonly waitOut: (forMs: number) => void;
}

/**
 * Repairs a minority, or moves all nodes to a new configuration.
 *
 * In the second case every node is quarantined before any guard changes. Otherwise added nodes could form a quorum
 * while a lock under the old list is valid, with no old guard left to reveal the conflict. A repair records its wait
 * on every node first. Both orders make a failed or interrupted run safe to repeat.
 *
 * @throws RedlockError `unavailable` unless every node completes every step; `misuse` for a lower maximum TTL on a
 *   server that may evict.
 */
export async function reconfigure(
  nodes: readonly LockNode[],
  { terms, limitMs, waitOut }: Request,
): Promise<Reconfiguration> {
  const read = await Promise.all(nodes.map((node) => readGuard(node, limitMs)));
  const states = read.filter((state) => state !== undefined);
  const { isMinority, quarantineMs, waitMs } = repairOf(states, nodes.length, terms);
  const changed = isMinority ? nodesOf(states.filter((state) => !holds(state, terms))) : nodes;
  if (quarantineMs > quarantineMsOf(terms))
    await Promise.all(changed.map((node) => refuseEvicting(node, limitMs)));
  if (!isMinority) await resetAll(nodes, { quarantineMs, limitMs });
  else if (waitMs > 0) await resetAll(nodesOf(states), { quarantineMs: waitMs, limitMs, isWaitOnly: true });
  if (waitMs > 0) waitOut(waitMs);
  const isRoutine = isMinority && waitMs === 0;
  await resetAll(changed, { quarantineMs, limitMs, terms, isExact: isMinority, isRoutine });
  await resetAll(nodesOf(states.filter(isStillDurable)), { quarantineMs: 0, limitMs, endsDurability: true });
  return { quarantineMs: changed.length === 0 ? 0 : quarantineMs };
}

/** The quarantine's key can be evicted, and a client then waits only for its own, lower maximum TTL. */
async function refuseEvicting(node: LockNode, limitMs: number): Promise<void> {
  const report = await node.askFacts?.(limitMs);
  if (report?.kind === "unreached") throw incomplete(node, report.cause);
  if (report === undefined) return;
  const { evictionPolicy: policy } = report.facts;
  if (policy === undefined ? node.neverEvicts === true : policy === SAFE_EVICTION_POLICY) return;
  const remedy =
    policy === undefined
      ? "(its INFO shows no maxmemory_policy): grant this user +info, or declare neverEvicts: true in createNodes if that is true"
      : `(maxmemory-policy ${policy}): set ${SAFE_EVICTION_POLICY} until ready() has resolved`;
  throw misuse(
    `reconfigure cannot lower the maximum TTL, because node ${node.name} may evict the quarantine that outlasts the old locks ` +
      `${remedy}. Otherwise keep the old maximum TTL`,
  );
}

function nodesOf(states: readonly { readonly node: LockNode }[]): readonly LockNode[] {
  return states.map(({ node }) => node);
}

/** @returns `undefined` for a node without a server. */
async function readGuard(
  node: LockNode,
  limitMs: number,
): Promise<(GuardState & { readonly node: LockNode }) | undefined> {
  const state = await node.readGuard?.(limitMs);
  if (state?.kind === "unknown") throw incomplete(node, state.cause);
  if (state !== undefined) return { ...state, node };
  const report = await node.askFacts?.(limitMs);
  if (report === undefined) return undefined;
  if (report.kind === "unreached") throw incomplete(node, report.cause);
  if (report.facts.guard === undefined) throw incomplete(node, `${GUARD_KEY} cannot be read`);
  return { guard: report.facts.guard, quarantineMs: 0, targetsMs: [], node };
}

async function resetAll(nodes: readonly LockNode[], reset: GuardReset): Promise<void> {
  await Promise.all(
    nodes.map(async (node) => {
      const cause =
        node.resetGuard === undefined ? "it has no resetGuard method" : await node.resetGuard(reset);
      if (cause !== undefined) throw incomplete(node, cause);
    }),
  );
}

function incomplete({ name }: LockNode, cause: string): RedlockError {
  return new RedlockError(
    "unavailable",
    `reconfigure needs every node, and ${name} failed (${cause}): repair the node and call reconfigure again`,
    { votes: [{ node: name, kind: "unknown", cause }] },
  );
}
