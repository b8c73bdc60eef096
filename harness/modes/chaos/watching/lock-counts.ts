/**
 * Tells from two replies to INFO whether a service may lock on that server. INFO counts the calls of each command, but
 * does not tell SET from SET NX. A cache also sets keys with a TTL, so that alone means nothing. MONITOR would decide,
 * but it slows a server, and would show the lab all of the user's data.
 */

/** The commands whose reply can decide who gets a lock. */
const ACQUIRES = /^(?:set|getset|[sz]add|[lr]push|watch)$|nx$|incr|^eval|^fcall/;
/** INFO also counts the commands inside scripts. */
const RELEASES = /del$|^(?:delex|delifeq|unlink)$|rem$|pop|decr/;

interface Period {
  readonly before: string;
  readonly after: string;
  /** The critical sections that ended between the two replies. */
  readonly sectionCount: number;
}

export function mayLockThere({ before, after, sectionCount }: Period): boolean {
  // A server that needs a password or TLS shows nothing. The user's data matters more than a verdict.
  if (!after.includes("cmdstat_")) return true;
  const calls = (names: RegExp): number => callsIn(after, names) - callsIn(before, names);
  const growth = (field: string): number => numberIn(after, field) - numberIn(before, field);
  // A SET that changes nothing was refused. A save resets the count of changes.
  if (growth("rdb_last_save_time") === 0 && calls(/^set(?:nx)?$/) > growth("rdb_changes_since_last_save"))
    return true;
  // A lock is taken and released for each section. Half will do, because sections cross the ends of the period.
  return sectionCount > 0 && 2 * Math.min(calls(ACQUIRES), calls(RELEASES)) >= sectionCount;
}

function callsIn(info: string, names: RegExp): number {
  return [...info.matchAll(/^cmdstat_(\w+):calls=(\d+)/gm)]
    .filter(([, name = ""]) => names.test(name))
    .reduce((sum, [, , count]) => sum + Number(count), 0);
}

function numberIn(info: string, field: string): number {
  return Number(new RegExp(`^${field}:(\\d+)`, "m").exec(info)?.[1]);
}
