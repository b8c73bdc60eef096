import { expect, onTestFinished, test, vi } from "vitest";
import { QUARANTINE_KEY } from "../../../evidence/keys/guard-silences.ts";
import type { TimedEvent } from "../watching/leases.ts";
import { quarantineText, QuarantineWatch } from "./quarantines.ts";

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

test.each([
  ["ABC", ["The restart guard keeps A, B and C in quarantine for another 59 s"]],
  ["AB", []],
])("the progress names a quarantine of %s among five nodes once, if it blocks the lock", (nodes, starts) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const lines: string[] = [];
  const watch = new QuarantineWatch((line) => lines.push(line));
  const locked = quarantined("ABCDE").map((event) => ({ ...event, resource: "orders" }));
  for (const event of [...locked, ...quarantined(nodes)]) watch.note(event);
  vi.runAllTimers();
  expect(lines.map((line) => line.split(", so")[0])).toEqual(starts);
});
