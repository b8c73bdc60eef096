/** Finds the servers that environment variables name. */
import { namesText } from "../../model/list-text.ts";
import { addressesInUrl, OTHER_PROTOCOLS, protocolOf, ServerSet } from "./server-set.ts";

type Variables = Readonly<Record<string, string | undefined>>;

export const BETWEEN_URLS = /([\s,;]+)(?=[\w+:-]+:\/\/)/;
/** Not a login, as in `shop:1234@db`. */
const HOST_AND_PORT = /(?<![\w.:-])(?:[\w.-]+|\[[\da-f:.]+\]):\d{1,5}(?=$|[\s,;)/?"'])/gi;
/** In `postgres://shop:pa/ss@db`, a part of the password looks like the address. */
const UNCLEAR_LOGIN = /:\/\/.*[/?#].*@/s;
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
  return new ServerSet(otherUrls(inherited).flatMap(({ url }) => addressesInUrl(url)));
}

/** Tells the user of those servers. It returns no sentence if there is none. */
export function exportedServerNotes(inherited: Variables): readonly string[] {
  // A CI service exports many URLs of its own, which must not push a database off the line.
  const urls = otherUrls(inherited).toSorted(
    (left, right) => Number(isHttp(left.url)) - Number(isHttp(right.url)),
  );
  const servers = urls.flatMap(({ name, url }) =>
    addressesInUrl(url).map((address) => (UNCLEAR_LOGIN.test(url) ? name : `${name} (${address})`)),
  );
  if (servers.length === 0) return [];
  return [
    `Your code can reach the servers in these exported variables: ${namesText([...new Set(servers)])}.`,
  ];
}

function otherUrls(inherited: Variables): readonly { readonly name: string; readonly url: string }[] {
  return Object.entries(inherited).flatMap(([name, value = ""]) =>
    value.split(BETWEEN_URLS).flatMap((url) => (namesOtherServer(name, url) ? { name, url } : [])),
  );
}

const isHttp = (url: string): boolean => protocolOf(url).startsWith("http");

function namesOtherServer(name: string, url: string): boolean {
  if (!isHttp(url)) return OTHER_PROTOCOLS.has(protocolOf(url));
  return !PROXY.test(name) && !REDIS_OVER_HTTP.test(`${name}=${url}`);
}
