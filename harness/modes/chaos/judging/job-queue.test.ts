import { expect, test } from "vitest";
import type { ChaosFault } from "../options.ts";
import { Leases } from "../watching/leases.ts";
import { JobQueue } from "./job-queue.ts";

/** What the lab says about these commands of W1, while `holder` has the key `lock`. */
function said(
  commands: readonly string[],
  faults: readonly ChaosFault[] = ["errors"],
  holder = "W2",
): readonly string[] {
  const sentences: string[] = [];
  const leases = new Leases();
  const place = { node: "A", atMs: 1 };
  leases.record({
    ...place,
    kind: "key-set",
    resource: "lock",
    value: "v",
    expiresInMs: 1000,
    cause: "command",
    by: { sender: "worker", worker: holder, command: "SET", condition: "NX", database: 0, step: 0 },
  });
  const queue = new JobQueue((sentence) => sentences.push(sentence));
  for (const command of commands)
    queue.note(
      {
        ...place,
        sender: "worker",
        worker: "W1",
        database: 0,
        client: "1",
        args: command.split(" "),
      },
      { faults, leases },
    );
  return sentences;
}

test.each(["BRPOP celery 1", "bzpopmin marker 5", "XREADGROUP GROUP g c STREAMS jobs >"])(
  "%s gets the remedy once",
  (command) => {
    expect(said([command, command])).toEqual([expect.stringContaining("BROKER_URL=${CHAOS_DATA_URL}")]);
  },
);

test.each(["W1", "W2"])("a lock that waits for the release of %s is no queue", (holder) => {
  expect(said(["SET lock mine NX", "BLPOP lock-signal 1"], ["errors"], holder)).toEqual([]);
});

test("a worker may first release a lock of its own, as Celery does", () => {
  expect(said(["EVALSHA release 1 lock v", "BRPOP celery 1"], ["errors"], "W1")).toHaveLength(1);
});

test("faults that leave Redis alone need no remedy", () => {
  expect(said(["BRPOP celery 1"], ["pause", "kill"])).toEqual([]);
});
