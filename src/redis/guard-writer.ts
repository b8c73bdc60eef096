/** Reads and writes one node's guard outside the lock commands: claims, raises and resets. */
import type { Redis } from "ioredis";
import {
  describeGuard,
  accepts,
  GUARD_KEY,
  isOfEarlierProcess,
  QUARANTINE_KEY,
  quarantineMsOf,
  RAISE_KEY,
  recordFromText,
  termsText,
} from "../core/guard-record.ts";
import { raises } from "../core/guard-survey.ts";
import type { GuardTerms, GuardVerdict, NodeReply } from "../ports/command.ts";
import type { GuardReport, GuardReset } from "../ports/node.ts";
import type { ServerConnection } from "./handshake.ts";
import { askWithin, whyNoAnswerText } from "./queries.ts";
import { CLAIM_SCRIPT, RAISE_SCRIPT, RECONFIGURED, RESET_GUARD_SCRIPT } from "./scripts.ts";
import { failureText, isTransientError, unknownReply } from "./server-errors.ts";
import { isServerError, mismatchReply, recordOf, replyFromFailure } from "./wire.ts";

interface GuardWriterOptions {
  readonly client: Redis;
  readonly isOpenOn: (connection: ServerConnection) => boolean;
  /** Reports each message once. */
  readonly warn: (message: string) => void;
}

/** A client's configuration, on one connection. */
interface Claimant {
  readonly terms: GuardTerms;
  readonly connection: ServerConnection;
  /** The quarantine starts even if another client changes the guard first. */
  readonly isForced?: boolean;
}

const CLOSED = "the connection was closed";
const UNDECIDED = "it needs a new guard, and too few nodes answered to confirm this client's configuration";

/** The writer of one node's guard. No method rejects. */
export class GuardWriter {
  readonly #options: GuardWriterOptions;
  /** Commands share the claim that is under way for their configuration. */
  readonly #claims = new Map<string, Promise<NodeReply>>();
  /** The raises that were sent since the guard last changed. */
  readonly #raises = new Set<string>();

  constructor(options: GuardWriterOptions) {
    this.#options = options;
  }

  /**
   * Handles a guard that a lock script refused, and replaces it if the other nodes allow that.
   * @param found the guard's text; empty if there is none.
   * @returns the vote, which is never a grant.
   */
  claim(found: string, claimant: Claimant): Promise<NodeReply> {
    return this.#shared(`claim ${keyOf(claimant.terms)}`, () => this.#claim(found, claimant));
  }

  /** Starts a quarantine although the guard may look valid. @returns the vote. */
  quarantine(claimant: Claimant): Promise<NodeReply> {
    return this.#shared(`quarantine ${keyOf(claimant.terms)}`, async () => {
      const found = (await this.#options.client.get(GUARD_KEY)) ?? "";
      const terms = recordFromText(found)?.terms;
      if (terms === undefined || !accepts(claimant.terms, terms)) return await this.#claim(found, claimant);
      return await this.#write(found, { ...claimant, isForced: true }, { kind: "unopposed", ...terms });
    });
  }

  /** Call before a guarded command. Deployment 1 records its target, and deployment 2 raises the guard to it. */
  prepareRaise(terms: GuardTerms): void {
    const { longestLifetimeMs: ownMs, otherLifetimeMs: otherMs } = terms;
    if (otherMs === undefined || this.#raises.has(keyOf(terms))) return;
    this.#raises.add(keyOf(terms));
    const from = termsText({ ...terms, longestLifetimeMs: Math.min(ownMs, otherMs) });
    const step = ownMs > otherMs ? "raise" : "record";
    const { client, warn } = this.#options;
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

  read(limitMs: number): Promise<GuardReport> {
    const { client } = this.#options;
    return askWithin<GuardReport>({
      client,
      limitMs,
      ask: async () => {
        const [guard, reason, leftMs, targets] = await Promise.all([
          client.get(GUARD_KEY),
          client.get(QUARANTINE_KEY),
          client.pttl(QUARANTINE_KEY),
          // The ACL may list only the older keys.
          client.get(RAISE_KEY).catch(() => null),
        ]);
        const quarantineMs = leftMs === NO_EXPIRY ? Infinity : Math.max(0, leftMs);
        const targetsMs = targets?.split(" ").map(Number) ?? [];
        return { kind: "read", guard, quarantineMs, isReconfigured: reason === RECONFIGURED, targetsMs };
      },
      giveUp: (why) => {
        const isDenied =
          why.kind === "failed" && isServerError(why.failure) && !isTransientError(why.failure.message);
        return { kind: "unknown", cause: whyNoAnswerText(why, CLOSED), isDenied };
      },
    });
  }

  /** Runs one step of `redlock.reconfigure()`. @returns why it failed, or `undefined`. */
  reset(reset: GuardReset, connection: ServerConnection): Promise<string | undefined> {
    const { client } = this.#options;
    const { terms, quarantineMs, limitMs, isExact = false } = reset;
    const args = [terms === undefined ? "" : recordOf(terms, connection), quarantineMs, String(isExact)];
    return askWithin<string | undefined>({
      client,
      limitMs,
      ask: () => client.eval(RESET_GUARD_SCRIPT, 2, GUARD_KEY, QUARANTINE_KEY, ...args).then(() => undefined),
      giveUp: (why) => whyNoAnswerText(why, CLOSED),
    });
  }

  #shared(key: string, run: () => Promise<NodeReply>): Promise<NodeReply> {
    const claim =
      this.#claims.get(key) ??
      run()
        .catch((failure: unknown) => replyFromFailure(failure, CLOSED))
        .finally(() => this.#claims.delete(key));
    this.#claims.set(key, claim);
    return claim;
  }

  async #claim(found: string, claimant: Claimant): Promise<NodeReply> {
    const { terms, connection } = claimant;
    const record = recordFromText(found);
    const isOwn = isMissingOrOwn(found, terms);
    const isOutdated =
      record !== undefined && (isOfEarlierProcess(record, connection.runId) || raises(terms, record.terms));
    if (!isOwn && !isOutdated) return mismatchReply(found);
    const verdict = (await terms.survey?.()) ?? { kind: "unopposed", ...terms };
    if (verdict.kind === "undecided") return unknownReply(UNDECIDED, { mayHaveRun: false });
    if (verdict.kind === "majority" || (verdict.kind === "unopposed" && isOwn))
      return await this.#write(found, claimant, verdict);
    // This is no veto: a client that gets a quorum has the majority that replaces the guard.
    const other = isOwn && verdict.kind === "opposed" ? verdict.guard : found;
    const where = isOwn ? " (like other nodes; it needs a new guard)" : "";
    return { kind: "refused", reason: "mismatched", found: describeGuard(other) + where };
  }

  async #write(
    expected: string,
    { terms, connection, isForced = false }: Claimant,
    { longestLifetimeMs, quarantineMs = 0 }: Extract<GuardVerdict, { longestLifetimeMs: number }>,
  ): Promise<NodeReply> {
    const { client, isOpenOn } = this.#options;
    if (!isOpenOn(connection)) return unknownReply(CLOSED, { mayHaveRun: false });
    const lengthMs = Math.max(quarantineMsOf(terms), quarantineMs);
    const args = [
      recordOf({ ...terms, longestLifetimeMs }, connection),
      lengthMs,
      expected,
      String(isForced),
    ];
    const claiming = client.eval(CLAIM_SCRIPT, 2, GUARD_KEY, QUARANTINE_KEY, ...args);
    this.repeatRaises();
    this.prepareRaise(terms);
    const answer = await claiming;
    if (typeof answer === "number") return { kind: "refused", reason: "quarantined", leftMs: answer };
    return unknownReply("its guard changed while this client was replacing it", { mayHaveRun: false });
  }
}

const NO_EXPIRY = -1;

/** Whether the guard is missing or has the client's configuration. If a script refused it, a quarantine is due. */
export function isMissingOrOwn(found: string, terms: GuardTerms): boolean {
  const record = recordFromText(found);
  return found === "" || (record !== undefined && accepts(terms, record.terms));
}

function keyOf(terms: GuardTerms): string {
  return `${termsText(terms)} ${String(terms.otherLifetimeMs)}`;
}
