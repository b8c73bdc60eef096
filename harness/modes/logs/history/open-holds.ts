/** Ends the holds whose last lines may be missing. Left open, they would overlap every later hold. */
import type { LoggedEvent } from "../reading/log-file.ts";
import type { Notes } from "../../../evidence/logs/notes.ts";

interface OpenHold {
  readonly worker: string;
  readonly resource: string;
  isInside: boolean;
  isLeased: boolean;
  /** The `seq` of its last event. */
  last: number;
}

/**
 * Adds the missing end of each open hold. An open section ends at the hold's last event. An open lease keeps its
 * deadline, unless the log has lost lines. The release may be among those, so the lease then ends at the last event
 * too.
 */
export function closeOpenHolds(events: readonly LoggedEvent[], notes: Notes): readonly LoggedEvent[] {
  const hasLostLines = notes
    .list()
    .some(({ code }) => ["damaged", "long-lock-line", "cut-archive", "missing-seq"].includes(code));
  const holds = openHolds(events, notes);
  const lastGrants = new Map([...holds.values()].map(({ resource }) => [resource, 0]));
  for (const event of events) {
    if (event.kind === "acquire-granted" && lastGrants.has(event.resource))
      lastGrants.set(event.resource, event.seq);
  }
  const endings = new Map<number, LoggedEvent[]>();
  for (const [hold, { worker, resource, isInside, isLeased, last }] of holds) {
    const at = { worker, hold, seq: last, atMs: events[last]?.atMs ?? 0 };
    const added: LoggedEvent[] = [];
    if (isInside) {
      added.push({ kind: "section-left", ...at });
      notes.add((lastGrants.get(resource) ?? 0) > last ? "missing-leave" : "open-end", hold);
    }
    if (isLeased && hasLostLines) added.push({ kind: "belief-ended", reason: "lost", ...at });
    else if (isLeased) notes.add("open-lease", hold);
    if (added.length > 0) endings.set(last, added);
  }
  return endings.size === 0 ? events : events.flatMap((event) => [event, ...(endings.get(event.seq) ?? [])]);
}

function openHolds(events: readonly LoggedEvent[], notes: Notes): ReadonlyMap<string, OpenHold> {
  const holds = new Map<string, OpenHold>();
  const killed = new Set<string>();
  for (const event of events) {
    if (event.kind === "worker-killed") killed.add(event.worker);
    if (event.kind === "acquire-granted") {
      const { worker, resource, seq } = event;
      holds.set(event.hold, { worker, resource, isInside: false, isLeased: true, last: seq });
    }
    if (!("hold" in event)) continue;
    const hold = holds.get(event.hold);
    if (hold === undefined) continue;
    if (event.kind === "section-left" && !hold.isInside) notes.add("missing-enter", event.hold);
    if (event.kind.startsWith("section-")) hold.isInside = event.kind === "section-entered";
    if (event.kind === "release-invoked" || event.kind === "belief-ended") hold.isLeased = false;
    // Two kinds of event do not show that the hold was still in use: the return of a release, which may be slow, and
    // the resource's record of a request, which may come long after the request was sent.
    if (event.kind !== "release-returned" && !event.kind.endsWith("-judged")) hold.last = event.seq;
    if (!hold.isInside && !hold.isLeased) holds.delete(event.hold);
  }
  return new Map([...holds].filter(([, { worker }]) => !killed.has(worker)));
}
