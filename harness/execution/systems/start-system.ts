/** Starts the servers of a run: those of its system, and the database of its workload. */
import { systemOf } from "./registry.ts";
import type { Cluster, DockerContext, LocalContext } from "./system.ts";

/** @throws InfrastructureError if a server does not start. */
export async function startSystem(context: LocalContext | DockerContext): Promise<Cluster> {
  const system = systemOf(context.plan);
  const cluster = await ("engine" in context ? system.startDocker(context) : system.startLocal(context));
  if (context.plan.workload !== "shop" || cluster.shop !== undefined) return cluster;
  const { openShop } = await import("./postgres/server/shop-database.ts");
  return { ...cluster, shop: await openShop(context) };
}
