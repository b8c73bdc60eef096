/** Variations that only a user's lock needs, because the lab cannot control its renewal or see its callers. */
import { at } from "../../../model/plan/builders.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { RandomStream } from "../../../model/random-stream.ts";
import { after, type Draft, HOLDER, type Pattern, pick, withPattern } from "./pattern.ts";

/** The holder is paused until its keys have expired, and a rival has come and gone. It then works on, and may renew. */
const resumedHolder: Pattern = ({ random, ttlMs }) => ({
  holder: { acquireCount: 1, waitMs: ttlMs, workMs: 3 * ttlMs },
  rival: { startWhen: after("acquire-granted", ttlMs), acquireCount: 1, waitMs: 100, workMs: 10 },
  faults: [
    {
      when: after("acquire-granted", random.below(60)),
      fault: { kind: "pause-worker", worker: HOLDER, forMs: ttlMs + 200 + random.below(200) },
    },
  ],
  keeps: "nothing",
});

/** The replies to an acquire arrive after its keys have expired and a rival has acquired. */
const overtakenAcquire: Pattern = ({ node, others, ttlMs }) => {
  const lateMs = ttlMs + 300;
  const link = { workers: [HOLDER], nodes: [node, ...others], direction: "reply" } as const;
  return {
    holder: { startWhen: at(1), acquireCount: 1 },
    rival: { startWhen: at(50), acquireCount: 1, waitMs: 2 * ttlMs },
    faults: [{ when: at(0), fault: { kind: "slow-link", ...link, latencyMs: lateMs, forMs: lateMs } }],
    keeps: "nothing",
  };
};

/** The holder uses the whole of a TTL that is no whole number of seconds, which a lock must not round down. */
const fractionalTtl: Pattern = () => ({
  holder: { acquireCount: 1, ttlMs: 1900, waitMs: 500, workMs: 1800 },
  rival: { startWhen: after("acquire-granted"), acquireCount: 1, waitMs: 2500 },
  faults: [],
  keeps: "nothing",
});

/** The holder cannot reach any node for longer than its lease. A lock that renews must report the loss by itself. */
const isolatedHolder: Pattern = ({ random, node, others }) => {
  const link = { workers: [HOLDER], nodes: [node, ...others], how: pick(random, "lose", "refuse") };
  return {
    holder: { acquireCount: 1, ttlMs: 1000, waitMs: 500, workMs: 2000 },
    rival: { startWhen: after("acquire-granted"), acquireCount: 1, waitMs: 2500 },
    faults: [{ when: after("acquire-granted", 20), fault: { kind: "cut-link", ...link, forMs: 1800 } }],
    keeps: "nothing",
  };
};

export const FOREIGN_PATTERNS = {
  "resumed-holder": resumedHolder,
  "overtaken-acquire": overtakenAcquire,
  "fractional-ttl": fractionalTtl,
  "isolated-holder": isolatedHolder,
} as const;

/** Each pattern rewrites one draft in sixteen. */
export function withForeignPattern(draft: Draft, seed: number, faultsMax: number): Draft {
  const pattern = [undefined, ...Object.values(FOREIGN_PATTERNS)][seed % 16];
  if (pattern === undefined) return draft;
  return withPattern(draft, { choose: () => pattern, faultsMax }, RandomStream.fromSeed(String(seed)));
}

/** Gives the first worker of every fourth schedule another caller, which uses the same lock object. */
export function withSecondCaller(plan: RunPlan, random: RandomStream): RunPlan {
  const [first, ...others] = plan.workers;
  if (first === undefined || random.below(4) > 0) return plan;
  const callers = [{ delayMs: random.below(pick(random, 1, 100)), resources: [first.resource] }];
  // In half of them, one caller releases after its lease, when the other has the lock.
  const { ttlMs } = first;
  const late = random.boolean() && { acquireCount: 1, waitMs: 4 * ttlMs, workMs: Math.round(1.4 * ttlMs) };
  return { ...plan, workers: [{ ...first, ...late, client: { callers } }, ...others] };
}

export const SECOND_RESOURCE = "invoices";

/** Lets the first worker's process lock another resource too, unless it has a second caller already. */
export function withSecondResource(plan: RunPlan, random: RandomStream): RunPlan {
  const [first, ...others] = plan.workers;
  if (first === undefined || first.client !== undefined) return plan;
  const callers = [{ delayMs: random.below(pick(random, 1, 100)), resources: [SECOND_RESOURCE] }];
  return { ...plan, workers: [{ ...first, client: { callers } }, ...others] };
}
