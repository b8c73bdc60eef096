/** Answers the gate's questions from a simulated server. It is the counterpart of the readers in `src/redis/guard`. */
import {
  type AcquireCommand,
  admitArgumentsOf,
  CLOCK_KEY,
  type ClockReading,
  CLOSED,
  EVICTIONS_KEY,
  Future,
  GUARD_KEY,
  type GuardChange,
  type GuardTerms,
  type GuardVerdict,
  type NodeReply,
  QUARANTINE_KEY,
  RECORD_TTL_MS,
  type Replication,
  REPLICATION_KEY,
  replicationFrom,
  replyFromWire,
  SCRIPT_QUARANTINED,
  type Server,
  type ServerPort,
  type SetupPort,
  start,
} from "../../../../../src/internal.ts";
import { SECOND_MS } from "../../../../model/time-units.ts";
import { admit, count, recordPromotion } from "../../redis/guard-scripts.ts";
import type { GuardedServer } from "../../redis/simulated-node.ts";
import type { ProcessClock } from "../process/virtual-process.ts";
import { DISCONNECTED, ErrorReply, Question } from "./question.ts";

/** How a port reaches its server, and the clocks of its process. */
export interface PortLine {
  readonly clock: ProcessClock;
  /** The process's wall clock, on the scale of the nodes' clocks. */
  readonly wallMs: () => number;
  readonly isOpenOn: (server: Server) => boolean;
  readonly send: (question: Question) => void;
  readonly survey: (terms: GuardTerms) => Future<GuardVerdict>;
}

export class VirtualPort implements ServerPort, SetupPort {
  readonly sentinels = undefined;
  readonly isOpenOn: PortLine["isOpenOn"];
  readonly survey: PortLine["survey"];
  readonly #line: PortLine;

  constructor(line: PortLine) {
    this.isOpenOn = line.isOpenOn;
    this.survey = line.survey;
    this.#line = line;
  }

  nowMs(): number {
    return this.#line.clock.nowMs();
  }

  pause(forMs: number): Future<void> {
    const pause = new Future<void>();
    this.#line.clock.at(this.nowMs() + forMs, () => pause.resolve());
    return pause;
  }

  readClock(): Future<ClockReading | undefined> {
    return start(this.#readClock());
  }

  *#readClock(): Generator<Future<unknown>, ClockReading | undefined, void> {
    const askedAtMs = this.nowMs();
    const askedWallMs = this.#line.wallMs() - askedAtMs;
    const serverMs = yield* this.ask("time", ({ clockMs }) => clockMs);
    if (serverMs === undefined) return undefined;
    const answeredAtMs = this.nowMs();
    const answeredWallMs = this.#line.wallMs() - answeredAtMs;
    return { serverMs, askedAtMs, answeredAtMs, askedWallMs, answeredWallMs };
  }

  readGainRecord(): Future<string | null | undefined> {
    return this.ask("get", ({ keys }) => keys.read(CLOCK_KEY));
  }

  recordGain(text: string, ttlMs: number): void {
    this.ask("set", ({ keys }) => keys.write(CLOCK_KEY, text, ttlMs));
  }

  readGuardKeys(server: Server): Future<readonly unknown[]> {
    return this.ask("get", ({ keys }) => [keys.read(GUARD_KEY), keys.read(QUARANTINE_KEY)], server);
  }

  checkGuard(server: Server, { guard }: AcquireCommand): Future<NodeReply> {
    const check = ({ refusal }: GuardedServer): NodeReply =>
      replyFromWire("acquire", (guard && refusal(guard)) ?? [SCRIPT_QUARANTINED, "0"]);
    return this.ask("get", check, server);
  }

  count({ terms, floor, by }: Parameters<ServerPort["count"]>[0]): Future<number | NodeReply> {
    return this.ask("set", ({ keys, refusal }) => {
      const refused = refusal(terms);
      return refused === undefined ? count(keys, floor, by) : replyFromWire("acquire", refused);
    });
  }

  readEvictions(server: Server, withPolicy: boolean): ReturnType<ServerPort["readEvictions"]> {
    return this.ask(
      "info",
      ({ evictedCount, evictionPolicy: policy }) => ({
        count: evictedCount,
        memory: withPolicy ? { policy } : undefined,
      }),
      server,
    );
  }

  readEvictionRecord(): ReturnType<ServerPort["readEvictionRecord"]> {
    return this.ask("get", ({ keys }) => {
      const text = keys.read(EVICTIONS_KEY);
      return text === null ? undefined : { text, leftMs: keys.lifetime(EVICTIONS_KEY) };
    });
  }

  recordEviction(text: string): void {
    this.ask("set", ({ keys }) => keys.write(EVICTIONS_KEY, text, RECORD_TTL_MS));
  }

  readGuard(): ReturnType<ServerPort["readGuard"]> {
    return this.ask("get", (server) => ({
      guard: server.keys.read(GUARD_KEY) ?? "",
      replication: replicationOf(server),
    }));
  }

  writeGuard(server: Server, change: GuardChange): Future<number | undefined> {
    return this.ask("set", ({ keys }) => admit(keys, admitArgumentsOf(server, change)));
  }

  replyTo(failure: unknown): ReturnType<ServerPort["replyTo"]> {
    if (failure instanceof ErrorReply) return { kind: "unknown", cause: failure.message, mayHaveRun: false };
    if (failure === DISCONNECTED) return { kind: "unknown", cause: CLOSED, mayHaveRun: true };
    throw failure;
  }

  readReplication(server: Server, withKeys: boolean): ReturnType<SetupPort["readReplication"]> {
    return this.ask(
      withKeys ? "get" : "info",
      (asked) => ({
        replication: replicationOf(asked),
        recordedId: withKeys ? asked.keys.read(REPLICATION_KEY) : undefined,
        quarantine: withKeys ? asked.keys.read(QUARANTINE_KEY) : undefined,
      }),
      server,
    );
  }

  readRole(server: Server): Future<Replication> {
    return this.ask("info", replicationOf, server);
  }

  readBacklogTtlMs(): Future<number> {
    return this.ask("info", ({ replication }) => replication.backlogTtlS * SECOND_MS);
  }

  wasNeverReplica(): Future<boolean> {
    return this.ask("info", ({ replication }) => !replication.read().wasReplica);
  }

  recordPromotion(server: Server, replicationId: string, quarantineMs: number): Future<number> {
    const record = ({ keys }: GuardedServer): number => {
      if (quarantineMs > 0) return recordPromotion(keys, replicationId, quarantineMs);
      keys.write(REPLICATION_KEY, replicationId);
      return 0;
    };
    return this.ask("set", record, server);
  }

  readGuardText(): Future<string> {
    return this.ask("get", ({ keys }) => keys.read(GUARD_KEY) ?? "");
  }

  readLocks(): never {
    throw new Error("only the whole stack has durable nodes");
  }

  pollSentinels(): never {
    throw new Error("only the whole stack has Sentinels");
  }

  // These only tell the user, or move a real connection.
  report(): void {}
  warn(): void {}
  onRole(): void {}

  /** @param server if given, the question fails unless the connection still leads to it. */
  ask<Answer>(
    name: Question["name"],
    ask: (server: GuardedServer) => Answer,
    server?: Server,
  ): Future<Answer> {
    const question = new Question(name, ask);
    if (server === undefined || this.isOpenOn(server)) this.#line.send(question);
    else question.result.reject(DISCONNECTED);
    return question.result;
  }
}

export function replicationOf({ replication, runId, isReplica }: GuardedServer): Replication {
  return replicationFrom(`\n${replication.infoLines(runId, isReplica).join("\r\n")}\r\n`);
}
