/** A strategy is a client built from the coordinator's procedures, with changed rules or intercepted effects. */
import {
  acquireQueued,
  type AcquireOutcome,
  type AcquireRequest,
  type Lease,
  extend,
  type ExtendOutcome,
  type Held,
  type Procedure,
  release,
  releaseQueued,
  type ReleaseOutcome,
  type Round,
  type Rules,
  Waiters,
} from "../../../../src/internal.ts";
import type { Client } from "../../../model/locks/client.ts";
import type { LabProcedure } from "./lab-effect.ts";

/** One call into the coordinator. */
export interface CoordinatorCall<Outcome> {
  readonly rules: Rules;
  /** The shipped procedure of the call, under these rules. */
  readonly shipped: (rules: Rules) => Procedure<Outcome>;
  /** How many nodes the worker has a connection to. */
  readonly visibleCount: number;
  readonly memory: StrategyMemory;
}

export interface ReleaseCall extends CoordinatorCall<ReleaseOutcome> {
  readonly held: Held;
  /** Releases the call's lock, or `held` if given. */
  readonly shipped: (rules: Rules, held?: Held) => Procedure<ReleaseOutcome>;
}

/** State that a strategy keeps between calls. */
export interface StrategyMemory {
  /** The round of the attempt that was made last. */
  latestRound: Round | undefined;
}

export interface Strategy extends Client {
  /** The clock that deadlines are read on; default `monotonic`. */
  readonly clock?: "wall";
  /** Renewal ignores `maxHoldMs`. */
  readonly renewsForEver?: true;
  /** A release finds out whether the lock was lost, as that of `using` does. */
  readonly awaitsLoss?: true;
  /** The rules of all calls. */
  readonly rules?: (rules: Rules) => Rules;
  readonly acquire?: (
    call: CoordinatorCall<AcquireOutcome> & { readonly request: AcquireRequest },
  ) => LabProcedure<AcquireOutcome>;
  readonly extend?: (
    call: CoordinatorCall<ExtendOutcome> & { readonly lease: Lease; readonly ttlMs: number },
  ) => LabProcedure<ExtendOutcome>;
  readonly release?: (call: ReleaseCall) => LabProcedure<ReleaseOutcome>;
}

export interface StrategyCalls {
  readonly rules: Rules;
  readonly acquire: (request: AcquireRequest) => LabProcedure<AcquireOutcome>;
  readonly extend: (lease: Lease, ttlMs: number) => LabProcedure<ExtendOutcome>;
  readonly release: (held: Held) => LabProcedure<ReleaseOutcome>;
  readonly renewsForEver: boolean;
  readonly awaitsLoss: boolean;
  readonly isHolding: (nowMs: number) => boolean;
}

/** @param visibleCount how many nodes the worker has a connection to at the moment. */
export function callsOf(strategy: Strategy, given: Rules, visibleCount: () => number): StrategyCalls {
  const rules = strategy.rules?.(given) ?? given;
  const memory: StrategyMemory = { latestRound: undefined };
  const waiters = new Waiters();
  const call = <Outcome>(shipped: CoordinatorCall<Outcome>["shipped"]): CoordinatorCall<Outcome> => ({
    rules,
    shipped,
    visibleCount: visibleCount(),
    memory,
  });
  return {
    rules,
    acquire: (request) => {
      const shipped = (own: Rules) => acquireQueued(request, own, waiters);
      return strategy.acquire?.({ ...call(shipped), request }) ?? shipped(rules);
    },
    extend: (lease, ttlMs) => {
      const shipped = (own: Rules) => extend(lease, { ttlMs }, own);
      return strategy.extend?.({ ...call(shipped), lease, ttlMs }) ?? shipped(rules);
    },
    release: (asked) => {
      const held = strategy.awaitsLoss === true ? { ...asked, awaitsLoss: true } : asked;
      const shipped = (own: Rules, as = held) => releaseOf(as, waiters, own);
      return strategy.release?.({ ...call(shipped), shipped, held }) ?? shipped(rules);
    },
    renewsForEver: strategy.renewsForEver ?? false,
    awaitsLoss: strategy.awaitsLoss ?? false,
    isHolding: (nowMs) => waiters.hasHolder(nowMs),
  };
}

/** An expired lock may have left the queue. */
function releaseOf(held: Held, waiters: Waiters, rules: Rules): Procedure<ReleaseOutcome> {
  const ticket = waiters.holderOf(held.lease);
  return ticket === undefined ? release(held, rules) : releaseQueued(held, { ticket, waiters }, rules);
}
