/**
 * If a lock's keys show no owner, only a rival that gets in can show that a lease was unprotected. After a restart, a rival
 * may need hundreds of milliseconds to reconnect. A lease that ends in that time was open to a client that reconnects
 * faster, so the run must not pass.
 */
import type { KeyLife } from "../../evidence/keys/key-life.ts";
import { type Hold, holdsOf } from "../../evidence/leases/holds.ts";
import { beganMs } from "../../evidence/outages.ts";
import { keyLossOf } from "../../model/faults/fault-catalogue.ts";
import { eventsAmong, eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { formatMs } from "../../verdict/checker.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { membersOf } from "./members.ts";

/** Describes the first lease that restarts left open, while no rival reached a node. */
export function unchallengedLease({ plan, header, events }: RunResult): string | undefined {
  if (plan === undefined || header?.opaqueKeys !== true) return undefined;
  const history = { header, events };
  if (eventsOf(history, "node-up").length === 0) return undefined;
  const commands = eventsAmong(history, ["command-run", "side-command-run"]);
  for (const hold of holdsOf(history)) {
    const [fromMs, toMs] = [openFromMs(hold, history, plan), hold.believedUntil.atMs];
    if (fromMs >= toMs) continue;
    if (commands.some(({ worker, atMs }) => worker !== hold.worker && fromMs <= atMs && atMs < toMs))
      continue;
    return (
      `a restart lost ${hold.worker}'s lock, and a quorum of nodes was up without it from ${formatMs(fromMs)} ms until the ` +
      `lease ended at ${formatMs(toMs)} ms. No rival reached a node in that time, but a faster one may have acquired. ` +
      "Keep the nodes down for a whole TTL"
    );
  }
  return undefined;
}

/** When restarts had left a quorum of nodes up without the holder's member, or `Infinity`. */
function openFromMs(hold: Hold, history: History, plan: RunPlan): number {
  const isLost = ({ node, end, toMs }: KeyLife): boolean =>
    end.kind === "node-down" &&
    eventsOf(history, "fault-applied")
      .filter(
        (applied) =>
          applied.nodes.includes(node) &&
          beganMs(applied) <= toMs &&
          applied.atMs >= hold.granted.atMs - history.header.ttlMs,
      )
      .some((applied) =>
        plan.faults.some(({ id, fault }) => id === applied.fault && keyLossOf(fault, plan) === "any-key"),
      );
  const members = membersOf(history, hold.grant);
  if (!members.some(isLost)) return Infinity;
  const freeMs = history.header.nodes.map((node) => {
    const member = members.findLast((one) => one.node === node);
    if (member === undefined) return hold.granted.atMs;
    const up = eventsOf(history, "node-up").find((one) => one.node === node && one.atMs >= member.toMs);
    return isLost(member) && up !== undefined ? Math.max(up.atMs, hold.granted.atMs) : Infinity;
  });
  return freeMs.toSorted((left, right) => left - right)[history.header.quorum - 1] ?? Infinity;
}
