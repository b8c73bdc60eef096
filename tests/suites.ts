/**
 * Assigns each test file to exactly one suite. `npm test` runs the core suite, which is quick and needs only Redis,
 * Toxiproxy and a C compiler. `npm run test:extended` runs the rest.
 */
export type Suite = "core" | "extended";

const EXTENDED: readonly RegExp[] = [
  /\.extended\.test\.ts$/,
  // Containers, other servers, other toolchains or the npm registry.
  /^tests\/(bench|fencing|package|peers|porcupine)\//,
  /^tests\/(docker\/docker-backend|external\/compose|examples\/examples|coordinator\/compare-commands)\./,
  // The full Git history.
  /^tests\/coordinator\/released-client\./,
  // Long runs.
  /^tests\/(e2e\/catalogue|external\/external|contract\/contract-command)\./,
  /^tests\/cli\/(ci-guide|explore-on-servers|own-lock|strategies)\./,
  /^tests\/(mutants\/|sweeps\/|(determinism\/search|cli\/explore|external\/refusals)\.)/,
  /^tests\/coordinator\/(acl|guard-acl|moving-masters)\./,
  /^tests\/repository\/(architecture|ci-script|lint|lab-script|set-up-script|suites|test-on-node-script)\./,
  // Many simulated runs or many processes, for behaviour that quicker tests also touch.
  /^harness\/(evaluate\/(evaluation|decision|trade-offs)|explore\/exhaustive\/walk)\.test/,
  /^tests\/(determinism\/catalogue|whole-stack\/(wide-draws|ordinary-code))\./,
  /^tests\/(cli\/(command-line|fail-on|playground|report)|docker\/no-engine|e2e\/nothing-left)\./,
];

/** @param file relative to the repository. */
export function suiteOf(file: string): Suite {
  return EXTENDED.some((pattern) => pattern.test(file)) ? "extended" : "core";
}

/** The suite that the npm script selected. A plain `vitest` selects none and can run any file. */
export function selectedSuite(): Suite | undefined {
  const suite = process.env["REDLOCK_LAB_SUITE"];
  if (suite === undefined || suite === "core" || suite === "extended") return suite;
  throw new Error(`REDLOCK_LAB_SUITE is "${suite}": set it to core or extended, or unset it.`);
}
