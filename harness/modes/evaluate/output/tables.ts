/** The tables that the terminal, the Markdown report and the HTML report share. The HTML report bundles this file. */
import type { TableView } from "../../../report/html/page.ts";
import { unsafeFaults } from "../pricing/cell.ts";
import { estimate } from "../pricing/costs.ts";
import type { Parameters } from "../evaluation.ts";
import {
  amountText,
  capital,
  duration,
  figure,
  money,
  percent,
  rangeText,
  roughly,
  stopText,
} from "../answer/phrases.ts";
import { wastedShare } from "../pricing/ranking.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { hasTunedFailover } from "../pricing/team-lease.ts";
import { costText, downtimeText } from "../answer/trade-offs.ts";

type Candidates = readonly CandidateResult[];

export function summaryTable(candidates: Candidates): TableView {
  return {
    title: "All candidates",
    note: "Broken by: the faults that gave a lock two holders, or a database wrong rows. Stop: how long work stopped with that many servers down.",
    head: ["Candidate", "Servers", "Broken by", "Stop, 1 down", "Stop, 2 down"],
    rows: candidates.map((result) => {
      const { title, servers, cells } = result;
      const unsafe = unsafeFaults(result);
      const decided = cells.filter(
        ({ fault, safety }) => unsafe.includes(fault) || (fault !== "none" && safety === "held"),
      );
      return [
        capital(title),
        String(servers),
        decided.length === 0 ? "undecided" : `${unsafe.length} of ${decided.length}`,
        stopText(result, "server-killed"),
        stopText(result, "two-servers-lost"),
      ];
    }),
  };
}

export function contentionTable(candidates: Candidates, { contenders, holdMs }: Parameters): TableView {
  return {
    title: "Under contention",
    note: `${contenders} workers want the same lock all the time, and each section works for ${holdMs} ms. A wait lasts from a worker's first attempt to the section that commits, or to the end of the trial. A lock's sections also pay for the lab's three copies of the tables.`,
    head: ["Candidate", "Commits/s", "Wasted work", "Median wait", "Longest wait"],
    rows: candidates.flatMap((result) => {
      if (result.contention === undefined) return [];
      const { commitsPerSecond, wasted, sections, medianWaitMs, longestWaitMs } = result.contention;
      const waste = `${percent(wastedShare(result))} (${wasted} of ${sections})`;
      return [
        [
          capital(result.title),
          figure(commitsPerSecond),
          waste,
          duration(medianWaitMs),
          duration(longestWaitMs),
        ],
      ];
    }),
  };
}

/** Has only the columns for which the user gave numbers, and no rows if there are none. */
function estimateTable(candidates: Candidates, parameters: Parameters): Pick<TableView, "head" | "rows"> {
  const head = [
    "Candidate",
    "Downtime",
    "Server cost",
    "Total cost",
    "Second holders",
    "With its own tokens",
  ];
  const rows = candidates.map((result) => {
    const perYear = estimate(result, parameters);
    const isOurs = perYear.downtimeSeconds !== undefined && hasTunedFailover(result, parameters);
    return [
      capital(result.title),
      downtimeText({ perYear }) + (isOurs ? " (our failover time)" : ""),
      money(amountText(perYear.cost), parameters),
      costText({ perYear }, parameters),
      ...[perYear.incidents, perYear.incidentsFenced].map((own, index) => {
        if (own === undefined) return "?";
        return index > 0 && !result.hasTokens ? "no tokens" : rangeText(roughly(own.low), roughly(own.high));
      }),
    ];
  });
  const isKnown = (_text: string, column: number): boolean => rows.some((row) => row[column] !== "?");
  return {
    head: head.filter(isKnown),
    rows: head.filter(isKnown).length > 1 ? rows.map((row) => row.filter(isKnown)) : [],
  };
}

/** Databases have their own table: their figures are those of the protected resource, which a lock's leave out. */
export function estimateTables(candidates: Candidates, parameters: Parameters): readonly TableView[] {
  const isDatabase = ({ design }: CandidateResult): boolean => design === "database";
  const locks = estimateTable(
    candidates.filter((own) => !isDatabase(own)),
    parameters,
  );
  const notes = [
    "The lock alone, without the resource that it protects.",
    ...(locks.head.includes("Second holders")
      ? [
          "Second holders come only from the faults that have a rate, and assume that a rival is always waiting.",
        ]
      : []),
    ...(locks.head.includes("With its own tokens")
      ? [
          "The last column is the damage that is left if the resource checks the tokens of the lock's own servers.",
        ]
      : []),
    ...(locks.rows.flat().some((text) => text.startsWith("up to"))
      ? ['"Up to" assumes a stop under a fault that was not measured.']
      : []),
  ];
  return [
    { title: "A year of each lock", note: notes.join(" "), ...locks },
    {
      title: "A year of each database",
      note: "These servers store the protected rows. A separate lock would need them too, so do not compare the two.",
      ...estimateTable(candidates.filter(isDatabase), parameters),
    },
  ].filter(({ rows }) => rows.length > 0);
}

export function candidateTable(candidates: Candidates): TableView {
  return {
    title: "The candidates",
    note: "",
    head: ["Candidate", "In --candidates", "What it is", "The operator must ensure"],
    rows: candidates.map(({ name, title, summary, operations }) => [
      capital(title),
      name,
      `${summary}.`,
      operations,
    ]),
  };
}
