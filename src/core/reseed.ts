/** Gives a held lock's key back to the nodes that lack it. Such a key is unproven until the node has voted for it. */
import type { AcquireCommand, ExtendCommand } from "../ports/command.ts";
import type { DetachedResult, Procedure } from "../ports/effect.ts";
import { now, receive, send } from "./effects.ts";
import type { Lease } from "./lease.ts";
import { Round } from "./round.ts";
import { driftAllowanceMs, type Rules } from "./rules.ts";
import { roundLimitMs } from "./timeouts.ts";

/** Runs before an extension. */
export function* reseedQuarantined(lease: Lease, rules: Rules): Procedure<void> {
  // A lock that was taken during a quarantine needs its key there too, if another node has restarted since.
  // A lock that can be kept must find its key instead.
  const latest = rules.guard?.keepsHeldLocks === true ? undefined : lease.round;
  for (const nodeIndex of latest?.refusers("quarantined") ?? []) {
    if (lease.reseeds?.wereSentTo(nodeIndex) !== true) yield* reseedNode({ nodeIndex }, lease, rules);
  }
}

/**
 * Restores the value on nodes that answered `missing` or `quarantined` to a successful extension. A re-seed is not a
 * vote and never overwrites another value (S61). It shares its connection with the later delete, so they run in order.
 *
 * A quarantined node gets the extension and the re-seed without the guard. It then has the key when it votes again,
 * which is when a rolling restart takes the next node.
 */
export function* reseed(
  round: Round,
  { lease, ...extension }: Pick<ExtendCommand, "ttlMs" | "hasOneTtl"> & { readonly lease: Lease },
  rules: Rules,
): Procedure<DetachedResult> {
  const { resource, others, value } = lease;
  const raise: ExtendCommand = { kind: "extend", resource, others, value, ...extension };
  const untilMs = Math.min(round.startedAtMs + roundLimitMs(rules, lease.ttlMs ?? 0), lease.deadlineMs);
  const seen = new Set<number>();
  try {
    do {
      for (const nodeIndex of round.refusers("missing", "quarantined").filter((at) => !seen.has(at))) {
        seen.add(nodeIndex);
        const isMissing = round.refusers("missing").includes(nodeIndex);
        yield* reseedNode(isMissing ? { nodeIndex, guard: rules.guard } : { nodeIndex, raise }, lease, rules);
      }
    } while (round.silentCount > 0 && (yield* receive(round, untilMs)) === "reply");
  } catch {
    // The driver is being closed.
  }
  return { orphanCount: 0 };
}

/** Whether any node is silent or lacks the key. */
export function mayNeedReseed(round: Round): boolean {
  return round.silentCount > 0 || round.refusedCount("missing", "quarantined") > 0;
}

interface Reseed {
  readonly nodeIndex: number;
  /** Absent for a quarantined node. */
  readonly guard?: Rules["guard"];
  /** Sent behind it, because the node may have the key from an earlier re-seed. */
  readonly raise?: ExtendCommand;
}

function* reseedNode({ nodeIndex, guard, raise }: Reseed, lease: Lease, rules: Rules): Procedure<void> {
  const nowMs = yield* now();
  if (lease.isOver(nowMs) || lease.reseeds?.isSilent(nodeIndex) === true) return;
  // The other lease with this value would take the new key for a proven one.
  if (lease.isRebuilt && rules.guard !== undefined) return;
  const { resource, others, value } = lease;
  const ttlMs = coveringTtlMs(lease.deadlineMs - nowMs, rules.driftFactor);
  // The node may have lost only some of the resources.
  const replaces = others === undefined ? undefined : value;
  const command: AcquireCommand = { kind: "acquire", resource, others, value, ttlMs, replaces, guard };
  const answer = new Round(rules.nodeNames, nowMs);
  lease.noteReseed(nodeIndex, answer);
  lease.awaitProof(nodeIndex, guard && answer);
  const untilMs = Math.min(nowMs + rules.nodeTimeoutMs, lease.deadlineMs);
  yield send(answer, nodeIndex, { command, untilMs });
  if (raise !== undefined)
    yield send(new Round(rules.nodeNames, nowMs), nodeIndex, { command: raise, untilMs });
}

/** A TTL that reaches the deadline on the fastest permitted clock. */
function coveringTtlMs(remainingMs: number, driftFactor: number): number {
  return Math.ceil(remainingMs) + driftAllowanceMs(remainingMs, driftFactor);
}
