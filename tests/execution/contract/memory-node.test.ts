import { setTimeout as delay } from "node:timers/promises";
import { createMemoryNodes } from "../../../src/index.ts";
import { describeLockNode } from "./lock-node.contract.ts";

describeLockNode("in memory", () => {
  const [node] = createMemoryNodes(1);
  if (node === undefined) throw new Error("no node was made");
  return Promise.resolve({
    node,
    pass: (durationMs) => delay(durationMs),
    remainingTtlMs: async (resource) => {
      const reading = await node.look?.(resource, 1);
      return reading?.kind === "found" ? reading.leftMs : undefined;
    },
    close: () => node.close(),
  });
});
