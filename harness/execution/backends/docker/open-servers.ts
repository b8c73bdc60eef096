/**
 * Starts a run's containers on a private network. Only Toxiproxy publishes ports, so the lab itself reaches the
 * servers through extra proxies that faults do not touch.
 */
import { setTimeout as delay } from "node:timers/promises";
import { ALL_INTERFACES } from "../../../model/network.ts";
import { allEnded } from "../../infra/async.ts";
import type { Docker } from "../../infra/docker/engine.ts";
import {
  type ContainerPlan,
  createContainer,
  startContainer,
  whyEnded,
} from "../../infra/docker/run-container.ts";
import { openRunNetwork } from "../../infra/docker/run-network.ts";
import { LinkFaults } from "../../infra/proxy/link-faults.ts";
import { openRelays } from "../../infra/proxy/relays.ts";
import { ToxiproxyClient } from "../../infra/proxy/toxiproxy-client.ts";
import { InfrastructureError } from "../../../model/errors.ts";
import { probeLimitMs } from "../../infra/poll.ts";
import { PATIENCE_MS } from "../../../model/patience.ts";
import { startSystem } from "../../systems/start-system.ts";
import type { DockerContext, SystemContext } from "../../systems/system.ts";
import type { Servers } from "../real/environment.ts";
import { linkRelays } from "../real/link-relays.ts";

type DockerServersOptions = SystemContext & Pick<DockerContext, "engine" | "images" | "shim">;

const PROXY_HOST = "toxiproxy";

const hostOf = (server: string): string => `node-${server.toLowerCase()}`;

/** @throws InfrastructureError if something does not start. */
export async function openDockerServers(options: DockerServersOptions): Promise<Servers> {
  const network = await openRunNetwork(options);
  options.closers.add(() => network.remove());
  const linksOpen = openLinks(options, network.name);
  const starting = startSystem({
    ...options,
    network: network.name,
    proxyHost: PROXY_HOST,
    hostOf,
    linksOpen,
  });
  // In front of the proxies, because a container cannot reach 127.0.0.1 of this machine.
  const relays = linkRelays(options, "in-front");
  await allEnded<unknown>([starting, linksOpen, openRelays(relays, options.closers)]);
  return { cluster: await starting, links: await linksOpen };
}

async function openLinks(options: DockerServersOptions, network: string): Promise<LinkFaults> {
  const { engine, ports, runLabel, images, startLimit } = options;
  const upstreamOf = (server: string, channel?: string): string =>
    `${hostOf(server)}:${ports.serverPort(server, channel)}`;
  const direct = ports.listeners.map(({ server, channel }) => ({
    name: `direct-${hostOf(server)}-${channel}`,
    port: ports.serverPort(server, channel),
    upstream: upstreamOf(server, channel),
  }));
  const routes = ports.routes.map((route) => ({ ...route, port: route.relayPort ?? route.port }));
  const published = [...direct, ...routes.filter(({ isPeer }) => isPeer !== true)];
  const toxiproxy = await startLimit(() =>
    startToxiproxy({
      docker: engine.docker,
      image: images.toxiproxy,
      runLabel,
      network,
      port: ports.toxiproxyPort,
      ports: [ports.toxiproxyPort, ...published.map(({ port }) => port)],
    }),
  );
  const links = new LinkFaults(toxiproxy);
  await allEnded([
    ...direct.map(({ name, port, upstream }) =>
      toxiproxy.createProxy({ name, listen: `${ALL_INTERFACES}:${port}`, upstream }),
    ),
    ...routes.map((route) =>
      links.open({
        ...route,
        listen: `${ALL_INTERFACES}:${route.port}`,
        upstream: upstreamOf(route.node, route.channel),
      }),
    ),
  ]);
  return links;
}

interface ToxiproxyContainerOptions extends Pick<ContainerPlan, "image" | "runLabel" | "network" | "ports"> {
  readonly docker: Docker;
  /** The port of Toxiproxy's API. */
  readonly port: number;
}

const POLL_MS = 10;

/** @throws InfrastructureError when it does not answer within a minute. */
async function startToxiproxy(options: ToxiproxyContainerOptions): Promise<ToxiproxyClient> {
  const { docker, port, image } = options;
  const container = await createContainer(docker, {
    ...options,
    name: "toxiproxy",
    aliases: [PROXY_HOST],
    command: ["-host=0.0.0.0", `-port=${port}`],
    environment: { LOG_LEVEL: "warn" },
    isUnprivileged: true,
  });
  await startContainer(container, "Toxiproxy");
  const startedMs = performance.now();
  while (performance.now() < startedMs + PATIENCE_MS) {
    const probe = new ToxiproxyClient({ port, limitMs: probeLimitMs(startedMs) });
    if (await answers(probe)) return new ToxiproxyClient({ port });
    const why = await whyEnded(container);
    if (why !== undefined) throw new InfrastructureError(`Toxiproxy (${image}) did not start: ${why}.`);
    await delay(POLL_MS);
  }
  throw new InfrastructureError(
    `Toxiproxy (${image}) does not answer on 127.0.0.1:${port}, where Docker should have published it; the engine has to be on this machine.`,
  );
}

async function answers(client: ToxiproxyClient): Promise<boolean> {
  try {
    await client.version();
    return true;
  } catch {
    // Not listening yet: asked again.
    return false;
  }
}
