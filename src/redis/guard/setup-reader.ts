/** Answers the questions of the other set-ups from a real server and its Sentinels. */
import type { Redis } from "ioredis";
import type { Future } from "../../core/future.ts";
import { GUARD_KEY, QUARANTINE_KEY, REPLICATION_KEY } from "../../core/guard/guard-record.ts";
import { CLOSED } from "../../core/guard/server-port.ts";
import type { Server } from "../../core/guard/server.ts";
import type { Replication } from "../../core/setups/replicas/replication.ts";
import type { SetupPort } from "../../core/setups/setup-port.ts";
import type { NodeLook } from "../../ports/node.ts";
import { futureOf } from "../../runtime/futures.ts";
import { RECORD_PROMOTION_SCRIPT } from "../commands/setup-scripts.ts";
import { withText } from "../commands/wire.ts";
import { ManagedClient } from "../connection/client.ts";
import type { SentinelWatch } from "../sentinel/sentinel-watch.ts";
import { isServerError, isTransientError } from "../server-errors.ts";
import { infoFieldsFrom, replicationFrom } from "../server-info.ts";
import { askBehind, ignoreRefusal, type NodeLine } from "./node-line.ts";

const MILLIS_PER_SECOND = 1000;
/** The default of `repl-backlog-ttl`. */
const BACKLOG_TTL_S = 3600;
/** The time for reading a durable node's locks after a reconnection. */
const LOCKS_LIMIT_MS = 5000;

const READ_STATE = [withText({ name: "INFO", args: ["replication"] })];
/** The quarantine is read last: it is written together with the ID, possibly between the two reads. */
const READ_STATE_AND_KEYS = [
  ...READ_STATE,
  ...[REPLICATION_KEY, QUARANTINE_KEY].map((key) => withText({ name: "GET", args: [key] })),
];

interface SetupReaderHooks {
  readonly look: (resource: string, limitMs: number) => Promise<NodeLook>;
  /** Has the set-ups read the role of the server that is in use. */
  readonly readRole: () => Promise<unknown>;
}

/** The port of one node. */
export class SetupReader implements SetupPort {
  readonly nowMs: SetupPort["nowMs"];
  readonly isOpenOn: SetupPort["isOpenOn"];
  readonly warn: SetupPort["warn"];
  readonly sentinels: SentinelWatch | undefined;
  readonly #line: NodeLine;
  readonly #client: Redis;
  readonly #hooks: SetupReaderHooks;

  constructor(line: NodeLine, hooks: SetupReaderHooks) {
    const { client, warn, warnOfRisk } = line;
    this.nowMs = line.nowMs;
    this.isOpenOn = line.isOpenOn;
    this.warn = warn;
    this.#line = line;
    this.#client = client;
    this.#hooks = hooks;
    // While the Sentinels do not confirm the master, even an idle client must see whether its replicas stay.
    // A reading that fails leaves a gap, which the proof notices.
    const onUnconfirmed = (): void => void hooks.readRole().catch(() => undefined);
    if (client instanceof ManagedClient)
      this.sentinels = client.watchSentinels({ warn, warnOfRisk, onUnconfirmed });
  }

  readReplication(server: Server, withKeys: boolean): ReturnType<SetupPort["readReplication"]> {
    const commands = withKeys ? READ_STATE_AND_KEYS : READ_STATE;
    return askBehind(this.#line, { server, commands }, ([info, recordedId, quarantine]) => ({
      replication: replicationFrom(info),
      recordedId,
      quarantine,
    }));
  }

  readRole(server: Server): Future<Replication> {
    return this.#on(server, async () => replicationFrom(await this.#client.call("INFO", "replication")));
  }

  readBacklogTtlMs(): Future<number> {
    const asking = this.#client.call("CONFIG", "GET", "repl-backlog-ttl").catch(ignoreRefusal);
    const secondsIn = (config: unknown): number =>
      Number((Array.isArray(config) ? config[1] : undefined) ?? BACKLOG_TTL_S);
    return futureOf(asking.then((config) => secondsIn(config) * MILLIS_PER_SECOND));
  }

  /** Redis 6 does not report this number. */
  wasNeverReplica(): Future<boolean> {
    const asking = this.#client.call("INFO", "stats").catch(ignoreRefusal);
    return futureOf(asking.then((stats) => infoFieldsFrom(stats).get("total_net_repl_input_bytes") === "0"));
  }

  recordPromotion(server: Server, replicationId: string, quarantineMs: number): Future<number | "denied"> {
    return this.#on(server, async () => {
      if (quarantineMs > 0) return await this.#quarantinePromoted(replicationId, quarantineMs);
      await this.#client.set(REPLICATION_KEY, replicationId).catch(ignoreRefusal);
      return 0;
    });
  }

  readGuardText(): Future<string> {
    return futureOf(this.#client.get(GUARD_KEY).then((guard) => guard ?? ""));
  }

  readLocks(resources: readonly string[]): Future<readonly NodeLook[] | undefined> {
    const { stream } = this.#client;
    const looking = Promise.all(resources.map((resource) => this.#hooks.look(resource, LOCKS_LIMIT_MS)));
    const isBusy = (key: NodeLook): boolean => key.kind === "unknown" && isTransientError(key.cause);
    const hasEnded = (): boolean => this.#client.stream !== stream || stream.destroyed;
    return futureOf(looking.then((keys) => (keys.some(isBusy) || hasEnded() ? undefined : keys)));
  }

  pollSentinels(): Future<void> {
    return futureOf(Promise.resolve(this.sentinels?.poll()));
  }

  /** A READONLY reply causes a reconnect too, but only a write gets one. */
  onRole({ runId }: Server, { hasReplicas, isReplica }: Replication, wasDemoted: boolean): void {
    const client = this.#client;
    if (!(client instanceof ManagedClient)) return;
    if (wasDemoted) client.leaveReplica();
    // On a server that replicates, the heartbeat reads the role. Behind Sentinel, the polls show a demotion instead.
    if (this.sentinels === undefined && runId !== undefined && (hasReplicas || isReplica))
      client.askRole ??= this.#hooks.readRole;
  }

  #on<Value>(server: Server, ask: () => Promise<Value>): Future<Value> {
    return futureOf(this.isOpenOn(server) ? ask() : Promise.reject(new Error(CLOSED)));
  }

  async #quarantinePromoted(replicationId: string, quarantineMs: number): Promise<number | "denied"> {
    try {
      const keys = [REPLICATION_KEY, QUARANTINE_KEY];
      return Number(
        await this.#client.eval(RECORD_PROMOTION_SCRIPT, keys.length, ...keys, replicationId, quarantineMs),
      );
    } catch (failure) {
      if (!isServerError(failure) || !failure.message.startsWith("NOPERM")) throw failure;
      this.warn(
        `was promoted, and this user may not record that in ${REPLICATION_KEY}: every new client leaves the node out ` +
          "for one maximum TTL. Add the key to the user's ACL",
      );
      return "denied";
    }
  }
}
