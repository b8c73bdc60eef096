/** The summary of a list of runs: scenarios, a chaos run, or the histories and logs that `check` has read. */
import { lowerFirst } from "../../model/letter-case.ts";
import { type Situation, SITUATIONS } from "../../model/faults/situations.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import { hasCalls } from "../../model/history/history.ts";
import { listText } from "../../model/list-text.ts";
import { adapterClientOf, isForeignLock, lockLibraryOf } from "../../model/locks/libraries.ts";
import { type Renewal, RENEWAL_TEXTS, RENEWALS } from "../../model/locks/renewal.ts";
import { countText } from "../../model/number-text.ts";
import { DEFAULT_SYSTEM, isRedis } from "../../model/system-name.ts";
import { worstFirst } from "../../verdict/causes/cause.ts";
import { addExposures, type Exposure, isDataSaved } from "../../verdict/exposure.ts";
import {
  checkerGlossary,
  hasTwoHolders,
  headlineOf,
  isDemonstration,
  isFailed,
  lostUpdateCount,
} from "../../verdict/headline.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { WARNING } from "../../model/warning.ts";
import { MEASURED, NEEDS_DEADLINE, NOT_CHECKED } from "../../verdict/stall-notes.ts";
import { violationsOf } from "../../verdict/violations.ts";
import { firstSentence, truncate } from "../text.ts";
import {
  type Danger,
  dangerTexts,
  givesTwoHolders,
  isLateHolder,
  lateHoldersOf,
  NOT_SEEN,
  OUTLASTED,
  untestedRenewals,
} from "./dangers.ts";
import { faultRows } from "./fault-table.ts";
import { dangersOf, runExposure } from "./run-dangers.ts";
import {
  beyondSimulation,
  lockText,
  sentenceOf,
  serversText,
  type Summary,
  UNRECORDED_FAULTS,
} from "./summary.ts";

type Runs = readonly RunResult[];
type OutcomeRows = Pick<Summary, "faults" | "survived" | "open">;

const NAMES_MAX = 3;
const DETAILED_SCENARIOS_MAX = 12;
const SERVICE_WIDTH_MAX = 60;
const UNRECORDED = [UNRECORDED_FAULTS, "work that was not logged"];

const distinct = <Item>(items: readonly Item[]): readonly Item[] => [...new Set(items)];
const scenariosOf = (runs: Runs): readonly string[] => distinct(runs.map(({ scenario }) => scenario));
const isBuiltInLock = ({ plan }: RunResult): boolean => plan !== undefined && !isForeignLock(plan.strategy);
const isMutant = ({ plan }: RunResult): boolean => plan?.strategy.startsWith("mutant:") === true;
const isService = ({ scenario, header }: RunResult): boolean => scenario === "chaos" && !hasCalls(header);
/** A user's log or history: the lab did not run it, and knows neither its servers nor its faults. */
const isLog = (run: RunResult): boolean =>
  run.plan === undefined && !isService(run) && !run.events.some(({ kind }) => kind === "fault-applied");

/** @param subject what was run, if the runs' own names do not say it best. */
export function runSummary(all: Runs, subject?: string): Summary {
  const ran = all.filter(({ header, outcome }) => header !== undefined && outcome !== "skipped");
  const judged = withoutMutants(ran);
  const exposure = judged.map(runExposure).reduce(addExposures, undefined);
  const tested = testedTexts(ran, exposure, subject);
  const skipped = skippedItems(all);
  const warnings = notesAfter(WARNING, all);
  const hasPassed = ran.length > 0 && !all.some(isFailed);
  if (!hasPassed) return { tested, survived: [], open: [], untested: skipped, warnings };
  const measured = subject === undefined ? measuredTexts(all) : [];
  const outcome = isTour(judged) ? countedRows(judged) : detailedRows(judged, exposure);
  const untested = [...untestedItems(judged, exposure), ...skipped, ...simulationItems(judged)];
  return { tested, measured, ...outcome, untested, warnings };
}

/** A mutant is meant to break, and says nothing about the lock beside it. If only mutants ran, they stay. */
function withoutMutants(runs: Runs): Runs {
  return runs.every(isMutant) ? runs : runs.filter((run) => !isMutant(run));
}

function measuredTexts(runs: Runs): readonly string[] {
  return notesAfter(MEASURED, runs).map((note) => `${MEASURED} ${note}`);
}

function skippedItems(runs: Runs): readonly string[] {
  const skipped = runs.filter(({ outcome }) => outcome === "skipped");
  if (skipped.length === 0) return [];
  const scenarios = namesText(scenariosOf(skipped), "scenario");
  const needsDeadline = skipped.some(({ reason }) => reason.startsWith(NEEDS_DEADLINE));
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

const notesAfter = (marker: string, runs: Runs): readonly string[] =>
  runs.flatMap(({ notes = [] }) =>
    notes.flatMap((note) => (note.startsWith(marker) ? note.slice(marker.length).trim() : [])),
  );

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
    ...strategies.filter((name) => !mutants.includes(name)).map(lockText),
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
  const seen = runs.flatMap((run) => dangersOf(run, renewal).map((danger) => ({ ...danger, run })));
  const inherent = runs.some(isLease) ? lateHoldersOf(renewal, exposure) : [];
  const isFenced = runs.every(isProtectedByFencing);
  const lock = {
    isFenced,
    renewal,
    hasTokens: exposure?.hasTokens,
    renewalGap: exposure?.renewalGap ?? runs[0]?.renewalGap,
  };
  const open = dangerTexts([...worstFirst(seen), ...withoutVagueRepeat(inherent, seen)], {
    ...lock,
    seen: (group) => sightingText(group, seen, runs),
    isAdapter: adapterClientOf(soleStrategyOf(runs) ?? "") !== undefined,
  });
  if (runs.every(isLog))
    return { survived: ["Only what happened in the recording. The lab injected no fault."], open };
  const hasRedis = runs.some(({ header }) => header !== undefined && isRedis(header));
  const faults = faultRows({
    ...lock,
    exposure,
    seen: worstFirst(seen),
    inherent,
    // The lab does not control when a service asks for its lock, so a service can survive these by luck.
    unproven: runs.some(isService) && !isFenced ? ["empty-restart", "failover"] : [],
    skipped: runs
      .flatMap(({ skippedExperiments = [] }) => skippedExperiments)
      .map(({ fault, name }) => ({ situation: SITUATION_OF_EXPERIMENT[fault], name })),
    mayRenew: renewal === undefined && runs.some(isService),
    impossible: hasRedis ? [] : ["errors"],
    howToTest: (name) => (runs.some(isService) ? (CHAOS_FLAGS[name] ?? "") : "Run other scenarios"),
  });
  return { faults, survived: savedTexts(runs), open };
}

const SITUATION_OF_EXPERIMENT: Readonly<Partial<Record<string, Situation>>> = {
  partition: "cut-link",
  errors: "errors",
  pause: "long-pause",
};

/** The options with which `chaos` tests each main situation. */
const CHAOS_FLAGS: Readonly<Partial<Record<Situation, string>>> = {
  "slow-link": "Add latency to --faults",
  "cut-link": "Add partition to --faults",
  errors: "Add errors to --faults",
  "server-crash": "Add restart to --faults",
  "worker-crash": "Add kill to --faults",
  "long-pause": "Add pause to --faults",
  "empty-restart": "Add restart, with --persistence none",
  failover: "Add failover to --faults",
  "clock-jump": "Add clock-jump to --faults",
};

function savedTexts(runs: Runs): readonly string[] {
  const savedCount = runs.filter((run) => hasOverlap(run) && isDataSaved(run)).length;
  if (savedCount === 0) return [];
  return [`The data stayed correct in ${runsText(savedCount, runs.length)}, although work overlapped.`];
}

const runsText = (count: number, totalCount: number): string =>
  totalCount === 1 ? "this run" : countText(count, "run");

function renewalOf(runs: Runs, exposure: Exposure | undefined): Renewal | undefined {
  const notes = notesAfter(MEASURED, runs);
  const measured =
    runs.find(({ renewal }) => renewal !== undefined)?.renewal ??
    RENEWALS.find((kind) => notes.some((note) => note.includes(RENEWAL_TEXTS[kind])));
  return measured ?? lockLibraryOf(soleStrategyOf(runs) ?? "")?.renewal ?? exposure?.renewal;
}

const isViolated = (run: RunResult, name: string): boolean =>
  violationsOf(run).some(({ checker }) => checker === name);

const hasOverlappingWork = (run: RunResult): boolean => isViolated(run, "actual");
const hasDamagedData = (run: RunResult): boolean => isViolated(run, "stale");

/** Whether two clients had a valid lease at once, or were in their critical sections at once. */
export const hasOverlap = (run: RunResult): boolean => hasTwoHolders(run) || hasOverlappingWork(run);

const hasHarm = (run: RunResult): boolean => hasOverlap(run) || hasDamagedData(run);

interface SeenDanger extends Danger {
  readonly run: RunResult;
}

/** A lock in PostgreSQL can end with its transaction, and need not be a lease. */
const isLease = ({ header }: RunResult): boolean => header?.system !== "postgres";

const isProtectedByFencing = (run: RunResult): boolean =>
  run.header?.fencing === true && !hasDamagedData(run);

/** If a run showed why a holder was late, `OUTLASTED` would only repeat that danger without its reason. */
function withoutVagueRepeat(leaseDangers: readonly Danger[], seen: readonly Danger[]): readonly Danger[] {
  return seen.some(isLateHolder) ? leaseDangers.filter((danger) => danger !== OUTLASTED) : leaseDangers;
}

/** Says whether these dangers did harm, such as "seen in 2 runs". `undefined` if the record does not tell. */
function sightingText(
  dangers: readonly Danger[],
  seen: readonly SeenDanger[],
  runs: Runs,
): string | undefined {
  const sightings = seen.filter(({ code }) => dangers.some((danger) => danger.code === code));
  const affected = distinct(sightings.map(({ run }) => run));
  const harmedCount = affected.filter(hasHarm).length;
  if (harmedCount > 0) return `seen in ${runsText(harmedCount, runs.length)}${damageClause(affected)}`;
  // Harm without a known cause may have come from a late holder.
  const isRuledOut = dangers.every(isLateHolder) && isAllHarmExplained(runs, seen);
  return isRuledOut ? NOT_SEEN : undefined;
}

function isAllHarmExplained(runs: Runs, seen: readonly SeenDanger[]): boolean {
  const explained = new Set(seen.filter(givesTwoHolders).map(({ run }) => run));
  return runs.filter(hasHarm).every((run) => explained.has(run));
}

function damageClause(runs: Runs): string {
  if (!runs.some(hasDamagedData)) return "";
  const lostCount = runs.reduce((sum, run) => sum + lostUpdateCount(run), 0);
  if (lostCount > 0)
    return `, and ${countText(lostCount, "update")} ${lostCount === 1 ? "was" : "were"} lost`;
  return ", and the data was damaged";
}

function untestedItems(runs: Runs, exposure: Exposure | undefined): readonly string[] {
  const noted = notesAfter(NOT_CHECKED, runs).map(noteAsItem);
  if (runs.every(isLog)) return [...unrecordedItems(runs), ...noted];
  // The table has a row for these errors.
  const others = noted.filter((item) => item !== SITUATIONS.errors.words);
  return [...untestedRenewals(renewalOf(runs, exposure), runs[0]?.unrenewedForMs), ...others];
}

const noteAsItem = (note: string): string => lowerFirst(firstSentence(note).replace(/\.$/, ""));

function unrecordedItems(logs: Runs): readonly string[] {
  return logs.some(checksData) ? UNRECORDED : [...UNRECORDED, "lost updates"];
}

function checksData({ checkers }: RunResult): boolean {
  return checkers.some(({ checker, verdict }) => checker === "stale" && verdict.kind !== "not-applicable");
}
