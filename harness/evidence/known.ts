/**
 * Start here to read `harness/evidence`. This folder works out what happened in a run. It judges nothing: that is the
 * job of `harness/verdict`.
 *
 * A run leaves a *history*: a header with its settings, and a list of events in order of time. An event records one
 * instant, such as "W1's acquire returned". A checker asks about intervals, such as "when did W1 hold the lock?". This
 * folder turns the instants into intervals.
 *
 * Here is a history with one node, A, and a TTL of 1000 ms:
 *
 *        0 ms  W1 calls acquire
 *        2 ms  A stores W1's key
 *        4 ms  W1's acquire succeeds, with a deadline of 988 ms
 *       10 ms  W1 starts its work
 *       50 ms  the lab pauses W1 until 1500 ms
 *     1100 ms  W2 calls acquire
 *     1102 ms  A stores W2's key
 *     1104 ms  W2's acquire succeeds, with a deadline of 2088 ms
 *     1110 ms  W2 starts its work
 *     1520 ms  W1 ends its work
 *     1600 ms  W2 ends its work
 *     1610 ms  W2 calls release
 *     1612 ms  A deletes W2's key
 *
 * This folder reads two holds from it:
 *
 *     hold   lease          section        life of the key on A
 *     W1/1   4 to 988       10 to 1520     2 to 1002
 *     W2/1   1104 to 1610   1110 to 1600   1102 to 1612
 *
 * - A *hold* is one successful acquire, with everything that followed from it (leases/holds.ts).
 * - Its *lease* is the time for which the lock promised that the worker was the only holder. The lease starts when the
 *   acquire returns. It ends at the deadline, or earlier if the worker calls release, learns of a loss or is killed. In
 *   the code it is `hold.declared`.
 * - Its *section*, short for critical section, is the time in which the worker really did the protected work. In the
 *   code it is `hold.actual`. W1's section outlasts its lease, because a paused worker cannot stop its work.
 * - The *life* of a key is the time in which one node stored one value under that key (keys/key-lives.ts). No event
 *   marks the expiry at 1002 ms. The lab computes it from the TTL and the node's clock.
 *
 * The coordinator reports its deadline, each node's vote, and its *owner value*: the random value that it stores in its
 * keys. Another lock may report none of these. The lab then infers them from the commands that the nodes ran
 * (leases/inferred-leases.ts). If W1 had reported no deadline, its lease would end at 990 ms: the key's expiry, less a
 * drift allowance of 1% of the TTL plus 2 ms.
 *
 * The other parts of the folder are:
 * - commands/: what each Redis command does to a key. traffic/ reads a stream of such commands.
 * - rounds.ts: the commands that a worker sent, grouped across the nodes.
 * - outages.ts and reachability.ts: when a worker could not reach a node.
 * - logs/: what a line of a service's log shows. ../modes/logs reads the files.
 *
 * This file records which facts a history has, whether they were reported or inferred. A checker asks `knownOf` for
 * that, and so never needs to know which kind of lock it is checking.
 */
import type { EventOf } from "../model/history/event.ts";
import { eventsAmong, eventsOf } from "../model/history/events-of.ts";
import { type History, oncePerHistory } from "../model/history/history.ts";
import { isRedis } from "../model/system-name.ts";
import { type Hold, holdsById, holdsOf } from "./leases/holds.ts";

export interface Known {
  /** The lock reports each node's vote. The lab can then assume that every value in its keys is an owner value. */
  readonly hasVotes: boolean;
  /**
   * The lock has one key on each Redis node, and that key stores its owner. If this is false, as for a sorted set or
   * for etcd, the lab can check only what the callers saw.
   */
  readonly hasReadableKeys: boolean;
  /** The first lease whose owner value is neither reported nor shown by the commands. */
  readonly withoutOwner: Hold | undefined;
  /** The grants whose deadline is neither reported nor shown by the commands. */
  readonly withoutDeadline: readonly EventOf<"acquire-granted" | "extend-granted">[];
}

export const knownOf = oncePerHistory(
  (history: History): Known => ({
    hasVotes: eventsOf(history, "acquire-granted").some(({ votes = [] }) => votes.length > 0),
    hasReadableKeys: isRedis(history.header) && history.header.opaqueKeys !== true,
    withoutOwner: holdsOf(history).find(({ value }) => value === undefined),
    withoutDeadline: eventsAmong(history, ["acquire-granted", "extend-granted"]).filter(
      ({ deadlineMs, hold }) =>
        deadlineMs === undefined && holdsById(history).get(hold)?.hasInferredExpiry !== true,
    ),
  }),
);
