import type { Reporter } from "vitest/node";

const STEPS = 5;
/** A few files need no progress. */
const FILES_MIN = 20;

/** Prints a line after each fifth of the files. Vitest's minimal reporter prints only failures and the summary. */
export function progressReporter(): Reporter {
  let [doneCount, total] = [0, 0];
  return {
    onTestRunStart(files): void {
      [doneCount, total] = [0, files.length];
    },
    onTestModuleEnd(): void {
      doneCount += 1;
      if (total >= FILES_MIN && doneCount % Math.ceil(total / STEPS) === 0)
        process.stdout.write(`${doneCount} of ${total} test files done\n`);
    },
  };
}
