/**
 * The environment variables that lead a user's code to the lab's servers. The code is a module, an adapter or a service.
 *
 * The user's shell may export variables that name a production server. The code gets none of those addresses:
 *
 *     the variable                         leads to
 *     REDIS_URL, REDIS_HOST and the like   the lab's nodes, whether it was exported or not
 *     CACHE_URL=redis://cache:6379/2       database 2 of the lab's Redis for data
 *     the same, if the user allows it      the user's server
 */
import { listText } from "../../model/list-text.ts";
import { addressOfNode } from "../infra/resp/server-address.ts";
import { addressInUrl, type ServerSet } from "../infra/server-set.ts";
import { BETWEEN_URLS } from "../infra/variable-servers.ts";

/** A variable without a value is to be unset. */
export type Variables = Readonly<Record<string, string | undefined>>;

export interface LabServers {
  /** The nodes, as this process reaches them. */
  readonly urls: readonly string[];
  /** An empty Redis that no fault reaches. */
  readonly dataUrl: string;
  /** Answers like Upstash, for the first node. */
  readonly upstashUrl: string;
}

/**
 * Without a login, its variables are unset rather than empty, because a schema such as Joi's refuses an empty string.
 * The nodes of another system, such as etcd, cannot serve these variables, so the Redis for data does.
 */
export function labVariables({ urls: nodeUrls, dataUrl, upstashUrl }: LabServers): Variables {
  const urls = redisUrlsOf({ urls: nodeUrls, dataUrl });
  const { host, port, username, password } = addressOfNode({ url: urls[0] });
  return {
    REDIS_URL: urls[0],
    REDIS_URLS: urls.join(),
    REDIS_HOST: host,
    REDIS_PORT: String(port),
    REDIS_USERNAME: username,
    REDIS_USER: username,
    REDIS_PASSWORD: password,
    REDIS_PASS: password,
    UPSTASH_REDIS_REST_URL: upstashUrl,
    UPSTASH_REDIS_REST_TOKEN: "redlock-lab",
    KV_REST_API_URL: upstashUrl,
    KV_REST_API_TOKEN: "redlock-lab",
    CHAOS_DATA_URL: dataUrl,
  };
}

/** For a module, which shares the environment of the lab's worker. */
export function setVariables(variables: Variables): void {
  for (const [name, value] of Object.entries(variables)) {
    if (value === undefined) Reflect.deleteProperty(process.env, name);
    else process.env[name] = value;
  }
}

/** The variables that name one server together. If the user passes its address, the rest stay the user's too. */
const GROUPS = [/^REDIS_(HOST|PORT|USER|PASS)/, /^UPSTASH_/, /^KV_/];

/** The lab's variables for a service, under those that the user gives it. */
export function withGiven(lab: Variables, given: Variables): Variables {
  const ownAddresses = Object.keys(given).filter(
    (name) => /_(URL|HOST|PORT)$/.test(name) && given[name] !== lab[name],
  );
  const ownGroups = GROUPS.filter((group) => ownAddresses.some((name) => name in lab && group.test(name)));
  const kept = Object.entries(lab).filter(([name]) => !ownGroups.some((group) => group.test(name)));
  return { ...Object.fromEntries(kept), ...given };
}

export function redisUrlsOf({
  urls,
  dataUrl,
}: Omit<LabServers, "upstashUrl">): readonly [string, ...string[]] {
  const [first = dataUrl, ...others] = urls.filter((url) => url.startsWith("redis"));
  return [first, ...others];
}

export const LAB_VARIABLE_NAMES = Object.keys(
  labVariables({ urls: [], dataUrl: "redis://", upstashUrl: "" }),
);

const REDIS_URL = /^(redis|valkey)[\w+-]*:\/\//i;
/** Other servers have this scheme too, but mostly in a variable such as DOCKER_HOST. */
const isSocketUrl = (name: string, part: string): boolean =>
  /UR[LI]S?$/.test(name) && part.startsWith("unix://");

/** The new values of the other inherited variables that hold a Redis URL, or a list of them. */
export function redirectedVariables(
  inherited: Variables,
  { dataUrl, permitted }: { readonly dataUrl: string; readonly permitted: ServerSet },
): Variables {
  const redirect = (name: string, part: string): string => {
    const isRedis = REDIS_URL.test(part) || isSocketUrl(name, part);
    if (!isRedis || permitted.has(addressInUrl(part) ?? "")) return part;
    // An application may keep its cache and its queues apart by their databases.
    const [database = ""] = /\/\d+(?=\?|$)/.exec(part) ?? [];
    return dataUrl + database;
  };
  const redirected: Record<string, string> = {};
  for (const [name, value = ""] of Object.entries(inherited)) {
    const changed = value
      .split(BETWEEN_URLS)
      .map((part) => redirect(name, part))
      .join("");
    if (changed !== value && !LAB_VARIABLE_NAMES.includes(name)) redirected[name] = changed;
  }
  return redirected;
}

const HAS_ADDRESS = /^(?!CHAOS).*_(URLS?|HOST)$/;

/**
 * For code that fails to start or to lock. It may have missed the user's own server, or have locked on the one for data.
 * @returns `undefined` if the user has exported no address that the lab replaced.
 */
export function replacedText(inherited: Variables, redirected: Variables): string | undefined {
  const exported = LAB_VARIABLE_NAMES.filter(
    (name) => HAS_ADDRESS.test(name) && (inherited[name] ?? "") !== "",
  );
  const others = Object.keys(redirected);
  if (exported.length + others.length === 0) return undefined;
  return [
    `Note: the lab had replaced your ${listText([...exported, ...others])} with empty servers of its own.`,
    ...(others.length === 0
      ? []
      : [`No fault reaches ${listText(others)}, so a lock there cannot be tested.`]),
    "If your code needs a stored setting, let it write that setting to CHAOS_DATA_URL at its start.",
    "If it needs your real server, read that server's URL from a variable of your own, and add --allow-server host:port.",
  ].join(" ");
}
