/** The summary of a list of runs: scenarios, a chaos run, or the histories and logs that `check` has read. */
import { acceptedIn, unusedAcceptances } from "../accepted-text.ts";
import { lowerFirst } from "../../model/letter-case.ts";
import type { Situation } from "../../model/faults/situations.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import { isOfLogs } from "../../model/history/history.ts";
import { listText } from "../../model/list-text.ts";
import { isForeignLock, lockLibraryOf } from "../../model/locks/libraries.ts";
import type { Renewal } from "../../model/locks/renewal.ts";
import { countText } from "../../model/number-text.ts";
import { DEFAULT_SYSTEM, isRedis } from "../../model/system-name.ts";
import { addExposures, type Exposure, runExposure } from "../../verdict/exposure.ts";
import {
  checkerGlossary,
  hasTwoHolders,
  headlineOf,
  isDemonstration,
  isFailed,
} from "../../verdict/headline.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { remarksOf, remarkText } from "../../verdict/remarks.ts";
import { truncate } from "../text.ts";
import {
  beyondSimulation,
  lockText,
  sentenceOf,
  serversText,
  type Summary,
  UNRECORDED_FAULTS,
  LATE_HOLDER_TEXT,
  SECOND_TERM,
  untestedRenewals,
} from "./summary.ts";
import { experimentsIn, incidentsIn, whyUndecided } from "./run-experiments.ts";
import { evidenceOfChecker } from "../../verdict/harms.ts";
import { injectedIn } from "../../verdict/incidents.ts";
import { faultTable } from "./fault-table.ts";
import { minorityTexts } from "./minorities.ts";
import { minorityOutcomeOf } from "../../verdict/redis/minority-down.ts";
import { findingsOf } from "../../verdict/findings.ts";
import { headlineText } from "../finding-text.ts";
import { isOfLateHolder } from "../../verdict/causes/cause.ts";
import { faultName } from "../../model/faults/fault-names.ts";
import { workloadViewOf } from "../views.ts";
import { isGuardOff, UNGUARDED_NAME } from "../../model/locks/lock-names.ts";

type Runs = readonly RunResult[];
type OutcomeRows = Pick<Summary, "faults" | "servers" | "survived" | "open">;

const NAMES_MAX = 3;
const DETAILED_SCENARIOS_MAX = 12;
const SERVICE_WIDTH_MAX = 60;
const UNRECORDED = [UNRECORDED_FAULTS, "work that was not logged"];

const distinct = <Item>(items: readonly Item[]): readonly Item[] => [...new Set(items)];
const scenariosOf = (runs: Runs): readonly string[] => distinct(runs.map(({ scenario }) => scenario));
const isBuiltInLock = ({ plan }: RunResult): boolean => plan !== undefined && !isForeignLock(plan.strategy);
const isMutant = ({ plan }: RunResult): boolean => plan?.strategy.startsWith("mutant:") === true;
const isService = ({ scenario, header }: RunResult): boolean => workloadViewOf(header).isChaosRun(scenario);
const LOGGED_OVERLAP_TEXT =
  "Two holders worked at once. Logs cannot show why: a holder may have paused, or worked without its lock. `redlock-lab chaos` can find the cause.";

/** A user's log or history: the lab did not run it, and knows neither its servers nor its faults. */
const isLog = (run: RunResult): boolean =>
  run.plan === undefined && !isService(run) && !run.events.some(({ kind }) => kind === "fault-applied");

/** @param subject what was run, if the runs' own names do not say it best. */
export function runSummary(all: Runs, subject?: string): Summary {
  const ran = all.filter(({ header, outcome }) => header !== undefined && outcome !== "skipped");
  const judged = withoutGuardOff(withoutMutants(ran));
  const exposure = judged.map(runExposure).reduce(addExposures, undefined);
  const tested = [...testedTexts(ran, exposure, subject), ...guardOffTexts(ran)];
  const skipped = skippedItems(all);
  const warnings = remarksOf("warning", all).map(remarkText);
  const hasPassed = ran.length > 0 && !all.some(isFailed);
  if (!hasPassed) return { tested, survived: [], open: [], untested: skipped, warnings };
  const measured = remarksOf("measured", subject === undefined ? all : []).map(({ fact, advice }) => ({
    sentence: fact,
    advice,
  }));
  const outcome = isTour(judged) ? countedRows(judged) : detailedRows(judged, exposure);
  const untested = [...untestedItems(judged, exposure), ...skipped, ...simulationItems(judged)];
  return { tested, measured, ...outcome, untested, warnings: [...warnings, ...unusedTexts(ran)] };
}

/** One schedule of a search is not meant to show every accepted cause. */
function unusedTexts(runs: Runs): readonly string[] {
  const accept = runs.flatMap((run) => (run.plan?.promises === undefined ? (run.accept ?? []) : []));
  return unusedAcceptances([...new Set(accept)], acceptedIn(runs));
}

/** A mutant is meant to break, and says nothing about the lock beside it. If only mutants ran, they stay. */
function withoutMutants(runs: Runs): Runs {
  return runs.every(isMutant) ? runs : runs.filter((run) => !isMutant(run));
}

/** A run with the guard off says nothing about the coordinator as it ships. If only such runs exist, they stay. */
function withoutGuardOff(runs: Runs): Runs {
  return runs.every(isGuardOff) ? runs : runs.filter((run) => !isGuardOff(run));
}

function guardOffTexts(runs: Runs): readonly string[] {
  const offCount = runs.filter(isGuardOff).length;
  if (offCount === 0 || offCount === runs.length) return [];
  return [`This summary leaves out the results of ${countText(offCount, "run")} with the restart guard off.`];
}

/** The lock with this strategy, as these runs had it. */
export function testedLockText(strategy: string, runs: Runs): string {
  const own = runs.filter(({ plan }) => plan?.strategy === strategy);
  return own.length > 0 && own.every(isGuardOff) ? UNGUARDED_NAME : lockText(strategy);
}

function skippedItems(runs: Runs): readonly string[] {
  const skipped = runs.filter(({ outcome }) => outcome === "skipped");
  if (skipped.length === 0) return [];
  const scenarios = namesText(scenariosOf(skipped), "scenario");
  const needsDeadline = skipped.some(({ lacks }) => lacks === "deadline");
  return [
    ...(needsDeadline ? ["checks of a deadline, because the lock reports none"] : []),
    `${countText(skipped.length, "skipped run")} of ${scenarios} (summary.md says why)`,
  ];
}

/**
 * A *tour* runs many scenarios on the built-in locks. A lock is set up to survive a fault in one variant and to break
 * in another, so the summary only counts the runs.
 */
function isTour(runs: Runs): boolean {
  return (
    scenariosOf(runs).length > DETAILED_SCENARIOS_MAX &&
    runs.every(isBuiltInLock) &&
    runs.some(isDemonstration)
  );
}

function countedRows(runs: Runs): OutcomeRows {
  const brokenCount = runs.filter(isDemonstration).length;
  const safeCount = runs.filter((run) => ["held", "contained"].includes(headlineOf(run).status)).length;
  return {
    survived: [`The faults of ${countText(safeCount, "run")}, with one holder or with the data safe.`],
    open: [`The faults of the ${countText(brokenCount, "run")} that broke the lock as expected.`],
  };
}

export function simulationItems(runs: Runs): readonly string[] {
  const isSimulated = runs.every((run) => run.backend === "simulated" && !isLog(run));
  return isSimulated ? beyondSimulation(soleStrategyOf(runs)) : [];
}

/** The lock of all runs, mutants aside. */
export function soleStrategyOf(runs: Runs): string | undefined {
  const [first, ...others] = distinct(withoutMutants(runs).flatMap(({ plan }) => plan?.strategy ?? []));
  return others.length === 0 ? first : undefined;
}

function namesText(names: readonly string[], noun: string): string {
  return names.length > NAMES_MAX ? countText(names.length, noun) : listText(names);
}

function testedTexts(
  ran: Runs,
  exposure: Exposure | undefined,
  subject: string | undefined,
): readonly string[] {
  const staged = ran.filter((run) => !isLog(run) && !isService(run));
  const logs = ran.filter(isLog);
  return [
    ...(staged.length === 0 ? [] : [scenariosText(staged, exposure, subject)]),
    ...ran.filter(isService).map(serviceText),
    ...(logs.length > NAMES_MAX ? [`${logs.length} recordings.`] : logs.map(logText)),
  ];
}

function scenariosText(runs: Runs, exposure: Exposure | undefined, subject: string | undefined): string {
  const strategies = distinct(runs.flatMap(({ plan }) => plan?.strategy ?? []));
  const mutants = strategies.length > 1 ? strategies.filter((name) => name.startsWith("mutant:")) : [];
  const locks = [
    ...strategies.filter((name) => !mutants.includes(name)).map((name) => testedLockText(name, runs)),
    ...(mutants.length === 0 ? [] : [countText(mutants.length, "deliberately broken lock")]),
  ];
  const shown =
    locks.length > NAMES_MAX ? [...locks.slice(0, 1), `${strategies.length - 1} other locks`] : locks;
  const ids = scenariosOf(runs);
  const titled = (id: string): string => {
    const title = runs.find(({ scenario, plan }) => scenario === id && plan !== undefined)?.title ?? id;
    return title === id ? id : `${id} ("${title}")`;
  };
  const scenarios =
    ids.length > NAMES_MAX
      ? `${ids.length} scenarios`
      : `${countText(runs.length, "run")} of ${listText(ids.map(titled))}`;
  const servers = serversText(exposure, {
    backends: runs.map(({ backend }) => backend),
    systems: distinct(runs.map(({ header }) => header?.system ?? DEFAULT_SYSTEM)),
  });
  const lock = listText(shown) || "a lock that the history does not name";
  return sentenceOf(`${lock}, in ${subject ?? scenarios} ${servers}`);
}

function serviceText(run: RunResult): string {
  const { service, header, backend, plan, summary } = run;
  const name = service === undefined ? "your service" : `\`${truncate(service, SERVICE_WIDTH_MAX)}\``;
  const exposure = runExposure(run);
  // The lab starts five independent servers, but a service that reads REDIS_URL locks on only one of them.
  const usedCount =
    plan?.topology === undefined
      ? distinct(run.events.flatMap((event) => (event.kind === "key-set" ? event.node : []))).length
      : 0;
  const used: Exposure | undefined =
    exposure && usedCount > 0 ? { ...exposure, nodeCounts: [usedCount, usedCount] } : exposure;
  // The TTL of a service is known only from its keys.
  const hasKeys = run.events.some(({ kind }) => kind === "key-set" || kind === "key-changed");
  const servers = serversText(hasKeys ? used : undefined, {
    backends: [backend],
    systems: [plan?.topology ?? DEFAULT_SYSTEM],
  });
  return `${countText(header?.workers.length ?? 0, "instance")} of ${name} ${servers}. ${summary}`;
}

function logText({ header, events, summary, checkers }: RunResult): string {
  const grants = header === undefined ? [] : eventsOf({ header, events }, "acquire-granted");
  const resources = namesText(distinct(grants.map(({ resource }) => resource)), "resource") || "a lock";
  const holders = countText(distinct(grants.map(({ worker }) => worker)).length, "holder");
  const decided = checkers.filter(
    ({ checker, verdict }) =>
      checker !== "vacuity" && (verdict.kind === "valid" || verdict.kind === "invalid"),
  );
  const properties = checkerGlossary(decided.map(({ checker }) => checker)).map(([, property]) => property);
  const checked =
    properties.length === 0 ? "" : ` The lab checked whether ${properties.join(", and whether ")}.`;
  return `A recording: ${countText(grants.length, "hold")} of ${resources}, by ${holders}. ${summary}${checked}`;
}

function detailedRows(runs: Runs, exposure: Exposure | undefined): OutcomeRows {
  if (runs.every(isMutant)) return { survived: [], open: ["This lock is broken on purpose."] };
  const renewal = renewalOf(runs, exposure);
  if (runs.every(isLog)) {
    const survived = ["Only what happened in the recording. The lab injected no fault."];
    const findings = runs.flatMap(findingsOf);
    const allowed = findings.filter(({ code }) => !isOfLateHolder(code));
    const hasOverlap = runs.some(
      (run) => isOfLogs(run.header) && evidenceOfChecker(run, "actual").length > 0,
    );
    const overlap = hasOverlap ? LOGGED_OVERLAP_TEXT : LATE_HOLDER_TEXT;
    return { survived, open: [...allowed.map((finding) => `${headlineText(finding)}.`), overlap] };
  }
  const hasRedis = runs.some(({ header }) => header !== undefined && isRedis(header));
  const faults = faultTable({
    experiments: runs.flatMap((run) => experimentsIn(run, renewal)),
    exposure,
    renewal: renewal ?? (runs.some(isService) ? "unknown" : undefined),
    renewalGap: exposure?.renewalGap ?? runs[0]?.renewalGap,
    isUnread: runs.some(({ header }) => header?.opaqueKeys === true),
    impossible: hasRedis ? [] : ["errors"],
    howToTest: (name) => howToTest(name, runs, renewal),
  });
  const minorities = runs.flatMap(
    ({ header, events, plan }) => (header && minorityOutcomeOf({ history: { header, events }, plan })) ?? [],
  );
  return {
    faults,
    ...(minorities.length > 0 && { servers: minorityTexts(minorities) }),
    survived: [],
    open: [],
  };
}

function howToTest(name: Situation, runs: Runs, renewal: Renewal | undefined): string {
  const met = runs.flatMap((run) => incidentsIn(run).map((incident) => ({ incident, run })));
  const own = met.filter(({ incident }) => incident.situation === name);
  const why = own.map(({ incident, run }) => whyUndecided(incident, run, renewal)).find(Boolean);
  if (why !== undefined) return why;
  if (own.length > 0) return "it came only beside a violation: try more seeds";
  const wasInjected = ({ header, events, plan }: RunResult): boolean =>
    header !== undefined && injectedIn({ history: { header, events }, plan }).includes(name);
  const isTooMild = runs.some(wasInjected) && !(runs.some(isService) && name in FAULT_OF_CHAOS);
  if (isTooMild) return "it was too mild, or met no holder";
  if (!runs.some(isService)) return "run other scenarios";
  const injected = runs.flatMap(({ events }) =>
    events.flatMap((event) => (event.kind === "fault-applied" ? event.fault : [])),
  );
  const isInjected = (fault: string): boolean => injected.some((id) => id.startsWith(fault));
  if (!isInjected(FAULT_OF_CHAOS[name] ?? "")) {
    const missing = distinct(Object.values(FAULT_OF_CHAOS)).filter((fault) => !isInjected(fault));
    return `--faults ${missing.map(faultName).join()}`;
  }
  if (name === "long-pause")
    return "no rival entered while a holder was paused at work: lengthen the sections";
  return name === "empty-restart" ? "--persistence none" : "raise --duration";
}

/** The fault of `chaos` that tests each main situation. The id of an injected fault begins with that name. */
const FAULT_OF_CHAOS: Readonly<Partial<Record<Situation, string>>> = {
  "long-pause": "pause",
  "empty-restart": "restart",
  "slow-link": "latency",
  "server-crash": "restart",
  "cut-link": "partition",
  errors: "errors",
  "worker-crash": "kill",
  failover: "failover",
  "clock-jump": "clock",
};

function renewalOf(runs: Runs, exposure: Exposure | undefined): Renewal | undefined {
  const measured = runs.find(({ renewal }) => renewal !== undefined)?.renewal;
  return measured ?? lockLibraryOf(soleStrategyOf(runs) ?? "")?.renewal ?? exposure?.renewal;
}

/** Whether two clients had a valid lease at once, or were in their critical sections at once. */
export const hasOverlap = (run: RunResult): boolean =>
  hasTwoHolders(run) || evidenceOfChecker(run, "actual").length > 0;

function untestedItems(runs: Runs, exposure: Exposure | undefined): readonly string[] {
  const noted = remarksOf("unchecked", runs).map(({ fact }) => lowerFirst(fact));
  if (runs.every(isLog)) return [...unrecordedItems(runs), ...noted];
  const terms = exposure?.isElection === true ? [SECOND_TERM] : [];
  return [...untestedRenewals(renewalOf(runs, exposure), runs[0]?.unrenewedForMs), ...terms, ...noted];
}

function unrecordedItems(logs: Runs): readonly string[] {
  return logs.some(checksData) ? UNRECORDED : [...UNRECORDED, "lost updates"];
}

function checksData({ checkers }: RunResult): boolean {
  return checkers.some(({ checker, verdict }) => checker === "stale" && verdict.kind !== "not-applicable");
}
