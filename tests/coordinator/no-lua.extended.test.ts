/** A server that has no scripts at all is treated like one that denies them to this user. */
import { Redis } from "ioredis";
import { describe, expect, onTestFinished, test } from "vitest";
import DropIn from "../../src/drop-in.ts";
import { Redlock } from "../../src/index.ts";
import { type ConfiguredServer, openServerRoom } from "../servers/configured-servers.fixture.ts";
import { optionalProgram } from "../servers/other-servers.ts";
import { NODE_TIMEOUT_MS, WAIT } from "./deployment.fixture.ts";

const TTL_MS = 1000;
const GUARD = { maxTtlMs: TTL_MS };

async function startValkey(settings: readonly string[]): Promise<ConfiguredServer> {
  const room = await openServerRoom(optionalProgram("valkey-9.1"));
  onTestFinished(room.close);
  return await room.start(settings);
}

function redlockOn({ url }: ConfiguredServer, restartGuard: "off" | typeof GUARD): Redlock {
  const redlock = new Redlock([url], { restartGuard, nodeTimeoutMs: NODE_TIMEOUT_MS });
  onTestFinished(() => redlock.close());
  return redlock;
}

describe.each([
  ["Lua is unloaded", ["--enable-module-command", "yes"], ["MODULE", "UNLOAD", "lua"]],
  ["EVAL is renamed", ["--rename-command", "EVAL", "other"], ["PING"]],
])("%s", (_, settings, command) => {
  test("a held lock is extended and released", async () => {
    const server = await startValkey(settings);
    const lock = await redlockOn(server, "off").acquire("orders", 60_000, WAIT);
    await server.ask(...command);
    await lock.extend(60_000);
    await lock.release();
    expect(await server.ask("EXISTS", "orders")).toBe(0);
  });

  test("the restart guard falls back with a warning, in /drop-in too", async () => {
    const server = await startValkey(settings);
    await server.ask(...command);
    const redlock = redlockOn(server, GUARD);
    const warnings: string[] = [];
    redlock.observe((event) => event.kind === "node-warning" && warnings.push(event.message));
    const dropIn = new DropIn([new Redis(server.url)], { restartGuard: GUARD, retryCount: 100 });
    onTestFinished(() => dropIn.quit());
    await Promise.all([redlock.acquire("orders", TTL_MS, WAIT), dropIn.acquire(["stock"], TTL_MS)]);
    expect(warnings.join()).toMatch(/cannot run scripts.*client-side tracking/);
  });
});

test("a server that restarts without EVAL votes again, but not before its locks have expired", async () => {
  const server = await startValkey([]);
  const redlock = redlockOn(server, GUARD);
  const lock = await redlock.acquire("orders", TTL_MS, WAIT);
  await server.kill();
  await server.start(["--rename-command", "EVAL", "other"]);
  await redlock.ready(WAIT);
  expect(lock.remainingMs()).toBe(0);
});
