/**
 * Ends a run soon after it has proved a bug. A pass needs every kind of fault, which can take far longer than
 * `--duration`, and a broken service makes each fault slower still. A failure needs only its proof.
 */
import { setTimeout as delay } from "node:timers/promises";
import { allEnded } from "../../../execution/infra/async.ts";

interface WatchParts {
  /** The faults go on for this long in any case, because they may find further bugs. */
  readonly durationMs: number;
  /** The run is a merge gate, which needs only its first bug. */
  readonly endsAtFirst?: boolean;
  readonly provesBug: () => Promise<boolean>;
  /** Must make the body end. */
  readonly onProof: () => void;
}

/** A run this short is not worth ending, and its other faults may explain the bug better. */
const FIRST_JUDGED_MS = 60_000;
const REST_MS = { min: 3000, max: 10_000 };
/** Judging holds up the faults, so the lab rests for this many times as long afterwards. */
const REST_PER_WORK = 30;

/** Judges the record now and then while `body` runs. */
export async function watchForProof(parts: WatchParts, body: () => Promise<void>): Promise<void> {
  const ended = new AbortController();
  const working = body().finally(() => {
    ended.abort();
  });
  await allEnded([working, watch(parts, ended.signal)]);
}

async function watch(
  { durationMs, endsAtFirst, provesBug, onProof }: WatchParts,
  signal: AbortSignal,
): Promise<void> {
  const firstMs = endsAtFirst === true ? REST_MS.min : Math.max(durationMs, FIRST_JUDGED_MS);
  // The timer rejects only when the body has ended.
  const hasRested = (ms: number): Promise<boolean> => delay(ms, true, { signal }).catch(() => false);
  for (let restMs = firstMs; await hasRested(restMs);) {
    const askedMs = performance.now();
    if (await provesBug()) {
      if (!signal.aborted) onProof();
      return;
    }
    const workMs = performance.now() - askedMs;
    restMs = Math.min(REST_MS.max, Math.max(REST_MS.min, REST_PER_WORK * workMs));
  }
}
