/**
 * The name of a test file decides its suite. `npm test` runs the core suite, which is quick and needs only Redis,
 * Toxiproxy and a C compiler. `npm run test:extended` runs the files named `*.extended.test.ts`,
 * and takes from the core files each test that has the option `{ tags: "extended" }`.
 * `npm run test:release` runs those with all their cases (see sample.ts), and the files named `*.release.test.ts`.
 */
const SUITES = ["core", "extended", "release"] as const;
export type Suite = (typeof SUITES)[number];

export function isInSuite(file: string, suite: Suite): boolean {
  const own = /\.(extended|release)\.test\.ts$/.exec(file)?.[1] ?? "core";
  return own === suite || (own === "extended" && suite === "release");
}

/** The suite that the npm script selected. A plain `vitest` selects none and can run any file. */
export function selectedSuite(): Suite | undefined {
  const name = process.env["REDLOCK_LAB_SUITE"];
  const suite = SUITES.find((one) => one === name);
  if (suite !== undefined || name === undefined) return suite;
  throw new Error(`REDLOCK_LAB_SUITE is "${name}": set it to core, extended or release, or unset it.`);
}
