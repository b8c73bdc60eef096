/**
 * Polls the Sentinels of one node, for its `SentinelView`.
 *
 * Every Sentinel is polled, because only the one that leads a failover knows of it at once. Events would not do: a
 * subscriber can miss them, and cannot tell that it has.
 */
import type { Redis } from "ioredis";
import { SentinelView } from "../core/gate/sentinel-view.ts";
import { clearRealInterval, setRealImmediate, setRealInterval } from "../runtime/real-timers.ts";
import { systemClock, systemEntropy } from "../runtime/system.ts";
import { type HostAndPort, hostAndPortText, type SentinelPlace, translated } from "./endpoint.ts";
import { isServerError } from "./server-errors.ts";

/** The interval between polls, and between attempts to reach a Sentinel. */
const SENTINEL_POLL_MS = 500;
/** An idle client pauses for half of this or more. With a longer pause, its next vote might have to wait for a poll. */
const IDLE_PAUSE_MS = 1200;
/** A poll waits for a silent Sentinel for so many ticks. A later answer still counts. */
const ANSWER_TICKS = 5;
const TICK_MS = 50;

/** The Sentinels of one node. */
export class SentinelWatch {
  readonly #place: SentinelPlace;
  readonly #sentinels: readonly Redis[];
  readonly #timer: NodeJS.Timeout;
  /** The length of each Sentinel's current pause. */
  readonly #pausesMs = new Map<Redis, number>();
  /** The masters that were named, by their text. */
  readonly #addresses = new Map<string, HostAndPort>();
  #view: SentinelView | undefined;
  #polling: Promise<void> | undefined;

  /** @param leave ends the connection to the master. */
  constructor(place: SentinelPlace, sentinels: readonly Redis[], leave: () => void) {
    this.#place = place;
    this.#sentinels = sentinels.map((sentinel) => sentinel.on("error", () => undefined));
    for (const one of sentinels)
      one.on("reconnecting", (pauseMs: number) => this.#pausesMs.set(one, pauseMs));
    const check = async (view: SentinelView): Promise<void> => {
      await this.#poll(view);
      if (view === this.#view && view.successor !== undefined) leave();
    };
    this.#timer = setRealInterval(() => this.#view && void check(this.#view), SENTINEL_POLL_MS).unref();
  }

  /** The view of the current connection. */
  get view(): SentinelView | undefined {
    return this.#view;
  }

  /** Call before each connection. @returns the master that was looked up, or its successor if that Sentinel is behind. */
  async choose(master: HostAndPort): Promise<HostAndPort> {
    const view = new SentinelView(hostAndPortText(master));
    this.#addresses.clear();
    await this.#poll(view);
    this.#view = view;
    return this.#addresses.get(view.choose()) ?? master;
  }

  /** Polls now, after a pause of this process. Commands share the poll. Never rejects. */
  async pollFor(view: SentinelView | undefined): Promise<void> {
    if (view !== undefined)
      await (this.#polling ??= this.#poll(view).finally(() => (this.#polling = undefined)));
  }

  close(): void {
    clearRealInterval(this.#timer);
    for (const sentinel of this.#sentinels) sentinel.disconnect();
  }

  async #poll(view: SentinelView): Promise<void> {
    const reachable = this.#sentinels.filter(({ status }) => status !== "reconnecting");
    // The margin allows one ordinary pause for a Sentinel that has returned. The rest of a longer one ages the poll.
    const skippedMs = [...this.#pausesMs].map(([one, pauseMs]) => (reachable.includes(one) ? 0 : pauseMs));
    const startedAtMs = systemClock.nowMs() + SENTINEL_POLL_MS - Math.max(SENTINEL_POLL_MS, ...skippedMs);
    await listenFor(Promise.allSettled(reachable.map((sentinel) => this.#ask(sentinel, view))));
    view.notePoll(startedAtMs);
  }

  async #ask(sentinel: Redis, view: SentinelView): Promise<void> {
    const { masterName, natMap } = this.#place;
    const found = await sentinel.call("SENTINEL", "get-master-addr-by-name", masterName);
    if (!Array.isArray(found)) return;
    const address = translated({ host: String(found[0]), port: Number(found[1]) }, natMap);
    const [index, master] = [this.#sentinels.indexOf(sentinel), hostAndPortText(address)];
    this.#addresses.set(master, address);
    if (!view.noteAnswer(index, master)) view.noteAnswer(index, master, await epochOf(sentinel, masterName));
  }
}

/**
 * Waits for the answers, or until the Sentinels have been silent for long enough. It counts ticks instead of time, and
 * reads the sockets after the last one: a pause of this process is not a Sentinel's silence.
 */
function listenFor(answers: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    let tickCount = 0;
    const end = (): void => {
      clearRealInterval(timer);
      resolve();
    };
    const timer = setRealInterval(() => ++tickCount === ANSWER_TICKS && setRealImmediate(end), TICK_MS);
    void answers.then(end);
  });
}

/** The pause before the next attempt to reach a Sentinel. */
export function sentinelPauseMs(isIdle: boolean): number {
  return isIdle ? (IDLE_PAUSE_MS * (1 + systemEntropy.fraction())) / 2 : SENTINEL_POLL_MS;
}

async function epochOf(sentinel: Redis, masterName: string): Promise<number> {
  const fields = await sentinel.call("SENTINEL", "master", masterName).catch((failure: unknown) => {
    if (!isServerError(failure)) throw failure;
  });
  return Array.isArray(fields) ? Number(fields[fields.indexOf("config-epoch") + 1]) : NaN;
}
