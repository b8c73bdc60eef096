/** Answers the gate's questions from a real server. */
import type { CountRequest } from "../../core/fencing/count-request.ts";
import type { Redis } from "ioredis";
import { Future, start, type Steps } from "../../core/future.ts";
import { RECORD_TTL_MS } from "../../core/guard/evictions.ts";
import type { GuardChange } from "../../core/guard/guard-admission.ts";
import {
  CLOCK_KEY,
  EVICTIONS_KEY,
  GUARD_KEY,
  QUARANTINE_KEY,
  TOKENS_KEY,
} from "../../core/guard/guard-record.ts";
import type { ClockReading } from "../../core/guard/server-clock.ts";
import {
  CLOSED,
  type EvictionCounts,
  type EvictionRecord,
  type ServerPort,
} from "../../core/guard/server-port.ts";
import type { Server } from "../../core/guard/server.ts";
import type { AcquireCommand, GuardTerms, GuardVerdict, NodeReply } from "../../ports/command.ts";
import { futureOf } from "../../runtime/futures.ts";
import { clearRealTimeout, setRealTimeout } from "../../runtime/real-timers.ts";
import { systemClock } from "../../runtime/system.ts";
import { replyFromFailure, replyFromWire } from "../commands/replies.ts";
import { checkGuard, countCommand, type WireCommand, withText } from "../commands/wire.ts";
import { twemproxyOf } from "../connection/client.ts";
import { failureText, isServerError, unknownReply } from "../server-errors.ts";
import { counterFrom, evictionPolicyFrom, replicationFrom, timeMsFrom } from "../server-info.ts";
import type { GuardWriter } from "./guard-writer.ts";
import { ignoreRefusal, type NodeLine, askBehind } from "./node-line.ts";

const READ_GUARD = [withText({ name: "MGET", args: [GUARD_KEY, QUARANTINE_KEY] })];
const READ_GAIN = [withText({ name: "GET", args: [CLOCK_KEY] })];
const TIME_DENIED =
  "denies TIME, and its INFO shows no time either. So a jump of its clock goes unnoticed, and two clients can then hold a lock. Grant this user +time";
const GAIN_DENIED = `denies the key ${CLOCK_KEY}, so a new client can miss a jump of its clock, and two clients can then hold a lock. Grant this user ~redlock:*, after your keyPrefix if you have one`;
const COUNT_NEEDS = `fencing: true needs +eval and the key ${TOKENS_KEY}, after your keyPrefix if you have one`;
/** Redis 6 takes only one section in each call. */
const SECTIONS = ["stats", "memory"];
const directInfo = (section: string): WireCommand => withText({ name: "INFO", args: [section] });
const DIRECT = {
  time: [withText({ name: "TIME", args: [] })],
  serverInfo: [directInfo("server")],
  info: SECTIONS.map(directInfo),
};
/** twemproxy forwards neither command, and routes a script by its key. */
const proxiedInfo = (section: string): WireCommand =>
  withText({ name: "EVAL", args: ["return redis.call('INFO', ARGV[1])", "1", GUARD_KEY, section] });
const PROXIED = {
  time: [withText({ name: "EVAL", args: ["return redis.call('TIME')", "1", GUARD_KEY] })],
  serverInfo: [proxiedInfo("server")],
  info: SECTIONS.map(proxiedInfo),
};

/** The port of one node. */
export class ServerReader implements ServerPort {
  readonly nowMs: ServerPort["nowMs"];
  readonly isOpenOn: ServerPort["isOpenOn"];
  readonly report: ServerPort["report"];
  readonly #line: NodeLine;
  readonly #client: Redis;
  readonly #guardWriter: GuardWriter;
  readonly #pauses = new Set<Future<void>>();
  #readsClockInInfo = false;

  constructor(line: NodeLine, guardWriter: GuardWriter, report: ServerPort["report"]) {
    this.nowMs = line.nowMs;
    this.isOpenOn = line.isOpenOn;
    this.report = report;
    this.#line = line;
    this.#client = line.client;
    this.#guardWriter = guardWriter;
  }

  pause(forMs: number): Future<void> {
    const pause = new Future<void>();
    const endsAtMs = systemClock.machineMs() + forMs;
    let timer: NodeJS.Timeout | undefined;
    // A timer counts from the start of the event loop's turn, so it can fire early.
    const check = (): void => {
      const leftMs = endsAtMs - systemClock.machineMs();
      if (leftMs > 0) timer = setRealTimeout(check, Math.ceil(leftMs)).unref();
      else pause.resolve();
    };
    this.#pauses.add(pause);
    pause.whenEnded(() => {
      clearRealTimeout(timer);
      this.#pauses.delete(pause);
    });
    check();
    return pause;
  }

  close(): void {
    for (const pause of this.#pauses) pause.reject(new Error(CLOSED));
  }

  readClock(): Future<ClockReading | undefined> {
    return start(this.#readEitherClock());
  }

  /** A server that denies `TIME` shows its clock in `INFO` too, since Redis 6.2. The way that works is tried first. */
  *#readEitherClock(): Steps<ClockReading | undefined> {
    const isInInfo = this.#readsClockInInfo;
    const reading = yield* this.#askClock(isInInfo);
    if (reading !== undefined) return reading;
    const other = yield* this.#askClock(!isInInfo);
    if (other === undefined) this.#line.warnOfRisk(TIME_DENIED);
    else this.#readsClockInInfo = !isInInfo;
    return other;
  }

  /**
   * Of the client's two clocks, the wall clock is read later at the question, and earlier at the reply. A pause between
   * them can then never look like a frozen process.
   */
  #askClock(isInInfo: boolean): Future<ClockReading | undefined> {
    const askedAtMs = systemClock.machineMs();
    const askedWallMs = Date.now() - askedAtMs;
    const { time, serverInfo } = this.#commands;
    return askBehind(this.#line, { commands: isInInfo ? serverInfo : time }, ([answer]) => {
      const wallMs = Date.now();
      const answeredAtMs = systemClock.machineMs();
      const serverMs = timeMsFrom(answer);
      if (serverMs === undefined) return undefined;
      return { serverMs, askedAtMs, answeredAtMs, askedWallMs, answeredWallMs: wallMs - answeredAtMs };
    });
  }

  readGainRecord(): Future<string | null | undefined> {
    return askBehind(this.#line, { commands: READ_GAIN }, ([text]) => {
      if (typeof text === "string" || text === null) return text;
      // One warning is enough for a user who may read none of the guard's keys.
      this.#line.warnOfRisk(GAIN_DENIED, "keys");
      return undefined;
    });
  }

  /** After a failure, the next reading finds no record, and tries again. */
  recordGain(text: string, ttlMs: number): void {
    this.#client.set(CLOCK_KEY, text, "PX", ttlMs).catch(() => undefined);
  }

  readGuardKeys(server: Server): Future<readonly unknown[] | undefined> {
    return askBehind(this.#line, { server, commands: READ_GUARD }, ([keys]) =>
      Array.isArray(keys) ? keys : undefined,
    );
  }

  checkGuard(server: Server, command: AcquireCommand): Future<NodeReply> {
    const reply = new Future<NodeReply>();
    if (!this.isOpenOn(server)) reply.reject(new Error(CLOSED));
    else
      this.#line.writer.write(checkGuard(command, server), {
        onAnswer: (answer) => reply.resolve(replyFromWire("acquire", answer)),
        // The SET has run, even though the script failed.
        onFailure: (failure) =>
          isServerError(failure)
            ? reply.resolve(unknownReply(failureText(failure.message), { mayHaveRun: true }))
            : reply.reject(failure),
      });
    return reply;
  }

  count(request: CountRequest): Future<number | NodeReply> {
    const count = new Future<number | NodeReply>();
    this.#line.writer.write(countCommand(request), {
      onAnswer: (answer) =>
        count.resolve(typeof answer === "string" ? Number(answer) : replyFromWire("acquire", answer)),
      onFailure: (failure) => {
        const reply = replyFromFailure(failure, this.#line.disconnectReason());
        count.resolve(
          reply.isDenied === true ? { ...reply, cause: `${reply.cause}; ${COUNT_NEEDS}` } : reply,
        );
      },
    });
    return count;
  }

  readEvictions(server: Server, withPolicy: boolean): Future<EvictionCounts> {
    const commands = this.#commands.info.slice(0, withPolicy ? 2 : 1);
    return askBehind(this.#line, { server, commands }, ([stats, memory]) => ({
      count: counterFrom(stats, "evicted_keys"),
      commandCount: counterFrom(stats, "total_commands_processed"),
      memory: withPolicy ? { policy: evictionPolicyFrom(memory) } : undefined,
    }));
  }

  /** A record that this user may not read counts as missing. */
  readEvictionRecord(): Future<EvictionRecord | undefined> {
    const asking = Promise.all([this.#client.get(EVICTIONS_KEY), this.#client.pttl(EVICTIONS_KEY)]);
    return futureOf(
      asking.then(([text, leftMs]) => (text === null ? undefined : { text, leftMs }), ignoreRefusal),
    );
  }

  /** After a failure, the next new client waits and tries again. */
  recordEviction(text: string): void {
    this.#client.set(EVICTIONS_KEY, text, "PX", RECORD_TTL_MS).catch((failure: unknown) => {
      if (!isServerError(failure) || !failure.message.startsWith("NOPERM")) return;
      this.#line.warn(
        `has evicted keys, and this user may not record that in ${EVICTIONS_KEY}: every new client leaves the node out ` +
          "for one maximum TTL. Add the key to the user's ACL",
      );
    });
  }

  readGuard(terms: GuardTerms): ReturnType<ServerPort["readGuard"]> {
    this.#guardWriter.prepareRaise(terms);
    // Each vote checks for a promotion too, so this reading may fail.
    const asking = Promise.all([
      this.#client.get(GUARD_KEY),
      this.#client.call("INFO", "replication").catch(() => undefined),
    ]);
    return futureOf(
      asking.then(([guard, info]) => ({ guard: guard ?? "", replication: replicationFrom(info) })),
    );
  }

  survey(terms: GuardTerms): Future<GuardVerdict | undefined> {
    return futureOf(Promise.resolve(terms.survey?.()));
  }

  writeGuard(server: Server, change: GuardChange): Future<number | undefined> {
    return futureOf(this.#guardWriter.admit(server, change));
  }

  replyTo(failure: unknown): ReturnType<ServerPort["replyTo"]> {
    return replyFromFailure(failure, this.#line.disconnectReason());
  }

  get #commands(): typeof DIRECT {
    return twemproxyOf(this.#client)?.isDetected === true ? PROXIED : DIRECT;
  }
}
