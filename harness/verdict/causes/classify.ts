/**
 * Gives a piece of evidence its severity. cause-table.ts has a rule for each symptom, and many of those rules depend on
 * why the cited leases were unprotected. This file finds those reasons and applies the rule.
 */
import { keysOf } from "../../evidence/keys/key-lives.ts";
import type { Hold } from "../../evidence/leases/holds.ts";
import { workerPauses } from "../../evidence/outages.ts";
import { contains } from "../../evidence/reachability.ts";
import { hasCalls } from "../../model/history/history.ts";
import { type Severity, worstOf } from "../../model/severity.ts";
import { isRedis } from "../../model/system-name.ts";
import type { Evidence } from "../checker.ts";
import { findDangers } from "../redis/danger.ts";
import { SYMPTOMS, UNNAMED } from "./cause-table.ts";
import { rated } from "./cause.ts";
import type { KnownRun } from "./claims.ts";
import { leaseCauses } from "./diagnosis.ts";
import { cite, isInjected } from "./facts.ts";
import { lacksDeadline } from "./ratings.ts";
import { classifySections } from "../service/section-causes.ts";
import { lostCounter } from "./rules/shared-values.ts";

export function classify(evidence: Evidence, run: KnownRun): Severity {
  const { history } = run;
  if (!hasCalls(history.header)) return classifySections(evidence, history);
  const row = SYMPTOMS[evidence.code ?? ""];
  const cited = cite(history, evidence.seqs);
  // Some locks take their owner values from a counter. If a node loses that counter, two holds get the same value, and
  // that explains most evidence about them. It does not explain a broken promise, or a command that ignores the value.
  const repeat = cited.holds.map((hold) => lostCounter(hold, run)).find(Boolean);
  if (repeat !== undefined && row?.promise === undefined && evidence.code !== "foreign-change")
    return rated(repeat, run).severity;
  const ofLeases = (): Severity | undefined =>
    worstOf(
      cited.holds.flatMap((hold) =>
        isRedis(history.header) ? leaseSeverities(hold, run) : pauseSeverities(hold, cited.holds, run),
      ),
    );
  return row?.severity({ ...evidence, ...cited, ofLeases }, run) ?? UNNAMED.unknown;
}

/** One for each reason why the lease was invalid or unprotected. */
function leaseSeverities(hold: Hold, run: KnownRun): readonly Severity[] {
  const { history } = run;
  const severities = leaseCauses(hold, run).map((cause) => rated(cause, run).severity);
  if (keysOf(history, hold).some(({ seqs }) => isInjected(history.events[seqs.at(-1) ?? -1], run)))
    return [...severities, UNNAMED.injected];
  return severities.length === 0 && findDangers(history, [hold]).length > 0 ? [UNNAMED.unknown] : severities;
}

/**
 * For a system other than Redis masters, the lab sees no keys, and can explain an overlap in only one way. The holder
 * was paused while a rival acquired, and its lock has no deadline that it could have checked afterwards.
 */
function pauseSeverities(hold: Hold, rivals: readonly Hold[], { history }: KnownRun): readonly Severity[] {
  const missedRival = workerPauses(history)
    .filter(({ worker }) => worker === hold.worker)
    .some((pause) => rivals.some((rival) => rival !== hold && contains(pause, rival.granted.atMs)));
  return missedRival && lacksDeadline(hold) ? [UNNAMED.pausedWithoutDeadline] : [];
}
