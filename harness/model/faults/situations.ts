/**
 * A *situation* is what a reader would say that the lock went through. One kind of fault can be two
 * situations. A pause of 50 ms and a pause past the TTL are both `pause-worker`, but a lock survives only the first.
 */
interface SituationEntry {
  readonly words: string;
  /** Its name in the table of faults, in at most 22 characters. */
  readonly row: string;
  /** The situation whose row may stand for this one too. */
  readonly family?: string;
  /**
   * What it can defeat in a correct lock. `holder`: the holder goes on after its lease. `lease`: the servers forget a
   * lease that is still running.
   */
  readonly defeats?: "holder" | "lease";
  /** If it lasts for a TTL, it keeps a lock from renewing itself. */
  readonly stopsRenewal?: true;
  /** A summary says so if it was not tested. */
  readonly isMain?: true;
}

/** In the order in which a summary lists them. */
const TABLE = {
  "slow-link": { words: "slow links", row: "Redis is slow", stopsRenewal: true, isMain: true },
  "cut-link": { words: "cut links", row: "Connection is cut", stopsRenewal: true, isMain: true },
  errors: { words: "errors from Redis", row: "Redis returns errors", stopsRenewal: true, isMain: true },
  "server-crash": { words: "server crashes", row: "Redis is down", stopsRenewal: true, isMain: true },
  "worker-crash": { words: "killed holders", row: "Holder is killed", isMain: true },
  "short-pause": { words: "short pauses", row: "Short pause", family: "long-pause" },
  "long-pause": { words: "pauses past the TTL", row: "Long pause", defeats: "holder", isMain: true },
  "idle-pause": {
    words: "long pauses outside the critical section",
    row: "Pause between holds",
    family: "long-pause",
  },
  "failed-job": { words: "async jobs that throw", row: "Job throws" },
  "sudden-throw": { words: "jobs that throw synchronously", row: "Job throws at once", family: "failed-job" },
  "empty-restart": {
    words: "restarts that lose keys",
    row: "Redis restarts empty",
    defeats: "lease",
    isMain: true,
  },
  failover: { words: "failovers", row: "Failover", defeats: "lease", isMain: true },
  "clock-jump": {
    words: "server clocks that jump ahead",
    row: "Server clock jumps",
    defeats: "lease",
    isMain: true,
  },
  drift: { words: "small clock drift", row: "Small clock drift" },
  stall: { words: "stalled servers", row: "Redis stalls", family: "slow-link", stopsRenewal: true },
  "lost-key": { words: "deleted or evicted keys", row: "Key is deleted", defeats: "lease" },
  "spare-key": {
    words: "the loss of too few keys to free the lock",
    row: "Minority loses the key",
    family: "server-crash",
  },
  "fast-clock": { words: "large clock drift", row: "Large clock drift", defeats: "lease" },
  "slow-write": { words: "delayed writes", row: "Write is delayed", family: "long-pause", defeats: "holder" },
  "lossy-link": { words: "lost packets", row: "Packets are lost", family: "slow-link", stopsRenewal: true },
  "reset-link": { words: "reset connections", row: "Connection is reset", family: "cut-link" },
  "clock-back": { words: "server clocks set back", row: "Clock is set back", family: "drift" },
  "client-clock": { words: "client clocks that jump", row: "Client clock jumps", defeats: "lease" },
  suspension: { words: "suspended machines", row: "Machine is suspended", defeats: "lease" },
  "replaced-server": { words: "replaced servers", row: "Server is replaced", defeats: "lease" },
  "lost-scripts": { words: "flushed scripts", row: "Scripts are flushed" },
  "lost-counter": {
    words: "a token counter that goes back",
    row: "Token counter is lost",
    defeats: "holder",
  },
} as const satisfies Readonly<Record<string, SituationEntry>>;

export type Situation = keyof typeof TABLE;
export const SITUATIONS: Readonly<Record<Situation, SituationEntry>> = TABLE;
export const SITUATION_NAMES = Object.keys(TABLE).filter((name): name is Situation => name in TABLE);
