import { expect, test } from "vitest";
import { ChangeLog } from "./change-log.ts";
import { keysNamedBy } from "../commands/command-table.ts";

const DELETED = { kind: "key-deleted", node: "A", resource: "k", value: "v", cause: "command" } as const;
const SEPARATELY = { afterGet: true };

/** Each command starts with its connection. Connections 1 and 3 belong to W1, and `lua` is a script's call. */
function deleteAfter(commands: string) {
  const log = new ChangeLog();
  for (const [client = "", ...args] of commands.split(", ").map((text) => text.split(" "))) {
    const sender = { sender: "worker", worker: client === "2" ? "W2" : "W1" } as const;
    log.begin({ client: client === "lua" ? undefined : client, sender, database: 0, args });
    if (args[0]?.toUpperCase() === "DEL") log.record(DELETED);
    if (args[0] === "EXPIRE")
      log.record({ kind: "key-raised", node: "A", resource: "k", value: "v", expiresInMs: 2000 });
  }
  return log.take().at(-1)!;
}

test.each([
  ["1 GET k", "separately", SEPARATELY],
  ["3 GET k", "separately", SEPARATELY],
  ["1 EXISTS k", "separately", {}],
  ["2 GET k", undefined, {}],
  ["1 GET other", undefined, {}],
  ["1 GET k, 1 DEL k", undefined, {}],
  ["1 GET k, 1 EXPIRE k 2", "separately", SEPARATELY],
  ["1 EXPIRE k 2", undefined, {}],
  ["1 GET k, 1 MULTI", "separately", SEPARATELY],
  ["1 watch k, 1 get k, 1 multi", "watched", { claimedValue: "v" }],
  ["1 GET k, 3 SET k refused NX", "separately", SEPARATELY],
  ["1 WATCH k, 1 GET k, 1 SET k refused NX, 1 MULTI", "watched", { claimedValue: "v" }],
  ["1 WATCH k, 1 GET k, 3 WATCH k, 1 MULTI", "watched", { claimedValue: "v" }],
  ["1 GET k, 1 WATCH k, 1 MULTI", undefined, {}],
  ["1 WATCH k, 1 GET k, 1 UNWATCH, 1 MULTI", "separately", SEPARATELY],
  ["1 EVAL s 1 k, lua GET k", undefined, {}],
])("after %s, a DEL on connection 1 has read its key: %s", (commands, read, mark) => {
  const { by, ...event } = deleteAfter(`${commands}, 1 DEL k`);

  expect(event).toEqual({ ...DELETED, ...mark });
  expect(by).toMatchObject({ worker: "W1", command: "DEL" });
  expect(by?.read).toBe(read);
});

test.each([
  ["1 EVAL s 1 k, lua GET k, lua del k", "in-script"],
  ["1 EVAL s 1 k, lua GET k, 1 FCALL f 1 k, lua del k", undefined],
])("after %s, the script has read its key: %s", (commands, read) => {
  const { by } = deleteAfter(commands);

  expect([by?.command, by?.within, by?.read]).toEqual(["DEL", "script", read]);
});

test.each([
  ["set k v NX", "k"],
  ["MSETNX a 1 b 2", "a b"],
  ["FCALL f 2 a b v", "a b"],
  ["BLPOP a b 0", "a b"],
  ["constructor k", "k"],
  ["PUBLISH k free", ""],
])("%s names the keys: %s", (command, keys) => {
  expect(keysNamedBy(command.split(" ")).join(" ")).toBe(keys);
});
