import { expect, test } from "vitest";
import { Forecast } from "./forecast.ts";
import { KeyKind } from "../../evidence/traffic/key-kind.ts";
import { Pace } from "./faults/pace.ts";

const LOCK = new KeyKind("lock", true);

function started(ttlMs = 2000) {
  const run = { nowMs: 0, said: [] as string[], pace: new Pace() };
  const forecast = new Forecast({
    settings: { faults: ["pause", "restart", "partition"], instances: 3 },
    pace: run.pace,
    outlook: () => ({ ttlMs, endMs: 60_000 }),
    nowMs: () => run.nowMs,
    say: (sentence) => run.said.push(sentence),
  });
  const passTo = (untilMs: number): void => {
    while (run.nowMs < untilMs) {
      run.nowMs += 1000;
      forecast.correct();
    }
  };
  return { ...run, forecast, passTo, first: forecast.first({ mayExpireEarly: true }) };
}

const secondsIn = (sentence = ""): number => Number(/about (\d+) s/.exec(sentence)?.[1]);

test("a run that keeps to its forecast gets no correction", () => {
  const { forecast, passTo, said, first } = started();
  for (const [step, untilMs] of [
    ["pause", 3000],
    ["restart", 4000],
    ["partition", 15_000],
    ["repeats", 68_000],
    ["outage", 148_000],
    ["recovery", 152_000],
  ] as const) {
    forecast.begin(step);
    passTo(untilMs);
  }
  expect([secondsIn(first), said]).toEqual([148, []]);
});

test("the forecast grows when the service turns out to lock less often", () => {
  const { forecast, pace, said } = started();
  for (const atMs of [0, 30_000]) pace.noteCommand(LOCK, "W1", atMs);
  forecast.correct();
  forecast.correct();
  expect(said).toHaveLength(1);
  expect(secondsIn(said[0])).toBeGreaterThan(300);
});

test("a fault that was slow to hit lengthens the estimate of the others", () => {
  const { forecast, passTo, said } = started();
  forecast.begin("pause");
  passTo(100_000);
  expect(said, "no figure counts upward while a step is overdue").toEqual([]);
  forecast.begin("restart");
  passTo(200_000);
  forecast.begin("partition");
  passTo(201_000);
  // 92 s of planned steps, and the 97 s by which the pause overran, for the partition that is still to come.
  expect(said.map((sentence) => secondsIn(sentence))).toEqual([189]);
});

test("only a long TTL suggests --expire-early", () => {
  expect([2000, 60_000].map((ttlMs) => started(ttlMs).first.includes("--expire-early"))).toEqual([
    false,
    true,
  ]);
});
