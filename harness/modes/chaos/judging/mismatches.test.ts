import { expect, onTestFinished, test, vi } from "vitest";
import type { Setup } from "../../../execution/backends/real/live/setup.ts";
import { Mismatches } from "./mismatches.ts";

function watch(setup: Setup, hasLocked = false) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const said: string[] = [];
  const say = (sentence: string): void => void said.push(sentence);
  return { said, mismatches: new Mismatches({ setup, hasLocked: () => hasLocked, say }) };
}

test("names the option once, and again when no lock has appeared", () => {
  const { said, mismatches } = watch({});
  for (const instance of ["W1", "W2"]) mismatches.note("wants-cluster", instance);
  vi.runAllTimers();

  expect(said).toEqual([expect.stringContaining("--topology cluster")]);
  expect(mismatches.before("No lock.")).toMatch(/--topology cluster.* No lock\.$/);
});

test("says nothing about a client that only probed", () => {
  const { said, mismatches } = watch({}, true);
  mismatches.note("wants-sentinel", "W1");
  vi.runAllTimers();

  expect([said, mismatches.beforeGap("Gap.")]).toEqual([[], "Gap."]);
});

test("names only the instances that stayed on a replica", () => {
  const { mismatches } = watch({ topology: "sentinel" });
  for (const instance of ["W1", "W2"]) mismatches.note("reached-replica", instance);
  mismatches.noteCommand("W1");

  expect(mismatches.beforeGap("Gap.")).toMatch(/^W2 wrote to a replica.*CHAOS_SENTINELS/);
});
