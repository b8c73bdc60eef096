/** One PostgreSQL connection. It never reconnects, because locks and transactions end with their session. */
import pg from "pg";

type Row = Readonly<Record<string, unknown>>;

export interface Statement {
  /** Without `values` it may hold several statements. */
  readonly text: string;
  readonly values?: unknown[];
  /** Prepares the statement once per session. */
  readonly name?: string;
}

export class PostgresSession {
  readonly #client: pg.Client;
  readonly #timeoutMs: number;
  readonly #ended = new AbortController();

  private constructor(url: string, timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
    this.#client = new pg.Client({
      connectionString: url,
      connectionTimeoutMillis: timeoutMs,
      // These two override PGSSLMODE and PGOPTIONS, which are meant for the user's own databases.
      ssl: false,
      options: "-c search_path=public",
    });
    this.#client.on("error", () => this.close());
  }

  /** @param timeoutMs the limit for connecting and for each reply. */
  static async open(url: string, timeoutMs: number): Promise<PostgresSession> {
    const session = new PostgresSession(url, timeoutMs);
    try {
      await session.#client.connect();
      return session;
    } catch (error) {
      session.close();
      throw error;
    }
  }

  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  /**
   * Resolves to the first row of the last statement. A timeout ends the session.
   * @param waitMs additional time for a statement that waits for a lock.
   */
  async query(statement: Statement, waitMs = 0): Promise<Row | undefined> {
    const timer = setTimeout(() => this.close(), this.#timeoutMs + waitMs);
    try {
      return [await this.#client.query<Row>(statement)].flat().at(-1)?.rows[0];
    } finally {
      clearTimeout(timer);
    }
  }

  /** Runs SQL that takes a lock. Resolves to `undefined` if the lock stays taken for `waitMs`. */
  async lock(sql: string, waitMs: number): Promise<Row | undefined> {
    try {
      // A lock_timeout of 0 would wait forever.
      const text = `set lock_timeout = ${Math.max(1, Math.ceil(waitMs))}; ${sql}`;
      return await this.query({ text }, waitMs);
    } catch (error) {
      // The error may have raced with the grant. Closing releases the lock in either case.
      this.close();
      if (error instanceof pg.DatabaseError && error.code === LOCK_NOT_AVAILABLE) return undefined;
      throw error;
    }
  }

  close(): void {
    this.#ended.abort();
    this.#client.connection.stream.destroy();
  }
}

const LOCK_NOT_AVAILABLE = "55P03";

/**
 * Returns a function that gives the current session, or a new one if it has ended. After a failure, the next call
 * tries the next server. Calls must not overlap.
 */
export function reconnecting(urls: readonly string[], timeoutMs: number): () => Promise<PostgresSession> {
  let session: PostgresSession | undefined;
  let failures = 0;
  return async () => {
    if (session?.ended.aborted === false) return session;
    try {
      session = await PostgresSession.open(urls[failures % urls.length] ?? "", timeoutMs);
      if (urls.length > 1 && (await session.query({ text: "select 1 where pg_is_in_recovery()" })))
        throw new Error("the server is a standby");
      return session;
    } catch (error) {
      session?.close();
      failures += 1;
      throw error;
    }
  };
}
