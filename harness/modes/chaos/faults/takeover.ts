/**
 * Tests a lock whose key has no TTL. Some locks keep a deadline in the value instead, and a rival takes the key once
 * that has passed. So the lab pauses a holder and watches: if no rival takes the key, a crash would block it for ever.
 */
import { RandomStream } from "../../../model/random-stream.ts";
import { timeText } from "../../../model/time-text.ts";
import { IncompleteRunError } from "../watching/processes.ts";
import type { ServiceLease } from "../watching/leases.ts";
import type { Target } from "./aim.ts";
import { type FaultParts, isEndless, outsideDuration, type Turn, untilHit } from "./turn.ts";

const DAY_SECONDS = 86_400;

/** If a lock has no TTL, finds out how long its leases last. Call it before any fault, whose length depends on that. */
export async function testEndlessLeases(parts: FaultParts): Promise<void> {
  if (!parts.leases.recent().some((lease) => isEndless(lease) && lease.releasedMs < Infinity)) return;
  const random = RandomStream.fromSeed(parts.settings.seed).fork("takeover");
  const turn: Turn = { ...parts, kind: "pause", random, isFirst: true, accepts: isEndless };
  await outsideDuration(turn, () => untilHit(turn, (target) => testTakeover(turn, target)));
}

/**
 * Resolves to false if the pause missed, and to true once the length of such leases is known.
 * @throws IncompleteRunError if no rival took the key. Any further fault could block the service for good.
 */
async function testTakeover(turn: Turn, target: Target): Promise<boolean> {
  const { instances, leases, injections, progress, settings, record, nowMs } = turn;
  const { lease, worker } = target;
  const { key, value } = lease;
  return await injections.paused(target, async (missed, fromMs) => {
    const wait = {
      what: `another instance to take ${key} from ${worker}, which is paused: the key has no TTL`,
      limitMs: settings.timeout,
    };
    const rival = await instances.waitFor(
      wait,
      () =>
        missed() ??
        leases.recent().find((one) => one.key === key && one.fromMs > fromMs) ??
        (lease.hasTtl || undefined),
    );
    if (rival === true) return false;
    if (rival !== undefined) {
      const afterMs = rival.fromMs - lease.activeMs;
      leases.noteTakeover(lease.kind, afterMs);
      progress.say(
        `${key} has no TTL, but another instance took it from a paused holder after ${timeText(afterMs)}.`,
      );
      return true;
    }
    const seen = `${key} has no TTL, and no other instance took it from a paused holder within ${timeText(settings.timeout)}.`;
    if (mayHaveDeadline(lease))
      throw new IncompleteRunError(
        `${seen} The other instances may read a later deadline from its value. If so, shorten the deadline or raise --timeout. If not, give the key a TTL.`,
      );
    for (const node of lease.votes.keys())
      record({ kind: "key-found", node, resource: key, value, expiresInMs: null, atMs: nowMs() });
    throw new IncompleteRunError(seen);
  });
}

/**
 * Whether the key's value may hold a deadline that has not passed yet. That depends on what the rivals do:
 * - If they read the key, they may find a deadline there, in any encoding.
 * - If they only try to set the key, they cannot see one.
 * - A script may do either. The value must then visibly contain a time.
 */
function mayHaveDeadline({ value, kind: { outsiders } }: ServiceLease): boolean {
  if (outsiders.used > 0) return true;
  if (outsiders.asked > 0 && outsiders.scripted === 0) return false;
  const isNearNow = (digits: string): boolean =>
    Math.abs(Number(digits.slice(0, 10)) - Date.now() / 1000) < DAY_SECONDS;
  return /\d{4}-\d\d-\d\d[T ]\d\d:/.test(value) || (value.match(/\d{10,}/g) ?? []).some(isNearNow);
}
