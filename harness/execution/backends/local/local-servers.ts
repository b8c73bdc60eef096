/**
 * Starts the servers and proxies of one local run. These types lead to the optional `testcontainers`, so no public
 * declaration may import this file.
 */
import { LOCALHOST } from "../../../model/network.ts";
import { allEnded } from "../../infra/async.ts";
import { buildClockShim } from "../../infra/clock/clock-shim.ts";
import { cacheFolder } from "../../infra/paths.ts";
import { findToxiproxyServer, requireProgram } from "../../infra/programs.ts";
import { LinkFaults } from "../../infra/proxy/link-faults.ts";
import { openRelays } from "../../infra/proxy/relays.ts";
import { ToxiproxyServer } from "../../infra/proxy/toxiproxy-server.ts";
import { startSystem } from "../../systems/start-system.ts";
import type { SystemContext } from "../../systems/system.ts";
import type { Servers } from "../real/environment.ts";
import { linkRelays } from "../real/link-relays.ts";

export interface RunPrograms {
  readonly toxiproxy: string;
  readonly shimPath: string | undefined;
}

/** @param compiler undefined if this machine cannot use the clock shim. */
export async function findRunPrograms(compiler: string | undefined): Promise<RunPrograms> {
  return {
    toxiproxy: requireProgram(await findToxiproxyServer()).path,
    shimPath:
      compiler === undefined ? undefined : await buildClockShim({ compiler, cacheDir: cacheFolder() }),
  };
}

export async function openServers(
  context: SystemContext,
  { toxiproxy, shimPath }: RunPrograms,
): Promise<Servers> {
  const linksOpen = openLinks(context, toxiproxy);
  const starting = startSystem({ ...context, proxyHost: LOCALHOST, linksOpen, shimPath });
  // Behind the proxies, so that a worker meets each fault as Toxiproxy makes it.
  const relays = linkRelays(context, "behind");
  await allEnded<unknown>([starting, linksOpen, openRelays(relays, context.closers)]);
  return { cluster: await starting, links: await linksOpen, shimPath };
}

async function openLinks(context: SystemContext, program: string): Promise<LinkFaults> {
  const { supervisor, runLabel, folder, startLimit, closers, ports } = context;
  const toxiproxy = await startLimit(() =>
    ToxiproxyServer.start({ program, port: ports.toxiproxyPort, folder, runLabel, ledger: supervisor }),
  );
  closers.add(() => toxiproxy.stop());
  const links = new LinkFaults(toxiproxy.client);
  await allEnded(
    ports.routes.map((route) =>
      links.open({
        ...route,
        listen: `${LOCALHOST}:${route.port}`,
        upstream: `${LOCALHOST}:${route.relayPort ?? ports.serverPort(route.node, route.channel)}`,
      }),
    ),
  );
  return links;
}
