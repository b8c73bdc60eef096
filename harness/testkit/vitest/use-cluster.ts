/** The Vitest fixture for a test that drives its own application. See docs/reference/api.md. */
import { expect } from "vitest";
import { z } from "zod";
import type { AllowedServers } from "../../execution/backends/allowed-servers.ts";
import type { Backend } from "../../execution/backends/backend.ts";
import { nodeCountOf, TOPOLOGIES } from "../../execution/backends/real/live/setup.ts";
import { Closers } from "../../execution/infra/async.ts";
import { UsageError } from "../../model/errors.ts";
import type { Persistence } from "../../model/plan/lab-settings.ts";
import { SETTINGS_SCHEMA } from "../../model/plan/settings-schema.ts";
import { parseInput } from "../../model/schema-errors.ts";
import { strictObject } from "../../model/strict-object.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { afterThisTest, backendFor, CLOSING_LIMIT_MS, type TestContext } from "./use-lab.ts";

export interface ClusterOptions extends AllowedServers {
  /** Default: `local`. */
  readonly backend?: "local" | "docker" | Backend;
  /**
   * `masters`, the default, starts independent servers. `sentinel` and `cluster` start one primary with one replica,
   * which together are the node A.
   */
  readonly topology?: "masters" | "sentinel" | "cluster";
  /** Clients must use TLS, and trust the file in `CHAOS_REDIS_CA` of `env`. */
  readonly tls?: boolean;
  /** Clients must log in. The password is in the URLs, and in `CHAOS_REDIS_PASSWORD` of `env`. */
  readonly password?: boolean;
  /** Redis masters, 1 to 9, named A, B, C and so on. Default: 5, or 1 with another topology. */
  readonly nodes?: number;
  /** Sets of proxies, 1 to 9, named W1, W2 and so on. Default: 3. */
  readonly instances?: number;
  readonly persistence?: Persistence;
  readonly replicaCount?: number;
  /** The keys of your lock, such as `lock:*`. It is needed only if your code writes other keys to the nodes too. */
  readonly lockKey?: string | readonly string[];
}

const OPTIONS_SCHEMA = strictObject({
  topology: z.enum(TOPOLOGIES).default("masters"),
  tls: z.boolean().default(false),
  password: z.boolean().default(false),
  nodes: SETTINGS_SCHEMA.shape.nodeCount.optional(),
  instances: z.int().min(1).max(9).default(3),
  persistence: SETTINGS_SCHEMA.shape.persistence.default("none"),
  replicaCount: SETTINGS_SCHEMA.shape.replicaCount.optional(),
  allowServers: z.array(z.string()).optional(),
  lockKey: z
    .union([z.string().min(1), z.array(z.string().min(1)).min(1)], {
      error: 'expected a key such as "lock:*", or a list',
    })
    .transform((keys) => [keys].flat())
    .optional(),
});

/**
 * Starts real servers for the current test, and removes them afterwards. Until then, `process.env` has the lab's
 * variables, such as `REDIS_URL`. They bypass all link faults.
 * @param context the test context; required with `test.concurrent`.
 * @example
 * const cluster = await useCluster({ nodes: 3 });
 * cluster.spawn("W1", ["node", "app.js"]);
 * cluster.spawn("W2", ["node", "app.js"]);
 * await cluster.inject(pause("holder", { forMs: 3000 }));
 * expect(await cluster.verdict()).toHaveNoBug();
 */
export async function useCluster(
  options: ClusterOptions = {},
  context: TestContext = { onTestFinished: afterThisTest },
): Promise<Cluster> {
  const closers = new Closers();
  context.onTestFinished(async () => {
    await opening.catch(() => undefined);
    await closers.closeAll();
  }, CLOSING_LIMIT_MS);
  const opening = openCluster(options, closers);
  return await opening;
}

async function openCluster(
  { backend = "local", ...given }: ClusterOptions,
  closers: Closers,
): Promise<Cluster> {
  const data = parseInput(OPTIONS_SCHEMA, given, "The options of the cluster");
  const { topology, replicaCount } = data;
  const nodeCount = nodeCountOf(data, data.nodes, "the option nodes");
  if (topology !== "masters" && (replicaCount ?? 1) !== 1)
    throw new UsageError(`The ${topology} topology has one replica. Remove the option replicaCount.`);
  const { openTestCluster } = await import("../cluster/test-cluster.ts");
  const options = { ...data, nodeCount, replicaCount: replicaCount ?? 0, instanceCount: data.instances };
  const title = expect.getState().currentTestName ?? "A test";
  return await openTestCluster(
    { ...options, lockKey: data.lockKey, title, backend: await backendFor(backend) },
    closers,
  );
}
