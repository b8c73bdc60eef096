/** Explains why a node did not have a holder's key. */
import { formatMs } from "../checker.ts";
import type { DownCause, HistoryEvent, NodeName } from "../../model/history/event.ts";
import type { History } from "../../model/history/history.ts";
import { type Hold, holdsOf } from "../../evidence/leases/holds.ts";
import { commandText, isKeyEvent } from "../../evidence/keys/key-change.ts";
import type { KeyLife } from "../../evidence/keys/key-life.ts";
import { keyLives } from "../../evidence/keys/key-lives.ts";
import { type NodeOutage, nodeOutages } from "../../evidence/outages.ts";

export interface LostSupport {
  readonly sentence: string;
  readonly seqs: readonly number[];
}

export interface LossContext {
  readonly lives: readonly KeyLife[];
  readonly outages: readonly NodeOutage[];
  readonly holds: readonly Hold[];
  readonly events?: readonly HistoryEvent[];
}

export function lossContextOf(history: History): LossContext {
  return {
    lives: keyLives(history),
    outages: nodeOutages(history),
    holds: holdsOf(history),
    events: history.events,
  };
}

/** `atMs`: a time at which the node does not hold the key of the hold. */
export function explainLostSupport(
  { node, hold, atMs }: { readonly node: NodeName; readonly hold: Hold; readonly atMs: number },
  context: LossContext,
): LostSupport {
  const lives = context.lives.filter(
    (life) => life.node === node && life.resource === hold.resource && life.value === hold.value,
  );
  const life = lives.findLast(({ toMs }) => toMs <= atMs);
  if (life !== undefined) return { sentence: lossOf(life, context), seqs: life.seqs };
  const [later] = lives;
  if (later === undefined) return { sentence: `${node} never had the key`, seqs: [] };
  return { sentence: `${node} got the key only at ${formatMs(later.fromMs)} ms`, seqs: later.seqs };
}

function lossOf(life: KeyLife, context: LossContext): string {
  const { node, toMs, end } = life;
  const forgot = `${node} lost the key at ${formatMs(toMs)} ms`;
  switch (end.kind) {
    case "expired":
    case "still-there":
      return `the key on ${node} expired at ${formatMs(toMs)} ms`;
    case "expired-by-jump":
      return `${forgot} because its clock jumped by ${formatMs(end.byMs)} ms`;
    case "expired-by-rate":
      return `${forgot} because its clock ran at ${end.rate} times the true rate`;
    case "node-down":
      return restartOf(life, end.cause, context.outages);
    case "deleted":
      return `the key on ${node} was deleted at ${formatMs(toMs)} ms ${byWhom(life, end.claimedValue, context)}`;
    case "unknown":
      return `a command changed the key on ${node} in an unknown way at ${formatMs(toMs)} ms`;
    case "flushed":
      return `${forgot} because it was flushed`;
    case "evicted":
      return `${forgot} because it evicted the key`;
    case "overwritten":
      return `the key on ${node} was overwritten at ${formatMs(toMs)} ms ${byWhom(life, end.byValue, context)}`;
  }
}

function restartOf({ node, toMs }: KeyLife, cause: DownCause, outages: readonly NodeOutage[]): string {
  if (cause === "demoted") return `${node} failed over and back at ${formatMs(toMs)} ms and lost the key`;
  const how = cause === "killed" ? "was killed" : "lost power";
  const back = outages.find((outage) => outage.node === node && outage.fromMs === toMs);
  // Zero downtime means that a replica was promoted or the server was exchanged.
  if (back?.toMs === toMs) return `another server replaced ${node} at ${formatMs(toMs)} ms, without the key`;
  const came =
    back === undefined || back.toMs === Infinity
      ? ""
      : ` and came back without it at ${formatMs(back.toMs)} ms`;
  return `${node} ${how} at ${formatMs(toMs)} ms with the key${came}`;
}

function byWhom(
  { value, seqs }: KeyLife,
  byValue: string | undefined,
  { holds, events }: LossContext,
): string {
  const last = events?.[seqs.at(-1) ?? -1];
  if (isKeyEvent(last) && last.by !== undefined) return `by ${commandText(last)}`;
  if (byValue === undefined) return "without a value check";
  if (byValue === value) return "on behalf of its owner";
  const owner = holds.find((hold) => hold.value === byValue);
  return owner === undefined ? `on behalf of value ${byValue}` : `on behalf of ${owner.worker} (${owner.id})`;
}
