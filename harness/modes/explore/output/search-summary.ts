/** The summary of a random or exhaustive search. */
import { unusedAcceptances } from "../../../report/accepted-text.ts";
import { FAULT_CATALOGUE, isFaultKind } from "../../../model/faults/fault-catalogue.ts";
import { type Situation, SITUATIONS, SITUATION_NAMES } from "../../../model/faults/situations.ts";
import { isForeignLock } from "../../../model/locks/libraries.ts";
import { listText } from "../../../model/list-text.ts";
import { type Renewal, isRenewing } from "../../../model/locks/renewal.ts";
import { countText } from "../../../model/number-text.ts";
import { EXIT_CODES } from "../../../report/exit-code.ts";
import {
  beyondSimulation,
  lockText,
  sentenceOf,
  serversText,
  type Summary,
  LATE_HOLDER_TEXT,
  SECOND_TERM,
  untestedRenewals,
} from "../../../report/summary/summary.ts";
import { faultName } from "../../../model/faults/fault-names.ts";
import { type Allowance, ALLOWANCE_NAMES } from "../../../model/plan/allowance.ts";
import type { Tally } from "../explore-range.ts";
import { acceptedCodesIn, type ExhaustiveReport, type ExploreReport } from "./explore-report.ts";
import type { Omission } from "../adapters/adapter-drafts.ts";
import {
  type FaultExperiment,
  type FaultTable,
  type TableFacts,
  faultTable,
  situationName,
} from "../../../report/summary/fault-table.ts";
import { minorityTexts } from "../../../report/summary/minorities.ts";
import type { TableView } from "../../../report/html/page.ts";
import { acceptedBug, outcomeOfCause } from "../../../verdict/harms.ts";
import { tightestGap } from "../../../evidence/leases/renewal-gap.ts";
import { toleratedCause } from "../../../verdict/causes/cause.ts";
import { upperFirst } from "../../../model/letter-case.ts";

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
    ...(report.minorities && { servers: minorityTexts(report.minorities) }),
    survived: [],
    open: [],
    warnings: [...errorRetryTexts(report), ...unusedTexts(report)],
    untested: untestedItems(report),
  };
}

function testedText(report: ExploreReport): string {
  const { question, tally } = report;
  const { strategy, backend = "simulated", allow } = question;
  const servers = serversText(tally.exposure, { backends: [backend] });
  const lifted = allow.length === 0 ? "" : ` (--allow ${allow.join(", ")})`;
  const schedules = `${countText(tally.scheduleCount, "schedule")} of faults${guardCountClause(report)}${lifted}${randomCountClause(report)}`;
  return sentenceOf(`${lockText(strategy)}, in ${schedules} ${servers}`);
}

/** A search on real servers runs its targeted schedules first, and records how many random ones followed. */
function randomCountClause({ targeted }: ExploreReport): string {
  if (targeted?.generatedCount === undefined) return "";
  const isAdapter = targeted.omitted !== undefined;
  if (isAdapter && targeted.generatedCount === 0) return "";
  return `, ${targeted.generatedCount} of them random,`;
}

function faultsOf(report: ExploreReport): FaultTable {
  const tried = triedIn(report);
  const isTried = (name: string): boolean => tried.some(({ faults }) => faults.includes(name));
  const harmless = harmlessInSchedules(report).filter((name) => !isTried(name));
  return faultTable({
    ...lockFactsOf(report),
    experiments: [
      ...acceptedExperiments(report),
      ...tried,
      ...harmless.map((name) => ({ faults: [name], outcomes: [] })),
    ],
    wanted: [
      "lost-key",
      ...(isForeignLock(report.question.strategy) ? (["start-outage"] as const) : []),
      ...(isTried("failed-job") ? (["sudden-throw"] as const) : []),
      ...report.question.allow.map((one) => LIFTED[one]),
      ...SITUATION_NAMES.filter((name) => report.probed?.injected?.includes(name) === true),
    ],
    isUnread: report.question.opaqueKeys === true,
    howToTest: (name) => howToTest(name, report),
  });
}

function triedIn(report: ExploreReport): readonly FaultExperiment[] {
  if (report.experiments === undefined) return storedSafeguards(report);
  return report.experiments.map(({ outcomes, ...experiment }) => ({
    ...experiment,
    outcomes: outcomes.map(({ advice, kind = "advice", remedy = advice, ...rest }) => ({
      ...rest,
      kind,
      remedy,
    })),
  }));
}

const acceptedExperiments = ({ accepted = [] }: ExploreReport): readonly FaultExperiment[] =>
  accepted.flatMap(({ cause, folder, replay }) =>
    cause?.severity === "bug" ? { faults: [], outcomes: [acceptedBug(cause.code)], folder, replay } : [],
  );

/** One shard cannot tell, because another may have seen the cause. */
function unusedTexts(report: ExploreReport): readonly string[] {
  if (report.shards.some(({ count }) => count > 1)) return [];
  return unusedAcceptances(report.question.accept ?? [], acceptedCodesIn(report));
}

function lockFactsOf(report: ExploreReport): Pick<TableFacts, "exposure" | "renewal" | "renewalGap"> {
  const { exposure } = report.tally;
  return {
    exposure,
    renewal: renewalOf(report),
    renewalGap: tightestGap([exposure?.renewalGap, report.probed?.renewalGap]),
  };
}

/** The faults that came alone in the search's own schedules, and never did harm there. */
function harmlessInSchedules(report: ExploreReport): readonly Situation[] {
  return SITUATION_NAMES.filter((name) => {
    const { met = 0, harmed = 0, harmless = met } = report.tally.exposure?.situations[name] ?? {};
    const { defeats, stopsRenewal } = SITUATIONS[name];
    // These schedules have short work, which never depends on a renewal.
    const needsLongWork = stopsRenewal === true && isRenewing(renewalOf(report));
    // Up to 0.14.0, a flush counted as a deleted key.
    return harmless > 0 && harmed === 0 && defeats !== "holder" && name !== "lost-key" && !needsLongWork;
  });
}

/** A report up to 0.14.0 has no experiments, but each of its probes had one fault. */
function storedSafeguards(report: ExploreReport): readonly FaultExperiment[] {
  const lock = { renewal: renewalOf(report), hasTokens: report.tally.exposure?.hasTokens };
  return (report.safeguards ?? []).flatMap(({ cause, folder, replay }) => {
    const fault = cause && toleratedCause(cause.code)?.fault;
    return cause && fault ? { faults: [fault], outcomes: [outcomeOfCause(cause, lock)], folder, replay } : [];
  });
}

/** How often each fault met a lock, under the names that the table of faults uses. */
export function coverageTable(report: ExploreReport): Pick<TableView, "head" | "rows"> {
  const { exposure, faults } = report.tally;
  const head = ["Fault", "Times that it met a lock"];
  // A report up to 0.8.0 has only the kinds of fault.
  if (exposure === undefined)
    return {
      head,
      rows: Object.entries(faults)
        .map(([kind, { relevant }]) => [kind, String(relevant)])
        .toSorted(),
    };
  const rows = SITUATION_NAMES.flatMap((name) => {
    const counts = exposure.situations[name];
    return counts === undefined
      ? []
      : [[upperFirst(situationName(name, lockFactsOf(report))), String(counts.met)]];
  });
  return { head, rows };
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
  flush: "flush",
  "stale-disk": "empty-restart",
};

function howToTest(name: Situation, { question }: ExploreReport): string {
  const allowance = ALLOWANCE_NAMES.find((one) => LIFTED[one] === name);
  const isAllowed = question.allow.some((one) => LIFTED[one] === name);
  if (allowance !== undefined && !isAllowed) return `--allow ${faultName(allowance)}`;
  return question.backend === undefined && SITUATIONS[name].isMain === true
    ? "raise --schedules"
    : "no run decided it: write a scenario with that fault alone";
}

/** For the verdict's line: the faults of `--allow` that never freed a lock, so that no lock could have failed them. */
export function unmetAllowancesText({
  question,
  tally,
  experiments = [],
}: Pick<ExploreReport, "question" | "experiments"> & { readonly tally: Pick<Tally, "exposure"> }): string {
  const { exposure } = tally;
  const isMet = (name: Situation): boolean =>
    exposure?.situations[name] !== undefined || experiments.some(({ faults }) => faults.includes(name));
  const unmet = question.allow.filter((one) => exposure !== undefined && !isMet(LIFTED[one]));
  return unmet.length === 0 ? "" : ` No schedule tested --allow ${listText(unmet.map(faultName))}.`;
}

function untestedItems(report: ExploreReport): readonly string[] {
  const { strategy, backend = "simulated", unrenewedForMs } = report.question;
  const isShort = report.tally.scheduleCount < THOROUGH_SCHEDULES;
  return [
    ...untestedRenewals(renewalOf(report), unrenewedForMs),
    ...(report.question.isElection === true && backend !== "simulated" ? [SECOND_TERM] : []),
    ...(backend === "simulated" ? beyondSimulation(strategy) : serverItems(report)),
    ...(isShort ? [`rare races (--schedules ${THOROUGH_SCHEDULES})`] : []),
  ];
}

const renewalOf = ({ question, tally }: ExploreReport): Renewal | undefined =>
  question.renewal ?? tally.exposure?.renewal;

function errorRetryTexts({ question: { errorRetriesPerSecond } }: ExploreReport): readonly string[] {
  if (errorRetriesPerSecond === undefined) return [];
  return [
    `An acquire retries an error without a pause. One caller sent about ${errorRetriesPerSecond} commands a second to a failing server, and a faster network allows more. Wait before each retry.`,
  ];
}

/** A schedule is dropped if it needs a fault or feature that the servers lack. `SITUATIONS` has no names for these. */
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
    return situation === null ? (NEED_WORDS[need] ?? need) : SITUATIONS[situation].name;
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
    open: [LATE_HOLDER_TEXT],
    untested: ["more workers, nodes or faults than above", "real servers"],
  };
}

function guardCountClause({ question: { guardSchedules = 0 }, tally }: ExploreReport): string {
  return guardSchedules === 0
    ? ""
    : ` and ${guardSchedules * tally.scheduleCount} that test its restart guard`;
}
