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

export class StrayDeletes {
  readonly #record: KindRecord;
  #suspects: { readonly intrusion: Intrusion; readonly untilMs: number }[] = [];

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
    const isOtherHost = hostOf(at) !== hostOf(victim.begun);
    if (isOtherHost && refusal !== undefined) this.#record.ttls.add(victim.ttlMs);
    const isOtherConnection = at.client === refusal?.client && at.client !== victim.begun.client;
    const intrusion: Intrusion = {
      at,
      did: "removed",
      whose: "other",
      check: "none",
      victim: victim.begun,
      own: refusal,
      basis: "second-delete",
      isUncertain: !victim.isCertain || refusal === undefined || !(isOtherHost || isOtherConnection),
    };
    if (this.#suspects.push({ intrusion, untilMs: victim.expiresMs }) > SUSPECTS_MAX) this.#suspects.shift();
  }

  /** A client without a hold has sent a delete. Returns whether it is a holder whose key was removed. */
  confirm(at: CapturedLine): boolean {
    const isOtherHost = (intrusion: Intrusion): boolean => hostOf(intrusion.at) !== hostOf(at);
    // A pool of connections causes suspicions all the time, so those from the holder's own host end with its TTL.
    const open = this.#suspects.filter(
      ({ intrusion, untilMs }) =>
        hostOf(intrusion.victim) === hostOf(at) && (at.atMs <= untilMs || isOtherHost(intrusion)),
    );
    const found = open.findLast(({ intrusion }) => intrusion.victim.client === at.client) ?? open.at(-1);
    if (found === undefined) return false;
    this.#suspects = this.#suspects.filter((one) => one !== found);
    const { intrusion, untilMs } = found;
    const isHolder = at.atMs <= untilMs && (isOtherHost(intrusion) || intrusion.victim.client === at.client);
    const isUncertain = intrusion.isUncertain || !isHolder;
    count(this.#record.intrusions, `second-delete ${isUncertain}`, { ...intrusion, isUncertain });
    // A delete from the holder's own host has already been counted as its release.
    if (isOtherHost(intrusion) && isHolder) this.#record.durations.add(at.atMs - intrusion.victim.atMs);
    return true;
  }
}
