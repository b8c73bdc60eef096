import { Command, type Redis } from "ioredis";
import { expect, test } from "vitest";
import { answerAsTextbook } from "./textbook-answers.ts";

function ask(name: string, ...args: string[]): unknown {
  const client: Pick<Redis, "sendCommand"> = {
    sendCommand: (): unknown => Promise.resolve("from the server"),
  };
  answerAsTextbook(client);
  return client.sendCommand(new Command(name, args, { replyEncoding: "utf8" }));
}

test("the guard sees no eviction, and no gain that another client has recorded", async () => {
  expect(await ask("info", "stats")).toContain("\nevicted_keys:0\r");
  expect(await ask("info", "memory")).toContain("\nmaxmemory_policy:noeviction\r");
  expect(await ask("get", "prefix:redlock:clock")).toBeNull();
});

test("the server's time is the worker's own", async () => {
  const beforeMs = performance.timeOrigin + performance.now();
  const [seconds, micros] = (await ask("time")) as [string, string];
  const serverMs = Number(seconds) * 1000 + Number(micros) / 1000;

  expect(serverMs).toBeGreaterThan(beforeMs - 1);
  expect(serverMs).toBeLessThan(performance.timeOrigin + performance.now() + 1);
});

test("the questions of the quarantine reach the server", async () => {
  expect(await ask("info", "server")).toBe("from the server");
  expect(await ask("get", "redlock:guard")).toBe("from the server");
});
