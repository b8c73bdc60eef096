/**
 * The servers that one client has met at a node's address, and what they suggest about lost keys.
 *
 * Suppose the address leads to M, then to R, then to M again. M still has a valid guard, but lacks every lock that R
 * granted in between. Only a client that has met both can tell, so that client must quarantine M.
 *
 * A client may return hours later, and would then stop a healthy fleet. A suspicion therefore lapses, but only on proof
 * that no valid lock was lost:
 *
 * | Suspicion | Proof |
 * |---|---|
 * | R served the address | R was a read-only replica, and M was back before R could have served a quarantine |
 * | R served the address | M copied R and was then promoted, which has a quarantine of its own, and R has just been seen as a replica |
 * | A durable server follows one without an AOF, and may have loaded an old file | It has run for one maximum TTL |
 * | A durable server lacks a lock that it granted | None |
 *
 * With `heldLocks: "keep"`, R can extend a lock as soon as it is promoted. The first two proofs then hold only once M has
 * been back for one maximum TTL.
 */
import type { GuardTerms } from "../../ports/command.ts";
import { quarantineMsOf, recordFromText } from "../guard/guard-record.ts";
import type { Server } from "../guard/server.ts";
import type { Replication } from "./replicas/replication.ts";
import { isDurableNode } from "./durable/durable-grants.ts";

/** What the client knows of one server. Times are on its monotonic clock. */
interface Visit {
  readonly server: Server;
  /** The server was still answering at this time. */
  heardAtMs: number;
  /** The start of the quarantine that a client without the server-side guard keeps by itself. */
  seenAtMs: number;
  /** The server may lack keys that were granted before this time: `NEVER` if none, `UNKNOWN` without a bound. */
  lostBeforeMs: number;
  /** The stream of writes that it had when it was last seen to take writes, and the offsets at which it was seen. */
  asMaster: { readonly id: string | undefined; readonly first: number; readonly last: number } | undefined;
  /** When it was seen as a read-only replica, unless it has been seen to take writes since. */
  replicaAtMs: number;
  /** The address has led to read-only replicas. Whether that was too long depends on the maximum TTL. */
  glimpse: { readonly awayMs: number; readonly backAtMs: number } | undefined;
}

const NEVER = -Infinity;
const UNKNOWN = Infinity;
/** A server that is dropped beyond this limit counts as new again. */
const VISITS_MAX = 100;
/** The largest `driftFactor`, for terms that name none. */
const DRIFT_FACTOR_MAX = 0.5;

/** The history of one node's address. */
export class ServerHistory {
  /** The latest last. A server is listed once as a read-only replica, and once as anything else. */
  #visits: Visit[] = [];
  /** The latest server that was suspected. A further restart repairs no loss. */
  #suspect: Visit | undefined;
  /** The latest server with a `run_id`, if it was not durable. */
  #notDurable: Visit | undefined;

  /** Call for each handshake. */
  meet(server: Server, nowMs: number): void {
    const earlier = this.#visitOf(server);
    const { heardAtMs = NEVER, seenAtMs = nowMs, lostBeforeMs = NEVER, glimpse } = earlier ?? {};
    const visit: Visit = {
      server,
      heardAtMs,
      seenAtMs,
      lostBeforeMs,
      glimpse,
      asMaster: undefined,
      replicaAtMs: NEVER,
    };
    noteRole(visit, server.replication, nowMs);
    if (earlier !== undefined)
      this.#judgeReturn(visit, this.#visits.slice(this.#visits.indexOf(earlier) + 1), nowMs);
    if (isDurableNode(server)) this.#judgeDisk(visit, nowMs);
    if (server.runId !== undefined) this.#notDurable = server.durability === "durable" ? undefined : visit;
    if (visit.lostBeforeMs !== NEVER) this.#suspect = visit;
    const isRepeated = ({ server: other }: Visit): boolean =>
      other.identity === server.identity && other.replication.isReadOnly === server.replication.isReadOnly;
    this.#visits = [...this.#visits.filter((one) => !isRepeated(one)), visit].slice(-VISITS_MAX);
  }

  /** Drops a provisional identity, so that it does not count as another server. */
  forget({ identity }: Server): void {
    this.#visits = this.#visits.filter(({ server }) => server.identity !== identity);
  }

  /** @param atMs when a command that the server has answered was sent. */
  noteHeard(server: Server, atMs: number): void {
    const visit = this.#visitOf(server);
    if (visit === undefined) return;
    visit.heardAtMs = atMs;
    // The client may have been paused before it read the handshake's answers.
    visit.replicaAtMs = Math.min(visit.replicaAtMs, atMs);
  }

  /** Call for each reading of the replication state: a server's role can change under an open connection. */
  noteReplication(runId: string, replication: Replication, askedAtMs: number): void {
    const visit = this.#visitOf({ identity: runId });
    if (visit !== undefined) noteRole(visit, replication, askedAtMs);
  }

  noteMissingLock(server: Server): void {
    this.#suspect = this.#visitOf(server);
    if (this.#suspect !== undefined) this.#suspect.lostBeforeMs = UNKNOWN;
  }

  /** The server's quarantine has started, or this client has waited it out. */
  noteQuarantined(server: Server): void {
    const visit = this.#visitOf(server);
    if (visit !== undefined) visit.lostBeforeMs = NEVER;
  }

  /** The user vouches that no lock is live. */
  trust(server: Server): void {
    const visit = this.#visitOf(server);
    if (visit !== undefined) visit.seenAtMs = NEVER;
  }

  /** Whether the server is suspected of a loss that may not have lapsed. This needs no maximum TTL. */
  isSuspected(server: Server): boolean {
    return this.#visitOf(server)?.lostBeforeMs === UNKNOWN;
  }

  /** Whether the server may lack a lock that is still valid, although its guard may look fine. */
  hasLostKeys(server: Server, terms: GuardTerms, nowMs: number): boolean {
    const lostBeforeMs = this.#judged(server, terms)?.lostBeforeMs ?? NEVER;
    return nowMs < lostBeforeMs + quarantineMsOf(terms);
  }

  /** The rest of the quarantine that a client without the server-side guard keeps from its first sight of a server. */
  quarantineLeftMs(server: Server, terms: GuardTerms, nowMs: number): number {
    const seenAtMs = this.#judged(server, terms)?.seenAtMs ?? nowMs;
    return Math.max(0, seenAtMs + quarantineMsOf(terms) - nowMs);
  }

  #visitOf({ identity }: Pick<Server, "identity">): Visit | undefined {
    const latest = this.#visits.at(-1);
    if (latest?.server.identity === identity) return latest;
    return this.#visits.findLast(({ server }) => server.identity === identity);
  }

  /** @param others the servers that the address has led to since this one. */
  #judgeReturn(visit: Visit, others: readonly Visit[], nowMs: number): void {
    if (others.length === 0) return;
    const master = others.findLast(({ asMaster }) => asMaster !== undefined);
    // From this time on, another server would have needed a promotion and a quarantine to grant a lock.
    let safeAtMs = visit.heardAtMs;
    if (master !== undefined) {
      const sightings = others.filter(({ server }) => server.identity === master.server.identity);
      const demotedAtMs = sightings.at(-1)?.replicaAtMs ?? NEVER;
      safeAtMs = wasPromotedAfter(visit.server, master) ? demotedAtMs : NEVER;
    }
    if (master !== undefined || safeAtMs === NEVER) visit.seenAtMs = nowMs;
    if (safeAtMs === NEVER) visit.lostBeforeMs = UNKNOWN;
    else visit.glimpse = { awayMs: Math.max(nowMs - safeAtMs, visit.glimpse?.awayMs ?? 0), backAtMs: nowMs };
  }

  /** A replica can grant a lock only after a promotion and a quarantine, which a fast clock may shorten. */
  #judged(server: Server, terms: GuardTerms): Visit | undefined {
    const visit = this.#visitOf(server);
    if (visit?.glimpse === undefined) return visit;
    const { awayMs, backAtMs } = visit.glimpse;
    visit.glimpse = undefined;
    const wasBrief = awayMs < terms.longestLifetimeMs * (1 - (terms.driftFactor ?? DRIFT_FACTOR_MAX));
    if (wasBrief && terms.keepsHeldLocks !== true) return visit;
    visit.lostBeforeMs = wasBrief ? Math.max(visit.lostBeforeMs, backAtMs) : UNKNOWN;
    visit.seenAtMs = Math.max(visit.seenAtMs, backAtMs);
    this.#suspect = visit;
    return visit;
  }

  /** The AOF that a durable server has loaded may be older than the last process, if that process wrote none. */
  #judgeDisk(visit: Visit, nowMs: number): void {
    const { identity } = visit.server;
    if (this.#suspect?.server.identity !== identity)
      visit.lostBeforeMs = Math.max(visit.lostBeforeMs, this.#suspect?.lostBeforeMs ?? NEVER);
    const before = this.#notDurable;
    if (before === undefined || before.server.identity === identity) return;
    visit.lostBeforeMs = Math.max(visit.lostBeforeMs, startedByMs(visit.server, before, nowMs));
  }
}

function noteRole(
  visit: Visit,
  { id, offset = Infinity, isReplica, isReadOnly }: Replication,
  atMs: number,
): void {
  visit.replicaAtMs = isReadOnly ? atMs : NEVER;
  if (isReadOnly) return;
  const known = visit.asMaster?.id === id ? visit.asMaster : undefined;
  // A writable replica keeps its own writes out of every stream.
  visit.asMaster = { id: isReplica ? undefined : id, first: known?.first ?? offset, last: offset };
}

/**
 * Whether `server` was promoted after the client had last seen the other one as a master. It was, if it has copied all
 * that the client saw there, and more than it saw at first. The ID alone could be left from an earlier failover.
 */
function wasPromotedAfter({ replication: { promotedFrom } }: Server, { asMaster }: Visit): boolean {
  if (promotedFrom === undefined || promotedFrom.id !== asMaster?.id) return false;
  return promotedFrom.offset > asMaster.first && promotedFrom.offset >= asMaster.last;
}

/**
 * The latest time at which the process can have started. Uptime follows the wall clock (S62), so it is not believed if
 * it reaches back to when the previous process still answered. It never excuses a guard of another process.
 */
function startedByMs({ uptimeMs, guard = "", runId }: Server, previous: Visit, nowMs: number): number {
  if (uptimeMs === undefined || recordFromText(guard)?.runId !== runId) return UNKNOWN;
  return nowMs - uptimeMs > previous.heardAtMs ? nowMs - uptimeMs : UNKNOWN;
}
