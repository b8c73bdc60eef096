/** The `stale` checker for enter and leave lines, whose resource records nothing itself. */
import { eventsOf } from "../../model/history/events-of.ts";
import { type History, oncePerHistory } from "../../model/history/history.ts";
import { holdsById } from "../../evidence/leases/holds.ts";
import { type WriteConflict, writeConflicts } from "../../evidence/logs/fencing.ts";
import { type Evidence, notApplicable, type Verdict, verdictFromEvidence } from "../checker.ts";

/** A write that a leave line reports. It reached the store at some time between `fromMs` and `toMs`. */
export interface ReportedWrite {
  readonly seq: number;
  readonly worker: string;
  readonly hold: string;
  readonly resource: string;
  readonly token: bigint | undefined;
  readonly wrote: bigint;
  readonly fromMs: number;
  readonly toMs: number;
}

export function checkReportedWrites(history: History): Verdict {
  const writes = reportedWrites(history);
  if (writes.length === 0) return notApplicable('no leave line reports a version in "wrote"');
  return verdictFromEvidence(writeConflicts(writes).map(evidenceFromConflict));
}

/** The accepted writes, in the order of their leave lines. */
export const reportedWrites = oncePerHistory((history): readonly ReportedWrite[] =>
  eventsOf(history, "write-returned").flatMap(({ version, accepted, worker, seq, atMs, hold: id }) => {
    const hold = holdsById(history).get(id);
    if (version === undefined || !accepted || hold === undefined) return [];
    const { resource, fencingToken, granted } = hold;
    const token = fencingToken === undefined ? undefined : BigInt(fencingToken);
    return {
      seq,
      worker,
      hold: id,
      resource,
      token,
      wrote: BigInt(version),
      fromMs: granted.atMs,
      toMs: atMs,
    };
  }),
);

/** The evidence spans both sections, and cites the later write. */
export function evidenceFromConflict({ code, earlier, later }: WriteConflict<ReportedWrite>): Evidence {
  return {
    code,
    sentence:
      code === "lost-update"
        ? `${earlier.worker} and ${later.worker} both wrote version ${later.wrote} of ${later.resource}, so an update was lost`
        : `${later.resource} accepted ${later.worker}'s write with token ${later.token} after ${earlier.worker}'s with token ${earlier.token}`,
    fromMs: Math.min(earlier.fromMs, later.fromMs),
    toMs: Math.max(earlier.toMs, later.toMs),
    seqs: [later.seq],
  };
}
