import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { createStartLimit } from "./start-limit.ts";

test("the event loop runs between two starts", async () => {
  const limit = createStartLimit(4);
  const steps: string[] = [];
  const start = (name: string) => () => {
    steps.push(name);
    setImmediate(() => steps.push("other work"));
    return Promise.resolve(name);
  };

  expect(await Promise.all(["A", "B", "C"].map((name) => limit(start(name))))).toEqual(["A", "B", "C"]);
  expect(steps.slice(0, 5)).toEqual(["A", "other work", "B", "other work", "C"]);
});

test("a start waits while the limit is reached, and follows one that failed", async () => {
  const limit = createStartLimit(1);
  const steps: string[] = [];
  const failing = limit(async () => {
    await delay(5);
    steps.push("A failed");
    throw new Error("no port");
  });
  const next = limit(() => Promise.resolve(steps.push("B started")));

  await expect(failing).rejects.toThrow("no port");
  await next;
  expect(steps).toEqual(["A failed", "B started"]);
});
