/** A replica has the master's keys, so a script can find its own value there and have nothing to write. */
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { DEFAULTS, scriptsFrom } from "../../src/compat/drop-in/api.ts";
import * as scripts from "../../src/redis/commands/scripts.ts";
import * as setupScripts from "../../src/redis/commands/setup-scripts.ts";
import { LONG_MS, proxyTo, startServer } from "./deployment.fixture.ts";

const { acquireScript, extendScript } = scriptsFrom({}, DEFAULTS);
const PLAIN = [1, "orders", "owner", 1000, "owner"] as const;
const GUARDED = [3, "guard", "quarantine", "orders", "owner", 1000, "terms", 1000, "owner", 1000] as const;

test.each([
  ["an acquire of /drop-in", acquireScript.value, PLAIN, 1],
  ["an extension of /drop-in", extendScript.value, PLAIN, 1],
  ["an extension", scripts.EXTEND_SCRIPT, PLAIN, 1],
  ["a re-seed", setupScripts.REPLACE_SCRIPT, PLAIN, 1],
  ["a guarded extension", scripts.GUARDED_EXTEND_SCRIPT, GUARDED, 1],
  ["a guarded re-seed", setupScripts.GUARDED_REPLACE_SCRIPT, GUARDED, 1],
  ["a merged extension", setupScripts.GUARDED_EXTEND_EACH_SCRIPT, GUARDED, "y"],
] as const)(
  "%s that finds a longer TTL keeps it, and only a master grants it",
  async (_, script, call, granted) => {
    const server = await startServer();
    const client = new Redis(server.url);
    onTestFinished(() => client.disconnect());
    const run = () => client.call("EVAL", script, ...call);
    await client.set("guard", "terms");
    await client.set("orders", "owner", "PX", LONG_MS);
    const expiry = await client.pexpiretime("orders");

    expect(await run()).toBe(granted);
    await client.config("SET", "maxmemory", 1);
    expect(await run()).toBe(granted);
    expect(await client.pexpiretime("orders")).toBe(expiry);

    // A replica keeps its keys until it reaches its master.
    const master = await proxyTo(server);
    master.refuse();
    await client.replicaof("127.0.0.1", new URL(master.url).port);
    await expect(run()).rejects.toThrow(/^READONLY /);
  },
);
