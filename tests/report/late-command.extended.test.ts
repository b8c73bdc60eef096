/** The advice to renew sooner is right only if the lock's first command came too late. */
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { measure } from "../locks/search.fixture.ts";

const folder = mkdtempSync(join(tmpdir(), "redlock-lab-late-"));
symlinkSync(join(import.meta.dirname, "../../node_modules"), join(folder, "node_modules"));
afterAll(() => rmSync(folder, { recursive: true }));

/** Its renewal changes nothing, however soon it comes. */
const lockWith = (intervalMs: number) => `import { Redis } from "ioredis";
  export function create({ urls }) {
    const redis = new Redis(urls[0]);
    return {
      async acquire(key, ttlMs) {
        if (!(await redis.set(key, crypto.randomUUID(), "PX", ttlMs, "NX"))) return null;
        return { key, timer: setInterval(() => redis.pexpire(key, ttlMs, "NX"), ${intervalMs}) };
      },
      release({ key, timer }) { clearInterval(timer); return redis.del(key); },
      close: () => redis.disconnect(),
    };
  }`;

test.each([
  [1020, true],
  [340, false],
])("a lock that sends a command every %i ms is told to send it sooner: %s", (intervalMs, isTold) => {
  const strategy = join(folder, `${intervalMs}.mjs`);
  writeFileSync(strategy, lockWith(intervalMs));
  const text = measure({ strategy, nodeCount: 1, seed: "1" }).notes.join(" ");

  expect(text).toContain("does not renew");
  expect(text.includes("just after its key had expired")).toBe(isTold);
});
