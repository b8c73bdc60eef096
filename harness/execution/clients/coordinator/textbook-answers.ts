/**
 * Turns the shipped guard into that of textbook Redlock, which has only the quarantine. The connection answers the guard's
 * other questions itself: the server's clock never gains time, and the server evicts nothing.
 * `simulation/engine/guard/textbook-port.ts` does the same in the simulator.
 */
import type { Redis } from "ioredis";
import { CLOCK_KEY } from "../../../../src/internal.ts";
import { SECOND_MS } from "../../../model/time-units.ts";

type Command = Parameters<Redis["sendCommand"]>[0];

const MICROS_PER_MS = 1000;

const INFO_SECTIONS: Readonly<Partial<Record<string, string>>> = {
  stats: "# Stats\r\nevicted_keys:0\r\n",
  memory: "# Memory\r\nmaxmemory_policy:noeviction\r\n",
};

export function answerAsTextbook(client: Pick<Redis, "sendCommand">): void {
  const send = client.sendCommand.bind(client);
  client.sendCommand = (command, stream) => {
    const answer = ownAnswerTo(command);
    if (answer === undefined) return send(command, stream);
    queueMicrotask(() => command.resolve(answer));
    return command.promise;
  };
}

/** @returns `undefined` if the command is for the server. */
function ownAnswerTo({ name, args: [first] }: Command): unknown {
  if (name === "time") return monotonicTime();
  if (typeof first !== "string") return undefined;
  if (name === "info") return INFO_SECTIONS[first];
  // The key may have a prefix.
  return name === "get" && first.endsWith(CLOCK_KEY) ? null : undefined;
}

/** The worker's monotonic clock, in the form of a reply to `TIME`. A refusal would make the guard warn of a missing permission. */
function monotonicTime(): readonly string[] {
  const nowMs = performance.timeOrigin + performance.now();
  return [nowMs / SECOND_MS, (nowMs % SECOND_MS) * MICROS_PER_MS].map((part) => String(Math.floor(part)));
}
