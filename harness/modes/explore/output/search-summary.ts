/** The summary of a random or exhaustive search. */
import { FAULT_CATALOGUE, isFaultKind } from "../../../model/faults/fault-catalogue.ts";
import { type Situation, SITUATIONS } from "../../../model/faults/situations.ts";
import { listText } from "../../../model/list-text.ts";
import { adapterClientOf } from "../../../model/locks/libraries.ts";
import type { Renewal } from "../../../model/locks/renewal.ts";
import { countText } from "../../../model/number-text.ts";
import { EXIT_CODES } from "../../../report/exit-code.ts";
import {
  type Danger,
  dangerTexts,
  isLateHolder,
  lateHoldersOf,
  OUTLASTED,
  RENEWALS_STOPPED,
  untestedRenewals,
} from "../../../report/summary/dangers.ts";
import {
  beyondSimulation,
  type FaultRow,
  lockText,
  sentenceOf,
  serversText,
  situationsIn,
  type Summary,
} from "../../../report/summary/summary.ts";
import { faultRows } from "../../../report/summary/fault-table.ts";
import { faultName } from "../../../model/faults/fault-names.ts";
import { type Allowance, ALLOWANCE_NAMES } from "../../../model/plan/allowance.ts";
import type { Tally } from "../explore-range.ts";
import { addExposures } from "../../../verdict/exposure.ts";
import type { ExhaustiveReport, ExploreReport } from "./explore-report.ts";
import type { Omission } from "../adapters/adapter-drafts.ts";

/** The default in simulation. */
export const THOROUGH_SCHEDULES = 1000;

export function searchSummary(report: ExploreReport | ExhaustiveReport): Summary {
  const summary = "bounds" in report ? exhaustiveSummary(report) : randomSummary(report);
  return report.exitCode === EXIT_CODES.ok
    ? summary
    : { tested: summary.tested, survived: [], open: [], untested: [] };
}

function randomSummary(report: ExploreReport): Summary {
  return {
    tested: [testedText(report)],
    ...(report.tally.exposure && { faults: faultsOf(report) }),
    survived: [],
    open: [...lockDangerTexts(report), ...beyondAssumptionsTexts(report)],
    warnings: errorRetryTexts(report),
    untested: untestedItems(report),
  };
}

function testedText(report: ExploreReport): string {
  const { question, tally } = report;
  const { strategy, backend = "simulated", allow } = question;
  const servers = serversText(tally.exposure, { backends: [backend] });
  const lifted = allow.length === 0 ? "" : ` (--allow ${allow.join(", ")})`;
  const schedules = `${countText(tally.scheduleCount, "schedule")} of faults${lifted}${randomCountClause(report)}`;
  return sentenceOf(`${lockText(strategy)}, in ${schedules} ${servers}`);
}

/** A search on real servers runs its targeted schedules first, and records how many random ones followed. */
function randomCountClause({ targeted }: ExploreReport): string {
  if (targeted?.generatedCount === undefined) return "";
  const isAdapter = targeted.omitted !== undefined;
  if (isAdapter && targeted.generatedCount === 0) return "";
  return `, ${targeted.generatedCount} of them random,`;
}

function faultsOf(report: ExploreReport): readonly FaultRow[] {
  const exposure = addExposures(report.tally.exposure, report.probed);
  const renewal = renewalOf(report);
  const inherent = lateHoldersOf(renewal, report.tally.exposure);
  return faultRows({
    // The probes have a TTL of their own, which says nothing about the lock.
    exposure: exposure && { ...exposure, ttlsMs: report.tally.exposure?.ttlsMs ?? exposure.ttlsMs },
    renewal,
    renewalGap: exposure?.renewalGap,
    hasTokens: exposure?.hasTokens,
    seen: [...missingSafeguards(report), ...inherent.filter((danger) => danger === RENEWALS_STOPPED)],
    inherent,
    howToTest: (name) => howToTest(name, report),
  });
}

/** The situation that each assumption keeps out of a search. */
const LIFTED: Readonly<Record<Allowance, Situation>> = {
  "clock-jump": "clock-jump",
  drift: "fast-clock",
  suspend: "suspension",
  "restart-empty": "empty-restart",
  "power-loss": "empty-restart",
  "fail-over": "failover",
  exchange: "replaced-server",
  eviction: "lost-key",
  flush: "lost-key",
  "stale-disk": "empty-restart",
};

function howToTest(name: Situation, { question }: ExploreReport): string {
  const allowance = ALLOWANCE_NAMES.find((one) => LIFTED[one] === name);
  const isAllowed = question.allow.some((one) => LIFTED[one] === name);
  return allowance === undefined || isAllowed ? "Raise --schedules" : `Add --allow ${faultName(allowance)}`;
}

/** For the verdict's line: the faults of `--allow` that never freed a lock, so that no lock could have failed them. */
export function unmetAllowancesText({
  question,
  tally,
}: Pick<ExploreReport, "question"> & { readonly tally: Pick<Tally, "exposure"> }): string {
  const { exposure } = tally;
  const unmet = question.allow.filter(
    (one) => exposure !== undefined && exposure.situations[LIFTED[one]] === undefined,
  );
  return unmet.length === 0 ? "" : ` No schedule tested --allow ${listText(unmet.map(faultName))}.`;
}

function untestedItems(report: ExploreReport): readonly string[] {
  const { strategy, backend = "simulated", unrenewedForMs } = report.question;
  const isShort = report.tally.scheduleCount < THOROUGH_SCHEDULES;
  return [
    ...untestedRenewals(renewalOf(report), unrenewedForMs),
    ...(backend === "simulated" ? beyondSimulation(strategy) : serverItems(report)),
    ...(isShort ? [`rare races (--schedules ${THOROUGH_SCHEDULES})`] : []),
  ];
}

const renewalOf = ({ question, tally }: ExploreReport): Renewal | undefined =>
  question.renewal ?? tally.exposure?.renewal;

function dangersOf(report: ExploreReport): readonly Danger[] {
  const lateHolders = lateHoldersOf(renewalOf(report), report.tally.exposure);
  const otherDangers = missingSafeguards(report).filter((danger) => !isLateHolder(danger));
  return [...lateHolders, ...otherDangers];
}

function missingSafeguards({ safeguards = [], probed }: ExploreReport): readonly Danger[] {
  const causes = safeguards.flatMap(({ cause }) => cause ?? []);
  const failsWithoutScripts = (probed?.situations["lost-scripts"]?.harmed ?? 0) > 0;
  return failsWithoutScripts ? causes.map(blameReleaseOnScripts) : causes;
}

function blameReleaseOnScripts(danger: Danger): Danger {
  return danger.code === "missing-release" ? { ...danger, code: "scriptless-release" } : danger;
}

/** `--allow` adds faults that the algorithm assumes never to happen, such as a jump of a server's clock. */
const keepsAssumptions = ({ question }: ExploreReport): boolean => question.allow.length === 0;

function lockDangerTexts(report: ExploreReport): readonly string[] {
  const { exposure } = report.tally;
  const lateCount = provenLateCount(report);
  const lateText = lateCount > 0 ? `seen in ${countText(lateCount, "schedule")}` : undefined;
  return dangerTexts(dangersOf(report), {
    seen: (dangers) => (dangers.some(isLateHolder) ? lateText : undefined),
    hasTokens: exposure?.hasTokens,
    isAdapter: adapterClientOf(report.question.strategy) !== undefined,
    renewal: renewalOf(report),
    renewalGap: exposure?.renewalGap ?? report.probed?.renewalGap,
  });
}

/**
 * The schedules that must have had a late holder. Within the assumptions, a search passes only if no two leases were
 * valid at once. If two clients still worked at once, one of them worked past its lease.
 */
function provenLateCount(report: ExploreReport): number {
  const { exposure } = report.tally;
  if (exposure === undefined || !keepsAssumptions(report)) return 0;
  if (!dangersOf(report).includes(RENEWALS_STOPPED)) return exposure.overlapCount;
  // Stopped renewals are listed as a separate danger.
  const stoppedCount = exposure.lateHolders?.["undisturbed"] ?? 0;
  return exposure.overlapCount - stoppedCount;
}

/** The harm in a search with `--allow`. Only a pass prints these texts, so `--fail-on` has tolerated the harm. */
function beyondAssumptionsTexts(report: ExploreReport): readonly string[] {
  if (keepsAssumptions(report)) return [];
  const { exposure } = report.tally;
  const harmful = situationsIn(
    exposure,
    ({ harmed }, name) => harmed > 0 && SITUATIONS[name].defeats === "lease",
  );
  const overlapCount = exposure?.overlapCount ?? 0;
  const texts: string[] = [];
  if (harmful.length > 0)
    texts.push(
      `Two holders in schedules with ${listText(harmful.map((name) => SITUATIONS[name].words))}. --fail-on allows that.`,
    );
  if (overlapCount > 0) texts.push(`Work overlapped in ${countText(overlapCount, "schedule")}.`);
  return texts;
}

function errorRetryTexts({ question: { errorRetriesPerSecond } }: ExploreReport): readonly string[] {
  if (errorRetriesPerSecond === undefined) return [];
  return [
    `An acquire retries an error without a pause. One caller sent about ${errorRetriesPerSecond} commands a second to a failing server, and a faster network allows more. Wait before each retry.`,
  ];
}

/** A schedule is dropped if it needs a fault or feature that the servers lack. `SITUATIONS` has no words for these. */
const NEED_WORDS: Readonly<Partial<Record<string, string>>> = {
  "back-up-node": "restored backups",
  "hold-sync": "delayed disk syncs",
  "hold-replication": "delayed replication",
  "hold-sentinels": "delayed Sentinels",
  "deployment.behind": "servers behind Sentinels or a proxy",
};

const OMISSION_TEXTS: Readonly<Record<Omission, string>> = {
  extension: "extensions that the caller asks for (set extend in the adapter's hello)",
  "two-callers": "two callers of one lock in one process (set concurrent in the adapter's hello)",
  "two-names": "two locks in one process (the adapter must be able to hold two leases at once)",
  "faults-max": "steps that need more faults (raise --faults-max)",
  "simulation-only":
    "a process's start and first call, an error between two commands of a call, two calls in one millisecond, and jobs that throw (only a JavaScript module in simulation gets these steps)",
};

/** A short search of an adapter leaves out dozens. explore.json has all of their names. */
const UNTRIED_SHOWN_MAX = 25;

function untriedTexts(untried: readonly string[]): readonly string[] {
  if (untried.length === 0) return [];
  if (untried.length > UNTRIED_SHOWN_MAX)
    return [`${untried.length} fixed schedules (leave out --schedules)`];
  return [`${untried.length === 1 ? "scenario" : "scenarios"} ${listText(untried.toSorted())}`];
}

function serverItems({ targeted, dropped = {} }: ExploreReport): readonly string[] {
  const needs = Object.keys(dropped).map((need) => {
    const situation = isFaultKind(need) ? FAULT_CATALOGUE[need].situation : null;
    return situation === null ? (NEED_WORDS[need] ?? need) : SITUATIONS[situation].words;
  });
  const count = Object.values(dropped).reduce((sum, own) => sum + own, 0);
  return [
    ...(targeted?.omitted ?? []).map((omission) => OMISSION_TEXTS[omission]),
    ...untriedTexts(targeted?.untried ?? []),
    ...(count === 0
      ? []
      : [
          `${countText(count, "schedule")} that these servers cannot run, with ${listText([...new Set(needs)])}`,
        ]),
  ];
}

function exhaustiveSummary({ strategy, bounds }: ExhaustiveReport): Summary {
  const count = bounds.reduce((sum, { scheduleCount }) => sum + scheduleCount, 0);
  const kinds = bounds.flatMap(({ faults }) => Object.keys(faults));
  return {
    tested: [
      sentenceOf(
        `${lockText(strategy)}, in ${countText(count, "schedule")} of two workers on simulated Redis servers`,
      ),
    ],
    survived: [
      kinds.length === 0
        ? "The orders and delays of messages above."
        : `The schedules above, with these faults: ${listText([...new Set(kinds)].sort())}.`,
    ],
    open: dangerTexts([OUTLASTED]),
    untested: ["more workers, nodes or faults than above", "real servers"],
  };
}
