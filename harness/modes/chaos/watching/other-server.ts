/**
 * Notices a service that probably locks on the user's own Redis, so that the run can stop early.
 *
 * Such a service reports critical sections, and sends the lab's servers no command. But so does a service that has no
 * lock, or keeps it in files. Those must run on, because their sections may yet overlap. So the lab also looks for a
 * connection to another Redis server. That server may hold only the service's data. So the run also goes on while
 * sections end, and the server's statistics show that nobody takes or releases a lock there.
 */
import type { LiveCluster } from "../../../execution/backends/real/live/live-cluster.ts";
import { infoOf, isRedisServer } from "../../../execution/infra/resp/is-redis.ts";
import { peersOf } from "../../../execution/infra/tcp-peers.ts";
import type { Instances } from "./instances.ts";

/** The other Redis may hold only the data of a service without a lock. Its instances get this long to overlap. */
const TOGETHER_MS = 3000;
/** The longest wait for an instance that has not entered a section. */
const WAIT_MAX_MS = 10_000;
const LOOK_EVERY_MS = 100;
const PEERS_MAX = 64;
const INFO_EVERY_MS = 500;
/** The counts in INFO of which a lock changes at least one. INFO does not tell SET from SET NX, but it counts expiries. */
const LOCK_COUNTS =
  /^cmdstat_\w*(del|unlink|rem|pop|nx|getset|decr|expire|eval|fcall|exec)\w*:calls=\d+|^expired_keys:\d+|expires=[1-9]\d*/gm;

export class OtherServer {
  /** `host:port`, once the lab has found a server that may have the lock. */
  address: string | undefined;
  readonly #instances: Instances;
  readonly #ours: readonly string[];
  readonly #asked = new Set<string>();
  /** The first `LOCK_COUNTS` of each Redis server. */
  readonly #counts = new Map<string, string | undefined>();
  #infoAtMs = 0;
  #stopAtMs = performance.now() + WAIT_MAX_MS;
  // The lab may read an enter line just before it sees the command that took the lock.
  #lookAtMs = performance.now() + TOGETHER_MS / 3;

  constructor(cluster: LiveCluster, instances: Instances) {
    this.#instances = instances;
    this.#ours = cluster.instances.flatMap((id) => {
      const env = cluster.env(id);
      return [
        `127.0.0.1:${env["PORT"]}`,
        ...(Object.values(env)
          .join()
          .match(/127\.0\.0\.1:\d+/g) ?? []),
      ];
    });
  }

  /** Call it often, while no instance has reached the lab's servers. */
  shouldStop(): boolean {
    const nowMs = performance.now();
    if (this.#instances.logs.every(({ sections, openSections }) => sections.length + openSections.length > 0))
      this.#stopAtMs = Math.min(this.#stopAtMs, nowMs + TOGETHER_MS);
    if (this.address === undefined && nowMs >= this.#lookAtMs) this.#look();
    if (this.address === undefined && nowMs >= this.#infoAtMs) {
      this.#infoAtMs = nowMs + INFO_EVERY_MS;
      for (const peer of this.#counts.keys()) void this.#compareCounts(peer);
    }
    return this.address !== undefined && nowMs >= this.#stopAtMs;
  }

  async #compareCounts(peer: string): Promise<void> {
    const info = await infoOf(peer);
    const counts = (info.match(LOCK_COUNTS) ?? []).toSorted().join();
    const first = this.#counts.get(peer) ?? counts;
    this.#counts.set(peer, first);
    // One long hold changes no count.
    const isHeld =
      performance.now() >= this.#stopAtMs &&
      this.#instances.logs.every(({ sections }) => sections.length === 0);
    if (!info.includes("cmdstat_") || counts !== first || isHeld) this.address ??= peer;
  }

  #look(): void {
    const startMs = performance.now();
    for (const peer of this.#instances.pids().flatMap(peersOf)) {
      if (this.#ours.includes(peer) || this.#asked.has(peer) || this.#asked.size >= PEERS_MAX) continue;
      this.#asked.add(peer);
      void isRedisServer(peer).then((isRedis) => isRedis && this.#counts.set(peer, undefined));
    }
    // The lab reads no lines during a look, so looks get only a small share of the time.
    this.#lookAtMs = startMs + Math.max(LOOK_EVERY_MS, 20 * (performance.now() - startMs));
  }
}
