/** The first command of a connection, which tells the observer through MONITOR who opened it. */
import type { Sender, WorkerId } from "../../../model/history/event.ts";

const PREFIX = "redlock-lab:sender:";

/** @param worker absent for the lab itself. */
export function senderMark(worker: WorkerId = ""): readonly string[] {
  return ["PING", PREFIX + worker];
}

export function senderMarkedBy([name, text = ""]: readonly string[]): Sender | undefined {
  if (name !== "PING" || !text.startsWith(PREFIX)) return undefined;
  return text === PREFIX ? { sender: "lab" } : { sender: "worker", worker: text.slice(PREFIX.length) };
}
