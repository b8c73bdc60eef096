import { expect, test } from "vitest";
import { QUARANTINE_KEY } from "../../../evidence/keys/guard-silences.ts";
import type { TimedEvent } from "../watching/leases.ts";
import { quarantineText } from "./quarantines.ts";

const quarantined = (nodes: string): TimedEvent[] =>
  [...nodes].map((node) => ({
    kind: "key-set",
    node,
    resource: QUARANTINE_KEY,
    value: "1",
    expiresInMs: 60_000,
    cause: "command",
    atMs: 1000,
  }));

test.each([
  ["a majority is named", "ABC", 50_000, true],
  ["a minority blocks nothing", "AB", 50_000, false],
  ["one that is long over explains nothing", "ABC", 70_000, false],
])("a quarantine: %s", (_, nodes, sinceMs, isNamed) => {
  expect(quarantineText(quarantined(nodes), { nodeCount: 5, sinceMs }) !== undefined).toBe(isNamed);
});
