/** Puts a real server into the states in which it rejects writes. A restart ends them. */
import { commandRedis } from "../../../infra/resp/ask-redis.ts";
import { UnsupportedError } from "../../../../model/errors.ts";
import type { FaultOf } from "../../../../model/faults/fault.ts";
import type { RedisServer } from "./redis-server.ts";

type Reply = FaultOf<"errors">["reply"];

const ERROR_COMMANDS: Readonly<Partial<Record<Reply, Record<"begin" | "end", readonly string[]>>>> = {
  // As in production, a full node still deletes and extends keys.
  OOM: { begin: ["CONFIG", "SET", "maxmemory", "1"], end: ["CONFIG", "SET", "maxmemory", "0"] },
  // A replica of port 0 receives nothing, and keeps its data.
  READONLY: { begin: ["REPLICAOF", "127.0.0.1", "0"], end: ["REPLICAOF", "NO", "ONE"] },
};

export function errorCommand(reply: Reply, step: "begin" | "end"): readonly string[] {
  const command = ERROR_COMMANDS[reply]?.[step];
  if (command !== undefined) return command;
  throw new UnsupportedError(`Only a simulated node can answer ${reply}. Use OOM or READONLY.`);
}

export async function endErrors(server: RedisServer, reply: Reply): Promise<void> {
  if (server.isRunning) await commandRedis(server.address, errorCommand(reply, "end"));
}
