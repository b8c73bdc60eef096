/** The address, credentials and TLS identity of a Redis server. */
import { createConnection, isIP, type Socket } from "node:net";
import { checkServerIdentity, connect as connectTls } from "node:tls";

export interface ServerAddress {
  readonly host: string;
  readonly port: number;
  readonly username?: string;
  readonly password?: string;
  /** Present: TLS. Whom the server has to prove to be, wherever the connection leads. */
  readonly tlsHost?: string;
}

/** A password comes with the user's name, because some clients take `redis://:password@` for a user without a name. */
export function onThisMachine(port: number, password?: string): ServerAddress {
  return { host: "127.0.0.1", port, ...(password !== undefined && { username: "default", password }) };
}

/** `host:port` without credentials, for messages. */
export function addressText({ host, port }: Pick<ServerAddress, "host" | "port">): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/** The address as clients of Redis take it, login included: not for messages. */
export function urlOf(address: ServerAddress): string {
  const { username = "", password, tlsHost } = address;
  const login =
    password === undefined ? "" : `${encodeURIComponent(username)}:${encodeURIComponent(password)}@`;
  return `${tlsHost === undefined ? "redis" : "rediss"}://${login}${addressText(address)}`;
}

/** The reverse of `urlOf`. */
export function addressOfNode({
  url,
  tlsHost,
}: {
  readonly url: string;
  readonly tlsHost?: string | undefined;
}): ServerAddress {
  const { hostname, port, username, password } = new URL(url);
  return {
    host: hostname.replace(/^\[|\]$/g, ""),
    port: Number(port),
    ...(username === "" ? {} : { username: decodeURIComponent(username) }),
    ...(password === "" ? {} : { password: decodeURIComponent(password) }),
    ...(tlsHost === undefined ? {} : { tlsHost }),
  };
}

/** Not connected yet: what is written goes out when it is. */
export function openSocket({ host, port, tlsHost }: ServerAddress): Socket {
  return tlsHost === undefined
    ? createConnection({ host, port })
    : connectTls({ host, port, ...tlsIdentity(tlsHost) });
}

/** Verifies the server's certificate even when it is reached through a proxy. */
export function tlsIdentity(tlsHost: string) {
  return {
    // SNI does not allow IP addresses.
    ...(isIP(tlsHost) === 0 ? { servername: tlsHost } : {}),
    checkServerIdentity: (_dialled: string, certificate: Parameters<typeof checkServerIdentity>[1]) =>
      checkServerIdentity(tlsHost, certificate),
  };
}

/** The AUTH command, if the address has credentials. */
export function loginCommand({ username, password }: ServerAddress): readonly string[] | undefined {
  if (password === undefined) return undefined;
  return ["AUTH", ...(username === undefined ? [] : [username]), password];
}
