/** Decides where the runs of one test take place: its usual runs (workloads.ts), and the added ones (workload-search.ts). */
import { ignoreUnsupported } from "../../model/errors.ts";
import { isForeignLock } from "../../model/locks/libraries.ts";
import { type Renewal, RENEWAL_TEXTS } from "../../model/locks/renewal.ts";
import { isRedis } from "../../model/system-name.ts";
import { durationText } from "../../model/time-text.ts";
import { bringsFaultsCloser } from "./fault-times.ts";
import { hasOwnHold, setsHold } from "./long-holds.ts";
import { variationsOf } from "./workload-variations.ts";
import { workloadsOf } from "./plan-lab.ts";
import { planVariation } from "./plan-variation.ts";
import { type AddedRun, addedRun, confirmOnServers, type Found, searchWorkloads } from "./workload-search.ts";
import { isCaseOfProperty, longRuns, runCase, type Runs, runWorkloads, type Workloads } from "./workloads.ts";

export interface TestRuns<Added = AddedRun> {
  readonly usual: Runs;
  readonly added: readonly Added[];
  readonly notes: readonly string[];
}

/** The test in the simulator, where the lab also follows a lock that renews itself. */
export interface Simulation extends Workloads {
  readonly renewal: Renewal;
}

/**
 * From this TTL on, a test without faults simulates its long holds. Three real leases in a row would outlast its
 * timeout.
 */
const LONG_TTL_MS = 5_000;

export const runSimulated = async (parts: Simulation): Promise<TestRuns> =>
  await withSearch(await runWorkloads(parts), parts);

async function withSearch(usual: Runs, parts: Simulation): Promise<TestRuns<Found>> {
  const { renewal, lease } = parts;
  const renews = renewal === "reported" && ![...workloadsOf(lease.options).values()].every(hasOwnHold);
  const variations =
    lease.whyUntested === undefined ? variationsOf(parts, renews, (usual[1] ?? usual[0]).events) : [];
  const { found, triedCount } = await searchWorkloads(variations, parts, usual);
  const notes = [
    ...(renewal === "silent"
      ? [
          `${RENEWAL_TEXTS.silent} A holder that is cut off therefore works on beside the next one. toHoldMutualExclusion does not fail for that.`,
        ]
      : []),
    ...(renewal === "hidden" ? [RENEWAL_TEXTS.hidden] : []),
    ...(triedCount < variations.length
      ? [
          `The lab tried ${triedCount} of ${variations.length} further workloads. To have all tried, put fewer faults into one test.`,
        ]
      : []),
  ];
  return { usual, added: found, notes };
}

/** @param simulate prepares the same test in the simulator. It rejects if the lock cannot run there. */
export async function runOnServers(parts: Workloads, simulate: () => Promise<Simulation>): Promise<TestRuns> {
  const { plan, lease } = parts;
  const setsWholeWorkload = [...workloadsOf(lease.options).values()].every(
    (own) => hasOwnHold(own) && own.startWhen !== undefined,
  );
  if (!isRedis(plan) || setsWholeWorkload) return { usual: await runWorkloads(parts), added: [], notes: [] };
  const simulation = await simulate().catch(ignoreUnsupported);
  // A lock that needs the user's data may load in the simulator, and then never acquire.
  if (simulation === undefined || (isForeignLock(plan.strategy) && simulation.lease.acquireMs === 0))
    return await runUnsimulated(parts);
  const ttlMs = Math.max(...simulation.plan.workers.map((worker) => worker.ttlMs));
  const isSmokeTest = plan.faults.length === 0 && ttlMs >= LONG_TTL_MS && !setsHold(lease.options);
  const simulatesLongRuns = isSmokeTest && simulation.lease.whyUntested === undefined;
  const long = simulatesLongRuns ? await longRuns(simulation).catch(ignoreUnsupported) : undefined;
  const usual: Runs = long
    ? [await parts.run(plan, { needsTimelyFaults: false }), ...long]
    : await (isCaseOfProperty(parts) ? runCase(parts) : runWorkloads(parts));
  const { added = [], notes = [UNSIMULATED] } =
    (await withSearch(usual, simulation).catch(ignoreUnsupported)) ?? {};
  if (!long)
    return {
      usual,
      added: lease.whyUntested === undefined ? await confirmOnServers(added, parts, usual) : [],
      notes,
    };
  const note = `The test has no faults and a TTL of ${durationText(ttlMs)}, so only its short holds ran on real servers. The lab simulated the holds that last a whole TTL.`;
  return { usual, added, notes: [note, ...notes] };
}

const UNSIMULATED =
  "The lab cannot simulate this lock, so it did not search for the workload that these faults hurt most, and held no lease beyond its first TTL.";

async function runUnsimulated(parts: Workloads): Promise<TestRuns> {
  const plans = variationsOf(parts, false, [])
    .filter(({ voters }) => voters !== undefined && parts.lease.whyUntested === undefined)
    .slice(0, 1)
    .map((variation) => planVariation(variation, parts))
    .filter((plan) => parts.backend.whyNot(plan) === undefined);
  const running = [runWorkloads(parts), Promise.all(plans.map((plan) => addedRun(plan, parts)))] as const;
  // If one run fails, the others must still stop their servers before the test goes on.
  await Promise.allSettled(running);
  const [usual, added] = await Promise.all(running);
  const also = plans.length === 0 ? "" : " It added one run in which two workers split the vote.";
  return {
    usual,
    added: added.filter(
      ({ run, checkers }) => checkers.length > 0 && !bringsFaultsCloser(run, usual, parts.plan),
    ),
    notes: [UNSIMULATED + also],
  };
}
