/** A session advisory lock. The server ends a session that stays idle for the TTL, which releases its lock. */
import pg from "pg";
import { z } from "zod";
import type { LockUnderTest } from "../../../clients/lock-under-test.ts";
import type { PostgresSession } from "./session.ts";

export const TOKEN_SEQUENCE = "create sequence fencing_tokens";

const TOKEN_SCHEMA = z.object({ token: z.string() });

interface Held {
  readonly session: PostgresSession;
  readonly token: string;
  readonly validUntilMs: number;
  readonly lost: AbortSignal;
  readonly unwatch: () => void;
}

const leaseSql = (ttlMs: number): string => `set idle_session_timeout = ${Math.ceil(ttlMs)}`;

export function advisoryLock(
  connect: () => Promise<PostgresSession>,
  driftFactor: number,
): LockUnderTest<Held> {
  const deadlineMs = (ttlMs: number): number => performance.now() + ttlMs * (1 - driftFactor);
  return {
    async acquire(resource, ttlMs, { waitMs }) {
      const session = await connect();
      const sql = `${leaseSql(ttlMs)}; select pg_advisory_lock(hashtextextended(${pg.escapeLiteral(resource)}, 0))`;
      if ((await session.lock(sql, waitMs)) === undefined) return null;
      // The second statement restarts the idle timer, so the wait does not shorten the lease. It also commits
      // the token: an uncommitted nextval can repeat after a crash.
      const validUntilMs = deadlineMs(ttlMs);
      const row = await session.query({ text: "select nextval('fencing_tokens') as token" });
      if (performance.now() >= validUntilMs) session.close();
      session.ended.throwIfAborted();
      return { session, validUntilMs, ...TOKEN_SCHEMA.parse(row), ...watch(session) };
    },
    async extend(held, ttlMs) {
      const validUntilMs = deadlineMs(ttlMs);
      await held.session.query({ text: leaseSql(ttlMs) });
      return { ...held, validUntilMs };
    },
    async release({ session, unwatch }) {
      unwatch();
      await session.query({ text: "select pg_advisory_unlock_all(); reset idle_session_timeout" });
    },
    clock: "monotonic",
    validUntilMs: (held) => held.validUntilMs,
    signal: (held) => held.lost,
    fencingToken: (held) => held.token,
  };
}

/** A session outlives its locks, so each lock needs its own signal. */
function watch({ ended }: PostgresSession): Pick<Held, "lost" | "unwatch"> {
  const lost = new AbortController();
  const abort = (): void => lost.abort();
  ended.addEventListener("abort", abort);
  return { lost: lost.signal, unwatch: () => ended.removeEventListener("abort", abort) };
}
