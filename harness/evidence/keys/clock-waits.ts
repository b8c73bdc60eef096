/**
 * Finds the times at which a node's clock keeps the public coordinator from counting its vote. No key shows them.
 *
 * Suppose that C's clock jumps by 600 ms, and so expires W1's key 600 ms early. The coordinator counts no new vote of C
 * until that key would have expired. This file reads that from the keys and the faults alone, not from the clients' rule.
 */
import { idleReadingMs } from "../../model/faults/clock-gains.ts";
import type { NodeName } from "../../model/history/event.ts";
import { eventsAmong } from "../../model/history/events-of.ts";
import { type History, oncePerHistory } from "../../model/history/history.ts";
import { acquiresOf } from "../leases/calls.ts";
import type { SpanMs } from "../moment.ts";
import type { KeyLife } from "./key-life.ts";
import { keyLives } from "./key-lives.ts";

/** A span of one node. */
export interface ClockWait extends SpanMs {
  readonly node: NodeName;
}

/** The time that a key has lost. */
export interface EarlyExpiry extends ClockWait {
  /** The latest deadline of a lease that relies on the key. A vote that counts after it does no harm. */
  readonly deadlineMs: number;
}

/** Every holder gives up this much for the resolution of expiry, besides its share of the TTL. */
const GRAIN_MS = 2;
/** The time of a round, in addition to the pause between an idle client's readings. */
const READING_MS = 250;

/** The keys that a clock has expired earlier than the drift allowance covers. A quarantine is such a key too. */
export function earlyExpiries(history: History): readonly EarlyExpiry[] {
  if (history.header.waitsAfterClockGain !== true) return [];
  return keyLives(history)
    .filter(({ end }) => end.kind === "expired-by-jump" || end.kind === "expired-by-rate")
    .flatMap((life) => lostTimeOf(life, history) ?? [])
    .filter(({ fromMs, deadlineMs }) => fromMs < deadlineMs);
}

function lostTimeOf({ node, seqs, toMs: fromMs }: KeyLife, history: History): EarlyExpiry | undefined {
  const write = seqs
    .map((seq) => history.events[seq])
    .findLast((event) => event?.kind === "key-set" || event?.kind === "key-raised");
  if (write === undefined || write.expiresInMs === null) return undefined;
  const { atMs, expiresInMs } = write;
  const { driftFactor, nodeStampUncertaintyMs } = history.header;
  const toMs = atMs + expiresInMs;
  return {
    node,
    fromMs,
    toMs,
    deadlineMs: toMs - expiresInMs * driftFactor - GRAIN_MS - nodeStampUncertaintyMs,
  };
}

/** The times at which a client may leave a node out, from a gain of its clock until one maximum TTL after that gain. */
export const clockWaits = oncePerHistory((history): readonly ClockWait[] => {
  const { waitsAfterClockGain, longestLifetimeMs, driftFactor } = history.header;
  if (longestLifetimeMs === undefined) return [];
  // A user's module that has the guard may be built on the coordinator, so it may wait too.
  const rateMax = waitsAfterClockGain === true ? 1 : 1 + driftFactor;
  const changes = eventsAmong(history, ["clock-jumped", "clock-rate-set"]);
  const afterGains = changes.flatMap((change) => {
    const { node, atMs: fromMs, seq } = change;
    const isJump = change.kind === "clock-jumped";
    if (isJump ? change.byMs <= 0 : change.rate <= rateMax) return [];
    const nextRate = changes.find(
      (next) => next.kind === "clock-rate-set" && next.node === node && next.seq > seq,
    );
    const lastGainMs = isJump ? fromMs : (nextRate?.atMs ?? Infinity);
    return [
      { node, fromMs, toMs: lastGainMs + idleReadingMs(longestLifetimeMs) + READING_MS + longestLifetimeMs },
    ];
  });
  return [...afterGains, ...reportedWaits(history)];
});

/**
 * A new client takes a clock's lead for a gain, however old it is. Only its votes show that. The `progress` checker holds
 * each such claim to the run's faults.
 */
function reportedWaits(history: History): readonly ClockWait[] {
  return acquiresOf(history).flatMap(({ invoked, returned }) => {
    const end = history.events[returned?.moment.seq ?? -1];
    if (end?.kind !== "acquire-granted" && end?.kind !== "acquire-failed") return [];
    const late = end.votes?.filter((vote) => "clockGainMs" in vote) ?? [];
    return late.map(({ node }) => ({ node, fromMs: invoked.atMs, toMs: end.atMs }));
  });
}
