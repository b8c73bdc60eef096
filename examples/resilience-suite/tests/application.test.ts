/** `useCluster` gives your own code real servers, and injects a fault at the line that you choose. */
import { Redlock } from "redlock-lab/coordinator";
import { cutLink, useCluster } from "redlock-lab/vitest";
import { expect, onTestFinished, test, vi } from "vitest";
import { shipOrder, TTL_MS } from "../src/ship-order.js";
import { settings } from "./settings.js";

test("an order is not shipped if the masters become unreachable during packing", async () => {
  const cluster = await useCluster({ backend: settings.backend === "docker" ? "docker" : "local" });
  const redlock = new Redlock(cluster.urls("W1"), { nodeTimeoutMs: 500, restartGuard: { maxTtlMs: TTL_MS } });
  onTestFinished(() => redlock.close());
  await redlock.ready();
  const warehouse = { pack: vi.fn(), ship: vi.fn() };

  warehouse.pack.mockImplementationOnce(() => cluster.inject(cutLink("W1", ["A", "B", "C"])));
  await expect(shipOrder(redlock, warehouse)).rejects.toMatchObject({ code: "lost" });
  expect(warehouse.pack).toHaveBeenCalledOnce();
  expect(warehouse.ship).not.toHaveBeenCalled();

  await cluster.heal();
  await shipOrder(redlock, warehouse);
  expect(warehouse.ship).toHaveBeenCalledOnce();
});
