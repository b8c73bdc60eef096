/**
 * A planned failover behind Sentinel, as for an upgrade. Nothing crashes, so the old primary keeps its clients and
 * accepts their writes until it is made a replica. Meanwhile a client that connects anew is sent to the new primary.
 * Each primary can then grant the same lock.
 */
import { timeText } from "../../../model/time-text.ts";
import type { LiveCluster } from "../../../execution/backends/real/live/live-cluster.ts";
import type { AimParts, Target } from "./aim.ts";
import type { Injections } from "./injections.ts";
import type { ChaosSettings } from "../options.ts";
import type { Progress } from "../progress.ts";

interface FailoverParts extends Pick<AimParts, "instances"> {
  readonly cluster: Pick<LiveCluster, "plan" | "instances">;
  readonly injections: Injections;
  readonly settings: ChaosSettings;
  readonly progress: Progress;
}

/** Sentinels with default settings need about ten seconds. Half of that is enough for most clients to reconnect. */
const TWO_PRIMARIES_MS = 5000;

/** Always hits, because it endangers every lease that begins during it. */
export async function failOverAsPlanned(parts: FailoverParts, { worker }: Target): Promise<true> {
  const { cluster, injections, instances, settings, progress } = parts;
  const { nodes } = cluster.plan;
  const forMs = settings.faultDuration ?? TWO_PRIMARIES_MS;
  const workers = cluster.instances.filter((id) => id !== worker).slice(0, 1);
  const failovers = nodes.map((node) => ({ kind: "fail-over", node, forMs }) as const);
  await injections.during("failover", failovers, async () => {
    progress.say(
      `Starting a planned failover of ${nodes.join()}. The old primary accepts writes for ${timeText(forMs)} more, and ${workers.join()} must reconnect.`,
    );
    // Some clients ask the Sentinels only when they connect. If none reconnected, all would stay on the old primary.
    await injections.during("failover", [{ kind: "reset-link", workers, nodes }], () => Promise.resolve());
    await instances.until(forMs);
  });
  return true;
}
