/** Pairs the enter and leave lines of one process on one resource, for `check` and `chaos` alike. */
import type { Fencing } from "./fencing.ts";

export interface SectionLine extends Fencing {
  /** `NaN` if the line has no time of its own. */
  readonly atMs: number;
  /** Tells concurrent tasks of the process apart. */
  readonly holder?: string | undefined;
}

interface Pair<Line> extends Fencing {
  /** `undefined` if the leave has no enter. */
  readonly enter: Line | undefined;
  /** The leave of a section that lay inside this one. */
  readonly inner: Line | undefined;
}

interface Entry<Line> {
  readonly enter: Line;
  /**
   * How many more enter lines had the same time. Each counts as a duplicate, unless it gets its own leave line at
   * another time.
   */
  copies: number;
  /** The holder entered again, so the leave of this section may be lost. */
  isBuried: boolean;
}

interface Holder<Line> {
  readonly open: Entry<Line>[];
  /** The previous line, if it was a leave, and the entry that it closed. */
  last: { readonly leave: Line; readonly closed: Entry<Line> | undefined } | undefined;
}

/**
 * A leave line closes the latest open enter line of its holder. Suppose that a process crashes inside a section,
 * restarts, and enters again. If its next leave closed the older enter, that section would span the downtime and
 * overlap every other holder.
 */
export class Pairing<Line extends SectionLine> {
  readonly #holders = new Map<string | undefined, Holder<Line>>();
  /** The holders that left at `#leftMs`, and the versions that they reported. */
  readonly #recent = { names: new Set<string | undefined>(), versions: new Set<string>() };
  #leftMs = NaN;
  #lastEntered: string | undefined;

  /** The enters without a leave so far. */
  get open(): readonly Readonly<Entry<Line>>[] {
    return [...this.#holders.values()].flatMap(({ open }) => open);
  }

  enter(enter: Line): void {
    const holder = this.#holder(enter.holder);
    const top = holder.open.at(-1);
    if (top?.enter.atMs === enter.atMs) top.copies += 1;
    else {
      if (top !== undefined) top.isBuried = true;
      holder.open.push({ enter, copies: 0, isBuried: false });
    }
    holder.last = undefined;
    this.#lastEntered = enter.holder;
  }

  leave(leave: Line): Pair<Line> | "duplicate" {
    const name = this.#nameOf(leave);
    if (leave.atMs !== this.#leftMs) this.#forget(leave.atMs);
    this.#recent.names.add(name);
    const holder = this.#holder(name);
    const { open, last } = holder;
    const copy = last?.closed !== undefined && last.closed.copies > 0 ? last.closed : undefined;
    if (copy !== undefined) copy.copies -= 1;
    if (leave.atMs === last?.leave.atMs && (copy !== undefined || open.length === 0)) return "duplicate";
    const closed = copy ?? open.pop();
    holder.last = { leave, closed };
    const enter = closed?.enter;
    // If a section of no length is logged twice, the copy pairs up as a second section with the same version. That
    // would look like a lost update, so the copy reports no write.
    const isCopy = this.#isRepeated(leave) && (enter ?? leave).atMs === leave.atMs;
    const wrote = isCopy ? null : leave.wrote;
    return { enter, wrote, token: enter?.token ?? leave.token, inner: last?.closed && last.leave };
  }

  /**
   * The holder that a leave line belongs to. A service may name the holder on only one of a section's two lines. The
   * leave then belongs to the holder that entered last.
   */
  #nameOf({ holder }: Line): string | undefined {
    const isOpen = (this.#holders.get(holder)?.open.length ?? 0) > 0;
    return isOpen || (holder !== undefined && this.#lastEntered !== undefined) ? holder : this.#lastEntered;
  }

  #holder(name: string | undefined): Holder<Line> {
    const holder = this.#holders.get(name) ?? { open: [], last: undefined };
    this.#holders.set(name, holder);
    return holder;
  }

  #isRepeated({ holder, wrote }: Line): boolean {
    const { versions } = this.#recent;
    return typeof wrote === "bigint" && versions.size === versions.add(`${wrote} ${holder}`).size;
  }

  /**
   * Forgets the holders that have no open section. A service may name a new holder for each request, so the map would
   * otherwise grow without end.
   */
  #forget(leftMs: number): void {
    for (const name of this.#recent.names) {
      const { open, last } = this.#holder(name);
      if (open.length === 0 && (last?.closed?.copies ?? 0) === 0) this.#holders.delete(name);
    }
    this.#recent.names.clear();
    this.#recent.versions.clear();
    this.#leftMs = leftMs;
  }
}
