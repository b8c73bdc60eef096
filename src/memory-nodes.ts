/** Nodes without servers, for tests of code that uses locks. */
import { nodeCountOf } from "./core/guard/guard-record.ts";
import { misuse } from "./errors.ts";
import {
  type AcquireCommand,
  type ExtendCommand,
  type LockCommand,
  FOREIGN,
  GRANTED,
  HELD,
  MISSING,
  type NodeReply,
  resourcesOf,
  type SentCommand,
} from "./ports/command.ts";
import type { LockNode, NodeLook } from "./ports/node.ts";
import { readWallMs, systemClock } from "./runtime/system.ts";

const COUNT_MAX = 26;
const CODE_OF_A = 65;

const STOPPED = "the test has stopped this node";

/** A node in memory, which a test can make fail. */
export interface MemoryNode extends LockNode {
  /** Takes the node down. It keeps its keys, which go on expiring. */
  stop(): void;
  /** Brings the node back. */
  start(): void;
  /** Deletes its keys. It has no quarantine, so it votes again at once. */
  loseKeys(): void;
}

/**
 * Creates in-memory nodes for tests. Coordinators that share them contend, and keys survive `close()`. Expiry follows
 * `process.hrtime`, which fake timers can control.
 * @param count 1 to 26; default 5.
 * @throws RedlockError `misuse` for another count.
 * @example
 * const redlock = new Redlock(createMemoryNodes(3));
 */
export function createMemoryNodes(count = 5): readonly MemoryNode[] {
  if (!Number.isInteger(count) || count < 1 || count > COUNT_MAX) {
    throw misuse(`createMemoryNodes takes a whole number of nodes from 1 to ${String(COUNT_MAX)}`);
  }
  return Array.from({ length: count }, (_, index) => new MapNode(String.fromCharCode(CODE_OF_A + index)));
}

/** A lock key in memory. */
export interface Key {
  readonly value: string;
  readonly expiresAtMs: number;
}

class MapNode implements MemoryNode {
  readonly name: string;
  readonly #keys = new Map<string, Key>();
  /** The counter of fencing tokens. */
  #count = 0;
  #isStopped = false;

  constructor(name: string) {
    this.name = name;
  }

  stop(): void {
    this.#isStopped = true;
  }

  start(): void {
    this.#isStopped = false;
  }

  loseKeys(): void {
    this.#keys.clear();
  }

  send(command: SentCommand, _untilMs: number, settle: (reply: NodeReply) => void): void {
    // `LockNode.send` must settle asynchronously.
    void Promise.resolve(this.#run(command)).then(settle);
  }

  look(resource: string): Promise<NodeLook> {
    if (this.#isStopped) return Promise.resolve({ kind: "unknown", node: this.name, cause: STOPPED });
    const key = liveKey(this.#keys, resource, systemClock.nowMs());
    if (key === undefined) return Promise.resolve({ kind: "missing", node: this.name });
    const leftMs = key.expiresAtMs - systemClock.nowMs();
    return Promise.resolve({ kind: "found", node: this.name, value: key.value, leftMs });
  }

  noteTransfer(): void {
    // It keeps no record of this client's grants.
  }

  /** Keeps the keys, which other coordinators may share. */
  close(): Promise<void> {
    return Promise.resolve();
  }

  #run(command: SentCommand): NodeReply {
    if (this.#isStopped) return { kind: "unknown", cause: STOPPED, mayHaveRun: false };
    const isLockCommand =
      command.kind === "acquire" || command.kind === "extend" || command.kind === "delete";
    if (!isLockCommand) return GRANTED;
    const reply = applyCommand(this.#keys, command, systemClock.nowMs());
    return command.kind === "delete" ? reply : this.#withCount(command, reply);
  }

  #withCount({ draw, guard }: AcquireCommand | ExtendCommand, reply: NodeReply): NodeReply {
    if (draw === undefined || guard === undefined) return reply;
    this.#count = Math.max(this.#count, draw.floor) + (draw.takesCount ? nodeCountOf(guard.membership) : 0);
    const nowMs = readWallMs();
    const counted = { count: this.#count, clock: { serverMs: nowMs, clientMs: nowMs } };
    return reply.kind === "granted" ? { kind: "granted", counted } : reply;
  }
}

/** Applies a lock command to a map of keys, as the Lua scripts do on a server. */
export function applyCommand(keys: Map<string, Key>, command: LockCommand, nowMs: number): NodeReply {
  const { value } = command;
  const resources = resourcesOf(command);
  const found = resources.map((resource) => liveKey(keys, resource, nowMs)?.value);
  if (command.kind === "delete") {
    for (const resource of resources) if (keys.get(resource)?.value === value) keys.delete(resource);
    if (found.every((one) => one === value)) return GRANTED;
    return found.find((one) => one !== value) === undefined ? MISSING : FOREIGN;
  }
  const refusal = refusalOf(command, found);
  if (refusal !== undefined) return refusal;

  const expiresAtMs = nowMs + command.ttlMs;
  for (const resource of resources) {
    const key = keys.get(resource);
    if (key?.value !== value || key.expiresAtMs < expiresAtMs) keys.set(resource, { value, expiresAtMs });
  }
  return GRANTED;
}

function refusalOf(
  command: AcquireCommand | ExtendCommand,
  found: readonly (string | undefined)[],
): NodeReply | undefined {
  const expected = command.kind === "extend" ? command.value : command.replaces;
  const isTaken = found.some((one) => one !== undefined && one !== expected);
  if (command.kind === "acquire" && command.mustReplace !== true) return isTaken ? HELD : undefined;
  if (found.includes(undefined)) return MISSING;
  return isTaken ? FOREIGN : undefined;
}

function liveKey(keys: Map<string, Key>, resource: string, nowMs: number): Key | undefined {
  const key = keys.get(resource);
  if (key === undefined || key.expiresAtMs > nowMs) return key;
  keys.delete(resource);
  return undefined;
}
