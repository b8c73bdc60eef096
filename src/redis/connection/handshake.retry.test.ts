import { EventEmitter } from "node:events";
import type { Redis } from "ioredis";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { handshakeOnConnect } from "./handshake.ts";

beforeEach(() => {
  vi.useFakeTimers();
});

afterEach(() => {
  vi.useRealTimers();
});

/** A server that is busy until `run_id` is given to it. */
class Server extends EventEmitter {
  status = "ready";
  runId = "";
  options = {};

  async call(name: string): Promise<unknown> {
    if (this.runId === "") throw Object.assign(new Error("BUSY a script"), { name: "ReplyError" });
    return name === "CLIENT" ? 7 : `run_id:${this.runId}`;
  }

  async get(): Promise<null> {
    return null;
  }
}

function hooks() {
  const server = new Server();
  const reported: unknown[] = [];
  handshakeOnConnect(server as unknown as Redis, {
    isDeclaredDurable: false,
    onAsked: () => reported.push("asked"),
    onDeferred: (cause) => reported.push(cause),
    onEstablished: ({ runId }) => reported.push(runId),
  });
  return { server, reported };
}

const BUSY = "BUSY: it is busy running a script";

describe("the handshake", () => {
  test("retries a busy server until it identifies itself", async () => {
    const { server, reported } = hooks();
    server.emit("ready");
    await vi.advanceTimersByTimeAsync(60);
    server.runId = "0f72c41d9be3a865";
    await vi.advanceTimersByTimeAsync(1000);
    expect(reported).toEqual(["asked", BUSY, "asked", BUSY, "asked", "0f72c41d9be3a865"]);
    expect(vi.getTimerCount()).toBe(0);
  });

  test("stops retrying when the connection ends", async () => {
    const { server, reported } = hooks();
    server.emit("ready");
    await vi.advanceTimersByTimeAsync(10);
    server.emit("close");
    expect(vi.getTimerCount()).toBe(0);
    server.runId = "0f72c41d9be3a865";
    server.emit("ready");
    server.emit("close");
    await vi.advanceTimersByTimeAsync(1000);
    expect(reported).toEqual(["asked", BUSY, "asked"]);
  });
});
