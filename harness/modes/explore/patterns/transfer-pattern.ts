/**
 * The pattern for a lock that is passed to another process through a queue that redelivers.
 *
 * A choice that `pick` gets twice is twice as likely. Reordering the random draws changes the schedule of a seed.
 */
import type { Fault } from "../../../model/faults/fault.ts";
import { at } from "../../../model/plan/builders.ts";
import { type ClientUsage, WORKER_DEFAULTS, type WorkerPlan } from "../../../model/workload/worker-plan.ts";
import { after, type Changes, type Context, cut, HOLDER, type Pattern, pick, RIVAL } from "./pattern.ts";

/** What the two receivers have in common. */
interface Delivery {
  /** Makes the receivers lock the same resources as the holder. */
  readonly shared: ClientUsage;
  /** The time from the transfer until a receiver can start. */
  readonly delayMs: number;
}

/** The holder transfers its lock, and two receivers get the string twice each: together, in turn or around its expiry. */
export const transfer: Pattern = (context) => {
  const { random } = context;
  const scripts = pick(random, undefined, undefined, undefined, undefined, "never", "denied");
  const hasScripts = scripts === undefined;
  // Several resources need scripts.
  const shared: ClientUsage = hasScripts ? pick(random, {}, {}, { alsoLocks: ["stock"] }) : {};
  const delivery = { shared, delayMs: deliveryDelayMs(context) };
  const changes: Changes = {
    holder: transferringHolder(context, shared),
    rival: receiver(context, delivery, "resume"),
    added: [secondReceiver(context, delivery)],
    faults: linkFaults(context),
  };
  return hasScripts ? changes : { deployment: { scripts }, keeps: "nothing", ...changes };
};

function deliveryDelayMs({ random, ttlMs }: Context): number {
  const soonMs = random.below(100);
  const lateInLeaseMs = ttlMs - random.below(ttlMs / 2);
  const afterExpiryMs = ttlMs + 50;
  return pick(random, 0, 0, soonMs, lateInLeaseMs, afterExpiryMs);
}

function transferringHolder(context: Context, shared: ClientUsage): Partial<WorkerPlan> {
  const { random } = context;
  const secondCaller = { delayMs: 5, resources: [WORKER_DEFAULTS.resource] };
  const usage: ClientUsage = pick(random, {}, {}, { call: "using" }, { callers: [secondCaller] });
  return {
    acquireCount: 1,
    waitMs: 200,
    renews: random.boolean(),
    workMs: holderWorkMs(context),
    client: { ...shared, ...usage, transfers: true, observes: random.boolean() },
  };
}

function holderWorkMs({ random, ttlMs }: Context): number {
  const earlyInLeaseMs = random.below(ttlMs / 2);
  const nearFirstRenewalMs = Math.round(ttlMs / 3) - random.below(20);
  return pick(random, 0, earlyInLeaseMs, nearFirstRenewalMs);
}

function receiver(
  { random, ttlMs }: Context,
  { shared, delayMs }: Delivery,
  receives: "resume" | "release",
): Partial<WorkerPlan> {
  const jitterMs = pick(random, 0, 0, random.below(5), random.below(200));
  return {
    // The history records a transfer as a release.
    startWhen: after("release-invoked", delayMs + jitterMs),
    ttlMs: pick(random, ttlMs, Math.round(ttlMs / 2)),
    extendMs: 0,
    waitMs: pick(random, 0, 100),
    acquireCount: 3,
    grantsMax: 3,
    workMs: random.below(60),
    client: { ...shared, receives, transfers: random.below(4) === 0 },
  };
}

function secondReceiver(context: Context, delivery: Delivery): WorkerPlan {
  const defaults = { ...WORKER_DEFAULTS, id: "W9", ttlMs: context.ttlMs, startWhen: at(0) };
  const receives = pick(context.random, "resume", "resume", "release");
  return { ...defaults, ...receiver(context, delivery, receives) };
}

/** These faults split the receivers' votes, fail one resume halfway, or keep a re-seed of the holder in flight. */
function linkFaults(context: Context): Changes["faults"] {
  const { random, node } = context;
  const fault = slowOrCutLink(context);
  const when = after(pick(random, "acquire-granted", "release-invoked"));
  const atStart = random.below(4) === 0 ? cut([node], { forMs: 20 }) : [];
  const hasLaterFault = random.below(4) !== 0;
  return hasLaterFault ? [...atStart, { when, fault }] : atStart;
}

function slowOrCutLink({ random, node, others, ttlMs }: Context): Fault {
  const otherCount = random.below(others.length + 1);
  const link = {
    workers: [pick(random, HOLDER, RIVAL, RIVAL)],
    nodes: [node, ...others.slice(0, otherCount)],
    forMs: 20 + random.below(ttlMs + 200),
  };
  const slowLink: Fault = {
    kind: "slow-link",
    ...link,
    direction: pick(random, "request", "reply"),
    latencyMs: 1 + random.below(150),
  };
  const cutLink: Fault = { kind: "cut-link", ...link, how: pick(random, "lose", "refuse") };
  return pick<Fault>(random, slowLink, cutLink);
}
