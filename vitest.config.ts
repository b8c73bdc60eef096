import { readdirSync } from "node:fs";
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { OTHER_SERVERS } from "./tests/servers/other-servers.ts";
import { skipReporter } from "./tests/skip-reporter.ts";
import { selectedSuite, suiteOf } from "./tests/suites.ts";

const suite = selectedSuite();

/** Build output, and the files of the suite that is not selected. Projects only decide how a file is scheduled. */
const EXCLUDED = [
  "**/{dist,node_modules}/**",
  ...["src", "harness", "scenarios", "tests"]
    .flatMap((folder) =>
      readdirSync(join(import.meta.dirname, folder), { recursive: true, encoding: "utf8" }).map((file) =>
        join(folder, file),
      ),
    )
    .filter((file) => suite !== undefined && file.endsWith(".test.ts") && suiteOf(file) !== suite),
];

/** Where .ci/run reads the numbers of a run. */
const reportFile =
  process.env["REDLOCK_LAB_TEST_REPORT"] ?? "node_modules/.cache/redlock-lab/test-report.json";

/** What must hold on whatever server stands behind a node; the rest of the laboratory runs on its own. */
const TESTS_OF_SERVERS = [
  "tests/coordinator/{coordinator,undo}.test.ts",
  "tests/contract/{redis-node,resp-front,simulated-node}.test.ts",
];

/** They put another clock in the place of the machine's, which is looked for once, when its module is loaded. */
const TESTS_OF_THIS_MACHINE = ["src/runtime/system.test.ts"];

/** Whole commands, catalogues and checks of the repository that time nothing: they may run beside one another. */
const TESTS_WITHOUT_SERVERS = [
  "tests/{determinism,mutants,porcupine,repository,sweeps,whole-stack}/**/*.test.ts",
  "tests/cli/{check,evaluate,explore,playground,replay,report}.test.ts",
];

/**
 * The coordinator, and whole commands, on servers of their own, whose outcome does not hang on a few milliseconds. Most of
 * the time they wait, so two at once hardly disturb one another.
 */
const PATIENT_TESTS = [
  "tests/{adapters,bench,browser,chaos,coordinator,docker,examples,external,fencing,package,peers}/**/*.test.ts",
  "tests/cli/{ci-guide,command-line,explore-on-servers,diagnosis.extended,own-lock,strategies}.test.ts",
  "tests/contract/{contract-command,resp-front}.test.ts",
];

/** What servers do comes about later on a busy machine; a condition that never comes about fails all the same. */
const PATIENT = { timeout: 5000 };

export default defineConfig({
  test: {
    reporters: ["default", "json", skipReporter],
    outputFile: { json: reportFile },
    projects: [
      {
        test: {
          name: "unit",
          include: ["{src,harness,scenarios}/**/*.test.ts"],
          exclude: [...EXCLUDED, ...TESTS_OF_THIS_MACHINE],
          // Pure code has no state to share: a module is loaded once, not once for each file.
          isolate: false,
          setupFiles: ["tests/shared-globals.ts"],
          maxWorkers: "100%",
          sequence: { groupOrder: 0 },
          // Nothing here waits; a property takes long on a machine that is busy with something else.
          testTimeout: 30_000,
        },
      },
      {
        test: {
          name: "unit-alone",
          include: TESTS_OF_THIS_MACHINE,
          exclude: EXCLUDED,
          maxWorkers: "100%",
          sequence: { groupOrder: 0 },
        },
      },
      {
        test: {
          name: "simulated",
          include: TESTS_WITHOUT_SERVERS,
          exclude: EXCLUDED,
          maxWorkers: "100%",
          sequence: { groupOrder: 1 },
          testTimeout: 60_000,
          hookTimeout: 60_000,
        },
      },
      {
        test: {
          name: "servers",
          include: PATIENT_TESTS,
          exclude: EXCLUDED,
          maxWorkers: "100%",
          sequence: { groupOrder: 2 },
          expect: { poll: PATIENT },
          testTimeout: 60_000,
          hookTimeout: 60_000,
        },
      },
      {
        test: {
          name: "e2e",
          include: ["tests/**/*.test.ts"],
          exclude: [...EXCLUDED, ...TESTS_WITHOUT_SERVERS, ...PATIENT_TESTS],
          // Faults are timed: two runs of the laboratory beside each other disturb one another on 2 cores.
          fileParallelism: false,
          sequence: { groupOrder: 3 },
          expect: { poll: PATIENT },
          testTimeout: 60_000,
          hookTimeout: 60_000,
        },
      },
      ...(suite === "core" ? [] : OTHER_SERVERS).map(({ name, path }) => ({
        test: {
          name,
          include: TESTS_OF_SERVERS,
          env: { REDIS_SERVER: path },
          maxWorkers: "100%",
          sequence: { groupOrder: 2 },
          expect: { poll: PATIENT },
          testTimeout: 60_000,
          hookTimeout: 60_000,
        },
      })),
    ],
  },
});
