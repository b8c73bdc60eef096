/** Explains a lock that renews itself for too long, or not at all. */
import { actOf } from "../../../evidence/commands/command-table.ts";
import type { KeyLife } from "../../../evidence/keys/key-life.ts";
import { keysOf } from "../../../evidence/keys/key-lives.ts";
import { type Call, callerOf, callsOf } from "../../../evidence/leases/calls.ts";
import { holdsById } from "../../../evidence/leases/holds.ts";
import { roundsIn } from "../../../evidence/rounds.ts";
import type { Answered } from "../../../model/history/event.ts";
import type { History } from "../../../model/history/history.ts";
import { formatMs } from "../../checker.ts";
import type { KnownRun } from "../claims.ts";
import { blockersOf, type Facts, renewalAfterRelease } from "../facts.ts";
import { onNodes } from "../places.ts";
import { type Observed, skipsRelease } from "./observations.ts";

/** A key that kept a waiter out, because its holder went on renewing it after the release. */
export function lingeringRenewal(evidence: Facts["evidence"], { history }: KnownRun): Observed | undefined {
  const isOfJob = evidence.events[0]?.kind === "job";
  for (const key of isOfJob ? keysOf(history, evidence.holds[0]) : blockersOf(history, evidence)) {
    const late = renewalAfterRelease(history, key);
    if (late === undefined) continue;
    const { release, renewal } = late;
    const cause = `${release.worker} called release at ${formatMs(release.atMs)} ms, but still renewed its key at ${formatMs(renewal.atMs)} ms`;
    const seqs = [release.seq, renewal.seq, ...evidence.seqs];
    if (skipsRelease(history, release.hold))
      return {
        cause: `${release.worker}'s job threw at ${formatMs(release.atMs)} ms, and withLock neither released the key nor stopped its renewal. It still renewed the key at ${formatMs(renewal.atMs)} ms`,
        seqs,
        fix: "Stop the renewal and release the lock in a `finally` block, so that both happen when the job throws",
      };
    const surplus = surplusText(history, key, release);
    if (surplus === undefined) return { cause, seqs };
    const fix =
      "Do not send an acquire again after a timeout, or make sure that a repeated acquire does not raise the count. Also stop the renewal when the caller releases its last hold";
    return { cause: `${cause}. ${surplus}`, seqs, fix };
  }
  return undefined;
}

/** Describes one acquire that raised a re-entry count several times, so that one release did not free the key. */
function surplusText(
  history: History,
  key: KeyLife,
  release: { readonly call: string; readonly hold: string },
): string | undefined {
  const countsIn = (call: Call | undefined): readonly Answered[] =>
    (call === undefined ? [] : roundsIn(history, call))
      .flatMap((round) => (round.call === undefined ? [] : round.commands))
      .filter(({ node, atMs }) => node === key.node && atMs >= key.fromMs)
      .flatMap((command): readonly Answered[] => command.ran ?? [command])
      .filter((step) => step.key === undefined && actOf(step.command) === "count");
  const acquire = callsOf(history).find(({ id }) => id === holdsById(history).get(release.hold)?.call);
  const raises = countsIn(acquire);
  const last = raises.at(-1);
  const lowered = countsIn(callsOf(history).find(({ id }) => id === release.call)).at(-1);
  const left = lowered?.reply === "1" ? 1 : (lowered?.number ?? 0);
  if (acquire === undefined || last?.number !== raises.length || left < 1) return undefined;
  return `One acquire by ${callerOf(acquire.id)} ran ${last.command} ${raises.length} times${onNodes(history, [key])}, and the release lowered that count only to ${left}`;
}
