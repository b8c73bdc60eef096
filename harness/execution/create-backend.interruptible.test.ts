import { describe, expect, test } from "vitest";
import { eventsOf, fakeBackend, planWith } from "../runner/runner.fixture.ts";
import { interruptible } from "./create-backend.ts";

/** A clock that each run advances, and a count of event loop turns. */
function worldWhereARunTakes(runMs: number, onTurn: () => void = () => {}) {
  const world = { nowMs: 0, turnCount: 0 };
  const fake = fakeBackend(() => {
    world.nowMs += runMs;
    return eventsOf({ kind: "run-ended" });
  });
  const backend = interruptible(fake, {
    nowMs: () => world.nowMs,
    turn: () => {
      world.turnCount += 1;
      onTurn();
      return Promise.resolve();
    },
  });
  return { world, backend, executed: fake.executed };
}

describe("interruptible", () => {
  test("yields to the event loop after 50 ms of work, not before every run", async () => {
    const { world, backend } = worldWhereARunTakes(10);
    const { signal } = new AbortController();

    for (let run = 0; run < 21; run += 1) await backend.play(planWith(), { signal });

    expect(world.turnCount).toBe(4);
  });

  test("starts no run after a signal", async () => {
    const controller = new AbortController();
    const { backend, executed } = worldWhereARunTakes(60, () => controller.abort());
    const { signal } = controller;
    await backend.play(planWith(), { signal });

    await expect(backend.play(planWith(), { signal })).rejects.toThrow();
    expect(executed).toHaveLength(1);
  });
});
