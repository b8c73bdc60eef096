import { describe, expect, test } from "vitest";
import { awaitRetry } from "./acquire.ts";
import { notify } from "./effects.ts";
import { HandOff } from "./queue/hand-off.ts";
import { Round } from "./round.ts";
import { VirtualWorld } from "./virtual-world.fixture.ts";

/** A source of wake-up notifications. */
const mailbox = () =>
  new HandOff({ resource: "orders", value: "v1", ttlMs: 1000, acquired: new Round([], 0) });

/** When a pause until 500 ms ends, with word at that time. */
function pauseEnd(wordAtMs: number | undefined): number {
  const world = new VirtualWorld({ nodeCount: 0, fateOf: () => ({ requestMs: "lost", replyMs: "lost" }) });
  const releases = mailbox();
  let endedAtMs = Number.NaN;
  world.start(1, awaitRetry(500, releases), () => {
    endedAtMs = world.nowMs;
  });
  if (wordAtMs !== undefined) {
    world.at(wordAtMs, () => {
      releases.post();
      world.start(1, emit(releases), () => undefined);
    });
  }
  world.runUntil(1000);
  return endedAtMs;
}

function* emit(releases: HandOff) {
  yield notify(releases);
}

describe("awaitRetry", () => {
  test("waits for the full backoff without a notification", () => {
    expect(pauseEnd(undefined)).toBe(500);
  });

  test("a release notification ends the wait after a short random delay", () => {
    expect(pauseEnd(100)).toBe(105);
  });

  test("a notification at the end does not lengthen the wait", () => {
    expect(pauseEnd(498)).toBe(500);
  });
});
