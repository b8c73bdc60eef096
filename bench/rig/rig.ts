/** Five real Redis servers, each with a proxy. They stop on `close` or when this process exits. */
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { reservePorts } from "../../harness/execution/infra/port-reservation.ts";
import {
  findRedisServer,
  findToxiproxyServer,
  requireProgram,
} from "../../harness/execution/infra/programs.ts";
import type { ToxiproxyClient } from "../../harness/execution/infra/proxy/toxiproxy-client.ts";
import { ToxiproxyServer } from "../../harness/execution/infra/proxy/toxiproxy-server.ts";
import { Supervisor } from "../../harness/execution/infra/supervisor/supervisor.ts";
import { RedisProcess } from "../../harness/execution/systems/redis/server/redis-process.ts";
import type { RedisSpec } from "../../harness/execution/systems/redis/server/redis-server.ts";

export interface RigNode {
  readonly server: RedisProcess;
  readonly url: string;
  readonly proxyUrl: string;
  readonly proxyName: string;
}

export interface Rig {
  readonly nodes: readonly RigNode[];
  readonly proxies: ToxiproxyClient;
  /** Starts one more server, with a proxy and these lines in its configuration file. The caller may stop it early. */
  readonly add: (name: string, spec: ExtraSpec) => Promise<RigNode>;
  /** Stops everything. Idempotent; never rejects. */
  readonly close: () => Promise<void>;
}

interface ExtraSpec extends Pick<RedisSpec, "extraArguments"> {
  readonly lines: readonly string[];
}

const CONFIG_FILE = "server.conf";
const NODE_COUNT = 5;
const NODE_NAMES = ["A", "B", "C", "D", "E"];
/** One port per node and per proxy, plus the Toxiproxy API. */
const PORT_COUNT = 2 * NODE_COUNT + 1;
const HOST = "127.0.0.1";

/** @throws InfrastructureError, after cleaning up, if a program is missing or does not start. */
export async function openRig(): Promise<Rig> {
  const redis = requireProgram(await findRedisServer());
  const toxiproxy = requireProgram(await findToxiproxyServer());
  const closers: (() => unknown)[] = [];
  const close = async (): Promise<void> => {
    for (const closer of closers.splice(0).reverse()) await closer();
  };
  try {
    const supervisor = await Supervisor.start();
    closers.push(() => supervisor.close());
    const { ports, release } = await reservePorts(PORT_COUNT);
    closers.push(release);
    const folder = mkdtempSync(join(tmpdir(), "redlock-lab-bench-"));
    supervisor.watchFolder(folder);
    closers.push(() => rmSync(folder, { recursive: true, force: true }));

    const [controlPort = 0, ...others] = ports;
    const shared = { runLabel: `bench-${randomUUID()}`, ledger: supervisor };
    const nodes = NODE_NAMES.map((name, index) =>
      makeNode({ ...shared, name, folder, program: redis.path }, others.slice(2 * index)),
    );
    closers.push(() => Promise.all(nodes.map(({ server }) => server.stop())));
    await Promise.all(nodes.map(({ server }) => server.start()));
    const proxyServer = await ToxiproxyServer.start({
      ...shared,
      folder,
      program: toxiproxy.path,
      port: controlPort,
    });
    closers.push(() => proxyServer.stop());
    for (const node of nodes) await openProxy(node, proxyServer.client);
    const add: Rig["add"] = async (name, { lines, ...spec }) => {
      const own = await reservePorts(2);
      const node = makeNode(
        { ...shared, ...spec, name, folder, program: redis.path, configFile: CONFIG_FILE },
        own.ports,
      );
      closers.push(own.release, () => node.server.stop());
      writeFileSync(join(folder, name, CONFIG_FILE), `${lines.join("\n")}\n`);
      await node.server.start();
      await openProxy(node, proxyServer.client);
      return node;
    };
    return { nodes, proxies: proxyServer.client, add, close };
  } catch (error) {
    await close();
    throw error;
  }
}

interface NodeParts extends Pick<RedisSpec, "configFile" | "extraArguments"> {
  readonly name: string;
  readonly folder: string;
  readonly program: string;
  readonly runLabel: string;
  readonly ledger: Supervisor;
}

function makeNode(parts: NodeParts, [port = 0, proxyPort = 0]: readonly number[]): RigNode {
  const server = new RedisProcess({
    ...parts,
    port,
    folder: join(parts.folder, parts.name),
    persistence: "none",
  });
  return {
    server,
    url: `redis://${HOST}:${port}`,
    proxyUrl: `redis://${HOST}:${proxyPort}`,
    proxyName: `node-${parts.name.toLowerCase()}`,
  };
}

async function openProxy(node: RigNode, client: ToxiproxyClient): Promise<void> {
  await client.createProxy({
    name: node.proxyName,
    listen: new URL(node.proxyUrl).host,
    upstream: `${HOST}:${node.server.port}`,
  });
}
