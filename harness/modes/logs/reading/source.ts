/**
 * A *source* is the lines that one process wrote to one file with one clock. This file collects what is needed to
 * decide whether that clock can be trusted.
 */
import type { StampTime } from "../../../evidence/logs/log-stamp.ts";
import type { LogTime, NumericDate } from "../../../evidence/logs/log-time.ts";
import type { Place } from "../../../evidence/logs/notes.ts";
import type { SectionLine } from "../../../evidence/logs/pairing.ts";
import type { Places } from "../../../evidence/logs/places.ts";
import { HOUR_MS } from "../../../model/time-units.ts";
import { addReading, type Clocked } from "../times/resolution.ts";
import type { Section } from "../../../evidence/logs/section-history.ts";

/** An enter or leave line. */
export interface Mark extends SectionLine {
  atMs: number;
  readonly source: Source;
  readonly resource: string;
  readonly isEnter: boolean;
  readonly line: number;
  /** Its number among the file's places. */
  readonly place: number;
}

export interface LoggedSection extends Omit<Section, "worker" | "isUntimed"> {
  worker: string;
  isUntimed?: boolean;
  readonly source: Source;
  readonly holder: string | undefined;
  /** Otherwise it is the instant of one line. */
  readonly isPaired: boolean;
  /** The places of its two lines, which may be in different files. */
  readonly enterPlaces: Places;
  readonly enterPlace: number;
  readonly leavePlaces: Places;
  readonly leavePlace: number;
}

interface Origin extends Place {
  /** `undefined` if only the file name identifies the host. */
  readonly host: string | undefined;
  /** The instance and process id, each after a colon. */
  readonly process: string;
  readonly timeField: string;
  readonly hostFields: string;
  readonly form: LogTime["form"];
  readonly writer: StampTime["writer"];
  /** Its records are full events, not enter and leave lines. */
  readonly isEvent: boolean;
  /** All damaged lines of the file, ascending. */
  readonly damagedLines: readonly number[];
  readonly places: Places;
  readonly lacksDate: boolean;
  /**
   * Set for a date such as `04/03/2026`. Each such date gets its own source, so that `orderDates` can move its lines
   * together.
   */
  readonly date: NumericDate | undefined;
}

/** If two lines have the same time while another time field advances by this much, the chosen field is not a clock. */
const ADVANCE_MS = 20;
const TASKS_MAX = 4096;

export class Source implements Clocked {
  readonly origin: Origin;
  /** Such as `web-1:4711`. Threads are left out, because a section may end on another one. */
  worker: string;
  fromMs = Infinity;
  toMs = -Infinity;
  lineCount = 0;
  risingCount = 0;
  fallingCount = 0;
  readonly readings: number[] = [];
  tickMs = 0;
  /** An export sorts its records by time, and may shuffle those of one instant. */
  isExport = false;
  /** Its times prove no overlap. */
  isUntimed = false;
  /** The field that contradicts the chosen time. */
  rivalField: string | undefined;
  #frozenCount = 0;
  #lastMs = NaN;
  /**
   * Whether the time ever rose, or fell, by half an hour or more from one line to the next, within one hour of the
   * clock.
   */
  readonly #hourSteps = { hasRise: false, hasFall: false };
  #previous: Map<string, StampTime> | undefined;

  constructor(origin: Origin) {
    this.origin = origin;
    this.worker = (origin.host ?? origin.file) + origin.process;
  }

  /**
   * Whether the time field looks like business data. It does if about half of the sections have the same time on their
   * enter and leave lines.
   */
  get isFrozen(): boolean {
    return this.#frozenCount * 4 >= this.lineCount;
  }

  /** The times run through one hour twice, as local times do when daylight saving ends. */
  get repeatsHour(): boolean {
    return this.risingCount >= this.fallingCount ? this.#hourSteps.hasFall : this.#hourSteps.hasRise;
  }

  /** `task` names the resource and the holder. */
  count(time: StampTime, task: () => string): void {
    const { ms, ambiguity } = time;
    this.lineCount += 1;
    this.#noteHourStep(ms);
    this.fromMs = Math.min(this.fromMs, ms);
    this.toMs = Math.max(this.toMs, ms);
    if (ms > this.#lastMs) this.risingCount += 1;
    if (ms < this.#lastMs) this.fallingCount += 1;
    this.#lastMs = ms;
    addReading(this.readings, ms);
    if (ambiguity === undefined) return;
    this.rivalField ??= ambiguity.rival?.field;
    const [name, previous] = [task(), (this.#previous ??= new Map<string, StampTime>())];
    const before = previous.get(name);
    const advanceMs = Math.abs((ambiguity.rival?.ms ?? Infinity) - (before?.ambiguity?.rival?.ms ?? 0));
    if (ambiguity.isCertain) this.#frozenCount = Infinity;
    else if (before?.ms === ms && advanceMs >= ADVANCE_MS) this.#frozenCount += 1;
    if (previous.size >= TASKS_MAX) previous.clear();
    previous.set(name, time);
  }

  #noteHourStep(ms: number): void {
    const stepMs = ms - this.#lastMs;
    const isSameHour = Math.floor(ms / HOUR_MS) === Math.floor(this.#lastMs / HOUR_MS);
    // If a file holds the same log twice, the time jumps back to exactly its first value. That is no daylight saving
    // change.
    if (!isSameHour || Math.abs(stepMs) < HOUR_MS / 2 || ms === this.fromMs || ms === this.toMs) return;
    this.#hourSteps[stepMs > 0 ? "hasRise" : "hasFall"] = true;
  }
}
