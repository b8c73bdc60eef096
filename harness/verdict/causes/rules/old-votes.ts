/**
 * A grant may count the key of an earlier attempt. `retry-finds-own-key` sets its key on A. Its second attempt asks A again,
 * writes only on B, and counts both. The key on A then expires before the lease ends.
 */
import { isScript } from "../../../evidence/commands/command-table.ts";
import type { KeyLife } from "../../../evidence/keys/key-life.ts";
import { keysOf } from "../../../evidence/keys/key-lives.ts";
import { type ExpiryWrite, writesOf } from "../../../evidence/keys/key-writes.ts";
import type { Hold } from "../../../evidence/leases/holds.ts";
import { type CommandRun, roundOf, roundsIn, sentAtMs } from "../../../evidence/rounds.ts";
import type { History } from "../../../model/history/history.ts";
import type { Loss } from "../facts.ts";
import { lastAttempt } from "../replies.ts";

export function hasOldVote(history: History, { hold, grant, vote }: Loss): boolean {
  if (grant?.kind !== "acquire-granted" || vote === undefined) return false;
  const attemptMs = lastAttemptMs(history, vote) ?? reportedAttemptMs(history, hold);
  const isNew = (key: KeyLife): boolean =>
    writesOf(history, key).some(({ atMs }) => attemptMs <= atMs && atMs <= grant.atMs);
  return vote.atMs < attemptMs && keysOf(history, hold).filter(isNew).length < history.header.quorum;
}

/** When the call's last attempt began, judged by the command that had set this key. */
function lastAttemptMs(history: History, vote: ExpiryWrite): number | undefined {
  const first = roundOf(history, vote);
  if (first?.call === undefined) return undefined;
  const last = lastAttempt(history, first.call).find(({ name }) => name === first.name);
  if (last === undefined) return undefined;
  // A second script that writes nothing may have another job, such as fetching a token.
  if (isScript(last.commands[0].command) && last.writes.length === 0) return undefined;
  const rounds = roundsIn(history, first.call).filter(({ name }) => name === first.name);
  const commands = rounds.flatMap((round) => round.commands).filter(({ error }) => error !== "NOSCRIPT");
  const passMs = lastPassMs(commands);
  // After a reconnect, the client of `COUNTS_FROM_LATER` sends a command again. That reaches few nodes, and writes nothing.
  const askedCount = commands.filter((command) => sentAtMs(command) >= passMs).length;
  const hasWritten = rounds.some(({ writes }) => writes.some(({ atMs }) => atMs >= passMs));
  return hasWritten || askedCount >= history.header.quorum ? passMs : undefined;
}

/**
 * When the last pass over the nodes began. A lock may ask them one after the other, and wait long for each. So only a
 * node that is asked twice shows a new attempt.
 */
function lastPassMs(commands: readonly CommandRun[]): number {
  const repeated = [...Map.groupBy(commands, ({ node }) => node).values()].flatMap((all) => all.at(-2) ?? []);
  const earlierPassMs = Math.max(...repeated.map(sentAtMs));
  return Math.min(...commands.map(sentAtMs).filter((sentMs) => sentMs > earlierPassMs));
}

/** The mutant of S28 records no commands, but reports its votes. Its last attempt began at most one round trip before its last key. */
function reportedAttemptMs(history: History, hold: Hold): number {
  const votes = hold.votes?.filter((vote) => vote.kind === "granted") ?? [];
  const keys = keysOf(history, hold).filter(({ fromMs }) => fromMs <= hold.granted.atMs);
  const setMsOn = (node: string): number => keys.findLast((key) => key.node === node)?.fromMs ?? 0;
  const startsMs = votes.map(
    ({ node, roundTripMs }) => setMsOn(node) - roundTripMs - history.header.nodeStampUncertaintyMs,
  );
  return Math.max(hold.grant.attemptedAtMs ?? 0, ...startsMs);
}
