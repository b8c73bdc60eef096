/**
 * Turns a history into the lanes that the timeline component draws.
 *
 * The axis shows true time, so a clock fault does not distort it. A node's vote is drawn at the time when the call returned,
 * and only for the call's last round. The timeline of `chaos` shows no leases, votes, key owners or rejected writes.
 */
import { NOT_WAITED_FOR, type Vote } from "../../../src/internal.ts";
import { keysOf } from "../../evidence/keys/key-lives.ts";
import { firstIndex } from "../../model/binary-search.ts";
import { callsOf } from "../../evidence/leases/calls.ts";
import type { EventOf, HistoryEvent } from "../../model/history/event.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import { signedText } from "../../model/number-text.ts";
import { commandsBehind } from "../../verdict/causes/commands.ts";
import { allCauses } from "../../verdict/findings.ts";
import { resultOf, violationText } from "../../verdict/headline.ts";
import { violationsOf, staleWriteSeqs } from "../../verdict/violations.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { type RunSpans, runSpansOf } from "../timeline/run-spans.ts";
import { addNodes, addWorkers, at, type Item, type ItemKind, tokenText } from "../timeline/timeline-items.ts";
import { faultLane } from "../timeline/timeline-lanes.ts";
import type { SpanMs } from "../../evidence/moment.ts";
import { workloadViewOf } from "../views.ts";
import { isWithheld, reasonOf, withheldVotes } from "./withheld-votes.ts";

export interface Lane {
  readonly group: "Violation" | "Overlap" | "Faults" | "Workers" | "Nodes" | "Resource";
  readonly name: string;
  /** Sorted by start. */
  readonly items: readonly Item[];
}

export interface Violation extends Item {
  /** The violation together with the acquires that led to it. */
  readonly context: SpanMs;
}

export interface TimelineData {
  readonly endMs: number;
  readonly eventCount: number;
  readonly workers: readonly string[];
  readonly lanes: readonly Lane[];
  readonly violations: readonly Violation[];
  readonly opening: SpanMs;
  /** The parts of a long history that the lanes leave out. */
  readonly omitted: readonly SpanMs[];
  readonly hiddenResourceCount: number;
}

/** A longer history is reduced to windows. */
export const EVENTS_MAX = 10_000;
const ROWS_MAX = 6;

type Add = (group: Exclude<Lane["group"], "Violation" | "Overlap">, name: string, item: Item) => void;

export function timelineOf(run: RunResult, history: History): TimelineData {
  const spans = runSpansOf(history);
  const { header, events } = history;
  const violations = violationMarks(run, spans);
  const omitted = omittedParts(history, violations);
  const opening = openingOf(spans, violations[0], omitted);
  const hidden = hiddenResources(run, spans);
  const lanes = {
    Faults: new Map<string, Item[]>(),
    Workers: new Map<string, Item[]>(header.workers.map((name) => [name, []])),
    Nodes: new Map<string, Item[]>(header.nodes.map((name) => [name, []])),
    Resource: new Map<string, Item[]>(),
  };
  const add: Add = (group, name, item) => {
    if (item.resource !== undefined && hidden.has(item.resource)) return;
    const toMs = Math.min(item.toMs, spans.endMs);
    const gap = omitted[firstIndex(omitted, (part) => part.toMs >= toMs)];
    if (gap !== undefined && gap.fromMs <= item.fromMs) return;
    const items = lanes[group].get(name) ?? [];
    items.push(toMs === item.toMs ? item : { ...item, toMs });
    lanes[group].set(name, items);
  };
  addFaults(run, spans, add);
  addWorkers(spans, (name, item) => add("Workers", name, item));
  addNodes(spans, (name, item) => add("Nodes", name, item));
  if (eventsOf(history, "write-judged").length === 0) addWriteReplies(run, spans, add);
  addCommands(run, history, add);
  addVotes(history, add);
  const stale = staleWriteSeqs(run);
  for (const event of events) {
    addEvent(event, add);
    if (event.kind === "write-judged")
      add("Resource", event.resource, writeItem(event, history, stale.has(event.seq)));
  }
  // Only Redis nodes are observed.
  if ([...lanes.Nodes.values()].every(({ length }) => length === 0)) lanes.Nodes.clear();
  return {
    endMs: spans.endMs,
    eventCount: events.length,
    workers: [...lanes.Workers.keys()],
    lanes: (["Faults", "Workers", "Nodes", "Resource"] as const).flatMap((group) =>
      [...lanes[group]].flatMap(([name, items]) => rowsOf({ group, name, items }, opening)),
    ),
    violations,
    opening,
    omitted,
    hiddenResourceCount: hidden.size,
  };
}

/** Many resources would cover one another. Keeps those with a finding or, without any, the first few. */
function hiddenResources(run: RunResult, { holds, history }: RunSpans): ReadonlySet<string> {
  const resources = new Map(holds.map(({ id, resource }) => [id, resource]));
  const all = [...new Set(resources.values())];
  if (all.length <= ROWS_MAX) return new Set();
  const cited = new Set(
    violationsOf(run)
      .flatMap(({ evidence }) => evidence.flatMap(({ seqs }) => seqs))
      .flatMap((seq) => history.events[seq] ?? [])
      .flatMap((event) => {
        if ("resource" in event) return event.resource ?? [];
        return "hold" in event ? (resources.get(event.hold) ?? []) : [];
      }),
  );
  return new Set(cited.size === 0 ? all.slice(ROWS_MAX) : all.filter((name) => !cited.has(name)));
}

/** The main violation, up to the late write that followed it; otherwise all activity. */
function openingOf(
  { history, endMs }: RunSpans,
  violation: Violation | undefined,
  omitted: readonly SpanMs[],
): SpanMs {
  if (violation === undefined)
    return { fromMs: 0, toMs: omitted[0]?.fromMs ?? eventsOf(history, "story-ended")[0]?.atMs ?? endMs };
  const { fromMs, toMs } = violation.context;
  const late = eventsOf(history, "write-judged").find(
    ({ atMs, acceptedIfFenced }) =>
      !acceptedIfFenced && atMs >= fromMs && atMs <= toMs + 2 * history.header.ttlMs,
  );
  return { fromMs, toMs: Math.max(toMs, late?.atMs ?? 0) };
}

/** The write that the resource rejected, if that is why an overlap did no harm. */
export function savingRejection(run: RunResult): EventOf<"write-judged"> | undefined {
  if (resultOf(run).status !== "contained") return undefined;
  return run.events.filter((event) => event.kind === "write-judged").find(({ accepted }) => !accepted);
}

const OVERLAP_CHECKERS: readonly string[] = ["declared", "actual", "danger"];

function violationMarks(run: RunResult, { holds, endMs, history }: RunSpans): readonly Violation[] {
  const invoked = new Map(callsOf(history).map((call) => [call.id, call.invoked.atMs]));
  const acquires = new Map(holds.map(({ id, call }) => [id, invoked.get(call)]));
  const originOf = (seq: number): number => {
    const event = history.events[seq];
    if (event === undefined) return endMs;
    return ("hold" in event ? acquires.get(event.hold) : undefined) ?? event.atMs;
  };
  const isDataSafe = savingRejection(run) !== undefined;
  return violationsOf(run).flatMap((finding) => {
    const label = violationText(finding, run);
    return finding.evidence.map(({ sentence, seqs, ...span }): Violation => {
      const [fromMs, toMs] = [Math.min(span.fromMs, endMs), Math.min(span.toMs, endMs)];
      const originMs = seqs.reduce((earliest, seq) => Math.min(earliest, originOf(seq)), fromMs);
      return {
        kind: isDataSafe && OVERLAP_CHECKERS.includes(finding.checker) ? "harmless" : "violation",
        label,
        detail: sentence,
        fromMs,
        toMs,
        context: { fromMs: originMs, toMs },
      };
    });
  });
}

/** Shares `EVENTS_MAX` among windows at both ends of each violation or, without any, at the start and the faults. */
function omittedParts(history: History, violations: readonly Violation[]): readonly SpanMs[] {
  const { events } = history;
  if (events.length <= EVENTS_MAX) return [];
  const faults = eventsOf(history, "fault-applied").slice(0, 100);
  const times = new Set(
    violations.length > 0
      ? violations.flatMap(({ fromMs, toMs }) => [fromMs, toMs])
      : [0, ...faults.map(({ atMs }) => atMs)],
  );
  const radius = Math.ceil(EVENTS_MAX / times.size / 2);
  const centres = [...times].map((ms) => firstIndex(events, ({ atMs }) => atMs >= ms));
  const gaps: SpanMs[] = [];
  let next = 0;
  for (const centre of [...centres.toSorted((left, right) => left - right), events.length + radius]) {
    const [first, last] = [events[next], events[centre - radius - 1]];
    if (first && last && first.atMs < last.atMs) gaps.push({ fromMs: first.atMs, toMs: last.atMs });
    next = centre + radius;
  }
  return gaps;
}

/** Moves simultaneous faults, keys, leases or sections to rows of their own. A fault also needs room for its label. */
function rowsOf(lane: Lane, opening: SpanMs): readonly Lane[] {
  const items = lane.items.toSorted((left, right) => left.fromMs - right.fromMs);
  const isFaults = lane.group === "Faults";
  const labelMs = isFaults ? (opening.toMs - opening.fromMs) / 2 : 0;
  const rows = Array.from({ length: ROWS_MAX }, (): { ends: Map<ItemKind, number>; items: Item[] } => ({
    ends: new Map(),
    items: [],
  }));
  for (const item of items) {
    const kind = isFaults ? "fault" : item.kind;
    const needsRoom = isFaults || kind === "key" || kind === "lease" || kind === "section";
    const row = needsRoom
      ? (rows.find(({ ends }) => (ends.get(kind) ?? 0) <= item.fromMs) ?? rows.at(-1))
      : rows[0];
    row?.items.push(item);
    row?.ends.set(kind, item.toMs + labelMs);
  }
  return rows.flatMap((row, index) =>
    index === 0 || row.items.length > 0 ? [{ ...lane, items: row.items }] : [],
  );
}

function addFaults(run: RunResult, spans: RunSpans, add: Add): void {
  const lane = faultLane(run, spans);
  for (const { atMs, text, lasts } of "notes" in lane ? lane.notes : []) {
    const toMs = lasts?.untilMs ?? atMs;
    const detail = lasts?.healed === false ? `${text}, until the end of the run` : text;
    add("Faults", "", { kind: toMs > atMs ? "fault" : "strike", fromMs: atMs, toMs, label: text, detail });
  }
}

/** The commands that matter for the run's causes, if they were recorded. */
function addCommands(run: RunResult, history: History, add: Add): void {
  for (const { sender, name, effect, events } of allCauses(run).flatMap(({ seqs }) =>
    commandsBehind(history, seqs),
  )) {
    for (const { node, atMs, by } of events) {
      const detail = `${sender} sent ${name} to ${node}: ${effect}`;
      const label = `${sender} ${by?.command ?? ""}`;
      if (by !== undefined)
        add("Nodes", node, { kind: "command", label, detail, worker: by.worker, ...at(atMs) });
    }
  }
}

function addEvent(event: HistoryEvent, add: Add): void {
  const time = at(event.atMs);
  if (event.kind === "acquire-failed" || event.kind === "extend-failed") {
    const detail = `${event.worker}'s ${event.kind.replace("-", " ")}: ${event.code}`;
    add("Workers", event.worker, { kind: "failed", detail, ...time });
  } else if (event.kind === "clock-jumped") {
    const detail = `${event.node}'s clock jumped by ${signedText(event.byMs)} ms`;
    add("Nodes", event.node, { kind: "strike", detail, ...time });
  }
}

/** For a resource that records nothing itself. */
function addWriteReplies(run: RunResult, { history, holds }: RunSpans, add: Add): void {
  const resources = new Map(holds.map(({ id, resource }) => [id, resource]));
  const stale = violationsOf(run).find(({ checker }) => checker === "stale");
  const staleSeqs = new Set(stale?.evidence.map(({ seqs }) => seqs.at(-1)));
  for (const { worker, hold, write, accepted, atMs, seq } of eventsOf(history, "write-returned")) {
    const outcome = accepted ? "accepted" : "rejected";
    const resource = resources.get(hold) ?? "writes";
    add("Resource", resource, {
      kind: accepted && staleSeqs.has(seq) ? "stale" : outcome,
      resource,
      label: workloadViewOf(history.header).lanes.writeLabel(worker, write),
      detail: `${worker} reported its write (${write}) as ${outcome}`,
      ...at(atMs),
    });
  }
}

function addVotes(history: History, add: Add): void {
  const withheld = withheldVotes(history);
  for (const [node, bars] of withheld) for (const bar of bars) add("Nodes", node, bar);
  for (const event of history.events) {
    if (!("votes" in event) || event.kind === "release-returned") continue;
    const { worker } = event;
    const call = `${worker}'s ${event.kind.startsWith("extend") ? "extension" : "acquire"}`;
    const keys = event.kind === "acquire-granted" ? keysOf(history, event) : [];
    for (const vote of event.votes ?? []) {
      const hasStoredKey = keys.some(({ node, fromMs }) => node === vote.node && fromMs <= event.atMs);
      const mayCount = hasStoredKey && !isWithheld(withheld.get(vote.node), event.atMs);
      const { kind, detail } = voteMark(vote, call, mayCount);
      const reason = reasonOf(vote, event, history);
      const explained = reason === undefined ? detail : `${detail} (${reason})`;
      add("Nodes", vote.node, { kind, detail: explained, worker, ...at(event.atMs) });
    }
  }
}

/** A client stops waiting once a quorum has decided. A node whose key may count by then has still voted for it. */
function voteMark(vote: Vote, call: string, mayCount: boolean): Pick<Item, "kind" | "detail"> {
  const node = `Node ${vote.node}`;
  if (vote.kind === "granted") return { kind: "granted", detail: `${node} granted ${call}` };
  if (vote.kind === "refused") return { kind: "refused", detail: `${node} refused ${call}: ${vote.reason}` };
  if (vote.cause !== NOT_WAITED_FOR)
    return { kind: "unknown", detail: `${node} gave no vote for ${call}: ${vote.cause}` };
  return mayCount
    ? { kind: "granted", detail: `${node} granted ${call}, which had a quorum before this reply arrived` }
    : { kind: "unawaited", detail: `${call} did not wait for ${vote.node}, because the others had decided` };
}

function writeItem(event: EventOf<"write-judged">, { header }: History, isStale: boolean): Item {
  const { worker, resource, accepted, write, atMs } = event;
  const outcome = accepted ? "accepted" : "rejected";
  const hint = accepted && !event.acceptedIfFenced ? ". Fencing would have rejected it" : "";
  return {
    kind: isStale ? "stale" : outcome,
    resource,
    label: header.fencing ? `${worker}${tokenText(event)}` : worker,
    detail: `${resource} ${outcome} ${worker}'s write (${write}${tokenText(event)})${hint}`,
    ...at(atMs),
  };
}
