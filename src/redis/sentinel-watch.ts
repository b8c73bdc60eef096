/**
 * Notices that Sentinel has replaced a master. After a planned failover the old master accepts writes for about ten
 * more seconds, so it cannot be left to refuse them.
 *
 * Every Sentinel is polled, because only the one that leads a failover knows of it at once. A Sentinel that does not
 * answer has no say. Events would not do: a subscriber can miss them, and cannot tell that it has.
 */
import type { Redis } from "ioredis";
import {
  clearRealInterval,
  clearRealTimeout,
  setRealInterval,
  setRealTimeout,
} from "../runtime/real-timers.ts";
import { systemClock, systemEntropy } from "../runtime/system.ts";
import { type HostAndPort, hostAndPortText, type SentinelPlace, translated } from "./endpoint.ts";
import { isServerError } from "./server-errors.ts";

/** The interval between polls, and between attempts to reach a Sentinel. */
const SENTINEL_POLL_MS = 500;
/** An idle client pauses for half of this or more. With a longer pause, its next vote might have to wait for a poll. */
const IDLE_PAUSE_MS = 1200;
/** How long a poll waits for a silent Sentinel. A later answer still counts. */
const ANSWER_MS = 250;
/** A vote needs a poll that began at most this long before its command. */
const TRUSTED_MS = 1500;
/** A promoted master is quarantined this much longer, to outlast the votes of the old one. */
export const SENTINEL_MARGIN_MS = 2000;
/** Why a vote does not count, or a connection ended. */
export const REPLACED = "Sentinel has replaced this master";

/** The master that one Sentinel names. */
interface Answer {
  readonly master: HostAndPort;
  /** The number of the failover that chose it; NaN if unknown, and Infinity if this Sentinel had named ours before. */
  readonly epoch: number;
}

/** What the Sentinels have said during one connection to a master. */
interface View {
  master: HostAndPort;
  polledAtMs: number;
  readonly answers: Map<Redis, Answer>;
}

/** The Sentinels of one node. */
export class SentinelWatch {
  readonly #place: SentinelPlace;
  readonly #sentinels: readonly Redis[];
  readonly #timer: NodeJS.Timeout;
  /** The length of each Sentinel's current pause. */
  readonly #pausesMs = new Map<Redis, number>();
  #view: View | undefined;
  #polling: Promise<void> | undefined;

  /** @param leave ends the connection to the master. */
  constructor(place: SentinelPlace, sentinels: readonly Redis[], leave: () => void) {
    this.#place = place;
    this.#sentinels = sentinels.map((sentinel) => sentinel.on("error", () => undefined));
    for (const one of sentinels)
      one.on("reconnecting", (pauseMs: number) => this.#pausesMs.set(one, pauseMs));
    const check = async (view: View): Promise<void> => {
      await this.#poll(view);
      if (view === this.#view && successorIn(view) !== undefined) leave();
    };
    this.#timer = setRealInterval(() => this.#view && void check(this.#view), SENTINEL_POLL_MS).unref();
  }

  /** Call before each connection. @returns the master that was looked up, or its successor if that Sentinel is behind. */
  async choose(master: HostAndPort): Promise<HostAndPort> {
    const view = { master, polledAtMs: -Infinity, answers: new Map<Redis, Answer>() };
    await this.#poll(view);
    view.master = successorIn(view) ?? master;
    this.#view = view;
    return view.master;
  }

  /** Whether the master's reply to a command counts. Call while the command's connection is open. Never rejects. */
  async isCurrent(sentAtMs: number): Promise<boolean> {
    const view = this.#view;
    if (view === undefined) return false;
    // After a pause of this process. Commands share the poll, unless that is too old as well.
    for (let count = 0; count < 2 && sentAtMs - view.polledAtMs > TRUSTED_MS; count++) {
      await (this.#polling ??= this.#poll(view).finally(() => (this.#polling = undefined)));
    }
    return sentAtMs - view.polledAtMs <= TRUSTED_MS && successorIn(view) === undefined;
  }

  close(): void {
    clearRealInterval(this.#timer);
    for (const sentinel of this.#sentinels) sentinel.disconnect();
  }

  async #poll(view: View): Promise<void> {
    const reachable = this.#sentinels.filter(({ status }) => status !== "reconnecting");
    // The margin allows one ordinary pause for a Sentinel that has returned. The rest of a longer one ages the poll.
    const skippedMs = [...this.#pausesMs].map(([one, pauseMs]) => (reachable.includes(one) ? 0 : pauseMs));
    const startedAtMs = systemClock.nowMs() + SENTINEL_POLL_MS - Math.max(SENTINEL_POLL_MS, ...skippedMs);
    await new Promise<unknown>((resolve) => {
      const timer = setRealTimeout(resolve, ANSWER_MS);
      const asked = Promise.allSettled(reachable.map((sentinel) => this.#ask(sentinel, view)));
      void asked.then(resolve).finally(() => clearRealTimeout(timer));
    });
    view.polledAtMs = Math.max(view.polledAtMs, startedAtMs);
  }

  async #ask(sentinel: Redis, view: View): Promise<void> {
    const { masterName, natMap } = this.#place;
    const found = await sentinel.call("SENTINEL", "get-master-addr-by-name", masterName);
    if (!Array.isArray(found)) return;
    const master = translated({ host: String(found[0]), port: Number(found[1]) }, natMap);
    const before = view.answers.get(sentinel)?.master;
    if (isSame(before, master)) return;
    const epoch = isSame(before, view.master) ? Infinity : await epochOf(sentinel, masterName);
    view.answers.set(sentinel, { master, epoch });
  }
}

/** The pause before the next attempt to reach a Sentinel. */
export function sentinelPauseMs(isIdle: boolean): number {
  return isIdle ? (IDLE_PAUSE_MS * (1 + systemEntropy.fraction())) / 2 : SENTINEL_POLL_MS;
}

/** The master that has replaced ours. An isolated Sentinel may name an earlier one for ever, so numbers do not decide. */
function successorIn({ master, answers }: View): HostAndPort | undefined {
  const all = [...answers.values()];
  const ours = all.filter((answer) => isSame(answer.master, master));
  return all.find(
    (answer) =>
      !ours.includes(answer) &&
      (answer.epoch === Infinity || ours.every(({ epoch }) => epoch < answer.epoch)),
  )?.master;
}

async function epochOf(sentinel: Redis, masterName: string): Promise<number> {
  const fields = await sentinel.call("SENTINEL", "master", masterName).catch((failure: unknown) => {
    if (!isServerError(failure)) throw failure;
  });
  return Array.isArray(fields) ? Number(fields[fields.indexOf("config-epoch") + 1]) : NaN;
}

function isSame(one: HostAndPort | undefined, other: HostAndPort): boolean {
  return one !== undefined && hostAndPortText(one) === hostAndPortText(other);
}
