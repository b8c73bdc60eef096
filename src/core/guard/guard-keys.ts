/**
 * Checks the guard for plain acquires. A script makes an acquire take 1.5 times as long. So once a script has verified the
 * guard on a connection, an acquire of one key is a bare `SET … NX`, and the guard's keys are read behind the write.
 *
 * The two need not be atomic. If the server has lost its keys and the read passes, a whole quarantine has gone by since.
 * Either the lost locks have expired, or the loss came after the `SET` and this lock's own deadline has passed. A read
 * before the `SET` would prove neither.
 */
import type {
  AcquireCommand,
  GuardCommand,
  GuardTerms,
  LockCommand,
  NodeReply,
} from "../../ports/command.ts";
import type { Future, Steps } from "../future.ts";
import type { Ballot, Clearance, Motion } from "./ballot.ts";
import { haveSameTerms } from "./guard-record.ts";
import type { ServerPort } from "./server-port.ts";
import { acceptedGuards, type Server } from "./server.ts";

type Keys = readonly unknown[] | undefined;

const SCRIPTED: Clearance = { kind: "scripted" };
const PLAIN: Clearance = { kind: "plain" };

/** The plain acquires of one node. */
export class GuardKeys {
  readonly #port: ServerPort;
  #verified:
    | { readonly server: Server; readonly terms: GuardTerms; readonly guards: readonly string[] }
    | undefined;
  /** Each denial goes into the server's ACL log, so the read is not tried again on that connection. */
  #deniedOn: Server | undefined;

  constructor(port: ServerPort) {
    this.#port = port;
  }

  clear({ server, terms }: Motion): Clearance {
    return this.#verified?.server === server && haveSameTerms(this.#verified.terms, terms) ? PLAIN : SCRIPTED;
  }

  /** For scripts, the read only finds out whether the next acquires can be plain. */
  readBehind({ server, clearance, voters }: Ballot): Future<Keys> | undefined {
    const isWanted =
      clearance.kind === "plain" || (clearance.kind === "scripted" && this.#deniedOn !== server);
    return isWanted && voters.some(({ command }) => canBePlain(command))
      ? this.#port.readGuardKeys(server)
      : undefined;
  }

  /** Call when the replies have come. Unless the read allows a vote, it replaces the reply of each plain acquire. */
  *check(ballot: Ballot, reading: Future<Keys>): Steps<void> {
    const { server, clearance, voters } = ballot;
    let refusal: NodeReply | undefined;
    try {
      if (this.#allowsVote(ballot, yield* reading) || clearance.kind !== "plain") return;
      const command = voters.map((voter) => voter.command).find(canBePlain);
      refusal = command && (yield* this.#port.checkGuard(server, command));
    } catch (failure) {
      refusal = { ...this.#port.replyTo(failure), mayHaveRun: true };
    }
    // The key stays until its release or rollback. An extension could count it while a delete from here is in flight.
    const reply = refusal?.kind === "refused" ? ({ ...refusal, mayHold: true } as const) : refusal;
    for (const voter of clearance.kind === "plain" ? voters : [])
      if (voter.reply !== undefined && canBePlain(voter.command)) voter.reply = reply;
  }

  /** The scripts make the same check on the server. */
  #allowsVote({ server, terms, voters }: Ballot, keys: Keys): boolean {
    if (keys === undefined) this.#deniedOn = server;
    const known = this.clear({ server, terms, purpose: "lock" }) === PLAIN ? this.#verified : undefined;
    const [guard, quarantine] = keys ?? [];
    this.#verified = undefined;
    if (quarantine !== null || typeof guard !== "string") return false;
    const verified = known ?? (terms && { server, terms, guards: acceptedGuards(terms, server) });
    const isValid = verified?.guards.includes(guard) === true;
    // A server that denies scripts must not get plain acquires: the client then keeps the guard by itself.
    const hasRun = known !== undefined || voters.some(({ reply }) => reply !== undefined);
    if (isValid && hasRun) this.#verified = verified;
    return isValid;
  }
}

/** Whether it acquires one resource without replacing a value. */
export function canBePlain(command: LockCommand | GuardCommand): command is AcquireCommand {
  return command.kind === "acquire" && command.others === undefined && command.replaces === undefined;
}
