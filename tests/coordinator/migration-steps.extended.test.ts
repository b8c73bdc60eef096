/** The procedure at the top of docs/guides/migrating.md, step by step, under load from several processes. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { installPeers } from "../../bench/coordinator/peers/install-peers.ts";
import { PATIENCE_MS } from "../../harness/model/patience.ts";
import { Redlock } from "../../src/index.ts";
import { startServers, urlsOf } from "./deployment.fixture.ts";
import type { Hold, WorkerSettings } from "./migration-worker.fixture.ts";

const MAX_TTL_MS = 1000;
/** A step goes on until each of its processes has held a lock this often. */
const HOLDS_PER_STEP = 10;

type Library = WorkerSettings["library"];

interface Worker {
  readonly holds: Hold[];
  readonly stop: () => Promise<void>;
}

async function openService() {
  const peers = join(await installPeers(new AbortController().signal), "peers.js");
  const holds: Hold[] = [];
  const running: Worker[] = [];

  function spawn(library: Library, urls: readonly string[]): void {
    const settings: WorkerSettings = { library, urls, maxTtlMs: MAX_TTL_MS, peers };
    const child = fork(join(import.meta.dirname, "migration-worker.fixture.ts"), [JSON.stringify(settings)], {
      execArgv: [],
    });
    onTestFinished(() => void child.kill("SIGKILL"));
    const own: Hold[] = [];
    child.on("message", (hold: Hold) => [own, holds].forEach((list) => list.push(hold)));
    const stop = async () => {
      child.send("stop");
      await once(child, "exit");
    };
    running.push({ holds: own, stop });
  }

  async function work(): Promise<void> {
    const goals = running.map((worker) => ({ worker, count: worker.holds.length + HOLDS_PER_STEP }));
    const isDone = () => goals.every(({ worker, count }) => worker.holds.length >= count);
    await expect.poll(isDone, { timeout: PATIENCE_MS + MAX_TTL_MS }).toBe(true);
  }

  async function deploy(library: Library, urls: readonly string[]): Promise<void> {
    spawn(library, urls);
    spawn(library, urls);
    await work();
  }

  /** A new process locks beside the old ones before one of them stops. */
  async function roll(library: Library, urls: readonly string[]): Promise<void> {
    for (let left = running.length; left > 0; left -= 1) {
      spawn(library, urls);
      await work();
      await running.shift()?.stop();
    }
  }

  async function changeNodes(library: Library, urls: readonly string[]): Promise<void> {
    await Promise.all(running.splice(0).map((worker) => worker.stop()));
    {
      await using redlock = new Redlock(urls, { restartGuard: { maxTtlMs: MAX_TTL_MS } });
      redlock.observe(() => undefined);
      await redlock.reconfigure();
      await redlock.ready();
    }
    await deploy(library, urls);
  }

  return { holds, deploy, roll, changeNodes };
}

/** The time from the end of each hold to the start of the next one on its resource. It is negative for two holders. */
function gapsMs(holds: readonly Hold[]): number[] {
  const inOrder = holds.toSorted((left, right) => left.fromMs - right.fromMs);
  return [...Map.groupBy(inOrder, ({ resource }) => resource).values()].flatMap((own) =>
    own.slice(1).map(({ fromMs }, at) => fromMs - own[at]!.toMs),
  );
}

test.for([
  { library: "drop-in", counts: [3, 5] },
  { library: "main", counts: [1, 3, 1] },
] as const)(
  "redlock 5 becomes $library, on $counts servers, with no second holder",
  async ({ library, counts: [first, ...later] }, { annotate }) => {
    const urls = urlsOf(await startServers(Math.max(...later)));
    const service = await openService();

    await service.deploy("redlock 5", urls.slice(0, first));
    await service.roll(library, urls.slice(0, first));
    const rolledGapMs = Math.max(...gapsMs(service.holds));
    for (const count of later) await service.changeNodes(library, urls.slice(0, count));

    const gaps = gapsMs(service.holds);
    await annotate(`longest pause: ${rolledGapMs} ms in the rollout, ${Math.max(...gaps)} ms in all`);
    expect(gaps.filter((gapMs) => gapMs < 0)).toEqual([]);
    expect(Math.max(...gaps)).toBeGreaterThanOrEqual(MAX_TTL_MS);
  },
);

test("a rollout that also changes the servers gives two holders", async () => {
  const urls = urlsOf(await startServers(3));
  const service = await openService();

  await service.deploy("redlock 5", urls.slice(0, 1));
  await service.deploy("main", urls);

  await expect.poll(() => Math.min(...gapsMs(service.holds))).toBeLessThan(0);
});
