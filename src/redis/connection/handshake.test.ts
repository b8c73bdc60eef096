import type { Redis } from "ioredis";
import { describe, expect, test } from "vitest";
import { readServerConnection } from "./handshake.ts";

const failing = (message: string): Promise<never> =>
  Promise.reject(Object.assign(new Error(message), { name: "ReplyError" }));

/** A server that refuses one of the questions. */
function handshakeWith(refused: "CLIENT" | "INFO" | "GET", message: string) {
  const answers = { CLIENT: 7, INFO: "run_id:0f72c41d9be3a865\r\n", GET: null };
  const call = (name: keyof typeof answers) => (name === refused ? failing(message) : answers[name]);
  const client = {
    options: {},
    call: async (name: keyof typeof answers) => call(name),
    get: async () => call("GET"),
  };
  return readServerConnection(client as unknown as Redis, { isDeclaredDurable: false });
}

describe("readServerConnection", () => {
  test.each([
    ["INFO", "BUSY Redis is busy running a script.", "BUSY: it is busy running a script"],
    ["CLIENT", "BUSY Redis is busy running a script.", "BUSY: it is busy running a script"],
    ["INFO", "NOAUTH Authentication required.", "NOAUTH: it requires a password"],
    ["INFO", "LOADING Redis is loading", "LOADING: it is still loading its data"],
  ] as const)(
    "a transient error says nothing about the server: %s refused with %s",
    async (refused, message, cause) => {
      expect(await handshakeWith(refused, message)).toEqual({ kind: "put-off", cause });
    },
  );

  test.each([
    "NOPERM this user has no permissions to run the 'info' command",
    "ERR unknown command 'INFO', with args beginning with: 'server'",
    "ERR Command is not available: 'INFO'",
    "unsupported command 'INFO'",
    "DISABLED by your provider",
  ])("a denial lasts for the whole connection: %s", async (message) => {
    expect(await handshakeWith("INFO", message)).toMatchObject({
      kind: "met",
      connection: { runId: undefined, whyNoRunId: expect.any(String) as string },
    });
  });

  test("waits for a server that is loading, although it identifies itself", async () => {
    expect(await handshakeWith("GET", "LOADING Redis is loading")).toMatchObject({ kind: "put-off" });
  });

  test("checks permissions first, so a key refused for another reason is not denied", async () => {
    expect(await handshakeWith("GET", "CLUSTERDOWN The cluster is down")).toMatchObject({
      connection: { runId: "0f72c41d9be3a865", whyNoGuardKeys: undefined },
    });
    expect(await handshakeWith("GET", "NOPERM No permissions to access a key")).toMatchObject({
      connection: { whyNoGuardKeys: "NOPERM: No permissions to access a key" },
    });
  });
});
