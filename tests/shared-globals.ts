/** Many test files share one process. This fails the file that leaves a fake clock or timer for the next one. */
import { afterAll, expect, vi } from "vitest";

const timeGlobals = () => ({ setTimeout, clearTimeout, setImmediate, Date, hrtime: process.hrtime });
const before = timeGlobals();

afterAll(() => {
  // A spy on a fake timer puts the fake back here, even after its own `mockRestore()`.
  vi.restoreAllMocks();
  expect(timeGlobals(), "call vi.restoreAllMocks(), then vi.useRealTimers()").toEqual(before);
});
