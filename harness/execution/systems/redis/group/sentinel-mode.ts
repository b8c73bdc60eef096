/**
 * Three real Sentinels that watch a group.
 *
 * On a busy machine a healthy primary can be silent for seconds. Sentinels with a production timeout would then fail
 * over in the middle of another fault. So these Sentinels never find a server down, and the lab orders each failover
 * with SENTINEL FAILOVER. They then promote the replica and tell their clients, as in any other failover.
 */
import { askSentinel, awaitPeers, sentinelConfig, wordsOf } from "../server/sentinel.ts";
import { allEnded } from "../../../infra/async.ts";
import { pollUntil } from "../../../infra/poll.ts";
import { askRedis, commandRedis } from "../../../infra/resp/ask-redis.ts";
import type { OwnedRedisServer } from "../server/redis-server.ts";
import type { GroupMode, Member } from "./group-mode.ts";

const NEVER_MS = 86_400_000;
/** How often a Sentinel asks each server for its role, by default. */
const INFO_PERIOD_MS = 10_000;

/** @param start starts a Sentinel with these lines in its configuration file. */
export function sentinelMode(
  sentinels: readonly [OwnedRedisServer, ...OwnedRedisServer[]],
  start: (sentinel: OwnedRedisServer, config: readonly string[]) => Promise<void>,
): GroupMode {
  return {
    configOf: (member, { primary }) => (member === primary ? [] : [`replicaof 127.0.0.1 ${primary.port}`]),
    form: async ({ primary, replica }) => {
      const { password } = primary.address;
      const options = {
        host: "127.0.0.1",
        serverPorts: [primary.port, replica.port],
        sentinelPorts: sentinels.map(({ port }) => port),
        settings: {
          "down-after-milliseconds": NEVER_MS,
          ...(password !== undefined && { "auth-pass": password }),
        },
      };
      await allEnded(sentinels.map((one) => start(one, sentinelConfig(one.port, options))));
      await allEnded(sentinels.map((one) => awaitPeers(one, sentinels)));
    },
    promote: (replica) => promote(sentinels[0], replica),
    awaitAnnounced: async (primary) => {
      await allEnded(sentinels.map((sentinel) => awaitAnnounced(sentinel, primary)));
    },
    // A Sentinel demotes the old primary at its next look at the roles. It also closes the observer's connection then,
    // so the last writes could go unseen.
    allowTwoPrimaries: async (isAllowed) => {
      const command = ["SENTINEL", "DEBUG", "INFO-PERIOD", String(isAllowed ? NEVER_MS : INFO_PERIOD_MS)];
      await allEnded(sentinels.map(({ address }) => commandRedis(address, command)));
    },
  };
}

/** A Sentinel refuses or abandons a failover while it has not heard from the replica lately, so the order is repeated. */
async function promote(sentinel: OwnedRedisServer, replica: Member): Promise<void> {
  await pollUntil(
    async (limitMs) => {
      // In this order. If the role were read first, a failover could finish in between, and the next would undo it.
      const isBusy = (await askSentinel(sentinel, "MASTER", limitMs)).includes("failover_in_progress");
      if (wordsOf(await askRedis(replica.address, ["ROLE"], { limitMs })).startsWith("master")) return true;
      if (!isBusy) await askSentinel(sentinel, "FAILOVER", limitMs);
      return undefined;
    },
    { failure: `The Sentinels did not promote ${replica.name}`, needs: [sentinel, replica] },
  );
}

async function awaitAnnounced(sentinel: OwnedRedisServer, { name, port }: Member): Promise<void> {
  await pollUntil(
    async (limitMs) =>
      (await askSentinel(sentinel, "MASTER", limitMs)).includes(` port ${port} `) || undefined,
    { failure: `${sentinel.name} did not learn that ${name} is the primary`, needs: [sentinel] },
  );
}
