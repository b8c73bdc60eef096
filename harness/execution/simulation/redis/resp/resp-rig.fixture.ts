/** A simulated node with a RESP front, a manual clock and synchronous clients. */
import type { NodeEvent } from "../../../../model/history/event.ts";
import { RespReader, type RespValue, respCommand } from "../../../infra/resp/resp-reader.ts";
import { SimulatedNode, type SimulatedNodeOptions } from "../simulated-node.ts";
import { loadLua } from "./lua.ts";
import { RespServer, type RespServerOptions } from "./resp-server.ts";

export async function openRespRig(options: Partial<SimulatedNodeOptions & RespServerOptions> = {}) {
  let nowMs = 0;
  const events: NodeEvent[] = [];
  const escapes: string[] = [];
  const timers: { atMs: number; run: () => void }[] = [];
  const advance = (byMs: number): void => {
    const untilMs = nowMs + byMs;
    while ((timers.sort((left, right) => left.atMs - right.atMs)[0]?.atMs ?? Infinity) <= untilMs) {
      const { atMs, run } = timers.shift()!;
      nowMs = atMs;
      run();
    }
    nowMs = untilMs;
  };
  const node = new SimulatedNode({
    name: "A",
    persistence: "none",
    hasVariedRunId: true,
    nowMs: () => nowMs,
    record: (event) => events.push(event),
    ...options,
  });
  const server = new RespServer(node, {
    lua: await loadLua(),
    onEscape: (text) => escapes.push(text),
    ...options,
  });
  const connect = () => {
    const reader = new RespReader();
    const seen = { bytes: "", isClosed: false };
    const connection = server.connect({
      write: (bytes) => (seen.bytes += bytes),
      after: (delayMs, run) => timers.push({ atMs: nowMs + delayMs, run }),
      close: () => (seen.isClosed = true),
    });
    /** `seen.bytes` keeps what has arrived since the latest command. */
    const ask = (...command: string[]): readonly RespValue[] => {
      seen.bytes = "";
      connection.receive(Buffer.from(respCommand(command)).toString("latin1"));
      return reader.read(Buffer.from(seen.bytes, "latin1"));
    };
    return { ask, seen, connection };
  };
  return { node, events, escapes, connect, advance };
}
