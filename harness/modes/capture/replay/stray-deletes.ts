/**
 * Finds a caller that deletes the key although it was refused, as in `try { acquire() } finally { DEL }`.
 *
 *     A: SET k NX      granted
 *     B: SET k NX      refused
 *     B: DEL k         suspect
 *     A: DEL k         there is no key
 *
 * B's DEL alone proves nothing. A may have passed the lock to B, or both may use one pool of connections. But A's DEL
 * makes two deletes for one grant, so A had still held the lock.
 */
import {
  type CapturedHold,
  type CapturedLine,
  count,
  hostOf,
  type Intrusion,
  type KindRecord,
} from "./kind-record.ts";

const SUSPECTS_MAX = 16;

interface Suspect {
  /** The delete that removed the holder's key. */
  readonly intrusion: Intrusion;
  /** When that key would have expired. */
  readonly untilMs: number;
}

export class StrayDeletes {
  readonly #record: KindRecord;
  #suspects: Suspect[] = [];

  constructor(record: KindRecord) {
    this.#record = record;
  }

  /** Whether a holder may still send the delete that convicts a refused caller. */
  isWaitingAt(atMs: number): boolean {
    return this.#suspects.some(({ intrusion, untilMs }) => intrusion.own !== undefined && atMs <= untilMs);
  }

  /** Whether a refused caller has removed the key of this connection, whose own delete is still due. */
  awaits({ client, atMs }: CapturedLine): boolean {
    return this.#suspects.some(
      ({ intrusion, untilMs }) =>
        !intrusion.isUncertain && intrusion.victim.client === client && atMs <= untilMs,
    );
  }

  /** A plain delete has removed the key of `victim`. `refusal` is a refused attempt from the same host. */
  suspect(at: CapturedLine, victim: CapturedHold, refusal: CapturedLine | undefined): void {
    const sender = senderOf(at, victim.begun, refusal);
    if (sender === "refused-host") this.#record.ttls.add(victim.ttlMs);
    const intrusion: Intrusion = {
      at,
      did: "removed",
      whose: "other",
      check: "none",
      victim: victim.begun,
      own: refusal,
      basis: "second-delete",
      isUncertain: !victim.isCertain || sender === "perhaps-holder",
    };
    this.#suspects.push({ intrusion, untilMs: victim.expiresMs });
    if (this.#suspects.length > SUSPECTS_MAX) this.#suspects.shift();
  }

  /** A client without a hold has sent a delete. Returns whether it may be a holder whose key was removed. */
  confirm(at: CapturedLine): boolean {
    const open = this.#suspects.filter((suspect) => mayBeVictim(at, suspect));
    const found = open.findLast(({ intrusion }) => intrusion.victim.client === at.client) ?? open.at(-1);
    if (found === undefined) return false;
    this.#suspects = this.#suspects.filter((one) => one !== found);
    this.#count(found, at);
    return true;
  }

  #count(suspect: Suspect, secondDelete: CapturedLine): void {
    const { intrusion } = suspect;
    const isProven = isVictim(secondDelete, suspect);
    const isUncertain = intrusion.isUncertain || !isProven;
    count(this.#record.intrusions, `second-delete ${isUncertain}`, { ...intrusion, isUncertain });
    // A delete from the holder's own host has already been counted as its release.
    if (isProven && cameFromOtherHost(intrusion))
      this.#record.durations.add(secondDelete.atMs - intrusion.victim.atMs);
  }
}

/** Who sent the first delete. On the holder's own host, only the very connection that was refused is another caller. */
function senderOf(
  at: CapturedLine,
  holder: CapturedLine,
  refusal: CapturedLine | undefined,
): "refused-host" | "refused-connection" | "perhaps-holder" {
  if (refusal === undefined) return "perhaps-holder";
  if (hostOf(at) !== hostOf(holder)) return "refused-host";
  return at.client === refusal.client && at.client !== holder.client
    ? "refused-connection"
    : "perhaps-holder";
}

const cameFromOtherHost = ({ at, victim }: Intrusion): boolean => hostOf(at) !== hostOf(victim);

/** A pool of connections causes suspicions all the time, so those from the holder's own host end with its TTL. */
function mayBeVictim(secondDelete: CapturedLine, { intrusion, untilMs }: Suspect): boolean {
  if (hostOf(secondDelete) !== hostOf(intrusion.victim)) return false;
  return secondDelete.atMs <= untilMs || cameFromOtherHost(intrusion);
}

/** The holder's delete must come within its TTL. If one host sent both deletes, it must also use the holder's connection. */
function isVictim(secondDelete: CapturedLine, { intrusion, untilMs }: Suspect): boolean {
  if (secondDelete.atMs > untilMs) return false;
  return cameFromOtherHost(intrusion) || secondDelete.client === intrusion.victim.client;
}
