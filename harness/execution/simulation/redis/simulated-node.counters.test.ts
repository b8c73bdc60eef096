import { expect, test } from "vitest";
import { Counters } from "./simulated-node.ts";

test("counters are per resource, never decrease, and restart when they are lost", () => {
  const counters = new Counters();
  expect([counters.increment("orders"), counters.increment("orders"), counters.increment("stock")]).toEqual([
    1, 2, 1,
  ]);
  expect([counters.raise("orders", 9), counters.raise("orders", 4)]).toEqual([9, 9]);
  expect(counters.increment("orders")).toBe(10);
  counters.forget();
  expect(counters.increment("orders")).toBe(1);
});
