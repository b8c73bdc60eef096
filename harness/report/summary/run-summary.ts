/** The summary of a list of runs: scenarios, a chaos run, or the histories and logs that `check` has read. */
import type { Situation } from "../../model/faults/situations.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import { hasCalls } from "../../model/history/history.ts";
import { listText } from "../../model/list-text.ts";
import { isForeignLock, lockLibraryOf } from "../../model/locks/libraries.ts";
import { type Renewal, RENEWAL_TEXTS, RENEWALS } from "../../model/locks/renewal.ts";
import { countText } from "../../model/number-text.ts";
import { DEFAULT_SYSTEM, isRedis } from "../../model/system-name.ts";
import { worstFirst } from "../../verdict/causes/cause.ts";
import { isInjected } from "../../verdict/causes/facts.ts";
import { addExposures, type Exposure, exposureOf, isDataSaved } from "../../verdict/exposure.ts";
import { findingsOf } from "../../verdict/findings.ts";
import {
  checkerGlossary,
  hasTwoHolders,
  headlineOf,
  isDemonstration,
  isFailed,
  lostUpdateCount,
  lowerFirst,
  violationText,
} from "../../verdict/headline.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { WARNING } from "../../model/warning.ts";
import { MEASURED, NOT_CHECKED } from "../../verdict/stall-notes.ts";
import { violationsOf } from "../../verdict/violations.ts";
import { firstSentence, truncate } from "../text.ts";
import {
  type Danger,
  dangerTexts,
  givesTwoHolders,
  isLateHolder,
  KEY_DELETED,
  lateHolder,
  lateHoldersOf,
  NOT_SEEN,
  openSituations,
  OUTLASTED,
  untestedRenewals,
} from "./dangers.ts";
import {
  beyondSimulation,
  lockText,
  sentenceOf,
  serversText,
  situationsIn,
  situationsText,
  type Summary,
  unmetIn,
  UNRECORDED_FAULTS,
} from "./summary.ts";

type Runs = readonly RunResult[];

const NAMES_MAX = 3;
const TOUR_SCENARIOS_MIN = 12;
const SERVICE_WIDTH_MAX = 60;
const UNRECORDED = [UNRECORDED_FAULTS, "work that was not logged"];
const LOST_KEY =
  "Two holders if a restart or a failover loses the key, unless the lock guards against that. It did no harm here, but one run can miss it.";

const distinct = <Item>(items: readonly Item[]): readonly Item[] => [...new Set(items)];
const isMutant = ({ plan }: RunResult): boolean => plan?.strategy.startsWith("mutant:") === true;
const isService = ({ scenario, header }: RunResult): boolean => scenario === "chaos" && !hasCalls(header);
/** A user's log or history: the lab did not run it, and knows neither its servers nor its faults. */
const isLog = (run: RunResult): boolean =>
  run.plan === undefined && !isService(run) && !run.events.some(({ kind }) => kind === "fault-applied");

/** @param subject what was run, if the runs' own names do not say it best. */
export function runSummary(all: Runs, subject?: string): Summary {
  const ran = all.filter(({ header, outcome }) => header !== undefined && outcome !== "skipped");
  // A mutant is meant to break, and says nothing about the lock beside it.
  const own = ran.every(isMutant) ? ran : ran.filter((run) => !isMutant(run));
  const exposure = own.map(runExposure).reduce(addExposures, undefined);
  const hasPassed = ran.length > 0 && !all.some(isFailed);
  const skipped = all.filter(({ outcome }) => outcome === "skipped");
  const skippedIds = namesText(distinct(skipped.map(({ scenario }) => scenario)), "scenario");
  return {
    tested: [
      ...testedTexts(ran, exposure, subject),
      ...(hasPassed && subject === undefined
        ? notesAfter(MEASURED, all).map((note) => `${MEASURED} ${note}`)
        : []),
    ],
    ...(hasPassed ? outcomeRows(own, exposure) : { survived: [], open: [] }),
    untested: [
      ...(hasPassed ? untestedItems(own, exposure) : []),
      ...(skipped.length > 0
        ? [`${countText(skipped.length, "skipped run")} of ${skippedIds} (summary.md says why)`]
        : []),
      ...(hasPassed ? simulationItems(own) : []),
    ],
    warnings: notesAfter(WARNING, all),
  };
}

/** Many scenarios of our own locks set each lock up to hold in one variant and to break in another. */
function outcomeRows(runs: Runs, exposure: Exposure | undefined): Pick<Summary, "survived" | "open"> {
  const isTour = distinct(runs.map(({ scenario }) => scenario)).length > TOUR_SCENARIOS_MIN;
  const brokenCount = runs.filter(isDemonstration).length;
  if (
    !isTour ||
    brokenCount === 0 ||
    runs.some(({ plan }) => plan === undefined || isForeignLock(plan.strategy))
  )
    return ownRows(runs, exposure);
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
  const own = runs.every(isMutant) ? runs : runs.filter((run) => !isMutant(run));
  const [first, ...others] = distinct(own.flatMap(({ plan }) => plan?.strategy ?? []));
  return others.length === 0 ? first : undefined;
}

function runExposure({ header, events, plan, checkers }: RunResult): Exposure | undefined {
  return header && exposureOf({ history: { header, events }, plan, checkers });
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
  const ids = distinct(runs.map(({ scenario }) => scenario));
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
    ({ checker, verdict }) => checker !== "vacuity" && verdict.kind.endsWith("valid"),
  );
  const properties = checkerGlossary(decided.map(({ checker }) => checker)).map(([, property]) => property);
  const checked =
    properties.length === 0 ? "" : ` The lab checked whether ${properties.join(", and whether ")}.`;
  return `A recording: ${countText(grants.length, "hold")} of ${resources}, by ${holders}. ${summary}${checked}`;
}

function ownRows(runs: Runs, exposure: Exposure | undefined): Pick<Summary, "survived" | "open"> {
  const { texts, situations } = openOf(runs, exposure);
  return { survived: [survivedText(runs, exposure, situations)], open: texts };
}

/** @param open the situations that the row "Still open" names. */
function survivedText(runs: Runs, exposure: Exposure | undefined, open: readonly Situation[]): string {
  if (runs.every(isLog)) return "Only what happened in the recording. The lab injected no fault.";
  const always = situationsIn(exposure, ({ harmed }, name) => harmed === 0 && !open.includes(name));
  const sometimes = situationsIn(
    exposure,
    ({ met, harmed }, name) => harmed > 0 && harmed < met && !open.includes(name),
  );
  const savedCount = runs.filter((run) => hasOverlap(run) && isDataSaved(run)).length;
  const sentences = [
    ...(always.length === 0 ? [] : [sentenceOf(situationsText(always, exposure))]),
    ...(sometimes.length === 0 ? [] : [`Only some of the time: ${situationsText(sometimes)}.`]),
    ...(savedCount === 0
      ? []
      : [`The data stayed correct in ${runsText(savedCount, runs.length)}, although work overlapped.`]),
  ];
  if (sentences.length > 0) return sentences.join(" ");
  if (situationsIn(exposure, () => true).length > 0)
    return "Nothing: each fault that met a lock can break it.";
  return runs.some(({ events }) => events.some(({ kind }) => kind === "fault-applied"))
    ? "No fault met a lock in a way that could have hurt it."
    : "No fault met a lock.";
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

export const hasOverlap = (run: RunResult): boolean => hasTwoHolders(run) || isViolated(run, "actual");

/** The causes of the run's allowed violations. If none is proven, the violations speak for themselves. */
function dangersOf(run: RunResult, renewal: Renewal | undefined): readonly Danger[] {
  const violations = violationsOf(run);
  const findings = findingsOf(run);
  const lateHolders = findings.some(givesTwoHolders) ? undefined : runExposure(run)?.lateHolders;
  const late = Object.keys(lateHolders ?? {}).map((why) => lateHolder(why, renewal));
  const causes = [...findings, ...(hasDeletedKey(run) ? [KEY_DELETED] : []), ...late];
  const isExplained = (checker: string): boolean =>
    checker === "actual" || checker === "stale"
      ? causes.some(givesTwoHolders)
      : causes.some((one) => !late.includes(one));
  const unexplained = violations
    .filter(({ checker, evidence }) =>
      evidence[0].severity === "bug" ? findings.length === 0 : !isExplained(checker),
    )
    .map((violation): Danger => {
      const [{ code = violation.checker, severity = "bug" }] = violation.evidence;
      return { code, severity, cause: lowerFirst(violationText(violation, run)) };
    });
  return [...causes, ...unexplained];
}

/** Whether a violation cites a key that the lab deleted. */
function hasDeletedKey(run: RunResult): boolean {
  const { header, events, plan } = run;
  const cited = violationsOf(run).flatMap(({ evidence }) => evidence.flatMap(({ seqs }) => seqs));
  return (
    header !== undefined &&
    cited.some((seq) => isInjected(events[seq], { history: { header, events }, plan }))
  );
}

function openOf(
  runs: Runs,
  exposure: Exposure | undefined,
): { readonly texts: readonly string[]; readonly situations: readonly Situation[] } {
  if (runs.every(isMutant)) return { texts: ["This lock is broken on purpose."], situations: [] };
  const renewal = renewalOf(runs, exposure);
  const late = lateHoldersOf(renewal, exposure);
  const seen = runs.flatMap((run) => dangersOf(run, renewal).map((danger) => ({ ...danger, run })));
  // A lock in PostgreSQL can end with its transaction, and need not be a lease.
  const isLease = runs.some(({ header }) => header?.system !== "postgres");
  const standing = isLease ? late.filter((one) => one !== OUTLASTED || !seen.some(isLateHolder)) : [];
  const where = (dangers: readonly Danger[]): string | undefined => {
    const own = seen.filter(({ code }) => dangers.some((one) => one.code === code));
    // An overlap whose cause the record does not show may have been a late holder's.
    const isExplained = (run: RunResult): boolean =>
      seen.some((one) => one.run === run && givesTwoHolders(one));
    const isUnseen =
      dangers.every(isLateHolder) &&
      runs.filter((run) => hasOverlap(run) || isViolated(run, "stale")).every(isExplained);
    return seenText(distinct(own.map(({ run }) => run)), runs.length) ?? (isUnseen ? NOT_SEEN : undefined);
  };
  const isFenced = runs.every((run) => run.header?.fencing === true && !isViolated(run, "stale"));
  const lostKeys = situationsIn(
    runs.some(isService) && !isFenced ? exposure : undefined,
    ({ harmed }, name) => harmed === 0 && (name === "empty-restart" || name === "failover"),
  );
  const dangers = [...worstFirst(seen), ...standing];
  const renewalGap = exposure?.renewalGap ?? runs[0]?.renewalGap;
  return {
    texts: [
      ...dangerTexts(dangers, { seen: where, isFenced, hasTokens: exposure?.hasTokens, renewal, renewalGap }),
      ...(lostKeys.length > 0 ? [LOST_KEY] : []),
    ],
    situations: [...openSituations(dangers, renewal), ...lostKeys],
  };
}

function seenText(runs: Runs, totalCount: number): string | undefined {
  const damaged = runs.filter((run) => isViolated(run, "stale"));
  const count = runs.filter((run) => hasOverlap(run) || damaged.includes(run)).length;
  if (count === 0) return undefined;
  const lostCount = runs.reduce((sum, run) => sum + lostUpdateCount(run), 0);
  const lost = `${countText(lostCount, "update")} ${lostCount === 1 ? "was" : "were"} lost`;
  const damage = damaged.length === 0 ? "" : `, and ${lostCount > 0 ? lost : "the data was damaged"}`;
  return `seen in ${runsText(count, totalCount)}${damage}`;
}

function untestedItems(runs: Runs, exposure: Exposure | undefined): readonly string[] {
  const noted = notesAfter(NOT_CHECKED, runs).map((note) =>
    lowerFirst(firstSentence(note).replace(/\.$/, "")),
  );
  if (runs.every(isLog)) {
    const checksData = runs.some(({ checkers }) =>
      checkers.some(({ checker, verdict }) => checker === "stale" && verdict.kind !== "not-applicable"),
    );
    return [...UNRECORDED, ...(checksData ? [] : ["lost updates"]), ...noted];
  }
  const hasRedis = runs.some(({ header }) => header !== undefined && isRedis(header));
  const seen = openSituations(runs.flatMap((run) => dangersOf(run, undefined)));
  const unmet = unmetIn(exposure).filter(
    (name) =>
      !seen.includes(name) && (hasRedis || name !== "errors") && !noted.includes(situationsText([name])),
  );
  return [
    ...(unmet.length === 0 ? [] : [situationsText(unmet, exposure)]),
    ...untestedRenewals(renewalOf(runs, exposure), runs[0]?.unrenewedForMs),
    ...noted,
  ];
}
