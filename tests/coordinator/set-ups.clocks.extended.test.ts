/** The rows of the ordinary set-ups that need clocks of their own. Each job makes one attempt, with the default timeouts. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { ClockControl } from "../../harness/execution/infra/clock/clock-control.ts";
import { Redlock } from "../../src/index.ts";
import { clockShim } from "../execution/contract/contract-rig.ts";
import { openServerRoom } from "../servers/configured-servers.fixture.ts";

const TTL_MS = 10_000;
/** The default `maxslewrate` of chrony. */
const CHRONY_RATE = 1.083;

const SET_UPS = {
  "one master": { count: 1, downCount: 0 },
  "five masters": { count: 5, downCount: 0 },
  "three masters of which one is down": { count: 3, downCount: 1 },
};

const CONDITIONS: Record<string, (clocks: readonly ClockControl[]) => unknown> = {
  "after a step of 1.2 s": (clocks) => clocks.forEach((clock) => clock.jump(1200)),
  "during a slew": (clocks) => {
    for (const clock of clocks) clock.setRate(CHRONY_RATE);
    return delay(1000);
  },
  "with one clock 1.5 s ahead": (clocks) => clocks.at(-1)?.jump(1500),
  // Every wall clock gains a minute on the client's monotonic clock, which is what a frozen client sees.
  "after the client was frozen": (clocks) => {
    const wallMs = Date.now.bind(Date);
    const frozen = vi.spyOn(Date, "now").mockImplementation(() => wallMs() + 60_000);
    onTestFinished(() => frozen.mockRestore());
    for (const clock of clocks) clock.jump(60_000);
  },
};

async function deploy({ count, downCount }: { readonly count: number; readonly downCount: number }) {
  const [room, shim] = await Promise.all([openServerRoom(), clockShim()]);
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-clocks-"));
  const clocks = Array.from({ length: count }, (_, index) => new ClockControl(join(folder, String(index))));
  onTestFinished(async () => {
    await room.close();
    for (const clock of clocks) clock.close();
    rmSync(folder, { recursive: true });
  });
  const servers = await Promise.all(clocks.map((clock) => room.start([], clock.environment(shim))));
  const urls = servers.map(({ url }) => url);
  await using first = new Redlock(urls, { nodeTimeoutMs: 5000, restartGuard: { firstUse: "trust" } });
  await first.ready();
  for (const server of servers.slice(0, downCount)) await server.kill();
  return { urls, clocks };
}

function openClient(urls: readonly string[]): Redlock {
  const client = new Redlock(urls);
  client.observe(() => undefined);
  return client;
}

describe.each(Object.entries(SET_UPS))("%s", (_name, size) => {
  test.each(Object.entries(CONDITIONS))("%s, a running and a new client lock", async (_condition, happen) => {
    const { urls, clocks } = await deploy(size);
    await using running = openClient(urls);
    await running.using("before", TTL_MS, { waitMs: 5000 }, () => undefined);

    await happen(clocks);

    await using fresh = openClient(urls);
    for (const client of [running, fresh]) {
      const leftMs = await client.using("job", TTL_MS, (_signal, lock) => lock.remainingMs());
      expect(leftMs).toBeGreaterThan(0.8 * TTL_MS);
    }
  });
});
