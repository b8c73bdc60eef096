/** The recipe for a cron job, with a clock of the test's choice. */
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { Redlock } from "../../src/index.ts";
import { askAll, restart, startServers, urlsOf } from "./deployment.fixture.ts";

type Recipe = (redlock: Redlock, name: string, job: () => Promise<void>) => Promise<boolean>;

const file = readFileSync(new URL("../../examples/recipes/once-per-tick.mjs", import.meta.url), "utf8");
const code = file.replace("export ", "");
const MINUTE_MS = 60_000;

/** One host's run of the recipe, with a wall clock that shows `clockMs`. It waits for no other host's lock. */
async function runOnHost(urls: readonly string[], clockMs: number, runs: number[]): Promise<unknown> {
  const redlock = new Redlock(urls, { nodeTimeoutMs: 20_000, restartGuard: { firstUse: "trust" } });
  onTestFinished(() => redlock.close());
  // oxlint-disable-next-line typescript/no-implied-eval -- The code is the example's.
  const load = new Function("Date", `${code.replace("waitMs: 5_000", "waitMs: 300")}; return oncePerTick`);
  const recipe = Reflect.apply(load, undefined, [{ now: () => clockMs }]) as Recipe;
  const job = (): Promise<void> => Promise.resolve(void runs.push(clockMs));
  return await recipe(redlock, "report", job)
    .catch(String)
    .finally(() => redlock.close());
}

test("three hosts run a job once per tick, whether they start together or one after the other", async () => {
  const urls = urlsOf(await startServers(3));
  const runs: number[] = [];

  for (const lateMs of [0, 900, 4000]) await runOnHost(urls, MINUTE_MS + lateMs, runs);
  const together = await Promise.all([0, 1, 2].map(() => runOnHost(urls, 2 * MINUTE_MS, runs)));

  expect(runs).toEqual([MINUTE_MS, 2 * MINUTE_MS]);
  expect(together.toSorted()).toEqual([false, false, true]);
});

test("a host that starts after the lock has expired does not run the job again", async () => {
  const servers = await startServers(1);
  const runs: number[] = [];
  await runOnHost(urlsOf(servers), MINUTE_MS, runs);
  expect(await askAll(servers, "DEL", "report:1")).toEqual([1]);

  expect(await runOnHost(urlsOf(servers), MINUTE_MS + 30_000, runs)).toContain("too late");
  expect(runs).toEqual([MINUTE_MS]);
});

test("a restart of the server does not run the job again", async () => {
  const servers = await startServers(1);
  const runs: number[] = [];
  await runOnHost(urlsOf(servers), MINUTE_MS, runs);
  await askAll(servers, "DEL", "report:1");
  await askAll(servers, "SAVE");
  await restart(servers);

  expect(await runOnHost(urlsOf(servers), MINUTE_MS + 2000, runs)).toContain("quarantined");
  expect(runs).toEqual([MINUTE_MS]);
});
