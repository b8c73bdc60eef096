import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { OTHER_SERVERS } from "./tests/servers/other-servers.ts";
import { progressReporter } from "./tests/progress-reporter.ts";
import { skipReporter } from "./tests/skip-reporter.ts";
import { SlowFirst } from "./tests/slow-first.ts";
import { isInSuite, selectedSuite } from "./tests/suites.ts";

const suite = selectedSuite();

// The core suite uses no registry, and each Node.js process would spend a fifth of a second reading these certificates.
if (suite === "core") delete process.env["NODE_EXTRA_CA_CERTS"];

// On GitHub, the lab would add its annotations to the output that the tests compare, and its findings to the job's summary.
delete process.env["GITHUB_ACTIONS"];

/** Build output, and the files of the suite that is not selected. Projects only decide how a file is scheduled. */
const EXCLUDED = [
  "**/{dist,node_modules}/**",
  ...["src", "harness", "scenarios", "tests"]
    .flatMap((folder) =>
      readdirSync(join(import.meta.dirname, folder), { recursive: true, encoding: "utf8" }).map((file) =>
        join(folder, file),
      ),
    )
    .filter((file) => suite !== undefined && file.endsWith(".test.ts") && !isInSuite(file, suite)),
];

/** Where .ci/run reads the numbers of a run. */
const reportFile =
  process.env["REDLOCK_LAB_TEST_REPORT"] ?? "node_modules/.cache/redlock-lab/test-report.json";

/** These also run on Valkey. CI runs them on Redis 8.8 too. */
const SERVER_COMPATIBILITY_TESTS = [
  "tests/coordinator/{coordinator,undo}.test.ts",
  `tests/execution/contract/${suite === "extended" ? "redis-node" : "{redis-node,resp-front,simulated-node}"}.test.ts`,
];

/** These mock modules, so they cannot share loaded modules with other files. */
const ISOLATED_UNIT_TESTS = [
  "src/runtime/system.test.ts",
  "harness/modes/explore/threads/thread-pool.test.ts",
];

const TESTS_WITHOUT_SERVERS = [
  "tests/{frozen,report,repository,verdict}/**/*.test.ts",
  "tests/{execution/determinism,execution/whole-stack,modes/capture,modes/explore}/**/*.test.ts",
  "tests/cli/{check,evaluate,released,replay}.test.ts",
  "tests/cli/{explore,playground,report}.extended.test.ts",
];

/** These install packages or load users' modules, which differs between versions of Node.js. */
const LOADING_TESTS = ["tests/package/**/*.test.ts", "tests/cli/loading-locks.extended.test.ts"];

/** Those of them that install the lab's tarball. */
const PACKED_LAB_TESTS = ["tests/package/{laboratory,resilience-suite,tutorial}.*.test.ts"];

/** These check that no container is left. Each starts its own engine, but if one is running, they must take turns on it. */
const DOCKER_TESTS = [
  "tests/execution/docker/*.{extended,release}.test.ts",
  "tests/execution/external/compose.extended.test.ts",
];
const sharesEngine = suite !== "core" && spawnSync("docker", ["info"], { timeout: 60_000 }).status === 0;

/**
 * These run last, one at a time. The catalogue needs a verdict from each of its runs, and on a saturated machine some
 * would be inconclusive. The test of stalls saturates the machine on purpose. The test of every field compares the
 * times of two runs, which a saturated machine can shift by more than the field does.
 */
const SERIAL_TESTS = [
  "tests/e2e/catalogue.extended.test.ts",
  "tests/execution/local/stalls.test.ts",
  "tests/testkit/every-field.release.test.ts",
  ...(sharesEngine ? DOCKER_TESTS : []),
];

/** Generous limits: they only delay a failure, and a busy machine must not cause one. */
const LIMITS = { expect: { poll: { timeout: 60_000 } }, testTimeout: 240_000, hookTimeout: 120_000 };

/** Many tests provoke the coordinator's warnings. Listeners still get them, but Node.js does not print them. */
const QUIET = { execArgv: ["--disable-warning=RedlockWarning"] };

/** Many of these files wait for servers, so one worker per core would leave the machine idle. */
const PARALLEL = {
  ...LIMITS,
  ...QUIET,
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

export default defineConfig({
  test: {
    reporters: ["minimal", "json", progressReporter(), skipReporter],
    outputFile: { json: reportFile },
    sequence: { sequencer: SlowFirst },
    // CI runs the sources through Vitest three times. With this cache, it compiles them once.
    experimental: { fsModuleCache: true },
    projects: [
      {
        test: {
          name: "unit",
          include: ["{src,harness,scenarios}/**/*.test.ts"],
          exclude: [...EXCLUDED, ...ISOLATED_UNIT_TESTS],
          // Pure code has no state to share: a module is loaded once, not once for each file.
          isolate: false,
          setupFiles: ["tests/shared-globals.ts"],
          maxWorkers: "100%",
          sequence: { groupOrder: 0 },
          ...LIMITS,
          ...QUIET,
        },
      },
      {
        test: {
          name: "unit-alone",
          include: ISOLATED_UNIT_TESTS,
          exclude: EXCLUDED,
          maxWorkers: "100%",
          sequence: { groupOrder: 0 },
          ...LIMITS,
        },
      },
      {
        test: {
          name: "simulated",
          include: TESTS_WITHOUT_SERVERS,
          exclude: EXCLUDED,
          // The core suite's files are short, so loading and warming up the simulator is much of their time.
          isolate: suite !== "core",
          ...PARALLEL,
        },
      },
      {
        test: {
          name: "servers",
          include: ["tests/**/*.test.ts"],
          exclude: [...EXCLUDED, ...TESTS_WITHOUT_SERVERS, ...LOADING_TESTS, ...SERIAL_TESTS],
          ...PARALLEL,
        },
      },
      {
        test: {
          name: "loading",
          include: LOADING_TESTS,
          exclude: [...EXCLUDED, ...PACKED_LAB_TESTS],
          ...PARALLEL,
        },
      },
      {
        test: {
          name: "loading-packed",
          include: PACKED_LAB_TESTS,
          exclude: EXCLUDED,
          globalSetup: "tests/package/pack-lab.ts",
          ...PARALLEL,
        },
      },
      {
        test: {
          name: "e2e",
          include: SERIAL_TESTS,
          exclude: EXCLUDED,
          fileParallelism: false,
          sequence: { groupOrder: 2 },
          ...LIMITS,
          ...QUIET,
        },
      },
      ...(suite === "extended" || suite === "release" ? [OLDEST_IOREDIS] : []),
      ...OTHER_SERVERS.filter(({ name }) => suite !== "core" && name.startsWith("valkey")).map(
        ({ name, path }) => ({
          test: { name, include: SERVER_COMPATIBILITY_TESTS, env: { REDIS_SERVER: path }, ...PARALLEL },
        }),
      ),
    ],
  },
});
