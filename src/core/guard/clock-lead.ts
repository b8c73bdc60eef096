/**
 * What a new client assumes of a server's clock. It has no earlier readings, so it compares the nodes with each other.
 *
 * Suppose that C is 20 s ahead of the median of the nodes. Its clock may have jumped just before the client started, so
 * the client takes those 20 s for a gain. At most a minority can be ahead of the median, so clocks that merely differ never
 * stop a group whose nodes all answer.
 */
import type { GuardTerms } from "../../ports/command.ts";
import { majorityOf } from "../rules.ts";
import { type Gain, GRAIN_MS, type Offset, type ServerClock } from "./server-clock.ts";

/**
 * If the client's wall clock has gained more than this since a node's reading, the client may have been frozen. Or it
 * shares the host whose clock has jumped. So that reading counts until the node's next one tells which.
 */
const FROZEN_MS = 100;

/** A lead, and whether a node that has not been read yet could change it. */
export type Lead = Gain & { readonly isProvisional: boolean };

/** The clocks of a coordinator's nodes, and the time of the vote. */
export interface Comparison {
  readonly clocks: ReadonlySet<ServerClock>;
  readonly terms: GuardTerms;
  readonly nowMs: number;
}

/** The clock's lead, during the first maximum TTL of its readings. */
export function leadOf(clock: ServerClock, { clocks, terms, nowMs }: Comparison): Lead | undefined {
  const endsAtMs = clock.watchedFromMs + clock.windowMs(terms);
  const { latest: own } = clock;
  if (nowMs >= endsAtMs || clocks.size === 1 || typeof own !== "object") return undefined;
  const { leastMs } = highest(own, clock.serverMs - nowMs);
  // The usual case needs no median: the clock is not even ahead of the slowest.
  if (leastMs - slowestMs(clocks, own.wallMs) <= GRAIN_MS) return undefined;
  const offsets: Offset[] = [];
  let unreadCount = 0;
  let isProvisional = false;
  for (const { latest, serverMs } of clocks) {
    if (latest === "denied") continue;
    isProvisional ||= latest === undefined || own.wallMs - latest.wallMs > FROZEN_MS;
    if (latest === undefined) unreadCount += 1;
    else offsets.push(highest(latest, serverMs - nowMs));
  }
  const median = medianOf(offsets, unreadCount, own.wallMs);
  // If all nodes answer, a quorum must be left without a lead. A node that denies `TIME` has none.
  const leadingMax = clocks.size - (terms.quorum ?? majorityOf(clocks.size));
  const lastVoter = isProvisional ? undefined : sorted(offsets).at(-1 - leadingMax);
  const middle = lastVoter !== undefined && lastVoter.mostMs > median.mostMs ? lastVoter : median;
  if (leastMs - middle.mostMs <= GRAIN_MS) return undefined;
  const byMs = leastMs - middle.leastMs;
  return { countsAtMs: Math.min(nowMs + byMs, endsAtMs), endsAtMs, byMs, isProvisional };
}

function slowestMs(clocks: ReadonlySet<ServerClock>, wallMs: number): number {
  let lowestMs = wallMs;
  for (const { latest } of clocks)
    if (typeof latest === "object") lowestMs = Math.min(lowestMs, latest.mostMs);
  return lowestMs;
}

/** A clock that was ahead and has been set back counts as standing still, because its expired keys stay expired. */
function highest(offset: Offset, shownMs: number): Offset {
  return shownMs <= offset.leastMs ? offset : { leastMs: shownMs, mostMs: Math.max(offset.mostMs, shownMs) };
}

/**
 * The client's own wall clock breaks a tie. The nodes that it has not read may be merely distant, and right. So it also takes
 * the median with its wall clock in their place, and the lower of the two counts.
 */
function medianOf(offsets: readonly Offset[], unreadCount: number, wallMs: number): Offset {
  const wall = { leastMs: wallMs, mostMs: wallMs };
  const withWalls = (count: number): Offset => {
    const isTie = (offsets.length + count) % 2 === 0;
    const all = [...offsets, ...new Array<Offset>(count + Number(isTie)).fill(wall)];
    return sorted(all)[Math.floor(all.length / 2)] ?? wall;
  };
  const [ofRead, ofAll] = [withWalls(0), withWalls(unreadCount)];
  return ofAll.mostMs < ofRead.mostMs ? ofAll : ofRead;
}

function sorted(offsets: readonly Offset[]): readonly Offset[] {
  return offsets.toSorted((left, right) => left.mostMs - right.mostMs);
}
