import { describe, expect, test } from "vitest";
import { GRANTED, type NodeReply } from "../../ports/command.ts";
import { BrokenConnections, cannotEnd } from "./broken-connections.ts";
import type { ServerConnection } from "./handshake.ts";

const DENIED = cannotEnd("NOPERM");

function connection(clientId: number): ServerConnection {
  return {
    clientId: String(clientId),
    runId: "r1",
    whyNoRunId: undefined,
    whyNoGuardKeys: undefined,
    identity: "r1",
    durability: "volatile",
    whyNotDurable: undefined,
    keySpace: "0 ",
    isDeclaredDurable: false,
    replication: { hasReplicas: false, isReplica: false, isReadOnly: false },
  };
}

/** Connections 1, 2, … have broken under the value; `ended` are the ids that the server was asked to end. */
function brokenUnder(
  value: string,
  clientIds: readonly number[],
  replyOf: (id: string) => NodeReply = () => GRANTED,
) {
  const ended: string[] = [];
  const connections = new BrokenConnections(({ broken: { clientId = "" } }) => {
    ended.push(clientId);
    return Promise.resolve(replyOf(clientId));
  });
  const known = new Map(clientIds.map((id) => [id, connection(id)]));
  const note = (noted: string): void => {
    for (const id of clientIds) connections.note(noted, known.get(id) ?? connection(id));
  };
  note(value);
  return { connections, ended, note };
}

describe("BrokenConnections", () => {
  const successor = connection(99);

  test("kills each connection that broke during a write once", async () => {
    const { connections, ended, note } = brokenUnder("v", [1, 2, 1]);
    note("w");
    expect(await Promise.all(["v", "w"].map((value) => connections.end(value, successor)))).toEqual([
      GRANTED,
      GRANTED,
    ]);
    expect(ended).toEqual(["1", "2"]);
    expect(await connections.end("v", successor)).toMatchObject({ kind: "unknown" });
  });

  test.each([
    ["the same connection", successor, ["1", "2", "2"]],
    ["the next one", connection(100), ["1", "2", "1", "2"]],
  ])("a failed kill leaves the result open until %s has retried", async (_who, next, asked) => {
    let isDenied = true;
    const { connections, ended } = brokenUnder("v", [1, 2], (id) =>
      isDenied && id === "2" ? DENIED : GRANTED,
    );
    expect(await connections.end("v", successor)).toBe(DENIED);
    isDenied = false;
    expect(await connections.end("v", next)).toBe(GRANTED);
    expect(ended).toEqual(asked);
  });

  test("forgets a value once its delete has been given up, and keeps that of a held lock", async () => {
    const { connections, note } = brokenUnder("held", [1]);
    note("being deleted");
    note("given up");
    connections.noteDelete({ kind: "delete", resource: "orders", value: "being deleted" }, 1001);
    connections.noteDelete({ kind: "delete", resource: "orders", value: "given up" }, 1000);
    connections.sweep(1000);
    const ends = ["held", "being deleted", "given up"].map((value) => connections.end(value, successor));
    expect(await Promise.all(ends)).toMatchObject([GRANTED, GRANTED, { kind: "unknown" }]);
  });

  test("kills none if too many broke, because a partial kill would look complete", async () => {
    const { connections, ended } = brokenUnder(
      "v",
      Array.from({ length: 20 }, (_, index) => index),
    );
    expect(await connections.end("v", successor)).toMatchObject({ kind: "unknown" });
    expect(ended).toEqual([]);
  });
});
