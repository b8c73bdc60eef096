/** Finds the servers that environment variables name. */
import { addressesInUrl, OTHER_PROTOCOLS, protocolOf, ServerSet } from "./server-set.ts";

type Variables = Readonly<Record<string, string | undefined>>;

export const BETWEEN_URLS = /([\s,;]+)(?=[\w+:-]+:\/\/)/;
/** Not a login, as in `shop:1234@db`. */
const HOST_AND_PORT = /(?<![\w.:-])(?:[\w.-]+|\[[\da-f:.]+\]):\d{1,5}(?=$|[\s,;)/?"'])/gi;
/** Through a proxy, the code could reach any server. */
const PROXY = /proxy$/i;
const REDIS_OVER_HTTP = /redis|valkey|upstash|^KV_/i;

/**
 * The addresses in variables that the user has passed on purpose. They may be in a URL, as `host:port`, as the path of
 * a Unix socket, in a list of those, in a pair such as DB_HOST and DB_PORT, or as `Host=db;Port=5432`.
 */
export function addressesInVariables(variables: Variables): readonly string[] {
  return Object.entries(variables).flatMap(([name, value = ""]) => {
    const pairs = [
      [value, name.endsWith("HOST") ? variables[name.replace(/HOST$/, "PORT")] : undefined],
      [/\b(?:host|server)=([^\s;]+)/i.exec(value)?.[1], /\bport=(\d+)/i.exec(value)?.[1]],
    ];
    return [
      ...value.split(BETWEEN_URLS).flatMap(addressesInUrl),
      ...(value.match(HOST_AND_PORT) ?? []),
      ...(value.startsWith("/") ? [value] : []),
      ...pairs.filter((pair) => !pair.includes(undefined)).map((pair) => pair.join(":")),
    ];
  });
}

/**
 * The servers in inherited variables such as `DATABASE_URL=postgres://…`. A URL with a scheme that the lab does not
 * know may be a Redis: Kubernetes exports `REDIS_PORT=tcp://10.0.0.11:6379`.
 */
export function serversOfOtherProtocols(inherited: Variables): ServerSet {
  const urls = Object.entries(inherited).flatMap(([name, value = ""]) =>
    value.split(BETWEEN_URLS).filter((url) => namesOtherServer(name, url)),
  );
  return new ServerSet(urls.flatMap(addressesInUrl));
}

function namesOtherServer(name: string, url: string): boolean {
  const protocol = protocolOf(url);
  if (!protocol.startsWith("http")) return OTHER_PROTOCOLS.has(protocol);
  return !PROXY.test(name) && !REDIS_OVER_HTTP.test(`${name}=${url}`);
}
