import type { Reporter, TestModule } from "vitest/node";

/** Prints which tests did not run, and why (see tests/platform.ts and tests/sample.ts). */
export const skipReporter: Reporter = {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const features = modules.flatMap(({ children }) =>
      [...children.allTests("skipped")].flatMap((test) => test.meta().needsLinux ?? []),
    );
    for (const feature of new Set(features)) {
      const count = features.filter((other) => other === feature).length;
      process.stdout.write(`Skipped ${count} test(s) that need Linux for ${feature}.\n`);
    }
    const leftCount = modules.reduce((sum, module) => sum + (module.meta().leftForRelease ?? 0), 0);
    if (leftCount > 0)
      process.stdout.write(
        `${leftCount} more case(s) of these files run only in \`npm run test:release\`.\n`,
      );
  },
};
