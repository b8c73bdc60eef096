/**
 * Decides whether a key without a TTL is a bug. A foreign lock may keep its deadline in the value, and take an old key
 * over. So such a key is a bug only if it outlasts a caller who asks long after its lease:
 *
 *        0 ms  W1 sets the key, with a TTL of 1000 ms in mind, and is killed
 *     4000 ms  from here on, the key is *overdue*
 *     4100 ms  W2's acquire reaches the node, and the key stays
 *
 * If nobody asked that late, the key is a lead, and the lab sends a rival (leads.ts).
 */
import { longestTtlOf } from "../../evidence/keys/key-owners.ts";
import { knownOf } from "../../evidence/known.ts";
import type { Call } from "../../evidence/leases/calls.ts";
import { endOfRun } from "../../evidence/moment.ts";
import { delaysFor, workerDeaths } from "../../evidence/outages.ts";
import { touches } from "../../evidence/reachability.ts";
import { roundsOf, sentAtMs } from "../../evidence/rounds.ts";
import type { EventOf } from "../../model/history/event.ts";
import { eventsAmong, eventsOf, hasEvent } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import { probeWaitMs } from "../../model/workload/callers.ts";

type Found = EventOf<"key-found">;

/** A lock may round its lease up, or wait for two TTLs. A clock that has jumped back adds its jump. */
export function overdueFromMs(history: History, { node, resource }: Found): number {
  const writtenMs = eventsAmong(history, ["key-set", "key-raised"]).findLast(
    (write) => write.node === node && write.resource === resource,
  )?.atMs;
  const jumpsMs = eventsOf(history, "clock-jumped").reduce((sum, { byMs }) => sum + Math.max(0, -byMs), 0);
  return (writtenMs ?? 0) + probeWaitMs(longestTtlOf(history)) + jumpsMs;
}

/** Whether the key has no TTL, and nothing shows yet whether it blocks the lock. The lab's own clients take over no key. */
export function isUntested(history: History, found: Found): boolean {
  if (found.expiresInMs !== null || knownOf(history).hasVotes || !hasEvent(history, "command-run"))
    return false;
  const fromMs = overdueFromMs(history, found);
  return !roundsOf(history).some(({ calls = [], commands }) =>
    commands.some(
      (command) =>
        command.node === found.node &&
        command.resource === found.resource &&
        command.atMs >= fromMs &&
        command.reply !== "error" &&
        calls.some((call) => call.kind === "acquire" && isUndisturbed(history, call, sentAtMs(command))),
    ),
  );
}

/** A takeover may need several commands, so no fault may hit the caller between the first one and the call's end. */
function isUndisturbed(history: History, { worker, returned }: Call, fromMs: number): boolean {
  const span = { fromMs, toMs: (returned?.moment ?? endOfRun(history.events)).atMs };
  const death = { fromMs: workerDeaths(history).get(worker) ?? Infinity, toMs: Infinity };
  return ![...delaysFor(history, worker), death].some((fault) => touches(fault, span));
}
