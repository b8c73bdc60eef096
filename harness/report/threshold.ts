/**
 * Measures runs against `--max-p99-ms` and `--max-recovery-ms`.
 *
 * Each variant gets one figure, from all of its repetitions and merged shards. The slowest variant is compared with the limit.
 */
import { countText } from "../model/number-text.ts";
import { quantile } from "../model/quantile.ts";
import { recoveryTimesMs } from "../verdict/redis/recovery.ts";
import { callsOf } from "../evidence/leases/calls.ts";
import type { History } from "../model/history/history.ts";
import type {
  Measurement,
  RunResult,
  Threshold,
  ThresholdName,
  ThresholdResult,
} from "../verdict/run-result.ts";
import { runName } from "../model/locks/lock-names.ts";

interface Measure {
  readonly what: string;
  readonly whyUnmeasured: string;
  readonly samplesMs: (history: History) => readonly number[];
  /** Reduces one or more samples to the figure that is compared with the limit. */
  readonly figureMs: (samplesMs: readonly number[]) => number;
}

const MEASURES: Readonly<Record<ThresholdName, Measure>> = {
  "max-p99-ms": {
    what: "p99 acquire latency",
    whyUnmeasured: "no run granted a lock",
    samplesMs: grantTimesMs,
    figureMs: (samplesMs) => quantile(samplesMs, 0.99),
  },
  "max-recovery-ms": {
    what: "time from the end of a fault to the next grant",
    whyUnmeasured: "no client tried to acquire after an outage",
    samplesMs: recoveryTimesMs,
    figureMs: (samplesMs) => quantile(samplesMs, 1),
  },
};

export function checkThresholds(
  thresholds: readonly Threshold[],
  runs: readonly RunResult[],
): readonly ThresholdResult[] {
  return thresholds.map((threshold) => {
    const worst = worstOf(MEASURES[threshold.name], runs);
    if (worst === null) return { ...threshold, worst, outcome: "unmeasured" };
    return { ...threshold, worst, outcome: worst.measuredMs <= threshold.limitMs ? "kept" : "breached" };
  });
}

export function thresholdSentence({ name, limitMs, worst }: ThresholdResult): string {
  const { what, whyUnmeasured } = MEASURES[name];
  const asked = `limit ${limitMs} ms`;
  if (worst === null) return `${what}: not measured, because ${whyUnmeasured}; ${asked}`;
  const { measuredMs, where, sampleCount } = worst;
  return `${what}: ${measuredMs.toFixed(1)} ms in ${where} (${countText(sampleCount, "sample")}), ${asked}`;
}

function worstOf(measure: Measure, runs: readonly RunResult[]): Measurement | null {
  const samples = new Map<string, number[]>();
  for (const run of runs) {
    const { header, events } = run;
    if (header === undefined) continue;
    const where = runName(run);
    samples.set(where, [...(samples.get(where) ?? []), ...measure.samplesMs({ header, events })]);
  }
  return [...samples]
    .filter(([, samplesMs]) => samplesMs.length > 0)
    .map(([where, samplesMs]) => ({
      measuredMs: measure.figureMs(samplesMs),
      where,
      sampleCount: samplesMs.length,
    }))
    .reduce<Measurement | null>(
      (worst, one) => (worst === null || one.measuredMs > worst.measuredMs ? one : worst),
      null,
    );
}

function grantTimesMs(history: History): readonly number[] {
  return callsOf(history).flatMap(({ kind, invoked, returned }) =>
    kind === "acquire" && returned !== undefined && returned.code === undefined
      ? [returned.moment.atMs - invoked.atMs]
      : [],
  );
}
