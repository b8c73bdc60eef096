/**
 * Polls the Sentinels of one node, and passes their answers on. `SentinelGroup` decides whom to ask, and `SentinelView`
 * what the answers mean.
 *
 * Every Sentinel is polled, because only the one that leads a failover knows of it at once. Events would not do: a
 * subscriber can miss them, and cannot tell that it has.
 */
import type { Redis } from "ioredis";
import { SentinelGroup } from "../../core/setups/sentinel/sentinel-group.ts";
import { type SentinelAnswer, SentinelView } from "../../core/setups/sentinel/sentinel-view.ts";
import { clearRealInterval, setRealImmediate, setRealInterval } from "../../runtime/real-timers.ts";
import { systemClock } from "../../runtime/system.ts";
import type { SocketAddress } from "../connection/connector.ts";
import { type HostAndPort, hostAndPortText, type SentinelPlace, translated } from "../address/endpoint.ts";
import { SentinelLink, type SentinelReplies } from "./sentinel-link.ts";
import { problemsOf, riskOf } from "./sentinel-warnings.ts";

const SENTINEL_POLL_MS = 500;
/** A poll waits for a silent Sentinel for so many ticks. A later answer still counts. */
const ANSWER_TICKS = 5;
const TICK_MS = 50;
/** `probe()` waits longer, so that it does not call a distant Sentinel dead. */
const CHECK_TICKS = 20;
/** A first acquire waits 2 s for its connection. If the Sentinels stay silent, that must leave time to ask the replicas. */
const OPENING_POLLS_MAX = 5;
/** A risk is reported when it has lasted for so many polls, because a new connection may only be slow. */
const RISK_POLLS = 4;
/** A Sentinel reads its file within this time. */
const LOADING_MS = 250;

/** What a node wants to hear from its watch. */
export interface WatchListener {
  /** Reports each message once. */
  readonly warn: (message: string) => void;
  /** The same, for a message that two holders are possible. */
  readonly warnOfRisk: (message: string) => void;
  /** Called after each regular poll that most of the Sentinels did not confirm. */
  readonly onUnconfirmed: () => void;
}

interface WatchOptions extends WatchListener {
  readonly place: SentinelPlace;
  readonly connectTimeoutMs: number;
  readonly open: (at: HostAndPort, pauseMs: (isIdle: boolean) => number) => Redis;
  /** Ends the connection to the master. */
  readonly leave: () => void;
}

type AddressedLink = readonly [address: string, link: SentinelLink];

/** One round of questions. */
interface Poll {
  readonly view: SentinelView;
  readonly askedAtMs: number;
  /** Lets the caller go on. Later answers still count. */
  readonly finish: () => void;
}

/** The Sentinels of one node. */
export class SentinelWatch {
  /** Set while the latest poll has heard too few Sentinels to notice a failover, unless the user has chosen that. */
  whyTooFew: string | undefined;
  readonly #options: WatchOptions;
  readonly #listed: readonly string[];
  readonly #group: SentinelGroup;
  readonly #links = new Map<string, SentinelLink>();
  readonly #timer: NodeJS.Timeout;
  #view: SentinelView | undefined;
  #polling: Promise<void> | undefined;
  #riskyPollCount = 0;
  /** Whether most of the Sentinels confirmed the master in the latest regular poll. */
  #wasConfirmed = false;
  #isClosed = false;

  constructor(options: WatchOptions) {
    this.#options = options;
    this.#listed = options.place.sentinels.map(hostAndPortText);
    this.#group = new SentinelGroup(this.#listed);
    this.#updateLinks();
    this.#timer = setRealInterval(() => this.#view && void this.#watch(this.#view), SENTINEL_POLL_MS).unref();
  }

  /** The view of the current connection. */
  get view(): SentinelView | undefined {
    return this.#view;
  }

  /** The Sentinels that answer. A lookup can ask them even if every listed address is dead. */
  get answering(): readonly HostAndPort[] {
    return this.#group.recentAnswers(systemClock.nowMs()).map(({ address }) => hostAndPortFrom(address));
  }

  /**
   * Call before each connection. The poll runs beside the lookup, so that a silent Sentinel costs only one wait.
   * @returns the master that was looked up, or its successor if that Sentinel is behind.
   */
  async choose(lookup: Promise<SocketAddress>): Promise<SocketAddress> {
    const view = new SentinelView(this.#group);
    this.#view = view;
    // The lookup may reach a Sentinel that has just returned, so this poll waits for the silent ones too.
    for (const link of this.#links.values()) link.isSilent &&= link.latest === undefined;
    const [found] = await Promise.all([lookup, this.#pollUntilOpen(view)]);
    return "host" in found ? hostAndPortFrom(view.choose(hostAndPortText(found))) : found;
  }

  /** Polls now, after a pause of this process. Commands share the poll. Never rejects. */
  async poll(): Promise<void> {
    if (this.#view !== undefined)
      await (this.#polling ??= this.#poll(this.#view).finally(() => (this.#polling = undefined)));
  }

  /** Asks every Sentinel, and returns what is wrong with the list or the group. Never rejects. */
  async check(limitMs: number): Promise<readonly string[]> {
    const view = this.#view ?? new SentinelView(this.#group);
    const poll = { view, askedAtMs: systemClock.nowMs(), finish: () => undefined };
    await this.#askGroup(poll, Math.min(CHECK_TICKS, Math.ceil(limitMs / 2 / TICK_MS)));
    return problemsOf(this.#group, this.#options.place, poll.askedAtMs);
  }

  close(): void {
    this.#isClosed = true;
    clearRealInterval(this.#timer);
    for (const link of this.#links.values()) link.close();
  }

  async #watch(view: SentinelView): Promise<void> {
    const { place, leave, warn, warnOfRisk, onUnconfirmed } = this.#options;
    const askedAtMs = systemClock.nowMs();
    await this.#poll(view);
    if (view !== this.#view || this.#isClosed) return;
    this.#wasConfirmed = view.confirmedAtMs >= askedAtMs && this.whyTooFew === undefined;
    if (view.shouldLeave(systemClock.nowMs())) leave();
    else if (!this.#wasConfirmed) onUnconfirmed();
    const risk = riskOf(this.#group, place, askedAtMs);
    this.#riskyPollCount = risk === undefined ? 0 : this.#riskyPollCount + 1;
    if (risk !== undefined && this.#riskyPollCount === RISK_POLLS)
      (risk.isChosen ? warnOfRisk : warn)(risk.message);
  }

  /** A distant Sentinel may need several polls for its first answer, which can name further distant ones. */
  async #pollUntilOpen(view: SentinelView): Promise<void> {
    for (let count = 0; count < OPENING_POLLS_MAX; count++) {
      await this.#poll(view);
      const isOpening = this.#links.values().some((link) => link.isOpening);
      if (!isOpening || view !== this.#view || !this.#group.needsMoreAnswers(systemClock.nowMs())) return;
    }
  }

  /** Resolves as soon as further waiting is unlikely to change the view. */
  #poll(view: SentinelView): Promise<void> {
    const askedAtMs = systemClock.nowMs();
    return new Promise((resolve) => {
      const finish = (): void => {
        view.notePoll(askedAtMs);
        const risk = riskOf(this.#group, this.#options.place, askedAtMs);
        this.whyTooFew = risk?.isChosen === false ? risk.message : undefined;
        resolve();
      };
      void this.#askGroup({ view, askedAtMs, finish }, ANSWER_TICKS).then(finish);
    });
  }

  /** Asks the known addresses, and then those that their answers add. */
  async #askGroup(poll: Poll, tickCount: number): Promise<void> {
    await this.#askEach([...this.#links], poll, tickCount);
    const added = this.#updateLinks();
    // A client that may not dial the peers must still note that it has learnt of them.
    if (added.length > 0 || !this.#options.place.dialsPeers) await this.#askEach(added, poll, tickCount);
  }

  async #askEach(links: readonly AddressedLink[], poll: Poll, tickCount: number): Promise<void> {
    const { view, askedAtMs } = poll;
    const asked = links.map(([address, link]) => ({
      isExpected: !link.isSilent,
      answer: this.#ask([address, link], link.ask(), poll),
    }));
    const expected = asked.filter(({ isExpected }) => isExpected).map(({ answer }) => answer);
    // A Sentinel that has already missed a poll delays no vote.
    if (expected.length < asked.length) void Promise.all(expected).then(poll.finish);
    await listenFor(Promise.all(asked.map(({ answer }) => answer)), tickCount);
    // An address that the client may not dial counts as one that does not answer.
    const polled = this.#options.place.dialsPeers ? links.map(([address]) => address) : this.#group.addresses;
    const isSettled = (address: string): boolean => this.#links.get(address)?.isOpening !== true;
    this.#group.notePoll(polled.filter(isSettled), askedAtMs);
    view.noteGroup(askedAtMs);
    for (const one of links) this.#noteSilence(one, poll);
  }

  /** A listed name may lead to another Sentinel by now. So if the proof is missing, a silent name is dialled again at once. */
  #noteSilence([address, link]: AddressedLink, poll: Poll): void {
    const { askedAtMs: heardAtMs = -Infinity, roundTripMs = 0 } = link.latest ?? {};
    if (heardAtMs >= poll.askedAtMs || link.isOpening || this.#isClosed) return;
    const isOverdue = systemClock.nowMs() - heardAtMs > SENTINEL_POLL_MS + 2 * roundTripMs;
    const isNeeded = this.#listed.includes(address) && poll.view.confirmedAtMs < poll.askedAtMs;
    link.isSilent = true;
    if (isNeeded && isOverdue && !link.isClosed) void this.#ask([address, link], link.redial(), poll);
  }

  async #ask(
    [address, link]: AddressedLink,
    asking: Promise<SentinelReplies | undefined>,
    poll: Poll,
  ): Promise<void> {
    const { view, askedAtMs } = poll;
    const answer = await asking
      .then((replies) => replies && answerFrom(replies, { address, askedAtMs }, this.#options.place))
      // The user's natMap has thrown for the master. The lookup reports that.
      .catch(() => undefined);
    if (answer === undefined || askedAtMs < (link.latest?.askedAtMs ?? -Infinity)) return;
    if (!this.#group.noteAnswer(answer)) return;
    link.isSilent = false;
    link.latest = { askedAtMs, roundTripMs: systemClock.nowMs() - askedAtMs };
    view.noteAnswer(answer);
    if (view.hasMajoritySince(askedAtMs)) poll.finish();
  }

  /** Keeps one link for each address of the group. @returns the new links. */
  #updateLinks(): readonly AddressedLink[] {
    const addresses = this.#options.place.dialsPeers ? this.#group.addresses : [...new Set(this.#listed)];
    if (this.#isClosed) return [];
    for (const [address, link] of this.#links) {
      if (addresses.includes(address)) continue;
      link.close();
      this.#links.delete(address);
    }
    return addresses.filter((address) => !this.#links.has(address)).map((address) => this.#openLink(address));
  }

  #openLink(address: string): AddressedLink {
    const { place, connectTimeoutMs, open } = this.#options;
    const link = new SentinelLink({
      masterName: place.masterName,
      connectTimeoutMs,
      open: (pauseMs) => open(hostAndPortFrom(address), pauseMs),
      isDispensable: () => !this.#listed.includes(address) && this.#wasConfirmed,
    });
    this.#links.set(address, link);
    return [address, link];
  }
}

function answerFrom(
  { master, fields, id, peers, peerCount }: SentinelReplies,
  asked: Pick<SentinelAnswer, "address" | "askedAtMs">,
  { natMap }: SentinelPlace,
): SentinelAnswer {
  const watchedMs = Number(fields.get("role-reported-time"));
  // A peer has port 0 once another Sentinel has taken over its address.
  const addressed = peers?.filter((peer) => Number(peer.get("port")) > 0);
  return {
    ...asked,
    id,
    master: hostAndPortText(translated(master, natMap)),
    epoch: Number(fields.get("config-epoch")),
    replicaCount: Number(fields.get("num-slaves")),
    switchedAtMs: asked.askedAtMs - watchedMs,
    peerCount,
    peers: addressed?.map((peer) => ({
      id: String(peer.get("runid")),
      address: peerAddress({ host: String(peer.get("ip")), port: Number(peer.get("port")) }, natMap),
      silentMs: silenceOf(Number(peer.get("last-hello-message")), watchedMs),
    })),
  };
}

/** A Sentinel that restarts dates the last greeting of every peer in its file to its own start. That shows no life. */
function silenceOf(reportedMs: number, watchedMs: number): number {
  return reportedMs > watchedMs - LOADING_MS ? Infinity : reportedMs;
}

function peerAddress(announced: HostAndPort, natMap: SentinelPlace["natMap"]): string {
  try {
    return hostAndPortText(translated(announced, natMap));
  } catch {
    // A function that was written for the servers' addresses may reject any other.
    return hostAndPortText(announced);
  }
}

/** The inverse of `hostAndPortText`. */
function hostAndPortFrom(text: string): HostAndPort {
  const colon = text.lastIndexOf(":");
  return { host: text.slice(0, colon).replace(/^\[(.*)\]$/, "$1"), port: Number(text.slice(colon + 1)) };
}

/**
 * Waits for the answers, or until the Sentinels have been silent for long enough. It counts ticks instead of time, and
 * reads the sockets after the last one: a pause of this process is not a Sentinel's silence.
 */
function listenFor(answers: Promise<unknown>, ticksMax: number): Promise<void> {
  return new Promise((resolve) => {
    let tickCount = 0;
    const end = (): void => {
      clearRealInterval(timer);
      resolve();
    };
    const timer = setRealInterval(() => ++tickCount === ticksMax && setRealImmediate(end), TICK_MS);
    void answers.then(end);
  });
}
