/**
 * The guard's one question, and its one rule. **Until when may a lock be valid although this server has lost its key?**
 *
 * | Cause | Who answers | Until |
 * |---|---|---|
 * | A restart or a flush | The server, by the expiry of its quarantine key | One maximum TTL after a client noticed it |
 * | A failback | ../setups/replicas | The same |
 * | An eviction | evictions.ts | The same |
 * | A clock's gain | clock-watch.ts | As long as the clock has gained, and at most one maximum TTL |
 *
 * Until then, the server could vote for a second holder, so its grant is refused. After a gain it is a *late vote*, for
 * which the caller may wait: see ../late-votes.ts. A gain also expires a quarantine key early, so the client keeps a node's clock across its restarts.
 *
 * An eviction or a gain takes single keys. A key that is still there shows that nobody else has had this server's vote, so
 * its extension counts. That is not true of a key that was set without a vote, as by a re-seed. Such a key may have taken
 * the place of a lost one, so it is *unproven*, and waits like a new lock.
 */
import { drawOf, type GuardCommand, type LockCommand, type NodeReply } from "../../ports/command.ts";
import { mayHold, type Voter } from "./ballot.ts";

/** One answer to the question. Times are on the client's monotonic clock. */
export type Loss =
  | { readonly cause: "failback" | "eviction"; readonly untilMs: number }
  | { readonly cause: "clock"; readonly untilMs: number; readonly gainMs: number }
  /** The server may evict keys, and does not say whether it has. */
  | { readonly cause: "hidden" };

/** The cause of a missing vote. */
export const EVICTIONS_HIDDEN = "its INFO is denied, or does not show whether it evicts keys";

/** The losses of one node, as of one write. */
export interface Losses {
  readonly nowMs: number;
  readonly losses: readonly Loss[];
}

/** @returns the reply itself if it counts, or a late vote, or a refusal. */
export function ruleOn({ command }: Voter, reply: NodeReply, found: Losses): NodeReply {
  const { nowMs } = found;
  // An error or a wrong configuration says more than a loss.
  if (reply.kind === "unknown" || (reply.kind === "refused" && reply.reason === "mismatched")) return reply;
  const isNew = isNewKey(command) && (command.kind !== "extend" || mayHold(reply));
  // An evicted key may have been the counter of fencing tokens.
  const fearsEviction = isNew || drawOf(command) !== undefined;
  const losses = found.losses.filter(
    ({ cause }) => cause === "failback" || (cause === "clock" ? isNew : fearsEviction),
  );
  // The server has already refused a script after a restart or a flush.
  let leftMs = "leftMs" in reply ? reply.leftMs : 0;
  let gain: Extract<Loss, { cause: "clock" }> | undefined;
  for (const loss of losses) {
    if (loss.cause === "hidden")
      return { kind: "unknown", cause: EVICTIONS_HIDDEN, mayHaveRun: mayHold(reply), isFinal: true };
    if (loss.cause === "clock") gain = loss;
    else leftMs = Math.max(leftMs, loss.untilMs - nowMs);
  }
  const refusal = {
    kind: "refused",
    reason: "quarantined",
    ...(mayHold(reply) && ({ mayHold: true } as const)),
  } as const;
  if (losses.some(({ cause }) => cause === "eviction")) return { ...refusal, leftMs, hasEvicted: true };
  if (losses.some(({ cause }) => cause === "failback")) return { ...refusal, leftMs };
  if (gain === undefined || reply.kind !== "granted" || gain.untilMs <= nowMs) return reply;
  return { ...refusal, leftMs: gain.untilMs - nowMs, countsAtMs: gain.untilMs, clockGainMs: gain.gainMs };
}

/** Whether the command's key may take, or may have taken, the place of a lost one. A resume counts like an extension. */
export function isNewKey(command: LockCommand | GuardCommand): boolean {
  if (command.kind === "acquire") return command.mustReplace !== true || command.isUnproven === true;
  return command.kind === "extend" && command.isUnproven === true;
}
