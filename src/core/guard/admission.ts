/**
 * The admission of a server whose guard is not valid. It is the only way in which a client starts the quarantine after a
 * restart or a flush. It runs when a script has refused the guard, and on each new connection. guard-admission.ts decides,
 * and `ADMIT_SCRIPT` writes the quarantine and the guard in one step.
 */
import { GRANTED, type GuardTerms, type NodeReply } from "../../ports/command.ts";
import { type Future, start, type Steps } from "../future.ts";
import { type Motion, unknownFor } from "./ballot.ts";
import { admissionOf, type Candidate } from "./guard-admission.ts";
import { keyOf } from "./guard-record.ts";
import { describeGuard, mismatchReply } from "../configuration/mismatch.ts";
import { CLOSED, type ServerPort } from "./server-port.ts";
import type { Server } from "./server.ts";
import type { Setups } from "./setups.ts";

interface Application {
  readonly server: Server;
  readonly terms: GuardTerms;
  /** No lock command waits for it. */
  readonly isIdle: boolean;
  /** The guard that a script has just refused, if any. */
  readonly guard: string | undefined;
}

const UNDECIDED = "it needs a new guard, and too few nodes answered to confirm this client's configuration";
const CHANGED = "its guard changed while this client was replacing it";
/** An idle client asks the other nodes again after a pause, which doubles. */
const PAUSE = { firstMs: 250, longestMs: 30_000 };

/** The admissions of one node. Inside this class, `granted` stands for no objection, and is not a vote. */
export class Admissions {
  readonly #port: ServerPort;
  readonly #setups: Setups;
  /** Commands share the run that is under way for their configuration. */
  readonly #runs = new Map<string, Future<NodeReply>>();

  constructor(port: ServerPort, setups: Setups) {
    this.#port = port;
    this.#setups = setups;
  }

  /** The vote of commands that were refused for this guard, or not written. It is never a grant. */
  *voteFor({ server, terms }: Motion, guard: string | undefined): Steps<NodeReply> {
    const reply = terms && (yield* this.#shared({ server, terms, isIdle: false, guard }));
    return reply === undefined || reply.kind === "granted" ? unknownFor(CHANGED) : reply;
  }

  /**
   * Runs without a command, because a client may send none for a long time, even while it holds a lock. A client that has
   * never locked does so only for a loss that it has seen. It ends after the first try.
   */
  *admitIdle(server: Server, terms: GuardTerms, pauseMs: number = PAUSE.firstMs): Steps<void> {
    const isDue = terms.isInUse?.() === true || this.#setups.hasLostKeys(server, terms, this.#port.nowMs());
    if (!isDue || !this.#port.isOpenOn(server)) return;
    const reply = yield* this.#shared({ server, terms, isIdle: true, guard: undefined });
    if (reply.kind !== "unknown" || reply.isFinal === true || !this.#port.isOpenOn(server)) return;
    const nextMs = Math.min(2 * pauseMs, PAUSE.longestMs);
    this.#port.pause(pauseMs).whenEnded(() => start(this.admitIdle(server, terms, nextMs)));
  }

  #shared(application: Application): Future<NodeReply> {
    const { server, terms, isIdle, guard } = application;
    const key = JSON.stringify([server.identity, keyOf(terms), isIdle, guard]);
    const run = this.#runs.get(key) ?? start(this.#reported(application));
    this.#runs.set(key, run);
    run.whenEnded(() => this.#runs.delete(key));
    return run;
  }

  *#reported(application: Application): Steps<NodeReply> {
    let reply: NodeReply;
    try {
      reply = yield* this.#admit(application);
    } catch (failure) {
      reply = this.#port.replyTo(failure);
    }
    this.#port.report(reply);
    return reply;
  }

  *#admit({ server, terms, isIdle, guard: refused }: Application): Steps<NodeReply> {
    const hasLostKeys = this.#setups.hasLostKeys(server, terms, this.#port.nowMs());
    const read = refused === undefined ? yield* this.#port.readGuard(terms) : undefined;
    // On a replica, a write would fail, and cause a reconnect and another admission.
    if (isIdle && read?.replication.isReplica === true) return GRANTED;
    const isPromoted = read?.replication.promotedFrom !== undefined;
    const { runId, durability } = server;
    const guard = refused ?? read?.guard ?? "";
    const reply = yield* this.#settle(server, {
      guard,
      runId,
      durability,
      hasLostKeys,
      isPromoted,
      terms,
      isIdle,
    });
    if ("leftMs" in reply && hasLostKeys) this.#setups.noteQuarantined(server);
    return isPromoted ? yield* this.#setups.recordPromotion(server, terms, reply) : reply;
  }

  *#settle(server: Server, candidate: Candidate): Steps<NodeReply> {
    const { terms, guard } = candidate;
    const verdict = admissionOf(candidate).kind === "survey" ? yield* this.#port.survey(terms) : undefined;
    const admission = admissionOf(candidate, verdict ?? { kind: "unopposed", ...terms });
    switch (admission.kind) {
      case "valid":
      case "promotion":
        return GRANTED;
      case "survey":
      case "undecided":
        return unknownFor(UNDECIDED);
      case "mismatched":
        return mismatchReply(admission.guard);
      case "opposed": {
        // This is no veto: only a running server's own guard is.
        const where = admission.guard === guard ? "" : " (like other nodes; it needs a new guard)";
        return { kind: "refused", reason: "mismatched", found: describeGuard(admission.guard) + where };
      }
      case "adopt":
      case "quarantine": {
        const objection = yield* this.#setups.objectToGuard(server);
        if (objection !== undefined || !this.#port.isOpenOn(server)) return objection ?? unknownFor(CLOSED);
        const { marginMs } = this.#setups;
        const leftMs = yield* this.#port.writeGuard(server, { admission, candidate, verdict, marginMs });
        if (leftMs === undefined) return unknownFor(CHANGED);
        return admission.kind === "adopt" && leftMs === 0
          ? GRANTED
          : { kind: "refused", reason: "quarantined", leftMs };
      }
    }
  }
}
