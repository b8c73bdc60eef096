/**
 * Replaces a dead connection while there is still time to extend a lock on the next one.
 *
 * A dead host sends no reset. Suppose that a lock has 3 s left when its extension is sent there: it would expire before
 * `silenceTimeoutMs` ends the connection. But a server that only stalls is just as silent, and ending its connection
 * would fail every command in flight. So after 1 s, a probe asks on a second connection. The old connection ends only
 * if the probe has answered, and the old one is still silent. Its extension may still run, but the reply never counts.
 *
 * Like the heartbeat, the watch counts ticks instead of time: a pause of this process is not the server's silence.
 */
import type { ExtendCommand } from "../../ports/command.ts";
import { clearRealInterval, setRealInterval } from "../../runtime/real-timers.ts";
import { inBackground } from "../../runtime/system.ts";
import type { Link } from "./link.ts";
import type { Probe } from "./probe.ts";

const TICK_MS = 100;
const SILENCE_MIN_MS = 400;
/** The round trips for TCP, TLS, the handshake and the extension. With less time left, only the old connection can help. */
const RECONNECT_ROUND_TRIPS = 4;

/** The part of an ioredis client that is needed. */
export interface WatchedClient {
  readonly commandQueue: { readonly length: number };
  /** Absent before the first connection. */
  readonly stream?: { readonly bytesRead: number; destroy(reason: Error): unknown };
}

type OpenProbe = Pick<Probe, "hasAnswered" | "close">;

interface WatchParts {
  readonly client: WatchedClient;
  readonly link: Pick<Link, "roundTripMs">;
  readonly nowMs: () => number;
  readonly openProbe: (resource: string) => OpenProbe;
}

interface WaitingLock {
  readonly resource: string;
  readonly leftMsAt: (nowMs: number) => number;
}

/** Watches one node's connections. Its timer runs only while a lock waits for an extension. */
export class ExtensionWatch {
  readonly #parts: WatchParts;
  /** By owner value. */
  readonly #waiting = new Map<string, WaitingLock>();
  #timer: NodeJS.Timeout | undefined;
  /** The socket that owed a reply at the last tick, and its count of bytes. */
  #owing: WatchedClient["stream"];
  #bytesRead = 0;
  #silentMs = 0;
  /** The probe of the present silence, and how long that silence had lasted when the probe began. */
  #probe: { readonly open: OpenProbe; readonly afterMs: number } | undefined;
  #probeClosed = Promise.resolve();

  constructor(parts: WatchParts) {
    this.#parts = parts;
  }

  /** Call for each extension, whether it is written or waits for a handshake. */
  note({ resource, value, leftMsAt }: Pick<ExtendCommand, "resource" | "value" | "leftMsAt">): void {
    if (leftMsAt === undefined) return;
    this.#waiting.set(value, { resource, leftMsAt });
    this.#timer ??= inBackground(() => setRealInterval(this.#tick, TICK_MS).unref());
  }

  /** Forgets the locks, until the next extension. Resolves when the last probe has closed. */
  stop(): Promise<void> {
    clearRealInterval(this.#timer);
    this.#waiting.clear();
    this.#timer = this.#owing = undefined;
    this.#closeProbe();
    return this.#probeClosed;
  }

  readonly #tick = (): void => {
    this.#countSilence();
    const urgent = this.#mostUrgentLock();
    if (this.#waiting.size === 0) void this.stop();
    else if (this.#silentMs === 0 || urgent === undefined) this.#closeProbe();
    else if (this.#probe?.open.hasAnswered === true) this.#replaceConnection();
    else if (this.#isProbeDue(urgent.leftMs)) this.#startProbe(urgent.resource);
  };

  #countSilence(): void {
    const { stream, commandQueue } = this.#parts.client;
    const owing = commandQueue.length > 0 ? stream : undefined;
    const isSilent = owing !== undefined && owing === this.#owing && owing.bytesRead === this.#bytesRead;
    this.#silentMs = isSilent ? this.#silentMs + TICK_MS : 0;
    this.#owing = owing;
    this.#bytesRead = owing?.bytesRead ?? 0;
  }

  /** Of the locks that a new connection could save, the one with the least time left. Drops those that no longer wait. */
  #mostUrgentLock(): { readonly resource: string; readonly leftMs: number } | undefined {
    const nowMs = this.#parts.nowMs();
    const reconnectMs = RECONNECT_ROUND_TRIPS * this.#parts.link.roundTripMs;
    let urgent;
    for (const [value, { resource, leftMsAt }] of this.#waiting) {
      const leftMs = leftMsAt(nowMs);
      if (leftMs === 0) this.#waiting.delete(value);
      if (leftMs > reconnectMs && leftMs < (urgent?.leftMs ?? Infinity)) urgent = { resource, leftMs };
    }
    return urgent;
  }

  /** A probe can reach the dead host too, before the address moves. So it gives way to a new one after as long again. */
  #isProbeDue(leftMs: number): boolean {
    if (this.#probe !== undefined) return this.#silentMs >= 2 * this.#probe.afterMs;
    return this.#silentMs >= Math.max(leftMs / 2, SILENCE_MIN_MS);
  }

  #startProbe(resource: string): void {
    this.#closeProbe();
    this.#probe = { open: this.#parts.openProbe(resource), afterMs: this.#silentMs };
  }

  #closeProbe(): void {
    if (this.#probe !== undefined) this.#probeClosed = this.#probe.open.close();
    this.#probe = undefined;
  }

  #replaceConnection(): void {
    this.#closeProbe();
    this.#owing?.destroy(
      new Error(`no reply for ${this.#silentMs} ms, although a second connection got one: reconnecting`),
    );
    this.#owing = undefined;
  }
}
