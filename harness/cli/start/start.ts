/**
 * `npm start`: a newcomer's first look at the lab, in three parts. It shows Kleppmann's paused holder in simulation,
 * runs the seven cases of his article on real servers, and prints the answer of the shipped evaluation.
 * It ends with what to do next. The seven cases must then still be on the screen.
 */
import { stepLines } from "../../modes/evaluate/output/render.ts";
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { KLEPPMANN_CASES } from "../../../scenarios/kleppmann.ts";
import type { Scenario } from "../../model/plan/scenario.ts";
import type { BackendName } from "../../execution/backends/backend.ts";
import { decisionOf, QUESTION } from "../../modes/evaluate/answer/decision.ts";
import { isRedlockOnFive } from "../../modes/evaluate/answer/five-servers.ts";
import { resultsOf } from "../../modes/evaluate/pricing/results.ts";
import { packageFile } from "../../execution/infra/paths.ts";
import { comparisonLines } from "../../report/article/article-report.ts";
import { concludeRuns, conclusionLine } from "../../report/conclusion.ts";
import { EXIT_CODES, mostSevere } from "../../report/exit-code.ts";
import { layoutFor, liveLine } from "../../report/terminal/output.ts";
import { plainText, WIDTH_DEFAULT } from "../../report/text.ts";
import type { LabRequest } from "../../runner/lab-request.ts";
import { RUN_FILES, type RunResult } from "../../verdict/run-result.ts";
import type { CommandContext, LabFunctions } from "../../modes/context.ts";
import { readEvaluation } from "../../modes/evaluate/output/evaluation-files.ts";
import { SHIPPED_RUN } from "../../modes/evaluate/stored-prices.ts";
import { main } from "../main.ts";
import { processContext } from "../process-context.ts";
import { defaultResultsPath } from "../../report/results/results-folder.ts";
import { readStoredIndex } from "../../report/results/stored-results.ts";
import { pausedHolderLines } from "./start-text.ts";

interface Ran {
  readonly exitCode: number;
  readonly runs: readonly RunResult[];
}

/**
 * Returns the exit code.
 *
 * @param setUp installs the servers. If it cannot, it returns the reason and the remedy.
 */
export async function start(
  setUp: () => string | undefined,
  context: CommandContext = processContext(),
): Promise<number> {
  const { strong } = layoutFor(context).palette;
  const print = (...lines: readonly string[]): void => context.out.write(`${lines.join("\n")}\n`);
  const folder = defaultResultsPath(context.nowMs());

  print(strong("A lock holder is paused, and its lock expires (simulated)"));
  const paused = await run(["S01", "--variant", "plain,fenced"], join(folder, "paused-holder"), context);
  if (paused.runs.length === 0 || paused.exitCode === EXIT_CODES.interrupted) return paused.exitCode;
  print(...pausedHolderLines(paused.runs));

  const problem = await waitingFor("Installing Redis and Toxiproxy, once (a minute or two)", context, setUp);
  const backend: BackendName = problem === undefined ? "local" : "simulated";
  const place = backend === "local" ? "on five real Redis masters behind Toxiproxy" : "in simulation";
  print(strong(`Kleppmann's seven cases, ${place}`));
  const article = await waitingFor("Running 23 tests (about a minute)", context, () =>
    run(["kleppmann", "--backend", backend], folder, context),
  );
  if (article.exitCode === EXIT_CODES.interrupted) return article.exitCode;
  print(...comparisonLines(article.runs, WIDTH_DEFAULT, backend), "", ...shippedAnswer(strong));

  if (problem !== undefined)
    print("", "The cases were only simulated, because the servers are missing. To get them:", problem);
  print("", ...nextSteps(resolve(folder, "index.html")));
  const exitCode = mostSevere([paused.exitCode, article.exitCode]);
  const runs = [...paused.runs, ...article.runs];
  if (exitCode !== EXIT_CODES.ok) print(conclusionLine(concludeRuns({ runs, thresholds: [], exitCode })));
  return exitCode;
}

/** Runs `redlock-lab run` without its report. Its errors still reach standard error. */
async function run(args: readonly string[], folder: string, context: CommandContext): Promise<Ran> {
  const out = { write: () => undefined, isTerminal: false, columns: undefined };
  const lab = { ...context.lab, runLab: (request: LabRequest) => runOrSimulate(request, context.lab) };
  const exitCode = await main(["run", ...args, "--out", folder], { ...context, out, lab });
  return { exitCode, runs: existsSync(join(folder, RUN_FILES.result)) ? readStoredIndex(folder).runs : [] };
}

/** A real server's clock can be changed only on Linux. A run that real servers skip is simulated, and notes why. */
async function runOrSimulate(request: LabRequest, lab: LabFunctions): Promise<readonly RunResult[]> {
  const results: RunResult[] = [];
  for (const real of await lab.runLab({ ...request, scenarios: request.scenarios.map(withoutExtra) })) {
    if (real.outcome !== "skipped") {
      results.push(real);
      continue;
    }
    const [simulated] = await lab.runLab({
      ...request,
      backend: await lab.createBackend("simulated", {}),
      scenarios: request.scenarios.filter(({ id }) => id === real.scenario),
      variants: [real.variant],
    });
    const notes = [`Simulated. ${real.reason}`, ...(simulated?.notes ?? [])];
    results.push(simulated === undefined ? real : { ...simulated, notes });
  }
  return results;
}

/** A newcomer should not wait for a run that the table does not show. */
function withoutExtra(scenario: Scenario): Scenario {
  const extra = KLEPPMANN_CASES.find((one) => one.scenario === scenario.id)?.extraVariant;
  const [first, ...others] = scenario.variants;
  return { ...scenario, variants: [first, ...others.filter(({ name }) => name !== extra)] };
}

/** A terminal shows the note until the work is done. */
async function waitingFor<Value>(
  note: string,
  { out }: CommandContext,
  work: () => Value | Promise<Value>,
): Promise<Value> {
  liveLine(out, `${note} ...`);
  const value = await work();
  liveLine(out, "");
  return value;
}

/** The shipped run is stored with the prices of the example profile. */
function shippedAnswer(strong: (text: string) => string): readonly string[] {
  const evaluation = readEvaluation(packageFile(SHIPPED_RUN));
  const decision = decisionOf(resultsOf(evaluation).candidates, evaluation.parameters);
  const { choice } = decision.comparison;
  const answer = choice !== undefined && isRedlockOnFive(choice) ? "Yes," : "Not";
  return [
    strong(`${QUESTION} ${answer} at the example costs, which you can edit:`),
    "  npx --no-install redlock-lab evaluate --from --profile examples/profile.json",
    ...stepLines(decision.plan),
  ];
}

function nextSteps(page: string): readonly string[] {
  return [
    ...(existsSync(page)
      ? [
          "See the run behind each result, and switch on each fix:",
          `  ${plainText(pathToFileURL(page).href)}`,
        ]
      : []),
    "Change the faults and settings in your browser:",
    "  npx --no-install redlock-lab playground",
    "Test your own lock (put its file in place of this example, which has a bug):",
    "  npx --no-install redlock-lab explore --strategy ./examples/first-lock/lock.mjs",
  ];
}
