import type { Redis } from "ioredis";
import { describe, expect, test } from "vitest";
import type { ServerConnection } from "./handshake.ts";
import { lacksPermissions, PermissionPoller } from "./permission-poller.ts";

const SHORT = { runId: undefined } as ServerConnection;
const FULL = { runId: "0f72c41d9be3a865" } as ServerConnection;

const replyError = (message: string) => Object.assign(new Error(message), { name: "ReplyError" });

/** A server that denies some commands, asked every half a second for eight seconds. */
async function askedOf(denied: readonly string[], connection: ServerConnection) {
  let nowMs = 0;
  const askedAtMs: number[] = [];
  const call = async (name: string, ...args: readonly string[]): Promise<unknown> => {
    if (name === "eval") askedAtMs.push(nowMs);
    if (denied.includes(name))
      throw replyError(`NOPERM this user has no permissions to run the '${name}' command`);
    // As on ElastiCache Serverless.
    if (args[1] === "0") throw replyError("ERR Lua scripts without any input keys are not supported.");
    return name === "INFO" ? "run_id:0f72c41d9be3a865\r\n" : 1;
  };
  const client = { options: {}, call, get: async () => null } as unknown as Redis;
  const poller = new PermissionPoller({
    client,
    wantsScripts: true,
    isDeclaredDurable: false,
    nowMs: () => nowMs,
    encoder: { areScriptsDenied: connection === FULL },
  });
  const answers: (ServerConnection | undefined)[] = [];
  for (; nowMs < 8000; nowMs += 500) {
    if (poller.areDue(connection)) answers.push(await poller.ask(connection));
  }
  return { askedAtMs, given: answers.filter((answer) => answer !== undefined) };
}

describe("PermissionPoller", () => {
  test("polls a server after a second, and then with backoff", async () => {
    expect(await askedOf(["INFO", "eval"], SHORT)).toEqual({ askedAtMs: [1000, 3000, 7000], given: [] });
  });

  test("a server that now reports its run_id counts as a new connection, with the node's own guard", async () => {
    const [latest] = (await askedOf([], SHORT)).given;
    expect(latest?.runId).toBe("0f72c41d9be3a865");
    expect(latest && lacksPermissions(latest)).toBe(false);
  });

  test("keeps the connection if only scripts are allowed again", async () => {
    expect((await askedOf(["INFO"], FULL)).given[0]).toBe(FULL);
    expect((await askedOf(["eval"], FULL)).given).toEqual([]);
  });
});
