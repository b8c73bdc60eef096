import type { Subject } from "../subject.ts";
import { freshResource, startCpuTime, TTL_MS } from "./measuring.ts";
import type { Tasks } from "./task.ts";

const MS_PER_S = 1000;

/** So many at once, each followed by the next. */
export async function runLoad(
  subject: Subject,
  { concurrency, durationMs, isUsing = false }: Tasks["load"]["ask"],
): Promise<Tasks["load"]["result"]> {
  const use = isUsing ? subject.using : undefined;
  if (isUsing && use === undefined) throw new Error("it cannot renew a lock");
  const startedAtMs = performance.now();
  const endsAtMs = startedAtMs + durationMs;
  const cpu = startCpuTime();
  let opCount = 0;
  let failedCount = 0;
  const lane = async (): Promise<void> => {
    while (performance.now() < endsAtMs) {
      try {
        if (use === undefined) {
          const giveBack = await subject.acquire(freshResource(), TTL_MS);
          await giveBack();
        } else await use(freshResource(), TTL_MS, checkSignal);
        opCount += 1;
      } catch {
        failedCount += 1;
      }
    }
  };
  await Promise.all(Array.from({ length: concurrency }, lane));
  const elapsedMs = performance.now() - startedAtMs;
  return { opsPerS: (opCount / elapsedMs) * MS_PER_S, failedCount, cpuPerOpUs: cpu.usedUs() / opCount };
}

function checkSignal(signal?: AbortSignal): Promise<unknown> {
  return Promise.resolve(signal?.aborted);
}
