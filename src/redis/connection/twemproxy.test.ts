import { Socket } from "node:net";
import { Redis } from "ioredis";
import { expect, test } from "vitest";
import { Twemproxy } from "./twemproxy.ts";

/** Tests a peer that answers PING, and closes one connection or all of them on any other command. */
async function isDetected(closes: "one" | "all"): Promise<boolean> {
  const sockets: Socket[] = [];
  const dial = (): Socket => {
    const socket = new Socket();
    const answer = (command: unknown): void => {
      if (String(command).includes("PING")) socket.emit("data", Buffer.from("+PONG\r\n"));
      else for (const closed of closes === "all" ? sockets : [socket]) closed.destroy();
    };
    socket.write = (command) => {
      if (!socket.destroyed) setImmediate(answer, command);
      return true;
    };
    sockets.push(socket);
    return socket;
  };
  const twemproxy = new Twemproxy(new Redis({ lazyConnect: true }));
  twemproxy.isSuspected = true;
  await twemproxy.detect(dial).catch(() => undefined);
  expect(sockets.filter(({ destroyed }) => !destroyed)).toEqual([]);
  return twemproxy.isDetected;
}

test("a peer that closes only the connection with the unknown command is twemproxy", async () => {
  expect(await isDetected("one")).toBe(true);
});

test("a network fault that closes all connections twice is not mistaken for twemproxy", async () => {
  expect(await isDetected("all")).toBe(false);
});
