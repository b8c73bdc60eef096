/** The servers that a user's code may reach. An address is `host:port`, or the path of a Unix socket. */
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { LOCALHOST } from "../../model/network.ts";
import { addressText } from "./resp/server-address.ts";

/** The protocols that the lab knows not to be Redis, with their usual ports. */
export const OTHER_PROTOCOLS: ReadonlyMap<string, number> = new Map(
  Object.entries({
    postgres: 5432,
    postgresql: 5432,
    postgis: 5432,
    cockroachdb: 26_257,
    mysql: 3306,
    mysql2: 3306,
    mariadb: 3306,
    sqlserver: 1433,
    mssql: 1433,
    oracle: 1521,
    mongodb: 27_017,
    clickhouse: 9000,
    cassandra: 9042,
    neo4j: 7687,
    bolt: 7687,
    memcached: 11_211,
    etcd: 2379,
    zookeeper: 2181,
    amqp: 5672,
    amqps: 5671,
    pyamqp: 5672,
    kafka: 9092,
    nats: 4222,
    mqtt: 1883,
    mqtts: 8883,
    smtp: 25,
    smtps: 465,
    ldap: 389,
    ldaps: 636,
    grpc: 80,
    grpcs: 443,
    http: 80,
    https: 443,
    ws: 80,
    wss: 443,
  }),
);
const REDIS_PORT = 6379;
const THIS_MACHINE = /^(localhost|0\.0\.0\.0|\[::1?\])(?=:\d+$)/;

/** DNS may give one of a name's IP addresses at a time, so a name is looked up again within these limits. */
const LOOKUPS = { countMax: 32, limitMs: 2000 };

/** Every IP address that a host name has had in this process. A client may still use one that DNS no longer gives. */
const ipAddressesSeen = new Map<string, Set<string>>();

/** One spelling for each address, so that `localhost:6379` is `127.0.0.1:6379`. */
function spelled(address: string): string {
  if (/^[/@]/.test(address)) return address;
  return address
    .toLowerCase()
    .replace(/^\[::ffff:([\d.]+)\]/, "$1")
    .replace(THIS_MACHINE, LOCALHOST);
}

export class ServerSet {
  readonly addresses: readonly string[];

  constructor(addresses: readonly string[]) {
    this.addresses = [...new Set(addresses.map(spelled))];
  }

  has(address: string): boolean {
    return this.addresses.includes(spelled(address));
  }

  with(addresses: readonly string[]): ServerSet {
    return new ServerSet([...this.addresses, ...addresses]);
  }

  /** Adds the IP addresses behind the host names, because a connection may show only those. */
  async resolved(): Promise<ServerSet> {
    return this.with((await Promise.all(this.addresses.map(ipAddressesOf))).flat());
  }

  /** Adds the IP addresses that the host names are known to have, without asking DNS. */
  known(): ServerSet {
    return this.with(this.addresses.flatMap((one) => [...(ipAddressesSeen.get(one) ?? [])]));
  }

  /** Call it before the code starts. A later lookup would block that code's `connect`, perhaps inside its lock. */
  async lookUpNewNames(): Promise<void> {
    const unknown = this.addresses.filter((one) => (ipAddressesSeen.get(one)?.size ?? 0) === 0);
    await Promise.all(unknown.map(ipAddressesOf));
  }

  /** Like `has`, but a host name also stands for its IP addresses. If none is known to fit, it asks DNS again. */
  async leadsTo(address: string): Promise<boolean> {
    if (this.known().has(address)) return true;
    const port = address.slice(address.lastIndexOf(":"));
    const named = this.addresses.filter((one) => one.endsWith(port));
    // One name that DNS is slow to answer must not delay the others.
    const matches = named.map(async (one) => {
      if (!(await resolvesTo(one, spelled(address)))) throw new Error("It leads elsewhere.");
    });
    return await Promise.any(matches).then(
      () => true,
      () => false,
    );
  }
}

async function resolvesTo(named: string, address: string): Promise<boolean> {
  const untilMs = performance.now() + LOOKUPS.limitMs;
  for (let count = 0; count < LOOKUPS.countMax && performance.now() < untilMs; count++) {
    const found = await ipAddressesOf(named);
    if (found.includes(address)) return true;
    if (found.length === 0) break;
  }
  return false;
}

async function ipAddressesOf(address: string): Promise<readonly string[]> {
  const [, name, port] = /^([^/@[]+):(\d+)$/.exec(address) ?? [];
  if (name === undefined || isIP(name) !== 0) return [];
  const seen = ipAddressesSeen.getOrInsert(address, new Set());
  // The user's code cannot reach a name that does not resolve, and reports that itself.
  for (const { address: host } of await lookup(name, { all: true }).catch(() => []))
    seen.add(spelled(addressText({ host, port: Number(port) })));
  return [...seen];
}

/** `postgresql+psycopg://…` and `jdbc:postgresql://…` have the protocol `postgresql`. */
export function protocolOf(url: string): string {
  return /^(?:\w+:)*([a-z][\w-]*)(?:\+[\w+-]+)?:\/\//i.exec(url)?.[1]?.toLowerCase() ?? "";
}

/** `redis://app:secret@cache/2` has the address `cache:6379`. A text that is no URL has none. */
export function addressInUrl(text: string): string | undefined {
  return addressesInUrl(text)[0];
}

/** Some URLs list several servers, as in `mongodb://a,b:27018/shop`. */
export function addressesInUrl(text: string): readonly string[] {
  const [, scheme = "", hosts = "", path = ""] =
    /^([\w+:-]+):\/\/(?:[^/?#]*@)?([^/?#;\s]*)([^?#]*)/.exec(text) ?? [];
  if (/(unix|socket)$/.test(scheme)) return [path];
  const protocol = protocolOf(text);
  const usualPort = /^(redis|valkey)s?$/.test(protocol) ? REDIS_PORT : OTHER_PROTOCOLS.get(protocol);
  return hosts.split(",").flatMap((host) => {
    if (/^.+:\d+$/.test(host)) return host;
    return host === "" || usualPort === undefined ? [] : `${host}:${usualPort}`;
  });
}
