/** The shop workload without a separate lock: `acquire` reads the rows, and the database rejects a stale `write`. */
import type { LockUnderTest } from "../../../clients/lock-under-test.ts";
import type { PostgresSession } from "./session.ts";
import { type Reading, READING_SCHEMA, readSql, type Technique } from "./shop-sql.ts";

export class ShopTransaction implements LockUnderTest<Reading> {
  readonly #connect: () => Promise<PostgresSession>;
  readonly #technique: Technique;
  #open: { readonly session: PostgresSession; readonly reading: Reading } | undefined;

  constructor(connect: () => Promise<PostgresSession>, technique: Technique) {
    this.#connect = connect;
    this.#technique = technique;
  }

  async acquire(_resource: string, ttlMs: number, { waitMs }: { waitMs: number }): Promise<Reading | null> {
    const session = await this.#connect();
    const lease = `set local idle_in_transaction_session_timeout = ${Math.ceil(ttlMs)}`;
    const row = this.#technique.locksRows
      ? await session.lock(`begin; ${lease}; ${readSql("for update")}`, waitMs)
      : await session.query({ name: "read", text: readSql() });
    if (row === undefined) return null;
    this.#open = { session, reading: READING_SCHEMA.parse(row) };
    return this.#open.reading;
  }

  /** Whether the commit was acknowledged. An unacknowledged write may still have committed. */
  async write(): Promise<boolean> {
    if (this.#open === undefined) throw new Error("a write needs a preceding read");
    const { session, reading } = this.#open;
    try {
      await session.query(this.#technique.write(reading));
      if (this.#technique.locksRows) await session.query({ text: "commit" });
      this.#open = undefined;
      return true;
    } catch {
      // After a conflict or a lost session, the worker starts again from the read.
      return false;
    }
  }

  async release(): Promise<void> {
    const session = this.#open?.session;
    this.#open = undefined;
    if (this.#technique.locksRows) await session?.query({ text: "rollback" });
  }
}
