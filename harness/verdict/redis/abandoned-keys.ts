/** Finds keys that a foreign lock left to expire, although it could have deleted them. Other callers must wait for them. */
import type { KeyLife } from "../../evidence/keys/key-life.ts";
import { keyLives } from "../../evidence/keys/key-lives.ts";
import { sendersOf, writesOf } from "../../evidence/keys/key-writes.ts";
import { acquiresOf, callerOf, callsOf } from "../../evidence/leases/calls.ts";
import { holdsById, holdsWithValue } from "../../evidence/leases/holds.ts";
import { unloadedScripts } from "../../evidence/lost-scripts.ts";
import { roundOf, roundsOf, sentAtMs } from "../../evidence/rounds.ts";
import { isTestOf } from "../../model/faults/fault.ts";
import { eventsOf, hasEvent } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import { LAST_TRY } from "../../model/plan/promises.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { type Evidence, formatMs } from "../checker.ts";
import { ownKeysOf } from "./observed-grants.ts";

const isLeft = ({ end }: KeyLife): boolean => end.kind === "expired" || end.kind === "still-there";

/** A release whose script the node no longer had, and which did not send that script again. */
export function findScriptlessReleases(history: History): readonly Evidence[] {
  const refused = unloadedScripts(history);
  return (refused.length === 0 ? [] : callsOf(history)).flatMap((call) => {
    const hold = call.kind === "release" ? holdsById(history).get(call.hold) : undefined;
    if (hold === undefined || call.returned === undefined) return [];
    const own = refused.filter(
      (command) =>
        command.worker === call.worker &&
        (command.calls?.includes(call.id) ?? sentAtMs(command) >= call.invoked.atMs),
    );
    for (const key of ownKeysOf(history, hold).filter(isLeft)) {
      const command = own.find(({ node, atMs }) => node === key.node && key.fromMs < atMs && atMs < key.toMs);
      if (command === undefined) continue;
      const sentence = `${callerOf(call.id)}'s release sent EVALSHA after the node had lost its scripts, and did not send the script again. Its key stayed`;
      const seqs = [call.returned.moment.seq, command.seq];
      return { code: "scriptless-release", sentence, fromMs: command.atMs, toMs: key.toMs, seqs };
    }
    return [];
  });
}

/**
 * An acquire that gave up after a delayed reply or a pause, and never tried to delete its key. Under other faults an undo
 * can be lost on its way, so only the plan that tests the undo is judged.
 */
export function findMissingUndos(history: History, plan: RunPlan | undefined): readonly Evidence[] {
  if (!isTestOf("undo", plan)) return [];
  return acquiresOf(history).flatMap(({ id, worker, invoked, returned }) => {
    if (returned?.code === undefined) return [];
    const failed = returned.moment;
    const key = keyLives(history)
      .filter((one) => one.end.kind === "expired" && sendersOf(history, one).includes(worker))
      .filter(({ fromMs, toMs }) => invoked.atMs <= fromMs && fromMs <= failed.atMs && failed.atMs < toMs)
      .find((one) => !mayHaveTriedUndo(history, one));
    if (key === undefined) return [];
    const when = hasEvent(history, "worker-paused") ? "after a pause" : "while its reply was delayed";
    const sentence = `${callerOf(id)}'s acquire gave up at ${formatMs(failed.atMs)} ms, ${when}. But its command had set the key. Nothing deleted that key, so it stayed until ${formatMs(key.toMs)} ms`;
    return {
      code: "missing-undo",
      sentence,
      fromMs: failed.atMs,
      toMs: key.toMs,
      seqs: [failed.seq, ...key.seqs],
    };
  });
}

/** A waiter whose last attempt won a quorum, and which then gave up and left those keys. No fault was in its way. */
export function findIgnoredWins(history: History): readonly Evidence[] {
  if (!history.header.workers.includes(LAST_TRY) || hasEvent(history, "fault-applied")) return [];
  const call = acquiresOf(history).find(({ worker }) => worker === LAST_TRY);
  if (call?.returned?.code === undefined) return [];
  const failed = call.returned.moment;
  const keys = keyLives(history)
    .filter((key) => isLeft(key) && sendersOf(history, key).includes(LAST_TRY))
    .filter((key) => key.fromMs <= failed.atMs && failed.atMs < key.toMs)
    .filter((key) => !mayHaveTriedUndo(history, key, key.toMs));
  if (keys.length < history.header.quorum) return [];
  const toMs = Math.min(...keys.map((key) => key.toMs));
  const sentence = `a waiter's acquire gave up at ${formatMs(failed.atMs)} ms, although its last attempt had set the key. That key stayed until ${formatMs(toMs)} ms`;
  const seqs = [...keys.flatMap((key) => key.seqs), failed.seq];
  return [{ code: "ignored-win", sentence, fromMs: failed.atMs, toMs, seqs }];
}

/** Whether the worker later shortened the key's life, or sent anything but its attempt again. */
function mayHaveTriedUndo(history: History, key: KeyLife, untilMs = Infinity): boolean {
  const writes = writesOf(history, key);
  const attempt = roundOf(history, writes[0]);
  if (attempt === undefined || roundOf(history, writes.at(-1)) !== attempt) return true;
  return roundsOf(history)
    .filter(({ worker, name }) => worker === attempt.worker && name !== attempt.name)
    .some(({ commands }) =>
      commands.some(({ node, atMs }) => node === key.node && atMs > key.fromMs && atMs < untilMs),
    );
}

/**
 * An acquire has given up, but its loop goes on, and takes the key for nobody. After a fault, a client may also send a
 * queued command late, so only a worker that no fault has touched is judged.
 */
export function findLateAttempts(history: History): readonly Evidence[] {
  const faults = eventsOf(history, "fault-applied");
  return keyLives(history).flatMap((key) => {
    const late = key.end.kind === "expired" ? lateAttemptOn(history, key) : undefined;
    if (late === undefined) return [];
    const { worker, ...evidence } = late;
    return faults.some(({ workers }) => workers.length === 0 || workers.includes(worker)) ? [] : evidence;
  });
}

/** The evidence, if no caller was granted this key, and its worker sent the command after its acquire had failed. */
function lateAttemptOn(history: History, key: KeyLife): (Evidence & { readonly worker: string }) | undefined {
  if (holdsWithValue(history, key.value).length > 0) return undefined;
  const [set, ...later] = writesOf(history, key);
  const command = roundOf(history, set)?.commands[0];
  if (set === undefined || later.length > 0 || command?.calls?.length !== 0) return undefined;
  const { worker } = command;
  const calls = callsOf(history).filter(
    (call) => call.worker === worker && call.invoked.atMs < sentAtMs(command),
  );
  const last = calls.at(-1);
  const failed =
    last?.kind === "acquire" && last.returned?.code !== undefined ? last.returned.moment : undefined;
  // Another caller of the process may hold the lock, and renew it with a new value.
  if (
    failed === undefined ||
    failed.atMs >= sentAtMs(command) ||
    calls.some(({ id }) => callerOf(id) !== worker)
  )
    return undefined;
  const sentence = `${worker}'s acquire had given up at ${formatMs(failed.atMs)} ms, but it went on trying, and took the key at ${formatMs(set.atMs)} ms. No caller got that lock, so nobody released it`;
  return {
    code: "late-attempt",
    property: "liveness",
    worker,
    sentence,
    fromMs: set.atMs,
    toMs: key.toMs,
    seqs: [failed.seq, set.seq],
  };
}
