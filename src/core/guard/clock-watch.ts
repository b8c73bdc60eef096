/** Reads a server's clock, and says until when a key that it expired early may belong to a valid lock. */
import type { GuardTerms } from "../../ports/command.ts";
import { type Future, start, type Steps } from "../future.ts";
import { GainRecord } from "../gain-record.ts";
import { hostJumpOf } from "../host-jump.ts";
import { leadOf } from "./clock-lead.ts";
import type { Loss } from "./loss.ts";
import { ServerClock } from "./server-clock.ts";
import type { ServerPort } from "./server-port.ts";

/** For this long after its first reading, a new client expects those of the other nodes. */
const CONNECTING_MS = 2000;
/** An idle client reads a clock this often in each maximum TTL. Some services bill each command. */
const IDLE_READING_COUNT = 3;
const BUSY_PAUSE_MS = 500;
/** Each denial of `TIME` goes into the server's ACL log, so the pause before the next try doubles. */
const DENIED_PAUSE = { firstMs: 1000, longestMs: 30_000 };

/** The clock of one node, beside those of the others. */
export class ClockWatch {
  readonly own: ServerClock;
  /** The clocks of all nodes of the coordinator. */
  all: ReadonlySet<ServerClock>;
  /** Whether the latest loss is a lead that a node which is still connecting could disprove. */
  expectsOthers = false;
  readonly #port: ServerPort;
  readonly #record: GainRecord;
  #hasGained = false;
  #askedAtMs = -Infinity;
  #deniedPauseMs = 0;

  constructor(port: ServerPort, marginMs: number) {
    this.own = new ServerClock(marginMs);
    this.all = new Set([this.own]);
    this.#port = port;
    this.#record = new GainRecord(port);
  }

  /** Call after each handshake. A new client compares its nodes' clocks, so it reads each before its first command. */
  noteHandshake(terms: GuardTerms): void {
    this.#record.deniedAtMs = -Infinity;
    start(this.#read(terms, false));
  }

  /** Call behind each write. While a server denies `TIME`, nothing protects against its clock. */
  read(terms: GuardTerms): Future<void> | undefined {
    return this.#hasPaused(this.#deniedPauseMs) ? start(this.#read(terms, true)) : undefined;
  }

  /** Call while nothing is written. A client that holds a lock is the best witness of a gain that expires its key. */
  watch(terms: GuardTerms, isIdle: boolean): void {
    const pauseMs = isIdle ? this.own.windowMs(terms) / IDLE_READING_COUNT : BUSY_PAUSE_MS;
    if (this.#hasPaused(Math.max(pauseMs, this.#deniedPauseMs))) start(this.#read(terms, false));
  }

  /** As of the latest reading: a gain that this client or another has watched, or a lead over the other nodes. The longest counts. */
  loss(terms: GuardTerms): Loss | undefined {
    const { latest, watchedFromMs } = this.own;
    if (typeof latest !== "object") return undefined;
    const readAtMs = latest.answeredAtMs;
    const comparison = { clocks: this.all, terms, nowMs: readAtMs };
    const leads = [leadOf(this.own, comparison), hostJumpOf(this.own, comparison)];
    let gain = this.own.gainAt(readAtMs, terms);
    for (const other of [this.#record.gainAt(readAtMs), ...leads])
      if (other !== undefined && other.countsAtMs > (gain?.countsAtMs ?? -Infinity)) gain = other;
    const isProvisional = leads.some((lead) => lead === gain && lead?.isProvisional === true);
    this.expectsOthers = isProvisional && readAtMs < watchedFromMs + CONNECTING_MS;
    if (gain === undefined) return undefined;
    this.#hasGained = true;
    // The wait counts from now, because a test may have replaced the port's clock. A reading has the real time.
    return { cause: "clock", untilMs: gain.countsAtMs - readAtMs + this.#port.nowMs(), gainMs: gain.byMs };
  }

  hasEverGained(terms: GuardTerms): boolean {
    return this.#hasGained || this.loss(terms) !== undefined;
  }

  #hasPaused(forMs: number): boolean {
    return forMs === 0 || this.#port.nowMs() >= this.#askedAtMs + forMs;
  }

  *#read(terms: GuardTerms, withRecord: boolean): Steps<void> {
    this.#askedAtMs = this.#port.nowMs();
    const recorded = withRecord ? this.#record.ask() : undefined;
    const reading = yield* this.#port.readClock();
    if (reading === undefined) {
      const { firstMs, longestMs } = DENIED_PAUSE;
      this.#deniedPauseMs = Math.min(Math.max(firstMs, 2 * this.#deniedPauseMs), longestMs);
      this.own.latest = "denied";
      return;
    }
    this.#deniedPauseMs = 0;
    this.own.noteReading(reading, terms);
    const gain = this.own.gainAt(reading.answeredAtMs, terms);
    if (recorded !== undefined)
      this.#record.note(yield* recorded, reading, { gain, windowMs: this.own.windowMs(terms) });
    else if (gain !== undefined && !withRecord) yield* this.#read(terms, true);
  }
}
