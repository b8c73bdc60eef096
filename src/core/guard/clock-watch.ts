/** Reads a server's clock, and says until when a key that it expired early may belong to a valid lock. */
import type { GuardTerms } from "../../ports/command.ts";
import { type Future, start, type Steps } from "../future.ts";
import { leadOf } from "./clock-lead.ts";
import type { Loss } from "./loss.ts";
import { ServerClock } from "./server-clock.ts";
import type { ServerPort } from "./server-port.ts";

/** For this long after its first reading, a new client expects those of the other nodes. */
const CONNECTING_MS = 2000;

/** The clock of one node, beside those of the others. */
export class ClockWatch {
  readonly own: ServerClock;
  /** The clocks of all nodes of the coordinator. */
  all: ReadonlySet<ServerClock>;
  /** Whether the latest loss is a lead that a node which is still connecting could disprove. */
  expectsOthers = false;
  readonly #port: ServerPort;
  #hasGained = false;

  constructor(port: ServerPort, marginMs: number) {
    this.own = new ServerClock(marginMs);
    this.all = new Set([this.own]);
    this.#port = port;
  }

  /** A server that has denied `TIME` has no protection against its clock. It is asked again after the next handshake. */
  read(terms: GuardTerms, { isHandshake = false } = {}): Future<void> | undefined {
    return this.own.latest === "denied" && !isHandshake ? undefined : start(this.#read(terms));
  }

  /** As of the latest reading: a gain that the client has watched, or a lead over the other nodes. The longer counts. */
  loss(terms: GuardTerms): Loss | undefined {
    const { latest, watchedFromMs } = this.own;
    if (typeof latest !== "object") return undefined;
    const readAtMs = latest.answeredAtMs;
    const proven = this.own.gainAt(readAtMs, terms);
    const lead = leadOf(this.own, { clocks: this.all, terms, nowMs: readAtMs });
    const isLead = lead !== undefined && lead.countsAtMs > (proven?.countsAtMs ?? -Infinity);
    const gain = isLead ? lead : proven;
    this.expectsOthers = isLead && lead.isProvisional && readAtMs < watchedFromMs + CONNECTING_MS;
    if (gain === undefined) return undefined;
    this.#hasGained = true;
    // The wait counts from now, because a test may have replaced the port's clock. A reading has the real time.
    const shiftMs = this.#port.nowMs() - readAtMs;
    return {
      cause: "clock",
      untilMs: gain.countsAtMs + shiftMs,
      endsAtMs: gain.endsAtMs + shiftMs,
      gainMs: gain.byMs,
    };
  }

  hasEverGained(terms: GuardTerms): boolean {
    return this.#hasGained || this.loss(terms) !== undefined;
  }

  *#read(terms: GuardTerms): Steps<void> {
    const reading = yield* this.#port.readClock();
    if (reading === undefined) this.own.latest = "denied";
    else this.own.noteReading(reading, terms);
  }
}
