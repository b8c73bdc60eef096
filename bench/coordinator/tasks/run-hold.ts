import { setTimeout as sleep } from "node:timers/promises";
import type { Subject } from "../subject.ts";
import { freshResource, startCpuTime } from "./measuring.ts";
import type { Tasks } from "./task.ts";

const CONCURRENCY = 64;
const MICROS_PER_MILLI = 1000;

/** Takes the locks, and measures only the time in which all of them are being renewed. */
export async function runHold(
  subject: Subject,
  { lockCount, ttlMs, durationMs }: Tasks["hold"]["ask"],
): Promise<Tasks["hold"]["result"]> {
  const { hold } = subject;
  if (hold === undefined) throw new Error("it does not renew locks");
  const ends: (() => Promise<boolean>)[] = [];
  const inLanes = (step: () => Promise<unknown>): Promise<unknown> => {
    let startedCount = 0;
    const lane = async (): Promise<void> => {
      while (startedCount++ < lockCount) await step();
    };
    return Promise.all(Array.from({ length: CONCURRENCY }, lane));
  };
  await inLanes(async () => ends.push(await hold(freshResource(), ttlMs)));
  const cpu = startCpuTime();
  await sleep(durationMs);
  const cpuMs = cpu.usedUs() / MICROS_PER_MILLI;
  let lostCount = 0;
  await inLanes(async () => (await ends.pop()?.()) === false && lostCount++);
  return { cpuMs, lostCount };
}
