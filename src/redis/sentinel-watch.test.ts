import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { systemClock } from "../runtime/system.ts";
import { sentinelPauseMs, SentinelWatch } from "./sentinel-watch.ts";

test("only an idle client varies its pauses", () => {
  const pausesOf = (isIdle: boolean) => new Set(Array.from({ length: 20 }, () => sentinelPauseMs(isIdle)));

  expect([...pausesOf(false)]).toEqual([500]);
  expect(pausesOf(true).size).toBeGreaterThan(10);
});

test.each([
  [500, true],
  [1200, false],
])(
  "a poll that skips a Sentinel in a pause of %i ms covers a vote 1.4 s later: %s",
  async (pauseMs, isCovered) => {
    const sentinel = new Redis({ lazyConnect: true });
    const access = { username: undefined, password: undefined, tls: undefined };
    const place = { kind: "sentinel", sentinels: [], masterName: "locks", access, natMap: {} } as const;
    const watch = new SentinelWatch(place, [sentinel], () => undefined);
    onTestFinished(() => watch.close());
    sentinel.status = "reconnecting";
    sentinel.emit("reconnecting", pauseMs);
    await watch.choose({ host: "127.0.0.1", port: 1 });

    expect(watch.view?.covers(systemClock.nowMs() + 1400)).toBe(isCovered);
  },
);
