/** Moves the nodes' guards to this client's node list and maximum TTL. */
import { GUARD_KEY, nodeCountOf, quarantineMsOf } from "../core/guard-record.ts";
import { holds, termsIn } from "../core/guard-survey.ts";
import { majorityOf } from "../core/rules.ts";
import { RedlockError } from "../errors.ts";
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
  /** Stops this client from locking for so long. A restart would erase a quarantine above the new maximum TTL. */
  readonly waitOut: (forMs: number) => void;
}

/**
 * Repairs a minority, or moves all nodes to a new configuration.
 *
 * In the second case every node is quarantined before any guard changes. Otherwise added nodes could form a quorum
 * while a lock under the old list is valid, with no old guard left to reveal the conflict. That order also makes a
 * failed run safe to repeat.
 *
 * @throws RedlockError `unavailable` unless every node completes every step.
 */
export async function reconfigure(
  nodes: readonly LockNode[],
  { terms, limitMs, waitOut }: Request,
): Promise<Reconfiguration> {
  const read = await Promise.all(nodes.map((node) => readGuard(node, limitMs)));
  const states = read.filter((state) => state !== undefined);
  const outdated = states.filter((state) => !holds(state, terms));
  const found = outdated.flatMap((state) => termsIn(state) ?? []);
  // Locks under another node list need no vote of the majority, so they may still be valid.
  const otherLists = found.filter(({ membership }) => membership !== terms.membership);
  const isRepair = nodes.length - outdated.length >= majorityOf(nodes.length) && !hasQuorum(otherLists);
  const ownMs = quarantineMsOf(terms);
  const quarantineMs = Math.max(
    ownMs,
    // An earlier call may have lowered the maximum TTL.
    ...states.map((state) =>
      state.isReconfigured && state.quarantineMs < Infinity ? state.quarantineMs : 0,
    ),
    ...(isRepair ? otherLists : found).map(({ longestLifetimeMs }) => longestLifetimeMs),
  );
  if (!isRepair) await resetAll(nodes, { quarantineMs, limitMs });
  // A repair leaves the majority voting, but it holds no key of a lock under another list.
  if (quarantineMs > ownMs || (isRepair && otherLists.length > 0)) waitOut(quarantineMs);
  const changed = isRepair ? outdated.map(({ node }) => node) : nodes;
  await resetAll(changed, { quarantineMs, limitMs, terms, isExact: isRepair });
  return { quarantineMs: changed.length === 0 ? 0 : quarantineMs };
}

/** Whether some of these guards are a majority of the node list that they name. */
function hasQuorum(guards: readonly GuardTerms[]): boolean {
  return guards.some(({ membership }) => {
    const count = guards.filter((guard) => guard.membership === membership).length;
    return count >= majorityOf(nodeCountOf(membership));
  });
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
