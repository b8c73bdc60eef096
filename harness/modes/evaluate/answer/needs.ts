/** The checklist of a plan: its conditions, each with a remedy. The HTML report bundles this file. */
import { lowerFirst } from "../../../model/letter-case.ts";
import { FOLLOWS_FAILOVERS, MAY_LOSE, NEEDS, PROVIDER, RENEWS, STEADY_CLOCKS } from "../conditions.ts";
import type { Parameters } from "../evaluation.ts";
import { type Column, compare, type Comparison, costOf } from "../pricing/comparison.ts";
import { survivedFailoverMs } from "../pricing/costs.ts";
import { assumesFailover, endsSession } from "../pricing/team-faults.ts";
import { needsRenewal, teamLease } from "../pricing/team-lease.ts";
import { keepsServers } from "./advice.ts";
import { capital, duration } from "./phrases.ts";

export interface PlanNeed {
  readonly need: string;
  /** What a team does that lacks it. */
  readonly ifNot: string;
}

export const CHECKLIST = "The plan needs:";

export const needText = ({ need, ifNot }: PlanNeed): string => `${need}. If not, ${lowerFirst(ifNot)}.`;

export function needsOf(comparison: Comparison): readonly PlanNeed[] {
  const { choice, parameters } = comparison;
  if (choice === undefined) return [];
  const needOf = (condition: string): PlanNeed => {
    const [need = capital(condition), ifNot = ""] = NEEDS[condition] ?? [];
    return { need, ifNot };
  };
  return [...failoverNeeds(choice, comparison), ...conditionsOf(choice, parameters).map(needOf)];
}

/**
 * A replica is safe if a short job's lock expires before the failover ends, or if a long job's lock outlasts the
 * failover. The damage jumps at that point, so this compares again with a failover just across it.
 */
function failoverNeeds(choice: Column, { options, forCase, parameters }: Comparison): readonly PlanNeed[] {
  if (choice.design !== "primary-replica") return [];
  const { ttlMs } = teamLease(parameters);
  const isLong = needsRenewal(parameters);
  const limitMs = isLong ? Math.max(0, survivedFailoverMs(ttlMs)) : ttlMs;
  const acrossMs = isLong ? limitMs + 1000 : limitMs;
  const changed = assumesFailover(choice, parameters)
    ? { sentinelFailoverMs: acrossMs }
    : { failoverMs: acrossMs };
  const across = compare(options, forCase, { ...parameters, ...changed });
  const same = across.options.find(({ name }) => name === choice.name) ?? choice;
  const damageOf = (lock: Column): number => costOf(lock, "costPerIncident", parameters);
  if (!(damageOf(same) > damageOf(choice))) return [];
  const need = isLong ? `Failovers end within ${duration(limitMs)}` : "Failovers outlast the TTL";
  return [{ need, ifNot: "Give their real time, and ask again" }];
}

/** A team that runs managed Redis has a provider already. One whose clocks jump must accept what that does. */
function conditionsOf(lock: Column, parameters: Parameters): readonly string[] {
  const doClocksJump = (parameters.faultsPerYear?.["clock-jump"] ?? 0) > 0;
  const conditions = lock.conditions
    .filter((own) => own !== PROVIDER || !keepsServers(lock, parameters))
    .map((own) => (own === STEADY_CLOCKS && doClocksJump ? MAY_LOSE : own));
  // Without the renewal, every run of a long job can overlap with the next.
  const renewal = needsRenewal(parameters) ? [RENEWS] : [];
  const failover = endsSession(lock, "server-killed", parameters) ? [FOLLOWS_FAILOVERS] : [];
  return [...new Set([...renewal, ...failover, ...conditions])];
}
