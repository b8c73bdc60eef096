/** What the lab did to apply a fault, as a line of a story: `pauses W1 for 1500 ms`. */
import { FAULT_CATALOGUE } from "../../../model/faults/fault-catalogue.ts";
import { type Fault, sentinelLinksOf } from "../../../model/faults/fault.ts";
import type { EventOf } from "../../../model/history/event.ts";
import { listText } from "../../../model/list-text.ts";
import { isRedis } from "../../../model/system-name.ts";
import { formatMs } from "../../checker.ts";
import type { KnownRun } from "../claims.ts";

type Applied = EventOf<"fault-applied">;

const plannedFault = ({ fault }: Applied, { plan }: KnownRun): Fault | undefined =>
  plan?.faults.find(({ id }) => id === fault)?.fault;

/** An older history does not record the kind. Its plan has it, if the plan was stored too. */
export const kindOfFault = (applied: Applied, run: KnownRun): string | undefined =>
  applied.faultKind ?? plannedFault(applied, run)?.kind;

const STORIES = new Map<string, string>([
  ...Object.entries(FAULT_CATALOGUE).map(([kind, { story }]) => [kind, story] as const),
  // Only `chaos` injects this, so no plan has it.
  ["expire-early", "expires a key early on NODES"],
]);

const PLANNED_FAILOVER = "promotes the replica of NODES, and lets the old primary accept writes";

const MESSAGES = { request: "commands", reply: "replies", both: "messages" } as const;

export function faultSentence(applied: Applied, run: KnownRun): string {
  const { nodes, workers, forMs } = applied;
  const fault = plannedFault(applied, run);
  const kind = kindOfFault(applied, run) ?? "";
  const sentence = kind === "fail-over" && forMs !== undefined ? PLANNED_FAILOVER : STORIES.get(kind);
  if (sentence === undefined)
    return `applies the fault ${applied.fault} to ${listText([...workers, ...nodes])}`;
  const isOnly = run.history.header.nodes.length === 1 && nodes.join() === run.history.header.nodes.join();
  const named = sentence
    .replace("WORKERS", () => listText(workers) || "the other servers")
    .replace(
      "NODES",
      () =>
        (fault && sentinelLinksOf(fault) ? "Sentinels of " : "") + (isOnly ? "the server" : listText(nodes)),
    )
    .replace("MESSAGES", MESSAGES[fault?.kind === "slow-link" ? fault.direction : "both"]);
  if ((kind === "crash-node" || kind === "lose-power") && forMs !== undefined)
    return `${named}, and restarts it ${formatMs(forMs)} ms later${dataText(fault, run)}`;
  return `${named}${sizeText(fault)}${forMs === undefined || kind === "reset-link" ? "" : ` for ${formatMs(forMs)} ms`}`;
}

/** Says nothing where the plan does not settle it: a replica may bring the data back, or a fault change the persistence. */
function dataText(fault: Fault | undefined, { plan }: KnownRun): string {
  if (plan === undefined || fault === undefined || !isRedis(plan) || plan.deployment?.behind !== undefined)
    return "";
  if ("snapshotAgeMs" in fault) return " from an old snapshot";
  const isVolatile =
    plan.settings.persistence === "none" && plan.faults.every((one) => !("persistence" in one.fault));
  return isVolatile ? " without its data" : "";
}

function sizeText(fault: Fault | undefined): string {
  if (fault === undefined) return "";
  if ("latencyMs" in fault)
    return ` by ${formatMs(fault.latencyMs)} ms${fault.forMs === undefined ? "" : ","}`;
  if (fault.kind === "errors") return ` (${fault.reply})`;
  if ("byMs" in fault) return ` by ${formatMs(fault.byMs)} ms`;
  return "rate" in fault ? ` to ${fault.rate}` : "";
}
