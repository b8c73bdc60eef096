/** Events indexed by kind, once per history. */
import { groupBy } from "../group-by.ts";
import type { EventKind, EventOf, HistoryEvent } from "./event.ts";
import { type History, oncePerHistory } from "./history.ts";

const NONE: readonly never[] = [];

const eventsByKind = oncePerHistory(({ events }) => groupBy(events, ({ kind }) => kind));

/** In the order of the run. */
export function eventsOf<Kind extends EventKind>(history: History, kind: Kind): readonly EventOf<Kind>[] {
  const group = eventsByKind(history).get(kind);
  return group !== undefined && isGroupOf(group, kind) ? group : NONE;
}

/** All of a group are of one kind, so that the first speaks for them. */
function isGroupOf<Kind extends EventKind>(
  group: readonly HistoryEvent[],
  kind: Kind,
): group is readonly EventOf<Kind>[] {
  return group[0]?.kind === kind;
}

/** The events of several kinds, in run order. */
export function eventsAmong<Kind extends EventKind>(
  history: History,
  kinds: readonly Kind[],
): readonly EventOf<Kind>[] {
  let found: readonly EventOf<Kind>[] = NONE;
  for (const kind of kinds) found = inOrder(found, eventsOf(history, kind));
  return found;
}

/** Merges what is in order already. */
function inOrder<Event extends HistoryEvent>(
  left: readonly Event[],
  right: readonly Event[],
): readonly Event[] {
  if (left.length === 0) return right;
  if (right.length === 0) return left;
  const merged: Event[] = [];
  let place = 0;
  for (const event of left) {
    for (let other = right[place]; other !== undefined && other.seq < event.seq; other = right[place]) {
      merged.push(other);
      place += 1;
    }
    merged.push(event);
  }
  return place < right.length ? merged.concat(right.slice(place)) : merged;
}

export function hasEvent(history: History, kind: EventKind): boolean {
  return eventsByKind(history).has(kind);
}
