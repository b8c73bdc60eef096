/** The restart guard of one node: stored on the server if possible, otherwise tracked by the client. */
import { GUARD_KEY, QUARANTINE_KEY, quarantineMsOf, recordFromText } from "../core/guard-record.ts";
import { FALLBACK_CHOICES } from "../failures.ts";
import type { AcquireCommand, GuardCommand, GuardTerms, LockCommand, NodeReply } from "../ports/command.ts";
import type { Exchange } from "./exchange.ts";
import type { ServerConnection } from "./handshake.ts";
import {
  failureText,
  isCommandDenied,
  isServerError,
  isTransientError,
  unknownReply,
} from "./server-errors.ts";
import {
  checkGuard,
  guardRecords,
  mismatchReply,
  replyFromWire,
  unguarded,
  type WireCommand,
  wireText,
} from "./wire.ts";
import type { CommandWriter, Recipient } from "./writer.ts";

/** The guard's decision about a command. */
export type GuardDecision =
  | { readonly kind: "write"; readonly command: LockCommand | GuardCommand }
  /** Answered locally. */
  | { readonly kind: "answer"; readonly reply: NodeReply }
  /** The guard key is read, and `replyTo` turns its text into the reply. */
  | { readonly kind: "read-guard"; readonly replyTo: (guard: string | null) => NodeReply };

/** A command as requested and as written. */
interface WrittenCommand {
  readonly command: LockCommand | GuardCommand;
  readonly written: LockCommand | GuardCommand;
  readonly connection: ServerConnection;
}

interface NodeGuardOptions {
  readonly wantsScripts: boolean;
  readonly nowMs: () => number;
  /** Called once per problem. */
  readonly warn: (message: string) => void;
}

const GUARDED_FROM_HERE =
  "the restart guard falls back to client-side tracking, so each newly seen server process (or connection) " +
  `is quarantined for one maximum TTL, and FLUSHALL is not detected. ${FALLBACK_CHOICES}`;

/** The client's view of one node's guard. */
export class NodeGuard {
  readonly #options: NodeGuardOptions;
  readonly #quarantine = new ProcessQuarantine();
  readonly #warned = new Set<string>();
  /** The server's error, once it has denied a script. */
  #scriptDenial: string | undefined;
  /** On this connection the server was found without a guard. */
  #foundUnguarded: ServerConnection | undefined;
  /** The configuration last read from the guard key. Only the client-side fallback uses it. */
  #storedTerms: GuardTerms | undefined;
  /** Until then, a lock taken under another node list may be valid. */
  #conflictEndsAtMs = -Infinity;

  constructor(options: NodeGuardOptions) {
    this.#options = options;
  }

  /**
   * Call on a new connection, or when permissions have changed.
   * @returns whether the server is back after another one served its address, and so may lack keys.
   */
  onConnected({ identity, guard = "" }: ServerConnection): boolean {
    this.#scriptDenial = undefined;
    this.#storedTerms = recordFromText(guard)?.terms;
    return this.#quarantine.see(identity, this.#options.nowMs());
  }

  /** Drops the provisional identity once the server reports its `run_id`. Call `onConnected` next. */
  recognize(provisional: ServerConnection, reported: ServerConnection): void {
    if (provisional.identity !== reported.identity) this.#quarantine.forget(provisional.identity);
  }

  evaluate(command: LockCommand | GuardCommand, connection: ServerConnection): GuardDecision {
    switch (command.kind) {
      case "acquire":
      case "extend":
        return command.guard === undefined || this.canGuardItself(connection)
          ? { kind: "write", command }
          : this.#guardFromHere({ ...command, guard: undefined }, command.guard, connection);
      case "trust":
        return this.#trust(command, connection);
      default:
        return { kind: "write", command };
    }
  }

  /** Records a reply, and marks a grant that relied on client-side tracking. */
  complete(reply: NodeReply, { command, written, connection }: WrittenCommand): NodeReply {
    // The guard now exists, written by this client or a concurrent one.
    if (command.kind === "trust" && reply.kind !== "unknown") this.#quarantine.trust(connection.identity);
    if (reply.kind !== "granted") return reply;
    if (command.kind === "survey") this.#foundUnguarded = connection;
    return isGuarded(command) && !isGuarded(written) ? { ...reply, guardedBy: "process" } : reply;
  }

  /** Falls back to client-side tracking if the server denied any script: the encoder then stops sending the guard's. */
  noteError({ name }: WireCommand, message: string): void {
    if (name === "EVAL" && isCommandDenied(message)) this.#scriptDenial = message;
  }

  /** Whether the guard runs on the server. If not, it warns once. */
  canGuardItself({ runId, whyNoRunId, whyNoGuardKeys }: ServerConnection): boolean {
    if (runId === undefined) {
      this.#warnOnce("run_id", `does not report its run_id (${whyNoRunId ?? "INFO"}): ${GUARDED_FROM_HERE}`);
    }
    if (whyNoGuardKeys !== undefined) {
      this.#warnOnce(
        "keys",
        `denies this user access to the guard keys (${whyNoGuardKeys}): ${GUARDED_FROM_HERE}`,
      );
    }
    if (!this.#options.wantsScripts)
      this.#warnOnce("scripts", `has scripts turned off: ${GUARDED_FROM_HERE}`);
    const denial = this.#scriptDenial;
    if (denial !== undefined)
      this.#warnOnce("scripts", `denies scripts to this user (${denial}): ${GUARDED_FROM_HERE}`);
    return (
      this.#options.wantsScripts &&
      denial === undefined &&
      runId !== undefined &&
      whyNoGuardKeys === undefined
    );
  }

  #guardFromHere(command: LockCommand, terms: GuardTerms, connection: ServerConnection): GuardDecision {
    const stored = this.#storedTerms;
    if (stored !== undefined && stored.membership !== terms.membership) {
      return { kind: "read-guard", replyTo: (guard) => this.#recheckConflict(guard ?? "", stored, terms) };
    }
    const nowMs = this.#options.nowMs();
    const leftMs = Math.max(
      this.#quarantine.leftMs(connection.identity, quarantineMsOf(terms), nowMs),
      this.#conflictEndsAtMs - nowMs,
    );
    if (leftMs === 0) return { kind: "write", command };
    return {
      kind: "answer",
      reply: { kind: "refused", reason: "quarantined", leftMs, guardedBy: "process" },
    };
  }

  /** The fallback does not read the node's quarantine key, so it waits by itself after a reconfiguration. */
  #recheckConflict(guard: string, conflicting: GuardTerms, own: GuardTerms): NodeReply {
    const leftMs = Math.max(conflicting.longestLifetimeMs, quarantineMsOf(own));
    this.#conflictEndsAtMs = Math.max(this.#conflictEndsAtMs, this.#options.nowMs() + leftMs);
    this.#storedTerms = recordFromText(guard)?.terms;
    const { membership } = this.#storedTerms ?? own;
    return membership === own.membership
      ? { kind: "refused", reason: "quarantined", leftMs }
      : mismatchReply(guard);
  }

  /** Written even without scripts, so that a later start is not mistaken for the first use. */
  #trust(command: GuardCommand, connection: ServerConnection): GuardDecision {
    if (this.#foundUnguarded !== connection) {
      const cause = "the node was not found unguarded on this connection";
      return { kind: "answer", reply: unknown(cause) };
    }
    return { kind: "write", command };
  }

  #warnOnce(what: string, message: string): void {
    if (this.#warned.has(what)) return;
    this.#warned.add(what);
    this.#options.warn(message);
  }
}

/** Whether the command names a guard. */
export function isGuarded(command: LockCommand | GuardCommand): boolean {
  return "guard" in command && command.guard !== undefined;
}

function unknown(cause: string): NodeReply {
  return { kind: "unknown", cause, mayHaveRun: false };
}

/** An identity dropped beyond this limit counts as new again. */
const SEEN_MAX = 100;

/**
 * The client-side fallback: quarantines each server for one maximum TTL from first sight, including start-up. It cannot
 * detect FLUSHALL.
 */
export class ProcessQuarantine {
  readonly #firstSeenAtMs = new Map<string, number>();
  #latest: string | undefined;
  #beforeLatest: string | undefined;

  /**
   * @param identity the `run_id`, or a connection label if there is none.
   * @returns whether the server is back after another one served its address. Its quarantine then restarts.
   */
  see(identity: string, nowMs: number): boolean {
    const isKnown = this.#firstSeenAtMs.has(identity);
    if (isKnown && identity === this.#latest) return false;
    this.#beforeLatest = this.#latest;
    this.#latest = identity;
    this.#note(identity, nowMs);
    return isKnown;
  }

  /** Drops a provisional identity, so that it does not count as another server. */
  forget(identity: string): void {
    this.#firstSeenAtMs.delete(identity);
    if (this.#latest === identity) this.#latest = this.#beforeLatest;
  }

  #note(identity: string, nowMs: number): void {
    const [oldest] = this.#firstSeenAtMs.keys();
    if (oldest !== undefined && this.#firstSeenAtMs.size >= SEEN_MAX) this.#firstSeenAtMs.delete(oldest);
    this.#firstSeenAtMs.set(identity, nowMs);
  }

  /** The user vouches that no lock is live. */
  trust(identity: string): void {
    this.#firstSeenAtMs.set(identity, -Infinity);
  }

  /** Remaining quarantine in milliseconds. */
  leftMs(identity: string, longestLifetimeMs: number, nowMs: number): number {
    const seenAtMs = this.#firstSeenAtMs.get(identity) ?? nowMs;
    return Math.max(0, seenAtMs + longestLifetimeMs - nowMs);
  }
}

const KEYS = { name: "MGET", args: [GUARD_KEY, QUARANTINE_KEY] } as const;
const READ_GUARD = { ...KEYS, text: wireText(KEYS) };

/** A guard that was verified on a connection. */
interface Finding {
  readonly connection: ServerConnection;
  readonly terms: GuardTerms;
  /** The acceptable guard values. A durable client also accepts `volatile`. */
  readonly records: readonly string[];
}

type Writer = Pick<CommandWriter, "write" | "writeBehind">;

type Asking = Recipient & Pick<Exchange, "connection" | "onReply">;

/** Receives the reply to SET, then the reply to the guard read. */
class SetAndCheck implements Recipient {
  readonly #finding: Finding;
  readonly #asking: Asking;
  readonly #recheck: () => void;
  #isTaken = false;
  #taken: unknown;
  #failure: Error | undefined;

  constructor(finding: Finding, asking: Asking, recheck: () => void) {
    this.#finding = finding;
    this.#asking = asking;
    this.#recheck = recheck;
  }

  onAnswer(answer: unknown): void {
    if (!this.#isTaken) {
      this.#isTaken = true;
      this.#taken = answer;
    } else if (this.#failure !== undefined) this.#asking.onFailure(this.#failure);
    else if (isInOrder(answer, this.#finding)) this.#asking.onAnswer(this.#taken);
    else this.#recheck();
  }

  onFailure(failure: Error): void {
    if (!this.#isTaken) {
      this.#isTaken = true;
      this.#failure = failure;
    } else if (this.#failure === undefined && isServerError(failure)) this.#recheck();
    else this.#asking.onFailure(this.#failure ?? failure);
  }
}

/**
 * The fast path of a guarded acquire: a plain SET with a guard read pipelined behind it. It is used once a script has
 * verified the guard on this connection, because a script makes an acquire take 1.5 times as long.
 *
 * The two commands need not be atomic. If the node lost its keys and the read passes, a whole quarantine has elapsed
 * since. Either the lost locks have expired, or the loss came between the commands and this lock's deadline has passed.
 * A read before the SET would prove neither. A key on a node that did not vote stays until the release, because an
 * extension could count it while an earlier delete is in flight.
 */
export class PlainAcquires {
  readonly #writer: Writer;
  #inOrder: Finding | undefined;
  /** The connection on which the first guard read is pending or was denied. */
  #askedOn: ServerConnection | undefined;

  constructor(writer: Writer) {
    this.#writer = writer;
  }

  /** Sends the command, or returns false if it needs a script. */
  send(command: LockCommand | GuardCommand, exchange: Asking): boolean {
    const finding = this.#inOrder;
    if (finding === undefined || finding.connection !== exchange.connection) return false;
    if (!canBePlain(command) || command.guard !== finding.terms) return false;
    const both = new SetAndCheck(finding, exchange, () => {
      this.#recheck(command, exchange);
    });
    this.#writer.write(unguarded(command), both);
    this.#writer.writeBehind(READ_GUARD, both);
    return true;
  }

  /** After a script has voted, enables the fast path if the guard can be read. */
  noteReply(reply: NodeReply, { written, connection }: Pick<Exchange, "written" | "connection">): void {
    if (this.#inOrder?.connection === connection || this.#askedOn === connection) return;
    if (!canBePlain(written) || written.guard === undefined || !isVote(reply)) return;
    this.#askedOn = connection;
    const { guard: terms } = written;
    const finding = { connection, terms, records: guardRecords(terms, connection) };
    this.#writer.write(READ_GUARD, {
      onAnswer: (found) => {
        this.#askedOn = undefined;
        if (isInOrder(found, finding)) this.#inOrder = finding;
      },
      onFailure: (failure) => {
        if (isTransientError(failure.message)) this.#askedOn = undefined;
      },
    });
  }

  /** Finds out what is wrong with the guard. The value stays until its release or rollback. */
  #recheck(command: AcquireCommand, exchange: Asking): void {
    this.#inOrder = undefined;
    this.#writer.write(checkGuard(command, exchange.connection), {
      onAnswer: (answer) => {
        const reply = replyFromWire("acquire", answer);
        exchange.onReply(reply.kind === "refused" ? { ...reply, mayHold: true } : reply);
      },
      onFailure: (failure) => {
        if (isServerError(failure)) exchange.onReply(uncheckedReply(failure));
        else exchange.onFailure(failure);
      },
    });
  }
}

/** Whether it acquires one resource without replacing a value. */
function canBePlain(command: LockCommand | GuardCommand): command is AcquireCommand {
  return command.kind === "acquire" && command.others === undefined && command.replaces === undefined;
}

/** The SET has run, even though the script failed. */
function uncheckedReply({ message }: Error): NodeReply {
  return unknownReply(failureText(message), { mayHaveRun: true });
}

function isInOrder(found: unknown, { records }: Finding): boolean {
  if (!Array.isArray(found)) return false;
  const [guard, quarantine] = found as readonly unknown[];
  return quarantine === null && typeof guard === "string" && records.includes(guard);
}

function isVote(reply: NodeReply): boolean {
  return reply.kind === "granted" || (reply.kind === "refused" && reply.reason === "held");
}
