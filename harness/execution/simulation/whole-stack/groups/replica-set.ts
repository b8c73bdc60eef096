/**
 * The roles and replication streams of a node's servers, as `INFO replication` shows them. The first two servers can
 * swap roles. Further replicas are never promoted, so they have no data and only appear in their master's list.
 */
import { SECOND_MS } from "../../../../model/time-units.ts";
import type { SimulatedNode } from "../../redis/simulated-node.ts";

const ID_LENGTH = 40;

/** One server's place in replication. */
export interface Peer {
  readonly host: string;
  readonly port: number;
  readonly data?: Pick<SimulatedNode, "isUp" | "errors" | "load" | "storedKeys">;
  /** The master that it copies; `undefined` for a master. */
  master: Peer | undefined;
  id: string;
  offset: number;
  promotedFrom: { readonly id: string; readonly offset: number } | undefined;
  /** It has had a replica, or has been one. */
  hasBacklog: boolean;
  /** Set while its link to that master is cut. The master keeps it in its list, with a growing `lag`. */
  cut: { readonly from: Peer; readonly atMs: number } | undefined;
}

export class ReplicaSet {
  readonly #peers: Peer[] = [];
  readonly #nowMs: () => number;
  #idCount = 0;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Adds a master without replicas. */
  add(server: Pick<Peer, "host" | "port" | "data">): Peer {
    const fresh = { master: undefined, promotedFrom: undefined, cut: undefined, hasBacklog: false };
    const peer: Peer = { ...server, ...fresh, id: this.#nextId(), offset: 0 };
    this.#peers.push(peer);
    return peer;
  }

  /** REPLICAOF. The server becomes read-only, and takes the master's data. */
  follow(replica: Peer, master: Peer): void {
    Object.assign(replica, { master, promotedFrom: undefined, hasBacklog: true });
    master.hasBacklog = true;
    replica.data?.errors.add("READONLY");
    this.replicate();
  }

  /** REPLICAOF NO ONE, which does nothing on a master. */
  promote(peer: Peer): void {
    if (peer.master === undefined) return;
    const promotedFrom = { id: peer.id, offset: peer.offset };
    Object.assign(peer, { master: undefined, promotedFrom, id: this.#nextId() });
    peer.data?.errors.delete("READONLY");
  }

  /** The process has started again, in the role that it had. */
  restart(peer: Peer): void {
    Object.assign(peer, { promotedFrom: undefined, id: this.#nextId(), offset: 0 });
    if (peer.master === undefined) this.replicate();
    else this.follow(peer, peer.master);
  }

  hold(replica: Peer, isHeld: boolean): void {
    const { master: from } = replica;
    replica.cut = isHeld && from !== undefined ? { from, atMs: this.#nowMs() } : undefined;
    this.replicate();
  }

  /** Brings every replica up to date that reaches its master. Call after each change of a master's data. */
  replicate(): void {
    for (const replica of this.#peers) {
      const { master, data } = replica;
      if (master?.data?.isUp !== true || data?.isUp === false || replica.cut !== undefined) continue;
      if (replica.id === master.id && replica.offset === master.offset) continue;
      Object.assign(replica, { id: master.id, offset: master.offset });
      data?.load(master.data.storedKeys());
    }
  }

  info(peer: Peer): readonly string[] {
    const { master, id, offset, promotedFrom, hasBacklog } = peer;
    const listed = this.#peers.filter(({ cut, master: own, data }) =>
      cut === undefined ? own === peer && data?.isUp !== false : cut.from === peer && master === undefined,
    );
    return [
      ...(master === undefined ? ["role:master"] : ["role:slave", "slave_read_only:1"]),
      `connected_slaves:${listed.length}`,
      ...listed.map((replica, index) => `slave${index}:${this.#describe(replica)}`),
      `master_replid:${id}`,
      `master_replid2:${promotedFrom?.id ?? "0".repeat(ID_LENGTH)}`,
      `master_repl_offset:${offset}`,
      `second_repl_offset:${promotedFrom === undefined ? -1 : promotedFrom.offset + 1}`,
      `repl_backlog_active:${Number(hasBacklog)}`,
    ];
  }

  /** A replica acknowledges once a second. Its `lag` is the difference of two clock readings in whole seconds. */
  #describe({ host, port, offset, cut }: Peer): string {
    const secondOf = (ms: number): number => Math.floor(ms / SECOND_MS);
    const phaseMs = (port * 337) % SECOND_MS;
    const lag = secondOf(this.#nowMs()) - secondOf((cut?.atMs ?? this.#nowMs()) - phaseMs);
    return `ip=${host},port=${port},state=online,offset=${offset},lag=${lag}`;
  }

  #nextId(): string {
    return String(++this.#idCount).padStart(ID_LENGTH, "f");
  }
}
