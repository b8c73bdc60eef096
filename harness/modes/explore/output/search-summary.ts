/** The summary of a random or exhaustive search. */
import { situationOfKind, SITUATIONS } from "../../../model/faults/situations.ts";
import { listText } from "../../../model/list-text.ts";
import type { Renewal } from "../../../model/locks/renewal.ts";
import { countText } from "../../../model/number-text.ts";
import { EXIT_CODES } from "../../../report/exit-code.ts";
import {
  type Danger,
  dangerTexts,
  isLateHolder,
  lateHoldersOf,
  openSituations,
  OUTLASTED,
  RENEWALS_STOPPED,
  untestedRenewals,
} from "../../../report/summary/dangers.ts";
import {
  beyondSimulation,
  lockText,
  sentenceOf,
  serversText,
  situationsIn,
  situationsText,
  type Summary,
  unmetIn,
} from "../../../report/summary/summary.ts";
import { addExposures } from "../../../verdict/exposure.ts";
import type { ExhaustiveReport, ExploreReport } from "./explore-report.ts";
import type { Omission } from "../adapters/adapter-drafts.ts";

/** The default in simulation. */
export const THOROUGH_SCHEDULES = 1000;

/** The probes for these safeguards use a slow link. In other runs, other faults can show them too. */
const SHOWN_BY_SLOW_LINK = new Set(["missing-undo", "unbounded-wait"]);

export function searchSummary(report: ExploreReport | ExhaustiveReport): Summary {
  const summary = "bounds" in report ? exhaustiveSummary(report) : randomSummary(report);
  return report.exitCode === EXIT_CODES.ok ? summary : { ...summary, survived: [], open: [], untested: [] };
}

function randomSummary(report: ExploreReport): Summary {
  const { question, tally, probed } = report;
  const { strategy, backend = "simulated", allow } = question;
  const servers = serversText(tally.exposure, { backends: [backend] });
  const lifted = allow.length === 0 ? "" : ` (--allow ${allow.join(", ")})`;
  const randomCount = report.targeted?.generatedCount;
  const random =
    randomCount === undefined || (randomCount === 0 && report.targeted?.omitted !== undefined)
      ? ""
      : `, ${randomCount} of them random,`;
  const schedules = `${countText(tally.scheduleCount, "schedule")} of faults${lifted}${random}`;
  const exposure = addExposures(tally.exposure, probed);
  const dangers = dangersOf(report);
  const open = openSituations(dangers, renewalOf(report));
  // Work that outlasts the TTL overlaps under any fault, so one harmless incident is enough for an ordinary one.
  // A search does not judge what a late holder does to the data.
  const survived = situationsIn(exposure, ({ met, harmed }, name) => {
    const { defeats } = SITUATIONS[name];
    if (open.includes(name)) return false;
    if (name === "slow-link" && dangers.some(({ code }) => SHOWN_BY_SLOW_LINK.has(code))) return false;
    if (name === "lost-scripts") return harmed === 0;
    return defeats === undefined ? harmed < met : defeats === "lease" && harmed === 0;
  });
  return {
    tested: [sentenceOf(`${lockText(strategy)}, in ${schedules} ${servers}`)],
    survived:
      tally.exposure === undefined
        ? []
        : [sentenceOf(situationsText(survived, exposure) || "no fault met a lock")],
    open: [...openTexts(report), ...errorRetryTexts(report)],
    untested: [
      ...(tally.exposure === undefined ? [] : [situationsText(unmetIn(exposure), exposure)].filter(Boolean)),
      ...untestedRenewals(renewalOf(report), question.unrenewedForMs),
      ...(backend === "simulated" ? beyondSimulation(strategy) : serverItems(report)),
      ...(tally.scheduleCount < THOROUGH_SCHEDULES ? [`rare races (--schedules ${THOROUGH_SCHEDULES})`] : []),
    ],
  };
}

const renewalOf = ({ question, tally }: ExploreReport): Renewal | undefined =>
  question.renewal ?? tally.exposure?.renewal;

function dangersOf(report: ExploreReport): readonly Danger[] {
  const needsScripts = (report.probed?.situations["lost-scripts"]?.harmed ?? 0) > 0;
  const missing = (report.safeguards ?? [])
    .flatMap(({ cause }) => cause ?? [])
    .map((cause) =>
      needsScripts && cause.code === "missing-release" ? { ...cause, code: "scriptless-release" } : cause,
    );
  return [
    ...lateHoldersOf(renewalOf(report), report.tally.exposure),
    ...missing.filter((one) => !isLateHolder(one)),
  ];
}

function openTexts(report: ExploreReport): readonly string[] {
  const { tally, question } = report;
  const overlapCount = tally.exposure?.overlapCount ?? 0;
  // Within the assumptions, a search passes only if no two leases overlap. So each overlap has a late holder.
  const isWithin = question.allow.length === 0;
  const hasStopped = dangersOf(report).includes(RENEWALS_STOPPED);
  const lateCount = overlapCount - (hasStopped ? (tally.exposure?.lateHolders?.["undisturbed"] ?? 0) : 0);
  const seen = (dangers: readonly Danger[]): string | undefined =>
    dangers.some(isLateHolder) && isWithin && lateCount > 0
      ? `seen in ${countText(lateCount, "schedule")}`
      : undefined;
  const allowed = situationsIn(
    tally.exposure,
    ({ harmed }, name) => !isWithin && harmed > 0 && SITUATIONS[name].defeats === "lease",
  );
  return [
    ...dangerTexts(dangersOf(report), {
      seen,
      hasTokens: tally.exposure?.hasTokens,
      renewal: renewalOf(report),
      renewalGap: tally.exposure?.renewalGap ?? report.probed?.renewalGap,
    }),
    ...(allowed.length === 0
      ? []
      : [`Two holders in schedules with ${situationsText(allowed)}. --fail-on allows that.`]),
    ...(isWithin || overlapCount === 0 ? [] : [`Work overlapped in ${countText(overlapCount, "schedule")}.`]),
  ];
}

function errorRetryTexts({ question: { errorRetriesPerSecond } }: ExploreReport): readonly string[] {
  if (errorRetriesPerSecond === undefined) return [];
  return [
    `An acquire retries an error without a pause. One caller sent about ${errorRetriesPerSecond} commands a second to a failing server, and a faster network allows more. Wait before each retry.`,
  ];
}

/** Needs that are stored under a name from the code, and are no situation. */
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
    const situation = situationOfKind(need);
    return situation === undefined ? (NEED_WORDS[need] ?? need) : SITUATIONS[situation].words;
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
