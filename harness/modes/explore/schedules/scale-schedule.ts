/** Adapts a schedule to a lock that gives leases of one length, whatever TTL it is asked for. */
import { planFromJson } from "../../../model/plan/plan-from-json.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";

/** Times up to this one aim at a round trip, which takes no longer under a long lease. */
const ROUND_TRIPS_MS = 10;
const TTL_FIELDS = new Set(["ttlMs", "extendMs"]);

/** Adds what was measured about the lock to a schedule. */
export function fittedToLock(
  plan: RunPlan,
  { leaseMs, keyOutlivesLease }: { readonly leaseMs?: number; readonly keyOutlivesLease?: true },
): RunPlan {
  return scaledToLease(
    keyOutlivesLease ? { ...plan, settings: { ...plan.settings, keyOutlivesLease } } : plan,
    leaseMs,
  );
}

/** Every TTL becomes `leaseMs`, and the other times keep their proportion to it. */
function scaledToLease(plan: RunPlan, leaseMs: number | undefined): RunPlan {
  if (leaseMs === undefined) return plan;
  const factor = leaseMs / plan.settings.ttlMs;
  const scaled = JSON.stringify(plan, (field, value: unknown) => {
    if (typeof value !== "number" || !field.endsWith("Ms") || value === 0) return value;
    if (TTL_FIELDS.has(field)) return leaseMs;
    if (field === "restartAfterMs") return value;
    // The lock has as long as ever to answer, to reconnect and to recover.
    const keepsLength = factor < 1 && ["nodeTimeoutMs", "waitMs", "limitMs"].includes(field);
    return keepsLength || Math.abs(value) <= ROUND_TRIPS_MS ? value : Math.ceil(value * factor);
  });
  return planFromJson(JSON.parse(scaled), "The scaled schedule");
}
