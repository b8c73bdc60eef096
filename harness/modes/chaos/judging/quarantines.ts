/** Explains a run in which nobody locks because our coordinator's restart guard keeps the nodes from voting. */
import { listText } from "../../../model/list-text.ts";
import { timeText } from "../../../model/time-text.ts";
import { QUARANTINE_KEY } from "../../../evidence/keys/guard-silences.ts";
import { majorityOf } from "../../../model/plan/lab-settings.ts";
import type { TimedEvent } from "../watching/leases.ts";

/** Says so if quarantines have left too few nodes for a lock at some time since `sinceMs`. */
export function quarantineText(
  keyEvents: readonly TimedEvent[],
  { nodeCount, sinceMs }: { readonly nodeCount: number; readonly sinceMs: number },
): string | undefined {
  const latest = new Map<string, { readonly atMs: number; readonly forMs: number }>();
  for (const event of keyEvents)
    if ("resource" in event && "node" in event && event.resource === QUARANTINE_KEY)
      latest.set(event.node, {
        atMs: event.atMs,
        forMs: "expiresInMs" in event ? (event.expiresInMs ?? 0) : 0,
      });
  const silent = [...latest].filter(([, { atMs, forMs }]) => forMs > 0 && atMs + forMs > sinceMs);
  if (nodeCount - silent.length >= majorityOf(nodeCount)) return undefined;
  const length = timeText(Math.max(...silent.map(([, { forMs }]) => forMs)));
  return `The restart guard put ${listText(silent.map(([node]) => node).sort())} in quarantine for ${length}, so no instance could lock. The lab does not shorten a quarantine. Lower restartGuard.maxTtlMs for the test, or raise --timeout well above ${length}.`;
}
