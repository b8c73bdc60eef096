/**
 * Detects incomplete histories. A reference to an unseen event means that evidence of a violation may be missing
 * too.
 */
import type { CallId, EventOf, HistoryEvent, HoldId, NodeName, WorkerId } from "./event.ts";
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
    switch (event.kind) {
      // The most frequent kinds come first, for speed.
      case "key-set":
      case "key-deleted":
        return this.#nodeProblem(event.node);
      case "rows-counted":
      case "servers-measured":
      case "story-ended":
      case "run-ended":
        return undefined;
      case "fault-applied":
      case "fault-healed":
        return this.#faultProblem(event);
      case "worker-started":
      case "worker-finished":
      case "worker-paused":
      case "worker-suspended":
      case "worker-resumed":
      case "worker-killed":
        return this.#workerProblem(event.worker);
      case "acquire-invoked":
        return this.#workerProblem(event.worker) ?? this.#invoke(event.call, "acquire");
      case "acquire-failed":
        return this.#workerProblem(event.worker) ?? this.#return(event.call, "acquire");
      case "acquire-granted":
        return this.#grantProblem(event);
      case "extend-invoked":
        return this.#holderProblem(event) ?? this.#invoke(event.call, "extend");
      case "extend-granted":
      case "extend-failed":
        return this.#holderProblem(event) ?? this.#return(event.call, "extend");
      case "release-invoked":
        return this.#holderProblem(event) ?? this.#invoke(event.call, "release");
      case "release-returned":
        return this.#holderProblem(event) ?? this.#return(event.call, "release");
      case "belief-ended":
      case "deadline-moved":
      case "section-entered":
      case "section-left":
      case "write-invoked":
      case "write-returned":
      case "write-skipped":
      case "write-judged":
      case "read-judged":
        return this.#holderProblem(event);
      default:
        return this.#nodeProblem(event.node);
    }
  }

  #grantProblem({ worker, hold, call }: EventOf<"acquire-granted">): string | undefined {
    return this.#workerProblem(worker) ?? this.#grant(hold) ?? this.#return(call, "acquire");
  }

  #faultProblem({ nodes, workers }: EventOf<"fault-applied" | "fault-healed">): string | undefined {
    const problems = [
      ...nodes.map((id) => this.#nodeProblem(id)),
      ...workers.map((id) => this.#workerProblem(id)),
    ];
    return problems.find((problem) => problem !== undefined);
  }

  #nodeProblem(node: NodeName): string | undefined {
    return this.#nodes.has(node) ? undefined : `node ${node} is not in the header`;
  }

  #workerProblem(worker: WorkerId): string | undefined {
    return this.#workers.has(worker) ? undefined : `worker ${worker} is not in the header`;
  }

  #holderProblem({ worker, hold }: { readonly worker: WorkerId; readonly hold: HoldId }): string | undefined {
    const problem = this.#workerProblem(worker);
    return problem !== undefined || this.#granted.has(hold) ? problem : this.#lateGrantProblem(hold);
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
