import type { Reporter, TestCase, TestModule, TestSuite } from "vitest/node";
import type { MissingProgram } from "../harness/execution/infra/programs.ts";
import { installAdvice } from "./missing-programs.ts";

/** Prints which tests did not run, and why (see platform.ts, sample.ts and suite-runner.ts). */
export const skipReporter = (missing: readonly MissingProgram[]): Reporter => ({
  onTestRunEnd(modules: readonly TestModule[]): void {
    const skipped = modules.flatMap(({ children }) => [...children.allTests("skipped")]);
    const features = skipped.flatMap((test) => test.meta().needsLinux ?? []);
    for (const feature of new Set(features)) {
      const count = features.filter((other) => other === feature).length;
      process.stdout.write(`Skipped ${count} test(s) that need Linux for ${feature}.\n`);
    }
    const leftCount = modules.reduce((sum, module) => sum + (module.meta().leftForRelease ?? 0), 0);
    if (leftCount > 0)
      process.stdout.write(
        `${leftCount} more case(s) of these files run only in \`npm run test:release\`.\n`,
      );
    const lacking = skipped.filter((test) => test.meta().needsLinux === undefined && lacksProgram(test));
    if (lacking.length > 0)
      process.stdout.write(
        `Skipped ${lacking.length} test(s) that need a missing program:\n${installAdvice(missing)}`,
      );
  },
});

function lacksProgram(task: TestCase | TestSuite | TestModule): boolean {
  return task.meta().lacksProgram === true || (task.type !== "module" && lacksProgram(task.parent));
}
