/** Configures a Sentinel, and asks it about the one primary that it watches. */
import { createHash } from "node:crypto";
import { allEnded } from "../../../infra/async.ts";
import { pollUntil } from "../../../infra/poll.ts";
import { askRedis } from "../../../infra/resp/ask-redis.ts";
import { respText, type RespValue } from "../../../infra/resp/resp-reader.ts";
import { majorityOf } from "../../../../model/plan/lab-settings.ts";
import type { OwnedRedisServer, RedisServer } from "./redis-server.ts";

export const MASTER_NAME = "locks";
export const SENTINEL_SPEC = { persistence: "none", extraArguments: ["--sentinel"] } as const;

interface SentinelOptions {
  readonly host: string;
  /** The ports under which the servers know each other. The primary comes first. */
  readonly serverPorts: readonly number[];
  readonly sentinelPorts: readonly number[];
  /** For example, `down-after-milliseconds`. */
  readonly settings: Readonly<Record<string, string | number>>;
}

/** The lines of its configuration file. They list the replicas and the other Sentinels, which take seconds to discover. */
export function sentinelConfig(ownPort: number, options: SentinelOptions): readonly string[] {
  const { host, serverPorts, sentinelPorts, settings } = options;
  const entry = (port?: number): string => `${MASTER_NAME} ${host} ${port}`;
  const idOf = (port: number): string => createHash("sha1").update(String(port)).digest("hex");
  const peerPorts = sentinelPorts.filter((port) => port !== ownPort);
  return [
    `myid ${idOf(ownPort)}`,
    `announce-ip ${host}`,
    `announce-port ${ownPort}`,
    `monitor ${entry(serverPorts[0])} ${majorityOf(sentinelPorts.length)}`,
    ...Object.entries(settings).map(([name, value]) => `${name} ${MASTER_NAME} ${value}`),
    ...serverPorts.slice(1).map((port) => `known-replica ${entry(port)}`),
    ...peerPorts.map((port) => `known-sentinel ${entry(port)} ${idOf(port)}`),
  ].map((line) => `sentinel ${line}`);
}

/** Waits until a Sentinel reaches all servers and Sentinels. Before that it cannot fail over, and some clients refuse it. */
export async function awaitPeers(sentinel: RedisServer, needs: readonly OwnedRedisServer[]): Promise<void> {
  const isConnected = async (limitMs: number): Promise<true | undefined> => {
    const replies = await allEnded(
      ["MASTER", "REPLICAS", "SENTINELS"].map((question) => askSentinel(sentinel, question, limitMs)),
    );
    return !/disconnected|s_down|master-host \?/.test(replies.join(" ")) || undefined;
  };
  await pollUntil(isConnected, { failure: `${sentinel.name} did not reach its peers`, needs });
}

/** Returns the words of the reply, joined by blanks. */
export async function askSentinel(
  { address }: RedisServer,
  subcommand: string,
  limitMs: number,
): Promise<string> {
  return wordsOf(await askRedis(address, ["SENTINEL", subcommand, MASTER_NAME], { limitMs }));
}

export function wordsOf(reply: RespValue): string {
  if (reply.kind === "error") throw new Error(reply.message);
  return reply.kind === "list" ? reply.items.map(wordsOf).join(" ") : (respText(reply) ?? "");
}
