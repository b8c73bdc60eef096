/** The server of one node, whatever runs it: a process of this machine, or a container. */
import type { ClockControl } from "../../../infra/clock/clock-control.ts";
import type { NodeClock } from "../../../infra/clock/node-clock.ts";
import type { Mortal } from "../../../infra/poll.ts";
import type { Persistence } from "../../../../model/plan/lab-settings.ts";
import type { NodeServer } from "../../system.ts";
import { onThisMachine, type ServerAddress } from "../../../infra/resp/server-address.ts";
import { NodeDisk, type NodeDiskOptions } from "./node-disk.ts";

export interface RedisServer extends NodeServer {
  /** The lab's own route to the server, which link faults do not affect. */
  readonly address: ServerAddress;
  /** The node's wall clock, including the changes injected so far. */
  readonly clock: NodeClock;
  /** Defined while it runs as a local process. */
  readonly pid?: number | undefined;
}

/** A server that the lab started. */
export interface OwnedRedisServer extends RedisServer, Mortal {
  /** Update it after `CONFIG SET port`. */
  port: number;
}

/** The part that processes and containers share: a port of this machine, and a folder that outlives a kill. */
export abstract class ServerOnDisk {
  readonly name: string;
  port: number;
  protected readonly disk: NodeDisk;
  readonly #password: string | undefined;

  /** @throws InfrastructureError if the folder cannot be made. */
  constructor(options: NodeDiskOptions & Pick<RedisSpec, "port" | "password">) {
    this.name = options.name;
    this.port = options.port;
    this.#password = options.password;
    this.disk = new NodeDisk(options);
  }

  get address(): ServerAddress {
    return onThisMachine(this.port, this.#password);
  }

  get clock(): NodeClock {
    return this.disk.clock;
  }

  get clockControl(): ClockControl | undefined {
    return this.disk.clockControl;
  }

  abstract kill(): Promise<void>;

  async losePower(): Promise<number> {
    await this.kill();
    return this.disk.losePower();
  }

  forgetAll(): void {
    this.disk.forgetAll();
  }
}

export interface RedisSpec extends Omit<RedisConfiguration, "bind" | "folder"> {
  readonly name: string;
}

export interface RedisConfiguration {
  readonly port: number;
  /** The address it listens on. */
  readonly bind: string;
  /** The data folder, as the server sees it. */
  readonly folder: string;
  readonly persistence: Persistence;
  /** The password of the default user. */
  readonly password?: string | undefined;
  /** Commands that the ACL denies, such as `client|kill`. */
  readonly deniedCommands?: readonly string[];
  /** The name of a configuration file in the data folder. Arguments override it. */
  readonly configFile?: string;
  readonly extraArguments?: readonly string[];
}

export function redisArguments({
  port,
  bind,
  folder,
  persistence,
  password,
  deniedCommands = [],
  configFile,
  extraArguments = [],
}: RedisConfiguration): readonly string[] {
  return [
    ...(configFile === undefined ? [] : [`${folder}/${configFile}`]),
    ...["--port", String(port), "--bind", bind, "--dir", folder, "--daemonize", "no"],
    // A server that writes a title over its environment could not be found by its label.
    ...["--set-proc-title", "no"],
    ...["--save", "", "--maxmemory-policy", "noeviction", "--aof-load-truncated", "yes"],
    // Tells the observer which commands had an effect.
    ...["--notify-keyspace-events", "EA"],
    ...["--appendonly", persistence === "none" ? "no" : "yes"],
    ...["--appendfsync", persistence === "aof-always" ? "always" : "everysec"],
    ...(password === undefined ? [] : ["--requirepass", password]),
    ...aclArguments(deniedCommands),
    ...extraArguments,
  ];
}

/** Exists on a server that denies commands to the default user. It accepts any password. */
export const UNRESTRICTED_USER = { username: "observer", password: "any" } as const;

function aclArguments(deniedCommands: readonly string[]): readonly string[] {
  if (deniedCommands.length === 0) return [];
  const user = (name: string): readonly string[] => ["--user", name, "on", "nopass", "~*", "&*", "+@all"];
  return [
    ...user(UNRESTRICTED_USER.username),
    ...user("default"),
    ...deniedCommands.map((name) => `-${name}`),
  ];
}
