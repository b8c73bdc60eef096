/** A way to lock five nodes, as the benchmark sees it: ours, a floor, or somebody else's. */

export interface Subject {
  /** Resolves with how it is given back; rejects when it is not granted. */
  acquire(resource: string, ttlMs: number): Promise<GiveBack>;
  /** Takes a lock and renews it after each third of its TTL. The result releases it, and says whether it was kept. */
  readonly hold?: (resource: string, ttlMs: number) => Promise<() => Promise<boolean>>;
  /** Runs the work under a lock that would be renewed. Absent if the library cannot renew. */
  readonly using?: (resource: string, ttlMs: number, work: Work) => Promise<unknown>;
  close(): unknown;
}

/** Some libraries pass no signal. */
type Work = (signal?: AbortSignal) => Promise<unknown>;

export type GiveBack = () => Promise<unknown>;

/** The master that Sentinels name, in the form that both ioredis and the coordinator accept. */
export interface SentinelGroup {
  readonly sentinels: readonly { readonly host: string; readonly port: number }[];
  readonly name: string;
  readonly natMap: Readonly<Record<string, { readonly host: string; readonly port: number }>>;
}

/** One attempt, or as many as it takes with pauses in between. */
export type Retry = false | { readonly delayMs: number; readonly jitterMs: number };

/** What nobody can beat who uses ioredis that way. */
export type FloorName = "raw" | "raw-corked" | "raw-batched";
/** The default configuration, the restart guard off, `fencing: true`, and tokens from `createRedisCounter`. */
export type OurName = "ours" | "ours-unguarded" | "ours-fenced" | "ours-counter";
export const PEER_NAMES = [
  "redlock-4",
  "redlock-5",
  "sesamecare",
  "redlock-universal",
  "redis-semaphore",
  "redis-kit",
] as const;

export type PeerName = (typeof PEER_NAMES)[number];
export type SubjectName = FloorName | OurName | "ours-acquire" | "drop-in" | PeerName;
