/**
 * Builds the holds of a history. A hold is one successful acquire, with its lease and its critical section. See
 * ../known.ts for an example.
 */
import type { Vote } from "../../../src/internal.ts";
import type { CallId, Deadline, EventOf, HoldId, WorkerId } from "../../model/history/event.ts";
import { type History, oncePerHistory } from "../../model/history/history.ts";
import { type InferredLease, inferLease } from "./inferred-leases.ts";
import {
  earlierOf,
  endOfRun,
  isBefore,
  laterOf,
  type RunMoment,
  momentAt,
  momentOf,
  type Span,
} from "../moment.ts";
import { sourceOf } from "../sources.ts";

// `declared` is the hold's lease: what the lock promised. `actual` is its critical section: what the worker did
// (docs/reference/checkers.md). A history can have a million holds, so this is a class that stores a field only when an
// event changes it.

/** `open`: the run ended before the lease. */
export type HoldEnding = "released" | "expired" | "lost" | "killed" | "open";

/** The events after a grant that affect its lease or critical section. */
export type HoldEvent = EventOf<
  | "extend-granted"
  | "deadline-moved"
  | "release-invoked"
  | "belief-ended"
  | "section-entered"
  | "section-left"
>;

export class Hold {
  readonly #grant: EventOf<"acquire-granted">;
  readonly #runEnd: RunMoment;
  readonly #inferred: InferredLease | undefined;
  /** Set when an event ends the lease or moves its end. */
  #until: RunMoment | undefined;
  /** Set when an extension or clock fault changes the deadline. */
  #lastDeadlineMs: number | undefined;
  #ending: HoldEnding = "expired";
  /** Set only when an extension adds a second interval. */
  #leases: readonly Span[] | undefined;
  #sections: readonly Span[] = NONE;
  #sectionEntered: RunMoment | undefined;
  /**
   * True after a release, a reported loss or a kill: no later event changes the lease. An expiry is not final, because
   * a late extension can still revive the lease.
   */
  #isFinal = false;

  constructor(grant: EventOf<"acquire-granted">, runEnd: RunMoment, inferred?: InferredLease) {
    this.#grant = grant;
    this.#inferred = inferred;
    this.#runEnd = runEnd;
  }

  get id(): HoldId {
    return this.#grant.hold;
  }
  /** The acquire that was granted. */
  get call(): CallId {
    return this.#grant.call;
  }
  get worker(): WorkerId {
    return this.#grant.worker;
  }
  get resource(): string {
    return this.#grant.resource;
  }
  /** Reported or inferred; `undefined` if it is unknown. */
  get value(): string | undefined {
    return this.#grant.value ?? this.#inferred?.value;
  }
  get grant(): EventOf<"acquire-granted"> {
    return this.#grant;
  }
  /** Whether the keys' expiry is known, and ends the lease wherever the lock reports no deadline. */
  get hasInferredExpiry(): boolean {
    return this.#inferred?.expiryMs !== undefined;
  }
  get fencingToken(): string | undefined {
    return this.#grant.fencingToken;
  }
  /** `undefined` if the lock does not report votes; see `votersOf`. */
  get votes(): readonly Vote[] | undefined {
    return this.#grant.votes;
  }
  get granted(): RunMoment {
    return momentOf(this.#grant);
  }

  /** The deadline that was known when the acquire returned; the end of the run if there was none. */
  get firstDeadlineMs(): number {
    return this.#deadlineOf(this.#grant).atMs;
  }
  /** The deadline after all extensions, and after any fault on the holder's clock that moved it. */
  get lastDeadlineMs(): number {
    return this.#lastDeadlineMs ?? this.firstDeadlineMs;
  }
  /** Disjoint, non-empty intervals from each grant to its deadline or the end of the lease. */
  get declared(): readonly Span[] {
    const spans = unionOf(this.#leases ?? [this.#onlyLease()]);
    return this.#inferred?.unableToReport.reduce(without, spans) ?? spans;
  }
  /** The end of the lease: the last deadline, or an earlier release, reported loss or kill. */
  get believedUntil(): RunMoment {
    return this.#until ?? this.#deadlineOf(this.#grant);
  }
  get ending(): HoldEnding {
    return this.#ending;
  }
  /** From entering the critical section to leaving it. */
  get actual(): readonly Span[] {
    return this.#sections;
  }

  apply(event: HoldEvent): void {
    // The event itself serves as the moment. A separate object for its time would double the memory of a hold.
    const at: RunMoment = event;
    switch (event.kind) {
      case "extend-granted":
        this.#raise({ from: at, to: this.#deadlineOf(event) });
        break;
      case "deadline-moved":
        if (event.isRenewal) this.#raise({ from: at, to: momentAt(event.deadlineMs) });
        else this.#moveDeadline(momentAt(event.deadlineMs));
        break;
      case "release-invoked":
        this.#end(at, "released");
        break;
      case "belief-ended":
        // Only a yes proves that a leader still believed. So its last yes ends the lease, even if a release came since.
        if (event.lastHeldAtMs !== undefined) this.#isFinal = false;
        this.#end(event.lastHeldAtMs === undefined ? at : momentAt(event.lastHeldAtMs), event.reason);
        break;
      case "section-entered":
        this.#sectionEntered = at;
        break;
      case "section-left":
        this.#leaveSection(at);
        break;
    }
  }

  kill(at: RunMoment): void {
    this.#end(at, "killed");
    this.#leaveSection(at);
  }

  /** Closes open intervals at the end of the run. */
  finish(): void {
    this.#leaveSection(this.#runEnd);
    const until = this.believedUntil;
    const isOpen = until === this.#runEnd || isBefore(this.#runEnd, until);
    if (isOpen) this.#ending = "open";
  }

  /** A lease without a known deadline lasts until an event ends it. */
  #deadlineOf({
    deadlineMs = this.#inferred?.expiryMs,
  }: {
    readonly deadlineMs?: Deadline | undefined;
  }): RunMoment {
    return typeof deadlineMs === "number" ? momentAt(deadlineMs) : this.#runEnd;
  }

  #onlyLease(): Span {
    return { from: this.granted, to: this.believedUntil };
  }

  /**
   * Adds the interval that an extension promised, which starts when the extension returns. If that is after the old
   * deadline, the lease has a gap. The gap must stay visible, because it shows that an expired lock was revived.
   */
  #raise(lease: Span): void {
    if (this.#isFinal) return;
    this.#leases = [...(this.#leases ?? [this.#onlyLease()]), lease];
    this.#lastDeadlineMs = Math.max(this.lastDeadlineMs, lease.to.atMs);
    this.#until = laterOf(this.believedUntil, lease.to);
    this.#ending = "expired";
  }

  /** Moves the end of the lease after a fault on the holder's clock. */
  #moveDeadline(deadline: RunMoment): void {
    if (this.#isFinal) return;
    const last = (this.#leases?.length ?? 0) - 1;
    this.#leases = this.#leases?.map(({ from, to }, index) => {
      return { from, to: index === last ? deadline : earlierOf(to, deadline) };
    });
    this.#lastDeadlineMs = deadline.atMs;
    this.#until = deadline;
    this.#ending = "expired";
  }

  #end(at: RunMoment, ending: Exclude<HoldEnding, "open">): void {
    if (this.#isFinal) return;
    this.#isFinal = ending !== "expired";
    if (!isBefore(at, this.believedUntil)) return;
    this.#until = at;
    this.#ending = ending;
    this.#leases = this.#leases?.map(({ from, to }) => ({ from, to: earlierOf(to, at) }));
  }

  #leaveSection(at: RunMoment): void {
    if (this.#sectionEntered === undefined) return;
    this.#sections = unionOf([...this.#sections, { from: this.#sectionEntered, to: at }]);
    this.#sectionEntered = undefined;
  }
}

const NONE: readonly Span[] = [];

function without(spans: readonly Span[], gap: InferredLease["unableToReport"][number]): readonly Span[] {
  return spans
    .flatMap(({ from, to }) => [
      { from, to: earlierOf(to, momentAt(gap.fromMs)) },
      { from: laterOf(from, momentAt(gap.toMs)), to },
    ])
    .filter(({ from, to }) => isBefore(from, to));
}

/** Expects spans in the order of their starts. */
function unionOf(spans: readonly Span[]): readonly Span[] {
  // Most holds have a single span, which gets an array of exactly that size. An array that grows by `push` reserves 17
  // slots, and that would double the memory of a hold.
  const [first] = spans;
  if (first !== undefined && spans.length === 1) return isBefore(first.from, first.to) ? [first] : NONE;
  const union: Span[] = [];
  for (const span of spans) {
    if (!isBefore(span.from, span.to)) continue;
    const last = union.at(-1);
    if (last === undefined || isBefore(last.to, span.from)) union.push(span);
    else union[union.length - 1] = { from: last.from, to: laterOf(last.to, span.to) };
  }
  return union;
}

/** All holds, in the order of their grants. Events of unknown holds are passed over. */
export const holdsOf = oncePerHistory(readHolds);

export const holdsById = oncePerHistory(
  (history): ReadonlyMap<HoldId, Hold> => mapOf(holdsOf(history), ({ id }) => id),
);

/** Indexed by owner value. The last hold with a value wins. */
export const holdsByValue = oncePerHistory(
  (history): ReadonlyMap<string, Hold> => mapOf(holdsOf(history), ({ value }) => value),
);

const holdsSharingValue = oncePerHistory((history) => Map.groupBy(holdsOf(history), ({ value }) => value));

/** A lock may use one value for many holds. */
export const holdsWithValue = (history: History, value: string | undefined): readonly Hold[] =>
  (value === undefined ? undefined : holdsSharingValue(history).get(value)) ?? [];

/**
 * The hold to which a key with this value belonged at this time. Some locks use one value for many holds. The holds of
 * the worker that created the key are then preferred.
 */
export function holdOfKey(
  history: History,
  {
    resource,
    value,
    atMs,
    creator,
  }: { resource?: string; value: string; atMs: number; creator?: WorkerId | undefined },
): Hold | undefined {
  // A process may use its one value for several resources.
  const all = holdsWithValue(history, value).filter(
    (hold) =>
      resource === undefined ||
      hold.votes !== undefined ||
      sourceOf(history).mayBeKeyOf(resource, hold.resource),
  );
  const holds = all.some(({ worker }) => worker === creator)
    ? all.filter(({ worker }) => worker === creator)
    : all;
  if (holds.length < 2) return holds[0];
  const begun = holds.filter(({ granted }) => granted.atMs <= atMs);
  return begun.find(({ believedUntil }) => atMs < believedUntil.atMs) ?? begun.at(-1) ?? holds[0];
}

function mapOf(holds: readonly Hold[], nameOf: (hold: Hold) => string | undefined): Map<string, Hold> {
  const map = new Map<string, Hold>();
  for (const hold of holds) {
    const name = nameOf(hold);
    if (name !== undefined) map.set(name, hold);
  }
  return map;
}

function readHolds(history: History): readonly Hold[] {
  const { events } = history;
  const end = endOfRun(events);
  const reader = new HoldReader();
  for (const event of events) {
    switch (event.kind) {
      case "acquire-granted":
        reader.grant(new Hold(event, end, inferLease(history, event)));
        break;
      case "extend-granted":
      case "deadline-moved":
      case "release-invoked":
      case "belief-ended":
      case "section-entered":
      case "section-left":
        reader.record(event);
        break;
      case "worker-killed":
        reader.kill(event.worker, momentOf(event));
        break;
      default:
        break;
    }
  }
  for (const hold of reader.holds) hold.finish();
  return reader.holds;
}

class HoldReader {
  readonly holds: Hold[] = [];
  /**
   * Each worker's latest hold. Nearly every event refers to that hold, so `#others` is built only when one does not.
   */
  readonly #last = new Map<WorkerId, Hold>();
  #others: Map<HoldId, Hold> | undefined;
  readonly #dead = new Set<WorkerId>();
  /** A lock can report a loss before its acquire returns. */
  readonly #earlyLosses = new Map<HoldId, HoldEvent>();

  grant(hold: Hold): void {
    this.holds.push(hold);
    this.#last.set(hold.worker, hold);
    this.#others?.set(hold.id, hold);
    const loss = this.#earlyLosses.get(hold.id);
    if (loss !== undefined) hold.apply(loss);
    // A kill is recorded when the lab sends the signal, and the worker may report a grant just before it dies. The dead
    // worker never uses that grant, so its lease is empty.
    if (this.#dead.has(hold.worker)) hold.kill(hold.granted);
  }

  record(event: HoldEvent): void {
    if (this.#dead.has(event.worker)) return;
    const last = this.#last.get(event.worker);
    const hold = last?.id === event.hold ? last : this.#find(event.hold);
    if (hold !== undefined) hold.apply(event);
    else if (event.kind === "belief-ended" && event.reason === "lost")
      this.#earlyLosses.set(event.hold, event);
  }

  kill(worker: WorkerId, at: RunMoment): void {
    this.#dead.add(worker);
    for (const hold of this.holds) if (hold.worker === worker) hold.kill(at);
  }

  #find(id: HoldId): Hold | undefined {
    this.#others ??= mapOf(this.holds, (hold) => hold.id);
    return this.#others.get(id);
  }
}
