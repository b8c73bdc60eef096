import type { Reporter, TestModule } from "vitest/node";

/** Prints why tests were skipped (see tests/platform.ts). */
export const skipReporter: Reporter = {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const features = modules.flatMap(({ children }) =>
      [...children.allTests("skipped")].flatMap((test) => test.meta().needsLinux ?? []),
    );
    for (const feature of new Set(features)) {
      const count = features.filter((other) => other === feature).length;
      process.stdout.write(`Skipped ${count} test(s) that need Linux for ${feature}.\n`);
    }
  },
};
