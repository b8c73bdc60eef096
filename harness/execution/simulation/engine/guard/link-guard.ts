/**
 * Drives the shipped restart guard on one link, as `src/redis` does on a real connection. It decides nothing.
 *
 * A write is one message: a lock command, and the questions that the gate asks behind it. One reply answers them all.
 * The handshake takes no message of its own, because the round trip of a reconnect stands for it.
 */
import {
  type AcquireCommand,
  canBePlain,
  type ExtendCommand,
  Future,
  Gate,
  GUARD_KEY,
  type GuardReport,
  type GuardTerms,
  type NodeReply,
  OtherSetups,
  purposeOf,
  type Server,
  start,
  SURVEY_LIMIT_MS,
  type Voter,
} from "../../../../../src/internal.ts";
import type { LabCommand } from "../../../clients/strategies/lab-effect.ts";
import type { GuardedServer } from "../../redis/simulated-node.ts";
import type { Connection, ReplyHandler } from "../network/connection.ts";
import type { VirtualNode } from "../virtual-node.ts";
import { DISCONNECTED, type Question } from "./question.ts";
import { TextbookPort } from "./textbook-port.ts";
import { type PortLine, replicationOf, VirtualPort } from "./virtual-port.ts";

export interface LinkGuardParts extends Pick<PortLine, "clock" | "wallMs" | "survey"> {
  readonly node: VirtualNode;
  readonly terms: GuardTerms;
  /** False for textbook Redlock, which has only the quarantine. */
  readonly isCoordinator: boolean;
  readonly isIdle: () => boolean;
}

/** One command on its way to a vote. */
export interface Asked {
  readonly command: LabCommand;
  readonly handler: ReplyHandler;
  readonly untilMs: number;
  readonly place: number;
}

/** The interval of a real connection's PINGs while it is idle. */
const HEARTBEAT_MS = 750;
const UNREACHED: GuardReport = { kind: "unknown", cause: "no answer" };

export class LinkGuard {
  readonly gate: Gate;
  readonly #setups: OtherSetups;
  readonly #port: VirtualPort;
  readonly #parts: LinkGuardParts;
  #open: { readonly connection: Connection; readonly server: Server } | undefined;
  /** While the gate judges a write that is about to leave, its questions. */
  #behind: Question[] | undefined;
  #heardAtMs = -Infinity;

  constructor(parts: LinkGuardParts) {
    const isOpenOn = (server: Server): boolean => this.#open?.server === server;
    const line = { ...parts, isOpenOn, send: (question: Question) => this.#sendQuestion(question) };
    this.#parts = parts;
    this.#port = parts.isCoordinator ? new VirtualPort(line) : new TextbookPort(line);
    this.#setups = new OtherSetups({ port: this.#port, givenAs: "server", wantsScripts: true });
    this.gate = new Gate({ neverEvicts: false, port: this.#port, setups: this.#setups });
  }

  /** @param isWarm the client has connected before the run, so its first questions take no time. */
  open(connection: Connection, { isWarm }: { readonly isWarm: boolean }): void {
    const { node, terms, isCoordinator } = this.#parts;
    const server = node.server.ask(factsOf, {});
    start(this.#setups.screen(server));
    this.#open = { connection, server };
    this.#heardAtMs = this.#port.nowMs();
    this.gate.evictions.noteOpen(server);
    const questions = this.#collect(() => this.gate.clock.noteHandshake(terms));
    if (isWarm) for (const question of questions) answerAtOnce(question, node);
    else for (const question of questions) this.#sendQuestion(question);
    if (!isWarm) start(this.gate.admissions.admitIdle(server, terms));
    if (isCoordinator) this.#beat(server);
  }

  close(): void {
    if (this.#open !== undefined) this.#setups.history.noteHeard(this.#open.server, this.#heardAtMs);
    this.#open = undefined;
    this.#setups.noteClosed();
  }

  /** @returns false for a command that names no guard, which the caller sends by itself. */
  send(asked: Asked): boolean {
    const command = judgedAs(asked.command);
    if (this.#open === undefined || command?.guard === undefined) return false;
    const { connection, server } = this.#open;
    const ballot = this.gate.open({ server, terms: command.guard, purpose: purposeOf(command) });
    const count = (vote: NodeReply): void => asked.handler.onReply(vote, asked.place);
    const voter: Voter = { command, untilMs: asked.untilMs, reply: undefined, count };
    ballot.voters.push(voter);
    const answered = new Future<void>();
    const { kind } = ballot.clearance;
    if (kind === "admit" || kind === "withheld") {
      // A vote never comes within the call that asks for it.
      this.#port.pause(0).whenEnded(() => this.gate.judge(ballot, answered));
      return true;
    }
    const questions = this.#collect(() => this.gate.judge(ballot, answered));
    const onReply: ReplyHandler["onReply"] = (reply) => {
      if (reply.kind === "counted") return;
      if (reply.kind === "unknown") count(reply);
      else voter.reply = reply;
      if (reply.kind !== "unknown") this.#heardAtMs = ballot.sentAtMs;
      answered.resolve();
    };
    const isPlain = kind === "plain" && asked.command === command && canBePlain(command);
    connection.send(isPlain ? { ...command, guard: undefined } : asked.command, { onReply }, { questions });
    return true;
  }

  /** For a survey by another link of this client. */
  readGuard(): Future<GuardReport> {
    const report = new Future<GuardReport>();
    const reading = this.#port.ask("get", ({ keys, runId }) => ({ guard: keys.read(GUARD_KEY), runId }));
    const read = function* (): Generator<Future<unknown>, void, void> {
      report.resolve({ kind: "read", quarantineMs: 0, targetsMs: [], ...(yield* reading) });
    };
    start(read()).whenEnded(() => report.resolve(UNREACHED));
    this.#port.pause(SURVEY_LIMIT_MS).whenEnded(() => report.resolve(UNREACHED));
    return report;
  }

  #collect(ask: () => void): readonly Question[] {
    const questions: Question[] = [];
    this.#behind = questions;
    ask();
    this.#behind = undefined;
    return questions;
  }

  #sendQuestion(question: Question): void {
    if (this.#behind !== undefined) this.#behind.push(question);
    else if (this.#open !== undefined) this.#open.connection.ask(question);
    else question.result.reject(DISCONNECTED);
  }

  #beat(server: Server): void {
    this.#parts.clock.at(this.#port.nowMs() + HEARTBEAT_MS, () => {
      if (this.#open?.server !== server) return;
      this.gate.watch(server, this.#parts.terms, this.#parts.isIdle());
      this.#beat(server);
    });
  }
}

function answerAtOnce(question: Question, node: VirtualNode): void {
  node.server.ask(question.run, {});
  question.deliver();
}

/** The result of a handshake. */
function factsOf(server: GuardedServer): Server {
  const { runId, keys, uptimeMs, evictionPolicy } = server;
  return {
    runId,
    identity: runId,
    keySpace: "",
    guard: keys.read(GUARD_KEY) ?? undefined,
    whyNoGuardKeys: undefined,
    durability: "volatile",
    isDeclaredDurable: false,
    mayEvict: evictionPolicy !== "noeviction",
    // INFO counts whole seconds, and so may show one too many.
    uptimeMs: Math.max(0, uptimeMs - 1000),
    replication: replicationOf(server),
  };
}

/** The coordinator's command that a mutant's command stands for. */
function judgedAs(command: LabCommand): AcquireCommand | ExtendCommand | undefined {
  switch (command.kind) {
    case "acquire":
    case "extend":
      return command;
    case "guarded-by-uptime":
      return command.command;
    case "acquire-again":
    case "acquire-replicated":
      return { ...command, kind: "acquire" };
    default:
      return undefined;
  }
}
