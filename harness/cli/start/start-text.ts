/** What `npm start` says about the paused holder. Every result and number comes from a run's record. */
import type { HistoryEvent } from "../../model/history/event.ts";
import { problemLines } from "../../report/article/article-report.ts";
import { textTable } from "../../report/table.ts";
import { WIDTH_DEFAULT, wrapLines } from "../../report/text.ts";
import type { RunResult } from "../../verdict/run-result.ts";

type Lines = readonly string[];
type EventOf<Kind> = Extract<HistoryEvent, { readonly kind: Kind }>;

const INDENT = 2;

/** @param runs the variants `plain` and `fenced` of S01. */
export function pausedHolderLines(runs: readonly RunResult[]): Lines {
  const [plain, fenced] = ["plain", "fenced"].map((name) => runs.find(({ variant }) => variant === name));
  if (plain?.outcome !== "matched" || fenced?.outcome !== "matched")
    return runs.flatMap((run) => problemLines(run, WIDTH_DEFAULT));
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

function indented(text: string): Lines {
  return wrapLines(text, WIDTH_DEFAULT - INDENT).map((line) => " ".repeat(INDENT) + line);
}
