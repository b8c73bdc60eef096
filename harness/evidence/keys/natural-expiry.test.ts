import { expect, test } from "vitest";
import { historyOf } from "../../model/history/history.fixture.ts";
import { quorumExpiryMs } from "./natural-expiry.ts";

test("a key that a node reloads from its disk does not prolong an inferred lease", () => {
  const key = { kind: "key-set", node: "A", resource: "orders", value: "one", expiresInMs: null } as const;
  const history = historyOf([
    [10, { ...key, cause: "command" }],
    [500, { kind: "node-down", node: "A", cause: "killed" }],
    [600, { kind: "node-up", node: "A" }],
    [600, { ...key, cause: "recovered" }],
  ]);
  const grant = {
    worker: "W1",
    resource: "orders",
    value: "one",
    extensions: [],
    invokedMs: 8,
    grantedMs: 12,
    ttlMs: 1000,
  };

  expect(quorumExpiryMs(history, grant, "earliest")).toBeLessThanOrEqual(1010);
});
