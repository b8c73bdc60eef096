import type { TestOptions } from "vitest";

declare module "vitest" {
  interface TaskMeta {
    /** The Linux feature that the test uses. tests/skip-reporter.ts prints it if the test is skipped. */
    needsLinux?: string;
  }
}

/**
 * Options for a `test` or `describe` that is skipped on other systems:
 * `test("moves the clock", needsLinux("the clock shim"), async () => { ... })`.
 */
export function needsLinux(feature: string): TestOptions {
  return process.platform === "linux" ? {} : { skip: true, meta: { needsLinux: feature } };
}
