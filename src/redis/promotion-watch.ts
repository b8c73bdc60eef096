/**
 * Detects failback. A master that is demoted and promoted again keeps its `run_id`, its guard and possibly its
 * connections, but holds another server's data. Only its replication ID changes.
 *
 * On a node that replicates, a vote therefore waits for an `INFO replication` that is pipelined behind the command. The
 * first client to see a promotion quarantines the node and records the ID in `REPLICATION_KEY`. The ID has a key of its
 * own because every client, of any version, must write the same guard.
 *
 * Votes of other nodes do not wait while the latest reading is recent. Its age is checked with each command, because a
 * paused client would miss a poll.
 */
import type { Redis } from "ioredis";
import { QUARANTINE_KEY, quarantineMsOf, REPLICATION_KEY } from "../core/guard-record.ts";
import type { GuardTerms } from "../ports/command.ts";
import type { GivenAs } from "../ports/node.ts";
import { ManagedClient } from "./client.ts";
import type { ConfirmReply, Exchange } from "./exchange.ts";
import { isGuarded } from "./guard.ts";
import { RECORD_PROMOTION_SCRIPT } from "./scripts.ts";
import { REPLACED, SENTINEL_MARGIN_MS, type SentinelWatch } from "./sentinel-watch.ts";
import { failureText, isServerError, isTransientError, unknownReply } from "./server-errors.ts";
import { infoFieldsFrom } from "./server-info.ts";
import { atEndOfTick } from "./writer.ts";

/** How long commands go without a reading. Twice this is allowed at the reply, so that a slow link adds no round trip. */
const TRUSTED_MS = 100;
const MILLIS_PER_SECOND = 1000;
/** The default of `repl-backlog-ttl`. */
const BACKLOG_TTL_S = 3600;

interface PromotionWatchOptions {
  readonly client: Redis;
  /** A node behind Sentinel or in a Cluster counts as replicating even without a replica. */
  readonly givenAs: GivenAs;
  /** Writes the lock commands that are still buffered. */
  readonly flush: () => void;
  readonly nowMs: () => number;
  /** Reports each message once. */
  readonly warn: (message: string) => void;
}

/** The span for which a server process keeps one replication ID. */
interface Epoch {
  readonly runId: string;
  readonly replicationId: string | undefined;
  readonly isPromoted: boolean;
  replicates: boolean;
  /** Start of the client-side quarantine, for a client that cannot record the promotion. */
  seenAtMs: number;
}

interface Reading {
  readonly epoch: Epoch;
  /** The promotion is recorded on the node, and its quarantine is over. */
  readonly isSettled: boolean;
}

type Watched = Pick<Exchange, "command" | "written" | "connection" | "sentAtMs">;

/** The replication state of one node, as one client knows it. */
export class PromotionWatch {
  readonly #options: PromotionWatchOptions;
  readonly #sentinels: SentinelWatch | undefined;
  #epoch: Epoch | undefined;
  /** When the server on the current connection was last asked and found not to replicate. */
  #standaloneAtMs = -Infinity;
  #askedAtMs = -Infinity;
  /** Shared by the commands of the current tick. */
  #nextReading: Promise<Reading | Error> | undefined;

  constructor(options: PromotionWatchOptions) {
    this.#options = options;
    if (options.client instanceof ManagedClient) this.#sentinels = options.client.watchSentinels();
    options.client.on("close", () => {
      this.#standaloneAtMs = -Infinity;
    });
  }

  /** Call in the tick in which the command is written. @returns `undefined` if its reply counts as it is. */
  watch(exchange: Watched): ConfirmReply | undefined {
    return exchange.sentAtMs - this.#standaloneAtMs < TRUSTED_MS ? undefined : this.#readBehind(exchange);
  }

  /** Call at the reply to a command that was not watched: the client or the command may have been delayed since. */
  watchLate(exchange: Watched): ConfirmReply | undefined {
    if (!isGuarded(exchange.command)) return undefined;
    const isRecent = this.#options.nowMs() - this.#standaloneAtMs < 2 * TRUSTED_MS;
    return isRecent ? undefined : this.#readBehind(exchange);
  }

  #readBehind(exchange: Watched): ConfirmReply | undefined {
    const terms = "guard" in exchange.command ? exchange.command.guard : undefined;
    const { runId } = exchange.connection;
    if (terms === undefined || runId === undefined) return undefined;
    this.#nextReading ??= new Promise((resolve) => {
      atEndOfTick(() => {
        this.#nextReading = undefined;
        this.#options.flush();
        resolve(this.#read(runId, terms).catch(errorFrom));
      });
    });
    const pending = this.#nextReading;
    const isCurrent = this.#sentinels?.isCurrent(exchange.sentAtMs);
    return async (reply) => {
      if (reply.kind === "unknown" || (reply.kind === "refused" && reply.reason === "mismatched"))
        return reply;
      // Only the client whose guard was written has vouched for the node.
      if (exchange.command.kind === "trust" && reply.kind !== "granted") return reply;
      if (isCurrent !== undefined && !(await isCurrent)) return unknownReply(REPLACED, { mayHaveRun: true });
      const reading = await pending;
      const left =
        reading instanceof Error ? reading : await this.#leftMs(reading, exchange, terms).catch(errorFrom);
      if (left instanceof Error) return unknownReply(failureText(left.message), { mayHaveRun: true });
      return left > 0 ? { kind: "refused", reason: "quarantined", leftMs: left, mayHold: true } : reply;
    };
  }

  async #read(runId: string, terms: GuardTerms): Promise<Reading> {
    const { client, givenAs, nowMs } = this.#options;
    const askedAtMs = nowMs();
    const mayBePromoted = this.#epoch?.runId !== runId || this.#epoch.isPromoted;
    // The quarantine is read last: it is written together with the ID, possibly between the two reads.
    const keys = mayBePromoted ? [REPLICATION_KEY, QUARANTINE_KEY] : [];
    const [info, recordedId, quarantine] = await Promise.all([
      client.call("INFO", "replication").catch(ignoreRefusal),
      ...keys.map((key) => client.get(key).catch(ignoreRefusal)),
    ]);
    const fields = infoFieldsFrom(info);
    const known = this.#epoch?.runId === runId ? this.#epoch : undefined;
    const hasNewId =
      known !== undefined && known.replicationId !== (fields.get("master_replid") ?? known.replicationId);
    const mayHidePromotion =
      hasNewId && !isNonZero(fields, "master_replid2") && (await this.#mayHidePromotion(known, terms));
    const epoch = this.#noteEpoch(runId, fields, mayHidePromotion);
    const isStandalone = !epoch.replicates && givenAs !== "sentinel" && givenAs !== "cluster";
    // Without an ID, another reading would show nothing.
    const trustedFromMs = epoch.replicationId === undefined ? Infinity : askedAtMs;
    this.#standaloneAtMs = isStandalone ? trustedFromMs : -Infinity;
    this.#askedAtMs = askedAtMs;
    return { epoch, isSettled: recordedId === epoch.replicationId && quarantine === null };
  }

  /**
   * The ID also changes with the first replica and when the backlog is freed. The latter erases `master_replid2`, but
   * no sooner than `repl-backlog-ttl` after a promotion. Normally every lost lock has expired by then.
   */
  async #mayHidePromotion({ replicates }: Epoch, terms: GuardTerms): Promise<boolean> {
    const { client, nowMs, warn } = this.#options;
    const unseenMs = nowMs() - this.#askedAtMs;
    const config = await client.call("CONFIG", "GET", "repl-backlog-ttl").catch(ignoreRefusal);
    const ttlS = Number((Array.isArray(config) ? config[1] : undefined) ?? BACKLOG_TTL_S);
    const ttlMs = ttlS * MILLIS_PER_SECOND;
    // With 0 the backlog is never freed.
    if (ttlMs === 0 || ttlMs > quarantineMsOf(terms) || (!replicates && unseenMs < ttlMs)) return false;
    warn(
      `has a new replication ID, and its repl-backlog-ttl of ${String(ttlS)} s is too short to rule out a failback, ` +
        "so it is quarantined: set that above the maximum TTL",
    );
    return true;
  }

  #noteEpoch(runId: string, fields: ReadonlyMap<string, string>, mayHidePromotion: boolean): Epoch {
    let epoch = this.#epoch?.runId === runId ? this.#epoch : undefined;
    const replicationId = fields.get("master_replid") ?? epoch?.replicationId;
    if (epoch === undefined || epoch.replicationId !== replicationId) {
      const isPromoted = isNonZero(fields, "master_replid2") || mayHidePromotion;
      epoch = { runId, replicationId, isPromoted, replicates: isPromoted, seenAtMs: this.#options.nowMs() };
    }
    epoch.replicates ||= isNonZero(fields, "repl_backlog_active") || isNonZero(fields, "connected_slaves");
    this.#epoch = epoch;
    return epoch;
  }

  /** Time until the node may vote after its latest promotion; 0 or less if it may now. */
  async #leftMs({ epoch, isSettled }: Reading, { written }: Watched, terms: GuardTerms): Promise<number> {
    if (!epoch.isPromoted || isSettled) return 0;
    const { client, nowMs } = this.#options;
    const { replicationId = "" } = epoch;
    if (written.kind === "trust") {
      epoch.seenAtMs = -Infinity;
      await client.set(REPLICATION_KEY, replicationId).catch(ignoreRefusal);
      return 0;
    }
    const quarantineMs = quarantineMsOf(terms) + (this.#sentinels === undefined ? 0 : SENTINEL_MARGIN_MS);
    if ("guard" in written && written.guard !== undefined) {
      try {
        const keys = [REPLICATION_KEY, QUARANTINE_KEY];
        return Number(
          await client.eval(RECORD_PROMOTION_SCRIPT, keys.length, ...keys, replicationId, quarantineMs),
        );
      } catch (failure) {
        if (!isServerError(failure) || !failure.message.startsWith("NOPERM")) throw failure;
        this.#warnOfDeniedKey();
      }
    }
    return epoch.seenAtMs + quarantineMs - nowMs();
  }

  #warnOfDeniedKey(): void {
    this.#options.warn(
      `was promoted, and this user may not record that in ${REPLICATION_KEY}: every new client leaves the node out ` +
        "for one maximum TTL. Add the key to the user's ACL",
    );
  }
}

function isNonZero(fields: ReadonlyMap<string, string>, name: string): boolean {
  return /[^0]/.test(fields.get(name) ?? "");
}

/** Swallows a lasting refusal, such as a missing ACL permission. */
function ignoreRefusal(failure: unknown): undefined {
  if (!isServerError(failure) || isTransientError(failure.message)) throw failure;
  return undefined;
}

function errorFrom(failure: unknown): Error {
  return failure instanceof Error ? failure : new Error(String(failure));
}
