/** A `connect` shows only an IP address, which may change before the next run. This file looks for its host name. */
import { lookupService } from "node:dns/promises";
import { setTimeout as delay } from "node:timers/promises";
import { UnnamedServerError } from "../../model/unnamed-server-error.ts";
import { ServerSet } from "./server-set.ts";

/** The run has already ended, so a slow name server must not keep the user waiting. */
const LOOKUP_LIMIT_MS = 2000;

/**
 * @param variables those that the code had. The host may be in one such as DB_HOST.
 * @returns any other error as it is.
 */
export async function withHostNames(
  error: unknown,
  variables: Readonly<Record<string, string | undefined>>,
): Promise<unknown> {
  if (!(error instanceof UnnamedServerError)) return error;
  const hosts = Object.entries(variables).flatMap(([name, value = ""]) =>
    /HOST(NAME)?$/i.test(name) && /^[a-z][\w.-]*$/i.test(value) ? value : [],
  );
  const named = error.addresses.map((address) =>
    Promise.race([namedAddress(address, hosts), delay(LOOKUP_LIMIT_MS, address, { ref: false })]),
  );
  return error.at(await Promise.all(named));
}

/** A name counts only if it leads back to the address, because the printed flag would not work otherwise. */
async function namedAddress(address: string, hosts: readonly string[]): Promise<string> {
  const [, ip, port] = /^\[?([\da-f.:]+)\]?:(\d+)$/.exec(address) ?? [];
  if (ip === undefined || ip === "127.0.0.1" || ip === "::1") return address;
  const leadsThere = (host: string): Promise<boolean> => new ServerSet([`${host}:${port}`]).leadsTo(address);
  for (const host of hosts) if (await leadsThere(host)) return `${host}:${port}`;
  const { hostname = "" } = await lookupService(ip, Number(port)).catch(() => ({ hostname: undefined }));
  return (await leadsThere(hostname)) ? `${hostname}:${port}` : address;
}
