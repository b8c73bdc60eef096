/**
 * The keys with a TTL that the nodes have now, and the lease of each. A lease alone does not show that: its key may have
 * been lost in a restart, or may have come back from a disk or a replica after its release.
 */
import type { NodeName } from "../../../model/history/event.ts";
import type { Commands } from "./commands.ts";
import { type KeyChange, type ServiceLease, serverOf } from "./leases.ts";

/** Each write of the key makes a new object. */
export interface StoredKey {
  readonly node: NodeName;
  readonly server: string;
  /** The name that the node uses. */
  readonly name: string;
  readonly database: number;
  readonly lease: ServiceLease;
  /** When the node last wrote or recovered it. */
  readonly sinceMs: number;
  readonly expiresMs: number;
}

export class StoredKeys {
  readonly #commands: Pick<Commands, "leases" | "keyEvents">;
  readonly #keys = new Map<string, StoredKey>();
  readonly #downMs = new Map<string, number>();
  #readCount = 0;

  constructor(commands: Pick<Commands, "leases" | "keyEvents">) {
    this.#commands = commands;
  }

  at(nowMs: number): readonly StoredKey[] {
    for (const event of this.#commands.keyEvents.slice(this.#readCount))
      if (event.kind === "key-set" || event.kind === "key-raised" || event.kind === "key-deleted")
        this.#read(event);
    this.#readCount = this.#commands.keyEvents.length;
    for (const key of this.#keys.values()) {
      const isLost = [key.node, key.server].some(
        (name) => key.sinceMs <= (this.#downMs.get(name) ?? -Infinity),
      );
      if (isLost || key.expiresMs <= nowMs) this.remove(key);
    }
    return [...this.#keys.values()];
  }

  /** The observer reports again each key that survives. */
  noteDown(down: Pick<KeyChange, "node" | "server" | "atMs">): void {
    this.#downMs.set(serverOf(down), down.atMs);
  }

  remove(key: StoredKey): void {
    if (this.#keys.get(placeOf(key)) === key) this.#keys.delete(placeOf(key));
  }

  #read(event: KeyChange): void {
    const { node, resource, value, database = 0, atMs, by } = event;
    const suffix = ` (database ${database})`;
    const place = {
      node,
      server: serverOf(event),
      database,
      name: resource.endsWith(suffix) ? resource.slice(0, -suffix.length) : resource,
    };
    this.#keys.delete(placeOf(place));
    if (event.kind === "key-deleted" || event.expiresInMs === null || by?.sender === "lab") return;
    // A guard key has no lease, so it is never listed.
    const lease = this.#commands.leases
      .withValue(resource, value)
      .findLast(({ votes }) => (votes.get(node) ?? Infinity) <= atMs);
    if (lease?.kind.mayBeLock === true)
      this.#keys.set(placeOf(place), { ...place, lease, sinceMs: atMs, expiresMs: atMs + event.expiresInMs });
  }
}

const placeOf = ({ server, database, name }: Pick<StoredKey, "server" | "database" | "name">): string =>
  `${server} ${database} ${name}`;
