import { expect, onTestFinished, test, vi } from "vitest";
import { useLocks } from "../locks/modules.fixture.ts";
import { verdictOf } from "./fault-table.fixture.ts";

const moduleOf = useLocks();

test.each([
  ["jobThrows", { jobThrows: true }],
  ["jobThrowsAtOnce", { jobThrowsAtOnce: true }],
])("%s gets a warning if the lock has no withLock", async (name, job) => {
  const emitWarning = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => emitWarning.mockRestore());
  const options = { nodes: 1, workload: { ...job, workMs: 50, acquireCount: 1 } };

  await verdictOf({ ...options, strategy: moduleOf("no-finally", "twin") }, []);
  expect(emitWarning).not.toHaveBeenCalledWith(expect.anything(), "RedlockLabWarning");

  await verdictOf({ ...options, strategy: moduleOf("plain") }, []);
  expect(emitWarning).toHaveBeenCalledWith(
    `The option ${name} has no effect: only a lock with withLock runs a job.`,
    "RedlockLabWarning",
  );
});
