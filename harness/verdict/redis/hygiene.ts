/** The `hygiene` checker: a client must not modify another owner's key or leak its own. */
import { isGuardKey } from "../../evidence/keys/guard-silences.ts";
import { unknownCommandText } from "../../evidence/keys/key-change.ts";
import { eventsOf, hasEvent } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { unknown, type Verdict, verdictFromEvidence } from "../checker.ts";
import {
  findIgnoredWins,
  findLateAttempts,
  findMissingUndos,
  findScriptlessReleases,
} from "./abandoned-keys.ts";
import { findKeysOfFailedJobs } from "./failed-jobs.ts";
import { findIdleRelease, findLeaks } from "./leaks.ts";
import { findWrongUnits } from "./observed-grants.ts";
import { findWrongChanges } from "./wrong-changes.ts";

export function checkHygiene(history: History, _demands?: unknown, plan?: RunPlan): Verdict {
  const evidence = [
    ...findWrongUnits(history),
    ...findWrongChanges(history),
    ...findKeysOfFailedJobs(history),
    ...findScriptlessReleases(history),
    ...findMissingUndos(history, plan),
    ...findLateAttempts(history),
    ...findIgnoredWins(history),
    ...findLeaks(history, plan),
    ...findIdleRelease(history),
  ];
  const gap = evidence.length > 0 ? undefined : gapInRecord(history);
  return gap === undefined ? verdictFromEvidence(evidence) : unknown(gap);
}

function gapInRecord(history: History): string | undefined {
  const unknownCommand = unknownCommandText(history);
  if (unknownCommand !== undefined) return unknownCommand;
  const unread = eventsOf(history, "key-changed").find(({ to }) => to === "unknown");
  if (unread !== undefined)
    return `the lab cannot tell what ${unread.by?.command ?? "a command"} did to the key on ${unread.node}`;
  if (eventsOf(history, "key-set").every(({ resource }) => isGuardKey(resource)))
    return "no key was ever seen on a node";
  return hasEvent(history, "run-ended")
    ? undefined
    : "the run ended before the nodes were scanned for leaked keys";
}
