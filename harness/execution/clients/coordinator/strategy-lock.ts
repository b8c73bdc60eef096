/** Runs a strategy's procedures on the coordinator's real driver, connections and timers. */
import { type Lease, type TokenSource, validitySignal, type World } from "../../../../src/internal.ts";
import type {
  AcquireRequest,
  Extended,
  Failed,
  Granted,
  LockContext,
  Released,
  RenewRequest,
  WorkerLock,
} from "../worker-lock.ts";
import type { HoldId } from "../../../model/history/event.ts";
import type { LabProcedure } from "../strategies/lab-effect.ts";
import { endReasonOf, LockState } from "../strategies/lock-state.ts";
import type { StrategyCalls } from "../strategies/strategy.ts";
import { drivenCall, type DrivenWorld } from "./driven.ts";

export interface StrategyWorld extends DrivenWorld, Pick<World, "clock" | "timers"> {
  readonly calls: StrategyCalls;
  readonly tokens: TokenSource | undefined;
  /** Converts from the strategy's clock to the monotonic clock. */
  readonly monotonicMs: (atMs: number) => number;
}

export class StrategyLock implements WorkerLock {
  readonly #world: StrategyWorld;
  readonly #context: LockContext;
  readonly #state: LockState;

  constructor(world: StrategyWorld, context: LockContext) {
    this.#world = world;
    this.#context = context;
    const runTimeMs = (atMs: number): number => context.clock.fromMonotonicMs(world.monotonicMs(atMs));
    const clock = { nowMs: world.nowMs, runTimeMs };
    this.#state = new LockState(context.worker, { calls: world.calls, clock, record: context.note });
  }

  async acquire(request: AcquireRequest): Promise<Granted | Failed> {
    const { resource, ttlMs, waitMs, fencing, hold, isHandOver } = request;
    const { calls, tokens } = this.#world;
    const misuse = this.#state.ttlMisuse(ttlMs);
    if (misuse !== undefined) return misuse;
    const before = this.#state.current;
    const acquiring = this.#run(
      calls.acquire({ resource, ttlMs, waitMs, tokenSource: fencing ? tokens : undefined }),
    );
    // The acquire is queued now, so the release hands the lock to it.
    if (isHandOver && before !== undefined) void this.#run(this.#state.release(before));
    const outcome = await acquiring;
    if (outcome.kind !== "failed") this.#watch(outcome.lease, hold);
    return this.#state.takeAcquire(outcome, ttlMs);
  }

  async extend(ttlMs: number): Promise<Extended | Failed> {
    const misuse = this.#state.ttlMisuse(ttlMs);
    if (misuse !== undefined) return misuse;
    const lock = this.#state.held();
    return this.#state.takeExtension(await this.#run(this.#state.extend(lock, ttlMs)), lock);
  }

  renew(request: RenewRequest): void {
    void this.#run(this.#state.renew(request));
  }

  remainingMs(): number {
    return this.#state.remainingMs();
  }

  async release(): Promise<Released> {
    return this.#state.takeRelease(await this.#run(this.#state.release(this.#state.held())));
  }

  #run<Result>(procedure: LabProcedure<Result>): Promise<Result> {
    return this.#world.driver.run(drivenCall(procedure, this.#world));
  }

  #watch(lease: Lease, hold: HoldId): void {
    const { note, worker } = this.#context;
    const signal = validitySignal(lease, this.#world);
    const noteEnd = (): void => note({ kind: "belief-ended", worker, hold, reason: endReasonOf(lease) });
    if (signal.aborted) noteEnd();
    else signal.addEventListener("abort", noteEnd, { once: true });
  }
}
