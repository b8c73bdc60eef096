/**
 * Tells what led to some events, in about a dozen lines: the calls, the commands with their replies, and the faults.
 *
 *      1.8 ms  W1  in acquire, SET NX answered OK on A, B and C: set orders for 300 ms
 *      3.9 ms  W1  acquire succeeded
 *      4.1 ms  W2  in acquire, SET NX answered nil on A, B and C
 *      6.0 ms  W2  acquire succeeded
 *
 * It states only what was recorded and names no cause, so it is as useful when no cause is known. A story always has
 * the faults, the call that gave each holder its lease, the last change to the key before the harm, and the first error
 * of a caller that never recovered. focus.ts chooses the calls, and the other files there put them into words.
 */
import { changeOf, isKeyEvent } from "../../../evidence/keys/key-change.ts";
import { writesOf } from "../../../evidence/keys/natural-expiry.ts";
import { callerOf } from "../../../evidence/leases/calls.ts";
import { type KeyWrite, roundOf, roundsOf } from "../../../evidence/rounds.ts";
import { beganMs } from "../../../evidence/outages.ts";
import type { HistoryEvent } from "../../../model/history/event.ts";
import { splitsVote } from "../../../model/faults/fault.ts";
import { eventsAmong, eventsOf } from "../../../model/history/events-of.ts";
import { hasCalls, type History } from "../../../model/history/history.ts";
import { formatMs } from "../../checker.ts";
import type { KnownRun } from "../claims.ts";
import type { ObservedCommand } from "../commands.ts";
import { onNodes } from "../places.ts";
import { readBefore } from "../purpose.ts";
import { faultSentence } from "./fault-sentence.ts";
import { callLines, errorLines, roundLines } from "./call-lines.ts";
import { roundLine, sideRound } from "./command-lines.ts";
import { writesBehindRefusals } from "./differences.ts";
import { type Focus, focusOf } from "./focus.ts";
import { endLines, holdLines, jobLines, renewalLines } from "./lease-lines.ts";
import { layOut, type Line, type Weight, WEIGHTS } from "./line.ts";

/** For a run that was not shrunk, and may have hundreds of faults. */
const FAULTS_MAX = 4;

/** One line for each step, in order of time, with aligned columns. */
export function storyOf(run: KnownRun, seqs: readonly number[]): readonly string[] {
  const focus = focusOf(run.history, seqs);
  const steps = withReliedReads(run.history, focus, stepsOf(run.history, focus));
  return layOut([...steps, ...faultLines(run, steps)]);
}

function stepsOf(history: History, focus: Focus): readonly Line[] {
  const { events, holds, calls, writes, involved, harmMs, blockers } = focus;
  const { cited, needed, context } = WEIGHTS;
  const steps = [
    ...events.flatMap((event) => eventLines(history, event)),
    ...calls.flatMap((call) => [...callLines(history, call, cited), ...errorLines(history, call)]),
    ...writes.flatMap((write) =>
      writeLines(history, write, write.events.some((one) => events.includes(one)) ? cited : context),
    ),
    // How each key came to be, and who last prolonged it.
    ...blockers
      .map((key) => writesOf(history, key))
      .flatMap((all) => [all[0], all.at(-1)].flatMap((write) => changeLines(history, write))),
    ...lastChanges(history, focus).flatMap((write) => changeLines(history, write)),
    ...writesBehindRefusals(history, focus).map((one) =>
      roundLine(history, sideRound(history, [one]), needed),
    ),
    ...involved.flatMap((hold) => holdLines(history, hold, focus)),
    ...jobLines(
      history,
      [...involved, ...calls, ...focus.releases].map(({ worker }) => worker),
    ),
  ];
  const ends = involved.flatMap((hold) => endLines(history, hold, { harmMs, isCited: holds.includes(hold) }));
  // What followed the harm does not explain it.
  const lastMs = Math.max(harmMs, ...ends.map(({ atMs }) => atMs)) + history.header.nodeTimeoutMs;
  const isOfLease = holds.length === 1 && events.some(({ kind }) => kind === "acquire-granted");
  const isWhole = isOfLease || blockers.length > 0 || (holds.length > 0 && !hasCalls(history.header));
  return [
    ...steps.filter(({ atMs, weight }) => isWhole || weight === cited || atMs <= lastMs),
    ...[...focus.extensions, ...focus.releases].flatMap((call) => callLines(history, call, needed)),
    ...holds.flatMap((hold) => renewalLines(history, hold, focus)),
    ...ends,
  ];
}

/**
 * Adds the separate read on which each cited write relied. The sender's later reads are left out: their replies had not
 * arrived, and a reader would take the write for their consequence.
 */
function withReliedReads(history: History, { events }: Focus, steps: readonly Line[]): readonly Line[] {
  return events.filter(isKeyEvent).reduce((lines, write) => {
    const read = changeOf(history, write).check === "get" ? readBefore(history, write) : undefined;
    const round = read && roundsOf(history).find(({ commands }) => commands.includes(read));
    if (read === undefined || round === undefined) return lines;
    const isUnheard = ({ seq }: Line): boolean => {
      const later = read.seq < seq && seq < write.seq ? history.events[seq] : undefined;
      return later?.kind === "command-run" && later.isRead === true && later.worker === read.worker;
    };
    return [...lines.filter((line) => !isUnheard(line)), roundLine(history, round, WEIGHTS.cited)];
  }, steps);
}

/** The last change to the key before the harm. If an acquire made it and was granted, also the change before that. */
function lastChanges(history: History, { events, holds, harmMs }: Focus): readonly (KeyWrite | undefined)[] {
  if (!hasCalls(history.header)) return [];
  const resources = [...holds, ...events].flatMap((one) => ("resource" in one ? one.resource : []));
  const all = eventsAmong(history, ["key-set", "key-raised", "key-deleted", "key-changed"]).filter(
    ({ resource, atMs }) => resources.includes(resource) && atMs <= harmMs,
  );
  const last = all.at(-1);
  const call = roundOf(history, last)?.call;
  const firstMs = Math.min(...holds.map(({ granted }) => granted.atMs));
  const isRival = call?.kind === "acquire" && (last?.atMs ?? 0) > firstMs;
  return [last, isRival ? all.findLast((write) => roundOf(history, write)?.call !== call) : undefined];
}

function changeLines(history: History, write: KeyWrite | undefined): readonly Line[] {
  const round = roundOf(history, write);
  return round === undefined ? [] : roundLines(history, round, WEIGHTS.needed);
}

/** A history of the lab's own clients or of a service has the changes of keys, but not the commands. */
function writeLines(history: History, command: ObservedCommand, weight: Weight): readonly Line[] {
  const { sender, name, effect, events } = command;
  const rounds = new Set(events.flatMap((event) => roundOf(history, event) ?? []));
  if (rounds.size > 0) return [...rounds].flatMap((round) => roundLines(history, round, weight));
  const text = `${name}${onNodes(history, events)}: ${effect}`;
  return [{ atMs: events[0].atMs, seq: events[0].seq, actor: sender, text, weight }];
}

function eventLines(history: History, event: HistoryEvent): readonly Line[] {
  const line = (actor: string, text: string): readonly Line[] => [
    { atMs: event.atMs, seq: event.seq, actor, text, weight: WEIGHTS.cited },
  ];
  if (event.kind === "write-judged") {
    const actor = hasCalls(history.header) ? callerOf(event.hold) : event.worker;
    return line(actor, `its write is ${event.accepted ? "accepted" : "rejected"} by the resource`);
  }
  if (event.kind === "job-threw-at-once")
    return line(event.caller, "its job throws before it returns a promise");
  if (event.kind === "write-returned" && event.version !== undefined)
    return line(event.worker, `reports that it wrote ${event.write}`);
  if (event.kind === "extend-failed" && !hasCalls(history.header))
    return line(event.worker, "its renewal changes no key on a majority of the nodes");
  if (event.kind !== "key-found") return [];
  const left = event.expiresInMs === null ? "has no expiry" : `has ${formatMs(event.expiresInMs)} ms left`;
  return line("", `the run ends; the key${onNodes(history, [event])} ${left}`);
}

/**
 * The faults up to the story's last step. A search has shrunk its schedule to the faults that matter, and a scenario has
 * only a few, so all of them are shown. A long run shows those that were in force at most one TTL before the story.
 */
function faultLines(run: KnownRun, steps: readonly Line[]): readonly Line[] {
  const { history, plan } = run;
  const firstMs = Math.min(...steps.map(({ atMs }) => atMs));
  const toMs = steps.length === 0 ? Infinity : Math.max(...steps.map(({ atMs }) => atMs));
  const healedMs = new Map(eventsOf(history, "fault-healed").map(({ fault, atMs }) => [fault, atMs]));
  const all = eventsOf(history, "fault-applied").filter(
    (applied) => beganMs(applied) <= toMs && !splitsVote(applied.fault, plan),
  );
  const recent = all.filter(({ fault, faultKind, atMs }) => {
    // The delay only helps `chaos` to aim a pause. A pause that was over before the story was aimed at another hold.
    if (faultKind === "delay-replies") return false;
    const isAimed = faultKind === "pause-worker" && !hasCalls(history.header);
    const endMs = healedMs.get(fault) ?? (hasCalls(history.header) ? Infinity : atMs);
    return endMs >= firstMs - (isAimed ? 0 : history.header.ttlMs);
  });
  // A test may give each node the same fault.
  const isFew = all.length <= Math.max(FAULTS_MAX, history.header.nodes.length);
  const showsAll = hasCalls(history.header) && (plan?.promises !== undefined || isFew);
  return (showsAll ? all : recent.slice(-FAULTS_MAX)).map((applied) => ({
    atMs: beganMs(applied),
    seq: applied.seq,
    actor: "lab",
    text: faultSentence(applied, run),
    weight: WEIGHTS.fault,
  }));
}
