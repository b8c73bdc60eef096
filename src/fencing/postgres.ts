/**
 * Fencing with PostgreSQL (S01, S05, S40). Tokens may come from another database, but the fence must be in the
 * transaction that writes.
 */
import { misuse } from "../errors.ts";
import type { TokenSource } from "../ports/effect.ts";

/** A `Client` or `PoolClient` of `pg`. A `Pool` works for issuing tokens only. */
export interface PostgresClient {
  query(text: string, values: string[]): Promise<{ readonly rows: readonly unknown[] }>;
}

/** SQL that creates the two tables. Run it once, as the schema's owner. */
export const POSTGRES_FENCING_TABLES = `
create table if not exists redlock_tokens (resource text primary key, token bigint not null);
create table if not exists redlock_fences (resource text primary key, token bigint not null, holder text not null);
`.trim();

const NO_ACTIVE_SQL_TRANSACTION = "25P01";
const NO_TRANSACTION =
  "passPostgresFence protects nothing outside a transaction: on one client, run BEGIN, pass the fence, write, then COMMIT";

const NEXT_TOKEN = `
insert into redlock_tokens as counter (resource, token) values ($1, 1)
on conflict (resource) do update set token = counter.token + 1
returning token::text as token`.trim();

const PASS_FENCE = `
insert into redlock_fences as fence (resource, token, holder) values ($1, $2, $3)
on conflict (resource) do update set token = excluded.token, holder = excluded.holder
where fence.token < excluded.token or (fence.token = excluded.token and fence.holder = excluded.holder)
returning fence.resource`.trim();

/**
 * Issues fencing tokens from a table with one row per resource. With `synchronous_commit` off, or after a failover that
 * loses commits, a token can repeat; `passPostgresFence` detects that by the holder.
 * @param client must not be in a transaction, because a rollback would reissue the token.
 * @throws RedlockError `misuse` for an invalid client.
 */
export function createPostgresTokens(client: PostgresClient): TokenSource {
  assertClient(client);
  return {
    async next(resource) {
      const { rows } = await client.query(NEXT_TOKEN, [resource]);
      return tokenFrom(rows[0]);
    },
  };
}

/** Identifies the writer. */
export interface FencedWrite {
  readonly resource: string;
  /** The lock's `fencingToken`. */
  readonly token: bigint | undefined;
  /** The lock's `value`, which distinguishes two holders with the same token. */
  readonly holder: string;
}

/**
 * Checks the token before a write. A holder passes until a greater token has passed. The fence's row stays locked until
 * the transaction ends, which serializes writers. Set `idle_in_transaction_session_timeout`, or a paused holder blocks
 * the next one. `lock_timeout` does not help, because it only makes the next holder give up.
 * @param client the client of the writing transaction, at `read committed` or stricter. A wrapper around `pg` is checked
 *   for a transaction only if it has `getTransactionStatus()`, which must return `"T"` inside and `"I"` outside.
 * @returns false if the token is stale: roll the transaction back.
 * @throws RedlockError `misuse` for a pool, a `pg` client outside a transaction, a missing token, or an empty resource
 *   or holder.
 * @example
 * await client.query("begin");
 * const mayWrite = await passPostgresFence(client, { resource, token: lock.fencingToken, holder: lock.value });
 * if (mayWrite) await updateOrders(client);
 * await client.query(mayWrite ? "commit" : "rollback");
 */
export async function passPostgresFence(client: PostgresClient, write: FencedWrite): Promise<boolean> {
  assertClient(client);
  assertNoPool(client);
  assertWrite(write);
  if (needsTransactionCheck(client)) await assertInTransaction(client);
  const { resource, token, holder } = write;
  const { rows } = await client.query(PASS_FENCE, [resource, token.toString(), holder]);
  // A COMMIT that was not awaited may have run first.
  if (transactionStatusOf(client) === "I") throw misuse(NO_TRANSACTION);
  return rows.length > 0;
}

/** `I` (idle), `T` (in a transaction) or `E` (in a failed one), as of the last finished query. */
function transactionStatusOf(client: object): unknown {
  const read: unknown = Reflect.get(client, "getTransactionStatus");
  return typeof read === "function" ? Reflect.apply(read, client, []) : undefined;
}

/** An idle client may have a BEGIN in its queue, and older versions of `pg` do not report the status. */
function needsTransactionCheck(client: object): boolean {
  const status = transactionStatusOf(client);
  return status === undefined ? "processID" in client : status !== "T";
}

/** Takes the table lock that the insert takes anyway, which PostgreSQL allows only in a transaction. */
async function assertInTransaction(client: PostgresClient): Promise<void> {
  try {
    await client.query("lock table redlock_fences in row exclusive mode", []);
  } catch (error) {
    const isOutside = error instanceof Error && "code" in error && error.code === NO_ACTIVE_SQL_TRANSACTION;
    throw isOutside ? misuse(NO_TRANSACTION) : error;
  }
}

function assertClient(client: unknown): void {
  if (
    typeof client === "object" &&
    client !== null &&
    "query" in client &&
    typeof client.query === "function"
  ) {
    return;
  }
  throw misuse("client must have query(text, values), like a pg Client");
}

/** A pool of `pg` counts its clients, which a client does not. */
function assertNoPool(client: object): void {
  if (!("totalCount" in client && "idleCount" in client)) return;
  throw misuse("passPostgresFence takes the client in whose transaction you write, not a pool");
}

function assertWrite(write: unknown): asserts write is FencedWrite & { readonly token: bigint } {
  if (typeof write !== "object" || write === null) {
    throw misuse("a fenced write must be an object with resource, token and holder");
  }
  const fields: Partial<Record<keyof FencedWrite, unknown>> = write;
  const { resource, token, holder } = fields;
  if (typeof resource !== "string" || resource === "") {
    throw misuse("resource must be the lock's resource, a non-empty string");
  }
  if (typeof token !== "bigint") {
    throw misuse(
      "token must be the lock's fencingToken, a bigint: pass fencing: true, or a token source, to acquire",
    );
  }
  if (typeof holder !== "string" || holder === "") {
    throw misuse("holder must be the lock's value, a non-empty string");
  }
}

function tokenFrom(row: unknown): bigint {
  if (typeof row === "object" && row !== null && "token" in row && typeof row.token === "string") {
    return BigInt(row.token);
  }
  throw new TypeError("PostgreSQL returned no token");
}
