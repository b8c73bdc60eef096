import { expect, test } from "vitest";
import { keepCalm } from "./calm.ts";

test.each<[string, (atMs: number) => number | undefined, number]>([
  ["there is no doubt", () => undefined, 0],
  ["the doubt is settled", (atMs) => (atMs < 6000 ? 0.1 : undefined), 6000],
  ["overruns recurred, and enough sections have run", (atMs) => atMs / 30_000, 30_000],
  ["the service is too slow to run enough sections", (atMs) => atMs / 100_000, 10_000],
  ["the limit is reached", () => 0.99, 40_000],
])("the calm period ends when %s", async (_, shareAt, endMs) => {
  let nowMs = 0;
  const fromMs = await keepCalm({
    instances: { until: (ms) => Promise.resolve(void (nowMs += ms)) },
    settings: { timeout: 10_000, duration: 10_000 },
    judge: () => {
      const calmShare = shareAt(nowMs);
      return Promise.resolve(calmShare === undefined ? {} : { calmShare });
    },
    isFull: () => false,
    say: () => undefined,
    nowMs: () => nowMs,
  });

  expect([fromMs, nowMs]).toEqual([endMs === 0 ? undefined : 0, endMs]);
});
