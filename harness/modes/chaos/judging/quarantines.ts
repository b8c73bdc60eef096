/** Explains a wait or a run in which nobody locks because our coordinator's restart guard keeps the nodes from voting. */
import { listText } from "../../../model/list-text.ts";
import { timeText } from "../../../model/time-text.ts";
import { QUARANTINE_KEY } from "../../../evidence/keys/guard-silences.ts";
import { majorityOf } from "../../../model/plan/lab-settings.ts";
import type { TimedEvent } from "../watching/leases.ts";

/** A client starts the quarantines of its nodes one by one, within about this time. */
const GATHER_MS = 1000;
/** A shorter wait needs no explanation. */
const TOLD_MIN_MS = 3000;

/** Tells the user when quarantines begin to block the lock. */
export class QuarantineWatch {
  readonly #say: (sentence: string) => void;
  /** The nodes that the service has written to. */
  readonly #nodes = new Set<string>();
  /** When the latest quarantine of each node ends. */
  readonly #endsMs = new Map<string, number>();
  #timer: NodeJS.Timeout | undefined;

  constructor(say: (sentence: string) => void) {
    this.#say = say;
  }

  note(event: TimedEvent): void {
    if (event.kind !== "key-set") return;
    this.#nodes.add(event.node);
    if (event.resource !== QUARANTINE_KEY) return;
    this.#endsMs.set(event.node, event.atMs + (event.expiresInMs ?? 0));
    this.#timer ??= setTimeout(() => this.#tell(event.atMs + GATHER_MS), GATHER_MS);
  }

  close(): void {
    clearTimeout(this.#timer);
  }

  #tell(nowMs: number): void {
    this.#timer = undefined;
    const silent = [...this.#endsMs].filter(([, endMs]) => endMs >= nowMs + TOLD_MIN_MS);
    if (this.#nodes.size - silent.length >= majorityOf(this.#nodes.size)) return;
    const leftMs = Math.max(...silent.map(([, endMs]) => endMs)) - nowMs;
    this.#say(
      `The restart guard keeps ${listText(silent.map(([node]) => node).sort())} in quarantine for another ${timeText(leftMs)}, so no instance can take a lock. A smaller restartGuard.maxTtlMs shortens this wait.`,
    );
  }
}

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
