/** Decides where the runs of one test take place: its usual runs (workloads.ts), and the added ones (workload-search.ts). */
import { UnsupportedError, UsageError } from "../../model/errors.ts";
import { type Renewal, RENEWAL_TEXTS } from "../../model/locks/renewal.ts";
import { isRedis } from "../../model/system-name.ts";
import { durationText } from "../../model/time-text.ts";
import { bringsFaultsCloser } from "./fault-times.ts";
import { setsHold } from "./long-holds.ts";
import { planVariation, variationsOf } from "./more-workloads.ts";
import { type AddedRun, addedRun, confirmOnServers, type Found, searchWorkloads } from "./workload-search.ts";
import { type Runs, runWorkloads, type Workloads } from "./workloads.ts";

export interface TestRuns<Added = AddedRun> {
  readonly usual: Runs;
  readonly added: readonly Added[];
  readonly notes: readonly string[];
}

/** The test in the simulator, where the lab also measures whether the lock renews itself. */
export interface Simulation extends Workloads {
  readonly renewal: Renewal;
}

/** Three workers hold such a lease one after the other, which outlasts the timeout of a smoke test. */
const LONG_TTL_MS = 5_000;

export async function runSimulated(parts: Simulation): Promise<TestRuns<Found>> {
  const { renewal, lease } = parts;
  const usual = await runWorkloads(parts);
  const variations = lease.whyUntested === undefined ? variationsOf(parts, renewal === "reported") : [];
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
  if (!isRedis(parts.plan)) return { usual: await runWorkloads(parts), added: [], notes: [] };
  const simulated = await simulate()
    .then(async (place) => ({ place, ...(await runSimulated(place)) }))
    .catch((error: unknown) => {
      if (!(error instanceof UsageError || error instanceof UnsupportedError)) throw error;
    });
  if (simulated?.usual[0].events.some(({ kind }) => kind === "acquire-granted") !== true)
    return await runUnsimulated(parts);
  const { place, added, notes } = simulated;
  const ttlMs = Math.max(...place.plan.workers.map((worker) => worker.ttlMs));
  if (place.plan.faults.length === 0 && ttlMs >= LONG_TTL_MS && !setsHold(place.lease.options)) {
    const note = `The test has no faults and a TTL of ${durationText(ttlMs)}, so only its short holds ran on real servers. The lab simulated the holds that last a whole TTL.`;
    const short = await parts.run(parts.plan, { needsDose: false });
    return { usual: [short, ...simulated.usual.slice(1)], added, notes: [note, ...notes] };
  }
  const usual = await runWorkloads(parts);
  return {
    usual,
    added: parts.lease.whyUntested === undefined ? await confirmOnServers(added, parts, usual) : [],
    notes,
  };
}

async function runUnsimulated(parts: Workloads): Promise<TestRuns> {
  const plans = variationsOf(parts, false)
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
    notes: [
      `The lab cannot simulate this lock, so it did not search for the workload that these faults hurt most.${also}`,
    ],
  };
}
