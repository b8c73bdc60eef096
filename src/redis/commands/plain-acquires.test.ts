import { describe, expect, test } from "vitest";
import type { AcquireCommand, NodeReply } from "../../ports/command.ts";
import { PlainAcquires } from "./plain-acquires.ts";
import type { ServerConnection } from "../connection/handshake.ts";
import type { WireCommand } from "./wire.ts";
import type { Recipient } from "./writer.ts";

const guard = { membership: '["A"]', longestLifetimeMs: 30_000 };
const record = (durability: string, runId = "r1") => `${runId} 1 ["A"] 30000 ${durability}`;
const connection = { runId: "r1", durability: "volatile" } as ServerConnection;
const acquire: AcquireCommand = { kind: "acquire", resource: "orders", value: "v1", ttlMs: 1000, guard };
const GRANTED: NodeReply = { kind: "granted" };

interface Sent {
  readonly command: WireCommand;
  readonly answer: (answer: unknown) => void;
  readonly fail: (failure: Error) => void;
}

function open(here: ServerConnection = connection) {
  const sent: Sent[] = [];
  const write = (command: WireCommand, to: Recipient): void => {
    sent.push({
      command,
      answer: (answer) => {
        to.onAnswer(answer);
      },
      fail: (failure) => {
        to.onFailure(failure);
      },
    });
  };
  const plain = new PlainAcquires({ write, writeBehind: write });
  const outcomes: unknown[] = [];
  const send = (command: AcquireCommand, on = here): boolean =>
    plain.send(command, {
      connection: on,
      onAnswer: (answer) => outcomes.push(answer),
      onReply: (reply) => outcomes.push(reply),
      onFailure: ({ message }) => outcomes.push(message),
    });
  /** The commands sent since the last call. */
  const take = (): readonly Sent[] => sent.splice(0);
  const names = (taken: readonly Sent[]) => taken.map(({ command }) => command.name);
  /** A script has voted, and the look behind it found this. */
  const find = (...found: readonly unknown[]): void => {
    plain.noteReply(GRANTED, { written: acquire, connection: here });
    for (const { answer } of take()) answer(found);
  };
  return { plain, send, take, names, find, outcomes };
}

describe("PlainAcquires", () => {
  test("are enabled once a script has voted and a read has confirmed the guard", () => {
    const { plain, send, take, find } = open();
    expect(send(acquire)).toBe(false);
    plain.noteReply({ kind: "refused", reason: "quarantined", leftMs: 1 }, { written: acquire, connection });
    expect(take()).toEqual([]);
    find(record("volatile"), "still there");
    expect(send(acquire)).toBe(false);
    find(record("volatile"), null);
    expect(send(acquire)).toBe(true);
  });

  test("one guard read serves all scripts that have voted meanwhile", () => {
    const { plain, take, names } = open();
    for (let count = 0; count < 3; count += 1) plain.noteReply(GRANTED, { written: acquire, connection });
    const reads = take();
    expect(names(reads)).toEqual(["MGET"]);
    reads[0]?.answer([record("volatile"), "still there"]);
    plain.noteReply(GRANTED, { written: acquire, connection });
    expect(names(take())).toEqual(["MGET"]);
  });

  test.each([
    ["BUSY Redis is busy running a script.", ["MGET"]],
    ["NOPERM this user has no permissions to run the 'mget' command", []],
  ])("a guard read refused with %s is retried: %o", (message, expected) => {
    const { plain, take, names } = open();
    plain.noteReply(GRANTED, { written: acquire, connection });
    take()[0]?.fail(Object.assign(new Error(message), { name: "ReplyError" }));
    plain.noteReply(GRANTED, { written: acquire, connection });
    expect(names(take())).toEqual(expected);
  });

  test("the SET's vote counts once the following read finds the same guard", () => {
    const { send, take, names, find, outcomes } = open();
    find(record("volatile"), null);
    for (const taken of ["OK", null]) {
      send(acquire);
      const [set, read, ...others] = take();
      expect([set?.command.name, read?.command.name, others]).toEqual(["SET", "MGET", []]);
      const before = outcomes.length;
      set?.answer(taken);
      expect(outcomes).toHaveLength(before);
      read?.answer([record("volatile"), null]);
    }
    expect(outcomes).toEqual(["OK", null]);
    expect(names(take())).toEqual([]);
  });

  test.each([
    ["no guard", [null, null]],
    ["the guard of another server process", [record("volatile", "r2"), null]],
    ["a quarantine", [record("volatile"), "r1"]],
    ["an invalid reply", "OK"],
  ])("if the read finds %s, a script checks the guard and the vote is withdrawn", (_, found) => {
    const { send, take, names, find, outcomes } = open();
    find(record("volatile"), null);
    send(acquire);
    const [set, read] = take();
    set?.answer("OK");
    read?.answer(found);
    const [script, ...others] = take();
    expect([script?.command.name, others]).toEqual(["EVAL", []]);
    expect(script?.command.args.slice(1)).toEqual([
      "3",
      "redlock:guard",
      "redlock:quarantine",
      "orders",
      "v1",
      "1000",
      record("volatile"),
      "30000",
    ]);
    script?.answer(["quarantined", "812"]);
    expect(outcomes).toEqual([{ kind: "refused", reason: "quarantined", leftMs: 812, mayHold: true }]);
    expect(send(acquire)).toBe(false);
    expect(names(take())).toEqual([]);
  });

  test("if the script is refused too, the value may still be there", () => {
    const { send, take, find, outcomes } = open();
    find(record("volatile"), null);
    send(acquire);
    const [set, read] = take();
    set?.answer("OK");
    read?.answer([null, null]);
    const [script] = take();
    script?.fail(Object.assign(new Error("BUSY a script is running"), { name: "ReplyError" }));
    expect(outcomes).toMatchObject([{ kind: "unknown", code: "BUSY", mayHaveRun: true }]);
  });

  test("a refused guard read counts as empty, and a broken connection is one failure", () => {
    const { send, take, names, find, outcomes } = open();
    const denied = Object.assign(new Error("NOPERM"), { name: "ReplyError" });
    find(record("volatile"), null);
    send(acquire);
    const [set, read] = take();
    set?.answer("OK");
    read?.fail(denied);
    expect(names(take())).toEqual(["EVAL"]);
    find(record("volatile"), null);
    send(acquire);
    for (const { fail } of take()) fail(new Error("broken"));
    expect(outcomes).toEqual(["broken"]);
  });

  test("a denied guard read is not repeated on this connection", () => {
    const { plain, take } = open();
    plain.noteReply(GRANTED, { written: acquire, connection });
    for (const { fail } of take()) fail(Object.assign(new Error("NOPERM"), { name: "ReplyError" }));
    plain.noteReply(GRANTED, { written: acquire, connection });
    expect(take()).toEqual([]);
    plain.noteReply(GRANTED, { written: acquire, connection: { ...connection } });
    expect(take()).toHaveLength(1);
  });

  test("an error from the SET is the failure, whatever the guard read finds", () => {
    const { send, take, find, outcomes } = open();
    find(record("volatile"), null);
    send(acquire);
    const [set, read] = take();
    set?.fail(Object.assign(new Error("OOM"), { name: "ReplyError" }));
    read?.answer([record("volatile"), null]);
    expect(outcomes).toEqual(["OOM"]);
  });

  test("a new connection, other guard settings, several resources and a hand-off use a script", () => {
    const { send, find } = open();
    find(record("volatile"), null);
    expect(send(acquire, { ...connection })).toBe(false);
    expect(send({ ...acquire, guard: { ...guard } })).toBe(false);
    expect(send({ ...acquire, guard: undefined })).toBe(false);
    expect(send({ ...acquire, others: ["stock"] })).toBe(false);
    expect(send({ ...acquire, replaces: "v0" })).toBe(false);
  });

  test("a durable client accepts a volatile guard, but a volatile client does not accept a durable one", () => {
    const durable = open({ ...connection, durability: "durable" });
    durable.find(record("volatile"), null);
    expect(durable.send(acquire)).toBe(true);
    const volatile = open();
    volatile.find(record("durable"), null);
    expect(volatile.send(acquire)).toBe(false);
  });
});
