/** Tells locks from a service's other keys, by how the keys of one kind are created and removed. */

/** `unclear`: the reply may decide, as with INCR, or a script may have checked something else. */
export type Creation = "conditional" | "blind" | "unclear";

/** An operator may clear a lock, or look at it, now and then. */
const USUAL_PER_STRAY = 20;

export class KeyKind {
  readonly name: string;
  /** `--lock-key` names it. */
  readonly isNamed: boolean;
  readonly created: Record<Creation, number> = { conditional: 0, blind: 0, unclear: 0 };
  /**
   * Leases by the first instance that removed, replaced or renewed them: `own` is the holder, `late` had not yet released
   * an earlier lease on the key, and `stranger` is any other.
   */
  readonly handled = { own: 0, late: 0, stranger: 0 };
  /** Deletes and renewals that presented the key's value, and deletes that checked nothing in the same step. */
  readonly changes = { checked: 0, bare: 0 };
  /**
   * Commands of instances that had not created the key: attempts to take it, and reads or changes of its content.
   * `scripted` counts the attempts that were scripts, and so may have read it.
   */
  readonly outsiders = { asked: 0, used: 0, scripted: 0 };
  /** Renewals that set the key again, not counting the first one of each lease. */
  rewrittenCount = 0;
  /** Leases that their holder released without ever having given them a TTL. */
  unexpiringCount = 0;
  /** One of its keys has had a TTL. */
  hasTtl = false;
  /** How long a lease without a TTL lasts. Infinite until a rival has taken one from a paused holder. */
  takeoverMs = Infinity;
  /** The latest enter and leave lines show that it guards their sections. Known only while the run lasts. */
  guardsSections = false;
  /** The most nodes that have stored one of its keys: one, for a single-Redis lock. */
  width = 1;

  constructor(name: string, isNamed: boolean) {
    this.name = name;
    this.isNamed = isNamed;
  }

  get isLock(): boolean {
    return this.isNamed || (this.hasTtl && (this.isOwned || this.#isLeaderKey) && !this.isShared);
  }

  /** A framework has locks of its own, which are checked but are not what the user wants to test. */
  get isPreferred(): boolean {
    return this.isNamed || this.guardsSections;
  }

  /** It is used like a lock, but often has no TTL. An idempotency key has none either, but its creator leaves it. */
  get lacksTtl(): boolean {
    const { own } = this.handled;
    const isOften = this.unexpiringCount > 0 && this.unexpiringCount * USUAL_PER_STRAY >= own;
    return isOften && this.#isUsual(this.created.conditional) && this.#isUsual(own);
  }

  /** Any instance drops a cache entry or a session, and none drops a rate limit or an idempotency key. */
  get isOwned(): boolean {
    const { own, late, stranger } = this.handled;
    const isOwn = own > 0 && own >= late && own >= stranger * USUAL_PER_STRAY;
    return isOwn && this.#isUsual(this.created.conditional) && this.#isUsual(own + late);
  }

  /** An instance that is refused a lock leaves its key alone. Data is used by instances that did not create it. */
  get isShared(): boolean {
    return this.changes.checked === 0 && this.outsiders.used * USUAL_PER_STRAY > this.outsiders.asked;
  }

  /** Also true for a lock that is left to expire, or is taken wrongly. Only enter and leave lines can confirm that. */
  get mayBeLock(): boolean {
    const isUsed = this.#isUsual(this.created.conditional) || this.#isUsual(this.handled.own);
    return this.isNamed || isUsed || this.changes.checked > 0;
  }

  /** A leader may never release, but it keeps renewing while the others ask. Nobody else asks for a heartbeat key. */
  get #isLeaderKey(): boolean {
    return this.rewrittenCount > 0 && this.outsiders.asked > 0 && this.#isUsual(this.created.conditional);
  }

  #isUsual(count: number): boolean {
    const { conditional, blind, unclear } = this.created;
    return 2 * count >= conditional + blind + unclear;
  }
}
