import { expect, onTestFinished, test, vi } from "vitest";
import { Progress } from "./progress.ts";

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

async function linesOf(run: (progress: Progress) => Promise<unknown>): Promise<readonly string[]> {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const lines: string[] = [];
  await Promise.all([
    run(
      new Progress(
        (line) => lines.push(line),
        () => "Soon.",
      ),
    ),
    vi.advanceTimersByTimeAsync(60_000),
  ]);
  return lines;
}

const HIT = { what: "a hit", limitMs: 60_000 };
const RIVAL = { what: "a rival", limitMs: 50_000 };

test("a short wait says nothing", async () => {
  expect(await linesOf((progress) => progress.during(HIT, () => sleep(25_000)))).toEqual([]);
});

test("the innermost long wait is named, once", async () => {
  expect(
    await linesOf((progress) => progress.during(HIT, () => progress.during(RIVAL, () => sleep(45_000)))),
  ).toEqual(["Still waiting for a rival. Soon."]);
});

test("many short waits do not hide the long one around them", async () => {
  const lines = await linesOf((progress) =>
    progress.during(HIT, async () => {
      for (let count = 0; count < 120; count++) await progress.during(RIVAL, () => sleep(300));
    }),
  );
  expect(lines).toEqual([expect.stringContaining("a hit")]);
});
