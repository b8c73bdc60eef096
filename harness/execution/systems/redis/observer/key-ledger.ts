/**
 * A copy of a real node's keys, on which its commands are replayed. MONITOR shows what was requested, and keyspace
 * notifications show what took effect. Redis sends a command's notifications just before its MONITOR line.
 */
import { ChangeLog } from "../../../../evidence/traffic/change-log.ts";
import type { KeyEvent } from "../../../../evidence/commands/database.ts";
import { actOf, isReading, isWrite, replayWrite } from "../../../../evidence/commands/command-table.ts";
import { Database, type Keyholder } from "../../../../evidence/commands/database.ts";
import {
  foundKey,
  KeySpace,
  placeOf,
  type StoredKey,
  storedName,
} from "../../../../evidence/commands/key-space.ts";
import { STRING_COMMANDS } from "../../../../evidence/commands/string-commands.ts";
import type { NodeName, Sender } from "../../../../model/history/event.ts";
import { NS_PER_MS } from "../../../../model/time-units.ts";
import { type KeyScan, MEMBERS_MAX } from "./key-scan.ts";
import type { MonitorLine } from "../../../../evidence/traffic/monitor-line.ts";

/** How much later than its command a line may be stamped, which makes the copy of a key last longer. */
const STAMP_LAG_MS = 10;

export class KeyLedger {
  readonly #node: NodeName;
  readonly #isObserved: (key: string) => boolean;
  readonly #log = new ChangeLog();
  /** The keys that the node reports the next command to have changed, and whether it deleted them. */
  readonly #reported = new Map<string, boolean>();
  /** The keys that the node has reported as expired since the last line. */
  readonly #expired = new Map<string, StoredKey>();
  /** The keys that the replay of that command changed. */
  readonly #replayed = new Set<string>();
  readonly #keys = new KeySpace((name) => this.#replayed.add(name));
  /** A key lasts until the node reports its expiry, because a line's timestamp is later than its command. */
  readonly #view: Keyholder["keys"] = {
    find: (name) => this.#keys.stored(name),
    set: (name, key) => {
      if (this.#isWatched(name)) this.#keys.set(name, key);
    },
    remove: (name) => this.#keys.remove(name),
    entries: () => this.#keys.entries(),
  };

  constructor(options: { readonly node: NodeName; readonly isObserved: (key: string) => boolean }) {
    this.#node = options.node;
    this.#isObserved = options.isObserved;
  }

  /** Starts anew with the keys that a node was found to have. */
  restore({ keys, shownNs }: KeyScan): readonly KeyEvent[] {
    const observed = [...keys].filter(([name]) => this.#isWatched(name));
    this.#keys.replaceBy(new Map(observed));
    this.#reported.clear();
    this.#expired.clear();
    return observed.flatMap(([name, key]): readonly KeyEvent[] => {
      if (key.isUnknown === true) return [{ ...this.#unknown(name), ...placeOf(name) }];
      const found = foundKey(name, key, Number(shownNs) / NS_PER_MS);
      return key.collection === undefined
        ? [{ kind: "key-set", node: this.#node, ...found, cause: "recovered" }]
        : [];
    });
  }

  /** @param notice the name of a keyevent, such as `set`, `del` or `expired`. */
  notice(notice: string, key: string, database = 0): readonly KeyEvent[] {
    if (!this.#isObserved(key)) return [];
    const name = storedName(database, key);
    if (notice !== "expired" && notice !== "evicted") {
      this.#reported.set(name, /^(del|rename_from|move_from)$/.test(notice));
      return [];
    }
    const known = this.#keys.stored(name);
    this.#keys.remove(name);
    // Expiry has no event: when a key stops counting is the node's clock's business, not that of its removal.
    if (notice === "expired" && known !== undefined) this.#expired.set(name, known);
    if (notice === "expired" || known === undefined) return [];
    const place = { node: this.#node, ...placeOf(name) };
    return known.collection === undefined
      ? [{ kind: "key-deleted", ...place, value: known.label ?? known.value, cause: "evicted" }]
      : [{ kind: "key-changed", ...place, to: "members", added: [], removed: known.collection.items }];
  }

  /** Whether the line belongs to the running script or transaction. If not, call `finish` first. */
  continues({ client }: MonitorLine): boolean {
    return this.#log.continues(client);
  }

  /** Whether events are held back until the running script or transaction ends. */
  get isOpen(): boolean {
    return this.#log.isOpen;
  }

  /** The facts about the latest line that its key events share. */
  get running(): ChangeLog["running"] {
    return this.#log.running;
  }

  line(line: MonitorLine, sender: Sender): readonly KeyEvent[] {
    const { client, database, args } = line;
    this.#log.begin({ client, sender, database, args });
    this.#recallEndedEarly(line);
    this.#replayed.clear();
    this.#replay(line);
    const strays = this.#reconcile(line);
    this.#reported.clear();
    return [...strays, ...(this.isOpen ? [] : this.finish())];
  }

  /** Returns the events that were held back. Call it when the node has gone on to something else. */
  finish(): readonly KeyEvent[] {
    const events = this.#log.take().filter(({ resource }) => this.#isWatched(resource));
    return events.map((event) => ({ ...event, ...placeOf(event.resource) }));
  }

  /** Valkey reports a key as expired if a command ends it with a time in the past. That is a delete. */
  #recallEndedEarly({ args, database, shownNs }: MonitorLine): void {
    const name = storedName(database, args[1] ?? "");
    const key = this.#expired.get(name);
    if (
      key !== undefined &&
      actOf(args[0]) === "expire" &&
      key.expiresAtMs > Number(shownNs) / NS_PER_MS + STAMP_LAG_MS
    ) {
      this.#keys.set(name, key);
      this.#reported.set(name, true);
    }
    this.#expired.clear();
  }

  #replay({ args: [command = "", ...args], database, shownNs }: MonitorLine): void {
    const name = command.toLowerCase();
    if (!isWrite(name)) return;
    // Every observed node reports these writes, so one without a notification failed. A flush never has one.
    if (this.#reported.size === 0 && Object.hasOwn(STRING_COMMANDS, name) && actOf(name) !== "flush") return;
    const holder: Keyholder = {
      node: this.#node,
      keys: this.#view,
      log: this.#log,
      wallMs: Number(shownNs) / NS_PER_MS,
      decode: (key) => key,
      hasChanged: (key) => this.#reported.has(key) || !this.#isWatched(key),
    };
    // If only the replay fails, the notifications of the real command make its keys unknown.
    replayWrite(name, args, new Database(holder, database));
  }

  /**
   * Makes each key unknown whose change the replay did not reproduce, or that is too large to follow.
   * @returns the events of the changes that this line did not cause, such as a pop by a blocked client.
   */
  #reconcile({ args, shownNs }: MonitorLine): readonly KeyEvent[] {
    const strays: KeyEvent[] = [];
    for (const name of new Set([...this.#reported.keys(), ...this.#replayed])) {
      const key = this.#keys.stored(name);
      const isGone = this.#reported.get(name) ?? key === undefined;
      if (this.#replayed.has(name) && isGone === (key === undefined) && sizeOf(key) <= MEMBERS_MAX) continue;
      if (isGone) this.#keys.remove(name);
      else this.#keys.set(name, { value: key?.value ?? "", expiresAtMs: Infinity, isUnknown: true });
      // If a very short TTL runs out while its PEXPIRE runs, the node reports a delete. That is the replayed expiry.
      const isDue = key !== undefined && key.expiresAtMs <= Number(shownNs) / NS_PER_MS + STAMP_LAG_MS;
      if (isGone && isDue && this.#replayed.has(name) && actOf(args[0]) === "expire") continue;
      const place = placeOf(name);
      const isCause = args.includes(place.resource) && !isReading(actOf(args[0]));
      if (isCause) this.#log.record(this.#unknown(name));
      else strays.push({ ...this.#unknown(name), ...place });
    }
    return strays;
  }

  #unknown(resource: string): KeyEvent {
    return { kind: "key-changed", node: this.#node, resource, to: "unknown" };
  }

  #isWatched(name: string): boolean {
    return this.#isObserved(placeOf(name).resource);
  }
}

function sizeOf(key: StoredKey | undefined): number {
  return key?.fields?.size ?? key?.collection?.items.length ?? 0;
}
