/** The events of a run: backends write them, checkers and reports read them. See docs/reference/formats.md. */
import type { z } from "zod";
import type { EVENT_SCHEMA, NODE_EVENTS, WORKER_EVENTS } from "./event-schema.ts";

export type WorkerId = string;
export type NodeName = string;
/** Identifies one lease, such as `W1/1`. Owner values and tokens can repeat, so they cannot serve as ids. */
export type HoldId = string;
/** Identifies one call to the lock, such as `W1#3`. */
export type CallId = string;
/** The end of a lease. `null`: it lasts until it is released or reported lost. */
export type Deadline = number | null;

/** `seq` counts from 0 without gaps. `atMs` and deadlines are monotonic milliseconds since the start of the run. */
export type HistoryEvent = Readonly<z.infer<typeof EVENT_SCHEMA>>;
export type EventKind = HistoryEvent["kind"];
export type EventOf<Kind extends EventKind> = Extract<HistoryEvent, { readonly kind: Kind }>;

type Unstamped<Event> = Event extends unknown ? Readonly<Omit<Event, "seq" | "atMs">> : never;

export type EventBody = Unstamped<HistoryEvent>;
export type WorkerEvent = Unstamped<z.infer<(typeof WORKER_EVENTS)[number]>>;
export type NodeEvent = Unstamped<z.infer<(typeof NODE_EVENTS)[number]>>;
/** The command that changed a key, and who sent it. */
export type KeyCause = NonNullable<EventOf<"key-set">["by"]>;
export type Sender = Pick<KeyCause, "sender" | "worker">;
export type WriteChecked = Unstamped<EventOf<"write-judged">>;
export type ReadChecked = Unstamped<EventOf<"read-judged">>;
/** `unexplained`: the lock does not distinguish contention from an outage. */
export type FailureCode = EventOf<"acquire-failed">["code"];
export type DownCause = EventOf<"node-down">["cause"];
/** A command and its reply, with the commands that it ran if it is a script. */
export type Answered = Pick<
  EventOf<"command-run">,
  "command" | "condition" | "isRead" | "hasSameValue" | "reply" | "number" | "error" | "key" | "ran"
>;

/** Whether the event only shows what a user's lock did inside. Such an event changes no key and no lease. */
export const isDetail = (kind: EventKind): boolean =>
  kind === "command-run" ||
  kind === "side-command-run" ||
  kind === "lock-threw" ||
  kind === "deadline-slides" ||
  kind === "job" ||
  kind === "job-threw-at-once";

export type FailureKind = NonNullable<EventOf<"run-ended">["failure"]>;

/** Histories up to 0.7.0 have only the message, in the words of those releases. */
export function failureOf({ failure, error = "" }: EventOf<"run-ended">): FailureKind {
  if (failure !== undefined) return failure;
  if (error.includes("unhandled rejection")) return "rejection";
  if (error.includes("uncaught exception")) return "exception";
  return error.includes(" leaked ") ? "leak" : "other";
}
