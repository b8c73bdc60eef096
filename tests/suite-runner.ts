/** Decides which tests of a file a suite runs: by their tags, and by the programs that this machine has. */
import { inject, type RunnerTask, type RunnerTestCase, type RunnerTestSuite, TestRunner } from "vitest";
import { isInSuite, selectedSuite } from "./suites.ts";

declare module "vitest" {
  interface ProvidedContext {
    /** For each program that this machine lacks, the reason that `requireProgram` gives. */
    missingReasons: readonly string[];
  }
  interface TaskMeta {
    /** The test, or the whole suite, was skipped because a program is missing. */
    lacksProgram?: boolean;
  }
}

export default class SuiteRunner extends TestRunner {
  /** Removes the other suite's tests. Vitest's own filter would report them as skipped, and so hide the real skips. */
  override async importFile(file: string, source: "collect" | "setup"): Promise<void> {
    await super.importFile(file, source);
    const suite = selectedSuite();
    if (source === "setup" || suite === undefined || !isInSuite(file, "core")) return;
    const collector = TestRunner.getCurrentSuite();
    const { collect } = collector;
    const isWanted = ({ tags = [] }: RunnerTestCase): boolean =>
      suite === "core" ? !tags.includes("extended") : tags.includes("extended");
    collector.collect = async (task) => {
      // The next file uses the same collector.
      collector.collect = collect;
      return keepTests(await collect(task), isWanted);
    };
  }

  override onAfterRunTask(test: RunnerTestCase): void {
    skipIfProgramIsMissing(test);
    super.onAfterRunTask(test);
  }

  override async onAfterRunSuite(suite: RunnerTestSuite): Promise<void> {
    // If `beforeAll` fails, Vitest skips the suite's tests.
    if (suite.tasks.every(({ mode }) => mode === "skip")) skipIfProgramIsMissing(suite);
    await super.onAfterRunSuite(suite);
  }
}

function keepTests(suite: RunnerTestSuite, isWanted: (test: RunnerTestCase) => boolean): RunnerTestSuite {
  suite.tasks = suite.tasks.filter((task) => {
    if (task.type === "test") return isWanted(task);
    // A `describe` that never had a test stays, so that Vitest reports it.
    return task.tasks.length === 0 || keepTests(task, isWanted).tasks.length > 0;
  });
  return suite;
}

/**
 * A test, or its hook, asks for Redis and gets the error of `requireProgram`. The test then counts as skipped, so no
 * test has to declare what it needs. Any other failure stays a failure.
 */
function skipIfProgramIsMissing(task: RunnerTask): void {
  // Only the first error counts. Later ones come from hooks that close what was never opened.
  const message = task.result?.errors?.[0]?.message ?? "";
  if (!inject("missingReasons").some((reason) => message.includes(`${reason}. To get it:`))) return;
  task.mode = "skip";
  task.result = { state: "skip" };
  task.meta.lacksProgram = true;
}
