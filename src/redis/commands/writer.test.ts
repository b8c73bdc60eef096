import type { Redis } from "ioredis";
import { describe, expect, test } from "vitest";
import type { SendableCommand } from "./quick-command.ts";
import { CommandWriter, type WritableClient } from "./writer.ts";

/** A client that records writes, and refuses them once it is disconnected. */
function fakeClient(keyPrefix?: string) {
  const writes: string[] = [];
  const queue: SendableCommand[] = [];
  const client: WritableClient & { isDisconnected: boolean } = {
    isDisconnected: false,
    options: { keyPrefix },
    stream: {
      // As the server reads them.
      write: (text: string, encoding: BufferEncoding) => writes.push(Buffer.from(text, encoding).toString()),
    } as unknown as Redis["stream"],
    commandQueue: {
      get length() {
        return queue.length;
      },
      push: ({ command }) => queue.push(command as SendableCommand),
    },
    sendCommand: (command, collector) => {
      if (client.isDisconnected) {
        command.reject(new Error("away"));
        return;
      }
      collector.write(String(command.toWritable({})));
      queue.push(command);
    },
  };
  return { client, writes, queue };
}

const command = (key: string) => ({ name: "SET", args: [key, "v"] }) as const;
const text = (key: string) => `*3\r\n$3\r\nSET\r\n$${String(key.length)}\r\n${key}\r\n$1\r\nv\r\n`;
const ignoring = { onAnswer: () => undefined, onFailure: () => undefined };
const nextTick = () => new Promise<void>((resolve) => process.nextTick(resolve));

describe("CommandWriter", () => {
  test("a reading shares the write of its commands, follows them, and gets no key prefix", async () => {
    const { client, writes, queue } = fakeClient("app:");
    const writer = new CommandWriter(client);
    writer.writeLast(() => writer.write({ name: "INFO", args: ["replication"] }, ignoring));
    writer.write(command("a"), ignoring);
    writer.write({ name: "MGET", args: ["guard"] }, ignoring);
    await nextTick();
    expect(writes).toHaveLength(1);
    expect(queue.map(({ args }) => args[0])).toEqual(["app:a", "app:guard", "replication"]);
  });

  test("writes the commands of one tick together, in order, in the same event loop turn", async () => {
    const { client, writes, queue } = fakeClient();
    const writer = new CommandWriter(client);
    writer.write(command("a"), ignoring);
    writer.write(command("b"), ignoring);
    expect(writes).toEqual([]);
    await nextTick();
    expect(writes).toEqual([text("a") + text("b")]);
    expect(queue.map(({ args }) => args[0])).toEqual(["a", "b"]);
    writer.write(command("c"), ignoring);
    await nextTick();
    expect(writes).toEqual([text("a") + text("b"), text("c")]);
  });

  test("commands sent by settled promises belong to the same tick", async () => {
    const { client, writes } = fakeClient();
    const writer = new CommandWriter(client);
    for (const key of ["a", "b"]) {
      await Promise.resolve();
      writer.write(command(key), ignoring);
    }
    expect(writes).toEqual([]);
    await nextTick();
    expect(writes).toEqual([text("a") + text("b")]);
  });

  test("under load, commands triggered by replies are written together after the last reply", async () => {
    const { client, writes } = fakeClient();
    const writer = new CommandWriter(client, () => true);
    for (const key of ["a", "b"]) {
      // As the answers of two nodes do, in one turn of the loop.
      await nextTick();
      writer.write(command(key), ignoring);
    }
    await nextTick();
    expect(writes).toEqual([]);
    await new Promise((resolve) => setImmediate(resolve));
    expect(writes).toEqual([text("a") + text("b")]);
  });

  test("a run of SETs is written as it is, and each gets its own reply or failure", () => {
    const { client, writes, queue } = fakeClient();
    const writer = new CommandWriter(client);
    const keys = Array.from({ length: 10 }, (_, index) => `k${String(index)}`);
    const heard: string[] = [];
    const writeAll = () => {
      for (const key of keys) {
        writer.write(command(key), {
          onAnswer: (answer) => heard.push(`${key} ${String(answer)}`),
          onFailure: ({ message }) => heard.push(`${key} ${message}`),
        });
      }
      writer.flush();
    };
    writeAll();
    expect(writes).toEqual([keys.map(text).join("")]);
    expect(new Set(queue).size).toBe(2);
    for (const [index, one] of queue.entries()) {
      if (index % 3 === 2) one.reject(new Error(String(index)));
      else one.resolve(index);
    }
    expect(heard.splice(0)).toEqual(keys.map((key, index) => `${key} ${String(index)}`));

    client.isDisconnected = true;
    writeAll();
    expect(writes).toHaveLength(1);
    expect(heard.map((line) => line.split(" ")[0])).toEqual(keys);
  });

  test("pending commands can be flushed at once", async () => {
    const { client, writes } = fakeClient();
    const writer = new CommandWriter(client);
    writer.write(command("a"), ignoring);
    writer.flush();
    expect(writes).toEqual([text("a")]);
    await nextTick();
    expect(writes).toHaveLength(1);
  });

  test("lengths count bytes, and only keys get the client's prefix", async () => {
    const { client, writes } = fakeClient("é:");
    const writer = new CommandWriter(client);
    writer.write({ name: "EVAL", args: ["return 1", "1", "key", "value"] }, ignoring);
    await nextTick();
    expect(writes).toEqual([
      "*5\r\n$4\r\nEVAL\r\n$8\r\nreturn 1\r\n$1\r\n1\r\n$6\r\né:key\r\n$5\r\nvalue\r\n",
    ]);
  });

  test("replies are text, also within lists, and a disconnected client is a failure", async () => {
    const { client, queue, writes } = fakeClient();
    const writer = new CommandWriter(client);
    const answers: unknown[] = [];
    const failures: string[] = [];
    const note = (key: string) => {
      writer.write(command(key), {
        onAnswer: (answer) => answers.push(answer),
        onFailure: ({ message }) => failures.push(message),
      });
    };
    note("a");
    await nextTick();
    queue[0]?.resolve([Buffer.from("OK"), 1, [null]]);
    expect(answers).toEqual([["OK", 1, [null]]]);
    client.isDisconnected = true;
    note("b");
    expect(failures).toEqual([]);
    await nextTick();
    expect(failures).toEqual(["away"]);
    expect(writes).toHaveLength(1);
  });
});
