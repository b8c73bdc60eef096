import { expect, test } from "vitest";
import type { EventOf } from "../../model/history/event.ts";
import type { History } from "../../model/history/history.ts";
import { clockLagMs } from "./clock-lag.ts";

const WRITE = { kind: "key-set", node: "A", atMs: 0, seq: 0 } as EventOf<"key-set">;

test.each([
  [{ kind: "clock-jumped", byMs: -280 }, 280],
  [{ kind: "clock-rate-set", rate: 0.5 }, 40],
])("%j makes a key last longer only on the node of that clock", (change, lagMs) => {
  const lagIfOn = (node: string): number => {
    const history = { events: [WRITE, { ...change, node, atMs: 20, seq: 1 }] } as unknown as History;
    return clockLagMs(history, WRITE, { fromMs: 90, toMs: 100 });
  };

  expect([lagIfOn("A"), lagIfOn("B")]).toEqual([lagMs, 0]);
});
