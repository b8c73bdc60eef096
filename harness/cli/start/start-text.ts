/** What `npm start` says about its runs. Every result and number comes from a run's record. */
import type { HistoryEvent } from "../../model/history/event.ts";
import { TOUR } from "../../modes/playground/tour.ts";
import { textTable } from "../../report/table.ts";
import { plainText, WIDTH_DEFAULT, wrapLines } from "../../report/text.ts";
import { hasTwoHolders, headlineOf } from "../../verdict/headline.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { violationsOf } from "../../verdict/violations.ts";

type Lines = readonly string[];
type EventOf<Kind> = Extract<HistoryEvent, { readonly kind: Kind }>;

const INDENT = 2;

/** @param runs the variants `plain` and `fenced` of S01. */
export function pausedHolderLines(runs: readonly RunResult[]): Lines {
  const [plain, fenced] = ["plain", "fenced"].map((name) => runs.find(({ variant }) => variant === name));
  if (plain?.outcome !== "matched" || fenced?.outcome !== "matched") return runs.flatMap(problemLines);
  const at = (event: HistoryEvent): string => `${Math.round(event.atMs)} ms`;
  const token = (worker: string): string => String(eventOf(fenced, "write-judged", worker).fencingToken);
  const grant = eventOf(plain, "acquire-granted", "W1");
  const steps = [
    [at(grant), `Worker W1 takes a lock that lasts ${plain.header?.ttlMs} ms. Then W1 is paused.`],
    [at(eventOf(plain, "write-judged", "W2")), "The lock has expired, so W2 takes it and writes."],
    [
      at(eventOf(plain, "write-judged", "W1")),
      "W1 wakes up and overwrites W2's data. No lock can stop this.",
    ],
  ];
  return [
    ...textTable(steps, { indent: INDENT, right: [0], width: WIDTH_DEFAULT }),
    ...indented(
      "The fix is a fencing token: a number that grows with each new holder. In a second run, the storage " +
        `rejects W1's token ${token("W1")}, because it has seen token ${token("W2")}.`,
    ),
  ];
}

function eventOf<Kind extends HistoryEvent["kind"]>(
  run: RunResult,
  kind: Kind,
  worker: string,
): EventOf<Kind> {
  const found = run.events.find(
    (event): event is EventOf<Kind> => event.kind === kind && "worker" in event && event.worker === worker,
  );
  if (found === undefined) throw new Error(`${run.scenario} ${run.variant} has no ${kind} of ${worker}.`);
  return found;
}

/**
 * One row for each case of the article, and then the reason for each run that did not end as expected.
 * @param backend a case that had to run elsewhere is marked, and its first note says why.
 */
export function articleLines(runs: readonly RunResult[], backend: string): Lines {
  const simulated = runs.filter((run) => run.backend !== backend);
  const reasons = new Set(simulated.flatMap(({ notes }) => notes?.[0] ?? []));
  const rows = TOUR.map(({ name, scenario, failingVariant, mitigatedVariant, fix }) => {
    const result = (variant: string): string =>
      resultText(runs.find((run) => run.scenario === scenario && run.variant === variant));
    const mark = simulated.some((run) => run.scenario === scenario) ? "*" : "";
    return [name + mark, result(failingVariant), fix, result(mitigatedVariant)];
  });
  return [
    ...textTable([["Case", "Without the fix", "Fix", "With the fix"], ...rows], { indent: INDENT }),
    ...[...reasons].flatMap((reason) => indented(`* ${reason}`)),
    ...indented(
      "The restart guard keeps a restarted server from voting. Redlock already checks the elapsed time, " +
        "so the last two cases fail only with that check removed.",
    ),
    ...runs.flatMap(problemLines),
  ];
}

function resultText(run: RunResult | undefined): string {
  if (run === undefined) return "not run";
  if (run.outcome !== "matched") return run.outcome === "skipped" ? "skipped" : "see below";
  const { status, text } = headlineOf(run);
  if (status === "held") return "1 holder";
  if (status === "contained") return hasTwoHolders(run) ? "2 holders, data safe" : "data safe";
  if (hasTwoHolders(run)) return "2 holders";
  return violationsOf(run).some(({ checker }) => checker === "stale")
    ? "data overwritten"
    : text.toLowerCase();
}

function problemLines(run: RunResult): Lines {
  if (run.outcome === "matched") return [];
  const lines = indented(`${run.scenario} ${run.variant}: ${headlineOf(run).text}. ${run.reason}`);
  // The command is never wrapped, so that it can be pasted.
  return run.outcome === "skipped" ? lines : [...lines, `  ${plainText(run.replay)}`];
}

function indented(text: string): Lines {
  return wrapLines(text, WIDTH_DEFAULT - INDENT).map((line) => " ".repeat(INDENT) + line);
}
