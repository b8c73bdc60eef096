/** The lock that a worker holds through a strategy. The simulator and real workers only drive its procedures. */
import {
  type AcquireOutcome,
  assertTtl,
  codeOfExtension,
  type ExtendOutcome,
  type Lease,
  RedlockError,
  type ReleaseOutcome,
  renew,
  type RenewalEnd,
  type Round,
} from "../../../../src/internal.ts";
import type { Extended, Failed, Granted, Released, RenewRequest } from "../worker-lock.ts";
import type { CallId, EventOf, WorkerEvent, WorkerId } from "../../../model/history/event.ts";
import { extendedEvent } from "../../../model/workload/worker-procedure.ts";
import type { LabProcedure } from "./lab-effect.ts";
import type { StrategyCalls } from "./strategy.ts";

interface LockStateContext {
  readonly calls: StrategyCalls;
  /** The strategy's clock, and the conversion from it to run time. */
  readonly clock: { nowMs(): number; runTimeMs(clockMs: number): number };
  readonly record: (event: WorkerEvent) => void;
}

export interface HeldLock {
  readonly lease: Lease;
  /** The most recently decided round. */
  round: Round;
  longestTtlMs: number;
}

export class LockState {
  readonly #worker: WorkerId;
  readonly #context: LockStateContext;
  #lock: HeldLock | undefined;

  constructor(worker: WorkerId, context: LockStateContext) {
    this.#worker = worker;
    this.#context = context;
  }

  get current(): HeldLock | undefined {
    return this.#lock;
  }

  held(): HeldLock {
    if (this.#lock === undefined) throw new Error(`worker ${this.#worker} uses a lock that it does not hold`);
    return this.#lock;
  }

  remainingMs(): number {
    return this.held().lease.remainingMs(this.#context.clock.nowMs());
  }

  /** The failure for a TTL that the coordinator rejects; `undefined` if it is valid. */
  ttlMisuse(ttlMs: number): Failed | undefined {
    try {
      assertTtl(ttlMs, this.#context.calls.rules);
      return undefined;
    } catch (error) {
      if (!(error instanceof RedlockError)) throw error;
      return { kind: "failed", code: error.code, votes: error.votes };
    }
  }

  takeAcquire(outcome: AcquireOutcome, ttlMs: number): Granted | Failed {
    const { votes } = outcome.round;
    if (outcome.kind === "failed") return { kind: "failed", code: outcome.code, votes };
    const { lease, fencingTokens } = outcome;
    const [fencingToken] = fencingTokens;
    this.#lock = { lease, round: outcome.round, longestTtlMs: ttlMs };
    const granted: Granted = {
      kind: "granted",
      value: lease.value,
      deadlineMs: this.#context.clock.runTimeMs(lease.deadlineMs),
      remainingMs: this.remainingMs(),
      votes,
    };
    return fencingToken === undefined ? granted : { ...granted, fencingToken: fencingToken.toString() };
  }

  extend(lock: HeldLock, ttlMs: number): LabProcedure<ExtendOutcome> {
    lock.longestTtlMs = Math.max(lock.longestTtlMs, ttlMs);
    return this.#context.calls.extend(lock.lease, ttlMs);
  }

  takeExtension(outcome: ExtendOutcome, lock: HeldLock): Extended | Failed {
    if (outcome.kind !== "extended") {
      return { kind: "failed", code: codeOfExtension(outcome), votes: outcome.round?.votes ?? [] };
    }
    lock.round = outcome.round;
    const deadlineMs = this.#context.clock.runTimeMs(lock.lease.deadlineMs);
    return { kind: "extended", deadlineMs, votes: outcome.round.votes };
  }

  /** Renews until the lease ends, and records each extension as a call of its own. */
  renew(request: RenewRequest): LabProcedure<RenewalEnd> {
    const lock = this.held();
    const maxHoldMs = this.#context.calls.renewsForEver ? undefined : request.maxHoldMs;
    let count = 0;
    return renew(lock.lease, { ttlMs: request.ttlMs, maxHoldMs }, () => {
      count += 1;
      return this.#renewOnce(lock, `${request.hold}#renewal${count}`, request);
    });
  }

  /** A method, because V8 keeps a nested generator function and all that it captures long after its use. */
  *#renewOnce(lock: HeldLock, call: CallId, { hold, ttlMs }: RenewRequest): LabProcedure<ExtendOutcome> {
    const { calls, record } = this.#context;
    const same = { worker: this.#worker, call, hold };
    record({ kind: "extend-invoked", worker: this.#worker, call, hold, ttlMs });
    const outcome = yield* calls.extend(lock.lease, ttlMs);
    const answer = this.takeExtension(outcome, lock);
    if (answer.kind === "extended") record(extendedEvent(answer, same));
    else record({ ...answer, ...same, kind: "extend-failed" });
    return outcome;
  }

  release({ lease, round: acquired, longestTtlMs }: HeldLock): LabProcedure<ReleaseOutcome> {
    return this.#context.calls.release({ lease, acquired, longestTtlMs });
  }

  takeRelease({ kind, round, wasLost }: ReleaseOutcome): Released {
    this.#lock = undefined;
    const isReported = wasLost === true && this.#context.calls.awaitsLoss;
    return { kind: "released", outcome: kind, votes: round.votes, ...(isReported && { wasLost }) };
  }
}

export type EndReason = EventOf<"belief-ended">["reason"];

export function endReasonOf({ ending }: Lease): EndReason {
  return ending === "transferred" ? "released" : (ending ?? "expired");
}
