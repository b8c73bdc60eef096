/**
 * The locks that a durable node has granted to this client. An old AOF holds a valid guard, so only the absence of such
 * a lock shows that the node has lost writes.
 */
import type { GuardCommand, LockCommand } from "../../../ports/command.ts";
import type { NodeLook } from "../../../ports/node.ts";
import { isDurableGuard, type Server } from "../../guard/server.ts";

/** A key that the node must still have. */
export interface Grant {
  readonly resource: string;
  readonly value: string;
  /** The key lasts at least until this time. */
  readonly untilMs: number;
}

/** The key of a grant, as it was found after a reconnect. */
export interface GrantReading {
  readonly grant: Grant;
  readonly key: NodeLook | undefined;
  readonly atMs: number;
}

/** The oldest grant is dropped. A rollback loses the newest writes first. */
const GRANTS_MAX = 1000;
/** Leaves room for the node's clock, so that an expired key does not count as lost. */
const SHARE_OF_TTL = 0.95;

/** The live grants of one node, by resource. */
export class DurableGrants {
  readonly #grants = new Map<string, Grant>();
  /** Values whose keys another process may change. A reply that arrives after the transfer must not track them again. */
  readonly #transferred = new Set<string>();
  /** Keys whose latest command was a delete. A grant that waits for the server's facts may count after that delete's reply. */
  readonly #deleted = new Set<string>();

  /** Call when a command is written to a durable node. */
  noteWrite(command: LockCommand | GuardCommand): void {
    if (command.kind === "delete") addBounded(this.#deleted, keyOf(command));
    else if (command.kind === "acquire" || command.kind === "extend") this.#deleted.delete(keyOf(command));
  }

  /** Call when a command is written, and again with its reply or failure: a late grant can arrive in between. */
  forgetEnded(command: LockCommand | GuardCommand): void {
    if (this.#grants.size === 0 || (command.kind !== "delete" && command.kind !== "acquire")) return;
    const ended = command.kind === "delete" ? command.value : command.replaces;
    if (this.#grants.get(command.resource)?.value === ended) this.#grants.delete(command.resource);
  }

  noteGrant(command: LockCommand | GuardCommand, sentAtMs: number): void {
    if (command.kind !== "acquire" && command.kind !== "extend") return;
    const { resource, value, ttlMs } = command;
    if (this.#transferred.has(value)) return;
    if (this.#deleted.has(keyOf(command))) return;
    const known = this.#grants.get(resource);
    const untilMs = Math.max(sentAtMs + SHARE_OF_TTL * ttlMs, known?.value === value ? known.untilMs : 0);
    this.#grants.delete(resource);
    this.#grants.set(resource, { resource, value, untilMs });
    if (this.#grants.size <= GRANTS_MAX) return;
    const [oldest = ""] = this.#grants.keys();
    this.#grants.delete(oldest);
  }

  noteTransfer({ resource, value }: { readonly resource: string; readonly value: string }): void {
    if (this.#grants.get(resource)?.value === value) this.#grants.delete(resource);
    addBounded(this.#transferred, value);
  }

  liveAt(nowMs: number): readonly Grant[] {
    return [...this.#grants.values()].filter(({ untilMs }) => untilMs > nowMs);
  }

  /** Whether the node lacks a live grant, or its latest extension. A key that cannot be read counts as lost. */
  isAnyLost(readings: readonly GrantReading[]): boolean {
    return readings.some(({ grant, key, atMs }) => {
      if (this.#grants.get(grant.resource) !== grant) return false;
      const leftMs = key?.kind === "found" && key.value === grant.value ? (key.leftMs ?? Infinity) : 0;
      return leftMs < grant.untilMs - atMs;
    });
  }
}

function keyOf({ resource, value }: Pick<Grant, "resource" | "value">): string {
  return `${value} ${resource}`;
}

function addBounded(items: Set<string>, item: string): void {
  items.add(item);
  if (items.size <= GRANTS_MAX) return;
  const [oldest = ""] = items;
  items.delete(oldest);
}

/** Whether the server's settings were verified, and the client or the guard relies on them. */
export function isDurableNode({ durability, isDeclaredDurable, guard = "" }: Server): boolean {
  return durability === "durable" && (isDeclaredDurable || isDurableGuard(guard));
}
