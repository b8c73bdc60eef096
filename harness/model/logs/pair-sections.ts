/** Turns the enter and leave lines of log files into critical sections on one time axis. */
import type { Fencing } from "./fencing.ts";
import type { Mark } from "./log-file.ts";
import { originText, sinceOrigin } from "./log-stamp.ts";
import { errorAt, type Notes, type Place } from "./notes.ts";
import { Pairing } from "./pairing.ts";
import type { Section } from "./section-history.ts";

/** The smallest difference between two time zones. */
const ZONE_STEP_MS = 900_000;
/** Each named task gets a lane in the timeline, and a service may name a new one for every request. */
const NAMED_TASKS_MAX = 8;

/** Returns the sections by resource, then by time. An unpaired line proves only its own instant. Empties `marks`. */
export function pairSections(marks: Mark[], notes: Notes): readonly Section[] {
  checkTimeAxes(marks, notes);
  const originMs = rangeOf(marks, () => true).fromMs;
  notes.add("origin", originText(originMs));
  // Simultaneous lines keep their order, even if the rotated files were given newest first.
  marks.sort(
    (left, right) =>
      compare(left.resource, right.resource) ||
      left.atMs - right.atMs ||
      left.stretch.fromMs - right.stretch.fromMs ||
      left.stretch.toMs - right.stretch.toMs,
  );
  checkResolution(marks, notes);
  const sections: Section[] = [];
  const unpaired = new Map<string, string>();
  const emit: Emit = (enter, leave, { worker, token, wrote }) => {
    const { resource, atMs } = enter;
    if (enter === leave) {
      const stem = resource
        .normalize("NFKC")
        .toLowerCase()
        .replaceAll(/\s|\.$/g, "");
      if ((unpaired.get(stem) ?? resource) !== resource) notes.add("misspelt-resource", placeOf(enter));
      unpaired.set(stem, resource);
    }
    sections.push({
      worker,
      resource,
      token,
      wrote,
      fromMs: sinceOrigin(atMs, originMs),
      toMs: sinceOrigin(leave.atMs, originMs),
    });
  };
  while (marks.length > 0) {
    const resource = marks.at(-1)?.resource;
    pairResource(marks.splice(marks.findLastIndex((mark) => mark.resource !== resource) + 1), emit, notes);
  }
  return sections.sort(
    (left, right) =>
      compare(left.resource, right.resource) || left.fromMs - right.fromMs || left.toMs - right.toMs,
  );
}

type Emit = (enter: Mark, leave: Mark, section: Fencing & { readonly worker: string }) => void;

function pairResource(marks: readonly Mark[], emitAs: Emit, notes: Notes): void {
  const [first, last] = [marks[0], marks.at(-1)];
  // If one process has the resource to itself, its tasks are the competitors.
  const isAlone = marks.every(({ stretch }) => stretch.worker === first?.stretch.worker);
  const tasks = new Set<string | undefined>();
  const emit = (enter: Mark, leave: Mark, { token, wrote }: Fencing): void => {
    if (isAlone && enter.holder !== undefined && tasks.size < NAMED_TASKS_MAX) tasks.add(enter.holder);
    const task = tasks.has(enter.holder) ? `:${enter.holder}` : "";
    emitAs(enter, leave, { worker: enter.stretch.worker + task, token, wrote });
  };
  const processes = new Map<string, Pairing<Mark>>();
  for (const mark of marks) {
    const pairing = processes.get(mark.stretch.worker) ?? new Pairing<Mark>();
    processes.set(mark.stretch.worker, pairing);
    if (mark.isEnter) {
      pairing.enter(mark);
      continue;
    }
    const pair = pairing.leave(mark);
    if (pair === "duplicate") notes.add(pair, placeOf(mark));
    else if (pair.enter === undefined) {
      emit(mark, mark, pair);
      notes.add(mark === first ? "open-start" : "missing-enter", placeOf(mark));
    } else if (mayBeTwoSections(pair.enter, mark)) {
      emit(pair.enter, pair.enter, { token: pair.enter.token, wrote: null });
      emit(mark, mark, { token: mark.token, wrote: pair.wrote });
    } else {
      if (pair.inner !== undefined) notes.add("nested", placeOf(pair.inner));
      emit(pair.enter, mark, pair);
    }
  }
  for (const { enter } of [...processes.values()].flatMap(({ open }) => open)) {
    emit(enter, enter, { token: enter.token, wrote: null });
    const isLast = enter.atMs === last?.atMs && enter.stretch.worker === last.stretch.worker;
    notes.add(isLast ? "open-end" : "missing-leave", placeOf(enter));
  }
}

/** Two damaged lines between an enter and a leave may have been a leave and the next enter. */
function mayBeTwoSections({ stretch: from }: Mark, { stretch: to }: Mark): boolean {
  const inEarlierFile = from.source === to.source ? 0 : from.source.damagedCount;
  return inEarlierFile + to.damagedBefore - from.damagedBefore >= 2;
}

/** Sections on different time axes never overlap, which would look like a pass. */
function checkTimeAxes(marks: readonly Mark[], notes: Notes): void {
  const relative = marks.find(({ stretch }) => stretch.form === "relative");
  if (relative !== undefined && marks.some(({ stretch }) => stretch.form !== "relative")) {
    throw errorAt(
      placeOf(relative),
      `the time ${relative.atMs} is not a date, but others are; log all times on one time axis`,
    );
  }
  const local = rangeOf(marks, ({ stretch }) => stretch.form === "no-zone");
  const zoned = rangeOf(marks, ({ stretch }) => stretch.form !== "no-zone");
  const apartMs = Math.max(local.fromMs - zoned.toMs, zoned.fromMs - local.toMs);
  const shiftMs = Math.abs(local.fromMs - zoned.fromMs);
  if (Number.isFinite(apartMs) && apartMs > 0 && shiftMs > ZONE_STEP_MS / 2) notes.add("mixed-zones");
}

/** Whole seconds cannot order a leave and an enter in the same second. */
function checkResolution(marks: readonly Mark[], notes: Notes): void {
  const precise = new Set<string>();
  for (const { atMs, stretch } of marks) {
    if (atMs % 1000 !== 0 || stretch.form === "relative") precise.add(stretch.worker);
  }
  for (const [index, mark] of marks.entries()) {
    const next = marks[index + 1];
    if (next?.resource !== mark.resource || precise.has(mark.stretch.worker)) continue;
    const isRival = next.stretch.worker !== mark.stretch.worker || next.holder !== mark.holder;
    if (isRival && next.atMs - mark.atMs < 1000) notes.add("coarse-time", placeOf(mark));
  }
}

function rangeOf(marks: readonly Mark[], counts: (mark: Mark) => boolean): Pick<Section, "fromMs" | "toMs"> {
  const range = { fromMs: Infinity, toMs: -Infinity };
  for (const mark of marks) {
    if (!counts(mark)) continue;
    range.fromMs = Math.min(range.fromMs, mark.atMs);
    range.toMs = Math.max(range.toMs, mark.atMs);
  }
  return range;
}

function placeOf({ stretch, line }: Mark): Place {
  return { file: stretch.source.file, line };
}

function compare(left: string, right: string): number {
  return left === right ? 0 : left < right ? -1 : 1;
}
