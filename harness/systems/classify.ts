/** Decides whether a piece of evidence shows a bug, a missing safeguard or a limit. An unknown cause is a bug. */
import type { Evidence } from "../checkers/checker.ts";
import { isForeignLock } from "../clients/libraries.ts";
import type { HistoryEvent } from "../model/history/event.ts";
import { eventsAmong, eventsOf, hasEvent } from "../model/history/events-of.ts";
import { isGuardKey } from "../model/history/guard-silences.ts";
import type { Hold } from "../model/history/holds.ts";
import { keyLives, livesOf } from "../model/history/key-lives.ts";
import { workerPauses } from "../model/history/outages.ts";
import type { LockPromise } from "../model/plan/promises.ts";
import { type Severity, worstOf } from "../model/severity.ts";
import { isRedis } from "../model/system-name.ts";
import {
  holdsAmong,
  type KnownRun,
  lacksDeadline,
  severityOfBreaking,
  severityOfCause,
} from "./redis/checkers/cause-severity.ts";
import { findDangers } from "./redis/checkers/danger.ts";
import { leaseCauses } from "./redis/checkers/diagnosis.ts";

/** Evidence of these codes is a bug only if the lock makes the promise. */
const PROMISE_OF_CODE: ReadonlyMap<string | undefined, LockPromise> = new Map([
  ["late-call", "time-limits"],
  ["slow-acquire", "time-limits"],
  ["leftover-key", "cleanup"],
  ["reused-value", "cleanup"],
  ["late-recovery", "progress"],
  ["no-progress", "progress"],
]);

export function classify(evidence: Evidence, run: KnownRun): Severity {
  const { header, events } = run.history;
  const promise = PROMISE_OF_CODE.get(evidence.code);
  if (promise === "progress" && isBlockedByLateKey(evidence, run)) return "limit";
  if (promise !== undefined) return severityOfBreaking(promise, run);
  // Sections do not show why they overlap, only whether fencing made that harmless.
  if (header.evidence === "sections")
    return evidence.code === "section-overlap" && header.fencing ? "limit" : "bug";
  const cited = evidence.seqs.flatMap((seq) => events[seq] ?? []);
  const ofLeases = (): readonly Severity[] =>
    holdsAmong(cited, run.history).flatMap((hold) => leaseSeverities(hold, run));
  const ofTokens = (): Severity => (lacksDurableCounter(evidence, run) ? "safeguard" : "bug");
  switch (evidence.code) {
    case "lease-overlap":
    case "unprotected-lease":
    case "no-quorum":
      return worstOf(ofLeases()) ?? "bug";
    case "section-overlap":
      return worstOf(ofLeases()) ?? "limit";
    case "stale-write":
    case "lost-update":
      return worstOf(isFenced(run) ? ofLeases() : ["safeguard", ...ofLeases()]) ?? ofTokens();
    case "falling-token":
      return worstOf(ofLeases()) ?? ofTokens();
    case "repeated-token":
      return ofTokens();
    case "foreign-change":
      return cited.some((event) => isPlannedDelete(event, run)) ? "limit" : "bug";
    default:
      return "bug";
  }
}

/** One for each reason why the lease was invalid or unprotected. */
function leaseSeverities(hold: Hold, run: KnownRun): readonly Severity[] {
  const { history } = run;
  if (!isRedis(history.header)) {
    const wasPaused = workerPauses(history).some(
      ({ worker, fromMs, toMs }) =>
        worker === hold.worker && fromMs < hold.believedUntil.atMs && toMs > hold.granted.atMs,
    );
    return wasPaused && lacksDeadline(hold) ? ["safeguard"] : [];
  }
  const wasDeleted = livesOf(history, hold.value).some(({ seqs }) =>
    isPlannedDelete(history.events[seqs.at(-1) ?? -1], run),
  );
  const severities = leaseCauses(history, hold).map((cause) => severityOfCause(cause, run));
  if (wasDeleted) return [...severities, "limit"];
  const isUnexplained =
    severities.length === 0 && hold.value !== undefined && findDangers(history, [hold]).length > 0;
  return isUnexplained ? ["bug"] : severities;
}

/** Fencing protects a read-modify-write only if the read is fenced too. */
function isFenced({ history, plan }: KnownRun): boolean {
  return history.header.fencing && (plan?.settings.fenceReads !== false || !hasEvent(history, "read-judged"));
}

/** Whether a key outlasted the bound because its node's clock was stepped back. */
function isBlockedByLateKey({ toMs }: Evidence, { history }: KnownRun): boolean {
  return eventsOf(history, "clock-jumped").some(
    ({ node, byMs, atMs }) =>
      byMs < 0 &&
      keyLives(history).some(
        (key) =>
          key.node === node &&
          !isGuardKey(key.resource) &&
          key.fromMs <= atMs &&
          atMs <= toMs &&
          toMs <= key.toMs,
      ),
  );
}

/** The fault `delete-key` is a bare DEL too. */
function isPlannedDelete(event: HistoryEvent | undefined, { history, plan }: KnownRun): boolean {
  if (event?.kind !== "key-deleted" || event.claimedValue !== undefined) return false;
  return eventsOf(history, "fault-applied").some(
    ({ fault: id, nodes, atMs }) =>
      nodes.includes(event.node) &&
      Math.abs(atMs - event.atMs) <= history.header.schedulingGraceMs &&
      plan?.faults.find((planned) => planned.id === id)?.fault.kind === "delete-key",
  );
}

/** Tokens need one counter that loses nothing. A foreign lock may keep its counter on the nodes. */
function lacksDurableCounter({ toMs }: Evidence, { history, plan }: KnownRun): boolean {
  if (plan === undefined) return false;
  if (plan.settings.tokenSource !== "counter") return true;
  return eventsAmong(history, ["fault-applied", "node-down", "key-deleted"]).some((event) => {
    if (event.atMs > toMs) return false;
    if (event.kind === "fault-applied")
      return plan.faults.some(({ id, fault }) => id === event.fault && fault.kind === "rewind-counter");
    return event.cause !== "command" && isForeignLock(plan.strategy);
  });
}
