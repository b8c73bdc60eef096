/** Turns log files into one history, with notes on the skipped input and the assumptions. */
import { UsageError } from "../../../model/errors.ts";
import type { HistoryEvent } from "../../../model/history/event.ts";
import { endOfRun } from "../../../evidence/moment.ts";
import { orderDates } from "../times/date-order.ts";
import { checkClocks, checkDays } from "../times/unreliable-times.ts";
import { fencedAmong, hasWritten, writeConflicts } from "../../../evidence/logs/fencing.ts";
import { joinRotatedFiles, unrotatedName } from "./file-holders.ts";
import type { LogFile } from "../reading/log-file.ts";
import { activeWorkers, type MergedEvents, mergeEvents } from "./merge-events.ts";
import { Notes } from "../../../evidence/logs/notes.ts";
import { findRivals } from "../../../evidence/logs/overlaps.ts";
import { pairSections } from "./pair-sections.ts";
import type { RecordPlace } from "../../../evidence/logs/places.ts";
import { ambiguousLists, isList } from "../../../evidence/logs/resource-names.ts";
import { sectionHistory, sectionsByHold } from "../../../evidence/logs/section-history.ts";
import type { LoggedSection } from "../reading/source.ts";

export interface Log extends MergedEvents {
  readonly files: readonly string[];
  readonly notes: Notes;
  /** The record that an event of the history was read from. */
  readonly placeOf: (event: HistoryEvent) => RecordPlace | undefined;
}

export interface LogOptions {
  /** The error bound of each worker's clock in milliseconds. Overrides the header. */
  readonly clockUncertainty?: number | undefined;
  /** With more sections than this, the history keeps only those that decide the verdicts. */
  readonly sectionsMax?: number;
}

const SECTIONS_MAX = 10_000;
const EXCERPT_PAIRS = 100;
const NAMES_MAX = 3;
const FIELD_SETS_MAX = 10;

/** Consumes the files. Throws a `UsageError` if they hold no usable records. */
export function readLog(parts: readonly LogFile[], options: LogOptions = {}): Log {
  const notes = new Notes();
  for (const part of parts) {
    part.end();
    notes.addAll(part.notes);
  }
  // `files` goes into the command that repeats the check, so the unrelated files of a folder are left out.
  const files = parts.filter((part) => part.hasRecords || part.isSuspect).map(({ file }) => file);
  const name = files.join() === "-" ? "Standard input" : filesText(parts.map(({ file }) => file));
  const marked = parts.find(({ marks }) => marks.length > 0);
  const hasEvents = marked === undefined || parts.some(isHistory);
  const refusal = parts.find((part) => part.refusal !== undefined)?.refusal;
  if (hasEvents && refusal !== undefined) throw refusal;
  checkFiles(parts, name, notes);
  if (parts.length > 1) notes.add("merged", name);
  if (hasEvents && marked !== undefined) notes.add("extra-marker", marked.file);
  orderDates(parts, notes);
  joinRotatedFiles(parts, notes);
  const sources = parts.flatMap((part) => part.sources).filter(({ origin }) => origin.isEvent === hasEvents);
  checkClocks(sources, notes);
  checkDays(parts, notes);
  const fields = new Set(
    sources.map(({ origin }) => `time from "${origin.timeField}", holder from ${origin.hostFields}`),
  );
  if (fields.size > 0)
    notes.add("fields", [...fields].slice(0, FIELD_SETS_MAX).join("; ").replaceAll('"prefix"', "the prefix"));
  const segments = parts.flatMap((part) => part.segments);
  const stated = segments.flatMap(({ header }) => header?.workerStampUncertaintyMs ?? []);
  const clockUncertainty = options.clockUncertainty ?? (stated.length > 0 ? Math.max(...stated) : undefined);
  const merged = hasEvents
    ? { ...mergeEvents(segments, name, notes), placeOf: eventPlaces(parts) }
    : readSections(parts, { ...options, clockUncertainty }, notes);
  const { header, events } = merged.history;
  if (clockUncertainty === undefined && (segments.length !== 1 || merged.originMs > 0))
    notes.add("exact-clocks");
  if (clockUncertainty === undefined || clockUncertainty === header.workerStampUncertaintyMs)
    return { ...merged, files, notes };
  return {
    ...merged,
    files,
    notes,
    history: { events, header: { ...header, workerStampUncertaintyMs: clockUncertainty } },
  };
}

function eventPlaces(parts: readonly LogFile[]): Log["placeOf"] {
  return (event) => parts.flatMap((part) => part.placeOf(event) ?? [])[0];
}

function sectionPlaces(sections: readonly LoggedSection[]): Log["placeOf"] {
  let byHold: ReadonlyMap<string, LoggedSection> | undefined;
  return (event) => {
    const section = "hold" in event ? (byHold ??= sectionsByHold(sections)).get(event.hold) : undefined;
    return event.kind === "section-entered" || event.kind === "acquire-granted"
      ? section?.enterPlaces.at(section.enterPlace)
      : section?.leavePlaces.at(section.leavePlace);
  };
}

/**
 * Whether the file is a history of full events. One of an application's own lines may look like an event by chance. So
 * the file must have a header with events, or an `acquire-granted`.
 */
function isHistory({ segments, refusal }: LogFile): boolean {
  return segments.some(
    ({ header, events }) =>
      (header !== undefined && (events.length > 0 || refusal !== undefined)) ||
      events.some(({ kind }) => kind === "acquire-granted"),
  );
}

/**
 * Throws if no file has records, and notes each file that has none. An unreadable file may be the one that shows the
 * overlap.
 */
function checkFiles(parts: readonly LogFile[], name: string, notes: Notes): void {
  const read = new Set(parts.filter(({ hasRecords }) => hasRecords).map(({ file }) => unrotatedName(file)));
  if (read.size === 0) {
    const reasons = ["cut-archive", "wrapped", "no-resource", "unknown-word"];
    const gap = notes.list().find(({ code }) => reasons.includes(code));
    if (gap !== undefined) throw new UsageError(gap.text);
    if (parts.every(({ isEmpty }) => isEmpty)) throw new UsageError(`${name} is empty.`);
    throw new UsageError(
      `${name} has no lock records; expected lines such as {"lock":"enter","resource":"orders","time":1700000000000,"host":"web-1"} (docs/guides/testing-your-service.md).`,
    );
  }
  for (const { file, hasRecords, isEmpty, isSuspect } of parts) {
    const isJustRotated = isEmpty && read.has(unrotatedName(file));
    if (!hasRecords) notes.add(isSuspect && !isJustRotated ? "unread-file" : "empty-file", file);
  }
}

function readSections(
  parts: readonly LogFile[],
  options: LogOptions,
  notes: Notes,
): Omit<Log, "files" | "notes"> {
  const { clockUncertainty = 0, sectionsMax = SECTIONS_MAX } = options;
  const all = pairSections(parts, 2 * clockUncertainty, notes);
  if (all.every(({ worker }) => worker === all[0]?.worker)) notes.add("one-holder");
  const timed = all.filter(({ isUntimed }) => isUntimed !== true);
  const overlaps = [...findRivals(timed, 2 * clockUncertainty)];
  const [list, lists] = [all.find(isList), ambiguousLists(timed, 2 * clockUncertainty)];
  if (lists !== undefined) notes.add("resource-list", lists);
  else if (list !== undefined) notes.add("list-as-name", list.resource);
  const isFenced = fencedAmong(all);
  const unfenced = overlaps.filter(([section]) => !isFenced(section));
  if (unfenced.some(([{ token }]) => token !== undefined)) notes.add("token-only");
  if (unfenced.length > 0) notes.add("sampling");
  // An overlap within the clock uncertainty is no violation, but the report mentions it. So an excerpt must keep it
  // too.
  const apparent = clockUncertainty > 0 ? [...findRivals(timed)] : [];
  const kept = all.length > sectionsMax ? excerptOf(all, [unfenced, overlaps, apparent]) : all;
  if (kept.length < all.length) notes.add("excerpt", `${kept.length} of ${all.length}`);
  const fencing = overlaps.length > 0 && unfenced.length === 0;
  return {
    history: sectionHistory(kept, { fencing }),
    originMs: 0,
    isLabRun: false,
    placeOf: sectionPlaces(kept),
  };
}

type Groups = readonly (readonly LoggedSection[])[];

/**
 * Selects the sections that decide the verdicts of a large log. Each section becomes five events, so a history of all
 * of them would be too large. Expects the order of `pairSections`.
 */
function excerptOf(all: readonly LoggedSection[], overlaps: readonly Groups[]): readonly LoggedSection[] {
  const handOvers: LoggedSection[][] = [];
  for (const [index, section] of all.entries()) {
    const next = all[index + 1];
    if (next?.resource === section.resource && next.worker !== section.worker)
      handOvers.push([section, next]);
    if (handOvers.length === EXCERPT_PAIRS) break;
  }
  const reasons: readonly Groups[] = [
    ...overlaps,
    handOvers,
    writeConflicts(all).map(({ earlier, later }) => [earlier, later]),
    [all.slice(0, 1), all.filter(hasWritten).slice(0, 1)],
  ];
  return [...new Set(reasons.flatMap((groups) => groups.slice(0, EXCERPT_PAIRS).flat()))];
}

export function filesText(files: readonly string[]): string {
  const more = files.length > NAMES_MAX ? ` + ${files.length - NAMES_MAX} more` : "";
  return files.slice(0, NAMES_MAX).join(" + ") + more;
}

/** Marks the logs that look like parts of one run: separate checks cannot see an overlap between them. */
export function noteUnmerged(logs: readonly Log[]): void {
  const outlines = logs
    .filter(({ isLabRun }) => !isLabRun)
    .map(({ history: { header, events }, originMs, notes, files }) => ({
      notes,
      name: filesText(files),
      run: JSON.stringify([header.scenario, header.variant, header.seed]),
      workers: [...activeWorkers(events)].sort(),
      isDated: originMs > 0,
      fromMs: originMs + (events[0]?.atMs ?? 0),
      toMs: originMs + endOfRun(events).atMs + header.ttlMs,
    }));
  for (const own of outlines) {
    const partner = outlines.find((other) => {
      if (other === own || own.fromMs > other.toMs || other.fromMs > own.toMs) return false;
      if (own.isDated) return true;
      const isAlone = own.workers.length === 1;
      return (own.run === other.run || isAlone) && own.workers.join() !== other.workers.join();
    });
    if (partner !== undefined) own.notes.add("unmerged", [own.name, partner.name].sort().join(" and "));
  }
}
