/**
 * Key commands with the replies and events of a real node. They mirror the coordinator's Lua scripts;
 * tests/execution/contract compares the two.
 */
import {
  type AcquireCommand,
  type DeleteCommand,
  type ExtendCommand,
  GUARD_KEY,
  type GuardCommand,
  type GuardRecord,
  type GuardTerms,
  type LockCommand,
  recordFromText,
  recordText,
  resourcesOf,
  SCRIPT_FOREIGN,
  SCRIPT_GRANTED,
  SCRIPT_HELD,
  SCRIPT_MISSING,
} from "../../../../src/internal.ts";
import type { NodeEvent, NodeName } from "../../../model/history/event.ts";
import { admit, checkGuard, type GuardRefusal, type ScriptKeys } from "./guard-scripts.ts";
import type { KeySpace } from "../../../evidence/commands/key-space.ts";
import { NO_EXPIRY, NO_KEY, type NodeCommand, type NodeFailure, type ScriptCommand } from "./node-command.ts";

const OK = "OK";
const NO_SCRIPT: NodeFailure = {
  kind: "failure",
  message: "NOSCRIPT No matching script. Please use EVAL.",
};

type Write = Extract<NodeCommand, { readonly kind: "write" }>;

interface Expiring {
  readonly resource: string;
  readonly value: string;
  readonly ttlMs: number;
}

type LockAnswer = "OK" | null | number | GuardRefusal;

/** Deleting a single resource uses a separate script. */
function scriptOf({ kind, others }: ScriptCommand): "extend" | "delete" | "delete-all" {
  return kind === "delete" && others !== undefined ? "delete-all" : kind;
}

/** Times are those of the node's wall clock, in whole milliseconds. */
export class KeyCommands {
  readonly #node: NodeName;
  readonly #keys: KeySpace;
  readonly #record: (body: NodeEvent) => void;
  readonly #runId: () => string;
  #ownRecord: (Omit<GuardRecord, "durability"> & { readonly text: string }) | undefined;
  readonly #cachedScripts = new Set<ReturnType<typeof scriptOf>>();

  /** @param runId returns the current process's `run_id`. */
  constructor(
    node: NodeName,
    keys: KeySpace,
    { record, runId }: { readonly record: (body: NodeEvent) => void; readonly runId: () => string },
  ) {
    this.#node = node;
    this.#keys = keys;
    this.#record = record;
    this.#runId = runId;
  }

  lock(command: LockCommand, wallMs: number): LockAnswer {
    if (command.kind === "acquire") return this.#acquire(command, wallMs);
    if (command.kind === "delete" || command.guard === undefined) this.#cachedScripts.add(scriptOf(command));
    return this.#runScript(command, wallMs);
  }

  /** Like `lock`, but first gives a new process its guard, with a quarantine that is shorter by the server's uptime. */
  lockByUptime(command: AcquireCommand | ExtendCommand, wallMs: number, uptimeMs: number): LockAnswer {
    const { guard } = command;
    const found = this.read(GUARD_KEY, wallMs) ?? "";
    if (guard !== undefined && recordFromText(found)?.runId !== this.#runId()) {
      const leftMs = guard.longestLifetimeMs - uptimeMs;
      admit(this.keysAt(wallMs), [this.#recordFor(guard), leftMs, found, leftMs > 0 ? "always" : "never"]);
    }
    return this.lock(command, wallMs);
  }

  keysAt(wallMs: number): ScriptKeys {
    return {
      read: (name) => this.read(name, wallMs),
      lifetime: (name) => this.lifetime(name, wallMs),
      write: (resource, value, ttlMs) => this.#set({ resource, value, expiresInMs: ttlMs ?? null }, wallMs),
    };
  }

  /** `survey` reports whether a guard exists. `trust` writes a missing guard without a quarantine. */
  guard(command: GuardCommand, wallMs: number): "OK" | null | number {
    const found = this.read(GUARD_KEY, wallMs);
    if (command.kind === "survey") return found === null ? 0 : 1;
    if (found !== null) return null;
    return this.write({ kind: "write", resource: GUARD_KEY, value: this.#recordFor(command.guard) }, wallMs);
  }

  /** The guard record of this process, cached because identical strings compare faster. */
  #recordFor(terms: GuardTerms): string {
    const runId = this.#runId();
    if (this.#ownRecord?.terms !== terms || this.#ownRecord.runId !== runId) {
      this.#ownRecord = { terms, runId, text: recordText({ runId, terms, durability: "volatile" }) };
    }
    return this.#ownRecord.text;
  }

  callCached(script: ScriptCommand, wallMs: number): LockAnswer | NodeFailure {
    return this.#cachedScripts.has(scriptOf(script)) ? this.#runScript(script, wallMs) : NO_SCRIPT;
  }

  flushScripts(): "OK" {
    this.#cachedScripts.clear();
    return OK;
  }

  write({ resource, value, ttlMs }: Write, wallMs: number): "OK" {
    this.#set({ resource, value, expiresInMs: ttlMs ?? null }, wallMs);
    return OK;
  }

  remove(resource: string, wallMs: number): number {
    const key = this.#keys.find(resource, wallMs);
    if (key === undefined) return 0;
    this.#keys.remove(resource);
    if (key.collection !== undefined) return 1;
    this.#record({
      kind: "key-deleted",
      node: this.#node,
      resource,
      value: key.value,
      cause: "command",
    });
    return 1;
  }

  read(resource: string, wallMs: number): string | null {
    return this.#keys.find(resource, wallMs)?.value ?? null;
  }

  lifetime(resource: string, wallMs: number): number {
    const key = this.#keys.find(resource, wallMs);
    if (key === undefined) return NO_KEY;
    return key.expiresAtMs === Infinity ? NO_EXPIRY : key.expiresAtMs - wallMs;
  }

  flushAll(wallMs: number): "OK" {
    this.#keys.sweep(wallMs);
    for (const [resource, { value, collection }] of this.#keys.entries()) {
      this.#keys.remove(resource);
      if (collection !== undefined) continue;
      this.#record({ kind: "key-deleted", node: this.#node, resource, value, cause: "flushed" });
    }
    return OK;
  }

  /** @returns the number of keys that it has evicted. */
  evict(resource: string, wallMs: number): number {
    const key = this.#keys.find(resource, wallMs);
    if (key === undefined) return 0;
    this.#keys.remove(resource);
    if (key.collection !== undefined) return 1;
    this.#record({ kind: "key-deleted", node: this.#node, resource, value: key.value, cause: "evicted" });
    return 1;
  }

  /** Compares the value, then sets the expiry, even to an earlier time. */
  extendTo({ resource, value, ttlMs }: Expiring, wallMs: number): number {
    const key = this.#keys.find(resource, wallMs);
    if (key === undefined) return SCRIPT_MISSING;
    if (key.value !== value) return SCRIPT_FOREIGN;
    this.#raise({ resource, value, ttlMs }, wallMs);
    return SCRIPT_GRANTED;
  }

  #acquire(command: AcquireCommand, wallMs: number): LockAnswer {
    const { value, ttlMs, guard, others, replaces } = command;
    const refusal = this.refusal(guard, wallMs);
    if (refusal !== undefined) return refusal;
    const isScript = guard !== undefined || others !== undefined || replaces !== undefined;
    const resources = resourcesOf(command);
    let isHeld = false;
    for (const resource of resources) {
      const found = this.read(resource, wallMs);
      if (found !== null && found !== replaces) isHeld = true;
    }
    if (isHeld) return isScript ? SCRIPT_HELD : null;
    for (const resource of resources) {
      const leftMs = value === replaces ? this.lifetime(resource, wallMs) : NO_KEY;
      if (leftMs !== NO_EXPIRY && leftMs < ttlMs) this.#set({ resource, value, expiresInMs: ttlMs }, wallMs);
    }
    return isScript ? SCRIPT_GRANTED : OK;
  }

  refusal(guard: GuardTerms | undefined, wallMs: number): GuardRefusal | undefined {
    return guard && checkGuard(this.keysAt(wallMs), this.#recordFor(guard), guard);
  }

  #runScript(command: ScriptCommand, wallMs: number): LockAnswer {
    return command.kind === "delete" ? this.#delete(command, wallMs) : this.#extend(command, wallMs);
  }

  #extend(command: ExtendCommand, wallMs: number): LockAnswer {
    const { value, ttlMs, guard } = command;
    const refusal = this.refusal(guard, wallMs);
    if (refusal !== undefined) return refusal;
    const resources = resourcesOf(command);
    for (const resource of resources) {
      const found = this.read(resource, wallMs);
      if (found === null) return SCRIPT_MISSING;
      if (found !== value) return SCRIPT_FOREIGN;
    }
    for (const resource of resources) {
      const leftMs = (this.#keys.find(resource, wallMs)?.expiresAtMs ?? Infinity) - wallMs;
      if (leftMs < ttlMs) this.#raise({ resource, value, ttlMs }, wallMs);
    }
    return SCRIPT_GRANTED;
  }

  #delete(command: DeleteCommand, wallMs: number): LockAnswer {
    const { value } = command;
    let answer = SCRIPT_GRANTED;
    for (const resource of resourcesOf(command)) {
      const found = this.read(resource, wallMs);
      if (found === value) {
        this.#keys.remove(resource);
        this.#record({
          kind: "key-deleted",
          node: this.#node,
          resource,
          value,
          claimedValue: value,
          cause: "command",
        });
      } else if (answer === SCRIPT_GRANTED) {
        answer = found === null ? SCRIPT_MISSING : SCRIPT_FOREIGN;
      }
    }
    return answer;
  }

  #raise({ resource, value, ttlMs }: Expiring, wallMs: number): void {
    this.#keys.set(resource, { value, expiresAtMs: wallMs + ttlMs });
    this.#record({
      kind: "key-raised",
      node: this.#node,
      resource,
      value,
      claimedValue: value,
      expiresInMs: ttlMs,
    });
  }

  #set(
    key: { readonly resource: string; readonly value: string; readonly expiresInMs: number | null },
    wallMs: number,
  ): void {
    const { resource, value, expiresInMs } = key;
    const expiresAtMs = expiresInMs === null ? Infinity : wallMs + expiresInMs;
    this.#keys.set(resource, { value, expiresAtMs });
    this.#record({ kind: "key-set", node: this.#node, resource, value, expiresInMs, cause: "command" });
  }
}
