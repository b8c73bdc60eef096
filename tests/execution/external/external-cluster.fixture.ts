/** Running servers and a Toxiproxy, as a user has them, with another application's proxy. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { reservePorts } from "../../../harness/execution/infra/port-reservation.ts";
import { findToxiproxyServer, requireProgram } from "../../../harness/execution/infra/programs.ts";
import { ToxiproxyServer } from "../../../harness/execution/infra/proxy/toxiproxy-server.ts";
import { type RedisServers, startRedisServers } from "../../servers/redis-servers.fixture.ts";

export interface ExternalCluster extends RedisServers {
  readonly toxiproxy: ToxiproxyServer;
  readonly toxiproxyUrl: string;
  readonly listen: string;
  /** The options of the command line that lead here. */
  readonly where: readonly string[];
  /** Everything that a run may leave: keys, proxies, and settings that are not as they were. */
  readonly leftovers: () => Promise<readonly string[]>;
}

const FOREIGN_PROXY = "redis-of-somebody";
const SETTING = "notify-keyspace-events";
const SETTINGS: Readonly<Record<string, string>> = { B: "xK" };

/** @param listen the ports of its proxies. Test files run in parallel, so each needs a range of its own. */
export async function startExternalCluster(count: number, listen: string): Promise<ExternalCluster> {
  const servers = await startRedisServers(count);
  const reservation = await reservePorts(2);
  const [port = 0, foreignPort = 0] = reservation.ports;
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-test-"));
  const close = async (): Promise<void> => {
    await servers.close();
    await reservation.release();
    rmSync(folder, { recursive: true, force: true });
  };
  const toxiproxy = await ToxiproxyServer.start({
    program: requireProgram(await findToxiproxyServer()).path,
    port,
    folder,
    runLabel: "test",
    ledger: { watchProcess: () => undefined, forgetProcess: () => undefined },
  }).catch(async (cause: unknown) => {
    await close();
    throw cause;
  });
  await toxiproxy.client.createProxy({
    name: FOREIGN_PROXY,
    listen: `127.0.0.1:${String(foreignPort)}`,
    upstream: "127.0.0.1:1",
    toxics: [{ kind: "lose", name: "own", direction: "reply" }],
  });
  // The settings of servers that were not prepared for the lab; one already has notifications on.
  for (const { name } of servers.servers)
    await servers.ask(name, "CONFIG", "SET", SETTING, SETTINGS[name] ?? "");
  const toxiproxyUrl = `http://127.0.0.1:${String(port)}`;
  return {
    ...servers,
    toxiproxy,
    toxiproxyUrl,
    listen,
    where: [
      ...["--backend", "external", "--nodes", servers.urls.join(",")],
      ...["--toxiproxy", toxiproxyUrl, "--toxiproxy-listen", listen],
    ],
    leftovers: async () => {
      const proxies = await toxiproxy.client.listProxies();
      const foreign = proxies.find(({ name }) => name === FOREIGN_PROXY);
      const settings = await Promise.all(
        servers.servers.map(async ({ name }) => {
          const [, setting] = (await servers.ask(name, "CONFIG", "GET", SETTING)) as readonly string[];
          return setting === (SETTINGS[name] ?? "") ? [] : [`${name} tells ${String(setting)}`];
        }),
      );
      return [
        ...(await servers.keysOf("*redlock*")),
        ...proxies.filter((proxy) => proxy !== foreign).map(({ name }) => name),
        ...settings.flat(),
        ...(foreign?.isEnabled === true && foreign.toxics.length === 1 ? [] : ["a proxy that was changed"]),
      ];
    },
    close: async () => {
      await toxiproxy.stop();
      await close();
    },
  };
}
