/** Checks a durable node after a handshake. It votes right after a restart, so a holder must get the chance to object. */
import type { Steps } from "../../future.ts";
import { isDurableGuard, type Server } from "../../guard/server.ts";
import type { ServerHistory } from "../server-history.ts";
import type { SetupPort } from "../setup-port.ts";
import { type DurableGrants, type GrantReading, isDurableNode } from "./durable-grants.ts";

/** After a durable server has loaded its data, the holders' retries get this long to notice a loss before others vote. */
const WITNESS_LEAD_MS = 250;

/** The restarts of one durable node. */
export class DurableScreen {
  readonly #port: SetupPort;
  readonly #history: ServerHistory;
  readonly #grants: DurableGrants;
  /** When this client saw the end of loading; `undefined` while it lasts. */
  #loadedAtMs: number | undefined = -Infinity;

  constructor(port: SetupPort, history: ServerHistory, grants: DurableGrants) {
    this.#port = port;
    this.#history = history;
    this.#grants = grants;
  }

  /** The server has answered a handshake with LOADING. */
  noteLoading(): void {
    this.#loadedAtMs = undefined;
  }

  noteClosed(): void {
    this.#loadedAtMs = -Infinity;
  }

  /** The keys of this client's live grants; `undefined` if they cannot be read yet. */
  *readLocks(server: Server): Steps<readonly GrantReading[] | undefined> {
    const grants = isDurableNode(server) ? this.#grants.liveAt(this.#port.nowMs()) : [];
    const keys =
      grants.length === 0 ? [] : yield* this.#port.readLocks(grants.map(({ resource }) => resource));
    const atMs = this.#port.nowMs();
    return keys && grants.map((grant, at) => ({ grant, key: keys[at], atMs }));
  }

  /** @returns why the connection cannot be used yet, if it cannot. */
  screen(server: Server, locks: readonly GrantReading[], nowMs: number): string | undefined {
    if (this.#grants.isAnyLost(locks)) this.#history.noteMissingLock(server);
    this.#loadedAtMs ??= nowMs;
    const isEarly = nowMs < this.#loadedAtMs + WITNESS_LEAD_MS && isDurableGuard(server.guard ?? "");
    return isEarly && !this.#history.isSuspected(server) ? "it has only just loaded its data" : undefined;
  }
}
