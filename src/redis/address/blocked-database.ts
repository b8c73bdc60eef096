/**
 * Finds the database of an application's connection that waits in a blocking command, and so cannot be asked. The server
 * still reads from it, so a PING of a random length identifies it in CLIENT LIST: its unread input grows by that length.
 */
import { type NodeRedisClient, propertyOf } from "../../arguments.ts";
import { setRealTimeout } from "../../runtime/real-timers.ts";

/** The time for the connection's own answer, and then for the PING to arrive. */
const PATIENCE_MS = 100;
/** Each try leaves a PING in the application's queue. */
const TRIES_MAX = 3;
const MARKER_MIN_BYTES = 100;
const MARKER_RANGE_BYTES = 900;

type Send = (args: readonly string[]) => Promise<unknown>;
type ListClients = () => Promise<string>;

/** Returns a function that resolves to the client's own answer, or else to the database that the server shows. */
export function blockedDatabaseReader(client: NodeRedisClient, send: Send) {
  let found: number | undefined;
  let tryCount = 0;
  return async <Answer>(asking: Promise<Answer>, listClients: ListClients): Promise<Answer | number> => {
    const asked = { isAnswered: false };
    const answer = asking.finally(() => (asked.isAnswered = true));
    const fromServer = async (): Promise<Answer | number> => {
      await pause();
      if (asked.isAnswered || propertyOf(client, "isReady") !== true) return await answer;
      if (found === undefined && tryCount++ < TRIES_MAX)
        found = await markedDatabase(send, listClients).catch(() => undefined);
      if (found !== undefined) return found;
      throw new Error(
        "it is busy, perhaps in a blocking command, and CLIENT LIST does not show its connection",
      );
    };
    return await Promise.race([answer, fromServer()]);
  };
}

async function markedDatabase(send: Send, listClients: ListClients): Promise<number | undefined> {
  const before = blockedIn(await listClients());
  const marker = "x".repeat(MARKER_MIN_BYTES + Math.floor(Math.random() * MARKER_RANGE_BYTES));
  const byteCount = `*2\r\n$4\r\nPING\r\n$${String(marker.length)}\r\n${marker}\r\n`.length;
  // Only the bytes matter, not the reply.
  send(["PING", marker]).catch(() => undefined);
  await pause();
  const marked = [...blockedIn(await listClients())].filter(
    ([id, { inputBytes }]) => inputBytes - (before.get(id)?.inputBytes ?? NaN) === byteCount,
  );
  return marked.length === 1 ? marked[0]?.[1].db : undefined;
}

/** The blocked connections in a reply to CLIENT LIST, by id. */
function blockedIn(list: string): ReadonlyMap<string, { readonly db: number; readonly inputBytes: number }> {
  const blocked = list.split("\n").filter((line) => / flags=\S*b/.test(line));
  return new Map(
    blocked.map((line) => {
      const field = (name: string): string | undefined => new RegExp(`(?:^| )${name}=(\\d+)`).exec(line)?.[1];
      const inputBytes = Number(field("tot-net-in") ?? field("qbuf"));
      return [field("id") ?? "", { db: Number(field("db")), inputBytes }];
    }),
  );
}

function pause(): Promise<void> {
  return new Promise((resolve) => setRealTimeout(resolve, PATIENCE_MS).unref());
}
