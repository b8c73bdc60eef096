/** Explains why a node did not have a holder's key. */
import { keysOf } from "../../evidence/keys/key-lives.ts";
import { formatMs } from "../checker.ts";
import type { NodeName } from "../../model/history/event.ts";
import type { History } from "../../model/history/history.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import { type Hold, holdsByValue } from "../../evidence/leases/holds.ts";
import { endingOf } from "../../evidence/keys/key-change.ts";
import type { KeyLife } from "../../evidence/keys/key-life.ts";
import { nodeOutages, type NodeOutage } from "../../evidence/outages.ts";

interface LostSupport {
  readonly sentence: string;
  readonly seqs: readonly number[];
}

/** `atMs`: a time at which the node does not hold the key of the hold. */
export function explainLostSupport(
  { node, hold, atMs }: { readonly node: NodeName; readonly hold: Hold; readonly atMs: number },
  history: History,
): LostSupport {
  const lives = keysOf(history, hold).filter((life) => life.node === node);
  const life = lives.findLast(({ toMs }) => toMs <= atMs);
  if (life !== undefined) return { sentence: lossText(life, history), seqs: life.seqs };
  const [later] = lives;
  if (later === undefined) return { sentence: `${node} never had the key`, seqs: [] };
  return { sentence: `${node} got the key only at ${formatMs(later.fromMs)} ms`, seqs: later.seqs };
}

export const lossText = (key: KeyLife, history: History): string =>
  `${key.node} lost the key at ${formatMs(key.toMs)} ms because ${endReason(key, history)}`;

/** Why a key's life ended, as a clause. */
function endReason(key: KeyLife, history: History): string {
  const { end } = key;
  // A history without senders shows only the value that a command presented.
  const senderOf = (value = ""): string => {
    const by = endingOf(history, key)?.event.by;
    return by?.sender === "lab"
      ? "the lab"
      : (by?.worker ?? holdsByValue(history).get(value)?.worker ?? "another client");
  };
  switch (end.kind) {
    case "expired":
    case "still-there":
      return "the key expired";
    case "expired-by-jump":
      return `the node's clock jumped by ${formatMs(end.byMs)} ms`;
    case "expired-by-rate":
      return `the node's clock ran at ${end.rate} times the true rate`;
    case "node-down":
      if (end.cause === "deposed" || wasReplaced(history, key))
        return "a server without the key took its place";
      if (end.cause !== "killed") return "the node lost power before persisting it";
      return outageAt(history, key)?.toMs === Infinity
        ? "the node crashed"
        : "the node crashed and restarted empty";
    case "flushed":
      return "the node was flushed";
    case "evicted":
      return "the node evicted it";
    case "deleted":
      return `${senderOf(end.claimedValue)} deleted it`;
    case "overwritten":
      return `${senderOf(end.byValue)} overwrote it`;
    case "unknown":
      return "a command changed it in an unknown way";
  }
}

/**
 * Whether the key was lost because another server took the node's place. The history shows that as a demotion, or as an
 * outage of no length. On real servers a failover takes time, so only the kind of the fault tells it from a restart.
 */
export function wasReplaced(history: History, { node, end, toMs }: KeyLife): boolean {
  if (end.kind !== "node-down") return false;
  const applied = eventsOf(history, "fault-applied").find(
    ({ nodes, atMs }) => nodes.includes(node) && atMs >= toMs,
  );
  return (
    end.cause === "demoted" ||
    applied?.faultKind === "fail-over" ||
    nodeOutages(history).some((down) => down.node === node && down.toMs === toMs)
  );
}

const outageAt = (history: History, { node, toMs }: KeyLife): NodeOutage | undefined =>
  nodeOutages(history).find((down) => down.node === node && down.fromMs === toMs);
