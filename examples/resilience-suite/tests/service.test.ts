/** fast-check chooses faults for two instances of a real service. Each fault hits whoever holds the lock. */
import * as fc from "fast-check";
import { faults } from "redlock-lab/fast-check";
import { useCluster } from "redlock-lab/vitest";
import { expect, test } from "vitest";

const fault = faults({ cluster: true, nodes: 5, ttlMs: 500 });

test("no faults make the payments service lose a payment", { timeout: 600_000 }, async () => {
  const property = fc.property(
    fc.array(fault, { minLength: 1, maxLength: 6, size: "max" }),
    async (chosen) => {
      await using cluster = await useCluster({ nodes: 5, instances: 2, lockKey: "lock:*" });
      cluster.spawn("W1", ["node", "src/payments.mjs"]);
      cluster.spawn("W2", ["node", "src/payments.mjs"]);
      for (const one of chosen) {
        await cluster.inject(one);
        // The verdict waits until the fault is over, and the service locks again.
        expect(await cluster.verdict()).toHaveNoBug();
      }
    },
  );

  await fc.assert(property, { numRuns: 5, unbiased: true });
});
