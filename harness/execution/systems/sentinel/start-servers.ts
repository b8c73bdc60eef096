/** Runs the Sentinel system in processes or containers, and routes its announced addresses (see addresses.ts). */
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { LOCALHOST } from "../../../model/network.ts";
import { allEnded } from "../../infra/async.ts";
import { createContainer, startContainer } from "../../infra/docker/run-container.ts";
import { nodeAddress, whyNoSentinelAddresses } from "../../infra/loopback.ts";
import { InfrastructureError } from "../../../model/errors.ts";
import type { NodeName } from "../../../model/history/event.ts";
import { redisContainer, redisProcesses } from "../redis/start-servers.ts";
import type { Cluster, DockerContext, LocalContext } from "../system.ts";
import { announcedPort, type Endpoint, endpointsOf, routedPort } from "./addresses.ts";
import { startCluster } from "./cluster.ts";

/** Each node connects from its own loopback address, by which the routers recognize it. */
export async function startProcesses(context: LocalContext): Promise<Cluster> {
  const reason = whyNoSentinelAddresses(context.plan.nodes.length);
  if (reason !== undefined) throw new InfrastructureError(reason);
  const create = await redisProcesses(context);
  await allEnded(endpointsOf(context.plan.nodes).map((endpoint) => openRouter(context, endpoint)));
  return await startCluster(context, (node, { extraArguments = [], ...spec }) =>
    create({
      ...spec,
      extraArguments: ["--bind-source-addr", sourceAddress(context, node), ...extraArguments],
    }),
  );
}

function sourceAddress({ plan }: LocalContext, node: NodeName): string {
  return nodeAddress(plan.nodes.indexOf(node));
}

/** Drops connections that are not from a node, so a client that ignores the address map cannot evade link faults. */
async function openRouter(context: LocalContext, endpoint: Endpoint): Promise<void> {
  const { plan, ports, closers } = context;
  const sockets = new Set<Socket>();
  const forward = (source: Socket, target: Socket): void => {
    sockets.add(source);
    source.on("error", () => target.destroy()).on("close", () => sockets.delete(source));
    source.setNoDelay(true).pipe(target);
  };
  const router = createServer((inbound) => {
    const from = plan.nodes.find((node) => sourceAddress(context, node) === inbound.remoteAddress);
    if (from === undefined) {
      inbound.destroy();
      return;
    }
    const outbound = connect(routedPort(ports, from, endpoint), LOCALHOST);
    forward(inbound, outbound);
    forward(outbound, inbound);
  });
  closers.add(() => {
    router.close();
    for (const socket of sockets) socket.destroy();
  });
  const port = announcedPort(ports, endpoint);
  await once(router.listen(port, LOCALHOST), "listening").catch((cause: unknown) => {
    throw new InfrastructureError(`Cannot listen on port ${port}. Try another --port-base.`, { cause });
  });
}

/** Each node has its own network namespace, in which a Toxiproxy without toxics listens on the announced ports. */
export async function startContainers(context: DockerContext): Promise<Cluster> {
  const { plan, startLimit } = context;
  const ids = await allEnded(plan.nodes.map((node) => startLimit(() => startRouterContainer(context, node))));
  return await startCluster(context, (node, spec) =>
    redisContainer(context, spec, { network: `container:${ids[plan.nodes.indexOf(node)] ?? ""}` }),
  );
}

async function startRouterContainer(context: DockerContext, node: NodeName): Promise<string> {
  const { plan, ports, engine, runLabel, network, proxyHost } = context;
  const name = `router-${node.toLowerCase()}`;
  const folder = join(context.folder, name);
  const proxies = endpointsOf(plan.nodes).map((endpoint) => ({
    name: `${endpoint.node}-${endpoint.channel}`,
    listen: `${LOCALHOST}:${announcedPort(ports, endpoint)}`,
    upstream: `${endpoint.node === node ? LOCALHOST : proxyHost}:${routedPort(ports, node, endpoint)}`,
    enabled: true,
  }));
  mkdirSync(folder);
  writeFileSync(join(folder, "proxies.json"), JSON.stringify(proxies));
  const container = await createContainer(engine.docker, {
    name,
    runLabel,
    network,
    image: context.images.toxiproxy,
    user: engine.user,
    command: [`-host=${LOCALHOST}`, `-port=${ports.toxiproxyPort}`, "-config=/config/proxies.json"],
    aliases: [context.hostOf(node)],
    mounts: [{ source: folder, at: "/config" }],
    isUnprivileged: true,
  });
  await startContainer(container, `the router of node ${node}`);
  return container.id;
}
