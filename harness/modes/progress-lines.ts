/** Progress output: a live line on a terminal, a few counts when piped, and a line per run if verbose. */
import { countText } from "../model/number-text.ts";
import type { Output } from "../report/terminal/output.ts";
import { headlineOf, isFailed } from "../verdict/headline.ts";
import type { RunOutcome, RunResult } from "../verdict/run-result.ts";
import { type Palette, plainText, truncate, WIDTH_DEFAULT } from "../report/text.ts";
import type { Progress } from "../runner/lab-request.ts";
import { oneLine } from "../report/failure.ts";
import { runName } from "../model/locks/lock-names.ts";

const CLEAR_LINE = "\r\u001b[2K";
/** Piped output gets at most this many progress lines, at least `STEP_RUNS_MIN` runs apart. */
const STEPS = 5;
const STEP_RUNS_MIN = 10;
const SIGNS: Readonly<Record<RunOutcome, string>> = {
  matched: "ok  ",
  violated: "FAIL",
  late: "FAIL",
  "non-deterministic": "FAIL",
  "not-reproduced": "??  ",
  inconclusive: "??  ",
  infrastructure: "ERR ",
  skipped: "skip",
};

export class ProgressLines {
  readonly #output: Output;
  readonly #palette: Palette;
  readonly #running = new Set<string>();
  readonly #verbose: boolean;
  #total = 0;
  #finishedCount = 0;
  #failedCount = 0;

  constructor(output: Output, palette: Palette, verbose: boolean) {
    this.#output = output;
    this.#palette = palette;
    this.#verbose = verbose;
  }

  start(total: number, backend: string): void {
    // The lab plans again if the lock turns out to use one server.
    if (this.#total === total) return;
    this.#total = total;
    this.#print(`Starting ${countText(total, "run")} on the ${backend} backend.`);
  }

  show(progress: Progress): void {
    if (progress.kind === "run-started") this.#running.add(nameOf(progress));
    else if (progress.kind === "run-finished") this.#finished(progress.result);
    else if (this.#verbose) this.#print(`     ${nameOf(progress)} is repeated: ${oneLine(progress.why)}`);
    this.#showLive();
  }

  /** Prints a line above the live line. */
  say(text: string): void {
    this.#print(text);
    this.#showLive();
  }

  /** Clears the live line. */
  finish(): void {
    this.#running.clear();
    if (this.#output.isTerminal) this.#output.write(CLEAR_LINE);
  }

  #print(line: string): void {
    this.#output.write(this.#output.isTerminal ? `${CLEAR_LINE}${line}\n` : `${line}\n`);
  }

  #showLive(): void {
    if (!this.#output.isTerminal || this.#running.size === 0) return;
    const line = `${this.#counts()}; running ${[...this.#running].join(", ")}`;
    this.#output.write(`${CLEAR_LINE}${this.#palette.faint(this.#fit(line))}`);
  }

  #finished(result: RunResult): void {
    this.#running.delete(nameOf(result));
    this.#finishedCount += 1;
    if (isFailed(result)) this.#failedCount += 1;
    const step = Math.max(STEP_RUNS_MIN, Math.ceil(this.#total / STEPS));
    // A single count would read as the result of a command that stopped early. The report gives the last count.
    const showsCounts =
      !this.#output.isTerminal && this.#total > 2 * step && this.#finishedCount < this.#total;
    if (this.#verbose) {
      const seconds = `${(result.durationMs / 1000).toFixed(1)} s`;
      const name = `${runName(result)} #${result.repetition}`;
      const line = this.#fit(
        `${SIGNS[result.outcome]} ${name.padEnd(NAME_COLUMNS)} ${seconds}  ${headlineOf(result).text}`,
      );
      this.#print(isFailed(result) ? this.#palette.bad(line) : line);
    } else if (showsCounts && this.#finishedCount % step === 0) this.#print(this.#counts());
  }

  #counts(): string {
    return `${this.#finishedCount}/${this.#total} done${this.#failedCount === 0 ? "" : `, ${this.#failedCount} did not pass`}`;
  }

  /** A live line that wraps cannot be cleared. */
  #fit(line: string): string {
    return truncate(plainText(line), (this.#output.columns ?? WIDTH_DEFAULT) - 1);
  }
}

const NAME_COLUMNS = 24;

function nameOf({
  scenario,
  variant,
  repetition,
}: Pick<RunResult, "scenario" | "variant" | "repetition">): string {
  return `${scenario} ${variant} #${repetition}`;
}
