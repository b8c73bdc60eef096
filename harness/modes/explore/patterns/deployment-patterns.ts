/**
 * What ordinary deployments have. Each part is drawn by itself: what happens to a server, what kind of client the rival
 * is, and what an operator did before. The envelope then drops what no client can withstand. Read contest.ts first.
 */
import { BRIEF_DENIAL, SEEN_JUMP_MIN_MS } from "../../../model/faults/clock-gains.ts";
import type { Fault } from "../../../model/faults/fault.ts";
import { at } from "../../../model/plan/builders.ts";
import { WORKER_DEFAULTS } from "../../../model/workload/worker-plan.ts";
import { afterGrant, anyLoss, contest, LONG_TTL_MS, ONE_LOCK, outsideQuorum, vary } from "./contest.ts";
import { type Changes, type Context, cut, HOLDER, type Pattern, pick, RIVAL } from "./pattern.ts";

/** The default `maxslewrate` of chrony. */
const CHRONY_RATE = 1.083;
const STEP_MAX_MS = 400;
const FAR_MS = 20 * LONG_TTL_MS;
const LATE = { client: { startUp: "late" } } as const;

/** W1 holds a bare quorum, and one of its servers has a fault. */
export const ordinaryContest: Pattern = (context) => {
  const { random } = context;
  const [first, ...others] = pick(random, emptied, gains, gains, evicts)(context);
  const base = contest(context, first);
  const [loss, ...cuts] = base.faults;
  const when = loss?.when ?? afterGrant();
  const hitsHolder = vary(base, {
    settings: { driftFactor: 0.01 },
    // Short work ends within the lease, so that the release meets the fault.
    holder: { workMs: pick(random, LONG_TTL_MS, LONG_TTL_MS / 2) },
    rival: { ttlMs: pick(random, ONE_LOCK.ttlMs, LONG_TTL_MS), acquireCount: pick(random, 1, 3) },
    faults: [{ when, fault: first }, ...others.map((fault) => ({ when, fault })), ...cuts],
  });
  const withCuts = random.below(3) === 0 ? withHealedCuts(hitsHolder, context) : hitsHolder;
  const withRival = pick(random, asIs, asIs, isNew, sharesHost, wasFrozen)(withCuts, context);
  return pick(random, asIs, asIs, afterIdling, afterDenial)(withRival, context);
};

/** Nobody holds the lock. The clocks step, slew or merely differ, and clients come and go. */
export const ordinaryClocks: Pattern = (context) => {
  const { random, node, others } = context;
  const isBefore = random.boolean();
  const when = at(isBefore ? 0 : 100 + random.below(LONG_TTL_MS));
  const job = {
    ...ONE_LOCK,
    ttlMs: LONG_TTL_MS,
    waitMs: pick(random, 0, LONG_TTL_MS / 2),
    ...(isBefore && LATE),
  };
  const faults = pick(random, [node], [node, ...others]).map((one) => ({
    when,
    fault: smallGain(one, context),
  }));
  const down = others.slice(0, outsideQuorum(context).length).slice(0, random.below(3));
  return {
    settings: { restartGuard: true, replicaCount: 0, driftFactor: 0.01, ttlMs: LONG_TTL_MS },
    holder: { ...job, startWhen: at(1 + random.below(2 * LONG_TTL_MS)), acquireCount: 3, grantsMax: 0 },
    rival: { ...job, startWhen: at(1 + random.below(3 * LONG_TTL_MS)) },
    faults: [...faults, ...cut(down, { workers: [HOLDER, RIVAL], forMs: 4 * LONG_TTL_MS })],
    keeps: "nothing",
  };
};

type Faults = readonly [Fault, ...Fault[]];
type Variation = (base: Changes, context: Context) => Changes;

function emptied(context: Context): Faults {
  return [anyLoss(context)];
}

function gains(context: Context): Faults {
  const { random, node } = context;
  return [pick(random, smallGain(node, context), { kind: "jump-clock", node, byMs: FAR_MS })];
}

function smallGain(node: string, { random }: Context): Fault {
  const step: Fault = { kind: "jump-clock", node, byMs: SEEN_JUMP_MIN_MS + random.below(STEP_MAX_MS) };
  return pick<Fault>(random, step, step, {
    kind: "skew-clock",
    node,
    rate: CHRONY_RATE,
    forMs: 2 * LONG_TTL_MS,
  });
}

/** An operator may turn eviction on just then. */
function evicts({ random, node }: Context): Faults {
  const eviction: Fault = { kind: "evict-key", node, resource: WORKER_DEFAULTS.resource };
  return random.boolean() ? [eviction] : [{ kind: "configure-node", node, to: "evict" }, eviction];
}

const asIs: Variation = (base) => base;

/** The holder reaches all nodes again before its release. */
const withHealedCuts: Variation = (base, context) => {
  const faults = base.faults.filter(({ fault }) => fault.kind !== "cut-link");
  return vary(base, { faults: [...faults, ...cut(outsideQuorum(context), { forMs: 100 })] });
};

const isNew: Variation = (base) => vary(base, { rival: LATE });

/** The rival runs on the server's host, and so shares its wall clock. */
const sharesHost: Variation = (base) => {
  const shared = base.faults.flatMap(({ when, fault }): Changes["faults"] =>
    fault.kind === "jump-clock"
      ? [{ when, fault: { kind: "jump-worker-clock", worker: RIVAL, byMs: fault.byMs } }]
      : [],
  );
  return vary(base, { faults: [...base.faults, ...shared] });
};

/** The rival's machine is frozen between two calls, as that of a serverless function is. */
const wasFrozen: Variation = (base, { random }) => {
  const fault: Fault = { kind: "suspend-worker", worker: RIVAL, forMs: 100 + random.below(LONG_TTL_MS) };
  // The first fault of a pattern gets the id "f1".
  return vary(base, {
    rival: { startWhen: { kind: "after", event: { kind: "fault-healed", fault: "f1" } } },
    faults: [{ when: at(0), fault }, ...base.faults],
  });
};

/** The clients have been idle for several maximum TTLs, so none of them is new. */
const afterIdling: Variation = (base, { random }) =>
  vary(base, { holder: { startWhen: at(2 * LONG_TTL_MS + random.below(LONG_TTL_MS)) } });

/** The server's ACL denied `TIME` for a moment, long ago. */
const afterDenial: Variation = (base, { node }) => {
  const { forMs, recoveryMs } = BRIEF_DENIAL;
  return vary(base, {
    holder: { startWhen: at(forMs + recoveryMs + 1) },
    faults: [
      ...base.faults,
      { when: at(0), fault: { kind: "configure-node", node, to: "deny-time", forMs } },
    ],
  });
};
