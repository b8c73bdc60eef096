/**
 * What Redlock costs and buys, beside one Redis and a replica. Every answer opens with this. The HTML report bundles
 * this file.
 *
 * Redlock has restart protection here, because the Redis documentation prescribes it. The costs count every server,
 * even one that the team already runs, because that is the price of the set-up.
 */
import { listText } from "../../../model/list-text.ts";
import { type Cell, unsafeFaults } from "../pricing/cell.ts";
import { costDifference, type Estimate, estimate, isPriced, withAllServers } from "../pricing/costs.ts";
import type { Parameters } from "../evaluation.ts";
import { causesFailover, FAULT_TEXTS, type FaultName } from "../fault-list.ts";
import { amountText, capital, duration, money, secondsText, stopText } from "./phrases.ts";
import { needsRepair } from "../pricing/ranking.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { guardWaitMs, teamLease } from "../pricing/team-lease.ts";

/** A label, and one cell for each set-up. */
type Row<Value = string> = readonly [label: string, ...cells: Value[]];

/** Whether a mechanism gave a set-up two holders. `short` is for the terminal. */
interface Risk {
  readonly breaks: boolean;
  readonly text: string;
  readonly short: string;
}

export interface SideBySide {
  readonly setUps: readonly string[];
  readonly figures: readonly Row[];
  /** One row for each mechanism that gives two holders. */
  readonly risks: readonly Row<Risk>[];
  /** Five servers against a replica. Empty unless both were measured. */
  readonly summary: string;
  /** What Redlock's downtime leaves out. */
  readonly caveat: string;
}

export const RISKS_HEADING = "Two holders after";

/** A smaller part of a cost gets no row. */
const NOTABLE_SHARE = 0.005;

const SET_UPS = ["single", "replicated", "redlock-3", "redlock-5"];

const LOST_DATA = "a server loses its data";
const FAILOVER = "a failover";
const LOSES_DATA: readonly FaultName[] = ["empty-restart", "power-loss", "majority-lost"];
const JOINT_CRASHES: readonly FaultName[] = ["two-servers-lost", "power-loss", "majority-lost"];

/** Undefined unless the run measured five servers and another of the four set-ups. */
export function sideBySideOf(
  candidates: readonly CandidateResult[],
  parameters: Parameters,
): SideBySide | undefined {
  const setUps = candidates
    .filter(({ name, notMeasured }) => SET_UPS.includes(name) && notMeasured === undefined)
    .map((own) => withAllServers({ ...own, perYear: estimate(own, parameters) }, parameters));
  const five = setUps.find(({ servers }) => servers === 5);
  if (five === undefined || setUps.length < 2 || parameters.method === 1) return undefined;
  const replica = setUps.find(({ isManaged }) => isManaged === true);
  const mechanisms = setUps.flatMap((own) => own.cells.map(({ fault }) => mechanismOf(own, fault)));
  const shown = [...new Set([LOST_DATA, FAILOVER, ...mechanisms])].filter((mechanism) =>
    setUps.some((own) => riskOf(own, mechanism).text !== "no"),
  );
  return {
    setUps: setUps.map(({ title }) => capital(title)),
    figures: figuresOf(setUps, parameters),
    risks: shown.map((mechanism) => [mechanism, ...setUps.map((own) => riskOf(own, mechanism))]),
    summary: replica === undefined ? "" : summaryOf({ replica, five }, shown, parameters),
    caveat: caveatOf(five, parameters),
  };
}

/** Several faults break a lock in the same way. Any other fault stands for itself. */
function mechanismOf({ isManaged }: CandidateResult, fault: FaultName): string {
  if (isManaged === true && causesFailover(fault)) return FAILOVER;
  return LOSES_DATA.includes(fault) ? LOST_DATA : FAULT_TEXTS[fault][0];
}

/** Of several faults, the one that broke the most random trials counts. */
function riskOf(setUp: CandidateResult, mechanism: string): Risk {
  const cells = setUp.cells.filter(({ fault }) => mechanismOf(setUp, fault) === mechanism);
  const [worst] = cells
    .filter(({ fault }) => unsafeFaults(setUp).includes(fault))
    .toSorted((left, right) => seenShare(right) - seenShare(left));
  if (worst === undefined) {
    const text = cells.every(({ safety }) => safety === "held") ? "no" : "?";
    return { breaks: false, text, short: text };
  }
  const { count, of } = worst.doubleHolders;
  if (count > 0)
    return { breaks: true, text: `in ${count} of ${of} random trials`, short: `${count} of ${of}` };
  return of > 0 && worst.damaged.count === 0
    ? { breaks: true, text: "only when timed on purpose", short: "timed" }
    : { breaks: true, text: "yes", short: "yes" };
}

function seenShare({ doubleHolders: { count, of } }: Cell): number {
  return of === 0 ? 0 : count / of;
}

function figuresOf(setUps: readonly CandidateResult[], parameters: Parameters): readonly Row[] {
  const row = (label: string, textOf: (own: CandidateResult) => string): Row => [
    label,
    ...setUps.map(textOf),
  ];
  if (!isPriced(parameters)) return [row("After a crash, work waits for", waitText)];
  const { currency, costPerIncident = 0 } = parameters;
  const damage = ({ perYear }: CandidateResult): number => costPerIncident * (perYear.incidents?.high ?? 0);
  const yearly = (label: string, textOf: (perYear: Estimate) => string): Row =>
    row(label, ({ perYear }) => ((perYear.assumed?.seconds ?? 0) >= 1 ? "up to " : "") + textOf(perYear));
  return [
    yearly("Yearly downtime", ({ downtimeSeconds }) => secondsText(downtimeSeconds)),
    yearly(`Yearly cost with downtime${currency === undefined ? "" : ` (${currency})`}`, ({ totalCost }) =>
      amountText(totalCost),
    ),
    ...(setUps.some((own) => damage(own) > NOTABLE_SHARE * (own.perYear.totalCost ?? 0))
      ? [row("Of that, damage (at most)", (own) => amountText(damage(own)))]
      : []),
  ];
}

function waitText(setUp: CandidateResult): string {
  if (needsRepair(setUp) === true) return "repair";
  return stopText(setUp, "server-killed").replace("its ", "").replace("none", "nothing");
}

interface Rivals {
  readonly replica: CandidateResult;
  readonly five: CandidateResult;
}

function summaryOf(rivals: Rivals, mechanisms: readonly string[], parameters: Parameters): string {
  const { replica, five } = rivals;
  const stopped = mechanisms.filter((own) => riskOf(replica, own).breaks && riskOf(five, own).text === "no");
  const left = mechanisms.filter((own) => riskOf(five, own).breaks);
  const anyOf = (some: readonly string[]): string =>
    listText(some).replace(LOST_DATA, "lost data").replace(" and ", " or ");
  return [
    `Against a replica, five servers ${differenceText(rivals, parameters)}.`,
    ...(isPriced(parameters) && parameters.failoverMs === undefined
      ? ["For the replica's figures, give failoverMs."]
      : []),
    stopped.length === 0
      ? "They were no safer in these trials."
      : `They prevent two holders after ${anyOf(stopped)}.`,
    ...(left.length === 0 ? [] : [`${capital(anyOf(left))} can still break them.`]),
  ].join(" ");
}

function differenceText({ replica, five }: Rivals, parameters: Parameters): string {
  const more = costDifference(five.perYear, replica.perYear);
  const savedSeconds = (replica.perYear.downtimeSeconds ?? NaN) - (five.perYear.downtimeSeconds ?? NaN);
  if (Number.isNaN(more + savedSeconds) || (five.perYear.assumed?.seconds ?? 0) >= 1)
    return `need three more machines${waitText(five) === "nothing" ? ", and save each failover's downtime" : ""}`;
  const cost = `${money(amountText(Math.abs(more)), parameters)} a year ${more < 0 ? "less" : "more"}`;
  return `cost ${cost}, and ${savedSeconds < 0 ? "add" : "save"} ${secondsText(Math.abs(savedSeconds))} of downtime`;
}

function caveatOf(five: CandidateResult, parameters: Parameters): string {
  const isRated = JOINT_CRASHES.some((fault) => (parameters.faultsPerYear?.[fault] ?? 0) > 0);
  const { ttlMs } = teamLease(parameters);
  const waitMs = guardWaitMs(five, ttlMs);
  const wait = duration(waitMs) + (waitMs > ttlMs ? " (our default)" : "");
  const assumption = `The downtime assumes independent crashes${isRated ? ", apart from the joint ones in your profile" : ""}. `;
  return `${isPriced(parameters) ? assumption : ""}If most servers restart together, Redlock stops for ${wait}.`;
}
