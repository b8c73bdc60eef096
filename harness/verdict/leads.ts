/**
 * Finds leads: suspicions that the history neither proves nor rules out. check-run.ts has an example. A lead is never
 * reported as a bug, but a run with an open lead does not pass. There are four kinds:
 * - `unread-key`: the holder's key has a value or a write that the lab cannot read, so the lease may be unprotected.
 * - `untested-key`: a key without a TTL remained, and nobody asked late enough to show whether it blocks the lock.
 * - `missing-signal`: the lock set its expired key again, and the lab has no way to hear whether it reported the loss.
 * - `separate-check`: the holder read its key and extended it with a separate command, which did no harm in this run.
 */
import { changeOf } from "../evidence/keys/key-change.ts";
import { ownersOf } from "../evidence/keys/key-owners.ts";
import { knownOf } from "../evidence/known.ts";
import { acquiresOf } from "../evidence/leases/calls.ts";
import type { Hold } from "../evidence/leases/holds.ts";
import type { SpanMs } from "../evidence/moment.ts";
import { workerDeaths, workerPauses } from "../evidence/outages.ts";
import { reachabilityOf, touches } from "../evidence/reachability.ts";
import { eventsOf } from "../model/history/events-of.ts";
import type { History } from "../model/history/history.ts";
import { findMalformation } from "../model/history/malformation.ts";
import { CAUSES } from "./causes/cause-table.ts";
import { lastWrite } from "./causes/remedies/culprits.ts";
import type { Advice } from "./causes/remedies/remedy.ts";
import { formatMs } from "./checker.ts";
import { findUncertainSpans } from "./redis/danger.ts";
import { remainingLocks } from "./redis/leaks.ts";
import { isLuckyExtension } from "./redis/wrong-changes.ts";
import { findUnheardLosses } from "./redis/observed-grants.ts";
import { isUntested, overdueFromMs } from "./redis/unexpiring-keys.ts";

export interface Lead extends SpanMs, Advice, Pick<Hold, "worker" | "resource"> {
  readonly code: "unread-key" | "untested-key" | "missing-signal" | "separate-check";
  readonly sentence: string;
  /**
   * Set if a rival can decide the lead by asking for the lock within the span. If the rival gets in during a lease,
   * `declared` reports the overlap.
   */
  readonly needsRival: boolean;
}

/** The leads of a lock's history that are still open. */
export function leadsOf(history: History): readonly Lead[] {
  if (findMalformation(history) !== undefined || knownOf(history).hasVotes) return [];
  const unread = findUncertainSpans(history).filter((span) => !wasRefused(history, span));
  return [
    ...unread.map(
      ({ hold: { worker, resource, granted }, fromMs, toMs }): Lead => ({
        code: "unread-key",
        sentence: `the lab cannot tell whether ${worker}'s key protected its lease from ${formatMs(fromMs)} to ${formatMs(toMs)} ms, and no rival asked then`,
        fix: "Let the lock's `value` function return the owner value that its key stores",
        seqs: [granted.seq],
        worker,
        resource,
        fromMs,
        toMs,
        needsRival: true,
      }),
    ),
    ...findUnheardLosses(history).map(
      ([{ worker, resource }, { fromMs, toMs, seqs }]): Lead => ({
        code: "missing-signal",
        sentence: `${worker}'s key expired, and its lock took it again at ${formatMs(toMs)} ms; the wrapper cannot report whether the lock noticed the loss`,
        fix: "Give the wrapper a `signal` function, whose AbortSignal aborts when the library reports the loss",
        seqs,
        worker,
        resource,
        fromMs,
        toMs,
        needsRival: false,
      }),
    ),
    ...separateChecks(history),
    ...untestedKeys(history),
  ];
}

/** One rival asks on all nodes, so each resource needs only one lead: that of the key which is overdue last. */
function untestedKeys(history: History): readonly Lead[] {
  const leads = remainingLocks(history)
    .filter((key) => isUntested(history, key))
    .map((key): Lead => {
      const { resource, node, value, seq } = key;
      const fromMs = overdueFromMs(history, key) + history.header.nodeTimeoutMs;
      return {
        code: "untested-key",
        sentence: `${resource} remained on ${node} without a TTL, and nobody asked for the lock long after its lease`,
        fix: "Unless the lock takes an old key over, give every key an expiry",
        seqs: [seq],
        worker: ownersOf(history, value)[0] ?? "",
        resource,
        fromMs,
        toMs: fromMs,
        needsRival: true,
      };
    })
    .sort((left, right) => right.fromMs - left.fromMs);
  return leads.filter((lead) => lead === leads.find(({ resource }) => resource === lead.resource));
}

/**
 * Finds the first renewal that sent GET and then a separate command, such as PEXPIRE. A rival alone cannot turn that
 * into harm. A schedule must also delay the holder between its two commands.
 */
function separateChecks(history: History): readonly Lead[] {
  return eventsOf(history, "key-raised")
    .flatMap((event): readonly Lead[] => {
      const { by, resource, atMs, seq } = event;
      if (by?.worker === undefined || !isLuckyExtension(history, changeOf(history, event))) return [];
      const sentence = `${by.worker} read its key and then sent a separate ${by.command} at ${formatMs(atMs)} ms; after a delay between them, it would change a rival's key`;
      const { fix } = CAUSES["unchecked-extension"];
      const span = { fromMs: atMs, toMs: atMs };
      return [
        {
          code: "separate-check",
          parts: ["extend"],
          culprit: lastWrite,
          sentence,
          fix,
          seqs: [seq],
          worker: by.worker,
          resource,
          ...span,
          needsRival: false,
        },
      ];
    })
    .slice(0, 1);
}

/** Whether a running, connected rival began to ask within the span, and did not get in before its end. */
function wasRefused(history: History, { hold, ...span }: SpanMs & { readonly hold: Hold }): boolean {
  return acquiresOf(history).some(({ worker, resource, invoked, returned }) => {
    if (worker === hold.worker || resource !== hold.resource) return false;
    const endMs = returned?.moment.atMs ?? Infinity;
    const asking = { fromMs: invoked.atMs, toMs: Math.min(endMs, span.toMs) };
    const obstacles = [
      ...reachabilityOf(history).withoutQuorum([worker]),
      ...workerPauses(history).filter((pause) => pause.worker === worker),
      { fromMs: workerDeaths(history).get(worker) ?? Infinity, toMs: Infinity },
    ];
    return (
      invoked.atMs >= span.fromMs &&
      invoked.atMs < span.toMs &&
      (returned?.code !== undefined || endMs >= span.toMs) &&
      !obstacles.some((obstacle) => touches(obstacle, asking))
    );
  });
}
