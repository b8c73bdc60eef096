/** Configures and starts the Redis servers and Sentinels of a run. The first node starts as the primary. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { LOCALHOST } from "../../../model/network.ts";
import {
  askSentinel,
  awaitPeers,
  MASTER_NAME,
  SENTINEL_SPEC,
  sentinelConfig,
} from "../redis/server/sentinel.ts";
import { allEnded } from "../../infra/async.ts";
import { pollUntil } from "../../infra/poll.ts";
import { UnsupportedError } from "../../../model/errors.ts";
import type { NodeName, WorkerId } from "../../../model/history/event.ts";
import type { OwnedRedisServer, RedisServer, RedisSpec } from "../redis/server/redis-server.ts";
import { awaitReplication, REPLICATION_ARGUMENTS } from "../redis/server/replication.ts";
import type { Cluster, DockerContext, LocalContext, NodeServer, SystemContext } from "../system.ts";
import { announcedPort, type Channel, endpointsOf, routedPort } from "./addresses.ts";
import { agreedPort, type PrimaryView } from "./primary.ts";

type CreateRedis = (node: NodeName, spec: RedisSpec) => OwnedRedisServer;
type Machine = Readonly<Record<Channel, OwnedRedisServer>>;

const FIRST_PRIMARY = "A";
const NODES_MIN = 3;
const CONFIG_FILE = "server.conf";

export async function startCluster(
  context: LocalContext | DockerContext,
  create: CreateRedis,
): Promise<Cluster> {
  const { plan, startLimit } = context;
  if (plan.nodes.length < NODES_MIN) {
    throw new UnsupportedError(`Sentinel needs at least ${NODES_MIN} nodes to fail over. Raise nodeCount.`);
  }
  const machines = plan.nodes.map((node) => createMachine(context, node, create));
  const servers = machines.map(({ redis }) => redis);
  const sentinels = machines.map(({ sentinel }) => sentinel);
  const start = (group: readonly RedisServer[]): Promise<unknown> =>
    allEnded(group.map((server) => startLimit(() => server.start())));
  // In this order, because a failed connection is retried only after a second.
  await context.linksOpen;
  await start(servers.slice(0, 1));
  await start(servers.slice(1));
  const [primary, ...replicas] = servers;
  await allEnded(replicas.map((replica) => awaitReplication(replica, primary ?? replica)));
  await start(sentinels);
  await allEnded(sentinels.map((sentinel) => awaitPeers(sentinel, [...servers, ...sentinels])));
  return {
    nodes: machines.map(nodeOf),
    connectionOf: (worker) => connectionOf(context, worker),
    serverPids: () => [...servers, ...sentinels].flatMap(({ pid }) => pid ?? []),
    leader: () =>
      pollUntil((limitMs) => agreedPrimary(context, machines, limitMs), {
        failure: "The Sentinels did not agree on a running primary",
      }),
  };
}

/** The servers rewrite their configuration files, so roles and epochs survive a restart. */
function createMachine(context: SystemContext, node: NodeName, create: CreateRedis): Machine {
  const { plan, ports, folder } = context;
  const configured = (spec: RedisSpec, lines: readonly string[]): OwnedRedisServer => {
    const server = create(node, { ...spec, configFile: CONFIG_FILE });
    writeFileSync(join(folder, spec.name, CONFIG_FILE), `${lines.join("\n")}\n`);
    return server;
  };
  const { persistence } = plan.settings;
  const port = ports.serverPort(node, "sentinel");
  return {
    redis: configured(
      { name: node, port: ports.serverPort(node), persistence, extraArguments: REPLICATION_ARGUMENTS },
      redisConfig(context, node),
    ),
    sentinel: configured({ name: `${node}-sentinel`, port, ...SENTINEL_SPEC }, watchConfig(context, node)),
  };
}

function redisConfig({ ports }: SystemContext, node: NodeName): readonly string[] {
  const primaryPort = announcedPort(ports, { node: FIRST_PRIMARY, channel: "redis" });
  return [
    `replica-announce-ip ${LOCALHOST}`,
    `replica-announce-port ${announcedPort(ports, { node, channel: "redis" })}`,
    // Bounds the time for which an isolated primary grants locks. Replicas report once a second.
    "min-replicas-to-write 1",
    "min-replicas-max-lag 2",
    ...(node === FIRST_PRIMARY ? [] : [`replicaof ${LOCALHOST} ${primaryPort}`]),
  ];
}

function watchConfig({ plan: { nodes }, ports }: SystemContext, self: NodeName): readonly string[] {
  return sentinelConfig(announcedPort(ports, { node: self, channel: "sentinel" }), {
    host: LOCALHOST,
    serverPorts: nodes.map((node) => announcedPort(ports, { node, channel: "redis" })),
    sentinelPorts: nodes.map((node) => announcedPort(ports, { node, channel: "sentinel" })),
    settings: { "down-after-milliseconds": 500, "failover-timeout": 2000 },
  });
}

async function agreedPrimary(
  { ports }: SystemContext,
  machines: readonly Machine[],
  limitMs: number,
): Promise<NodeName | undefined> {
  const views = await Promise.all(machines.map(({ sentinel }) => viewOf(sentinel, limitMs).catch(() => [])));
  const port = agreedPort(views.flat(), machines.length);
  return machines.find(
    ({ redis: { name: node, isRunning } }) =>
      isRunning && port === announcedPort(ports, { node, channel: "redis" }),
  )?.redis.name;
}

/** `SENTINEL MASTER` has an address too, but it names the old primary until every replica follows the new one. */
async function viewOf(sentinel: RedisServer, limitMs: number): Promise<PrimaryView> {
  const fields = await askSentinel(sentinel, "MASTER", limitMs);
  const address = await askSentinel(sentinel, "GET-MASTER-ADDR-BY-NAME", limitMs);
  return { epoch: Number(/config-epoch (\d+)/.exec(fields)?.[1]), port: Number(address.split(" ")[1]) };
}

/** Crashes and stalls hit both processes. Clock and disk faults hit only the Redis server. */
function nodeOf({ redis, sentinel }: Machine): NodeServer {
  const both = (action: "start" | "kill" | "stall" | "resume") => async (): Promise<void> => {
    await allEnded([redis, sentinel].map(async (server) => await server[action]()));
  };
  return {
    name: redis.name,
    clockControl: redis.clockControl,
    get isRunning() {
      return redis.isRunning;
    },
    start: both("start"),
    kill: both("kill"),
    stall: both("stall"),
    resume: both("resume"),
    losePower: async () => (await Promise.all([redis.losePower(), sentinel.kill()]))[0],
    forgetAll: () => redis.forgetAll(),
  };
}

function connectionOf(
  { plan: { nodes }, ports }: SystemContext,
  worker: WorkerId,
): ReturnType<Cluster["connectionOf"]> {
  const addressMap = endpointsOf(nodes).map(
    (endpoint) =>
      `${LOCALHOST}:${announcedPort(ports, endpoint)}=${LOCALHOST}:${routedPort(ports, worker, endpoint)}`,
  );
  return {
    keyPrefix: "",
    nodes: nodes.map((name) => ({ name, url: `redis://${LOCALHOST}:${ports.linkPort(worker, name)}` })),
    clientOptions: {
      masterName: MASTER_NAME,
      sentinels: nodes.map((node) => `${LOCALHOST}:${ports.linkPort(worker, node, "sentinel")}`).join(","),
      addressMap: addressMap.join(","),
    },
  };
}
