/**
 * What is known, during one connection, of whether Sentinel has replaced a master. After a planned failover the old
 * master accepts writes for about ten more seconds, so it cannot be left to refuse them.
 *
 * The new master is quarantined for the maximum TTL and a margin. A vote of the old master is therefore harmless if its
 * command was sent within that margin of the quarantine's start. Silence cannot show that. A vote needs one of two proofs:
 *
 * | Proof | Why it is enough |
 * |---|---|
 * | Most of the Sentinels have just named this master | A successor's quarantine starts only after this same proof, and two majorities share a Sentinel |
 * | All of this master's replicas have stayed with it (replica-proof.ts) | A replica that is promoted leaves its master |
 *
 * With either proof, the vote is refused if any Sentinel has named a successor.
 *
 * The second proof shows only that a server has no successor. It says nothing of the master before: a server that one
 * Sentinel has just promoted may have loyal replicas of its own, while the other Sentinels still confirm the old master.
 * So a quarantine starts only once the server has had the first proof.
 */
import { type GroupAnswer, type SentinelGroup, TRUSTED_MS } from "./sentinel-group.ts";

/** A new master is quarantined this much longer, to outlast the votes of the old one. */
export const SENTINEL_MARGIN_MS = 2000;

/** What to do if too few Sentinels answer. */
export const REMEDY =
  "Check that the Sentinels run, and that this client can reach them. If some were removed for good, run SENTINEL RESET on each remaining Sentinel. If fewer than three remain, also correct the list and restart this client";

/** Why a vote does not count, or a connection ended. */
export const REPLACED = "Sentinel has replaced this master";
export const UNCONFIRMED = `it may have been replaced: no majority of its Sentinels confirms it, and not all of its replicas are known to have stayed with it. ${REMEDY}`;
export const NEVER_CONFIRMED = `its quarantine cannot start until more than half of its Sentinels confirm it, because an earlier master may still be voting. ${REMEDY}`;

/** What one Sentinel has said. A number is NaN if the user may not run `SENTINEL master`. */
export interface SentinelAnswer extends GroupAnswer {
  /** The master's `host:port`. */
  readonly master: string;
  /** The number of the failover that chose it; 0 if there was none. */
  readonly epoch: number;
  readonly replicaCount: number;
  /** When the Sentinel started, was reset, or last switched to another master. */
  readonly switchedAtMs: number;
}

/** Most of the Sentinels named the master with this epoch at this time. */
export interface Confirmation {
  readonly epoch: number;
  readonly atMs: number;
}

/** The answers of one node's Sentinels, by their addresses. */
export class SentinelView {
  /** Called after each answer and each poll. */
  onChange: (() => void) | undefined;
  readonly #group: SentinelGroup;
  #master: string | undefined;
  #polledAtMs = -Infinity;
  readonly #answers = new Map<string, SentinelAnswer>();
  /** The Sentinels that have named our master, and then another. */
  readonly #deserters = new Set<string>();
  #hasLackedProof = false;
  /** What follows from the answers. Every vote reads these fields, so they are computed when an answer arrives. */
  #ours: readonly SentinelAnswer[] = [];
  #current: readonly SentinelAnswer[] = [];
  #epoch = NaN;
  #replicaCount = NaN;
  #confirmedAtMs = -Infinity;
  #successor: string | undefined;

  constructor(group: SentinelGroup) {
    this.#group = group;
  }

  /** Call once, before connecting. The Sentinel that was asked first may be behind. @returns the master to use. */
  choose(found: string): string {
    this.#master = found;
    this.#evaluate();
    this.#master = this.#successor ?? found;
    this.#evaluate();
    return this.#master;
  }

  /** Call with an answer that the group has accepted. */
  noteAnswer(answer: SentinelAnswer): void {
    const { address, master, id } = answer;
    const before = this.#answers.get(address);
    const hasNamedOurs = before !== undefined && before.id === id && before.master === this.#master;
    if (master === this.#master) this.#deserters.delete(address);
    else if (hasNamedOurs) this.#deserters.add(address);
    this.#answers.set(address, answer);
    this.#evaluate();
  }

  /**
   * Call after the group has noted a poll. If most of the group names the master, the old answers of silent Sentinels are
   * dropped. One of them may have a higher epoch than a group that was set up anew, and would then block it for ever.
   */
  noteGroup(askedAtMs: number): void {
    const recent = this.#ours.filter((one) => askedAtMs - one.askedAtMs <= TRUSTED_MS);
    if (this.#group.confirmedAtMs(recent) > -Infinity)
      for (const one of this.#ours) if (!recent.includes(one)) this.#answers.delete(one.address);
    this.#evaluate();
  }

  /** Call when a majority has confirmed the master, or every Sentinel has answered or stayed silent while the client listened. */
  notePoll(startedAtMs: number): void {
    this.#polledAtMs = Math.max(this.#polledAtMs, startedAtMs);
  }

  /** A vote or a quarantine has found no proof. */
  noteLackOfProof(): void {
    this.#hasLackedProof = true;
  }

  /** Whether the Sentinels have recently had the chance to name a successor. This is no proof. */
  isPolledFor(sentAtMs: number): boolean {
    return sentAtMs - this.#polledAtMs <= TRUSTED_MS;
  }

  /** The first proof. */
  confirms(sentAtMs: number): boolean {
    return sentAtMs - this.#confirmedAtMs <= TRUSTED_MS;
  }

  /** Whether more than half have confirmed the master in that poll or a later one, so that it need not wait for the others. */
  hasMajoritySince(askedAtMs: number): boolean {
    return this.#group.isMajority(this.#current.filter((one) => one.askedAtMs >= askedAtMs));
  }

  /** Whether a Sentinel names this master with a higher epoch, and may have named another since that confirmation. */
  hasSwitchedSince({ epoch, atMs }: Confirmation): boolean {
    return this.#ours.some((own) => own.epoch > epoch && !(own.switchedAtMs <= atMs));
  }

  /** The latest failover that is known to have chosen this master; NaN if none is known. */
  get epoch(): number {
    return this.#epoch;
  }

  /** When most of the Sentinels last named this master with that epoch; `-Infinity` if they have not. */
  get confirmedAtMs(): number {
    return this.#confirmedAtMs;
  }

  /** Sentinel promotes only a replica that it knows. NaN if no Sentinel has said how many it knows. */
  get replicaCount(): number {
    return this.#replicaCount;
  }

  /** The master that has replaced ours. An isolated Sentinel may name an earlier one for ever, so a majority does not decide. */
  get successor(): string | undefined {
    return this.#successor;
  }

  /** Whether to look the master up again. If the epochs do not decide between two masters, the other may have a proof. */
  shouldLeave(nowMs: number): boolean {
    if (this.#master === undefined) return false;
    const isRival = ({ master, epoch }: SentinelAnswer): boolean =>
      master !== this.#master && !(epoch < this.epoch);
    const isStuck =
      this.#hasLackedProof && !this.confirms(nowMs) && [...this.#answers.values()].some(isRival);
    return isStuck || this.successor !== undefined;
  }

  #evaluate(): void {
    const answers = [...this.#answers.values()];
    const ours = answers.filter(({ master }) => master === this.#master);
    const later = answers.filter(
      ({ address, master, epoch }) =>
        master !== this.#master && (this.#deserters.has(address) || ours.every((own) => own.epoch < epoch)),
    );
    this.#ours = ours;
    this.#epoch = highest(ours.map(({ epoch }) => epoch));
    // A Sentinel that names this master from before a failover and a failback does not confirm it.
    this.#current = ours.filter(({ epoch }) => !(epoch < this.#epoch));
    this.#confirmedAtMs = this.#group.confirmedAtMs(this.#current);
    this.#replicaCount = highest(ours.map(({ replicaCount }) => replicaCount));
    this.#successor = later.toSorted((left, right) => right.epoch - left.epoch)[0]?.master;
    this.onChange?.();
  }
}

function highest(numbers: readonly number[]): number {
  const known = numbers.filter((number) => !Number.isNaN(number));
  return known.length === 0 ? NaN : Math.max(...known);
}
