/** Waits for the instance that a test's fault is to hit. */
import { UsageError } from "../../model/errors.ts";
import { RandomStream } from "../../model/random-stream.ts";
import { timeText } from "../../model/time-text.ts";
import { aim, holdOf, type Target } from "../../modes/chaos/faults/aim.ts";
import { isGranted, leaseEndMs } from "../../modes/chaos/watching/leases.ts";
import { type ClusterWatch, PATIENCE_MS } from "../../modes/chaos/watching/cluster-watch.ts";
import { inKitTerms } from "./kit-terms.ts";

/** A service that prints lines has printed its first one this long after its first grant. */
const FIRST_LINE_MS = 250;

export class Holders {
  readonly #watch: ClusterWatch;
  readonly #random = RandomStream.fromSeed("aim");

  constructor(watch: ClusterWatch) {
    this.#watch = watch;
  }

  /**
   * @param missCount how often this fault has come too late.
   * @throws UsageError if nobody takes a lock, or the lab cannot tell which key is the lock.
   */
  async next(faultKind: string, missCount: number): Promise<Target> {
    const watch = this.#watch;
    const { choice, commands } = watch.service;
    const fromMs = watch.nowMs();
    const isLate = (): boolean => watch.nowMs() >= watch.patienceEndsMs(fromMs);
    await this.#awaitFirstLock(isLate);
    const wish = { random: this.#random, hit: new Set<never>(), missCount, accepts: () => true };
    do {
      const question = choice.question();
      if (question !== undefined) throw new UsageError(inKitTerms(question.message));
      const untilMs = watch.patienceEndsMs(fromMs);
      const target =
        this.#onlyChance(missCount) ?? (await aim(watch, { ...wish, untilMs, paceMs: commands.pace.ms }));
      if (target !== undefined) return target;
    } while (!isLate());
    const remedy = watch.failures[0] ?? "Start the service first, and give it work until the verdict.";
    throw new UsageError(
      `The fault ${faultKind} found no lock holder within ${timeText(PATIENCE_MS)}. ${remedy}`,
    );
  }

  /** Only the first line shows `aim` that it must wait for a critical section. */
  async #awaitFirstLock(isLate: () => boolean): Promise<void> {
    const { instances, leases, failures, live, nowMs } = this.#watch;
    const hasFailed = (): boolean =>
      failures.length > 0 && !live.instances.some((id) => instances.isRunning(id));
    await instances.until(
      Infinity,
      () => leases.recent().some(isGranted) || isLate() || hasFailed() || undefined,
    );
    const first = leases.recent().find(isGranted);
    if (first === undefined && hasFailed()) throw new UsageError(`The service took no lock. ${failures[0]}`);
    if (first?.worker === undefined || !instances.isRunning(first.worker)) return;
    await instances.until(first.fromMs + FIRST_LINE_MS - nowMs(), () => instances.hasLines() || undefined);
  }

  /** `aim` waits for a new lease. But the test itself may hold the lock, or a job that takes it only once. */
  #onlyChance(missCount: number): Target | undefined {
    const { instances, leases, nowMs } = this.#watch;
    const lease = leases.recent().findLast((one) => isGranted(one) && leaseEndMs(one) > nowMs());
    const worker = lease && ([...lease.receivers].at(-1) ?? lease.worker);
    if (lease === undefined || worker === undefined || instances.hasEnded(worker)) return undefined;
    const section = instances.openSections().findLast((open) => open.worker === worker);
    const holdMs = holdOf(lease, leases.recent());
    const isFirstJob = holdMs === 0 && (section !== undefined || !instances.hasLines());
    return isFirstJob || !instances.isRunning(worker)
      ? { lease, worker, section, holdMs, missCount }
      : undefined;
  }
}
