import { afterEach, expect, test, vi } from "vitest";
import { DeadlineClock, DeadlineWatch } from "./deadline-watch.ts";

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

test.each([1, 2, 3])("a pause before clock reading %i does not move a deadline", (pausedAt) => {
  let readings = 0;
  const nowMs = () => (++readings >= pausedAt ? 400 : 100);
  vi.spyOn(Date, "now").mockImplementation(() => 50_000 + nowMs());

  expect(new DeadlineClock({ nowMs }).toRunMs(51_000)).toBe(1000);
});

test.each([
  ["a loss ends the lease at the previous look, and no earlier", 1000, 0, { deadlineMs: 100 }],
  ["a loss after the deadline does not lengthen the lease", 50, 0, { deadlineMs: 50 }],
  ["a shorter lease ends at its new deadline", 1000, 50_500, { deadlineMs: 500 }],
  ["a renewal ends at its new deadline", 1000, 52_000, { deadlineMs: 2000, isRenewal: true }],
])("%s", (_name, leaseMs, newDeadlineMs, move) => {
  vi.useFakeTimers({ now: 50_000 });
  const onMoved = vi.fn();
  const watch = new DeadlineWatch(new DeadlineClock({ nowMs: () => Date.now() - 50_000 }), onMoved, vi.fn());
  let validUntilMs = 50_000 + leaseMs;
  watch.watch(validUntilMs, () => validUntilMs);

  vi.advanceTimersByTime(110);
  validUntilMs = newDeadlineMs;
  vi.advanceTimersByTime(100);
  watch.stop();

  expect(onMoved.mock.calls).toEqual([[move]]);
});
