/**
 * Counts what a team must change to get a lock. The HTML report bundles this file.
 *
 * For example, a team has its lock on one Redis. To turn on fsync is one change. Redlock needs other servers and another
 * client, which is two. Each change is work, and is priced as one server. Otherwise any saving would win, however small.
 */
import { type Candidate, CANDIDATES, isRedlock, OWN_LOCK } from "../candidates.ts";
import type { Parameters } from "../evaluation.ts";
import { isOnlyDatabase } from "../products.ts";
import { runningOf } from "./team-faults.ts";

/** These send SET NX to one primary, which any Redis client can do. */
const PLAIN_STRATEGIES = ["single", "replicated", "sentinel"];

/** A team without a lock has the same work with each, so that work is left out. */
export function hasLock(parameters: Parameters): boolean {
  return runningOf(parameters).length > 0;
}

/** How many of the servers, their persistence and the client must change. A transaction takes no lock to compare. */
export function changesOf(lock: Candidate, parameters: Parameters): number {
  if (!hasLock(parameters) || lock.design === "database") return 0;
  const changesServers = !runningOf(parameters).some((running) => hasServersOf(lock, running));
  const fromEach = presentLocks(parameters).map((present) => {
    const changesPersistence = syncsEachWrite(lock) && !syncsEachWrite(present);
    const isOtherClient = lock.name !== OWN_LOCK && clientOf(lock) !== clientOf(present);
    const changesClient = isOtherClient || parameters.changesTtl === true;
    return Number(changesPersistence) + Number(changesClient);
  });
  return Number(changesServers) + Math.min(...fromEach);
}

/**
 * A team that names Redlock has its lock there. One that names Redis and PostgreSQL has it on Redis. With PostgreSQL
 * alone, that must hold the lock.
 */
export function presentLocks(parameters: Parameters): readonly Candidate[] {
  const redlocks = runningOf(parameters).filter(({ name }) => isRedlock(name));
  if (redlocks.length > 0) return redlocks;
  const locks = runningOf(parameters).filter(
    (running) => running.design !== "database" && !isOnlyDatabase(running, parameters),
  );
  return locks.length > 0 ? locks : CANDIDATES.filter(({ name }) => name === "postgres-advisory");
}

function hasServersOf(lock: Candidate, running: Candidate): boolean {
  if (lock.system !== running.system) return false;
  // An advisory lock is a client of the primary, whatever standbys that has.
  return lock.system === "postgres" || (lock.design === running.design && lock.servers === running.servers);
}

function syncsEachWrite({ settings }: Candidate): boolean {
  return settings.persistence === "aof-always";
}

function clientOf({ strategy, failsOpen }: Candidate): string {
  if (failsOpen === true) return "fail-open";
  return PLAIN_STRATEGIES.includes(strategy) ? "plain" : strategy;
}
