/**
 * Judges a grant that came through twemproxy. That proxy keeps a connection open while its server restarts, so a
 * handshake shows nothing. It also routes a script by its first key, and so may set the others on the wrong server.
 */
import type { NodeReply } from "../../../ports/command.ts";

/** What was read through the proxy after a grant. */
export interface ProxyReading {
  /** The server's `run_id` when the connection was made, and now. */
  readonly runIds: readonly [before: unknown, now: unknown];
  /** The values of the lock's keys, each read on its own server. Empty for a single key. */
  readonly values: readonly unknown[];
}

/** The connection must then be closed: the next one counts as a new server, and starts a quarantine. */
export const BACKEND_CHANGED = "the server behind twemproxy was restarted or replaced";
const SHARDED =
  'twemproxy stores these resources on different servers: set hash_tag: "{}" in its pool and a keyPrefix such as "{locks}:" in all clients';

/** @param value the owner value that was set. */
export function judgeProxiedGrant(
  grant: NodeReply,
  value: string,
  { runIds, values }: ProxyReading,
): NodeReply {
  if (runIds[0] !== runIds[1]) return { kind: "unknown", cause: BACKEND_CHANGED, mayHaveRun: true };
  return values.every((found) => found === value)
    ? grant
    : { kind: "unknown", cause: SHARDED, mayHaveRun: true };
}
