/**
 * Detects incomplete histories. A reference to an unseen event means that evidence of a violation may be missing
 * too.
 */
import type { CallId, HistoryEvent, HoldId, NodeName, WorkerId } from "./event.ts";
import { eventsOf } from "./events-of.ts";
import { type History, oncePerHistory } from "./history.ts";

export interface Malformation {
  /** Index of the event that cannot be. */
  readonly index: number;
  readonly problem: string;
}

/** The first thing that is wrong, or `undefined` for a whole history. */
export const findMalformation = oncePerHistory((history) =>
  history.isWhole === true ? undefined : readUntilMalformed(history),
);

/** Goes through all events until one cannot be. */
export function readUntilMalformed(history: History): Malformation | undefined {
  const seen = new Seen(history);
  let lastAtMs = 0;
  let index = 0;
  for (const event of history.events) {
    const { seq, atMs } = event;
    const isInOrder = seq === index && atMs >= lastAtMs && atMs < Infinity;
    const problem = isInOrder ? seen.problemOf(event) : orderProblem(event, index, lastAtMs);
    if (problem !== undefined) return { index, problem };
    lastAtMs = atMs;
    index += 1;
  }
  return undefined;
}

function orderProblem({ seq, atMs }: HistoryEvent, index: number, lastAtMs: number): string {
  if (seq !== index) return `seq is ${seq} where ${index} was due`;
  return Number.isFinite(atMs) ? `atMs goes back from ${lastAtMs} to ${atMs}` : `atMs is ${atMs}`;
}

type CallKind = "acquire" | "extend" | "release";

/** The names seen so far. */
class Seen {
  readonly #history: History;
  readonly #nodes: ReadonlySet<NodeName>;
  readonly #workers: ReadonlySet<WorkerId>;
  readonly #granted = new Set<HoldId>();
  readonly #calls = new Map<CallId, CallKind | "returned">();
  #everGranted: ReadonlySet<HoldId> | undefined;

  constructor(history: History) {
    this.#history = history;
    this.#nodes = new Set(history.header.nodes);
    this.#workers = new Set(history.header.workers);
  }

  /** Names first, then the hold, then the call. */
  problemOf(event: HistoryEvent): string | undefined {
    if ("node" in event) return unlisted("node", [event.node], this.#nodes);
    if ("nodes" in event)
      return unlisted("node", event.nodes, this.#nodes) ?? unlisted("worker", event.workers, this.#workers);
    if (!("worker" in event)) return undefined;
    return (
      unlisted("worker", [event.worker], this.#workers) ??
      this.#holdProblem(event) ??
      this.#callProblem(event)
    );
  }

  #holdProblem(event: HistoryEvent): string | undefined {
    if (event.kind === "acquire-granted") return this.#grant(event.hold);
    return !("hold" in event) || this.#granted.has(event.hold)
      ? undefined
      : this.#lateGrantProblem(event.hold);
  }

  #callProblem(event: HistoryEvent): string | undefined {
    if (!("call" in event)) return undefined;
    const kind = event.kind.startsWith("acquire")
      ? "acquire"
      : event.kind.startsWith("extend")
        ? "extend"
        : "release";
    return event.kind.endsWith("-invoked") ? this.#invoke(event.call, kind) : this.#return(event.call, kind);
  }

  /** Two processes stamp their events apart: the grant may come a little after what was done under it. */
  #lateGrantProblem(hold: HoldId): string | undefined {
    this.#everGranted ??= new Set(eventsOf(this.#history, "acquire-granted").map((event) => event.hold));
    return this.#everGranted.has(hold) ? undefined : `hold ${hold} was never granted`;
  }

  #grant(hold: HoldId): string | undefined {
    if (this.#granted.has(hold)) return `hold ${hold} was granted twice`;
    this.#granted.add(hold);
    return undefined;
  }

  #invoke(call: CallId, kind: CallKind): string | undefined {
    if (this.#calls.has(call)) return `call ${call} was invoked twice`;
    this.#calls.set(call, kind);
    return undefined;
  }

  #return(call: CallId, kind: CallKind): string | undefined {
    const state = this.#calls.get(call);
    if (state === "returned") return `call ${call} returned twice`;
    if (state !== kind) return `call ${call} returned as ${kind} but was not invoked as one`;
    this.#calls.set(call, "returned");
    return undefined;
  }
}

function unlisted(noun: string, names: readonly string[], listed: ReadonlySet<string>): string | undefined {
  const name = names.find((one) => !listed.has(one));
  return name === undefined ? undefined : `${noun} ${name} is not in the header`;
}
