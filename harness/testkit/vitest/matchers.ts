/**
 * The matchers that `redlock-lab/vitest` adds to `expect`, for the result of `lab.verdict()` or `judge`. Each is a set of
 * expected verdicts. An inconclusive run proves nothing, so it fails both a matcher and that matcher's `.not`.
 *
 * A matcher that fails saves its run at once. If it waited, and tests ran concurrently, Vitest could not tell which test
 * the run belonged to.
 */
import { z } from "zod";
import { acceptedCodes } from "../../verdict/causes/accepted-codes.ts";
import { hasLabTokens } from "../../verdict/resource/lab-tokens.ts";
import { holdsOf } from "../../evidence/leases/holds.ts";
import type { History } from "../../model/history/history.ts";
import { msText } from "../../report/text.ts";
import { writePage } from "../../report/results/html-report.ts";
import { runsPage } from "../../report/html/page.ts";
import { writeRunFiles } from "../../report/results/run-files.ts";
import { packageVersion } from "../../execution/infra/paths.ts";
import type { CheckerName } from "../../model/checker-name.ts";
import { UsageError } from "../../model/errors.ts";
import { digestOf, historyDigest } from "../../model/history/digest.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { violationsOf } from "../../verdict/violations.ts";
import { unrecoveredTimesMs } from "../../verdict/redis/recovery.ts";
import { serviceJudgeOf } from "../cluster/service-verdict.ts";
import { runsOf } from "../lab/lab.ts";
import { withCallSites } from "../../modes/call-sites.ts";
import { labCommand } from "../../runner/replay-command.ts";
import {
  evaluate,
  evaluateBugs,
  evaluateRecovery,
  type ExpectationResult,
  exclusionRunsOf,
  type Requirement,
  failsOnReplay,
  failureText,
} from "./expectations.ts";
import { unmetFault, unservedAcquires } from "./unserved.ts";

/** The checkers that can report a violation (docs/reference/checkers.md). */
export type Violable = Exclude<CheckerName, "vacuity">;

const VIOLATIONS: Readonly<Record<Violable, string>> = {
  declared: "two workers held a lease at once",
  actual: "two workers were in the critical section at once",
  danger: "another client could have acquired during a lease",
  stale: "the resource accepted a stale write",
  tokens: "fencing tokens did not increase",
  hygiene: "another owner's key was changed, or a key was leaked",
  settling: "a call returned late",
  recovery: "no worker acquired in time after the faults healed",
  progress: "an uncontended acquire failed",
};

/** Violations that need at least two workers. */
const NEED_CONTENTION: readonly Violable[] = ["declared", "actual", "danger", "stale"];

export interface LabMatchers {
  /**
   * Asserts that no leases overlapped and that no other client could have acquired during one. To detect
   * work after the deadline, which no lock can prevent, use `toViolate("actual")` or `toViolate("stale")`.
   * An acquire that returns after its own deadline passes if its keys are still on a quorum; `toHaveNoBug` reports that bug.
   * If the lab cannot see those keys, the run is inconclusive. For a cluster, it asserts that no critical sections overlapped.
   */
  toHoldMutualExclusion: () => void;
  /**
   * Asserts what `explore` asks of a lock. Any bug fails it, also one that only blocks the lock or crashes the process.
   * A missing safeguard does not. Nor does a known bug whose cause is in `accept`, such as `expired-grant`.
   */
  toHaveNoBug: (options?: { readonly accept?: readonly string[] }) => void;
  /** Asserts that a checker found a violation. For example, `stale` means that a stale write was accepted. */
  toViolate: (checker: Violable) => void;
  /** Asserts that a worker acquired within `withinMs` after an outage or a dead holder's lease. Without it, the lab allows one retry. */
  toRecover: (limit?: { readonly withinMs: number }) => void;
  /**
   * Asserts a limit on the p99 latency of successful acquires, including waiting. It fails if none succeeds after the last fault began.
   * A refusal while another worker holds the lock is no failure. The run is inconclusive if the workers finished before a fault came.
   */
  toAcquireWithin: (limit: { readonly p99Ms: number }) => void;
}

/** The matcher context that Vitest provides. */
interface Assertion {
  /** Absent without `.not`, whatever Vitest's types say. */
  readonly isNot?: boolean;
  readonly currentTestName?: string;
  readonly testPath?: string;
}

interface Outcome {
  readonly pass: boolean;
  readonly message: () => string;
}

export const LAB_MATCHERS = {
  toHoldMutualExclusion(this: Assertion, received: unknown): Outcome {
    const goal = "keep mutual exclusion";
    // A service shows only its critical sections, and not what its lock has promised.
    if (isOfService(received)) {
      const required = { actual: "valid", vacuity: "valid" } as const;
      return outcomeOf(this, received, { goal, required, requiredIfNegated: { actual: "invalid" } });
    }
    // Whether a rival uses an unprotected lease is a matter of timing, so either violation meets `.not`.
    const hasOverlap = exclusionRunsOf(runFrom(received), ["declared"])
      .flatMap(violationsOf)
      .some(({ checker }) => checker === "declared");
    return outcomeOf(this, received, {
      goal,
      required: { declared: "valid", danger: "valid", vacuity: "valid" },
      requiredIfNegated: hasOverlap ? { declared: "invalid" } : { danger: "invalid" },
      needsContention: true,
    });
  },
  toHaveNoBug(this: Assertion, received: unknown, options: unknown = {}): Outcome {
    const evaluation = evaluateBugs(runFrom(received), this.isNot === true, acceptFrom(options));
    return outcomeFrom(this, "be free of bugs", evaluation);
  },
  toViolate(this: Assertion, received: unknown, checker: Violable): Outcome {
    if (!Object.hasOwn(VIOLATIONS, checker)) {
      const names = Object.keys(VIOLATIONS).join(", ");
      throw new UsageError(`No checker ${JSON.stringify(checker)} finds violations. Use one of: ${names}.`);
    }
    if (checker === "tokens" && runsOf(runFrom(received)).some(hasLabTokens))
      throw new UsageError(
        "This lock has no fencing tokens, so the lab added its own. To test yours, give the lock the member fencingToken.",
      );
    return outcomeOf(this, received, {
      goal: `show that ${VIOLATIONS[checker]}`,
      required: { [checker]: "invalid" },
      requiredIfNegated: { vacuity: "valid", [checker]: "valid" },
      needsContention: NEED_CONTENTION.includes(checker),
    });
  },
  toRecover(this: Assertion, received: unknown, { withinMs = Infinity } = {}): Outcome {
    requireLimit(withinMs, "toRecover({ withinMs: 2000 })");
    const goal = Number.isFinite(withinMs) ? `recover within ${withinMs} ms` : "recover";
    if (isOfService(received))
      return outcomeFrom(this, goal, evaluateRecovery(runFrom(received), this.isNot === true, withinMs));
    const { header, events } = runsOf(runFrom(received))[0];
    const unrecoveredMs = header === undefined ? [] : unrecoveredTimesMs({ header, events });
    // The checker has a limit of its own. Beside the user's, it only explains a lock that never came back.
    const asksChecker = withinMs === Infinity || unrecoveredMs.some((triedMs) => triedMs > withinMs);
    return outcomeOf(this, received, {
      goal,
      required: asksChecker ? { recovery: "valid", vacuity: "valid" } : { vacuity: "valid" },
      requiredIfNegated: asksChecker ? { recovery: "invalid" } : {},
      limit: {
        name: "max-recovery-ms",
        limitMs: withinMs,
        measured: "it took",
        detailIn: timesSinceCrashes,
        gapIn: () => (asksChecker ? undefined : gaveUpText(unrecoveredMs)),
        unmeasured: "there was no quorum loss or holder crash followed by an acquire",
      },
    });
  },
  toAcquireWithin(this: Assertion, received: unknown, { p99Ms = NaN } = {}): Outcome {
    requireLimit(p99Ms, "toAcquireWithin({ p99Ms: 500 })");
    if (isOfService(received))
      throw new UsageError(
        "A cluster cannot see when your code began to acquire. Time that in your test, or use useLab.",
      );
    return outcomeOf(this, received, {
      goal: `acquire within ${p99Ms} ms`,
      required: {},
      requiredIfNegated: {},
      limit: {
        name: "max-p99-ms",
        limitMs: p99Ms,
        measured: "the p99 acquire latency, including the wait for rivals, was",
        unmeasured: "no acquire succeeded",
        breachIn: unservedAcquires,
        gapIn: unmetFault,
      },
    });
  },
};

function gaveUpText([triedMs]: readonly number[]): string | undefined {
  if (triedMs === undefined) return undefined;
  return `no worker had acquired when the workers stopped, only ${msText(triedMs)} after the fault had ended. Give them a longer waitMs`;
}

/** No lock can be taken during a dead holder's lease, so the limit counts from its end. A user also waits for that lease. */
function timesSinceCrashes(history: History): readonly string[] {
  const holds = holdsOf(history);
  return holds.flatMap(({ worker, resource, ending, believedUntil: { atMs } }) => {
    const next = holds.find((hold) => hold.resource === resource && hold.granted.atMs > atMs);
    if (ending !== "killed" || next === undefined) return [];
    return `For a dead holder, that time counts from the end of its lease. From ${worker}'s crash to the next grant it took ${msText(next.granted.atMs - atMs)}`;
  });
}

const BUG_OPTIONS = z.strictObject({ accept: z.array(z.string()).optional() });

function acceptFrom(options: unknown): readonly string[] | undefined {
  const { success, data } = BUG_OPTIONS.safeParse(options);
  if (!success)
    throw new UsageError(
      'toHaveNoBug takes only a list of causes, as in toHaveNoBug({ accept: ["expired-grant"] }).',
    );
  return data.accept?.length ? acceptedCodes(data.accept) : undefined;
}

function requireLimit(limitMs: unknown, example: string): void {
  if (typeof limitMs === "number" && limitMs >= 0) return;
  throw new UsageError(`The limit must be a non-negative number of milliseconds, as in ${example}.`);
}

function outcomeOf(test: Assertion, received: unknown, requirement: Requirement): Outcome {
  return outcomeFrom(test, requirement.goal, evaluate(requirement, runFrom(received), test.isNot === true));
}

function outcomeFrom(test: Assertion, what: string, evaluation: ExpectationResult): Outcome {
  const { isNot = false, testPath: file = "", currentTestName: name = "" } = test;
  const goal = `${isNot ? "not " : ""}to ${what}`;
  return {
    // Vitest inverts this for `.not`.
    pass: evaluation.isMet !== isNot,
    // Called only if the assertion fails.
    message() {
      const traced = { ...evaluation, run: withCallSites(evaluation.run) };
      return failureText(goal, traced, saveRun(traced, folderName({ name, file })));
    },
  };
}

function runFrom(received: unknown): RunResult {
  if (received instanceof Promise) {
    throw new UsageError("Await the verdict: expect(await lab.verdict()).");
  }
  if (isRun(received)) return received;
  throw new UsageError("This matcher takes the verdict of a lab: expect(await lab.verdict()).");
}

const isOfService = (received: unknown): boolean => serviceJudgeOf(runFrom(received)) !== undefined;

function isRun(received: unknown): received is RunResult {
  return typeof received === "object" && received !== null && "checkers" in received && "events" in received;
}

const RESULTS = "redlock-lab-results";

/**
 * Saves a failed run. Never throws, so that a full disk cannot hide a violation.
 * @param name the folder; an earlier run of the same test is overwritten.
 * @returns the path of the report and any replay command, or the reason why the run was not saved.
 */
function saveRun({ run, thresholds = [] }: ExpectationResult, name: string): string {
  const folder = `${RESULTS}/${name}`;
  const replay = labCommand("replay", folder, "--backend", run.backend);
  const { header, events } = run;
  const isRepeatable = header !== undefined && run.backend === "simulated";
  const digest = isRepeatable ? historyDigest({ header, events }) : undefined;
  try {
    const saved = { ...run, digest, replay };
    writeRunFiles(folder, saved, packageVersion());
    const limits = thresholds.filter(({ limitMs }) => Number.isFinite(limitMs));
    const report = `Report: ${writePage(folder, runsPage({ runs: [saved], thresholds: limits }))}`;
    return failsOnReplay(run) ? `${report}\nReplay: ${replay}` : report;
  } catch (cause) {
    if (!(cause instanceof UsageError)) throw cause;
    return `The run could not be saved: ${cause.message}`;
  }
}

const CHARACTERS_MAX = 50;
const DIGEST_CHARACTERS = 6;

/** A slug of the test's name, plus a hash that keeps similar names apart. */
export function folderName({ name, file }: { readonly name: string; readonly file: string }): string {
  const words = name.normalize("NFKD").match(/[A-Za-z0-9]+/g) ?? [];
  const readable = words.join("-").toLowerCase().slice(0, CHARACTERS_MAX).replace(/-$/, "");
  return [readable || "test", digestOf([name, file]).slice(0, DIGEST_CHARACTERS)].join("-");
}
