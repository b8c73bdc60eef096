/** Connection options and reconnect backoff. The simulator shares them, so this file must not load ioredis. */
import type { RedisOptions } from "ioredis";

const KEEP_ALIVE_MS = 10_000;
/** ioredis waits this long on disconnect, even if the socket is already closed. */
const DISCONNECT_TIMEOUT_MS = 100;

/** `exactOptionalPropertyTypes` refuses the two overloads of `replyMapping`; it is not used here. */
export type ClientOptions = Omit<RedisOptions, "replyMapping">;

/**
 * Options under which a command is sent at most once. The ioredis defaults queue and resend, so an abandoned acquire
 * could run later (S52). There is no command timeout, which would break ordering, and no ready check: a loading server
 * answers LOADING.
 */
export const CONNECTION_OPTIONS: ClientOptions = {
  enableOfflineQueue: false,
  autoResendUnfulfilledCommands: false,
  // A failed resubscribe would be an unhandled rejection.
  autoResubscribe: false,
  maxRetriesPerRequest: 0,
  enableReadyCheck: false,
  disconnectTimeout: DISCONNECT_TIMEOUT_MS,
  keepAlive: KEEP_ALIVE_MS,
  protocol: 2,
  disableClientInfo: true,
};

const FIRST_MS = 20;
const LONGEST_MS = 100;
const IDLE_FIRST_MS = 50;
const IDLE_LONGEST_MS = 2000 - LONGEST_MS;

/**
 * Reconnect backoff. It resets only after a connection has lasted, because a proxy without a backend or a full server
 * closes connections at once. A pause lasts up to 100 ms, or up to 2 s while the client is idle. After a failed login,
 * `loginPauseMs` applies instead, which is up to 4 s.
 */
export class ReconnectPauses {
  #pauseMs = FIRST_MS;
  #idleMs = IDLE_FIRST_MS;
  #connectedAtMs = Infinity;
  #reachedMasterAtMs = Infinity;

  /** A connection has been made. */
  noteConnected(nowMs: number): void {
    this.#connectedAtMs = nowMs;
  }

  /** A master has completed the handshake. If the connection then lasts, the idle backoff resets. */
  noteMaster(nowMs: number): void {
    this.#reachedMasterAtMs = nowMs;
  }

  /** The delay before the next connection attempt, in milliseconds. */
  nextMs(nowMs: number): number {
    const lastedMs = nowMs - this.#connectedAtMs;
    const pauseMs = lastedMs >= LONGEST_MS ? FIRST_MS : this.#pauseMs;
    const hasWorked = nowMs - this.#reachedMasterAtMs >= LONGEST_MS;
    if (hasWorked || lastedMs >= IDLE_LONGEST_MS) this.#idleMs = IDLE_FIRST_MS;
    this.#reachedMasterAtMs = Infinity;
    this.#connectedAtMs = Infinity;
    this.#pauseMs = Math.min(2 * pauseMs, LONGEST_MS);
    return pauseMs;
  }

  /**
   * The time that an idle client adds to that delay, so that a fleet does not reconnect in step.
   * @param fraction uniform in [0, 1).
   */
  nextIdleMs(fraction: number): number {
    const longestMs = this.#idleMs;
    this.#idleMs = Math.min(2 * longestMs, IDLE_LONGEST_MS);
    return (longestMs * (1 + fraction)) / 2;
  }
}
