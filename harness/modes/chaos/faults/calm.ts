/**
 * Lets the service go on without faults, if the record so far leaves a doubt about an overrun.
 * ../../../verdict/service/calm-period.ts says when a doubt is settled. This file only decides how long to wait for that.
 */
import { timeText } from "../../../model/time-text.ts";
import type { RunEvaluation } from "../../../verdict/check-run.ts";
import type { Instances } from "../watching/instances.ts";
import type { ChaosSettings } from "../options.ts";

interface CalmParts {
  readonly instances: Pick<Instances, "until">;
  readonly settings: Pick<ChaosSettings, "duration" | "timeout">;
  /** Judges the record so far, with a calm period from this time on. */
  readonly judge: (calmFromMs: number) => Promise<Pick<RunEvaluation, "calmShare">>;
  /** True if the run has recorded as much as it can check. */
  readonly isFull: () => boolean;
  readonly say: (sentence: string) => void;
  readonly nowMs: () => number;
}

/** After a single overrun, an instance must run three times as many sections as it did under the faults. */
const DURATIONS_MAX = 3;
const JUDGE_EVERY_MS = 2000;
/** Judging a long record takes CPU from the service, so the lab rests for this many times as long afterwards. */
const REST_PER_WORK = 8;

/** Resolves to the time at which the calm period began, or to `undefined` if none was needed. */
export async function keepCalm(parts: CalmParts): Promise<number | undefined> {
  const { instances, settings, judge, isFull, say, nowMs } = parts;
  const fromMs = nowMs();
  const limitMs = settings.timeout + DURATIONS_MAX * settings.duration;
  for (let round = 0; nowMs() < fromMs + limitMs; round++) {
    const askedMs = nowMs();
    const { calmShare } = await judge(fromMs);
    if (round === 0) {
      if (calmShare === undefined) return undefined;
      say(
        `An instance outlasted its lease, perhaps only because it was held up. Going on without faults for up to ${timeText(limitMs)}, to see whether that recurs.`,
      );
    }
    if (calmShare === undefined || calmShare >= 1) break;
    const passedMs = askedMs - fromMs;
    const isOutOfReach = passedMs >= settings.timeout && calmShare * limitMs < passedMs;
    if (isOutOfReach || isFull()) break;
    const restMs = Math.max(JUDGE_EVERY_MS, REST_PER_WORK * (nowMs() - askedMs));
    await instances.until(Math.min(restMs, fromMs + limitMs - nowMs()));
  }
  return fromMs;
}
