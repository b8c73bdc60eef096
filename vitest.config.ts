import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { builtProduct } from "./tests/built-product.ts";
import { findMissingPrograms } from "./tests/missing-programs.ts";
import { OTHER_SERVERS } from "./tests/servers/other-servers.ts";
import { progressReporter } from "./tests/progress-reporter.ts";
import { skipReporter } from "./tests/skip-reporter.ts";
import { SlowFirst } from "./tests/slow-first.ts";
import { isInSuite, selectedSuite } from "./tests/suites.ts";

const suite = selectedSuite();

// On GitHub, the lab would add its annotations to the output that the tests compare, and its findings to the job's summary.
delete process.env["GITHUB_ACTIONS"];

const TEST_FILES = ["src", "harness", "scenarios", "tests"]
  .flatMap((folder) =>
    readdirSync(join(import.meta.dirname, folder), { recursive: true, encoding: "utf8" }).map((file) =>
      join(folder, file),
    ),
  )
  .filter((file) => file.endsWith(".test.ts") && !file.includes("node_modules"));

const textOf = (file: string): string => readFileSync(join(import.meta.dirname, file), "utf8");

const isSelected = (file: string): boolean =>
  suite === undefined ||
  isInSuite(file, suite) ||
  (isInSuite(file, "core") && /\btags: .*"extended"/.test(textOf(file)));

/** Build output, and the files of the suite that is not selected. Projects only decide how a file is scheduled. */
const EXCLUDED = ["**/{dist,node_modules}/**", ...TEST_FILES.filter((file) => !isSelected(file))];

/** Only `npm test` skips the tests that need these. .ci/run counts a skipped test as a failure. */
const missing = suite === "core" ? await findMissingPrograms() : [];

/** Where .ci/run reads the numbers of a run. */
const reportFile =
  process.env["REDLOCK_LAB_TEST_REPORT"] ?? "node_modules/.cache/redlock-lab/test-report.json";

/** These also run on Valkey. CI runs them on Redis 8.8 too. */
const SERVER_COMPATIBILITY_TESTS = [
  "tests/coordinator/{coordinator,eviction,undo}.test.ts",
  `tests/execution/contract/${suite === "extended" ? "redis-node" : "{redis-node,resp-front,simulated-node}"}.test.ts`,
];

/** These mock or reload modules. So Vitest must load the sources, and anew for each file. */
const MOCKING_TESTS = TEST_FILES.filter((file) => /\bvi\.(mock|doMock|resetModules)\(/.test(textOf(file)));

const LONG_TESTS = "tests/**/*.{extended,release}.test.ts";

/** These install the lab's tarball. */
const PACKED_LAB_TESTS = ["tests/package/{accepted-causes,laboratory,resilience-suite,tutorial}.*.test.ts"];

/** These check that no container is left. Each starts its own engine, but if one is running, they must take turns on it. */
const DOCKER_TESTS = [
  "tests/execution/docker/*.{extended,release}.test.ts",
  "tests/execution/external/compose.release.test.ts",
];
const sharesEngine = suite !== "core" && spawnSync("docker", ["info"], { timeout: 60_000 }).status === 0;

/**
 * These run last, one at a time. The catalogue needs a verdict from each of its runs, and on a saturated machine some
 * would be inconclusive. The test of stalls saturates the machine on purpose. The test of every field compares the
 * times of two runs, which a saturated machine can shift by more than the field does. An adapter's search uses all
 * cores, so other tests beside it and the search itself can be inconclusive. The set-ups must lock within the default
 * timeouts, of which a slow link leaves little. A slow elector has only 500 ms to win.
 */
const SERIAL_TESTS = [
  "tests/coordinator/set-ups.extended.test.ts",
  "tests/e2e/catalogue.extended.test.ts",
  "tests/execution/adapters/lanes.extended.test.ts",
  "tests/execution/local/stalls.test.ts",
  "tests/locks/slow-electors.extended.test.ts",
  "tests/testkit/every-field.release.test.ts",
  ...(sharesEngine ? DOCKER_TESTS : []),
];

/**
 * The slowest release test searches the leader recipe. It takes about fifteen minutes on a slow machine with two cores.
 * A lock that never stops sending, or that has a TTL of one hour, takes up to eleven minutes there. Its histories are
 * at least fifty times as long as usual.
 */
const TEST_TIMEOUTS_MS = { core: 240_000, extended: 600_000, release: 1_200_000 };

const COMMON = {
  // Generous limits: they only delay a failure, and a busy machine must not cause one.
  expect: { poll: { timeout: 60_000 } },
  testTimeout: TEST_TIMEOUTS_MS[suite ?? "release"],
  hookTimeout: 120_000,
  // Many tests provoke warnings. Listeners still get them, but Node.js does not print them.
  execArgv: ["--disable-warning=RedlockWarning", "--disable-warning=RedlockLabWarning"],
  tags: [{ name: "extended" }],
};

/** The repeats on other servers and clients do without this, because they run whole files. */
const SUITE_RUNNER = {
  runner: "tests/suite-runner.ts",
  provide: { missingReasons: missing.map(({ reason }) => reason) },
};

/** Most files are short, so loading and warming up the product would be much of their time. */
const SHARED_PROCESS = { isolate: false, setupFiles: ["tests/shared-globals.ts"] };

/** Many of these files wait for servers, so one worker per core would leave the machine idle. */
const PARALLEL = {
  ...COMMON,
  maxWorkers: Math.min(availableParallelism() * 2, availableParallelism() + 2),
  sequence: { groupOrder: 1 },
};

/** The coordinator's package also accepts this version. The tests are those that depend most on its internals. */
const OLDEST_IOREDIS = {
  resolve: { alias: { ioredis: "ioredis-5" } },
  test: {
    name: "ioredis-5",
    include: ["tests/coordinator/{acl.extended,connections,merged-deletes}.test.ts"],
    ...PARALLEL,
  },
};

/** A suite loads the product from dist/. A plain `vitest` loads the sources, which watch mode and coverage need. */
function project(test: NonNullable<TestProjectInlineConfiguration["test"]>): TestProjectInlineConfiguration {
  return { plugins: suite === undefined ? [] : [builtProduct], test: { ...test, ...SUITE_RUNNER } };
}

export default defineConfig({
  test: {
    reporters: ["minimal", "json", progressReporter(), skipReporter(missing)],
    globalSetup: "tests/fresh-build.ts",
    outputFile: { json: reportFile },
    sequence: { sequencer: SlowFirst },
    projects: [
      project({
        name: "unit",
        include: ["{src,harness,scenarios}/**/*.test.ts"],
        exclude: [...EXCLUDED, ...MOCKING_TESTS],
        maxWorkers: "100%",
        sequence: { groupOrder: 0 },
        ...SHARED_PROCESS,
        ...COMMON,
      }),
      { test: { name: "mocking", include: MOCKING_TESTS, exclude: EXCLUDED, ...PARALLEL, ...SUITE_RUNNER } },
      project({
        name: "integration",
        include: ["tests/**/*.test.ts"],
        exclude: [...EXCLUDED, ...MOCKING_TESTS, ...PACKED_LAB_TESTS, ...SERIAL_TESTS, LONG_TESTS],
        ...SHARED_PROCESS,
        ...PARALLEL,
      }),
      project({
        name: "integration-long",
        include: [LONG_TESTS],
        exclude: [...EXCLUDED, ...MOCKING_TESTS, ...PACKED_LAB_TESTS, ...SERIAL_TESTS],
        ...PARALLEL,
      }),
      project({
        name: "packed",
        include: PACKED_LAB_TESTS,
        exclude: EXCLUDED,
        globalSetup: "tests/package/pack-lab.ts",
        ...PARALLEL,
      }),
      project({
        name: "e2e",
        include: SERIAL_TESTS,
        exclude: EXCLUDED,
        fileParallelism: false,
        sequence: { groupOrder: 2 },
        ...COMMON,
      }),
      ...(suite === "extended" || suite === "release" ? [OLDEST_IOREDIS] : []),
      ...OTHER_SERVERS.filter(({ name }) => suite !== "core" && name.startsWith("valkey")).map(
        ({ name, path }) => ({
          test: { name, include: SERVER_COMPATIBILITY_TESTS, env: { REDIS_SERVER: path }, ...PARALLEL },
        }),
      ),
    ],
  },
});
