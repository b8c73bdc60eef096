/** Reads and writes one node's guard outside the lock commands: admissions, raises and resets. */
import { CLOSED } from "../../core/guard/server-port.ts";
import { guardToWrite, type Server } from "../../core/guard/server.ts";
import type { GuardChange } from "../../core/guard/guard-admission.ts";
import { admitArgumentsOf } from "../commands/wire.ts";
import {
  GUARD_KEY,
  keyOf,
  QUARANTINE_KEY,
  quarantineMsOf,
  RAISE_KEY,
  termsText,
  WAIT_KEY,
} from "../../core/guard/guard-record.ts";
import type { GuardTerms } from "../../ports/command.ts";
import type { GuardReport, GuardReset, GuardState } from "../../ports/node.ts";
import type { ServerConnection } from "../connection/handshake.ts";
import { askWithin, whyNoAnswerText } from "../queries.ts";
import { ADMIT_SCRIPT } from "../commands/scripts.ts";
import {
  END_DURABILITY_SCRIPT,
  RAISE_SCRIPT,
  RECONFIGURED,
  RESET_GUARD_SCRIPT,
} from "../commands/setup-scripts.ts";
import { failureText, isServerError, isTransientError } from "../server-errors.ts";
import type { GuardWarnings } from "./guard-warnings.ts";
import type { NodeLine } from "./node-line.ts";

/** The writer of one node's guard. */
export class GuardWriter {
  readonly #line: NodeLine;
  readonly #warnings: GuardWarnings;
  /** The raises that were sent since the guard last changed. */
  readonly #raises = new Set<string>();

  constructor(line: NodeLine, warnings: GuardWarnings) {
    this.#line = line;
    this.#warnings = warnings;
  }

  /**
   * Replaces the guard that was found.
   * @returns the rest of the quarantine, or `undefined` if another client has written another guard.
   * @throws the server's or the connection's error.
   */
  async admit(server: Server, change: GuardChange): Promise<number | undefined> {
    const { candidate, verdict } = change;
    const { guard, terms } = candidate;
    this.#warnings.ofDowngrade(server);
    if (verdict?.kind === "majority" && verdict.isDurable === true)
      this.#warnings.ofVolatileGuard(server, guard);
    const args = admitArgumentsOf(server, change);
    const writing = this.#line.client.eval(ADMIT_SCRIPT, 2, GUARD_KEY, QUARANTINE_KEY, ...args);
    this.repeatRaises();
    this.prepareRaise(terms);
    const answer = await writing;
    return typeof answer === "number" ? answer : undefined;
  }

  /** Call before a guarded command. Deployment 1 records its target, and deployment 2 raises the guard to it. */
  prepareRaise(terms: GuardTerms): void {
    const { longestLifetimeMs: ownMs, otherLifetimeMs: otherMs } = terms;
    if (otherMs === undefined || this.#raises.has(keyOf(terms))) return;
    this.#raises.add(keyOf(terms));
    const from = termsText({ ...terms, longestLifetimeMs: Math.min(ownMs, otherMs) });
    const step = ownMs > otherMs ? "raise" : "record";
    const { client, warn } = this.#line;
    client.eval(RAISE_SCRIPT, 2, GUARD_KEY, RAISE_KEY, from, quarantineMsOf(terms), step).then(
      (answer) => {
        const targets = String(answer).split(" ");
        if (targets.length === 1) return;
        warn(
          `has several targets for raising the maximum TTL, ${targets.join(" and ")} ms: give every client the same restartGuard.raisingToMs`,
        );
      },
      (failure: unknown) => {
        if (isServerError(failure) && failure.message.startsWith("NOPERM")) {
          warn(
            `cannot take part in raising the maximum TTL (${failureText(failure.message)}): allow ${RAISE_KEY} in the user's ACL, and restart the client`,
          );
        } else this.repeatRaises();
      },
    );
  }

  /** Call when the guard may have been replaced. */
  repeatRaises(): void {
    this.#raises.clear();
  }

  /** @param server resolves with the facts of the connection once it is admitted, and rejects if it is not. */
  read(
    limitMs: number,
    server: () => Promise<Pick<GuardState, "runId" | "isDurable" | "isDeclaredDurable">>,
  ): Promise<GuardReport> {
    const { client } = this.#line;
    return askWithin<GuardReport>({
      client,
      limitMs,
      ask: async () => {
        const [guard, reason, leftMs, targets, waitMs, facts] = await Promise.all([
          client.get(GUARD_KEY),
          client.get(QUARANTINE_KEY),
          client.pttl(QUARANTINE_KEY),
          // The ACL may list only the older keys.
          client.get(RAISE_KEY).catch(() => null),
          client.pttl(WAIT_KEY).catch(() => 0),
          server(),
        ]);
        return {
          kind: "read",
          guard,
          quarantineMs: leftMs === NO_EXPIRY ? Infinity : Math.max(0, leftMs),
          isReconfigured: reason === RECONFIGURED,
          targetsMs: targets?.split(" ").map(Number) ?? [],
          waitMs: Math.max(0, waitMs),
          ...facts,
        };
      },
      giveUp: (why) => {
        const isDenied =
          why.kind === "failed" && isServerError(why.failure) && !isTransientError(why.failure.message);
        return { kind: "unknown", cause: whyNoAnswerText(why, CLOSED), isDenied };
      },
    });
  }

  /**
   * Runs one step of `redlock.reconfigure()`.
   * @param findObjection resolves with a reason not to write, if there is one.
   * @returns why it failed, or `undefined`.
   */
  reset(
    reset: GuardReset,
    connection: ServerConnection,
    findObjection?: () => Promise<string | undefined>,
  ): Promise<string | undefined> {
    const { client } = this.#line;
    const { terms, quarantineMs, limitMs, isExact = false, isRoutine = false, isWaitOnly = false } = reset;
    const keys = [GUARD_KEY, isWaitOnly ? WAIT_KEY : QUARANTINE_KEY];
    const record = terms === undefined ? "" : guardToWrite(terms, connection);
    const args = [record, quarantineMs, String(isExact), isRoutine ? "repaired" : RECONFIGURED];
    const script = reset.endsDurability === true ? END_DURABILITY_SCRIPT : RESET_GUARD_SCRIPT;
    const explain = (failure: unknown): never => {
      if (!isWaitOnly || !isServerError(failure) || !failure.message.startsWith("NOPERM")) throw failure;
      throw new Error(`this user may not record the wait in ${WAIT_KEY}: add the key to the user's ACL`);
    };
    const write = (): Promise<undefined> =>
      client.eval(script, 2, ...keys, ...args).then(() => undefined, explain);
    return askWithin<string | undefined>({
      client,
      limitMs,
      ask: () => findObjection?.().then((objection) => objection ?? write()) ?? write(),
      giveUp: (why) => whyNoAnswerText(why, CLOSED),
    });
  }
}

const NO_EXPIRY = -1;
