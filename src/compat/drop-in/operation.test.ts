import { expect, test } from "vitest";
import { DEFAULTS } from "./api.ts";
import { prepare } from "./operation.ts";

const clients = new Set([{ eval: () => Promise.resolve(1) }]);

test.each([
  [999, {}, 1000],
  [200_000, {}, 21_000],
  [200_000, { nodeTimeoutMs: 70 }, 70],
])("with %i keys and the settings %j, a server has %i ms to answer", (keyCount, own, nodeTimeoutMs) => {
  const keys = Array.from({ length: keyCount }, String);
  const settings = { ...DEFAULTS, ...own };
  expect(prepare({ clients, settings, keys, ttlMs: 10_000 })).toMatchObject({ nodeTimeoutMs });
});
