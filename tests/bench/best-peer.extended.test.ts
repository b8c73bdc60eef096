import { expect, test } from "vitest";
import { summaryOf } from "../../bench/coordinator/runs.ts";
import { compareWithBestPeer } from "../../bench/coordinator/parts/load.ts";
import { PEER_NAMES, type SubjectName } from "../../bench/coordinator/subject.ts";
import type { LoadResult } from "../../bench/coordinator/tasks/task.ts";

function rowsFor(speeds: Partial<Record<SubjectName, number>>) {
  const rounds = Object.entries(speeds).map(
    ([name, opsPerS]) => [name as SubjectName, [{ opsPerS } as LoadResult]] as const,
  );
  return compareWithBestPeer(new Map(rounds), PEER_NAMES);
}

test("the throughput row compares the default configuration with the fastest peer of the run", () => {
  const rows = rowsFor({ ours: 140, "ours-unguarded": 300, raw: 200, "redis-kit": 50, "redlock-4": 100 });
  expect(rows).toMatchObject([{ baseline: { name: "redlock-4" }, ratio: 1.4 }]);
});

test("without peers the row is reported as not measured", () => {
  expect(rowsFor({ ours: 140 })).toMatchObject([{ failure: expect.any(String) }]);
});

test("several runs are reported by their medians and the range of their ratios", () => {
  const runs = [300, 100, 150].flatMap((ours) => rowsFor({ ours, "redis-kit": 100 }));
  expect(summaryOf(runs.filter((row) => "ours" in row))).toMatchObject([
    { ours: 150, ratio: 1.5, range: { least: 1, most: 3, runCount: 3 } },
  ]);
});
