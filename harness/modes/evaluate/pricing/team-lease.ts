/**
 * Applies the team's TTL and hold time to the trials. The HTML report bundles this file.
 *
 * For example, the shipped trials have a TTL of 2 s, and a killed holder blocks the others for 2 s. A team with a TTL of
 * 60 s would wait 58 s longer. This file has the effects that follow from the design in that way. All other figures
 * stay as they were measured, and the answer says so.
 */
import { type Candidate, restartedCount } from "../candidates.ts";
import { riskyFaults, type Stop, type Tried } from "./cell.ts";
import type { Parameters } from "../evaluation.ts";
import { type FaultName, hitsHolder } from "../fault-list.ts";
import { duration } from "../answer/phrases.ts";

/** The restart guard waits for the coordinator's default maximum TTL, unless the team's TTL is longer. */
const GUARD_WAIT_MIN_MS = 30_000;

export function teamLease(parameters: Parameters): Pick<Parameters, "ttlMs" | "holdMs"> {
  return parameters.pricedFor ?? parameters;
}

/** The stop that the team would see, without any wait for a repair. */
export function teamStopMs(
  candidate: Candidate,
  { fault, stoppedMs }: Pick<Stop, "stoppedMs"> & { readonly fault: FaultName },
  parameters: Parameters,
): number {
  if (stoppedMs === 0 || parameters.pricedFor === undefined) return stoppedMs;
  const addedMs =
    waitMs(candidate, fault, parameters.pricedFor.ttlMs) - waitMs(candidate, fault, parameters.ttlMs);
  return Math.max(0, stoppedMs + addedMs);
}

/** The part of a stop that the TTL decides. */
function waitMs(candidate: Candidate, fault: FaultName, ttlMs: number): number {
  // The holder cannot release its lock, so the others wait until it expires.
  if (hitsHolder(fault) || fault === "minority-partition") return ttlMs;
  const needsRestartedServer = restartedCount(candidate, fault) > candidate.servers - candidate.copies;
  if (!needsRestartedServer) return 0;
  if (candidate.settings.restartGuard === true) return Math.max(GUARD_WAIT_MIN_MS, ttlMs);
  return fault === "empty-restart" && candidate.delaysEmptyRestart === true ? ttlMs : 0;
}

/**
 * The lab promotes a replica at once, while the holder's lease is still valid. If neither the replica nor the crashed
 * primary serves clients before that lease has ended, the lost key harms nobody. A planned failover has no such gap.
 */
export function failsOverAfterLease(
  { isManaged }: Pick<Candidate, "isManaged">,
  parameters: Parameters,
): boolean {
  const { failoverMs = 0, repairMs = 0 } = parameters;
  return isManaged === true && Math.min(failoverMs, repairMs) > teamLease(parameters).ttlMs;
}

/** The lab keeps a crashed server down until the lease has ended. If the team's returns sooner, it restarts empty. */
export function restartsWithinLease(result: Candidate & Tried, parameters: Parameters): boolean {
  const { repairMs = Infinity } = parameters;
  const isQuick = repairMs <= teamLease(parameters).ttlMs;
  return isQuick && result.design === "independent" && riskyFaults(result).includes("empty-restart");
}

/** Empty if the trials ran with the team's TTL and hold time. */
export function untriedLeaseText({ pricedFor, ttlMs, holdMs }: Parameters): readonly string[] {
  if (pricedFor === undefined) return [];
  return [
    `Second holders and waits for a lease or guard are calculated for your TTL of ${duration(pricedFor.ttlMs)} and hold of ${duration(pricedFor.holdMs)}. Other stops were measured with ${duration(ttlMs)} and ${duration(holdMs)}. For new trials, replace --from with --backend local.`,
  ];
}
