/** The facts that a client reads from a server, and which guards it accepts and writes there. */
import type { GuardTerms } from "../../ports/command.ts";
import type { Replication } from "../setups/replicas/replication.ts";
import { type Durability, quarantineMsOf, recordFromText, recordText, UNREPORTED } from "./guard-record.ts";

/** The only `maxmemory-policy` under which a server evicts no lock. */
export const SAFE_EVICTION_POLICY = "noeviction";

/** The result of one handshake. A field that the server does not report is `undefined`. */
export interface Server {
  /** Changes with every server start. */
  readonly runId: string | undefined;
  /** The `run_id`, or a connection label if there is none. */
  readonly identity: string;
  /** The database and the key prefix. Two nodes may share a process if these differ. */
  readonly keySpace: string;
  /** The text of the guard key during the handshake. */
  readonly guard?: string | undefined;
  /** The ACL error for the guard's keys, if any. */
  readonly whyNoGuardKeys: string | undefined;
  /** `durable` if the server's settings were verified. Such a connection leaves a durable guard as it is. */
  readonly durability: Durability;
  /** The client has the `durable` option. */
  readonly isDeclaredDurable: boolean;
  /** Its `maxmemory-policy` let it evict during the handshake. */
  readonly mayEvict?: boolean;
  /** The process has run for at least this long, by its own clock. */
  readonly uptimeMs?: number | undefined;
  readonly replication: Replication;
}

/** The part of a server that its guard names. */
export type GuardHolder = Pick<Server, "runId" | "durability"> & Partial<Pick<Server, "isDeclaredDurable">>;

/** Whether the guard lets its node vote right after a restart. */
export function isDurableGuard(guard: string): boolean {
  return recordFromText(guard)?.durability === "durable";
}

/** The guard that a vote on this server expects. */
export function expectedGuard(terms: GuardTerms, { runId = UNREPORTED, durability }: GuardHolder): string {
  return recordText({ runId, durability, terms });
}

/**
 * The guard to write. Only the operator can vouch that a server never starts from a backup. A client without the
 * `durable` option therefore keeps a durable guard, but never creates one.
 */
export function guardToWrite(terms: GuardTerms, server: GuardHolder, replaced = ""): string {
  const mayBeDurable = server.isDeclaredDurable === true || isDurableGuard(replaced);
  return expectedGuard(terms, {
    runId: server.runId,
    durability: mayBeDurable ? server.durability : "volatile",
  });
}

/** The guards under which this client accepts a vote. A durable server may also have a volatile guard. */
export function acceptedGuards(terms: GuardTerms, server: GuardHolder): readonly string[] {
  const raised = { membership: terms.membership, longestLifetimeMs: quarantineMsOf(terms) };
  const volatile = { runId: server.runId, durability: "volatile" } as const;
  const guards = [terms, raised].flatMap((each) => [
    expectedGuard(each, server),
    expectedGuard(each, volatile),
  ]);
  return [...new Set(guards)];
}
