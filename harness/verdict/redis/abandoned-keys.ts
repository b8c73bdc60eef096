/** Finds keys that a foreign lock left to expire, although it could have deleted them. Other callers must wait for them. */
import type { KeyLife } from "../../evidence/keys/key-life.ts";
import { keyLives } from "../../evidence/keys/key-lives.ts";
import { sendersOf, writesOf } from "../../evidence/keys/natural-expiry.ts";
import { acquiresOf, callerOf, callsOf } from "../../evidence/leases/calls.ts";
import { holdsById } from "../../evidence/leases/holds.ts";
import { unloadedScripts } from "../../evidence/lost-scripts.ts";
import { roundOf, roundsOf, sentAtMs } from "../../evidence/rounds.ts";
import { isTestOf } from "../../model/faults/fault.ts";
import type { History } from "../../model/history/history.ts";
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
 * An acquire that gave up while its replies were delayed, and never tried to delete its key. Under other faults an undo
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
    const sentence = `${callerOf(id)}'s acquire failed at ${formatMs(failed.atMs)} ms, although it had set its key. Nothing deleted that key, so it stayed until ${formatMs(key.toMs)} ms`;
    return {
      code: "missing-undo",
      sentence,
      fromMs: failed.atMs,
      toMs: key.toMs,
      seqs: [failed.seq, ...key.seqs],
    };
  });
}

/** Whether the worker later shortened the key's life, or sent anything but its attempt again. */
function mayHaveTriedUndo(history: History, key: KeyLife): boolean {
  const writes = writesOf(history, key);
  const attempt = roundOf(history, writes[0]);
  if (attempt === undefined || roundOf(history, writes.at(-1)) !== attempt) return true;
  return roundsOf(history)
    .filter(({ worker, name }) => worker === attempt.worker && name !== attempt.name)
    .some(({ commands }) => commands.some(({ node, atMs }) => node === key.node && atMs > key.fromMs));
}
