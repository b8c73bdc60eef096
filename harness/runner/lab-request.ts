/** The runner's input, progress events and sharding. */
import type { Backend } from "../execution/backends/backend.ts";
import { UsageError } from "../model/errors.ts";
import type { LabSettings } from "../model/plan/lab-settings.ts";
import type { Scenario } from "../model/plan/scenario.ts";
import type { Severity } from "../model/severity.ts";
import type { RunResult } from "../verdict/run-result.ts";

export interface LabRequest {
  /** In the order in which they are to be reported. */
  readonly scenarios: readonly Scenario[];
  /** True if the user named the scenarios. One without any supported variant is then inconclusive, not skipped. */
  readonly named: boolean;
  /** Names of the variants to run; empty: all. */
  readonly variants: readonly string[];
  readonly backend: Backend;
  /** Extra arguments that a replay command needs to select this backend. */
  readonly backendWords?: readonly string[];
  /** Settings from the command line; they win over scenario and variant. */
  readonly overrides: Partial<LabSettings>;
  /**
   * The lock under test. Variants written for another strategy are omitted. Violations expected of the
   * coordinator are allowed; those expected of this strategy fail the run.
   */
  readonly strategy?: string | undefined;
  /** As in a plan: the simulator runs the coordinator without its whole stack. */
  readonly asProcedures?: true | undefined;
  /** The adapter claims no restart guard, so guarded variants run only if `variants` names them. */
  readonly lacksRestartGuard?: boolean;
  /** Evidence of this kind or worse fails a run, expected or not, and no other evidence does. */
  readonly failOn?: Severity | undefined;
  readonly accept?: readonly string[] | undefined;
  /** Repetitions of each variant, at least 1. */
  readonly repeat: number;
  /** Maximum number of concurrent runs, at least 1. */
  readonly concurrency: number;
  readonly seed: string;
  /** Only this part of the runs; absent: all. */
  readonly shard?: Shard | undefined;
  readonly signal: AbortSignal;
  /** Receives the number of runs before the first one starts. */
  readonly onPlanned?: (total: number) => void;
  readonly onProgress: (progress: Progress) => void;
}

export type Progress =
  | {
      readonly kind: "run-started";
      readonly scenario: string;
      readonly variant: string;
      readonly repetition: number;
    }
  | {
      readonly kind: "run-staged-again";
      readonly scenario: string;
      readonly variant: string;
      readonly repetition: number;
      readonly why: string;
    }
  | { readonly kind: "run-finished"; readonly result: RunResult };

/** Counts from 1: the first of three is 1/3. */
export interface Shard {
  readonly number: number;
  readonly count: number;
}

export const WHOLE: Shard = { number: 1, count: 1 };
const SHARDS_MAX = 1_000;

export function shardFrom(text: string): Shard {
  const match = /^(\d{1,4})\/(\d{1,4})$/.exec(text);
  const shard = { number: Number(match?.[1]), count: Number(match?.[2]) };
  if (shard.number >= 1 && shard.number <= shard.count && shard.count <= SHARDS_MAX) return shard;
  throw new UsageError(
    `Give a shard as i/n with 1 <= i <= n <= ${SHARDS_MAX}, for example 2/8, not ${JSON.stringify(text)}.`,
  );
}

/** Takes every n-th item, which balances the shards. */
export function shardOf<Item>(items: readonly Item[], { number, count }: Shard): readonly Item[] {
  return items.filter((_, index) => index % count === number - 1);
}

/** @throws UsageError unless the parts are all shards of one split, each given once. */
export function assertAllShards(parts: readonly { readonly source: string; readonly shard: Shard }[]): void {
  const count = parts[0]?.shard.count ?? 1;
  const seen = new Map<number, string>();
  for (const { source, shard } of parts) {
    if (shard.count !== count) {
      throw new UsageError(
        `${source} is one of ${shard.count} shards, but the first report is one of ${count}.`,
      );
    }
    const before = seen.get(shard.number);
    if (before !== undefined)
      throw new UsageError(`Shard ${shard.number} is given twice: ${before} and ${source}.`);
    seen.set(shard.number, source);
  }
  const missing = Array.from({ length: count }, (_, index) => index + 1).find((number) => !seen.has(number));
  if (missing !== undefined) throw new UsageError(`Shard ${missing} of ${count} is missing.`);
}
