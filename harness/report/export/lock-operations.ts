/**
 * Maps a history to mutex operations for checkers without a notion of expiry. Each non-empty lease becomes an
 * acquire, effective no later than its return, and a release, effective no earlier than the end of the lease.
 * An extension that revives an expired lease is a new acquire. A grant that returned after its deadline was never held.
 */
import { callsOf } from "../../evidence/leases/calls.ts";
import type { HoldId, WorkerId } from "../../model/history/event.ts";
import { hasOneOrder, type History } from "../../model/history/history.ts";
import { type Hold, type HoldEnding, holdsOf } from "../../evidence/leases/holds.ts";
import { byTime, earlierOf, laterOf, momentOf, type RunMoment, type Span } from "../../evidence/moment.ts";

export interface LockOperation {
  readonly kind: "acquire" | "release";
  readonly hold: HoldId;
  readonly worker: WorkerId;
  readonly resource: string;
  readonly called: RunMoment;
  /** Never before `called`. Absent if the call never returned. */
  readonly returned: RunMoment | undefined;
  /** For a release: why the lease ended. */
  readonly because: HoldEnding | undefined;
}

interface CallMoments {
  readonly acquired: ReadonlyMap<HoldId, RunMoment>;
  /** The value is `undefined` if the release never returned. */
  readonly released: ReadonlyMap<HoldId, RunMoment | undefined>;
}

/** Returns the acquire and release of each lease, grouped by hold. */
export function lockOperationsOf(history: History): readonly LockOperation[] {
  const moments = callMomentsOf(history);
  const isEmpty = ({ from, to }: Span): boolean => from.atMs === to.atMs && !hasOneOrder(history);
  return holdsOf(history).flatMap((hold) =>
    operationsOf(
      hold,
      hold.declared.filter((span) => !isEmpty(span)),
      moments,
    ),
  );
}

/** An extension that revives a dead lock is an acquire: rivals may have held it in between. */
function operationsOf(
  hold: Hold,
  leases: readonly Span[],
  { acquired, released }: CallMoments,
): readonly LockOperation[] {
  const { id, worker, resource } = hold;
  const last = leases.length - 1;
  return leases.flatMap(({ from, to }, index): readonly LockOperation[] => {
    const before = leases[index - 1]?.to ?? acquired.get(id) ?? from;
    const isReleased = index === last && hold.ending === "released";
    const back = isReleased && released.has(id) ? released.get(id) : to;
    const same = { hold: id, worker, resource };
    return [
      { ...same, kind: "acquire", called: earlierOf(before, from), returned: from, because: undefined },
      {
        ...same,
        kind: "release",
        called: to,
        returned: back === undefined ? undefined : laterOf(back, to),
        because: index === last ? hold.ending : "expired",
      },
    ];
  });
}

function callMomentsOf(history: History): CallMoments {
  const released = new Map<HoldId, RunMoment | undefined>();
  const invoked = new Map<string, RunMoment>();
  for (const call of callsOf(history)) {
    if (call.kind === "acquire") invoked.set(call.id, call.invoked);
    if (call.kind === "release" && !released.has(call.hold)) {
      released.set(call.hold, call.returned?.moment);
    }
  }
  const acquired = new Map<HoldId, RunMoment>();
  for (const event of history.events) {
    if (event.kind !== "acquire-granted") continue;
    acquired.set(event.hold, invoked.get(event.call) ?? momentOf(event));
  }
  return { acquired, released };
}

/** Ranks moments from 0. If the run has no total order, simultaneous moments share a rank. */
export function ranksOf(moments: readonly RunMoment[], history: History): (moment: RunMoment) => number {
  const comparable = (moment: RunMoment): RunMoment =>
    hasOneOrder(history) ? moment : { atMs: moment.atMs, seq: 0 };
  const nameOf = ({ atMs, seq }: RunMoment): string => `${atMs} ${seq}`;
  const sorted = moments.map(comparable).sort(byTime);
  const ranks = new Map<string, number>();
  for (const moment of sorted) {
    const name = nameOf(moment);
    if (!ranks.has(name)) ranks.set(name, ranks.size);
  }
  return (moment) => ranks.get(nameOf(comparable(moment))) ?? ranks.size;
}
