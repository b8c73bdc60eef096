/**
 * A simulated Redis master, with the replies, observer events and data loss of a real one. It acts only when
 * called. The simulated backend supplies time, connections, delays and stalls.
 *
 * It has no timers, so each command first catches up on the expiries and disk syncs that are due (`#elapse`).
 * Procedures send their commands to `execute`. Real Redis clients come through resp/resp-server.ts, which calls `attach`.
 */
import { type GuardTerms, replyFromWire } from "../../../../src/internal.ts";
import type { FaultOf } from "../../../model/faults/fault.ts";
import type { NodeEvent, NodeName } from "../../../model/history/event.ts";
import { isGuardKey } from "../../../evidence/keys/guard-silences.ts";
import { NodeClock } from "../../../evidence/keys/node-clock.ts";
import type { Persistence } from "../../../model/plan/lab-settings.ts";
import { NS_PER_MS, SECOND_MS } from "../../../model/time-units.ts";
import type { KeyCommand, LabReply } from "../../clients/strategies/lab-effect.ts";
import { BackgroundSync } from "./background-sync.ts";
import { CommandCauses, type Origin } from "./command-causes.ts";
import type { ErrorReply } from "./error-replies.ts";
import type { GuardRefusal, ScriptKeys } from "./guard-scripts.ts";
import { KeyCommands } from "./key-commands.ts";
import {
  type FoundKey,
  foundKey,
  KeySpace,
  placeOf,
  type StoredKey,
} from "../../../evidence/commands/key-space.ts";
import type { NodeAnswer, NodeCommand } from "./node-command.ts";
import { otherLockReply } from "./other-locks.ts";
import { ReplicationState } from "./replication-state.ts";
import { StillbornKey } from "./stillborn-key.ts";

export interface SimulatedNodeOptions {
  readonly name: NodeName;
  readonly persistence: Persistence;
  /** True time of the run in milliseconds; never goes back. */
  readonly nowMs: () => number;
  readonly record: (body: NodeEvent) => void;
  /** Called for every key that is set or removed. */
  readonly onWrite?: ((resource: string, key: StoredKey | undefined) => void) | undefined;
  /** Initial wall clock, in Unix milliseconds; default 0. */
  readonly wallStartMs?: number;
  /** Starts the node with a guard for these terms and no quarantine. */
  readonly guard?: GuardTerms | undefined;
  /** Needed by real clients, which take the default `run_id`, mostly zeros, for a placeholder. */
  readonly hasVariedRunId?: boolean;
  /** Sets the `run_id` apart from those of the node's other servers. Default: 1. */
  readonly firstStartCount?: number;
  /** Needed to go back to older data. */
  readonly keepsSnapshots?: boolean;
  /**
   * Reports a `maxmemory-policy` under which it evicts keys, from the start. On a real server, the lab turns eviction on
   * only for the moment of the fault.
   */
  readonly mayEvict?: boolean;
  /** `repl-backlog-ttl`; default one hour. */
  readonly backlogTtlS?: number;
  /** Default: 0. */
  readonly replicaCount?: number;
}

/** The changes that a restart makes. */
export type Restart = Pick<FaultOf<"crash-node">, "snapshotAgeMs" | "persistence">;

type Keys = ReadonlyMap<string, StoredKey>;

/** A protocol front end, which keeps per-process state of its own. */
interface NodeFront {
  onKeyChange(key: string): void;
  onScriptFlush(): void;
  onDemotion(): void;
  onClockMove(): void;
  onExit(): void;
}

/** A front end's access to the node. */
export interface NodeAccess {
  readonly name: NodeName;
  readonly keys: KeySpace;
  readonly errors: ReadonlySet<ErrorReply>;
  readonly persistence: () => Persistence;
  readonly record: (body: NodeEvent) => void;
  /** Runs one command, script or transaction at one reading of the wall clock. */
  readonly atomically: <Result>(run: (wallMs: number) => Result) => Result;
  readonly answer: (command: NodeCommand) => NodeAnswer;
  readonly replication: () => ReplicationState;
  readonly runId: () => string;
  readonly evictionPolicy: () => string;
  /** The keys that this process has evicted. */
  readonly evictedCount: () => number;
  readonly uptimeS: () => number;
  readonly wallMs: () => number;
  /** The true time in which the wall clock advances by this much. */
  readonly durationMs: (wallMs: number) => number;
  readonly time: () => readonly string[];
  readonly deniesTime: () => boolean;
  readonly isAlive: (key: StoredKey) => boolean;
}

/** What a question of the restart guard can see and do. */
export interface GuardedServer {
  readonly keys: ScriptKeys;
  /** The check at the start of a guarded script. */
  readonly refusal: (terms: GuardTerms) => GuardRefusal | undefined;
  readonly runId: string;
  /** `undefined` while `TIME` is denied. */
  readonly clockMs: number | undefined;
  readonly uptimeMs: number;
  readonly evictedCount: number;
  readonly evictionPolicy: string;
  readonly replication: ReplicationState;
  readonly isReplica: boolean;
}

export class SimulatedNode {
  readonly name: NodeName;
  /** The errors that it answers with. A restart ends them. */
  readonly errors = new Set<ErrorReply>();
  /** While this is set, such a key is deleted within the command that writes it. */
  isDiscarded: ((key: string) => boolean) | undefined;
  #mayEvict: boolean;
  #deniesTime = false;
  #persistence: Persistence;
  readonly #nowMs: () => number;
  readonly #record: (body: NodeEvent) => void;
  readonly #stillborn = new StillbornKey();
  readonly #clock = new NodeClock();
  readonly #keys: KeySpace;
  readonly #commands: KeyCommands;
  /** Only for `aof-everysec`; the other modes keep nothing or everything. */
  #sync: BackgroundSync | undefined;
  /** The append-only file, while the node runs without one. */
  #unusedFile: Keys = new Map();
  /** The data after each change, oldest first. */
  readonly #snapshots: { readonly atMs: number; readonly keys: Keys }[] | undefined;
  #clockRate = 1;
  #downAtMs = 0;
  #isSyncHeld = false;
  readonly #counters = new Counters();
  readonly #causes = new CommandCauses();
  #evictedCount = 0;
  #isUp = true;
  #startCount: number;
  #runId: string | undefined;
  #startedAtSecond: number;
  readonly #replication: ReplicationState;
  #front: NodeFront | undefined;
  readonly #runIdPrefix: string;
  readonly #askRunId = (): string =>
    (this.#runId ??= runIdOf(this.#runIdPrefix + this.name, this.#startCount));

  /** The node is up, has no keys, and has been idle for a while. */
  constructor(options: SimulatedNodeOptions) {
    const { name, persistence, nowMs, onWrite, wallStartMs = 0, guard } = options;
    const record = (event: NodeEvent): void => {
      this.#stillborn.note(event);
      this.#causes.complete(event);
      options.record(
        "resource" in event && event.resource.startsWith("\0")
          ? { ...event, ...placeOf(event.resource) }
          : event,
      );
    };
    this.name = name;
    this.#runIdPrefix = options.hasVariedRunId === true ? "simulated" : "";
    this.#startCount = options.firstStartCount ?? 1;
    this.#mayEvict = options.mayEvict === true;
    this.#persistence = persistence;
    this.#nowMs = nowMs;
    this.#record = record;
    this.#snapshots = options.keepsSnapshots === true ? [] : undefined;
    this.#replication = new ReplicationState(nowMs, options);
    this.#clock.jump(nowMs(), wallStartMs);
    this.#startedAtSecond = wholeSeconds(wallStartMs);
    const keys = new KeySpace((resource) => {
      if (this.isDiscarded?.(resource) === true && keys.stored(resource) !== undefined) keys.remove(resource);
      this.#sync?.noteWrite(resource);
      this.#front?.onKeyChange(resource);
      this.#snapshots?.push({ atMs: nowMs(), keys: this.storedKeys() });
      onWrite?.(resource, keys.stored(resource));
    });
    this.#keys = keys;
    this.#commands = new KeyCommands(name, keys, { record, runId: this.#askRunId });
    if (guard !== undefined) this.answer({ kind: "trust", guard });
    this.#openDisk(wallStartMs);
  }

  /** The present keys count as synced. */
  #openDisk(wallMs: number): void {
    const isDelayed = this.#persistence === "aof-everysec";
    this.#sync = isDelayed
      ? new BackgroundSync((resource) => this.#keys.stored(resource), wallMs)
      : undefined;
    this.#sync?.hold(this.#isSyncHeld);
    for (const [resource, key] of this.#keys.entries()) this.#sync?.keep(resource, key);
  }

  /** Makes every write so far durable. */
  syncDisk(): void {
    this.#openDisk(this.#wallMs());
  }

  get isUp(): boolean {
    return this.#isUp;
  }

  /** An operator changes the eviction policy or the ACL, or takes that back. */
  configure(to: FaultOf<"configure-node">["to"], isOn: boolean): void {
    if (to === "evict") this.#mayEvict = isOn;
    else this.#deniesTime = isOn;
  }

  get evictionPolicy(): string {
    return this.#mayEvict ? "volatile-ttl" : "noeviction";
  }

  /** Answers a question of a worker's restart guard, at one reading of the clock. Only while up. */
  ask<Answer>(question: (server: GuardedServer) => Answer, origin: Origin): Answer {
    const wallMs = this.#beginCommand();
    this.#causes.begin({ kind: "info" }, origin);
    const answer = question({
      keys: this.#commands.keysAt(wallMs),
      refusal: (terms) => this.#commands.refusal(terms, wallMs),
      runId: this.#askRunId(),
      clockMs: this.#deniesTime ? undefined : this.#clock.wallMs(this.#nowMs()),
      uptimeMs: this.#uptimeS(wallMs) * SECOND_MS,
      evictedCount: this.#evictedCount,
      evictionPolicy: this.evictionPolicy,
      replication: this.#replication,
      isReplica: this.errors.has("READONLY"),
    });
    this.#causes.end();
    this.#sync?.settle(wallMs);
    return answer;
  }

  /** Connects the node's one protocol front end. */
  attach(front: NodeFront): NodeAccess {
    this.#front = front;
    return {
      name: this.name,
      keys: this.#keys,
      errors: this.errors,
      persistence: () => this.#persistence,
      record: this.#record,
      atomically: (run) => {
        const wallMs = this.#beginCommand();
        const result = run(wallMs);
        this.#sync?.settle(wallMs);
        return result;
      },
      answer: (command) => this.#answerAt(command, this.#wallMs()),
      replication: () => this.#replication,
      runId: this.#askRunId,
      evictionPolicy: () => this.evictionPolicy,
      evictedCount: () => this.#evictedCount,
      isAlive: (key) => this.isAlive(key),
      wallMs: () => this.#wallMs(),
      durationMs: (wallMs) => wallMs / this.#clockRate,
      time: () => timeParts(this.#clock.wallMs(this.#nowMs())),
      deniesTime: () => this.#deniesTime,
      uptimeS: () => this.#uptimeS(this.#wallMs()),
    };
  }

  /** Answers a lock's command at the present true time. Only while up. */
  execute(command: KeyCommand, origin?: Origin): LabReply {
    const wallMs = this.#beginCommand();
    this.#causes.begin(command, origin);
    const reply = this.#replyAt(command, wallMs);
    this.#causes.end();
    this.#sync?.settle(wallMs);
    return reply;
  }

  /** Answers any command as it would go over the wire. Only while up. */
  answer(command: NodeCommand): NodeAnswer {
    const wallMs = this.#beginCommand();
    this.#causes.begin(command);
    const answer = this.#answerAt(command, wallMs);
    this.#causes.end();
    this.#sync?.settle(wallMs);
    return answer;
  }

  /** Ends the process and drops unpersisted data. A power loss also affects a node that is already down. */
  goDown(cause: "killed" | "power-loss"): void {
    if (this.#isUp) {
      const wallMs = this.#elapse();
      // A real node would have removed these by active expiry.
      this.#keys.sweep(wallMs);
      this.#sync?.stop();
      this.#isUp = false;
      this.#downAtMs = this.#nowMs();
      this.#replication.reset();
      this.#front?.onExit();
      this.#record({ kind: "node-down", node: this.name, cause });
    }
    if (this.#persistence === "none") {
      this.#keys.replaceBy(new Map());
      this.#counters.forget();
    }
    if (this.#sync !== undefined && cause === "power-loss") this.#keys.replaceBy(this.#sync.losePower());
  }

  /** Restarts from persisted data with an empty script cache. Does nothing while up. */
  comeUp(restart: Restart = {}): void {
    if (this.#isUp) return;
    this.#changeDisk(restart);
    this.errors.clear();
    this.#isUp = true;
    this.#startCount += 1;
    this.#evictedCount = 0;
    this.#runId = undefined;
    const wallMs = this.#wallMs();
    this.#startedAtSecond = wholeSeconds(wallMs);
    this.#sync?.restart(wallMs);
    this.#commands.flushScripts();
    this.recordUp();
  }

  #changeDisk({ snapshotAgeMs, persistence = this.#persistence }: Restart): void {
    if (snapshotAgeMs === undefined && persistence === this.#persistence) return;
    const togglesAppendOnly = (persistence === "none") !== (this.#persistence === "none");
    if (togglesAppendOnly) {
      const loaded = this.#unusedFile;
      this.#unusedFile = this.storedKeys();
      this.#keys.replaceBy(loaded);
    }
    if (snapshotAgeMs !== undefined) this.#keys.replaceBy(this.#snapshotAt(this.#downAtMs - snapshotAgeMs));
    this.#persistence = persistence;
    this.#openDisk(this.#wallMs());
  }

  /** Before its first write, the node was empty. Only a restart guard counts as older than the run. */
  #snapshotAt(ms: number): Keys {
    const snapshot = this.#snapshots?.findLast(({ atMs }) => atMs <= ms);
    return (
      snapshot?.keys ?? new Map([...(this.#snapshots?.[0]?.keys ?? [])].filter(([name]) => isGuardKey(name)))
    );
  }

  beginErrors(reply: ErrorReply): void {
    this.errors.add(reply);
    if (reply === "READONLY") this.#front?.onDemotion();
  }

  /** A node that was a replica is promoted again. */
  endErrors(reply: ErrorReply): void {
    if (this.errors.delete(reply) && reply === "READONLY" && this.#isUp) this.#replication.promote();
  }

  /** A replica attaches, copies the data and leaves. Only while up. */
  backUp(): void {
    this.#replication.attachBriefly();
  }

  /** Like `failBack`, with a replica that has just attached and has older data. */
  failBackToFirstReplica(snapshotAgeMs: number): void {
    this.#replication.attachBriefly();
    this.failBack(this.#snapshotAt(this.#nowMs() - snapshotAgeMs));
  }

  /** Resynchronises from a promoted replica and becomes the master again, in the same process. Only while up. */
  failBack(keys: Keys): void {
    const wallMs = this.#beginCommand();
    this.#record({ kind: "node-down", node: this.name, cause: "demoted" });
    this.#front?.onDemotion();
    this.load(keys);
    this.#sync?.restart(wallMs);
    this.#replication.promote();
    this.recordUp();
  }

  /** Records that the node is up, and the keys that it has. */
  recordUp(): void {
    this.#snapshots?.push({ atMs: this.#nowMs(), keys: this.storedKeys() });
    this.#record({ kind: "node-up", node: this.name });
    for (const [name, key] of this.#keys.entries()) {
      if (!this.isAlive(key) || key.collection !== undefined) continue;
      this.#record({
        kind: "key-set",
        node: this.name,
        ...foundKey(name, key, this.#wallMs()),
        cause: "recovered",
      });
    }
  }

  /** Whether the key is unexpired by this node's clock. */
  isAlive({ expiresAtMs }: StoredKey): boolean {
    return this.#wallMs() <= expiresAtMs;
  }

  /** All stored keys, expired or not. */
  storedKeys(): Keys {
    return new Map(this.#keys.entries());
  }

  /** Replaces the server with another one that has these keys. */
  replaceServer(keys: Map<string, StoredKey>): void {
    this.goDown("killed");
    this.load(keys);
    this.comeUp();
  }

  /** Replaces all keys, without an event. */
  load(keys: Keys): void {
    for (const [resource] of [...this.#keys.entries(), ...keys]) this.#front?.onKeyChange(resource);
    this.#keys.replaceBy(keys);
    this.#counters.forget();
    this.#sync?.forget();
    for (const resource of keys.keys()) this.#sync?.noteWrite(resource);
  }

  /** Steps the wall clock, backwards if negative. Also works while down. */
  jumpClock(byMs: number): void {
    this.#moveClock((atMs) => this.#clock.jump(atMs, byMs));
    this.#record({ kind: "clock-jumped", node: this.name, byMs });
  }

  /** Changes how fast the wall clock runs; 1 is exact. Also while down. */
  setClockRate(rate: number): void {
    this.#clockRate = rate;
    this.#moveClock((atMs) => this.#clock.setRate(atMs, rate));
    this.#record({ kind: "clock-rate-set", node: this.name, rate });
  }

  /** While held, background syncs (`aof-everysec`) report success and make nothing durable. */
  holdSync(isHeld: boolean): void {
    if (this.#isUp) this.#elapse();
    this.#isSyncHeld = isHeld;
    this.#sync?.hold(isHeld);
  }

  /** FLUSHALL. Only while up. */
  flushAll(): void {
    this.answer({ kind: "flush-all" });
  }

  /** Evicts the key if it exists. Only while up. */
  evict(resource: string): void {
    const wallMs = this.#beginCommand();
    this.#evictedCount += this.#commands.evict(resource, wallMs);
    this.#sync?.settle(wallMs);
  }

  /** The keys alive now by the node's wall clock, in the order in which they were set; none while down. */
  findKeys(): readonly FoundKey[] {
    if (!this.#isUp) return [];
    const wallMs = this.#wallMs();
    const found: FoundKey[] = [];
    for (const [name, key] of this.#keys.entries()) {
      if (wallMs <= key.expiresAtMs) found.push(foundKey(name, key, wallMs));
    }
    return found;
  }

  /** The keys that show a warm-up which key is the lock. */
  findLockKeys(): readonly FoundKey[] {
    return [...this.findKeys(), ...this.#stillborn.take()];
  }

  #replyAt(command: KeyCommand, wallMs: number): LabReply {
    switch (command.kind) {
      case "acquire":
      case "extend":
      case "delete":
        return replyFromWire(command.kind, this.#commands.lock(command, wallMs));
      case "survey":
      case "trust":
        return replyFromWire(command.kind, this.#commands.guard(command, wallMs));
      case "guarded-by-uptime": {
        const { command: asked } = command;
        const uptimeMs = this.#uptimeS(wallMs) * SECOND_MS;
        return replyFromWire(asked.kind, this.#commands.lockByUptime(asked, wallMs, uptimeMs));
      }
      case "increment":
        return { kind: "counted", count: this.#counters.increment(command.resource) };
      case "raise-counter":
        return { kind: "counted", count: this.#counters.raise(command.resource, command.to) };
      default:
        return otherLockReply(this.#commands, command, wallMs);
    }
  }

  #answerAt(command: NodeCommand, wallMs: number): NodeAnswer {
    switch (command.kind) {
      case "acquire":
      case "extend":
      case "delete":
        return this.#commands.lock(command, wallMs);
      case "survey":
      case "trust":
        return this.#commands.guard(command, wallMs);
      case "call-cached":
        return this.#commands.callCached(command.script, wallMs);
      case "write":
        return this.#commands.write(command, wallMs);
      case "remove":
        return this.#commands.remove(command.resource, wallMs);
      case "read":
        return this.#commands.read(command.resource, wallMs);
      case "lifetime":
        return this.#commands.lifetime(command.resource, wallMs);
      case "time":
        return timeParts(this.#clock.wallMs(this.#nowMs()));
      case "info":
        return this.#info(wallMs);
      case "flush-all":
        this.#counters.forget();
        this.#sync?.noteFlush();
        return this.#commands.flushAll(wallMs);
      case "flush-scripts":
        this.#front?.onScriptFlush();
        return this.#commands.flushScripts();
    }
  }

  #info(wallMs: number): string {
    return infoText({ runId: this.#askRunId(), uptimeS: this.#uptimeS(wallMs) });
  }

  /** Redis subtracts whole wall-clock seconds, so a clock step changes the uptime and can make it negative. */
  #uptimeS(wallMs: number): number {
    return wholeSeconds(wallMs) - this.#startedAtSecond;
  }

  #beginCommand(): number {
    if (!this.#isUp) throw new Error(`node ${this.name} is down and cannot run commands`);
    return this.#elapse();
  }

  /** Runs overdue expiries and syncs. @returns the wall clock in whole milliseconds. */
  #elapse(): number {
    const wallMs = this.#wallMs();
    if (this.#sync !== undefined) this.#letExpire(this.#sync, wallMs);
    this.#sync?.elapse(wallMs);
    return wallMs;
  }

  /** Soon after a key has expired a real server removes it, and that is synced like any other write. */
  #letExpire(sync: BackgroundSync, wallMs: number): void {
    for (const { resource, lastMs } of this.#keys.findExpired(wallMs)) {
      sync.elapse(lastMs + 1);
      this.#keys.remove(resource);
      sync.settle(lastMs + 1);
    }
  }

  /** Keys that are expired before or after the change are removed, unless the node is down. */
  #moveClock(move: (atMs: number) => void): void {
    if (this.#isUp) this.#keys.sweep(this.#elapse());
    move(this.#nowMs());
    if (!this.#isUp) return;
    this.#front?.onClockMove();
    const wallMs = this.#wallMs();
    // Redis syncs as soon as its clock shows a later second, and expires keys afterwards.
    this.#sync?.settle(wallMs);
    this.#keys.sweep(wallMs);
    this.#sync?.settle(wallMs);
  }

  /** Redis reads its clock in whole milliseconds. */
  #wallMs(): number {
    return Math.floor(this.#clock.wallMs(this.#nowMs()));
  }
}

/** Token counters on a node, separate from the lock keys. With persistence they survive restarts and power loss. */
export class Counters {
  readonly #counts = new Map<string, number>();

  increment(resource: string): number {
    return this.raise(resource, (this.#counts.get(resource) ?? 0) + 1);
  }

  /** Never lowers. */
  raise(resource: string, to: number): number {
    const count = Math.max(this.#counts.get(resource) ?? 0, to);
    this.#counts.set(resource, count);
    return count;
  }

  forget(): void {
    this.#counts.clear();
  }
}

const NS_PER_MICRO = 1_000;
const MICROS_PER_SECOND = 1_000_000;
const RUN_ID_LENGTH = 40;
const HEX = 16;

export function wholeSeconds(wallMs: number): number {
  return Math.floor(wallMs / SECOND_MS);
}

/** TIME: seconds since the Unix epoch and the microseconds within. */
export function timeParts(wallMs: number): readonly [seconds: string, micros: string] {
  // Round to nanoseconds first, so that floating-point error cannot lose a microsecond.
  const wallMicros = Math.floor(Math.round(wallMs * NS_PER_MS) / NS_PER_MICRO);
  const seconds = Math.floor(wallMicros / MICROS_PER_SECOND);
  return [String(seconds), String(wallMicros - seconds * MICROS_PER_SECOND)];
}

/** A deterministic `run_id`: 40 hexadecimal digits, unique per node and start. */
export function runIdOf(name: string, startCount: number): string {
  const codes = Array.from(name, (character) => character.charCodeAt(0).toString(HEX).padStart(4, "0"));
  const start = startCount.toString(HEX).padStart(4, "0");
  return `${codes.join("")}${start}`.padStart(RUN_ID_LENGTH, "0").slice(-RUN_ID_LENGTH);
}

export function infoText({ runId, uptimeS }: { readonly runId: string; readonly uptimeS: number }): string {
  return `role:master\r\nrun_id:${runId}\r\nuptime_in_seconds:${uptimeS}\r\n`;
}
