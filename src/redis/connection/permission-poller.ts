/** Notices that the ACL permissions for the restart guard have been granted, without a new connection. */
import type { Redis } from "ioredis";
import { GUARD_KEY } from "../../core/guard/guard-record.ts";
import { isKeyDenied, readServerConnection, type ServerConnection } from "./handshake.ts";

/** Doubles after each poll, because some servers never grant the permissions. */
const FIRST_PAUSE_MS = 1000;
const LONGEST_PAUSE_MS = 60_000;

interface PermissionPollerOptions {
  /** If false, nothing is polled. */
  readonly wantsScripts: boolean;
  readonly encoder: { readonly areScriptsDenied: boolean };
  readonly client: Redis;
  readonly isDeclaredDurable: boolean;
  readonly nowMs: () => number;
}

/** Whether the server-side guard is unavailable on this connection. */
export function lacksPermissions({ runId, whyNoGuardKeys }: ServerConnection): boolean {
  return runId === undefined || whyNoGuardKeys !== undefined;
}

/** Polls for denied ACL permissions, which can be granted while a connection stays open. */
export class PermissionPoller {
  readonly #options: PermissionPollerOptions;
  #askedOn: ServerConnection | undefined;
  #pauseMs = FIRST_PAUSE_MS;
  #nextAtMs = 0;

  constructor(options: PermissionPollerOptions) {
    this.#options = options;
  }

  /** Whether to poll now. A true result starts the next pause. */
  areDue(connection: ServerConnection): boolean {
    const { wantsScripts, encoder } = this.#options;
    return (
      wantsScripts &&
      (encoder.areScriptsDenied || lacksPermissions(connection)) &&
      this.#isPauseOver(connection)
    );
  }

  /** Returns the connection state to use if permissions were granted. Never rejects. */
  async ask(connection: ServerConnection): Promise<ServerConnection | undefined> {
    const { client, isDeclaredDurable, encoder } = this.#options;
    const { areScriptsDenied } = encoder;
    const [result, areScriptsRun] = await Promise.all([
      readServerConnection(client, { isDeclaredDurable }),
      // ElastiCache Serverless rejects a script without keys.
      client.call("eval", "return 1", "1", GUARD_KEY).then(() => true, isKeyDenied),
    ]);
    if (result.kind !== "met") return undefined;
    const { connection: latest } = result;
    if (lacksPermissions(connection) && !lacksPermissions(latest)) return latest;
    // Keep the identity: without a run_id, a new one would start a quarantine.
    if (!areScriptsDenied || !areScriptsRun) return undefined;
    this.#askedOn = undefined;
    return connection;
  }

  #isPauseOver(connection: ServerConnection): boolean {
    const nowMs = this.#options.nowMs();
    const isFirst = this.#askedOn !== connection;
    if (!isFirst && nowMs < this.#nextAtMs) return false;
    this.#askedOn = connection;
    this.#pauseMs = isFirst ? FIRST_PAUSE_MS : Math.min(2 * this.#pauseMs, LONGEST_PAUSE_MS);
    this.#nextAtMs = nowMs + this.#pauseMs;
    return !isFirst;
  }
}
