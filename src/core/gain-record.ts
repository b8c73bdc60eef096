/**
 * Lets one witness of a clock's gain protect every client. It can only delay a vote.
 *
 * Suppose that W1 has watched the clock jump by 25 s. It stores that in `CLOCK_KEY`. W2 starts later, and has no earlier
 * reading, but finds the record behind its write. A record that is missing, denied or unreadable costs only that protection.
 *
 *     <gain> <the server's time when it was written> <for how long it matters>
 *
 * All three are whole milliseconds. A record from the server's future shows that the clock has been set back, by an unknown
 * time. Its reader dates it anew, so it matters for one more maximum TTL at most.
 */
import type { Future } from "./future.ts";
import { type ClockReading, type Gain, GRAIN_MS } from "./guard/server-clock.ts";
import type { ServerPort } from "./guard/server-port.ts";

const RECORD = /^(\d+) (\d+) (\d+)$/;
/** Each denial goes into the server's ACL log. */
const DENIED_PAUSE_MS = 2000;

/** What this client knows by itself. */
interface Witness {
  readonly gain: Gain | undefined;
  /** No gain matters for longer. */
  readonly windowMs: number;
}

/** The record of one node, as one client knows it. */
export class GainRecord {
  /** When the latest read got an error. */
  deniedAtMs = -Infinity;
  readonly #port: ServerPort;
  #known: Pick<Gain, "byMs" | "endsAtMs"> | undefined;

  constructor(port: ServerPort) {
    this.#port = port;
  }

  /** Call just before the clock is read. */
  ask(): Future<string | null | undefined> | undefined {
    const isPaused = this.deniedAtMs > -Infinity && this.#port.nowMs() < this.deniedAtMs + DENIED_PAUSE_MS;
    return isPaused ? undefined : this.#port.readGainRecord();
  }

  gainAt(nowMs: number): Gain | undefined {
    if (this.#known === undefined || this.#known.endsAtMs <= nowMs) return undefined;
    const { byMs, endsAtMs } = this.#known;
    return { byMs, endsAtMs, countsAtMs: Math.min(nowMs + byMs, endsAtMs) };
  }

  /** Takes the answer to `ask`, and replaces the record if this client knows of a longer wait. */
  note(text: string | null | undefined, reading: ClockReading, { gain, windowMs }: Witness): void {
    const { serverMs, askedAtMs, answeredAtMs } = reading;
    this.deniedAtMs = text === undefined ? this.#port.nowMs() : -Infinity;
    const [, byMs = 0, writtenAtMs = 0, forMs = 0] = RECORD.exec(text ?? "")?.map(Number) ?? [];
    const leftMs = Math.min(forMs, windowMs) - Math.max(0, serverMs - writtenAtMs);
    this.#known = leftMs > 0 ? { byMs, endsAtMs: answeredAtMs + leftMs } : undefined;
    if (leftMs > 0 && writtenAtMs > serverMs) this.#write(byMs, serverMs, leftMs);
    if (gain === undefined || text === undefined) return;
    // The server may have answered at once, so the gain includes the round trip. A very slow one would overstate it.
    const roundTripMs = answeredAtMs - askedAtMs;
    const isCovered = gain.countsAtMs <= (this.gainAt(answeredAtMs)?.countsAtMs ?? -Infinity) + GRAIN_MS;
    if (isCovered || roundTripMs > gain.byMs) return;
    this.#write(gain.byMs + roundTripMs, serverMs, gain.endsAtMs - askedAtMs);
  }

  #write(byMs: number, serverMs: number, forMs: number): void {
    const text = [Math.ceil(byMs), Math.floor(serverMs), Math.ceil(forMs)].join(" ");
    this.#port.recordGain(text, Math.ceil(forMs));
  }
}
