import { afterEach, expect, test, vi } from "vitest";
import { DeadlineClock } from "./deadline-watch.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

test.each([1, 2, 3])("a pause before clock reading %i does not move a deadline", (pausedAt) => {
  let readings = 0;
  const nowMs = () => (++readings >= pausedAt ? 400 : 100);
  vi.spyOn(Date, "now").mockImplementation(() => 50_000 + nowMs());

  expect(new DeadlineClock({ nowMs }).toRunMs(51_000)).toBe(1000);
});
