import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { startedOutput } from "./start.fixture.ts";

test("without servers, it simulates the cases and says how to get the servers", async () => {
  const { exitCode, out } = await startedOutput({ REDIS_SERVER: "/no/redis-server" });

  expect(exitCode, out).toBe(0);
  expect(out).toMatch(/W1 wakes up.*rejects W1's token 1,.*cases, in simulation.*Is Redlock worth/s);
  expect(out).toMatch(/Clock jump +2 holders +Check fencing tokens +2 holders, data safe/);
  expect(out).toMatch(/only simulated.*\n.*REDIS_SERVER names/);
  expect(out).not.toContain("five real");
  expect(existsSync(fileURLToPath(/file:\S+/.exec(out)![0]))).toBe(true);
});
