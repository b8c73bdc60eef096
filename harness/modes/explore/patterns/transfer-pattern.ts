/** The pattern for a lock that is passed to another process through a queue that redelivers. */
import type { Fault } from "../../../model/faults/fault.ts";
import { at } from "../../../model/plan/builders.ts";
import { type ClientUsage, WORKER_DEFAULTS, type WorkerPlan } from "../../../model/workload/worker-plan.ts";
import { after, type Changes, type Context, cut, HOLDER, type Pattern, pick, RIVAL } from "./pattern.ts";

/** The holder transfers its lock, and two receivers get the string twice each: together, in turn or around its expiry. */
export const transfer: Pattern = (context) => {
  const { random, ttlMs } = context;
  const scripts = pick(random, undefined, undefined, undefined, undefined, "never", "denied");
  // Several resources need scripts.
  const shared: ClientUsage = scripts === undefined ? pick(random, {}, {}, { alsoLocks: ["stock"] }) : {};
  const delayMs = pick(random, 0, 0, random.below(100), ttlMs - random.below(ttlMs / 2), ttlMs + 50);
  const receiver = (receives: "resume" | "release"): Partial<WorkerPlan> => ({
    startWhen: after("release-invoked", delayMs + pick(random, 0, 0, random.below(5), random.below(200))),
    ttlMs: pick(random, ttlMs, Math.round(ttlMs / 2)),
    extendMs: 0,
    waitMs: pick(random, 0, 100),
    acquireCount: 3,
    grantsMax: 3,
    workMs: random.below(60),
    client: { ...shared, receives, transfers: random.below(4) === 0 },
  });
  const callers = [{ delayMs: 5, resources: [WORKER_DEFAULTS.resource] }];
  const usage: ClientUsage = pick(random, {}, {}, { call: "using" }, { callers });
  const second = { ...WORKER_DEFAULTS, id: "W9", ttlMs, startWhen: at(0) };
  return {
    ...(scripts !== undefined && { deployment: { scripts }, keeps: "nothing" }),
    holder: {
      acquireCount: 1,
      waitMs: 200,
      renews: random.boolean(),
      // The last choice ends at about the first renewal.
      workMs: pick(random, 0, random.below(ttlMs / 2), Math.round(ttlMs / 3) - random.below(20)),
      client: { ...shared, ...usage, transfers: true, observes: random.boolean() },
    },
    rival: receiver("resume"),
    added: [{ ...second, ...receiver(pick(random, "resume", "resume", "release")) }],
    faults: linkFaults(context),
  };
};

/** They split the receivers' votes, fail one resume halfway, or keep a re-seed of the holder in flight. */
function linkFaults({ random, node, others, ttlMs }: Context): Changes["faults"] {
  const nodes = [node, ...others.slice(0, random.below(others.length + 1))];
  const link = {
    workers: [pick(random, HOLDER, RIVAL, RIVAL)],
    nodes,
    forMs: 20 + random.below(ttlMs + 200),
  };
  const fault = pick<Fault>(
    random,
    {
      kind: "slow-link",
      ...link,
      direction: pick(random, "request", "reply"),
      latencyMs: 1 + random.below(150),
    },
    { kind: "cut-link", ...link, how: pick(random, "lose", "refuse") },
  );
  const when = after(pick(random, "acquire-granted", "release-invoked"));
  return [
    ...(random.below(4) === 0 ? cut([node], { forMs: 20 }) : []),
    ...(random.below(4) === 0 ? [] : [{ when, fault }]),
  ];
}
