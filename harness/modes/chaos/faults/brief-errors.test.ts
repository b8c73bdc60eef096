import { describe, expect, test } from "vitest";
import { Service } from "../observations.fixture.ts";
import { isHeartbeatUntested, testBriefErrors } from "./brief-errors.ts";

const TTL_MS = 1000;
const HEALED_MS = 2000;

interface Behaviour {
  /** Whether W1 renews after the usual fault. */
  readonly recovers?: boolean;
  /** Whether W2's heartbeat ends at its first error. */
  readonly stops?: boolean;
  readonly faultDuration?: number;
  readonly everyMs?: number;
}

/** W1 has met the usual fault. W2 takes the lock at 2500 ms, renews it every 300 ms, and works until 6000 ms. */
async function runWith({ recovers = false, stops = false, faultDuration, everyMs = 300 }: Behaviour) {
  const [observed] = new Service().set("one", 100).renew("one", 400).observe().leases;
  const first = { ...observed!, fromMs: 1100, activeMs: 1400, expiresMs: 1400 + TTL_MS };
  const second = { ...observed!, worker: "W2", fromMs: 2500, activeMs: 2500, expiresMs: 2500 + TTL_MS };
  const sections = { W1: { worker: "W1", enter: {} }, W2: { worker: "W2", enter: {} } };
  const refusalsMs: number[] = [];
  let [nowMs, isRefusing] = [HEALED_MS, false];

  const tick = (): void => {
    nowMs += 1;
    if (recovers && nowMs === 2200) Object.assign(first, { activeMs: nowMs, expiresMs: nowMs + TTL_MS });
    const isDue = nowMs > 2500 && (nowMs - 2500) % everyMs === 0;
    if (!isDue || (stops && refusalsMs.length > 0)) return;
    if (isRefusing) refusalsMs.push(nowMs);
    else Object.assign(second, { activeMs: nowMs, expiresMs: nowMs + TTL_MS });
  };
  const parts = {
    nowMs: () => nowMs,
    leases: { recent: () => (nowMs < 2500 ? [first] : [first, second]) },
    instances: {
      openSections: () => (nowMs < 2500 ? [sections.W1] : nowMs < 6000 ? [sections.W2] : []),
      waitFor({ limitMs }: { limitMs: number }, probe?: () => unknown) {
        const untilMs = nowMs + limitMs;
        while (nowMs < untilMs && probe?.() === undefined) tick();
        return Promise.resolve(probe?.());
      },
    },
    injections: {
      async during(_kind: string, _faults: unknown, wait: () => Promise<unknown>) {
        isRefusing = true;
        await wait();
        isRefusing = false;
      },
    },
    expiry: { covers: () => false },
    pace: { ms: 300, excuseUntil: () => {}, lastCommandMs: () => refusalsMs.at(-1) },
    settings: { faultDuration, timeout: 60_000 },
    progress: { say: () => {} },
  };
  const refused = { lease: first, worker: "W1", section: sections.W1, nodes: ["A"], healedMs: HEALED_MS };
  const trial = await testBriefErrors(...([parts, refused] as unknown as Parameters<typeof testBriefErrors>));
  return { refusalsMs, endMs: nowMs, trial };
}

describe("testBriefErrors", () => {
  test("adds no fault if the holder renews after the usual one", async () => {
    expect(await runWith({ recovers: true })).toEqual({ refusalsMs: [], endMs: 2200 });
  });

  test("adds no fault and no wait if the user has set the length of the faults", async () => {
    expect(await runWith({ faultDuration: 500 })).toEqual({ refusalsMs: [], endMs: HEALED_MS });
  });

  test("refuses one renewal of the next holder, and ends when it renews again", async () => {
    expect(await runWith({})).toEqual({ refusalsMs: [2800], endMs: 3100, trial: "decided" });
  });

  test("says so if the errors met no renewal", async () => {
    expect(await runWith({ everyMs: 500 })).toEqual({ refusalsMs: [], endMs: 3000, trial: "too-seldom" });
  });

  test("waits until a holder whose heartbeat has stopped ends its work", async () => {
    const { refusalsMs, endMs } = await runWith({ stops: true });
    expect(refusalsMs).toEqual([2800]);
    expect(endMs).toBeGreaterThanOrEqual(6000);
  });
});

test.each([
  [61_000, 400, true],
  [61_000, 2200, false],
  [60_000, 400, false],
])(
  "with early expiry, a TTL of %d ms and a last renewal at %d ms, the heartbeat is untested: %s",
  (ttlMs, renewedMs, isUntested) => {
    const service = new Service();
    service.ttlMs = ttlMs;
    const { leases } = service.set("one", 100).renew("one", renewedMs).observe();
    const parts = { leases: { recent: () => leases }, expiry: { covers: () => true }, settings: {} };
    const refused = { lease: leases[0], section: {}, healedMs: HEALED_MS };
    expect(
      isHeartbeatUntested(...([parts, refused] as unknown as Parameters<typeof isHeartbeatUntested>)),
    ).toBe(isUntested);
  },
);
