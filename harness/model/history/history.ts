/** A history: what was run, and what happened. Checkers need nothing else. */
import type { z } from "zod";
import { majorityOf } from "../plan/lab-settings.ts";
import type { HEADER_SCHEMA } from "./event-schema.ts";
import type { HistoryEvent } from "./event.ts";

type StoredHeader = Readonly<z.infer<typeof HEADER_SCHEMA>>;

export interface HistoryHeader extends StoredHeader {
  /** The votes that a lock needs. */
  readonly quorum: number;
  /** The share of the TTL reserved for clock drift. */
  readonly driftFactor: number;
}

export interface History {
  readonly header: HistoryHeader;
  /** Sorted by `seq`; `atMs` never decreases. */
  readonly events: readonly HistoryEvent[];
  /** Set by a producer that guarantees completeness, to skip the check in malformation.ts. */
  readonly isWhole?: true;
}

// Histories are immutable, so derived data is cached. Only the last is kept: a WeakMap costs more than most
// derivations.

export function oncePerHistory<Derived>(
  derive: (history: History) => Derived,
): (history: History) => Derived {
  let last: { readonly history: History; readonly length: number; readonly derived: Derived } | undefined;
  return (history) => {
    // Reports wrap the same header and events in new objects.
    const { header, events } = history;
    if (last?.history.events !== events || last.history.header !== header || last.length !== events.length) {
      last = { history, length: events.length, derived: derive(history) };
    }
    return last.derived;
  };
}

/**
 * Whether the calls to the lock were recorded. A service's lines show only its critical sections. This picks the record
 * for a lock or for a service, so put a new difference into those records (ARCHITECTURE.md).
 */
export const hasCalls = (header: HistoryHeader | undefined): boolean => header?.evidence !== "sections";

/** Whether the history was made from a service's logs. They show neither its lock's keys nor its pauses. */
export const isOfLogs = (header: HistoryHeader | undefined): boolean =>
  !hasCalls(header) && header?.scenario === "log";

/** Worker events this close may have happened in either order. It is 0 with a shared clock. */
export function workersApartMs({ header }: History): number {
  return 2 * (header.workerStampUncertaintyMs ?? 0);
}

/** Whether all timestamps are exact, so that `seq` can break ties. */
export function hasOneOrder({ header }: History): boolean {
  return header.nodeStampUncertaintyMs === 0 && (header.workerStampUncertaintyMs ?? 0) === 0;
}

/** Fills in the fields that only Redis must state. The defaults are a majority and no drift allowance. */
export function completeHeader(header: StoredHeader): HistoryHeader {
  const { quorum = majorityOf(header.nodes.length), driftFactor = 0 } = header;
  return { ...header, quorum, driftFactor };
}
