/**
 * Decides what enter and leave lines prove. A line without its own time may have waited in the service's buffer, so it
 * counts only if the keys on the nodes confirm it. See "How lines are timed" in docs/chaos.md.
 */
import { groupBy } from "../model/group-by.ts";
import { findRivals, type Interval } from "../model/logs/overlaps.ts";
import type { Section } from "../model/logs/section-history.ts";
import { endOf, type Lease, median } from "./leases.ts";
import type { LineTime, ReportedSection } from "./service-log.ts";

export interface Observations {
  readonly sections: readonly ReportedSection[];
  /** Oldest first. */
  readonly leases: readonly Lease[];
  /** The wall clock at run time 0; undefined if it was stepped during the run. */
  readonly epochMs: number | undefined;
}

export interface Proof {
  /** Intervals that overlap only if the real sections did. */
  readonly certain: readonly Section[];
  /** The other sections. */
  readonly untimed: readonly Section[];
  readonly overlapping: readonly ReportedSection[];
  /** The reason why the lines cannot rule out an overlap. */
  readonly doubt: string | undefined;
}

interface Bounds extends Interval {
  readonly section: ReportedSection;
}

const KEY_STAMP_ERROR_MS = 2;
/** Covers rounding to whole milliseconds. */
const LINE_STAMP_ERROR_MS = 1.25;
const WALL_CLOCK_ERROR_MS = 20;
/** The share of an instance's sections that must match a lease before its output counts as unbuffered. */
const PROMPT_SHARE = 0.8;
/** An asynchronous logger may lose this much output when its process ends. */
const LOST_OUTPUT_MS = 1000;
const REMEDY =
  'Flush every line and print leave before the release, or add "time" (Unix milliseconds) to every line.';

export function proveSections(observed: Observations): Proof {
  const { sections, leases } = observed;
  const epochMs = usableEpoch(observed);
  const confirmed = leases.length > 0 ? confirmByLeases(observed) : confirmByCrowding(sections);
  const late = [...groupBy(sections, ({ worker }) => worker)]
    .filter(([, own]) => own.filter((section) => confirmed.has(section)).length < own.length * PROMPT_SHARE)
    .map(([worker]) => worker);
  const proven = sections.flatMap((section) => {
    const bounds = late.includes(section.worker) ? undefined : confirmed.get(section);
    if (epochMs === undefined) return bounds ?? [];
    return stampedBounds(section, epochMs, (bounds?.toMs ?? 0) - WALL_CLOCK_ERROR_MS);
  });
  const apparent = sections.map((section) =>
    epochMs === undefined
      ? readBounds(section)
      : stampedBounds(section, epochMs, (section.stoppedMs ?? 0) - LOST_OUTPUT_MS),
  );
  const overlapping = overlapsAmong(proven);
  const suspect = [...overlapsAmong(apparent)].find((section) => !overlapping.has(section));
  const timed = withoutDoubtfulInstants(proven);
  const isTimed = new Set(timed.map(({ section }) => section));
  const proof = {
    certain: timed.map(({ section, fromMs, toMs }) => ({ ...section, fromMs, toMs: Math.max(fromMs, toMs) })),
    untimed: sections.filter((section) => !isTimed.has(section)).map(untimedSection),
    overlapping: [...overlapping],
  };
  if (epochMs === undefined && late.length > 0) {
    return {
      ...proof,
      doubt: `The lines of ${late.join(", ")} did not arrive while a lock key was held, so they may be buffered. ${REMEDY}`,
    };
  }
  if (suspect === undefined) return { ...proof, doubt: undefined };
  return {
    ...proof,
    doubt: `${suspect.worker} seems to overlap with another holder of ${suspect.resource}, but a late or lost line could explain that. ${REMEDY}`,
  };
}

/** Timestamps are used only if every line has a plausible one, finer than seconds. */
function usableEpoch({ sections, epochMs }: Observations): number | undefined {
  if (epochMs === undefined) return undefined;
  const lines = sections.flatMap(({ enter, leave }) => (leave === undefined ? [enter] : [enter, leave]));
  const isPlausible = ({ stamp = NaN, beforeMs }: LineTime): boolean =>
    stamp >= epochMs && stamp <= epochMs + beforeMs + WALL_CLOCK_ERROR_MS;
  return lines.every(isPlausible) && lines.some(({ stamp = 0 }) => stamp % 1000 !== 0) ? epochMs : undefined;
}

function stampedBounds(section: ReportedSection, epochMs: number, openUntilMs: number): Bounds {
  const enteredMs = (section.enter.stamp ?? NaN) - epochMs;
  const leftMs =
    section.leave?.stamp === undefined ? Math.max(enteredMs, openUntilMs) : section.leave.stamp - epochMs;
  return boundsOf(section, enteredMs + LINE_STAMP_ERROR_MS, leftMs - LINE_STAMP_ERROR_MS);
}

function readBounds(section: ReportedSection): Bounds {
  const { enter, leave, stoppedMs = 0 } = section;
  return boundsOf(section, enter.beforeMs, leave?.afterMs ?? Math.max(enter.afterMs, stoppedMs));
}

function boundsOf(section: ReportedSection, fromMs: number, toMs: number): Bounds {
  return { section, resource: section.resource, fromMs, toMs };
}

function untimedSection(section: ReportedSection): Section {
  const { beforeMs } = section.leave ?? section.enter;
  return { ...section, fromMs: beforeMs, toMs: beforeMs, isUntimed: true };
}

/** Gives each section a lease of its own that was held at the enter line and not released before the leave line. */
function confirmByLeases({ sections, leases }: Observations): ReadonlyMap<ReportedSection, Bounds> {
  const confirmed = new Map<ReportedSection, Bounds>();
  const keysNameResources = sections
    .slice(0, 10)
    .every(({ resource }) => leases.some(({ key }) => key.includes(resource)));
  const held = new Set<Lease>();
  let next = 0;
  for (const section of sections.toSorted((left, right) => left.enter.afterMs - right.enter.afterMs)) {
    const { fromMs, toMs } = readBounds(section);
    const hasBegun = (lease: Lease): boolean => lease.fromMs <= fromMs + KEY_STAMP_ERROR_MS;
    for (let lease = leases[next]; lease !== undefined && hasBegun(lease); lease = leases[++next])
      held.add(lease);
    for (const lease of held) {
      if (endOf(lease) + KEY_STAMP_ERROR_MS < section.enter.afterMs) held.delete(lease);
      else if (
        hasBegun(lease) &&
        toMs <= lease.releasedMs + KEY_STAMP_ERROR_MS &&
        (!keysNameResources || lease.key.includes(section.resource))
      ) {
        held.delete(lease);
        // Clipped to their leases, two sections can overlap only if the first lease was still unreleased.
        const untilMs = Math.min(toMs, lease.releasedMs - KEY_STAMP_ERROR_MS);
        confirmed.set(section, boundsOf(section, Math.max(fromMs, lease.fromMs), untilMs));
        break;
      }
    }
  }
  return confirmed;
}

/**
 * Without any lock key, sections are confirmed only if they cannot fit into the run one after another. A delay shifts
 * the typical section but does not lengthen it, unless its leave line is flushed by the next enter line.
 */
function confirmByCrowding(sections: readonly ReportedSection[]): ReadonlyMap<ReportedSection, Bounds> {
  const crowded = [...groupBy(sections, ({ resource }) => resource).values()].filter((own) => {
    const lengths = own
      .map(readBounds)
      .map(({ section, fromMs, toMs }, index) =>
        section.leave?.beforeMs === own[index + 1]?.enter.beforeMs ? 0 : toMs - fromMs,
      );
    const firstMs = own.reduce((ms, { enter }) => Math.min(ms, enter.afterMs), Infinity);
    const lastMs = own.reduce((ms, { enter, leave = enter }) => Math.max(ms, leave.beforeMs), 0);
    const typicalMs = median(lengths);
    return (
      own.length >= 20 &&
      lengths.reduce((sum, ms) => sum + Math.min(ms, typicalMs), 0) * PROMPT_SHARE > lastMs - firstMs
    );
  });
  return new Map(crowded.flat().map((section) => [section, readBounds(section)]));
}

function overlapsAmong(all: readonly Bounds[]): ReadonlySet<ReportedSection> {
  return new Set([...findRivals(all).keys()].map(({ section }) => section));
}

/**
 * A section shorter than its uncertainty becomes an instant. It is left out if that would put it inside a section
 * that it was not proven to overlap.
 */
function withoutDoubtfulInstants(all: readonly Bounds[]): readonly Bounds[] {
  return [...groupBy(all, ({ resource }) => resource).values()].flatMap((own) => {
    let open: Bounds[] = [];
    return own
      .sort((left, right) => left.fromMs - right.fromMs || right.toMs - left.toMs)
      .filter((bounds) => {
        const { fromMs, toMs } = bounds;
        open = open.filter((other) => fromMs < other.toMs);
        if (fromMs >= toMs) return open.length === 0 || open.some((other) => other.fromMs < toMs);
        open.push(bounds);
        return true;
      });
  });
}
