/** All that the timeline and the explanation read from a history, derived once. */
import type { WorkerId } from "../../model/history/event.ts";
import { isGuardKey } from "../../evidence/keys/guard-silences.ts";
import type { History } from "../../model/history/history.ts";
import { type Hold, holdsByValue, holdsOf } from "../../evidence/leases/holds.ts";
import type { KeyLife } from "../../evidence/keys/key-life.ts";
import { keyLives } from "../../evidence/keys/key-lives.ts";
import { endOfRun } from "../../evidence/moment.ts";
import {
  type NodeOutage,
  nodeOutages,
  workerDeaths,
  type WorkerPause,
  workerPauses,
} from "../../evidence/outages.ts";

export interface RunSpans {
  readonly history: History;
  readonly endMs: number;
  readonly holds: readonly Hold[];
  readonly keys: readonly KeyLife[];
  readonly outages: readonly NodeOutage[];
  readonly pauses: readonly WorkerPause[];
  readonly deaths: ReadonlyMap<WorkerId, number>;
  /** Maps each granted owner value to its worker. */
  readonly owners: ReadonlyMap<string, WorkerId>;
}

export function runSpansOf(history: History): RunSpans {
  const holds = holdsOf(history);
  return {
    history,
    endMs: endOfRun(history.events).atMs,
    holds,
    keys: keyLives(history).filter(({ resource }) => !isGuardKey(resource)),
    outages: nodeOutages(history),
    pauses: workerPauses(history),
    deaths: workerDeaths(history),
    owners: new Map([...holdsByValue(history)].map(([value, { worker }]) => [value, worker])),
  };
}
