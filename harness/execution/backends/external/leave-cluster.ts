/**
 * Removes a run's proxies and keys from an external cluster and restores its settings. The supervisor does this if
 * the run cannot.
 */
import { z } from "zod";
import { ToxiproxyClient } from "../../infra/proxy/toxiproxy-client.ts";
import { InfrastructureError, messageOf } from "../../../model/errors.ts";
import type { ServerAddress } from "../../infra/resp/server-address.ts";
import { leaveServer } from "./lab-keys.ts";
import { proxyPrefixOf, type RunLabel } from "./lab-label.ts";
import { withSession } from "./redis-session.ts";

/** Plain data, because it is sent to the supervisor. */
export interface LeftCluster {
  readonly label: RunLabel;
  readonly toxiproxyUrl: string;
  readonly servers: readonly ServerAddress[];
}

const text = z.string();
const LEFT_CLUSTER = z.object({
  label: text,
  toxiproxyUrl: text,
  servers: z.array(
    z.object({
      host: text,
      port: z.number(),
      username: text.exactOptional(),
      password: text.exactOptional(),
      tlsHost: text.exactOptional(),
    }),
  ),
});

/**
 * Continues after failures.
 * @throws InfrastructureError if something could not be removed.
 */
export async function leaveCluster({ label, toxiproxyUrl, servers }: LeftCluster): Promise<void> {
  // First, so that nothing can come through them any more.
  const [proxies] = await Promise.allSettled([removeProxies(label, toxiproxyUrl)]);
  const keys = await Promise.allSettled(
    servers.map((server) => withSession(server, (ask) => leaveServer(ask, label))),
  );
  for (const outcome of [proxies, ...keys]) {
    if (outcome.status === "fulfilled") continue;
    const { reason: cause } = outcome as { readonly reason: unknown };
    const why = messageOf(cause).replace(/\.$/, "");
    throw new InfrastructureError(`Data of run ${label} could not be removed: ${why}.`, { cause });
  }
}

/** The supervisor's entry point. */
export async function runCleanup(data: unknown): Promise<void> {
  await leaveCluster(LEFT_CLUSTER.parse(data));
}

/** @throws ToxiproxyError */
export async function removeProxies(label: RunLabel, url: string): Promise<void> {
  const client = new ToxiproxyClient({ url });
  const own = (await client.overview()).filter(({ name }) => name.startsWith(proxyPrefixOf(label)));
  await Promise.all(own.map(({ name }) => client.removeProxy(name)));
}
