/** Everything that a chaos run recorded. Its verdict is a pure function of this. */
import type { Section } from "../../../evidence/logs/section-history.ts";
import type { HistoryHeader } from "../../../model/history/history.ts";
import type { Severity } from "../../../model/severity.ts";
import type { Verdict } from "../../../verdict/checker.ts";
import type { KeyObservations } from "./commands.ts";
import type { TimedEvent } from "./leases.ts";
import type { ReportedSection } from "./service-log.ts";
import type { Observations } from "../judging/sections.ts";

/** The diagnostics channel on which a run publishes its record, so that bench/track-record can store it for the tests. */
export const RECORD_CHANNEL = "redlock-lab:chaos-record";

export interface ChaosRecord extends Observations, KeyObservations {
  readonly header: Partial<HistoryHeader>;
  /** Faults and their effects on processes and nodes. */
  readonly events: readonly TimedEvent[];
  /** The pauses that caught the holder of a lease. */
  readonly pauses: readonly Omit<Section, "resource">[];
  /** The keys that a rival took while their last holder was paused between its release and the reply. */
  readonly keysPausedAtRelease?: readonly string[];
  /** When the calm period began, if the run had one. */
  readonly calmFromMs?: number | undefined;
  /** Reasons why the run cannot pass, such as a crash. A proven violation still counts. */
  readonly gaps: readonly string[];
  readonly verified: Verdict | undefined;
  readonly endMs: number;
  readonly failOn?: Severity | undefined;
  readonly accept?: readonly string[] | undefined;
  /** Faults were left out, because the record had proved a bug by then. */
  readonly hasEndedEarly?: boolean;
  /** A test has chosen the faults, and may have chosen none. */
  readonly isScripted?: boolean;
  /** A partition has let a renewed lease run out by itself. */
  readonly hasRunOut?: boolean;
}

/**
 * The part of a running service's record that later lines cannot refute. The leave line of an open section may still be
 * in a buffer, so the section counts only at its enter line. No instance has ended, so no job is taken for a leader
 * because it has not ended yet.
 */
export function settledPart(record: ChaosRecord, open: readonly ReportedSection[]): ChaosRecord {
  const entered = new Set(open.map(({ enter }) => enter));
  return {
    ...record,
    sections: record.sections.map((one) =>
      entered.has(one.enter) ? { ...one, stoppedMs: one.enter.beforeMs + ENTERED_MS } : one,
    ),
    events: record.events.filter(({ kind }) => kind !== "worker-finished"),
  };
}

/** A section needs a length to overlap with another. */
const ENTERED_MS = 1;

/**
 * Lets the checkers judge a run that has not ended. Suppose that W2 was killed and restarted. Its last `worker-finished`
 * event is that kill, so the checkers would think that W2 has been shutting down since then. To prevent that, this adds
 * a `worker-finished` event for each restarted instance at the end of the record.
 */
export function withRestartsEnded(record: ChaosRecord): ChaosRecord {
  const restarted = new Set(
    record.events.flatMap((event) => (event.kind === "worker-finished" ? event.worker : [])),
  );
  const ends = [...restarted].map(
    (worker): TimedEvent => ({ kind: "worker-finished", worker, atMs: record.endMs }),
  );
  return { ...record, events: [...record.events, ...ends] };
}
