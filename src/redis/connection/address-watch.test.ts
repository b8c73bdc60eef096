import { EventEmitter } from "node:events";
import type { Redis } from "ioredis";
import { expect, test } from "vitest";
import { AddressWatch } from "./address-watch.ts";

/** A client that gets no answer. */
class SilentClient extends EventEmitter {
  status = "ready";

  call(): Promise<never> {
    return new Promise(() => undefined);
  }

  disconnect(): void {
    this.status = "end";
    queueMicrotask(() => this.emit("end"));
  }
}

test("close ends a look that is under way, and no further look follows", async () => {
  const opened: SilentClient[] = [];
  const open = (): Redis => {
    opened.push(new SilentClient());
    return opened.at(-1) as unknown as Redis;
  };
  const watch = new AddressWatch(new SilentClient() as unknown as Redis, open);
  const looking = watch.follow("run");

  await watch.close();

  expect(opened.map(({ status }) => status)).toEqual(["end"]);
  expect([await looking, await watch.follow("run"), opened.length]).toEqual([false, false, 1]);
});
