/**
 * Tests whether an instance works without the lock when it cannot reach the nodes.
 *
 * An ordinary partition shows that by itself, because it outlasts the holder's lease. With early expiry it does not.
 * By the holder's own clock the lease goes on, so the holder may begin further sections under it. The lab therefore also
 * cuts off a *bystander*: an instance that has released its last lease, and so has no right to enter.
 */
import { timeText } from "../../../model/time-text.ts";
import type { FaultOf } from "../../../model/faults/fault.ts";
import type { AimParts } from "./aim.ts";
import type { Injections } from "./injections.ts";
import { MARGIN_MS } from "./pace.ts";
import type { Progress } from "../progress.ts";

interface BystanderParts extends AimParts {
  readonly ids: readonly string[];
  readonly injections: Injections;
  readonly progress: Progress;
}

const TRIES_MAX = 10;

/** Resolves to false if no instance was without a lease when the partition began. */
export async function cutOffBystander(
  { ids, instances, targets, injections, progress }: BystanderParts,
  { nodes, forMs }: Pick<FaultOf<"cut-link">, "nodes"> & { readonly forMs: number },
): Promise<boolean> {
  const isBystander = (id: string): boolean =>
    instances.isRunning(id) &&
    !instances.openSections().some(({ worker }) => worker === id) &&
    (targets.recent().findLast(({ worker }) => worker === id)?.releasedMs ?? 0) < Infinity;
  for (let count = 0; count < TRIES_MAX; count++) {
    const worker = await instances.until(forMs, () => ids.find(isBystander));
    if (worker === undefined) break;
    const cut = { kind: "cut-link", how: "lose", workers: [worker], nodes, forMs } as const;
    const hasHit = await injections.during("partition", [cut], async () => {
      // It may have acquired just before the partition came into force.
      await instances.until(Math.min(forMs, MARGIN_MS));
      const latest = targets.recent().findLast((lease) => lease.worker === worker);
      if (latest?.releasedMs === Infinity) return false;
      progress.say(
        `Cutting ${worker} off from ${nodes.join(", ")} for ${timeText(forMs)}, while it has no lock.`,
      );
      await instances.until(forMs - MARGIN_MS);
      return true;
    });
    if (hasHit) return true;
  }
  return false;
}
