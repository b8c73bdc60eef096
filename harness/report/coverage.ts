/** Counts how much of its scenario a run exercised. */
import { possibleOverlapCount } from "../verdict/exclusion/possible-overlaps.ts";
import { lastingFaults, relevantFaults } from "../verdict/relevant-faults.ts";
import { roundsToWinner } from "../verdict/redis/split-votes.ts";
import type { RunResult } from "../verdict/run-result.ts";

export interface Coverage {
  readonly events: number;
  readonly acquires: number;
  readonly grants: number;
  /** Acquires that failed on another client's lock. */
  readonly contended: number;
  /** Holds that may have overlapped, as seen from outside. This is a hint, not a verdict. */
  readonly possibleOverlaps: number;
  readonly writes: number;
  readonly faultsPlanned: number;
  readonly faultsApplied: number;
  /** Applied faults that affected a lock or a call. */
  readonly faultsRelevant: number;
  /** Rounds until a client won; 0 if none did. */
  readonly roundsMedian: number;
  readonly roundsP90: number;
  readonly roundsMost: number;
}

export function coverageOf({
  header,
  events,
  plan,
}: Pick<RunResult, "header" | "events" | "plan">): Coverage {
  const rounds = header === undefined ? undefined : roundsToWinner({ header, events });
  const count = (kind: string) => events.filter((event) => event.kind === kind).length;
  return {
    events: events.length,
    acquires: count("acquire-invoked"),
    grants: count("acquire-granted"),
    contended: events.filter((event) => event.kind === "acquire-failed" && event.code === "contended").length,
    possibleOverlaps: header === undefined ? 0 : possibleOverlapCount({ header, events }),
    writes: count("write-judged"),
    faultsPlanned: plan?.faults.length ?? 0,
    faultsApplied: count("fault-applied"),
    faultsRelevant: header === undefined ? 0 : relevantFaults({ header, events }, lastingFaults(plan)).size,
    roundsMedian: rounds?.median ?? 0,
    roundsP90: rounds?.p90 ?? 0,
    roundsMost: rounds?.most ?? 0,
  };
}
