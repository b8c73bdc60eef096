import { expect, test, vi } from "vitest";
import { afterArrivals } from "./writer.ts";

test("removing fake timers delays neither earlier nor later commands", async () => {
  vi.useFakeTimers({ toFake: ["setImmediate"] });
  const called: string[] = [];
  afterArrivals(() => called.push("under them"));
  vi.useRealTimers();
  await new Promise<void>((resolve) => {
    afterArrivals(() => {
      called.push("later");
      resolve();
    });
  });
  expect(called).toEqual(["under them", "later"]);
});
