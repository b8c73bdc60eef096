/**
 * The client-side fallback. The guard needs scripts, access to its keys, and a `run_id`. Without one of them, each client
 * keeps the quarantine by itself, from its first sight of each server process. It cannot notice a flush.
 */
import type { GuardTerms, NodeReply } from "../../../ports/command.ts";
import { Future, start, type Steps } from "../../future.ts";
import type { Clearance } from "../../guard/ballot.ts";
import { quarantineMsOf, recordFromText } from "../../guard/guard-record.ts";
import { mismatchReply } from "../../configuration/mismatch.ts";
import type { Server } from "../../guard/server.ts";
import type { ServerHistory } from "../server-history.ts";
import type { SetupPort } from "../setup-port.ts";

const UNGUARDED: Clearance = { kind: "unguarded" };
const UNREAD: NodeReply = { kind: "unknown", cause: "redlock:guard could not be read", mayHaveRun: false };

/** The quarantine that one client keeps for one node. */
export class ClientGuard {
  /** The server has denied a script on this connection. */
  areScriptsDenied = false;
  readonly #port: SetupPort;
  readonly #history: ServerHistory;
  readonly #wantsScripts: boolean;
  /** The configuration last read from the guard key. */
  #storedTerms: GuardTerms | undefined;
  /** Until then, a lock taken under another node list may be valid. */
  #conflictEndsAtMs = -Infinity;

  constructor(port: SetupPort, history: ServerHistory, wantsScripts: boolean) {
    this.#port = port;
    this.#history = history;
    this.#wantsScripts = wantsScripts;
  }

  /** The connection is in use from now on, or its permissions have changed. */
  noteOpen(server: Server): void {
    this.areScriptsDenied = false;
    this.#storedTerms = recordFromText(server.guard ?? "")?.terms;
  }

  isNeededOn({ runId, whyNoGuardKeys }: Server): boolean {
    return (
      !this.#wantsScripts || this.areScriptsDenied || runId === undefined || whyNoGuardKeys !== undefined
    );
  }

  clear(server: Server, terms: GuardTerms, nowMs: number): Clearance {
    const found = this.#storedTerms;
    if (found !== undefined && found.membership !== terms.membership)
      return { kind: "withheld", reply: start(this.#judgeConflict(found, terms)) };
    const leftMs = Math.max(
      this.#history.quarantineLeftMs(server, terms, nowMs),
      this.#conflictEndsAtMs - nowMs,
    );
    return leftMs > 0
      ? withheld({ kind: "refused", reason: "quarantined", leftMs, guardedBy: "process" })
      : UNGUARDED;
  }

  /** The fallback does not read the quarantine key, so it waits by itself after a reconfiguration. */
  *#judgeConflict(found: GuardTerms, terms: GuardTerms): Steps<NodeReply> {
    let guard: string;
    try {
      guard = yield* this.#port.readGuardText();
    } catch {
      return UNREAD;
    }
    const leftMs = Math.max(found.longestLifetimeMs, quarantineMsOf(terms));
    this.#conflictEndsAtMs = Math.max(this.#conflictEndsAtMs, this.#port.nowMs() + leftMs);
    this.#storedTerms = recordFromText(guard)?.terms;
    const { membership } = this.#storedTerms ?? terms;
    return membership === terms.membership
      ? { kind: "refused", reason: "quarantined", leftMs }
      : mismatchReply(guard);
  }
}

/** The commands are not written, and each gets this reply. */
export function withheld(refusal: NodeReply): Clearance {
  const reply = new Future<NodeReply>();
  reply.resolve(refusal);
  return { kind: "withheld", reply };
}
