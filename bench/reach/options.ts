/** The options that both commands share, and the schedules that they select. */
import { Command, InvalidArgumentError } from "commander";
import { FAULTS_MAX_DEFAULT } from "../../harness/modes/explore/options.ts";
import { generateSchedule } from "../../harness/modes/explore/schedules/generate-schedule.ts";
import type { RunPlan } from "../../harness/model/plan/run-plan.ts";

export function count(text: string): number {
  if (!/^\d+$/.test(text)) throw new InvalidArgumentError("Give a whole number.");
  return Number(text);
}

export function benchCommand(name: string): Command {
  return new Command(name)
    .option("--seed <seed>", "the seed", "1")
    .option("--schedules <count>", "the number of schedules", count, 2_000);
}

/** The same schedule as in `explore --strategy coordinator`. */
export function scheduleAt(index: number, seed: string): RunPlan {
  return generateSchedule(index, { seed, allow: [], faultsMax: FAULTS_MAX_DEFAULT, strategy: "coordinator" });
}

export function print(...lines: readonly string[]): void {
  process.stdout.write(`${lines.join("\n")}\n`);
}

export function share(part: number, whole: number): string {
  return whole === 0 ? "none" : `${part} of ${whole} (${((100 * part) / whole).toFixed(1)}%)`;
}
