/**
 * The name of a test file decides its suite. `npm test` runs the core suite, which is quick and needs only Redis,
 * Toxiproxy and a C compiler. `npm run test:extended` runs the files named `*.extended.test.ts`.
 */
export type Suite = "core" | "extended";

export function suiteOf(file: string): Suite {
  return file.endsWith(".extended.test.ts") ? "extended" : "core";
}

/** The suite that the npm script selected. A plain `vitest` selects none and can run any file. */
export function selectedSuite(): Suite | undefined {
  const suite = process.env["REDLOCK_LAB_SUITE"];
  if (suite === undefined || suite === "core" || suite === "extended") return suite;
  throw new Error(`REDLOCK_LAB_SUITE is "${suite}": set it to core or extended, or unset it.`);
}
