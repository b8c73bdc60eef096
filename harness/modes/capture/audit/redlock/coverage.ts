/**
 * Finds the times at which a Redlock was used, but too few of its files were being written.
 *
 * A file covers the time from its first command to its last. redis-cli ends when its server does, so a file that ends
 * early may mean a restart. That is just the time at which a Redlock can fail.
 */
import { durationText } from "../../../../model/time-text.ts";
import { covers, type Redlock, type RedlockServer } from "../../replay/redlocks.ts";
import type { Draft } from "../finding.ts";
import { notice } from "../warnings.ts";
import type { SpanMs } from "../../../../evidence/moment.ts";

/** Captures that are started or stopped by hand differ by a few seconds. In a short capture, that is too large a share. */
const STAGGER_MIN_MS = 3_000;
const STAGGER_MAX_MS = 10_000;
/** A shorter difference is not worth a sentence. */
const NOTABLE_MS = 1_000;

export class Coverage {
  readonly #redlock: Redlock;
  /** The times that a majority of the files covers, in order. */
  readonly #covered: readonly SpanMs[];
  /** The first and last use of a lock in the gap before each covered span. The index -1 is after all of them. */
  readonly #uncovered = new Map<number, SpanMs>();
  /** The first and last use of a lock after the end of each file. */
  readonly #missed = new Map<RedlockServer, SpanMs>();

  constructor(redlock: Redlock) {
    this.#redlock = redlock;
    const { servers, majority } = redlock;
    const edges = servers
      .flatMap(({ spans }) => spans.flatMap(({ fromMs, toMs }) => [fromMs, toMs]))
      .sort((left, right) => left - right);
    this.#covered = edges
      .map((fromMs, index) => ({ fromMs, toMs: edges[index + 1] ?? fromMs }))
      .filter(
        ({ fromMs, toMs }) => servers.filter((one) => covers(one, (fromMs + toMs) / 2)).length >= majority,
      );
  }

  get coveredMs(): number {
    return this.#covered.reduce((sum, span) => sum + lengthOf(span), 0);
  }

  noteUse(atMs: number): void {
    const next = this.#covered.findIndex(({ toMs }) => atMs <= toMs);
    if (atMs < (this.#covered[next]?.fromMs ?? Infinity)) widen(this.#uncovered, next, atMs);
    for (const server of this.#redlock.servers) if (atMs > endOf(server)) widen(this.#missed, server, atMs);
  }

  /** The files that ended while the locks were still in use, and how long before the last use. */
  earlyEnds(): readonly { readonly file: string; readonly earlyMs: number }[] {
    return this.#redlock.servers
      .map((server) => ({
        file: server.capture.file,
        earlyMs: Math.round((this.#missed.get(server)?.toMs ?? -Infinity) - endOf(server)),
      }))
      .filter(({ earlyMs }) => earlyMs >= NOTABLE_MS);
  }

  findings(): readonly Draft[] {
    const staggerMs = Math.min(STAGGER_MAX_MS, Math.max(STAGGER_MIN_MS, this.coveredMs));
    const gaps = [...this.#uncovered].filter(([next, span]) => next > 0 || lengthOf(span) > staggerMs);
    return gaps.slice(0, 1).map(([next, span]) => {
      const { servers } = this.#redlock;
      const absent = servers.filter((one) => !covers(one, (span.fromMs + span.toMs) / 2));
      const how = next < 0 ? "end early" : next === 0 ? "start late" : "have a gap";
      return notice("capture-no-majority", "Too few files cover a part of the time", {
        level: "undecided",
        count: gaps.length,
        cause: `These files ${how}: ${absent.map(({ capture }) => capture.file).join(", ")}. The locks were used for ${durationText(lengthOf(span))} without them, and the other files are no majority. redis-cli ends when its server does, and a server that restarts without its keys can grant a lock twice`,
        fix: "Check whether those servers restarted, with uptime_in_seconds in INFO. Then capture all servers during the same time",
      });
    });
  }
}

const lengthOf = ({ fromMs, toMs }: SpanMs): number => toMs - fromMs;

const endOf = ({ spans }: RedlockServer): number => spans.at(-1)?.toMs ?? -Infinity;

function widen<Key>(spans: Map<Key, SpanMs>, key: Key, atMs: number): void {
  const { fromMs = atMs, toMs = atMs } = spans.get(key) ?? {};
  spans.set(key, { fromMs: Math.min(fromMs, atMs), toMs: Math.max(toMs, atMs) });
}
