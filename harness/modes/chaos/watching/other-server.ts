/**
 * Notices a Redis server that the service uses, and that is not the lab's. Until the first lock appears, the lab looks at
 * the service's connections, and names each peer at once. A PING can crash a server that is no Redis, so the lab sends
 * one only if the service seems to lock elsewhere, or at the timeout.
 *
 * A service that locks there reports critical sections, and sends the lab's servers no command. The lab stops it early.
 * But a service without a lock may keep only its cache there. It must run on, because its sections may yet overlap.
 * The server's statistics tell the two apart (lock-counts.ts).
 */
import type { LiveCluster } from "../../../execution/backends/real/live/live-cluster.ts";
import { infoOf, isRedisServer } from "../../../execution/infra/resp/is-redis.ts";
import { peersOf } from "../../../execution/infra/tcp-peers.ts";
import { WARNING } from "../../../model/warning.ts";
import { otherServerText, unknownPeerText } from "../judging/coverage.ts";
import type { Instances } from "./instances.ts";
import { mayLockThere } from "./lock-counts.ts";

/** The other Redis may hold only the data of a service without a lock. Its instances get this long to overlap. */
const TOGETHER_MS = 3000;
/** The longest wait for an instance that has not entered a section. */
const WAIT_MAX_MS = 10_000;
const LOOK_EVERY_MS = 100;
const PEERS_MAX = 64;
const INFO_EVERY_MS = 500;
/** Most services have locked by then, and the lab has seen the command behind a first enter line. */
const FIRST_LOOK_MS = 1000;

export class OtherServer {
  /** `host:port` of each Redis server that the lab has found. */
  readonly addresses: string[] = [];
  readonly #cluster: LiveCluster;
  readonly #instances: Instances;
  readonly #say: (line: string) => void;
  /** Each peer outside the lab, with its PING once that is sent. */
  readonly #peers = new Map<string, Promise<void> | undefined>();
  /** Each server's first reply to INFO, and the number of sections that had ended by then. */
  readonly #first = new Map<string, { readonly info: string; readonly endedCount: number }>();
  #mayHaveLock = false;
  #infoAtMs = 0;
  #probeAtMs = Infinity;
  #stopAtMs = Infinity;
  #lookAtMs = performance.now() + FIRST_LOOK_MS;

  constructor(cluster: LiveCluster, instances: Instances, say: (line: string) => void) {
    this.#cluster = cluster;
    this.#instances = instances;
    this.#say = say;
  }

  /** Call it often, while the service reports sections and no instance has reached the lab's servers. */
  shouldStop(): boolean {
    const nowMs = performance.now();
    this.#probeAtMs = Math.min(this.#probeAtMs, nowMs + FIRST_LOOK_MS);
    if (nowMs >= this.#probeAtMs) void this.probe();
    const haveAllEntered = this.#instances.logs.every(
      (log) => log.sections.length + log.openSections.length > 0,
    );
    this.#stopAtMs = Math.min(this.#stopAtMs, nowMs + (haveAllEntered ? TOGETHER_MS : WAIT_MAX_MS));
    if (nowMs >= this.#infoAtMs) {
      this.#infoAtMs = nowMs + INFO_EVERY_MS;
      for (const peer of this.addresses) void this.#compareCounts(peer);
    }
    return this.#mayHaveLock;
  }

  /** The peers that have had no PING. */
  unknownPeers(): readonly string[] {
    return [...this.#peers.keys()].filter((peer) => this.#peers.get(peer) === undefined);
  }

  /** Asks each peer once whether it is Redis. */
  async probe(): Promise<void> {
    for (const peer of this.unknownPeers()) this.#peers.set(peer, this.#ask(peer));
    for (const answer of this.#peers.values()) await answer;
  }

  async #ask(peer: string): Promise<void> {
    if (!(await isRedisServer(peer))) return;
    this.addresses.push(peer);
    this.#say(`${WARNING} ${otherServerText([peer])}`);
  }

  async #compareCounts(peer: string): Promise<void> {
    const info = await infoOf(peer);
    const endedCount = this.#instances.logs.reduce((sum, { sections }) => sum + sections.length, 0);
    const first = this.#first.get(peer) ?? { info, endedCount };
    this.#first.set(peer, first);
    if (performance.now() < this.#stopAtMs) return;
    const period = { before: first.info, after: info, sectionCount: endedCount - first.endedCount };
    // One long hold changes no count.
    this.#mayHaveLock ||= endedCount === 0 || mayLockThere(period);
  }

  /** Call it often, until the first lock appears. It sends nothing. */
  look(): void {
    const startMs = performance.now();
    if (startMs < this.#lookAtMs) return;
    for (const peer of this.#instances.pids().flatMap(peersOf)) {
      if (this.#cluster.listensAt(peer) || this.#peers.has(peer) || this.#peers.size >= PEERS_MAX) continue;
      this.#peers.set(peer, undefined);
      this.#say(unknownPeerText([peer]));
    }
    // The lab reads no lines during a look, so looks get only a small share of the time.
    this.#lookAtMs = startMs + Math.max(LOOK_EVERY_MS, 20 * (performance.now() - startMs));
  }
}
