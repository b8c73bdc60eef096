/**
 * The Sentinels that watch one node, as one client knows them. The configured list is only where to start.
 *
 * Suppose that the client lists one name, which leads to S1. S1 knows S2 and S3, so the client asks those too, and needs
 * two confirmations. Later S4 replaces S3. S1 and S2 now know four Sentinels, because they never forget one, but S4 knows
 * three. So the group's size follows two rules, and silence never lowers it:
 *
 * - it rises to the number of Sentinels that one poll shows to be alive;
 * - it falls to the number that a member knows. If more have answered before, it falls only when the client needs that.
 *
 * Until a member knows three, the size is the length of the list, or what a Sentinel knows if that is more.
 *
 * A running client therefore never needs more answers than a new client would, as long as three Sentinels remain. The
 * price is that two of five and a new one pass for a group of three, because a scale-down looks just the same.
 *
 * If a partition leaves S1 alone, and S5 starts beside it, those two must not make a majority. So a new Sentinel becomes a
 * member only when it has met two others.
 * In a group of three, one new or reset Sentinel therefore does not mislead a client that has heard all three. The
 * exception is a new Sentinel with the host name of one that still runs on the other side.
 *
 * Dead peers count until SENTINEL RESET. If three Sentinels remember two, a new client needs three answers. A running
 * client may count them too: one silent Sentinel and a lagging replica then fail its acquires for about a second.
 */

/** A vote needs a poll, and answers to questions, from at most this long before its command. */
export const TRUSTED_MS = 1500;
/** A Sentinel that knows fewer than this may be new or reset. In a smaller group, every Sentinel must confirm anyway. */
const GROUP_MIN = 3;
/** Sentinels greet each other every 2 s. This allows for one lost greeting. */
const GREETING_MS = 5000;
const ADDRESSES_MAX = 64;

/** A Sentinel, as another one lists it. */
export interface Peer {
  readonly id: string;
  readonly address: string;
  /** The time since its last greeting, which carries its configuration; `Infinity` if none is known. */
  readonly silentMs: number;
}

/** What one Sentinel has said about the group. A field is missing if the user may not ask for it. */
export interface GroupAnswer {
  readonly address: string;
  readonly askedAtMs: number;
  readonly id?: string | undefined;
  readonly peers?: readonly Peer[] | undefined;
  /** The number of its peers. A user who may not list them, or read their ids, can often still read this. */
  readonly peerCount?: number | undefined;
}

/** What the client knows of one address. */
interface Contact {
  latest?: GroupAnswer;
  /** The address has been asked, and that poll is over. */
  wasPolled: boolean;
  isMember: boolean;
}

/** One node's group. It outlives the connections to the master. */
export class SentinelGroup {
  readonly #listed: readonly string[];
  readonly #contacts = new Map<string, Contact>();
  #mostHeard = 0;
  #fewestKnown = Infinity;

  constructor(listed: readonly string[]) {
    this.#listed = [...new Set(listed)];
    this.#learn(this.#listed);
  }

  /** The addresses to poll. */
  get addresses(): readonly string[] {
    return [...this.#contacts.keys()];
  }

  get size(): number {
    if (this.#fewestKnown < Infinity) return Math.max(this.#mostHeard, this.#fewestKnown);
    const listed = this.#listed.map((address) => this.#contacts.get(address)?.latest ?? { address });
    const known = this.#answers.map(({ peers = [] }) => 1 + peers.length);
    return Math.max(this.#mostHeard, countOf(listed), ...known);
  }

  /** @returns false if the answer is not from this group: the address of a deleted pod may be given to any other. */
  noteAnswer(answer: GroupAnswer): boolean {
    const { address, id, askedAtMs } = answer;
    const contact = this.#contacts.get(address);
    if (contact === undefined || !(this.#listed.includes(address) || isKnownTo(this.#answers, id)))
      return false;
    contact.isMember = this.#isMember(answer);
    contact.latest = answer;
    if (!contact.isMember) return true;
    this.#fewestKnown = Math.min(this.#fewestKnown, groupSizeIn(answer));
    const together = this.#members(this.#answers).filter((one) => one.askedAtMs === askedAtMs);
    this.#mostHeard = Math.max(this.#mostHeard, countOf(together));
    return true;
  }

  /** Call at the end of a poll. Learns addresses, and forgets some if a majority has answered. */
  notePoll(polled: readonly string[], askedAtMs: number): void {
    for (const [address, contact] of this.#contacts) contact.wasPolled ||= polled.includes(address);
    const recent = this.recentAnswers(askedAtMs);
    const unheard = this.unheardPeers(askedAtMs);
    const members = this.#members(recent);
    const aliveCount = countOf([...members, ...unheard.filter((peer) => this.isHidden(peer))]);
    this.#fewestKnown = Math.max(this.#fewestKnown, aliveCount);
    const fewestKnownNow = Math.min(...members.map(groupSizeIn));
    if (!this.isMajority(members))
      this.#mostHeard = Math.min(this.#mostHeard, Math.max(countOf(members), fewestKnownNow));
    if (recent.every(({ peers }) => peers !== undefined) && this.isMajority(recent))
      this.#forget(recent, unheard);
    const liveliestFirst = [...recent, ...unheard.toSorted((a, b) => a.silentMs - b.silentMs)];
    this.#learn(liveliestFirst.map(({ address }) => address));
  }

  recentAnswers(nowMs: number): readonly GroupAnswer[] {
    return this.#answers.filter(({ askedAtMs }) => nowMs - askedAtMs <= TRUSTED_MS);
  }

  /** The Sentinels that others know, but that do not answer this client under any address. */
  unheardPeers(nowMs: number): readonly Peer[] {
    const recent = this.recentAnswers(nowMs);
    return recent.flatMap(({ peers = [] }) => peers).filter(({ id }) => !recent.some((one) => one.id === id));
  }

  /** Whether these answers come from more than half of the group. Exactly half may be either side of a partition. */
  isMajority(answers: readonly GroupAnswer[]): boolean {
    return majorityAskedAtMs(this.#voters(answers), this.size) > -Infinity;
  }

  /** Whether the client lacks a majority, unless it knows that all the missing Sentinels are down. */
  needsMoreAnswers(nowMs: number): boolean {
    const recent = this.recentAnswers(nowMs);
    if (this.isMajority(recent)) return false;
    const knowsPeers = recent.some(({ peers }) => peers !== undefined);
    return !knowsPeers || this.unheardPeers(nowMs).some(({ silentMs }) => silentMs <= GREETING_MS);
  }

  /** The latest time at or after which a majority gave these answers; `-Infinity` if they are too few. */
  confirmedAtMs(answers: readonly GroupAnswer[]): number {
    const voters = this.#voters(answers);
    return Math.max(majorityAskedAtMs(voters, this.size), this.#relayedAtMs(voters));
  }

  /** Whether the peer is alive, but at an address that has never answered this client, as behind NAT. */
  isHidden({ address, silentMs }: Peer): boolean {
    const contact = this.#contacts.get(address);
    return silentMs <= GREETING_MS && contact?.wasPolled === true && contact.latest === undefined;
  }

  #voters(answers: readonly GroupAnswer[]): readonly GroupAnswer[] {
    return this.size < GROUP_MIN ? answers : this.#members(answers);
  }

  /**
   * Behind NAT, the client reaches only the listed addresses. If most of those answer, each also speaks for the hidden
   * peers that still greet it. A client that has heard the whole group never needs that.
   *
   * Such a peer confirms the master as of its last greeting, because a partition and a failover may have followed at
   * once. So the proof does not depend on how long Sentinel waits before a failover (`down-after-milliseconds`).
   */
  #relayedAtMs(voters: readonly GroupAnswer[]): number {
    const { size } = this;
    if (this.#mostHeard >= size) return -Infinity;
    const relayed = voters.flatMap(({ peers = [], askedAtMs }) =>
      peers
        .filter((peer) => this.isHidden(peer))
        .map(({ id, address, silentMs }) => ({ id, address, askedAtMs: askedAtMs - silentMs })),
    );
    const ofList = voters
      .filter(({ address }) => this.#listed.includes(address))
      .map(({ address, askedAtMs }) => ({ address, askedAtMs }));
    return Math.min(
      majorityAskedAtMs(ofList, this.#listed.length),
      majorityAskedAtMs([...voters, ...relayed], size),
    );
  }

  #isMember({ address, id, peers }: GroupAnswer): boolean {
    if (peers === undefined || 1 + peers.length >= GROUP_MIN) return true;
    // A member stays one after SENTINEL RESET.
    if (this.#members(this.#answers).some((member) => member.id === id)) return true;
    // A process at a member's own address has replaced that member. A short list has names that lead to any process.
    if (this.#listed.includes(address)) return this.#listed.length >= GROUP_MIN;
    return this.#contacts.get(address)?.isMember === true;
  }

  /** After SENTINEL RESET on each Sentinel, none of them knows those that were removed. */
  #forget(recent: readonly GroupAnswer[], unheard: readonly Peer[]): void {
    const inUse = new Set([...recent, ...unheard].map(({ address }) => address));
    const gone = this.addresses.filter(
      (address) =>
        !inUse.has(address) && !unheard.some(({ id }) => id === this.#contacts.get(address)?.latest?.id),
    );
    for (const address of gone) if (!this.#listed.includes(address)) this.#contacts.delete(address);
  }

  /** If there are too many addresses, the first ones are kept, so that dead peers cannot crowd out a live one. */
  #learn(addresses: readonly string[]): void {
    const kept = [...new Set([...this.#listed, ...addresses, ...this.addresses])].slice(0, ADDRESSES_MAX);
    for (const address of this.addresses) if (!kept.includes(address)) this.#contacts.delete(address);
    for (const address of kept)
      if (!this.#contacts.has(address)) this.#contacts.set(address, { wasPolled: false, isMember: false });
  }

  #members(answers: readonly GroupAnswer[]): readonly GroupAnswer[] {
    return answers.filter(({ address }) => this.#contacts.get(address)?.isMember === true);
  }

  get #answers(): readonly GroupAnswer[] {
    return [...this.#contacts.values()].map(({ latest }) => latest).filter((one) => one !== undefined);
  }
}

/** The number of Sentinels that this one knows, itself included; `Infinity` if that says nothing about the group. */
function groupSizeIn({ peers = [] }: GroupAnswer): number {
  return 1 + peers.length >= GROUP_MIN ? 1 + peers.length : Infinity;
}

function isKnownTo(answers: readonly GroupAnswer[], id: string | undefined): boolean {
  if (id === undefined) return false;
  return answers.some(({ id: own, peers = [] }) => own === id || peers.some((peer) => peer.id === id));
}

function majorityOf(size: number): number {
  return Math.floor(size / 2) + 1;
}

/** A Sentinel that answers under two addresses counts once. */
function countOf(answers: readonly Pick<GroupAnswer, "id" | "address">[]): number {
  return new Set(answers.map(({ id, address }) => id ?? address)).size;
}

function majorityAskedAtMs(answers: readonly GroupAnswer[], size: number): number {
  const counted = new Set<string>();
  for (const { id, address, askedAtMs } of answers.toSorted((a, b) => b.askedAtMs - a.askedAtMs)) {
    counted.add(id ?? address);
    if (counted.size >= majorityOf(size)) return askedAtMs;
  }
  return -Infinity;
}
