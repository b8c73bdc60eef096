/** The table of Kleppmann's cases, as `summary.md` and the page show it above the single runs. */
import { COORDINATOR_VARIANTS, KLEPPMANN_CASES } from "../../../scenarios/kleppmann.ts";
import { listText } from "../../model/list-text.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { type Block, textBlock } from "../blocks.ts";
import { type ComparisonTable, comparisonTable, lockTable } from "./article-report.ts";
import { isOfCoordinator } from "../../model/locks/lock-names.ts";

const TABLES = { lock: lockTable, fixes: comparisonTable };
type Article = keyof typeof TABLES;

const SCENARIO_IDS = listText(KLEPPMANN_CASES.map(({ scenario }) => scenario));
const ABOUT_RUNS =
  `The seven cases are the scenarios ${SCENARIO_IDS}. ` +
  "A run below can fail for another reason than its case, such as a slow call, even if its fix worked.";

/** Whether stored runs are those of `run kleppmann` on a user's lock, or on our coordinator alone. No other command has these variants. */
export function hasCasesOfOneLock(runs: readonly RunResult[]): boolean {
  const isCoordinator = runs.every(isOfCoordinator);
  return KLEPPMANN_CASES.every(({ scenario, mitigatedVariant, callerVariant = mitigatedVariant }) => {
    const variant = isCoordinator ? COORDINATOR_VARIANTS.plain : callerVariant;
    return runs.some((run) => run.scenario === scenario && run.variant === variant);
  });
}

/** Markdown has no page for a run, so each result names the folder of its run. */
export function caseBlocks(runs: readonly RunResult[], article: Article): readonly Block[] {
  const { head, rows, runIds, notes } = TABLES[article](runs);
  const named = rows.map((row, line) =>
    row.map((text, column) => {
      const id = runIds[line]?.[column];
      return id === undefined ? text : `${text} (${id})`;
    }),
  );
  return [{ kind: "table", head, rows: named }, { kind: "list", items: notes }, ...textBlock(ABOUT_RUNS)];
}

type CaseView = Omit<ComparisonTable, "notes"> & {
  readonly title: string;
  readonly note: string;
  readonly footnotes: readonly string[];
};

export function caseView(runs: readonly RunResult[], article: Article): CaseView {
  const { notes, ...table } = TABLES[article](runs);
  return { title: "The seven cases", note: "", ...table, footnotes: [...notes, ABOUT_RUNS] };
}
