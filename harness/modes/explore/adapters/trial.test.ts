import { expect, test, vi } from "vitest";
import type { Backend } from "../../../execution/backends/backend.ts";
import type { Lane } from "../../../execution/backends/real/lane.ts";
import { generateSchedule } from "../schedules/generate-schedule.ts";
import { tryAdapter } from "./trial.ts";

const USUAL = generateSchedule(0, { seed: "1", allow: [], faultsMax: 0, strategy: "coordinator" });

const grantOf = (resource: string) => [{ kind: "key-set", resource }, { kind: "acquire-granted" }];
const ONE_NAME = [...grantOf("orders"), { kind: "release-invoked" }];
const TWO_NAMES = [...grantOf("stock"), ...ONE_NAME];
const STALLED = [{ kind: "process-stalled" }, ...ONE_NAME];

test.each([
  ["ends at the first success", [TWO_NAMES], true],
  ["ends at a failure without a stall", [ONE_NAME], false],
  ["is repeated after a stall", [STALLED, TWO_NAMES], true],
  ["ends after three stalls", [STALLED, STALLED, STALLED], false],
])("the trial of two names %s", async (_title, attempts, holdsTwoNames) => {
  // The first run measures the cost of a lane.
  const runs = [ONE_NAME, ...attempts];
  const play = vi.fn<() => Promise<unknown>>();
  for (const events of runs)
    play.mockResolvedValueOnce({ events: events.map((event, seq) => ({ ...event, seq, atMs: seq })) });
  const lane = { pids: [], close: () => Promise.resolve() } as unknown as Lane;
  const place = { backend: { play } as unknown as Backend, signal: new AbortController().signal };

  expect(await tryAdapter(USUAL, lane, place)).toMatchObject({ holdsTwoNames });
  expect(play).toHaveBeenCalledTimes(runs.length);
});
