/** The commands that set a key or its expiry, and who sent them. */
import type { EventOf } from "../../model/history/event.ts";
import type { History } from "../../model/history/history.ts";
import type { KeyLife } from "./key-life.ts";

export type ExpiryWrite = EventOf<"key-set" | "key-raised">;

/** The clients' commands that set the key's expiry, in order. */
export function writesOf({ events }: History, key: KeyLife): readonly ExpiryWrite[] {
  return key.seqs
    .map((seq) => events[seq])
    .filter((event) => event?.kind === "key-set" || event?.kind === "key-raised")
    .filter(({ value, by }) => value === key.value && by?.sender !== "lab");
}

/**
 * Whose value a write stored. A value belongs to the worker that first sent it. That is the sender of the write, unless
 * the log of changes had seen the value before, and so named an `owner` (traffic/change-log.ts).
 */
export const ownerOf = (write: ExpiryWrite): string | undefined =>
  write.kind === "key-set" ? (write.owner ?? write.by?.worker) : undefined;

/** The workers for which the key was set, if they were recorded. */
export const sendersOf = (history: History, key: KeyLife): readonly string[] =>
  writesOf(history, key).flatMap((write) => ownerOf(write) ?? []);

export function mayBeSetBy(history: History, key: KeyLife, worker: string): boolean {
  const senders = sendersOf(history, key);
  return senders.length === 0 || senders.includes(worker);
}
