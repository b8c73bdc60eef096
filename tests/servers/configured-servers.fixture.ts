/** Real redis-servers with settings of a test's own; `close` ends them all and leaves nothing behind. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import { type PortReservation, reservePorts } from "../../harness/execution/infra/port-reservation.ts";
import { findRedisServer, requireProgram } from "../../harness/execution/infra/programs.ts";
import { ServerProcess } from "../../harness/execution/infra/server-process.ts";

export interface ConfiguredServer {
  readonly port: number;
  /** The server's directory. It contains the socket through which `ask` has all permissions. */
  readonly folder: string;
  readonly socketPath: string;
  readonly url: string;
  readonly ask: (...command: readonly string[]) => Promise<unknown>;
  readonly stall: () => void;
  readonly resume: () => void;
  readonly kill: () => Promise<void>;
  /**
   * Starts the server again, with new settings if any are given, and waits until it has loaded its data.
   * A test that passes `--key-load-delay` wants to see the server load, so it waits only until loading begins.
   */
  readonly start: (settings?: readonly string[]) => Promise<void>;
}

type Environment = Readonly<Record<string, string>>;

export interface ServerRoom {
  /**
   * @param settings as on the command line of redis-server; a setting that is repeated has its last value.
   */
  readonly start: (settings?: readonly string[], environment?: Environment) => Promise<ConfiguredServer>;
  readonly startSentinel: (masterName: string, master: ConfiguredServer) => Promise<ConfiguredServer>;
  /** A Redis Cluster of three masters that know one another; the slots are shared out evenly. */
  readonly startCluster: () => Promise<readonly ConfiguredServer[]>;
  readonly close: () => Promise<void>;
}

const READY = /[Rr]eady to accept connections|Sentinel ID is/;
const LOADING = /Loading RDB produced/;
const LEDGER = { watchProcess: () => undefined, forgetProcess: () => undefined };
const SLOT_COUNT = 16_384;

/** @throws InfrastructureError when there is no redis-server: the test fails, it does not skip. */
export async function openServerRoom(otherProgram?: string): Promise<ServerRoom> {
  const program = otherProgram ?? requireProgram(await findRedisServer()).path;
  const room = mkdtempSync(join(tmpdir(), "redlock-lab-room-"));
  const reservations: PortReservation[] = [];
  const running: (() => Promise<void>)[] = [];

  const reserve = async (): Promise<number> => {
    const reservation = await reservePorts(1);
    reservations.push(reservation);
    return reservation.ports[0] ?? 0;
  };
  const run = async (
    port: number,
    argsFrom: (settings: readonly string[]) => readonly string[],
    place: Pick<ServerParts, "folder" | "environment">,
  ) => {
    const server = new Server({ program, port, argsFrom, ...place });
    running.push(() => server.kill());
    await server.start();
    return server;
  };
  const start = async (
    settings: readonly string[] = [],
    environment: Environment = {},
  ): Promise<ConfiguredServer> => {
    const port = await reserve();
    const folder = join(room, String(port));
    mkdirSync(folder);
    const plain = ["--port", String(port), "--bind", "127.0.0.1", "--dir", folder, "--save", ""];
    const socket = ["--unixsocket", join(folder, "redis.sock")];
    return run(port, (more) => [...plain, ...socket, ...(more.length > 0 ? more : settings)], {
      folder,
      environment,
    });
  };
  return {
    start,
    startSentinel: async (masterName, master) => {
      const port = await reserve();
      const folder = join(room, String(port));
      mkdirSync(folder);
      const file = join(folder, "sentinel.conf");
      writeFileSync(file, sentinelFile({ port, folder, masterName, masterPort: master.port }));
      return run(port, () => [file, "--sentinel"], { folder });
    },
    startCluster: async () => {
      const servers: ConfiguredServer[] = [];
      for (let index = 0; index < 3; index++) {
        servers.push(await start(["--cluster-enabled", "yes", "--cluster-port", String(await reserve())]));
      }
      await joinCluster(servers);
      return servers;
    },
    close: async () => {
      await Promise.all(running.map((kill) => kill()));
      await Promise.all(reservations.map((reservation) => reservation.release()));
      rmSync(room, { recursive: true, force: true });
    },
  };
}

interface ServerParts {
  readonly program: string;
  readonly port: number;
  readonly folder: string;
  readonly argsFrom: (settings: readonly string[]) => readonly string[];
  readonly environment?: Environment;
}

class Server implements ConfiguredServer {
  readonly port: number;
  readonly folder: string;
  readonly socketPath: string;
  readonly url: string;
  readonly #parts: ServerParts;
  #process: ServerProcess | undefined;

  constructor(parts: ServerParts) {
    this.#parts = parts;
    this.port = parts.port;
    this.folder = parts.folder;
    this.socketPath = join(parts.folder, "redis.sock");
    this.url = `redis://127.0.0.1:${String(parts.port)}`;
  }

  async start(settings: readonly string[] = []): Promise<void> {
    const { program, folder, argsFrom, environment = {} } = this.#parts;
    const server = new ServerProcess(
      { program, args: argsFrom(settings), folder, logPath: join(folder, "redis.log"), environment },
      LEDGER,
    );
    this.#process = server;
    const awaited = settings.includes("--key-load-delay") ? LOADING : READY;
    const readiness = await server.becomeReady(() => Promise.resolve(awaited.test(server.log())));
    if (readiness !== "ready") {
      await server.end();
      throw new Error(`the server on port ${String(this.port)} is ${readiness}: ${await server.reason()}`);
    }
  }

  async ask(...[name = "", ...args]: readonly string[]): Promise<unknown> {
    const client = new Redis({ path: this.socketPath, enableReadyCheck: false });
    try {
      return await client.call(name, ...args);
    } finally {
      client.disconnect();
    }
  }

  stall(): void {
    this.#process?.signal("SIGSTOP");
  }

  resume(): void {
    this.#process?.signal("SIGCONT");
  }

  async kill(): Promise<void> {
    await this.#process?.end();
  }
}

function sentinelFile(of: {
  readonly port: number;
  readonly folder: string;
  readonly masterName: string;
  readonly masterPort: number;
}): string {
  return [
    `port ${String(of.port)}`,
    "bind 127.0.0.1",
    `dir ${of.folder}`,
    `unixsocket ${join(of.folder, "redis.sock")}`,
    `sentinel monitor ${of.masterName} 127.0.0.1 ${String(of.masterPort)} 1`,
    `sentinel down-after-milliseconds ${of.masterName} 1000`,
    `sentinel failover-timeout ${of.masterName} 3000`,
  ].join("\n");
}

async function joinCluster(servers: readonly ConfiguredServer[]): Promise<void> {
  for (const [index, server] of servers.entries()) {
    const from = Math.ceil((index * SLOT_COUNT) / servers.length);
    const to = Math.ceil(((index + 1) * SLOT_COUNT) / servers.length) - 1;
    await server.ask("CLUSTER", "ADDSLOTSRANGE", String(from), String(to));
    await introduce(server, servers.slice(0, index));
  }
  await awaitCluster(servers);
}

/**
 * Each pair must meet. Two servers that only share a peer learn of each other by gossip,
 * whose subject Redis picks at random about once a second, so that wait has no bound.
 */
async function introduce(newcomer: ConfiguredServer, members: readonly ConfiguredServer[]): Promise<void> {
  const bus = String(await newcomer.ask("CONFIG", "GET", "cluster-port")).split(",")[1] ?? "";
  for (const member of members) {
    await member.ask("CLUSTER", "MEET", "127.0.0.1", String(newcomer.port), bus);
  }
}

async function awaitCluster(servers: readonly ConfiguredServer[]): Promise<void> {
  for (let polls = 0; polls < 500; polls++) {
    const infos = await Promise.all(servers.map((server) => server.ask("CLUSTER", "INFO")));
    if (infos.every((info) => /cluster_state:ok[\s\S]*cluster_known_nodes:3/.test(String(info)))) return;
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  const views = await Promise.all(servers.map((server) => server.ask("CLUSTER", "NODES")));
  throw new Error(`the cluster did not form. Each server lists these nodes:\n${views.join("\n")}`);
}
