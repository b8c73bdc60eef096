/** Tests whether a run went as its scenario needs it to go. */
import { votersOf } from "../evidence/keys/key-lives.ts";
import { holdsOf } from "../evidence/leases/holds.ts";
import { type EventPattern, matchesPattern } from "../model/faults/trigger.ts";
import type { HistoryEvent, NodeName } from "../model/history/event.ts";
import type { History } from "../model/history/history.ts";
import { applied } from "../model/plan/builders.ts";
import type { Precondition } from "../model/plan/run-plan.ts";

/** Returns one message for each unmet precondition. */
export function unmetConditions(history: History, conditions: readonly Precondition[]): readonly string[] {
  return conditions.flatMap((condition) => unmet(history, condition) ?? []);
}

function unmet(history: History, condition: Precondition): string | undefined {
  switch (condition.kind) {
    case "granted-by":
      return notGrantedBy(history, condition.worker, condition.nodes);
    case "order":
      return notInOrder(history.events, condition.earlier, condition.later);
    case "if-applied": {
      const { events } = history;
      const isApplied = events.some((event) => matchesPattern(event, applied(condition.fault)));
      const { earlier, later } = isApplied ? condition.ifSo : condition.otherwise;
      const first = events.findIndex((event) => matchesPattern(event, earlier));
      return notInOrder(events.slice(Math.max(0, first)), earlier, later);
    }
  }
}

function notGrantedBy(history: History, worker: string, nodes: readonly NodeName[]): string | undefined {
  const hold = holdsOf(history).find((candidate) => candidate.worker === worker);
  const wanted = nodes.join(", ");
  if (hold === undefined) {
    return `${worker} should have been granted by ${wanted}, but never acquired.`;
  }
  // The votes of such a lock are unknown, but only the nodes that it could reach can have given them.
  if (history.header.opaqueKeys === true) return undefined;
  const granted = votersOf(history, hold);
  const isExact = granted.length === nodes.length && nodes.every((node) => granted.includes(node));
  if (isExact) return undefined;
  return `${worker} should have been granted by ${wanted}, but was granted by ${granted.toSorted().join(", ") || "no node"}.`;
}

function notInOrder(
  events: readonly HistoryEvent[],
  earlier: EventPattern,
  later: EventPattern,
): string | undefined {
  const first = events.find((event) => matchesPattern(event, earlier));
  const second = events.find((event) => matchesPattern(event, later));
  const wanted = `${describe(earlier)} should precede ${describe(later)}`;
  if (second === undefined) return `${wanted}, but the latter never occurred.`;
  if (first === undefined) return `${wanted}, but never occurred.`;
  return first.seq < second.seq ? undefined : `${wanted}, but followed it.`;
}

function describe({ kind, worker, node, fault }: EventPattern): string {
  return [kind, worker, node, fault].filter((word) => word !== undefined).join(" ");
}
