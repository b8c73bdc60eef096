import { describe, expect, test } from "vitest";
import type { LockCommand } from "../../ports/command.ts";
import { replyFromWire } from "./replies.ts";
import { CommandEncoder } from "./wire.ts";

const CONTEXT = { runId: "r", durability: "" } as unknown as Parameters<CommandEncoder["encode"]>[1];
const lock = { resource: "orders", value: "v1" };
const DELETE: LockCommand = { kind: "delete", ...lock };
const EXTEND: LockCommand = { kind: "extend", ...lock, ttlMs: 1000, hasOneTtl: true };

const nameOf = (encoder: CommandEncoder, command: LockCommand): string | undefined =>
  encoder.encode(command, CONTEXT).name;

/** Sends a command until nothing else can be tried, to a server that answers with these errors. */
function tried(encoder: CommandEncoder, command: LockCommand, errorOf: (name: string) => string | undefined) {
  const names: string[] = [];
  for (;;) {
    const encoded = encoder.encode(command, CONTEXT);
    if (encoded.name === undefined) return [...names, encoded.unsupported];
    names.push(encoded.name);
    const error = errorOf(encoded.name);
    if (error === undefined || !encoder.noteError(encoded, error)) return names;
  }
}

const unknown = (name: string): string => `ERR unknown command '${name}', with args beginning with: 'orders'`;
const denied = (name: string): string =>
  `NOPERM User default has no permissions to run the '${name}' command`;

describe("CommandEncoder", () => {
  test("sends scripts to a server that runs them", () => {
    const encoder = new CommandEncoder({ wantsScripts: true });
    expect(nameOf(encoder, DELETE)).toBe("EVAL");
    expect(nameOf(encoder, EXTEND)).toBe("EVAL");
  });

  test.each([
    ["Redis 8.4", (name: string) => (name === "EVAL" ? denied(name) : undefined), ["EVAL", "DELEX"]],
    [
      "Valkey 9.0",
      (name: string) => (name === "EVAL" ? denied(name) : name === "DELEX" ? unknown(name) : undefined),
      ["EVAL", "DELEX", "DELIFEQ"],
    ],
    [
      "an older server",
      (name: string) => (name === "EVAL" ? denied(name) : unknown(name)),
      ["EVAL", "DELEX", "DELIFEQ", expect.stringContaining("DELIFEQ")],
    ],
    [
      "a server that denies a command within the script",
      () => "ERR The user executing the script can't run this command or subcommand",
      ["EVAL"],
    ],
  ] as const)(
    "on %s a delete falls back to a supported command, and remembers it",
    (_server, errorOf, names) => {
      const encoder = new CommandEncoder({ wantsScripts: true });
      expect(tried(encoder, DELETE, errorOf)).toEqual(names);
      expect(tried(encoder, DELETE, errorOf)).toEqual(names.slice(-1));
    },
  );

  test("a key denied by the ACL does not disable scripts", () => {
    const encoder = new CommandEncoder({ wantsScripts: true });
    const keyDenied = "NOPERM this user has no permissions to access one of the keys used as arguments";
    expect(encoder.noteError({ name: "EVAL", args: [] }, keyDenied)).toBe(false);
    expect(nameOf(encoder, DELETE)).toBe("EVAL");
  });

  test("the next delete retries a denied fallback command", () => {
    const encoder = new CommandEncoder({ wantsScripts: false });
    const errorOf = (name: string) => (name === "DELEX" ? unknown(name) : denied(name));
    const unsupported = expect.stringContaining("DELIFEQ") as string;
    expect(tried(encoder, DELETE, errorOf)).toEqual(["DELEX", "DELIFEQ", unsupported]);
    expect(tried(encoder, DELETE, errorOf)).toEqual(["DELIFEQ", unsupported]);
    expect(tried(encoder, DELETE, () => undefined)).toEqual(["DELIFEQ"]);
  });

  test("sends no scripts if they are disabled", () => {
    const encoder = new CommandEncoder({ wantsScripts: false });
    expect(encoder.encode(DELETE, CONTEXT)).toEqual({ name: "DELEX", args: ["orders", "IFEQ", "v1"] });
    expect(encoder.encode(EXTEND, CONTEXT)).toEqual({
      name: "SET",
      args: ["orders", "v1", "PX", "1000", "IFEQ", "v1"],
    });
  });

  test("tries scripts again on a new connection, which may reach another server", () => {
    const encoder = new CommandEncoder({ wantsScripts: true });
    tried(encoder, DELETE, (name) => (name === "EVAL" ? denied(name) : unknown(name)));
    encoder.onConnected();
    expect(nameOf(encoder, DELETE)).toBe("EVAL");
  });

  test("sends no SET … IFEQ with mixed TTLs, because it could shorten one", () => {
    const encoder = new CommandEncoder({ wantsScripts: false });
    const { hasOneTtl: _one, ...other } = { ...EXTEND, hasOneTtl: true };
    expect(encoder.encode({ ...other, hasOneTtl: false }, CONTEXT)).toMatchObject({
      unsupported: expect.stringContaining("only to the TTL that it was acquired for") as string,
    });
    expect(encoder.encode(other, CONTEXT).name).toBeUndefined();
  });

  test.each([
    ["a command without a fallback", { wantsScripts: true }, true, true],
    ["an extension to another TTL, which the lock can do without", { wantsScripts: true }, false, false],
    ["a command without a fallback, with scripts disabled", { wantsScripts: false }, true, false],
  ])("retries denied scripts: %s", (_what, wants, hasOneTtl, isDenied) => {
    const encoder = new CommandEncoder(wants);
    const command = { ...EXTEND, hasOneTtl };
    tried(encoder, command, (name) => (name === "EVAL" ? denied(name) : "ERR syntax error"));
    expect(encoder.encode(command, CONTEXT)).toMatchObject({ name: undefined, isDenied });
  });

  test("a multi-resource acquire needs a script", () => {
    const encoder = new CommandEncoder({ wantsScripts: false });
    for (const kind of ["acquire", "delete"] as const) {
      const command = { kind, ...lock, others: ["payments"], ttlMs: 1000 };
      expect(encoder.encode(command, CONTEXT)).toMatchObject({
        unsupported: expect.stringContaining("locking several resources requires a script") as string,
      });
    }
  });

  test("a hand-off swaps the value, or acquires if the value is gone", () => {
    const encoder = new CommandEncoder({ wantsScripts: false });
    const command = { kind: "acquire", ...lock, ttlMs: 1000, replaces: "v0" } as const;
    const plain = { name: "SET", args: ["orders", "v1", "PX", "1000", "NX"] };
    expect(encoder.encode(command, CONTEXT)).toEqual({
      name: "SET",
      args: ["orders", "v1", "PX", "1000", "IFEQ", "v0"],
      orElse: plain,
    });
    tried(encoder, EXTEND, () => "ERR syntax error");
    expect(encoder.encode(command, CONTEXT)).toEqual(plain);
  });

  test("a server without SET … IFEQ is not asked again", () => {
    const encoder = new CommandEncoder({ wantsScripts: false });
    expect(tried(encoder, EXTEND, () => "ERR syntax error")).toEqual(["SET"]);
    expect(tried(encoder, EXTEND, () => undefined)).toEqual([expect.stringContaining("no SET … IFEQ")]);
  });

  test("an error unrelated to permissions is returned as the command's failure", () => {
    const encoder = new CommandEncoder({ wantsScripts: true });
    expect(tried(encoder, DELETE, () => "LOADING Redis is loading the dataset in memory")).toEqual(["EVAL"]);
    expect(nameOf(encoder, DELETE)).toBe("EVAL");
  });
});

test.each([
  ["delete", 1, "granted"],
  ["delete", 0, "refused"],
  ["extend", "OK", "granted"],
  ["extend", null, "refused"],
] as const)("%s answered with %s by a compare command is %s", (kind, answer, reply) => {
  expect(replyFromWire(kind, answer).kind).toBe(reply);
});
