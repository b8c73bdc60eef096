/** Builds a history from critical sections alone. Without grants, only `actual`, `stale` and `vacuity` apply to it. */
import type { EventBody, HistoryEvent } from "../../model/history/event.ts";
import type { History, HistoryHeader } from "../../model/history/history.ts";
import type { Fencing } from "./fencing.ts";
import type { Interval } from "./overlaps.ts";

/** An interval in which a worker was certainly in the critical section. It may have no length. */
export interface Section extends Interval, Fencing {
  readonly worker: string;
  /**
   * The section's true times are unknown, and those given only place it in the report. It proves its write, but no
   * overlap.
   */
  readonly isUntimed?: boolean;
  /** The lease that the nodes granted for it: `null` if they granted none, and absent if that is unknown. */
  readonly grant?: SectionGrant | null | undefined;
}

export interface SectionGrant {
  readonly value: string;
  readonly fromMs: number;
  readonly ttlMs: number;
  /** The times at which the nodes refused to renew it. */
  readonly refusalsMs: readonly number[];
  /** Present if a majority did not hold it when the section began: the nodes that had stored it at some time. */
  readonly voters?: readonly string[];
}

type Timed = EventBody & { readonly atMs: number };

const HEADER = {
  version: 1,
  scenario: "log",
  variant: "sections",
  backend: "own",
  seed: "",
  startedAt: "",
  nodes: ["store"],
  quorum: 1,
  ttlMs: 0,
  nodeTimeoutMs: 0,
  driftFactor: 0,
  retryCapMs: 0,
  fencing: false,
  nodeStampUncertaintyMs: 0,
  schedulingGraceMs: 0,
  evidence: "sections",
} as const;

/** Sections that only touch do not overlap. `others` are further events, such as faults. */
export function sectionHistory(
  sections: readonly Section[],
  header: Partial<HistoryHeader> = {},
  others: readonly Timed[] = [],
): History {
  const holds = [...sectionsByHold(sections)];
  const timed = holds.flatMap(([hold, section]) => sectionEvents(section, hold));
  const events = [...timed, ...others]
    .sort((left, right) => left.atMs - right.atMs)
    .map((event, seq): HistoryEvent => Object.assign({ seq }, event, { seq }));
  const workers = [...new Set([...(header.workers ?? []), ...holds.map(([, { worker }]) => worker)])];
  return { header: { ...HEADER, ...header, workers }, events };
}

/** Numbers each worker's sections in the order of time. */
export function sectionsByHold<Item extends Section>(sections: readonly Item[]): ReadonlyMap<string, Item> {
  const counts = new Map<string, number>();
  const sorted = sections.toSorted((left, right) => left.fromMs - right.fromMs || left.toMs - right.toMs);
  return new Map(
    sorted.map((section) => {
      const count = (counts.get(section.worker) ?? 0) + 1;
      counts.set(section.worker, count);
      return [`${section.worker}/${count}`, section];
    }),
  );
}

function sectionEvents(section: Section, hold: string): readonly Timed[] {
  const { worker, resource, fromMs, toMs, token, wrote, grant, isUntimed = false } = section;
  const call = { atMs: fromMs, worker, call: hold, resource };
  const fenced = token === undefined ? {} : { fencingToken: String(token) };
  const votes = grant?.voters?.map((node) => ({ kind: "granted", node, roundTripMs: 0 }) as const);
  const leased = grant === null ? { votes: [] } : grant && { value: grant.value, ...(votes && { votes }) };
  const ttlMs = grant?.ttlMs ?? 0;
  const events: Timed[] = [
    { kind: "acquire-invoked", ...call, atMs: Math.min(fromMs, grant?.fromMs ?? fromMs), ttlMs, waitMs: 0 },
    {
      kind: "acquire-granted",
      ...call,
      hold,
      deadlineMs: null,
      ...fenced,
      ...leased,
      ...(grant !== undefined && { inferred: true }),
    },
  ];
  for (const [index, atMs] of (grant?.refusalsMs ?? []).entries()) {
    const renewal = { atMs: Math.max(atMs, fromMs), worker, hold, call: `${hold}#${index + 1}` };
    events.push(
      { kind: "extend-invoked", ...renewal, ttlMs },
      { kind: "extend-failed", ...renewal, code: "lost", inferred: true },
    );
  }
  if (!isUntimed) events.push({ atMs: fromMs, kind: "section-entered", worker, hold });
  if (typeof wrote === "bigint") {
    const write = token === undefined ? `version ${wrote}` : `version ${wrote}, token ${token}`;
    events.push({
      atMs: toMs,
      kind: "write-returned",
      worker,
      hold,
      write,
      accepted: true,
      version: String(wrote),
    });
  }
  if (!isUntimed) events.push({ atMs: toMs, kind: "section-left", worker, hold });
  return [...events, { atMs: toMs, kind: "belief-ended", worker, hold, reason: "released" }];
}
