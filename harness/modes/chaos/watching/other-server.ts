/**
 * Notices a service that probably locks on the user's own Redis, so that the run can stop early.
 *
 * Such a service reports critical sections, and sends the lab's servers no command. But so does a service that has no
 * lock, or keeps it in files. Those must run on, because their sections may yet overlap. So the lab also looks for a
 * connection to another Redis server.
 */
import type { LiveCluster } from "../../../execution/backends/real/live/live-cluster.ts";
import { isRedisServer } from "../../../execution/infra/resp/is-redis.ts";
import { peersOf } from "../../../execution/infra/tcp-peers.ts";
import type { Instances } from "./instances.ts";

/** The other Redis may hold only the data of a service without a lock. Its instances get this long to overlap. */
const TOGETHER_MS = 3000;
/** The longest wait for an instance that has not entered a section. */
const WAIT_MAX_MS = 10_000;
const LOOK_EVERY_MS = 100;
const PEERS_MAX = 64;

export class OtherServer {
  /** `host:port`, once the lab has found one. */
  address: string | undefined;
  readonly #instances: Instances;
  readonly #ours: readonly string[];
  readonly #asked = new Set<string>();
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
    return this.address !== undefined && nowMs >= this.#stopAtMs;
  }

  #look(): void {
    const startMs = performance.now();
    for (const peer of this.#instances.pids().flatMap(peersOf)) {
      if (this.#ours.includes(peer) || this.#asked.has(peer) || this.#asked.size >= PEERS_MAX) continue;
      this.#asked.add(peer);
      void isRedisServer(peer).then((isRedis) => isRedis && (this.address ??= peer));
    }
    // The lab reads no lines during a look, so looks get only a small share of the time.
    this.#lookAtMs = startMs + Math.max(LOOK_EVERY_MS, 20 * (performance.now() - startMs));
  }
}
