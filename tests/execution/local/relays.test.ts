/** A relay tells the observer who sends, and is otherwise invisible. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createConnection } from "node:net";
import { expect, test } from "vitest";
import type { KeyEvent } from "../../../harness/evidence/commands/database.ts";
import { Closers } from "../../../harness/execution/infra/async.ts";
import { openRelays } from "../../../harness/execution/infra/proxy/relays.ts";
import { askRedis, commandRedis } from "../../../harness/execution/infra/resp/ask-redis.ts";
import { respCommand } from "../../../harness/execution/infra/resp/resp-reader.ts";
import { senderMark } from "../../../harness/execution/infra/resp/sender-mark.ts";
import { NodeObserver } from "../../../harness/execution/systems/redis/observer/node-observer.ts";
import { Senders } from "../../../harness/execution/systems/redis/observer/senders.ts";
import { PATIENCE_MS } from "../../../harness/model/patience.ts";
import { useRig } from "./lab-rig.fixture.ts";

const rig = useRig();
const LIMIT = { limitMs: PATIENCE_MS };

async function openRelayed(password?: string) {
  const node = await rig.startedNode();
  if (password !== undefined) await commandRedis(node.address, ["CONFIG", "SET", "requirepass", password]);
  const server = { ...node.address, ...(password !== undefined && { password }) };
  const [w1, w2 = 0] = await rig.ports(2);
  const closers = new Closers();
  rig.onClose(() => closers.closeAll());
  const relays = [w1, w2].map((port, index) => ({ worker: `W${index + 1}`, port, to: server }));
  const setListening = await openRelays(relays, closers);
  const senders = new Senders();
  await senders.listen(server, "any");
  const events: KeyEvent[] = [];
  const observer = new NodeObserver({
    node: "A",
    server,
    senders,
    clockOf: () => node.clock,
    originNs: process.hrtime.bigint(),
    keys: { prefix: "", resources: [], isObserved: () => true },
    onEvent: (event) => events.push(event),
  });
  rig.onClose(() => observer.close());
  return { node, server, w1, w2, setListening, observer, events, senders };
}

test("a change names its worker, the lab or nobody, even on a connection older than the observer", async () => {
  const { node, server, w1, w2, observer, events } = await openRelayed();
  const early = await rig.client(w1);
  await early.select(3);
  await observer.watch();
  await early.set("k", "v1", "NX");
  await askRedis(w2, ["EVAL", "redis.call('select', 3) return redis.call('del', 'k')", "0"], LIMIT);
  await (await rig.client(node.port)).set("k", "v2");
  await commandRedis(server, ["DEL", "k"]);
  await observer.catchUp();

  expect(events.map(({ by }) => [by?.sender, by?.worker, by?.database, by?.command, by?.within])).toEqual([
    ["worker", "W1", 3, "SET", undefined],
    ["worker", "W2", 3, "DEL", "script"],
    ["unknown", undefined, 0, "SET", undefined],
    ["lab", undefined, 0, "DEL", undefined],
  ]);
});

test("a connection does not inherit the sender of a closed one that had its port", async () => {
  const { node, observer, events, senders } = await openRelayed();
  await observer.watch();
  const [localPort] = await rig.ports(1);
  const send = async (...commands: (readonly string[])[]) => {
    const socket = createConnection({ port: node.port, host: "127.0.0.1", localPort });
    // The node closes first, so that the port is free at once.
    socket.resume().write([...commands, ["QUIT"]].map(respCommand).join(""));
    await once(socket, "close");
    await observer.catchUp();
  };
  const line = { client: `127.0.0.1:${localPort}`, args: [], database: 0, shownNs: 0n, isFromScript: false };
  await send(senderMark("W1"), ["SET", "k", "v1"]);
  await expect.poll(() => senders.of(line).sender).toBe("unknown");
  await send(["DEL", "k"]);

  expect(events.map(({ by }) => by?.worker ?? by?.sender)).toEqual(["W1", "unknown"]);
});

test("marks a connection that needs a login, without lending or recording it", async () => {
  const { server, w1, observer, events } = await openRelayed("secret");
  await observer.watch();

  expect(await askRedis(w1, ["SET", "k", "v0"], LIMIT)).toMatchObject({
    message: expect.stringMatching(/^NOAUTH/) as unknown,
  });
  await askRedis({ ...server, port: w1 }, ["SET", "k", "v1"], LIMIT);
  await observer.catchUp();
  expect(events).toMatchObject([{ value: "v1", by: { worker: "W1" } }]);
  expect(JSON.stringify(events)).not.toContain("secret");
});

test("a stalled node still runs the command of a client that has gone", async () => {
  const { node, w1, observer, events } = await openRelayed();
  await observer.watch();
  node.stall();
  const socket = createConnection(w1, "127.0.0.1");
  await once(socket.end(respCommand(["SET", "k", "late"])), "finish");
  socket.destroy();
  node.resume();

  await expect.poll(() => events).toMatchObject([{ value: "late", by: { worker: "W1" } }]);
});

test("while a node is stalled, the relay lets go of an abandoned connection, and keeps a waiting one", async () => {
  const { node, w1, observer, events } = await openRelayed();
  await observer.watch();
  node.stall();
  const waiting = askRedis(w1, ["PING"], LIMIT);
  const abandoned = createConnection(w1, "127.0.0.1").resume();
  await once(abandoned.end(respCommand(["SET", "k", "late"])), "close");
  node.resume();

  expect(await waiting).toEqual({ kind: "text", text: "PONG" });
  await expect.poll(() => events).toMatchObject([{ value: "late", by: { worker: "W1" } }]);
});

test("CLIENT KILL and a dead node close the client's end, and a refusal refuses", async () => {
  const { node, server, w1, setListening } = await openRelayed();
  const killed = await rig.client(w1);
  const closed = once(killed, "close");
  await commandRedis(server, ["CLIENT", "KILL", "ID", String(await killed.client("ID"))]);
  await closed;
  await setListening(w1, false);
  await expect(askRedis(w1, ["PING"], LIMIT)).rejects.toThrow("ECONNREFUSED");
  await setListening(w1, true);
  expect(await askRedis(w1, ["PING"], LIMIT)).toEqual({ kind: "text", text: "PONG" });
  await node.kill();
  await expect(askRedis(w1, ["PING"], LIMIT)).rejects.toThrow(/closed the connection|ECONNRESET/);
});

test("relays while the lab's own thread is blocked", async () => {
  const { w1 } = await openRelayed();
  const ping = `const s = require("net").connect(${w1}, "127.0.0.1"); s.write("PING\\r\\n"); s.on("data", (d) => { process.stdout.write(d); s.destroy(); })`;

  expect(execFileSync(process.execPath, ["-e", ping], { encoding: "utf8", timeout: PATIENCE_MS })).toBe(
    "+PONG\r\n",
  );
});
