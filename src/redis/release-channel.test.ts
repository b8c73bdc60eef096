import { EventEmitter } from "node:events";
import type { Redis } from "ioredis";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { ReleaseChannel } from "./release-channel.ts";

beforeEach(() => {
  vi.useFakeTimers();
});

afterEach(() => {
  vi.useRealTimers();
});

const CHANNELS = ["redlock:released:orders", "redlock:released:invoices"];

/** A connection to a server that answers SUBSCRIBE with an error, where there is one. */
class Server extends EventEmitter {
  readonly options = {};
  readonly subscribed: string[] = [];
  status = "ready";
  error: string | undefined;

  async subscribe(channel: string): Promise<void> {
    if (this.error !== undefined) throw Object.assign(new Error(this.error), { name: "ReplyError" });
    this.subscribed.push(channel);
  }
}

function listening(error: string) {
  const server = new Server();
  const warnings: string[] = [];
  const channel = new ReleaseChannel({
    openClient: () => server as unknown as Redis,
    warn: (message) => warnings.push(message),
  });
  server.error = error;
  for (const resource of ["orders", "invoices"]) channel.listen(resource, () => undefined);
  return { server, warnings };
}

describe("ReleaseChannel", () => {
  test("retries the subscription on a busy server", async () => {
    const { server, warnings } = listening("BUSY Redis is busy running a script.");
    await vi.advanceTimersByTimeAsync(500);
    server.error = undefined;
    await vi.advanceTimersByTimeAsync(500);
    expect(server.subscribed).toEqual(CHANNELS);
    expect(warnings).toEqual([]);
    expect(vi.getTimerCount()).toBe(0);
  });

  test("does not retry a denied subscription, and reports it once", async () => {
    const { server, warnings } = listening("NOPERM No permissions to access a channel");
    await vi.advanceTimersByTimeAsync(500);
    server.error = undefined;
    await vi.advanceTimersByTimeAsync(500);
    expect(server.subscribed).toEqual([]);
    expect(warnings).toEqual([
      expect.stringContaining("waiters in other processes fall back to polling") as string,
    ]);
  });
});
