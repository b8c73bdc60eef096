/**
 * Says why a node's reply was no vote, or a late one, as bars for the node's row.
 *
 * A history has only the votes of a call's last attempt. So a quarantine and an eviction are also read from the keys
 * that the guard writes for them.
 */
import { EVICTIONS_KEY, QUARANTINE_KEY, type Vote } from "../../../src/internal.ts";
import { keyLives, keysOf } from "../../evidence/keys/key-lives.ts";
import type { SpanMs } from "../../evidence/moment.ts";
import type { HistoryEvent, NodeName } from "../../model/history/event.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import type { Item } from "../timeline/timeline-items.ts";

/** Each node's bars. A label has the form `cause: effect`. */
type WithheldVotes = ReadonlyMap<NodeName, readonly Item[]>;

export function withheldVotes(history: History): WithheldVotes {
  const bars = new Map(history.header.nodes.map((node) => [node, new Array<Item>()]));
  for (const { node, resource, fromMs, toMs } of keyLives(history)) {
    if (resource === QUARANTINE_KEY) bars.get(node)?.push(quarantine(node, { fromMs, toMs }));
  }
  const { longestLifetimeMs = 0 } = history.header;
  for (const { node, resource, cause, atMs } of eventsOf(history, "key-set")) {
    // A record that a restart has loaded starts no new wait.
    if (resource === EVICTIONS_KEY && cause === "command")
      bars.get(node)?.push(eviction(node, { fromMs: atMs, toMs: atMs + longestLifetimeMs }));
  }
  for (const event of history.events) {
    for (const vote of "votes" in event ? (event.votes ?? []) : []) {
      const [bar, own] = [barOf(vote, event, history), bars.get(vote.node)];
      // Many calls meet the same quarantine.
      const isShown = vote.kind === "refused" && isWithheld(own, event.atMs);
      if (bar !== undefined && !isShown) own?.push(bar);
    }
  }
  return bars;
}

export function isWithheld(bars: readonly Item[] | undefined, atMs: number): boolean {
  return bars?.findLast(({ fromMs, toMs }) => fromMs <= atMs && atMs < toMs) !== undefined;
}

/** The reason for one reply, if the guard did not count it at once. */
export function reasonOf(vote: Vote, event: HistoryEvent, history: History): string | undefined {
  return barOf(vote, event, history)?.label;
}

function barOf(vote: Vote, event: HistoryEvent, history: History): Item | undefined {
  const { node } = vote;
  const { atMs } = event;
  if (vote.kind === "granted" && vote.clockGainMs !== undefined) {
    const keys = event.kind === "acquire-granted" ? keysOf(history, event) : [];
    const fromMs = keys.findLast((key) => key.node === node && key.fromMs <= atMs)?.fromMs ?? atMs;
    return lateVote({ node, clockGainMs: vote.clockGainMs, verb: "counts" }, { fromMs, toMs: atMs });
  }
  if (vote.kind !== "refused" || vote.reason !== "quarantined") return undefined;
  const span = { fromMs: atMs, toMs: atMs + vote.leftMs };
  if (vote.clockGainMs !== undefined)
    return lateVote({ node, clockGainMs: vote.clockGainMs, verb: "would count" }, span);
  return vote.hasEvicted === true ? eviction(node, span) : quarantine(node, span);
}

interface Gain {
  readonly node: NodeName;
  readonly clockGainMs: number;
  readonly verb: string;
}

/** The span is empty if the history does not show when the node stored the key. */
function lateVote({ node, clockGainMs, verb }: Gain, span: SpanMs): Item {
  const waitMs = span.toMs - span.fromMs;
  const later = waitMs > 0 ? `${lengthText(waitMs)} later` : "after a wait";
  return {
    kind: "late",
    ...span,
    label: `clock gained ${lengthText(clockGainMs)}: this vote ${verb} ${later}`,
    detail: `${node}'s clock gained ${lengthText(clockGainMs)}, so it may have expired a holder's key early. Its vote counts only after that holder's lease has ended`,
  };
}

function quarantine(node: NodeName, span: SpanMs): Item {
  const detail = `The restart guard kept ${node} from voting, because it may have lost a holder's key, as in a restart or a flush`;
  return { kind: "quarantine", ...span, label: `may have lost keys: ${noVoteText(span)}`, detail };
}

function eviction(node: NodeName, span: SpanMs): Item {
  const detail = `${node} evicted keys, which may have been locks. It may still store a new key, but that is no vote`;
  return { kind: "quarantine", ...span, label: `evicted keys: ${noVoteText(span)}`, detail };
}

function noVoteText({ fromMs, toMs }: SpanMs): string {
  return Number.isFinite(toMs) ? `no vote for ${lengthText(toMs - fromMs)}` : "no vote";
}

/** `142 ms` or `2.0 s`. A gain is measured over the network, so more digits would be noise. */
function lengthText(ms: number): string {
  return ms < 950 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`;
}
