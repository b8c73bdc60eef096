/** The restart guard of one real node: it joins the gate to its readers, and tells both of the connection's life. */
import { ClaimHolder } from "../../core/configuration/server-claims.ts";
import { start } from "../../core/future.ts";
import { Gate } from "../../core/guard/gate.ts";
import { MISMATCH_REMEDY } from "../../core/configuration/mismatch.ts";
import { EVICTIONS_HIDDEN } from "../../core/guard/loss.ts";
import type { ServerClock } from "../../core/guard/server-clock.ts";
import { CLOSED } from "../../core/guard/server-port.ts";
import { OtherSetups } from "../../core/setups/other-setups.ts";
import { CLOCK_REMEDY, EVICTION_REMEDY, HIDDEN_EVICTIONS_REMEDY } from "../../failures.ts";
import type { GuardTerms, NodeReply } from "../../ports/command.ts";
import type {
  GivenAs,
  GuardReset,
  NodeEvent,
  NodeLook,
  ServerClaim,
  ServerClaims,
} from "../../ports/node.ts";
import { promiseOf } from "../../runtime/futures.ts";
import type { PutOff, ServerConnection } from "../connection/handshake.ts";
import { GuardWarnings } from "./guard-warnings.ts";
import { GuardWriter } from "./guard-writer.ts";
import type { NodeLine } from "./node-line.ts";
import { ServerReader } from "./server-reader.ts";
import { SetupReader } from "./setup-reader.ts";

/** Clocks differ by milliseconds, and are corrected in small steps. An acquire waits for those without a word. */
const REPORTED_GAIN_MS = 1000;

/** The nodes of one coordinator share their claims, and so find each other's clocks. */
const clocksByList = new WeakMap<ServerClaims, Set<ServerClock>>();

interface NodeGuardOptions {
  readonly node: string;
  readonly givenAs: GivenAs;
  readonly wantsScripts: boolean;
  readonly neverEvicts: boolean;
  /** The connection that is in use, if any. */
  readonly connection: () => ServerConnection | undefined;
  /** False while its coordinator holds or awaits a lock. */
  readonly isIdle: () => boolean;
  readonly look: (resource: string, limitMs: number) => Promise<NodeLook>;
  readonly emit: (event: NodeEvent) => void;
  /** Another node has reached the server with this `run_id`, which this node has. */
  readonly onContested: (runId: string) => void;
}

/** No method rejects. */
export class NodeGuard {
  readonly gate: Gate;
  readonly setups: OtherSetups;
  readonly writer: GuardWriter;
  readonly warnings: GuardWarnings;
  readonly #line: NodeLine;
  readonly #options: NodeGuardOptions;
  readonly #reader: ServerReader;
  readonly #setupReader: SetupReader;
  readonly #claims: ClaimHolder;
  /** The latest configuration. Without the restart guard there is none, and nothing is read. */
  #watchedTerms: GuardTerms | undefined;
  /** The configuration in the latest guarded command, unless the node has refused it. */
  #terms: GuardTerms | undefined;

  constructor(line: NodeLine, options: NodeGuardOptions) {
    const { node, givenAs, wantsScripts, neverEvicts, look } = options;
    this.#line = line;
    this.#options = options;
    this.warnings = new GuardWarnings({ ...line, wantsScripts });
    this.writer = new GuardWriter(line, this.warnings);
    this.#reader = new ServerReader(line, this.writer, (reply) => this.report(reply));
    this.#setupReader = new SetupReader(line, { look, readRole: (): Promise<unknown> => this.#readRole() });
    this.setups = new OtherSetups({ port: this.#setupReader, givenAs, wantsScripts });
    this.gate = new Gate({ neverEvicts, port: this.#reader, setups: this.setups });
    // A claim names its server by the `run_id` first.
    this.#claims = new ClaimHolder(node, (server) => {
      if (this.#claims.isOn(server)) options.onContested(server.slice(0, server.indexOf(" ")));
    });
    line.client.on("pong", () => {
      const connection = options.connection();
      if (connection !== undefined && this.#watchedTerms !== undefined)
        this.gate.watch(connection, this.#watchedTerms, options.isIdle());
    });
  }

  /** Whether the latest guarded command's configuration is in force. */
  get isGuarding(): boolean {
    return this.#terms !== undefined;
  }

  get isInDoubt(): boolean {
    return this.#watchedTerms !== undefined && this.gate.isInDoubt(this.#watchedTerms);
  }

  /** Moves to the claims of a coordinator's nodes. @returns false if another node has this one's server. */
  join(claims: ServerClaims, terms: GuardTerms | undefined): boolean {
    const clocks = clocksByList.get(claims) ?? new Set();
    clocksByList.set(claims, clocks.add(this.gate.clock.own));
    this.gate.clock.all = clocks;
    this.#watchedTerms = terms ?? this.#watchedTerms;
    const other = this.#claims.join(claims);
    if (other !== undefined) this.#contest(other);
    return other === undefined;
  }

  /** Call for each guarded command, even if there is no connection to write it to. */
  noteTerms(terms: GuardTerms): void {
    this.#terms = terms;
    this.#watchedTerms = terms;
  }

  /** Call before the first guarded command of a write. */
  prepareWrite(connection: ServerConnection, terms: GuardTerms): void {
    if (!this.#runsOnServer(connection)) return;
    this.warnings.ofDowngrade(connection);
    this.writer.prepareRaise(terms);
  }

  /** The reply to a fenced command, if the server cannot keep a counter of tokens. */
  whyNoCounter(connection: ServerConnection): NodeReply | undefined {
    if (this.#runsOnServer(connection)) return undefined;
    const cause = `it cannot issue fencing tokens without ${lackOf(connection)}`;
    return { kind: "unknown", cause, mayHaveRun: false, isFinal: true };
  }

  noteHandshake(): void {
    if (this.#watchedTerms !== undefined) this.gate.clock.noteHandshake(this.#watchedTerms);
  }

  /** A waiter's queries keep the connection busy, so it sends no heartbeat. */
  noteQuery(): void {
    const terms = this.#options.connection() && this.#watchedTerms;
    if (terms !== undefined) this.gate.clock.watch(terms, true);
  }

  /** @returns why the connection cannot be used yet, if it cannot. */
  async screen(connection: ServerConnection): Promise<PutOff | undefined> {
    const { runId, keySpace } = connection;
    const other = runId === undefined ? undefined : this.#claims.take(`${runId} ${keySpace}`);
    if (other !== undefined) return this.#contest(other);
    const cause = await promiseOf(start(this.setups.screen(connection)));
    this.warnings.ofSettings(connection);
    return cause === undefined ? undefined : { kind: "put-off", cause };
  }

  /** The connection is in use from now on, or its permissions have changed. */
  noteOpen(connection: ServerConnection): void {
    this.gate.evictions.noteOpen(connection);
    this.setups.fallback.noteOpen(connection);
    this.warnings.scriptDenial = undefined;
    this.#noteGuardChange();
    this.#setupReader.onRole(connection, connection.replication, false);
  }

  /** Calls back once a loss that this client can notice has its quarantine. */
  admitIdle(connection: ServerConnection, onSettled: () => void): void {
    const terms = this.#terms;
    if (terms === undefined || !this.#runsOnServer(connection)) return onSettled();
    const hasLostKeys = this.setups.hasLostKeys(connection, terms, this.#line.nowMs());
    const admitting = start(this.gate.admissions.admitIdle(connection, terms));
    if (hasLostKeys) admitting.whenEnded(onSettled);
    else onSettled();
  }

  noteClosed(): void {
    this.#claims.leave();
    this.setups.noteClosed();
  }

  noteScriptsDenied(message: string): void {
    this.setups.fallback.areScriptsDenied = true;
    this.warnings.scriptDenial = message;
  }

  /** Runs one step of `redlock.reconfigure()`. Behind Sentinel, its quarantine needs the proof and the margin of an admission. */
  reset(reset: GuardReset, connection: ServerConnection): Promise<string | undefined> {
    const { marginMs } = this.setups;
    this.warnings.ofDowngrade(connection);
    if (marginMs === 0 || reset.isWaitOnly === true || reset.endsDurability === true)
      return this.writer.reset(reset, connection);
    return this.writer.reset(
      { ...reset, quarantineMs: reset.quarantineMs + marginMs },
      connection,
      async () => {
        const objection = await promiseOf(start(this.setups.objectToGuard(connection)));
        if (objection?.kind === "unknown") return objection.cause;
        return this.#line.isOpenOn(connection) ? undefined : CLOSED;
      },
    );
  }

  /** What is wrong with the node's Sentinels, if it has any. */
  async checkSentinels(limitMs: number): Promise<readonly string[]> {
    return (await this.#setupReader.sentinels?.check(limitMs)) ?? [];
  }

  /** Emits why the guard withholds a vote. The round may have been decided without this node. */
  report(reply: NodeReply): void {
    const { warn } = this.#line;
    if (reply.kind === "unknown" && reply.cause === EVICTIONS_HIDDEN)
      warn(`does not vote, as ${EVICTIONS_HIDDEN}. ${HIDDEN_EVICTIONS_REMEDY}`);
    if (reply.kind !== "refused") return;
    if (reply.reason === "quarantined" && reply.guardedBy === undefined) {
      if ((reply.clockGainMs ?? Infinity) < REPORTED_GAIN_MS) return;
      this.#options.emit({ kind: "node-quarantined", node: this.#options.node, leftMs: reply.leftMs });
      if (reply.hasEvicted === true) warn(`has evicted keys. ${EVICTION_REMEDY}`);
      if (reply.clockGainMs !== undefined)
        warn(`has a clock that has gained time, or is ahead of the others. ${CLOCK_REMEDY}`);
    } else if (reply.reason === "mismatched") {
      this.#terms = undefined;
      warn(`does not vote, as it is guarded for ${reply.found}: ${MISMATCH_REMEDY}`);
    } else return;
    this.#noteGuardChange();
  }

  close(): void {
    this.#reader.close();
  }

  #runsOnServer(connection: ServerConnection): boolean {
    if (!this.setups.fallback.isNeededOn(connection)) return true;
    this.warnings.ofFallback(connection);
    return false;
  }

  #noteGuardChange(): void {
    this.warnings.noteGuardChange();
    this.writer.repeatRaises();
  }

  #readRole(): Promise<unknown> {
    const connection = this.#options.connection();
    if (connection?.runId === undefined) return Promise.reject(new Error(CLOSED));
    return promiseOf(start(this.setups.replicas.readRole(connection)));
  }

  /** The other node may be the one whose address is wrong, so both look again. */
  #contest(other: ServerClaim): PutOff {
    const cause = `reaches the same server as ${other.node}`;
    if (other.isOpen) {
      this.#line.warn(`${cause}, so it casts no vote until its address leads to a server of its own`);
      other.onContested();
    }
    return { kind: "put-off", cause: `it ${cause}`, redials: other.isOpen };
  }
}

/** What keeps the guard from running on a server. */
function lackOf({ runId, whyNoGuardKeys }: ServerConnection): string {
  if (runId === undefined) return "a run_id in INFO";
  return whyNoGuardKeys === undefined ? "Lua scripts (+eval)" : "the keys redlock:*";
}
