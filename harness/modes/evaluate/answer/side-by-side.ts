/**
 * What five servers cost and buy, beside one Redis and a replica. Every answer opens with this. The HTML report bundles
 * this file.
 *
 * The costs count every server, even one that the team already runs, because that is the price of the set-up.
 */
import { listText } from "../../../model/list-text.ts";
import { countText } from "../../../model/number-text.ts";
import { cellOf, unsafeFaults } from "../pricing/cell.ts";
import { costDifference, type Estimate, estimate, isPriced, withAllServers } from "../pricing/costs.ts";
import type { Parameters } from "../evaluation.ts";
import { FAULT_TEXTS, type FaultName, withoutArticle } from "../fault-list.ts";
import { amountText, grouped, money, secondsText, stopText } from "./phrases.ts";
import { needsRepair } from "../pricing/ranking.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { failsOverAfterLease, restartsWithinLease } from "../pricing/team-lease.ts";

/** A label, and one cell for each set-up. */
type Row = readonly [label: string, ...cells: string[]];

export interface SideBySide {
  readonly setUps: readonly string[];
  readonly figures: readonly Row[];
  /** The faults that give two holders. Faults with equal results share a row. */
  readonly risks: readonly Row[];
  /** Five servers against a replica. Empty unless both were measured. */
  readonly summary: string;
}

type Result = "yes" | "no" | "?";

interface Risk {
  readonly phrase: string;
  readonly resultOf: (setUp: CandidateResult) => Result;
}

export const RISKS_HEADING = "Two holders after:";
export const PLANNED_FAILOVER = "a planned failover";

/** A smaller part of a cost gets no row. */
const NOTABLE_SHARE = 0.005;

const HEADINGS = new Map([
  ["single", "One Redis"],
  ["replicated", "Redis and replica"],
  ["redlock-5-unguarded", "Textbook Redlock"],
  ["redlock-5", "Guarded Redlock"],
]);

/** Undefined unless the run measured five servers and another of the four set-ups. */
export function sideBySideOf(
  candidates: readonly CandidateResult[],
  parameters: Parameters,
): SideBySide | undefined {
  const setUps = [...HEADINGS.keys()]
    .flatMap((name) => candidates.filter((own) => own.name === name && own.notMeasured === undefined))
    .map((own) => withAllServers({ ...own, perYear: estimate(own, parameters) }, parameters));
  const five = setUps.findLast(({ servers }) => servers === 5);
  if (five === undefined || setUps.length < 2 || parameters.method === 1) return undefined;
  const replica = setUps.find(({ isManaged }) => isManaged === true);
  const risks = parameters.faults
    .flatMap((fault) => risksOf(fault, parameters))
    .filter(({ resultOf }) => setUps.some((own) => resultOf(own) !== "no"));
  return {
    setUps: setUps.map(({ name }) => HEADINGS.get(name) ?? name),
    figures: figuresOf(setUps, parameters),
    risks: grouped(risks, ({ resultOf }) => setUps.map(resultOf).join()).map(([results, some]) => [
      some.map(({ phrase }) => withoutArticle(phrase)).join(", "),
      ...results.split(","),
    ]),
    summary: replica === undefined ? "" : summaryOf({ replica, five }, risks, parameters),
  };
}

/** The lab's crash of a primary shows two things: a crash with a quick failover, and a planned failover. */
function risksOf(fault: FaultName, parameters: Parameters): readonly Risk[] {
  const [phrase] = FAULT_TEXTS[fault];
  const measured = (own: CandidateResult): Result => {
    if (unsafeFaults(own).includes(fault)) return "yes";
    return cellOf(own, fault)?.safety === "held" ? "no" : "?";
  };
  if (fault !== "server-killed" && fault !== "two-servers-lost") return [{ phrase, resultOf: measured }];
  const isSlow = (own: CandidateResult): boolean =>
    fault === "server-killed" && failsOverAfterLease(own, parameters);
  const afterCrash = (own: CandidateResult): Result => {
    if (restartsWithinLease(own, parameters)) return "yes";
    return isSlow(own) ? "no" : measured(own);
  };
  return [
    { phrase, resultOf: afterCrash },
    { phrase: PLANNED_FAILOVER, resultOf: (own) => (isSlow(own) ? measured(own) : "no") },
  ];
}

function figuresOf(setUps: readonly CandidateResult[], parameters: Parameters): readonly Row[] {
  const row = (label: string, textOf: (own: CandidateResult) => string): Row => [
    label,
    ...setUps.map(textOf),
  ];
  const servers = row("Servers", (own) => String(own.servers));
  if (!isPriced(parameters)) return [servers, row("After a server crash, work waits for", waitText)];
  const { currency, costPerIncident = 0 } = parameters;
  const damage = ({ perYear }: CandidateResult): number => costPerIncident * (perYear.incidents?.high ?? 0);
  const yearly = (label: string, textOf: (perYear: Estimate) => string): Row =>
    row(label, ({ perYear }) => ((perYear.assumed?.seconds ?? 0) >= 1 ? "up to " : "") + textOf(perYear));
  return [
    servers,
    yearly("Yearly downtime", ({ downtimeSeconds }) => secondsText(downtimeSeconds)),
    yearly(`Yearly cost with downtime${currency === undefined ? "" : ` (${currency})`}`, ({ totalCost }) =>
      amountText(totalCost),
    ),
    ...(setUps.some((own) => damage(own) > NOTABLE_SHARE * (own.perYear.totalCost ?? 0))
      ? [row("Of that, second holders (at most)", (own) => amountText(damage(own)))]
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

function summaryOf(rivals: Rivals, risks: readonly Risk[], parameters: Parameters): string {
  const { replica, five } = rivals;
  const stopped = risks.filter(({ resultOf }) => resultOf(replica) === "yes" && resultOf(five) === "no");
  const left = risks.filter(({ resultOf }) => resultOf(five) === "yes");
  const anyOf = (some: readonly Risk[]): string =>
    listText(some.map(({ phrase }, index) => (index === 0 ? phrase : withoutArticle(phrase)))).replace(
      " and ",
      " or ",
    );
  const guard = five.settings.restartGuard === true ? "guarded " : "";
  const gain =
    stopped.length === 0 ? " were no safer in these trials" : ` stop two holders after ${anyOf(stopped)}`;
  const limit = left.length === 0 ? "" : `; they do not stop ${anyOf(left)}`;
  return `Against a replica, five ${guard}servers ${differences(rivals, parameters).join(", ")} and${gain}${limit}.`;
}

function differences({ replica, five }: Rivals, parameters: Parameters): readonly string[] {
  const more = costDifference(five.perYear, replica.perYear);
  const savedSeconds = (replica.perYear.downtimeSeconds ?? NaN) - (five.perYear.downtimeSeconds ?? NaN);
  if (Number.isNaN(more + savedSeconds) || (five.perYear.assumed?.seconds ?? 0) >= 1) {
    const keepsWorking =
      cellOf(five, "server-killed")?.availability?.stoppedMs === 0 && needsRepair(five) === false;
    return [
      `cost ${countText(five.servers - replica.servers, "more machine")}`,
      ...(keepsWorking ? ["save each failover's downtime"] : []),
    ];
  }
  return [
    `cost ${money(amountText(Math.abs(more)), parameters)} ${more < 0 ? "less" : "more"} a year in all`,
    `${savedSeconds < 0 ? "add" : "save"} ${secondsText(Math.abs(savedSeconds))} of downtime`,
  ];
}
