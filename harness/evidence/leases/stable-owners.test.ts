import { expect, test } from "vitest";
import { type At, historyOf, keySet } from "../../model/history/history.fixture.ts";
import { withStableOwners } from "./stable-owners.ts";

const CALL = { worker: "W1", call: "W1#1", resource: "orders" };
const GRANT: At = [4, { kind: "acquire-granted", ...CALL, hold: "W1/1" }];
const WAITER: At = [50, { kind: "acquire-invoked", ...CALL, call: "W1.2#1", ttlMs: 1000, waitMs: 0 }];

test.each([
  ["before its key expires", 900, "W1", ["v-id:1", "v-id:1"]],
  ["in the instant that its key expires", 1000, "W1", ["v-id:1", "v-id:1"]],
  ["after its key has expired", 1010, "W1", ["v-id:1", "v-id:2"]],
  ["while another worker sets the key", 900, "W2", ["v-id:1", "v-id:2"]],
])("a holder extends %s", (_when, atMs, owner, values) => {
  const history = historyOf([
    keySet(0, "A", "id:1", { owner: "W1" }),
    GRANT,
    [atMs - 2, { kind: "extend-invoked", worker: "W1", call: "W1#2", hold: "W1/1", ttlMs: 1000 }],
    keySet(atMs, "A", "id:2", { owner }),
  ]);

  expect(withStableOwners(history).flatMap((event) => ("value" in event ? event.value : []))).toEqual(values);
});

const SCRIPT = { within: "script", read: "in-script" } as const;

test.each([
  ["its SET NX follows the expiry", { condition: "NX" }, undefined, "second"],
  ["its script follows the expiry", SCRIPT, undefined, "second"],
  ["its SET NX follows the holder's release", { condition: "NX" }, 1, "second"],
  ["the extension's script swaps the value", SCRIPT, 2, "first"],
] as const)("a second caller waits during a failed extension, and %s", (_what, how, deleteStep, owner) => {
  const key = { node: "A", resource: "orders", cause: "command" } as const;
  const by = { sender: "worker", worker: "W1", database: 0, command: "SET", step: 2, ...how } as const;
  const extension = { worker: "W1", call: "W1#2", hold: "W1/1" };
  const deleted = { kind: "key-deleted", ...key, value: "first", claimedValue: "first" } as const;
  const atMs = deleteStep === undefined ? 1000 : 900;
  const deletes: At[] = deleteStep ? [[atMs, { ...deleted, by: { ...by, step: deleteStep } }]] : [];
  const history = historyOf([
    [0, { kind: "key-set", ...key, value: "first", expiresInMs: 1000, by: { ...by, step: 0 } }],
    GRANT,
    [40, { kind: "extend-invoked", ...extension, ttlMs: 1000 }],
    WAITER,
    ...deletes,
    [atMs, { kind: "key-set", ...key, value: "second", expiresInMs: 1000, by }],
    [atMs + 2, { kind: "extend-failed", ...extension, code: "lost" }],
  ]);

  expect(withStableOwners(history).findLast((event) => "value" in event)).toMatchObject({ value: owner });
});

test("a late extension does not make a second caller's key its own", () => {
  const history = historyOf([
    keySet(0, "A", "first", { owner: "W1" }),
    GRANT,
    [900, { kind: "extend-invoked", worker: "W1", call: "W1#2", hold: "W1/1", ttlMs: 1000 }],
    keySet(1100, "A", "second", { owner: "W1" }),
    keySet(1101, "A", "renewed", { owner: "W1" }),
  ]);

  expect(withStableOwners(history).at(-1)).toMatchObject({ kind: "key-set", value: "v-renewed" });
});

const RELEASE: At = [290, { kind: "release-invoked", worker: "W1", call: "W1#2", hold: "W1/1" }];
const NEXT_GRANT: At = [302, { kind: "acquire-granted", ...CALL, call: "W1.2#1", hold: "W1.2/1" }];

test.each([
  ["its holder's heartbeat", "W1", "first", [], "first"],
  ["its holder's heartbeat, while a second caller waits", "W1", "first", [WAITER], "first"],
  ["a rival", "W2", "first", [], "second"],
  ["a script that was given another value", "W1", "other", [], "second"],
  ["its release", "W1", "first", [RELEASE], "second"],
  ["the acquire of a second caller", "W1", "first", [WAITER, NEXT_GRANT], "second"],
])("a value is swapped in one step by %s", (_who, sender, claimedValue, calls, owner) => {
  const key = { node: "A", resource: "orders", cause: "command" } as const;
  const by = { sender: "worker", worker: sender, database: 0, command: "SET", step: 2, ...SCRIPT } as const;
  const history = historyOf([
    [2, { kind: "key-set", ...key, value: "first", expiresInMs: 1000, by: { ...by, worker: "W1", step: 0 } }],
    GRANT,
    [300, { kind: "key-deleted", ...key, value: "first", claimedValue, by }],
    [300, { kind: "key-set", ...key, value: "second", expiresInMs: 1000, by }],
    ...calls,
  ]);

  expect(withStableOwners(history).findLast((event) => "value" in event)).toMatchObject({ value: owner });
});
