/**
 * What the Sentinels have said during one connection to a master. After a planned failover the old master accepts
 * writes for about ten more seconds, so it cannot be left to refuse them.
 *
 * A vote of the master therefore counts only if a recent poll of the Sentinels named no successor. The new master's
 * quarantine has a margin that outlasts such a poll. A Sentinel that does not answer has no say.
 */

/** A vote needs a poll that began at most this long before its command. */
const TRUSTED_MS = 1500;
/** A promoted master is quarantined this much longer, to outlast the votes of the old one. */
export const SENTINEL_MARGIN_MS = 2000;
/** Why a vote does not count, or a connection ended. */
export const REPLACED = "Sentinel has replaced this master";

/** The master that one Sentinel names. */
interface Answer {
  readonly master: string;
  /** The number of the failover that chose it; NaN if unknown, and Infinity if this Sentinel had named ours before. */
  readonly epoch: number;
}

/** The answers of one node's Sentinels. A master is its `host:port`, and a Sentinel is its index. */
export class SentinelView {
  #master: string;
  #polledAtMs = -Infinity;
  readonly #answers = new Map<number, Answer>();

  constructor(master: string) {
    this.#master = master;
  }

  /** Call before connecting, because the Sentinel that was asked first may be behind. @returns the master to use. */
  choose(): string {
    this.#master = this.successor ?? this.#master;
    return this.#master;
  }

  /** Records the master that a Sentinel names. @returns false if that needs the Sentinel's epoch. */
  noteAnswer(sentinel: number, master: string, epoch?: number): boolean {
    const before = this.#answers.get(sentinel)?.master;
    if (before === master) return true;
    const known = before === this.#master ? Infinity : epoch;
    if (known !== undefined) this.#answers.set(sentinel, { master, epoch: known });
    return known !== undefined;
  }

  /** Call when every Sentinel has answered, or has stayed silent although the client was listening. */
  notePoll(startedAtMs: number): void {
    this.#polledAtMs = Math.max(this.#polledAtMs, startedAtMs);
  }

  /** Whether the latest poll is recent enough for a command. */
  covers(sentAtMs: number): boolean {
    return sentAtMs - this.#polledAtMs <= TRUSTED_MS;
  }

  /** The master that has replaced ours. An isolated Sentinel may name an earlier one for ever, so numbers do not decide. */
  get successor(): string | undefined {
    const all = [...this.#answers.values()];
    const ours = all.filter(({ master }) => master === this.#master);
    const isLater = ({ epoch }: Answer): boolean =>
      epoch === Infinity || ours.every((own) => own.epoch < epoch);
    return all.find((answer) => !ours.includes(answer) && isLater(answer))?.master;
  }
}
