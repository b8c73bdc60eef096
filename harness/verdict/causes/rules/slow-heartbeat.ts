/**
 * Recognises a heartbeat that has no second chance. For example, a lock renews a TTL of 10 s every 5 s. Redis refuses the
 * renewal at 5 s, and is well again at 6 s. The next renewal comes just after 10 s, when the key has expired.
 */
import { keysOf } from "../../../evidence/keys/key-lives.ts";
import { writesOf } from "../../../evidence/keys/key-writes.ts";
import { workerPauses } from "../../../evidence/outages.ts";
import { sentAtMs } from "../../../evidence/rounds.ts";
import { eventsOf } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { formatMs } from "../../checker.ts";
import type { KnownRun } from "../claims.ts";
import { type Facts, lateWriteOf } from "../facts.ts";
import { renewalsOf } from "../remedies/culprits.ts";
import type { Observed } from "./observations.ts";

export function slowHeartbeat(evidence: Facts["evidence"], { history }: KnownRun): Observed | undefined {
  const late = lateWriteOf(history, evidence);
  const key = keysOf(history, late?.hold).find(({ end }) => end.kind === "expired");
  const written = key && writesOf(history, key).at(-1);
  if (late === undefined || key === undefined || written === undefined) return undefined;
  const [refused, ...retries] = renewalsOf(late.hold, history)
    .flatMap(({ commands }) => commands)
    .filter(({ node, seq, atMs }) => node === key.node && seq > written.seq && atMs < key.toMs);
  if (refused?.reply !== "error" || !isWellBy(key.toMs, history)) return undefined;
  const [gapMs, ttlMs] = [sentAtMs(refused) - written.atMs, key.toMs - written.atMs];
  // With a shorter gap, a second renewal was due in time. That it did not come is `stopped-renewal`.
  if (gapMs < ttlMs / 2) return undefined;
  // A retry that follows at once meets the same error, and is no second chance.
  if (retries.some(({ atMs }) => atMs > refused.atMs + ttlMs / 20)) return undefined;
  const { worker } = late.hold;
  return {
    cause: `${worker} renews a TTL of ${formatMs(ttlMs)} ms only after ${Math.round(gapMs)} ms. One renewal got an error, and the key expired before the next. ${worker} worked on, and wrote at ${formatMs(late.endMs + late.lateMs)} ms`,
    seqs: [...late.seqs, refused.seq, ...key.seqs],
  };
}

/** Whether no client was paused, and every fault had healed by this time. */
function isWellBy(atMs: number, history: History): boolean {
  const healed = eventsOf(history, "fault-healed").filter((one) => one.atMs < atMs);
  const faults = eventsOf(history, "fault-applied").filter((one) => one.atMs < atMs);
  return workerPauses(history).length === 0 && faults.length === healed.length;
}
